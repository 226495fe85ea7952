subdir('check')
subdir('watch')
subdir('alert')
subdir('inspect')
