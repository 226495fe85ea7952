test('child', executable('test-child', 'child_test.c', dependencies: [child, cmocka]), timeout: 60)
test('child-supervised', executable('test-child-supervised', 'supervised_test.c', dependencies: [child, cmocka]), timeout: 60)
