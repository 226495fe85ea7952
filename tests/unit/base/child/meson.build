test('child', executable('test-child', 'child_test.c', dependencies: [child, cmocka]), timeout: 60)
test('child-supervised', executable('test-child-supervised', 'supervised_test.c', dependencies: [child, cmocka]), timeout: 60)
test('child-run', executable('test-child-run', 'run_test.c', dependencies: [child_blocking, cmocka]), timeout: 60)
