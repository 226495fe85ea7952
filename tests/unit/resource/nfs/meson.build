test('nfs', pytest, args: ['-q', '-p', 'no:cacheprovider', files('nfs_test.py')], depends: haven_nfs, timeout: 120, suite: 'unit',
     env: {'HAVEN_NFS': haven_nfs.full_path()})
