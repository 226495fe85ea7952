# The protocol between haven-core and haven-data.
data_ipc_lib = static_library('data_ipc', 'file_errors.c', 'operation_protocol.c', 'persistent_state.c', 'protocol.c',
                               dependencies: [base, cluster, jansson], include_directories: inc)
data_ipc = declare_dependency(link_with: data_ipc_lib, dependencies: [base, cluster, jansson], include_directories: inc)

data_configure_lib = static_library('data_configure', 'settings.c', dependencies: [data_ipc, config], include_directories: inc)
data_configure = declare_dependency(link_with: data_configure_lib, dependencies: [data_ipc, config])

# Manages a database server. Each engine is a plugin, so that its client library is loaded only when it is used.
# The program exports the code that the engines share.
helpers += {'haven-data': {
  'sources': files('catch_up.c', 'disk_space.c', 'disk_speed.c', 'hang_detection.c', 'iteration.c', 'keep_data.c', 'main.c',
                   'operation.c', 'process.c', 'replace_data.c', 'replay_pause.c', 'replay_target.c', 'role.c', 'trial.c', 'package/mounts.c',
                   'package/unit.c', 'package/suspension.c', 'package/upgrade.c'),
  'dependencies': [child_blocking, data_ipc, cc.find_library('dl', required: false)],
  'link_whole': [helper_lib, data_ipc_lib],
  'export_dynamic': true,
}}
if pq.found()
  plugins += {'haven-data-postgresql': {
    'sources': files('tls/certificate.c', 'postgresql/adopt.c', 'postgresql/installation.c', 'postgresql/operations.c', 'postgresql/postgresql.c',
                     'postgresql/connection.c',
                     'postgresql/server.c', 'postgresql/sessions.c', 'postgresql/sql.c', 'postgresql/warnings.c', 'postgresql/environment.c',
                     'postgresql/config/check.c', 'postgresql/config/compare.c', 'postgresql/config/durability.c',
                     'postgresql/config/hba.c', 'postgresql/config/limits.c', 'postgresql/config/overrides.c', 'postgresql/config/parser.c',
                     'postgresql/config/readiness.c', 'postgresql/config/required_files.c', 'postgresql/config/settings.c',
                     'postgresql/replication/apply_delay.c', 'postgresql/replication/divergence.c',
                     'postgresql/replication/history_check.c', 'postgresql/replication/primary.c', 'postgresql/replication/rebuild.c',
                     'postgresql/replication/replica.c', 'postgresql/replication/resync.c', 'postgresql/replication/slots.c',
                     'postgresql/replication/failover_slots.c', 'postgresql/replication/recovery_target.c',
                     'postgresql/replication/synchronous.c',
                     'postgresql/replication/user_slots.c',
                     'postgresql/storage/clone_destination.c', 'postgresql/storage/files.c', 'postgresql/storage/unused.c',
                     'postgresql/storage/layout.c', 'postgresql/storage/preserve_data.c', 'postgresql/storage/unlogged_stash.c',
                     'postgresql/storage/unlogged_tables.c', 'postgresql/storage/wal.c', 'postgresql/storage/wal_archive.c'),
    'dependencies': [child_blocking, data_ipc, libcrypto, pq.as_system()],
  }}
endif
# Preloaded into PostgreSQL and MySQL, which have no sanitizer runtime. The project's other sanitizer options are then unused.
preloaded = {
  'c_args': ['-fno-sanitize=all', cc.get_supported_arguments('-Wno-unused-command-line-argument')],
  'link_args': '-fno-sanitize=all',
}
if pq.found()
  plugins += {'haven-freebind': preloaded + {'sources': files('postgresql/freebind.c')}}
