test('core-locks', executable('test-core-locks', 'locks_test.c', '../../../src/core/locks.c',
                              '../../../src/core/run_cgroup.c', include_directories: inc,
                              dependencies: [main_dep, cluster, config, heartbeat, takeover, resource, monitor, disk, fence, api,
                                             libhaven_dep, cmocka]), suite: 'unit')
