if is_variable('admin')
  test('admin-versions', executable('test-admin-versions', 'versions_test.c', dependencies: [admin, cmocka],
                                    c_args: '-DSAMPLES="@0@"'.format(meson.current_source_dir())), suite: 'unit')
  test('admin-remove-node', executable('test-admin-remove-node', 'remove_node_test.c', dependencies: [admin, cmocka]), suite: 'unit')
  test('admin-copy', executable('test-admin-copy', 'copy_test.c', dependencies: [admin, cmocka],
                                c_args: '-DSAMPLES="@0@"'.format(meson.current_source_dir())), suite: 'unit')
endif
