test('packaging-files', pytest, args: ['-q', '-p', 'no:cacheprovider', files('files_test.py')], env: {'HAVEN_BUILD': meson.project_build_root()})
test('packaging-site', pytest, args: ['-q', '-p', 'no:cacheprovider', files('site_test.py')], timeout: 300)
test('test-runner', pytest, args: ['-q', '-p', 'no:cacheprovider', files('runner_test.py')], timeout: 120)
test('test-sharing', pytest, args: ['-q', '-p', 'no:cacheprovider', files('sharing_test.py')], timeout: 120)
