test('mirror-talk', executable('test-mirror-talk', 'talk_test.c', dependencies: [mirror_ipc, cmocka]))
if sqlite.found() and zstd.found() and xxhash.found()
  test('mirror-deleted', executable('test-mirror-deleted', 'deleted_test.c', dependencies: [mirror, cmocka]))
  test('mirror-holes', executable('test-mirror-holes', 'holes_test.c', dependencies: [mirror, cmocka]))
  test('mirror-wire', executable('test-mirror-wire', 'wire_test.c', dependencies: [mirror, cmocka]))
  test('mirror-judge', executable('test-mirror-judge', 'judge_test.c', dependencies: [mirror, cmocka]))
  scene = declare_dependency(link_with: static_library('test-mirror-scene', 'scene.c', 'play.c', dependencies: [mirror, cmocka]),
                             dependencies: [mirror, cmocka], link_args: '-Wl,--wrap=clock_gettime')
  foreach name : ['cost', 'snapshot', 'transfer']
    test('mirror-' + name, executable('test-mirror-' + name, name + '_test.c', dependencies: scene), timeout: 120, suite: 'full')
  endforeach
  foreach name : ['scenarios', 'copies', 'left', 'anew', 'names', 'rebuild', 'screen', 'lag', 'exclude', 'attributes',
                  'resume', 'untrusted', 'delays']
    test('mirror-' + name, executable('test-mirror-' + name, name + '_test.c', dependencies: scene), timeout: 120)
  endforeach
  test('mirror-kept', executable('test-mirror-kept', 'kept_test.c', dependencies: scene, link_args: '-Wl,--wrap=fgetxattr'), timeout: 120)
  test('mirror-damage', executable('test-mirror-damage', 'damage_test.c', dependencies: scene,
                                   link_args: '-Wl,--wrap=renameat2,--wrap=pread64,--wrap=__pread64_chk,--wrap=syncfs,--wrap=fgetxattr'),
       timeout: 120)
  test('mirror-sockets', executable('test-mirror-sockets', 'sockets_test.c', dependencies: [mirror, cmocka]))
  test('mirror-manifest-format', executable('test-mirror-manifest-format', 'manifest_format_test.c', dependencies: scene,
                                            c_args: '-DGOLDEN="@0@"'.format(meson.current_source_dir() / 'golden')), timeout: 120)
  test('mirror-program', executable('test-mirror-program', 'program_test.c', c_args: release, dependencies: [mirror, cmocka]),
       args: haven_mirror, timeout: 120)
  mirror_random = executable('test-mirror-random', 'random_test.c', 'play.c', dependencies: mirror)
  test('mirror-random', mirror_random, timeout: 120)
  test('mirror-random-writers', mirror_random, args: ['1', '4', '70', 'writers'], timeout: 120)
  test('mirror-random-damage', mirror_random, args: ['1', '4', '70', 'damage'], timeout: 120)
  test('mirror-random-slices', mirror_random, args: ['1', '4', '70', 'slices'], timeout: 120)
  test('mirror-removal-patterns', find_program('removals.py'), args: '--check')
endif
