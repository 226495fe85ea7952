# haven(8). A plain blocking client: of the heartbeat's library it takes the key file alone, so no libuv.
firewall_lib = static_library('firewall', 'firewall.c', include_directories: inc)
firewall = declare_dependency(link_with: firewall_lib, include_directories: inc, dependencies: [base, config])

# What `haven invite` and `haven join` share with the program that is on the net for them.
join_lib = static_library('join', 'join_edit.c', 'join_parcel.c', 'join_place.c', 'join_seal.c', 'join_talk.c', 'join_word.c', include_directories: inc,
                          dependencies: [base, config, sodium])
join = declare_dependency(link_with: join_lib, include_directories: inc, dependencies: [base, config, sodium])
haven_join = executable('haven-join', 'join_call.c', 'join_listen.c', 'join_main.c', 'join_wire.c',
                        include_directories: inc, dependencies: join, link_with: sandbox_lib, link_whole: helper_lib, install: true,
                        install_dir: libexecdir)

haven_sources = files('command_active.c', 'command_admin.c', 'command_run.c', 'command_lock.c', 'run_child.c', 'run_confine.c', 'run_tree.c', 'run_while.c', 'agents.c', 'agents_check.c', 'agents_try.c', 'agents_validate.c', 'command_agents.c',
                      'arguments.c', 'check_databases.c', 'check_director.c', 'check_files.c', 'check_filesystems.c', 'check_handover.c', 'check_ping.c', 'check_postgresql.c', 'check_running.c', 'check_services.c', 'check_trees.c', 'command_check.c', 'command_checks.c', 'command_disk.c', 'disk_clear.c', 'import.c', 'disk_measure.c', 'files_receiver.c', 'files_snapshots.c', 'client.c', 'command_database.c', 'database_restart.c', 'database_run.c', 'command_drill.c', 'command_events.c', 'command_fence.c', 'command_files.c',
                      'command_firewall.c', 'command_health.c', 'command_init.c', 'command_keygen.c', 'command_lvs.c', 'command_move.c',
                      'command_order.c', 'command_password.c', 'command_prove.c', 'command_restart.c', 'command_status.c', 'command_try.c',
                      'command_version.c', 'command_wait.c', 'goal.c', 'goal_wait.c', 'result.c', 'command_watch.c', 'commands.c', 'complete.c', 'connection.c', 'join_guest.c', 'join_invite.c',
                      'join_pack.c',
                      'command_mirror.c', 'mirror_deleted.c', 'mirror_list.c', 'mirror_run.c', 'mirror_verify.c', 'mirror_wait.c',
                      'join_start.c', 'join_take.c', 'lvs_text.c', 'main.c', 'offline_node.c',
                      'prove.c', '../data/mariadb/tables.c')
# of src/main, `haven init` takes the state directory's files alone
haven = executable('haven', haven_sources, revision_h, c_args: release,
                   include_directories: inc,
                   dependencies: [agent, base, cluster, config, data_configure, heartbeat, view, firewall, disk_area, mirror_talk, pill, join, main_dep, monitor, director, import_dep, libhaven_dep],
                   install: true, install_dir: get_option('sbindir'))
