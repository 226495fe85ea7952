subdir('mount')
subdir('gluster')
subdir('nfs')
