# What the core and haven-data say to each other: both link it.
data_talk_lib = static_library('data_talk', 'operation_protocol.c', 'protocol.c', 'persistent_state.c', dependencies: [base, cluster, jansson], include_directories: inc)
data_talk = declare_dependency(link_with: data_talk_lib, dependencies: [base, cluster, jansson], include_directories: inc)

data_configure_lib = static_library('data_configure', 'settings.c', dependencies: [data_talk, config], include_directories: inc)
data_configure = declare_dependency(link_with: data_configure_lib, dependencies: [data_talk, config])

# Keeps a database server. Each engine is an object of its own, so that its client library is loaded only when it is used;
# what both need is the program's.
haven_data = executable('haven-data', 'main.c', 'operation.c', 'replay_pause.c', 'catch_up.c', 'hang_detection.c', 'disk_space.c', 'process.c', 'iteration.c', dependencies: [data_talk, cc.find_library('dl', required: false)],
                        link_whole: [helper_lib, data_talk_lib], export_dynamic: true, include_directories: inc,
                        install: true, install_dir: libexecdir)
data_engines = []
if pq.found()
  data_engines += shared_module('haven-data-postgresql', 'postgresql/replication/resync.c', 'postgresql/replication/primary.c', 'postgresql/replication/divergence.c', 'postgresql/installation.c', 'postgresql/server.c', 'postgresql/config/settings.c',
                                'postgresql/storage/clone_destination.c', 'postgresql/storage/layout.c', 'postgresql/sessions.c', 'postgresql/replication/user_slots.c',
                                'postgresql/replication/slots.c', 'postgresql/sql.c', 'postgresql/replication/synchronous.c', 'postgresql/postgresql.c',
                                'postgresql/storage/wal_archive.c', 'postgresql/config/durability.c', 'postgresql/storage/files.c', 'postgresql/storage/preserve_data.c', 'postgresql/storage/unlogged_stash.c',
                                'postgresql/config/check.c', 'postgresql/config/compare.c', 'postgresql/config/parser.c', 'postgresql/config/hba.c', 'postgresql/config/limits.c',
                                'postgresql/replication/apply_delay.c', 'postgresql/config/overrides.c', 'postgresql/config/readiness.c', 'postgresql/config/required_files.c',
                                'postgresql/adopt.c', 'postgresql/replication/history_check.c', 'postgresql/operations.c', 'postgresql/replication/rebuild.c',
                                'postgresql/storage/unlogged_tables.c', 'postgresql/storage/wal.c', 'postgresql/warnings.c', name_prefix: '', dependencies: [child_blocking, data_talk, pq.as_system()],
                                include_directories: inc, install: true, install_dir: libexecdir)
  # Preloaded into PostgreSQL, which has no sanitizer runtime. The project's other sanitizer options are then unused.
  data_engines += shared_module('haven-freebind', 'postgresql/freebind.c', name_prefix: '',
                                c_args: ['-fno-sanitize=all', cc.get_supported_arguments('-Wno-unused-command-line-argument')],
                                link_args: '-fno-sanitize=all', install: true, install_dir: libexecdir)
endif
if mariadb.found()
  data_engines += shared_module('haven-data-mariadb', 'mariadb/mariadb.c', 'mariadb/replication/binlog.c', 'mariadb/clone/clone.c', 'mariadb/config/option_files.c',
                                'mariadb/data_directory.c', 'mariadb/scheduled_events.c', 'mariadb/directory.c', 'mariadb/replication/replica.c', 'mariadb/disk_full.c', 'mariadb/replication/gtid.c', 'mariadb/replication/primary.c', 'mariadb/inspect.c',
                                'mariadb/saved_state.c', 'mariadb/replication/peer.c', 'mariadb/server.c', 'mariadb/sessions.c', 'mariadb/post_start.c', 'mariadb/sql.c',
                                'mariadb/crash_detection.c', 'mariadb/clone/preserve_data.c', 'mariadb/operations.c', 'mariadb/replication/relay_log.c', 'mariadb/replication/strict_mode.c', 'mariadb/table_scan.c', 'mariadb/exit_reason.c',
                                'mariadb/accounts.c', 'mariadb/config/compatibility.c', 'mariadb/password_hash.c', 'mariadb/config/network.c', 'mariadb/config/command_line.c',
                                'mariadb/config/readiness.c', 'mariadb/config/validate.c',
                                name_prefix: '', dependencies: [child_blocking, data_talk, sodium, mariadb.as_system()],
                                include_directories: inc, install: true, install_dir: libexecdir)
  # Brings a copy of the data to a node that has none.
  data_engines += executable('haven-data-copy', 'mariadb/clone/transfer.c', 'mariadb/directory.c', 'mariadb/clone/encrypted_stream.c', dependencies: [base, sodium],
                             link_whole: helper_lib, include_directories: inc, install: true, install_dir: libexecdir)
endif

# DRBD needs no library: its own programs speak with the kernel, and the kernel asks by haven-drbd.
data_engines += shared_module('haven-data-drbd', 'drbd/drbd.c', 'drbd/handler_socket.c', 'drbd/blank_disk.c', 'drbd/resource_file.c', 'drbd/snapshot.c', 'drbd/plan.c', 'drbd/query_state.c', 'drbd/connection_refusal.c', 'drbd/setup.c', 'drbd/parse_state.c', 'drbd/lvm_volume.c',
                               name_prefix: '', dependencies: [child_blocking, data_talk, sodium], include_directories: inc, install: true,
                              install_dir: libexecdir)
data_engines += executable('haven-drbd', 'drbd/handler_main.c', dependencies: base, link_whole: helper_lib, include_directories: inc, install: true,
                           install_dir: libexecdir)
