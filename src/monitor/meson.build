subdir('check')
subdir('watch')
subdir('alert')
