# What the core and haven-data say to each other: both link it.
data_talk_lib = static_library('data_talk', 'call.c', 'talk.c', 'memory.c', dependencies: [base, cluster, jansson], include_directories: inc)
data_talk = declare_dependency(link_with: data_talk_lib, dependencies: [base, cluster, jansson], include_directories: inc)

data_configure_lib = static_library('data_configure', 'configure.c', dependencies: [data_talk, config], include_directories: inc)
data_configure = declare_dependency(link_with: data_configure_lib, dependencies: [data_talk, config])

# Keeps a database server. Each engine is an object of its own, so that its client library is loaded only when it is used;
# what both need is the program's.
haven_data = executable('haven-data', 'main.c', 'operation.c', 'pause.c', 'catch_up.c', 'hang.c', 'room.c', 'run.c', 'turn.c', dependencies: [data_talk, cc.find_library('dl', required: false)],
                        link_whole: [helper_lib, data_talk_lib], export_dynamic: true, include_directories: inc,
                        install: true, install_dir: libexecdir)
data_engines = []
if pq.found()
  data_engines += shared_module('haven-data-postgresql', 'postgresql/clone.c', 'postgresql/lead.c', 'postgresql/owner.c', 'postgresql/place.c', 'postgresql/server.c', 'postgresql/settings.c',
                                'postgresql/destination.c', 'postgresql/layout.c', 'postgresql/sessions.c', 'postgresql/user_slots.c',
                                'postgresql/slots.c', 'postgresql/sql.c', 'postgresql/wait.c', 'postgresql/postgresql.c',
                                'postgresql/archive.c', 'postgresql/commit.c', 'postgresql/files.c', 'postgresql/keep.c', 'postgresql/unlogged.c',
                                'postgresql/check.c', 'postgresql/compare.c', 'postgresql/conf.c', 'postgresql/hba.c', 'postgresql/limits.c',
                                'postgresql/delay.c', 'postgresql/overrides.c', 'postgresql/readiness.c', 'postgresql/required_files.c',
                                'postgresql/adopt.c', 'postgresql/history.c', 'postgresql/operations.c', 'postgresql/rebuild.c',
                                'postgresql/unlogged_tables.c', 'postgresql/wal.c', 'postgresql/warnings.c', name_prefix: '', dependencies: [child_blocking, data_talk, pq.as_system()],
                                include_directories: inc, install: true, install_dir: libexecdir)
  # Preloaded into PostgreSQL, which has no sanitizer runtime. The project's other sanitizer options are then unused.
  data_engines += shared_module('haven-freebind', 'postgresql/freebind.c', name_prefix: '',
                                c_args: ['-fno-sanitize=all', cc.get_supported_arguments('-Wno-unused-command-line-argument')],
                                link_args: '-fno-sanitize=all', install: true, install_dir: libexecdir)
endif
if mariadb.found()
  data_engines += shared_module('haven-data-mariadb', 'mariadb/mariadb.c', 'mariadb/binlog.c', 'mariadb/clone.c', 'mariadb/config.c',
                                'mariadb/data.c', 'mariadb/events.c', 'mariadb/files.c', 'mariadb/follow.c', 'mariadb/full.c', 'mariadb/gtid.c', 'mariadb/lead.c', 'mariadb/look.c',
                                'mariadb/note.c', 'mariadb/peer.c', 'mariadb/server.c', 'mariadb/sessions.c', 'mariadb/settle.c', 'mariadb/sql.c',
                                'mariadb/crash.c', 'mariadb/keep.c', 'mariadb/operations.c', 'mariadb/relay.c', 'mariadb/strict.c', 'mariadb/tables.c', 'mariadb/why.c',
                                'mariadb/accounts.c', 'mariadb/handover.c', 'mariadb/hash.c', 'mariadb/network.c', 'mariadb/options.c',
                                'mariadb/readiness.c', 'mariadb/validate.c',
                                name_prefix: '', dependencies: [child_blocking, data_talk, sodium, mariadb.as_system()],
                                include_directories: inc, install: true, install_dir: libexecdir)
  # Brings a copy of the data to a node that has none.
  data_engines += executable('haven-data-copy', 'mariadb/copy.c', 'mariadb/files.c', 'mariadb/stream.c', dependencies: [base, sodium],
                             link_whole: helper_lib, include_directories: inc, install: true, install_dir: libexecdir)
endif

# DRBD needs no library: its own programs speak with the kernel, and the kernel asks by haven-drbd.
data_engines += shared_module('haven-data-drbd', 'drbd/drbd.c', 'drbd/ask.c', 'drbd/disk.c', 'drbd/file.c', 'drbd/keep.c', 'drbd/plan.c', 'drbd/query.c', 'drbd/refusal.c', 'drbd/setup.c', 'drbd/state.c', 'drbd/volume.c',
                               name_prefix: '', dependencies: [child_blocking, data_talk, sodium], include_directories: inc, install: true,
                              install_dir: libexecdir)
data_engines += executable('haven-drbd', 'drbd/call.c', dependencies: base, link_whole: helper_lib, include_directories: inc, install: true,
                           install_dir: libexecdir)
