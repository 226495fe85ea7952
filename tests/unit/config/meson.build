config_files = static_library('config-files', 'files.c', dependencies: [config, cmocka])
config_paths = ['-DSOURCE="@0@"'.format(meson.current_source_dir()),
                '-DEXAMPLES="@0@/docs/examples"'.format(meson.project_source_root())]

# With sanitizers, this test computes for a third of its time limit, so it does not share the processor with four others.
test('config-files', executable('test-config-files', 'files_test.c', link_with: config_files, c_args: config_paths,
                                dependencies: [config, cmocka]), is_parallel: false, suite: 'costly')
test('config-bgp', executable('test-config-bgp', 'bgp_test.c', link_with: config_files, dependencies: [config, cmocka]))
test('config-command', executable('test-config-command', 'command_test.c', dependencies: [config, cmocka]))
test('config-period', executable('test-config-period', 'period_test.c', dependencies: [config, cmocka]))
test('config-pool', executable('test-config-pool', 'pool_test.c', link_with: config_files, dependencies: [config, cmocka]))
test('config-types', executable('test-config-types', 'types_test.c', link_with: config_files, dependencies: [config, cmocka]))
test('config-split', executable('test-config-split', 'split_test.c', link_with: config_files, dependencies: [config, cmocka]))
test('config-difference', executable('test-config-difference', 'difference_test.c', link_with: config_files, c_args: config_paths,
                                     dependencies: [config, cmocka]))
test('config-witness', executable('test-config-witness', 'witness_test.c', link_with: config_files, dependencies: [config, cmocka]))
test('config-words', executable('test-config-words', 'words_test.c', link_with: config_files,
                                c_args: ['-DMANUAL="@0@/man/haven.conf.5.scd"'.format(meson.project_source_root()),
                                         '-DMANUAL_CHECKS="@0@/man/haven-checks.7.scd"'.format(meson.project_source_root()),
                                         '-DMANUAL_ALERTS="@0@/man/haven-alerts.7.scd"'.format(meson.project_source_root()),
                                         '-DMANUAL_DATABASES="@0@/man/haven-databases.5.scd"'.format(meson.project_source_root()),
                                         '-DMANUAL_AGENTS="@0@/man/haven-agents.5.scd"'.format(meson.project_source_root()),
                                         '-DMANUAL_DIRECTOR="@0@/man/haven-director.5.scd"'.format(meson.project_source_root()),
                                         '-DMANUAL_WEB="@0@/man/haven-web.5.scd"'.format(meson.project_source_root()),
                                         '-DMANUAL_FENCING="@0@/man/haven-fencing.5.scd"'.format(meson.project_source_root()),
                                         '-DMANUAL_GROUPS="@0@/man/haven-groups.5.scd"'.format(meson.project_source_root()),
                                         '-DMANUAL_ARBITERS="@0@/man/haven-arbiters.5.scd"'.format(meson.project_source_root()),
                                         '-DMANUAL_PROTOCOL_CHECKS="@0@/man/haven-protocol-checks.7.scd"'.format(meson.project_source_root()),
                                         '-DMANUAL_FILESYSTEM="@0@/man/haven-filesystem.5.scd"'.format(meson.project_source_root()),
                                         '-DMANUAL_VOLUME="@0@/man/haven-volume.5.scd"'.format(meson.project_source_root()),
                                         '-DMANUAL_COMPOSE="@0@/man/haven-compose.5.scd"'.format(meson.project_source_root()),
                                         '-DMANUAL_MIRROR="@0@/man/haven-mirror.5.scd"'.format(meson.project_source_root())],
                                dependencies: [config, cmocka]))

settings_index = executable('settings-index', 'settings_index.c', link_with: config_files,
                            c_args: '-DROOT="@0@"'.format(meson.project_source_root()), dependencies: [config, cmocka])
test('config-settings-index', settings_index, suite: 'costly')
run_target('update-settings-index', command: [settings_index, '--write'])
