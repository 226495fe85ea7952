subdir('supervisor')
subdir('core')
