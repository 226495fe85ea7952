test('core-locks', executable('test-core-locks', 'locks_test.c', '../../../../src/daemon/core/control/locks.c',
                              '../../../../src/daemon/core/control/lock_ownership.c',
                              '../../../../src/daemon/core/control/lock_turns.c',
                              '../../../../src/daemon/core/control/run_cgroup.c', include_directories: inc,
                              dependencies: [state, cluster, config, heartbeat, vip, resource, monitor, disk, fence, api,
                                             libhaven_dep, cmocka]), suite: 'unit')
test('core-database-formats', executable('test-core-database-formats', 'database_formats_test.c', '../../../../src/daemon/core/control/database.c',
                                         '../../../../src/daemon/core/lookup.c',
                                         '../../../../src/daemon/core/status/gather_events.c', '../../cluster/sample.c', include_directories: inc,
                                         c_args: ['-DGOLDEN="@0@"'.format(meson.current_source_dir() / 'golden'),
                                                  '-Dcluster_node_state=node_is_online'],
                                         dependencies: [state, cluster, config, heartbeat, data_ipc, api, cmocka]), suite: 'unit')
