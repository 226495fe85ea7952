test('base-text', executable('test-base-text', 'text_test.c', dependencies: [base, cmocka]))
test('base-duration', executable('test-base-duration', 'duration_test.c', dependencies: [base, cmocka]))
test('base-running', executable('test-base-running', 'running_test.c', dependencies: [base, cmocka]))
test('dependencies', pytest, args: ['-q', '-p', 'no:cacheprovider', files('dependencies_test.py')], timeout: 120)
