test('mount', pytest, args: ['-q', '-p', 'no:cacheprovider', files('mount_test.py')], depends: haven_mount, timeout: 120, suite: 'unit',
     env: {'HAVEN_MOUNT': haven_mount.full_path()})
test('mount-busy', pytest, args: ['-q', '-p', 'no:cacheprovider', files('busy_test.py')], depends: haven_mount, timeout: 180, suite: 'unit',
     env: {'HAVEN_MOUNT': haven_mount.full_path(), 'PYTHONDONTWRITEBYTECODE': '1'})
test('volume', find_program('volume_test.py'), depends: haven_volume, timeout: 600, suite: ['unit', 'costly'],
     env: {'HAVEN_VOLUME': haven_volume.full_path()})
