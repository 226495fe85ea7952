main_tests = ['ledger', 'state', 'options']
foreach name : main_tests
  test('main-' + name, executable('test_main_' + name, 'test_' + name + '.c', c_args: release,
                                  dependencies: [state, cmocka]), protocol: 'tap', suite: 'unit', env: ['CMOCKA_MESSAGE_OUTPUT=TAP'])
endforeach
test('main-cgroup', executable('test_main_cgroup', 'test_cgroup.c', link_with: cgroup_lib,
                               dependencies: [state, cmocka]), protocol: 'tap', suite: 'unit', env: ['CMOCKA_MESSAGE_OUTPUT=TAP'])
fake_core = executable('fake_core', 'fake_core.c', dependencies: state)
test('main-supervisor', executable('test_main_supervisor', 'test_supervisor.c', dependencies: [state, cmocka]),
     protocol: 'tap', suite: 'unit', env: ['CMOCKA_MESSAGE_OUTPUT=TAP'], args: [havend, fake_core], timeout: 60)
helpers = [haven_alert, haven_checker, haven_cloud, haven_detached, haven_disk, haven_etcd, haven_fence_disk, haven_guard, haven_look, haven_pill,
           haven_witness] + haven_look_sql
if nftables.found()
  helpers += haven_nft
endif
helper_paths = []
foreach helper : helpers
  helper_paths += helper.full_path()
endforeach
test('main-helper', pytest, args: ['-q', '-p', 'no:cacheprovider', files('helper_test.py')], depends: helpers, timeout: 60,
     env: {'HAVEN_HELPERS': ':'.join(helper_paths), 'HAVEN_VERSION': meson.project_version()})
test('main-connection', executable('test-main-connection', 'connection_test.c', dependencies: [state, jansson, cmocka]))
