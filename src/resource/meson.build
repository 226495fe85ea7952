subdir('agent')
subdir('compose')
subdir('engine')
