# The protocol between haven-core and haven-mirror.
mirror_ipc_lib = static_library(
  'mirror_ipc', 'ipc.c', 'fs/private_mount.c', 'net/keys.c', 'request/format.c', 'scan/detect.c', 'scan/pattern.c',
  dependencies: [base, jansson, sodium], include_directories: inc)
mirror_ipc = declare_dependency(link_with: mirror_ipc_lib, dependencies: [base, jansson, sodium], include_directories: inc)

# Replicates a directory. Most of the code is a library, so that tests can run it without haven-core.
if sqlite.found() and zstd.found() and xxhash.found()
  mirror_lib = static_library(
    'mirror', 'backlog.c', 'mirror.c', 'apply/apply.c', 'apply/in_place.c', 'apply/install.c',
    'apply/rename.c', 'apply/safety.c', 'apply/small_files.c',
    'apply/stage.c', 'apply/symlink_order.c', 'apply/sync.c', 'apply/transfer.c', 'fs/attributes.c',
    'fs/entry.c', 'fs/id_map.c', 'fs/identity.c', 'fs/scratch.c', 'fs/sparse.c', 'fs/stale_mounts.c',
    'fs/tree.c', 'fs/tree_metadata.c', 'fs/write_protect.c', 'integrity/checker.c',
    'integrity/cold.c', 'integrity/damage.c', 'integrity/emptied.c', 'integrity/repair.c',
    'manifest/hash.c',
    'manifest/history.c', 'manifest/item.c', 'manifest/manifest.c',
    'manifest/queries.c', 'manifest/timelines.c', 'net/channel.c', 'net/chunk.c', 'net/gcm.c', 'net/lag_server.c', 'net/listener.c',
    'net/protocol.c', 'primary/connection.c',
    'primary/primary.c', 'primary/requests.c',
    'primary/server.c',
    'primary/shutdown.c', 'primary/sync.c', 'primary/upload.c', 'replica/change_hook.c',
    'replica/connect.c', 'replica/delta.c', 'replica/fetch.c',
    'replica/local_scan.c', 'replica/replica.c',
    'request/request.c', 'request/progress.c',
    'scan/busy_files.c', 'scan/content.c', 'scan/file_events.c',
    'scan/name_history.c', 'scan/path_set.c', 'scan/scan.c', 'scan/skip.c',
    'snapshot/copy.c', 'snapshot/scan.c', 'snapshot/snapshot.c', 'snapshot/sqlitedb.c', 'trash/deletions.c',
    'trash/pause.c', 'trash/store.c', 'trash/requests.c',
    'trash/trash.c', '../monitor/check/types/mirror_lag.c',
    'apply/patch.c', 'snapshot/commits.c', 'snapshot/pages.c',
    dependencies: [base, child_blocking, libcrypto, mirror_ipc, sodium, sqlite, xxhash, zstd], include_directories: inc)
  mirror = declare_dependency(link_with: mirror_lib, dependencies: [base, child_blocking, libcrypto, mirror_ipc, sodium, sqlite, xxhash, zstd, dependency('threads')],
                              include_directories: inc)
  helpers += {'haven-mirror': {
    'sources': files('main.c', 'reconcile.c', 'receiver.c'),
    'c_args': release,
    'dependencies': [config, mirror, mirror_ipc],
  }}
endif
