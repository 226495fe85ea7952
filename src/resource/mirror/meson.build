# What the core and haven-mirror say to each other: both link it.
mirror_talk_lib = static_library('mirror_talk', 'fs/private_mount.c', 'scan/detect.c', 'options.c', 'scan/pattern.c', 'request/format.c', 'net/keys.c', 'ipc.c', dependencies: [base, jansson, sodium], include_directories: inc)
mirror_talk = declare_dependency(link_with: mirror_talk_lib, dependencies: [base, jansson, sodium], include_directories: inc)

# Keeps a mirrored tree. All but main() is a library, so that tests play it without a core.
if sqlite.found() and zstd.found() and xxhash.found()
  mirror_lib = static_library('mirror', 'manifest/history.c', 'replica/inline_cache.c', 'scan/busy_files.c', 'primary/busy_problem.c', 'net/chunk.c', 'scan/content.c', 'apply/apply.c', 'apply/files.c', 'apply/stage.c', 'apply/install.c', 'apply/small_files.c', 'apply/sync.c', 'fs/cross_device.c', 'net/listener.c', 'replica/replica.c', 'replica/delta.c', 'replica/local_scan.c',
                              'replica/fetch.c', 'net/gcm.c', 'replica/prefetch.c', 'primary/upload.c', 'manifest/hash.c', 'fs/sparse.c', 'manifest/item.c', 'apply/safety.c', 'primary/primary.c', 'primary/shutdown.c', 'primary/sync.c', 'manifest/timelines.c', 'fs/dir_listing.c', 'scan/scan.c', 'manifest/manifest.c', 'manifest/lists.c',
                              'manifest/rows.c', 'manifest/change_queue.c', 'scan/path_set.c', 'mirror.c', 'scan/name_history.c', 'fs/write_order.c', 'fs/tree_metadata.c', 'scan/pending.c', 'net/protocol.c', 'primary/server.c', 'primary/file_sender.c', 'fs/write_protect.c', 'snapshot/snapshot.c', 'snapshot/copy.c', 'snapshot/scan.c', 'snapshot/sqlitedb.c', 'fs/stale_mounts.c', 'net/lag_server.c', 'fs/tree.c', 'scan/file_events.c', 'net/channel.c', 'scan/new_database.c',
                              'backlog.c', 'request/list.c', 'problems.c', 'request/request.c', 'request/operations.c',
                              'scan/append_watch.c', 'scan/growing_files.c', 'apply/rename.c', 'apply/in_place.c', 'scan/hard_links.c', 'manifest/links.c', 'scan/renames.c',
                              'trash/arrivals.c', 'trash/requests.c', 'trash/deletions.c', 'trash/owners.c', 'trash/mass_deletion.c', 'trash/restore.c', 'trash/restore_entry.c', 'trash/trash.c', 'trash/read.c', 'trash/usage.c',
                              'primary/requests.c', 'replica/change_hook.c', 'request/replica_list.c', 'request/wait.c',
                              '../../monitor/check/types/mirror_lag.c',
                              'integrity/checker.c', 'integrity/damage.c', 'integrity/exchange_guard.c', 'fs/long_path.c', 'fs/unit_paths.c', 'manifest/rebuild.c', 'integrity/repair.c', 'integrity/repair_fetch.c', 'integrity/repair_install.c', 'integrity/damage_filter.c', 'integrity/scrub.c', 'request/verify.c', 'integrity/write_tracker.c',
                              'fs/attributes.c', 'scan/exclude.c', 'replica/settings.c', 'fs/identity.c', 'apply/symlink_order.c', 'scan/skip.c', 'fs/id_map.c',
                              dependencies: [base, child_blocking, libcrypto, mirror_talk, sodium, sqlite, xxhash, zstd], include_directories: inc)
  mirror = declare_dependency(link_with: mirror_lib, dependencies: [base, child_blocking, libcrypto, mirror_talk, sodium, sqlite, xxhash, zstd, dependency('threads')],
                              include_directories: inc)
  haven_mirror = executable('haven-mirror', 'main.c', 'receiver/receiver.c', 'receiver/config_file.c', c_args: release, dependencies: [config, mirror, mirror_talk], link_whole: helper_lib,
                            include_directories: inc, install: true, install_dir: libexecdir)
endif
