# haven(8). A plain blocking client: of the heartbeat's library it takes the key file alone, so no libuv.
firewall_lib = static_library('firewall', 'firewall_rules.c', include_directories: inc)
firewall = declare_dependency(link_with: firewall_lib, include_directories: inc, dependencies: [base, config])

# What `haven invite` and `haven join` share with the program that is on the net for them.
join_lib = static_library('join', 'join/config_edit.c', 'join/bundle.c', 'join/install.c', 'join/crypto.c', 'join/ipc.c', 'join/token.c', include_directories: inc,
                          dependencies: [base, config, sodium])
join = declare_dependency(link_with: join_lib, include_directories: inc, dependencies: [base, config, sodium])
haven_join = executable('haven-join', 'join/helper_client.c', 'join/helper_server.c', 'join/helper_main.c', 'join/protocol.c',
                        include_directories: inc, dependencies: join, link_with: sandbox_lib, link_whole: helper_lib, install: true,
                        install_dir: libexecdir)

haven_sources = files('commands/active.c', 'commands/admin.c', 'commands/run.c', 'commands/lock.c', 'run/child.c', 'run/cgroup.c', 'run/process_tree.c', 'run/supervise.c', 'agents/agents.c', 'agents/check_parameters.c', 'agents/conformance_test.c', 'agents/validate_all.c', 'commands/agents.c',
                      'arguments.c', 'check/databases.c', 'check/director.c', 'check/files.c', 'check/filesystems.c', 'check/database_settings.c', 'check/ping_targets.c', 'check/postgresql.c', 'check/against_running.c', 'check/services.c', 'check/mirror_contents.c', 'commands/check.c', 'commands/checks.c', 'commands/disk.c', 'commands/disk_clear.c', 'commands/import.c', 'commands/disk_measure.c', 'mirror/receiver_config.c', 'database/drbd_snapshots.c', 'commands/drill_client.c', 'commands/database.c', 'database/rolling_restart.c', 'database/request.c', 'commands/drill.c', 'commands/events.c', 'commands/fence.c', 'commands/files.c',
                      'commands/firewall.c', 'commands/health.c', 'commands/init.c', 'commands/keygen.c', 'commands/lvs.c', 'commands/move.c',
                      'commands/simple_requests.c', 'commands/password.c', 'commands/prove.c', 'commands/restart.c', 'commands/status.c', 'commands/try_check.c',
                      'commands/version.c', 'commands/wait.c', 'goal.c', 'goal_wait.c', 'json_result.c', 'commands/watch.c', 'command_table.c', 'completion.c', 'connection.c', 'join/admission.c', 'join/invite.c',
                      'join/bundle_build.c',
                      'commands/mirror.c', 'mirror/deleted_files.c', 'mirror/list.c', 'mirror/request.c', 'mirror/verify.c', 'mirror/wait.c',
                      'join/helper_spawn.c', 'join/join_cluster.c', 'lvs_format.c', 'main.c', 'node_name.c',
                      'failure_simulation.c', '../../resource/database/mariadb/table_scan.c')
# of src/main, `haven init` takes the state directory's files alone
haven = executable('haven', haven_sources, revision_h, c_args: release,
                   include_directories: inc,
                   dependencies: [agent, base, cluster, config, data_configure, heartbeat, view, firewall, disk_area, mirror_talk, pill, join, main_dep, monitor, director, import_dep, libhaven_dep],
                   install: true, install_dir: get_option('sbindir'))
