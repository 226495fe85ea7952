# The definition of a check: all of the configuration that the checker knows.
config_check_lib = static_library('config_check', 'characters.c', 'check.c', 'command.c', 'strict.c', 'tree.c', 'url.c', 'value.c', 'value_check.c',
                                  'value_command.c', 'value_list.c', 'words_check.c', include_directories: inc, dependencies: base,
                                  c_args: [lively, (pq.found() ? ['-DHAVE_POSTGRESQL'] : []) + (mariadb.found() ? ['-DHAVE_MYSQL'] : [])])
config_check = declare_dependency(link_with: config_check_lib, include_directories: inc, dependencies: base)

resource_table_source = files('resource_table.c')
config_lib = static_library('config', 'attributes.c', 'build.c', 'build_director.c', 'build_settings.c', 'build_watch.c', 'config.c', 'difference.c', 'digest.c', 'freeze.c',
                            'difference_director.c', 'judge.c', 'judge_address.c', 'judge_check.c', 'judge_company.c', 'judge_copies.c', 'judge_director.c', 'judge_drbd.c', 'judge_failure.c', 'judge_fence_targets.c', 'fence_agents.c', 'unfence.c', 'judge_filesystems.c', 'judge_gluster.c', 'judge_links.c', 'judge_migration.c', 'judge_mirrors.c', 'judge_paths.c', 'judge_runs_in.c', 'mount_point.c', 'judge_reading.c', 'judge_replicas.c',
                            'judge_room.c', 'judge_watch.c', 'links.c', 'local.c', 'mac.c', 'mirror.c', 'nearest.c', 'nfs.c', 'number.c', 'ocf.c', 'period.c', 'print.c', 'print_director.c', 'read.c', 'replicas.c', 'scan.c', 'secret.c', 'sections.c',
                            'settings.c', 'source.c', 'value_address.c', 'value_director.c', 'value_link.c', 'value_mail.c', 'value_network.c', 'value_people.c', 'value_special.c', 'value_watch.c', 'volume.c', 'walk.c',
                            'judge_bgp.c', 'words_bgp.c', 'resource_section.c', resource_table_source, 'resource_type.c', resource_settings_sources,
                            'provider.c', 'provider_validate.c', 'words.c', 'words_group.c', 'judge_freeze.c', 'witness_config.c', include_directories: inc,
                            c_args: [lively, curl.version().version_compare('<7.87') or curl.version().version_compare('>=8.6') ? ['-DCURL_BEGINS_TLS_IN_LDAP'] : []],
                          dependencies: [base, cluster, config_check])
config = declare_dependency(link_with: config_lib, include_directories: inc,
                            dependencies: [base, cluster, config_check])
