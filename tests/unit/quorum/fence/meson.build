test('fence-agent', executable('test-fence-agent', 'test_agent.c', dependencies: [fence, cmocka]), timeout: 60)
test('fence-watchdog', executable('test-fence-watchdog', 'test_watchdog.c', dependencies: [base, cmocka]))
