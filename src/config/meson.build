# The definition of a check: all of the configuration that the checker knows.
config_check_lib = static_library('config_check', 'parser/unicode.c', 'check.c', 'parser/argv.c', 'strict.c', 'parser/syntax_tree.c', 'value/url.c', 'value/basic.c', 'value/check.c',
                                  'value/command.c', 'value/list.c', 'schema/check.c', include_directories: inc, dependencies: base,
                                  c_args: [lively, (pq.found() ? ['-DHAVE_POSTGRESQL'] : []) + (mariadb.found() ? ['-DHAVE_MYSQL'] : [])])
config_check = declare_dependency(link_with: config_check_lib, include_directories: inc, dependencies: base)

resource_table_source = files('resource_table.c')
config_lib = static_library('config', 'node_attributes.c', 'build/build.c', 'build/director.c', 'build/settings.c', 'build/watch.c', 'config.c', 'output/diff.c', 'output/digest.c', 'resource/freeze.c',
                            'output/diff_director.c', 'validate/validate.c', 'validate/resource/address.c', 'validate/check.c', 'validate/constraints.c', 'validate/resource/replication.c', 'validate/resource/director.c', 'validate/resource/drbd.c', 'validate/failure_actions.c', 'validate/fence_targets.c', 'fence_agents.c', 'unfence.c', 'validate/resource/filesystem.c', 'validate/resource/gluster.c', 'validate/links.c', 'validate/live_migration.c', 'validate/resource/mirror.c', 'validate/resource/mount_points.c', 'validate/resource/runs_in.c', 'resource/mount_point.c', 'validate/read_replicas.c', 'validate/resource/replica_settings.c',
                            'validate/capacity.c', 'validate/watch.c', 'links.c', 'node_overrides.c', 'resource/mac.c', 'resource/mirror.c', 'parser/spelling.c', 'resource/nfs.c', 'build/check_ids.c', 'resource/ocf.c', 'value/period.c', 'output/print.c', 'output/print_director.c', 'parser/parser.c', 'resource/replicas.c', 'parser/scanner.c', 'output/secret.c', 'schema/sections.c',
                            'cluster_settings.c', 'parser/source_file.c', 'value/address.c', 'value/director.c', 'value/link.c', 'value/mail.c', 'value/network.c', 'value/access_list.c', 'value/group.c', 'value/watch.c', 'resource/lvm_volume.c', 'output/line_iterator.c',
                            'validate/resource/bgp.c', 'schema/bgp.c', 'resource_section.c', resource_table_source, 'resource_type.c', resource_settings_sources,
                            'resource/cloud_provider.c', 'validate/resource/cloud_provider.c', 'schema/schema.c', 'schema/group.c', 'validate/freeze.c', 'witness_config.c', include_directories: inc,
                            c_args: [lively, curl.version().version_compare('<7.87') or curl.version().version_compare('>=8.6') ? ['-DCURL_BEGINS_TLS_IN_LDAP'] : []],
                          dependencies: [base, cluster, config_check])
config = declare_dependency(link_with: config_lib, include_directories: inc,
                            dependencies: [base, cluster, config_check])
