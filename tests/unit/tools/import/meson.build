test('import-fuzz', executable('test-import-fuzz', 'fuzz_test.c', c_args: '-DDATA="@0@/data"'.format(meson.current_source_dir()),
                               dependencies: [import_dep, cmocka]), timeout: 300)
test('import', pytest, args: ['-q', '-p', 'no:cacheprovider', files('import_test.py', 'keepalived_test.py', 'pacemaker_test.py', 'safety_test.py')], env: {'HAVEN': haven.full_path()}, depends: haven,
     timeout: 300, suite: 'costly')
