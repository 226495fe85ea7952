if is_variable('admin')
  test('admin-versions', executable('test-admin-versions', 'versions_test.c', dependencies: [admin, cmocka],
                                    c_args: '-DSAMPLE="@0@"'.format(meson.current_source_dir() / 'version-1.json')), suite: 'unit')
endif
