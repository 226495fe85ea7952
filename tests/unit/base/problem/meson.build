test('problem-table', executable('test-problem-table', 'table_test.c', dependencies: [problem, cmocka]))
test('problem-exchange', executable('test-problem-exchange', 'exchange_test.c', dependencies: [problem, cmocka]))
test('problem-reference', pytest, args: ['-q', '-p', 'no:cacheprovider', files('reference_test.py')])
