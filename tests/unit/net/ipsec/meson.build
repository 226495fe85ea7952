test('ipsec-peering', executable('test-ipsec-peering', 'peering_test.c', dependencies: [ipsec, cmocka]))
