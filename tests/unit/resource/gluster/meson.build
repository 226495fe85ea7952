test('gluster-heal', executable('test-gluster-heal', 'heal_test.c', '../../../../src/storage/gluster/heal.c', include_directories: inc,
                                dependencies: [base, cmocka]))
