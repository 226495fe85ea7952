subdir('agent')
subdir('engine')