endif
if mariadb.found()
  plugins += {'haven-preload-mysql': preloaded + {'sources': files('postgresql/freebind.c', 'mysql/shutdown_guard.c')}}
  # What the engines for MariaDB and MySQL share (mysql_family/flavor.h).
  maria_dependencies = [child_blocking, data_ipc, libcrypto, sodium, mariadb.as_system()]
  maria_lib = static_library('maria', files(
                     'mysql_family/clone/preserve_data.c', 'mysql_family/clone/replace.c', 'mysql_family/config/compatibility.c',
                     'mysql_family/config/network.c', 'mysql_family/config/option_files.c', 'mysql_family/config/readiness.c',
                     'mysql_family/config/validate.c', 'mysql_family/crash_detection.c', 'mysql_family/data_directory.c',
                     'mysql_family/directory.c', 'mysql_family/disk_full.c', 'mysql_family/exit_reason.c', 'mysql_family/inspect.c',
                     'mysql_family/log_names.c', 'mysql_family/operations.c', 'mysql_family/outside_run.c',
                     'mysql_family/replication/binlog.c', 'mysql_family/replication/gtid.c', 'mysql_family/replication/maintenance.c',
                     'mysql_family/replication/peer.c', 'mysql_family/replication/relay_target.c', 'mysql_family/replication/semisync.c',
                     'mysql_family/roles.c', 'mysql_family/saved_state.c', 'mysql_family/scheduled_events.c', 'mysql_family/server.c',
                     'mysql_family/sessions.c', 'mysql_family/sql.c'),
                     dependencies: maria_dependencies)
  maria = declare_dependency(link_with: maria_lib, dependencies: maria_dependencies)
  plugins += {'haven-data-mariadb': {
    'sources': files('tls/certificate.c', 'mariadb/accounts.c', 'mariadb/clone/clone.c', 'mariadb/config/command_line.c', 'mariadb/mariadb.c',
                     'mariadb/post_start.c', 'mariadb/queries.c', 'mariadb/recovery.c', 'mariadb/replication/acknowledge.c',
                     'mariadb/replication/fetch.c', 'mariadb/replication/history.c', 'mariadb/replication/local_gtids.c',
                     'mariadb/replication/peer_queries.c', 'mariadb/replication/primary.c',
                     'mariadb/replication/relay_log.c', 'mariadb/replication/replica.c', 'mariadb/replication/strict_mode.c',
                     'mariadb/table_scan.c', 'mariadb/upgrade.c'),
    'dependencies': maria,
  }}
  plugins += {'haven-data-mysql': {
    'sources': files('mysql/accounts.c', 'mysql/binlog.c', 'mysql/clone.c', 'mysql/command_line.c', 'mysql/compatibility.c',
                     'mysql/gtid.c', 'mysql/inspect.c', 'mysql/local_gtids.c', 'mysql/mysql.c', 'mysql/peer_queries.c', 'mysql/persisted.c',
                     'mysql/preserve_data.c', 'mysql/primary.c', 'mysql/relay_log.c', 'mysql/replica.c', 'mysql/scheduled_events.c',
                     'mysql/server.c', 'mysql/sessions.c', 'mysql/strict_mode.c', 'mysql/table_scan.c',
                     'mysql/unlogged_writes.c'),
    'dependencies': maria,
  }}
  install_data('mariadb/haven-replay-binlog', install_dir: get_option('sbindir'), install_mode: 'rwxr-xr-x')
  # Clones the data to a node that has none.
  helpers += {'haven-data-copy': {
    'sources': files('mysql_family/directory.c', 'mariadb/clone/encrypted_stream.c', 'mariadb/clone/transfer.c'),
    'dependencies': [base, sodium],
  }}
endif

# DRBD needs no library. haven runs DRBD's tools, and the kernel calls haven-drbd as its handler.
plugins += {'haven-data-drbd': {
  'sources': files('drbd/compare.c', 'drbd/connection_refusal.c', 'drbd/drbd.c', 'drbd/handler_socket.c', 'drbd/inspect.c',
                   'drbd/lvm_volume.c', 'drbd/parse_state.c', 'drbd/plan.c', 'drbd/resource_file.c', 'drbd/setup.c',
                   'drbd/snapshot.c', 'drbd/suspect.c'),
  'dependencies': [child_blocking, data_ipc, sodium],
}}
helpers += {'haven-drbd': {
  'sources': files('drbd/handler_main.c'),
  'dependencies': base,
}}

subdir('unit')
subdir('standalone')
