subdir('mount')
subdir('gluster')
subdir('nfs')
subdir('volume')
