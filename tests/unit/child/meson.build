test('child', executable('test-child', 'child_test.c', dependencies: [child, cmocka]), timeout: 60)
