test('alert-desk', executable('test-alert-desk', 'desk_test.c', dependencies: [alert, cmocka]), timeout: 120)
test('alert-chat', executable('test-alert-chat', 'chat_test.c', dependencies: [alert, cmocka]))
test('alert-program', pytest, args: ['-q', '-p', 'no:cacheprovider', files('alert_test.py')],
     env: {'HAVEN_ALERT': haven_alert.full_path()}, depends: haven_alert, timeout: 120)
