# What the core and haven-mirror say to each other: both link it.
mirror_talk_lib = static_library('mirror_talk', 'apart.c', 'foreign.c', 'options.c', 'pattern.c', 'request_format.c', 'secret.c', 'talk.c', dependencies: [base, jansson, sodium], include_directories: inc)
mirror_talk = declare_dependency(link_with: mirror_talk_lib, dependencies: [base, jansson, sodium], include_directories: inc)

# Keeps a mirrored tree. All but main() is a library, so that tests play it without a core.
if sqlite.found() and zstd.found() and xxhash.found()
  mirror_lib = static_library('mirror', 'account.c', 'along.c', 'busy.c', 'busy_problem.c', 'chunk.c', 'content.c', 'copy.c', 'copy_files.c', 'copy_make.c', 'copy_place.c', 'copy_small.c', 'copy_sync.c', 'crossing.c', 'door.c', 'follow.c', 'follow_change.c', 'follow_look.c',
                              'follow_fetch.c', 'gcm.c', 'prefetch.c', 'upload.c', 'hash.c', 'holes.c', 'item.c', 'judge.c', 'lead.c', 'lead_finish.c', 'lead_sync.c', 'lines.c', 'listing.c', 'look.c', 'manifest.c', 'manifest_lists.c',
                              'manifest_rows.c', 'manifest_wanted.c', 'marks.c', 'mirror.c', 'names.c', 'order.c', 'own_state.c', 'pending.c', 'say.c', 'serve.c', 'serve_file.c', 'shield.c', 'snapshot.c', 'snapshot_copy.c', 'snapshot_look.c', 'sqlitedb.c', 'stranded.c', 'tell.c', 'tree.c', 'watch.c', 'wire.c', 'young.c',
                              'backlog.c', 'list.c', 'problems.c', 'request.c', 'request_operations.c',
                              'appenders.c', 'growth.c', 'copy_move.c', 'copy_update.c', 'links.c', 'manifest_links.c', 'renames.c',
                              'arrivals.c', 'deleted.c', 'deletions.c', 'kept_owners.c', 'mass_deletion.c', 'restore.c', 'restore_entry.c', 'trash.c', 'trash_read.c', 'trash_usage.c',
                              'lead_requests.c', 'on_change.c', 'replicas.c', 'wait.c',
                              '../monitor/kinds/lag.c',
                              'checker.c', 'damage.c', 'exchange_guard.c', 'long_path.c', 'unit_paths.c', 'manifest_damage.c', 'repair.c', 'repair_fetch.c', 'repair_place.c', 'screen.c', 'scrub.c', 'verify.c', 'writes.c',
                              'attributes.c', 'exclude.c', 'follow_settings.c', 'identity.c', 'link_order.c', 'look_skip.c', 'owners.c',
                              dependencies: [base, child_blocking, libcrypto, mirror_talk, sodium, sqlite, xxhash, zstd], include_directories: inc)
  mirror = declare_dependency(link_with: mirror_lib, dependencies: [base, child_blocking, libcrypto, mirror_talk, sodium, sqlite, xxhash, zstd, dependency('threads')],
                              include_directories: inc)
  haven_mirror = executable('haven-mirror', 'main.c', 'receive.c', 'receive_file.c', c_args: release, dependencies: [config, mirror, mirror_talk], link_whole: helper_lib,
                            include_directories: inc, install: true, install_dir: libexecdir)
endif
