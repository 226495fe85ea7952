/* The part of a scan that handles continuously written files and SQLite databases (snapshot.h). */
#pragma once

#include "resource/mirror/scan/content.h"

/* A file that a scan is reading. */
struct snapshot_target {
        int dir_fd, fd;
        const char *dir, *name;
        uint64_t expected_inode; /* the expected inode, as in content_read_file() */
};

/* Reads the file itself if that gives a state that is consistent and can be sent, and otherwise a snapshot of
 * it. */
enum content_result snapshot_read(struct scan *l, const struct snapshot_target *t, struct item *ret_item,
                                  int64_t *ret_ctime);
/* Called when a scan has read the name as the item `is`. Drops the file's snapshot if it has a different
 * content. */
void snapshot_drop_if_stale(struct scan *l, const char *dir, const char *name, const struct item *is);
/* Returns true if the file has changed since it was published. `by_stat` is the caller's answer based on the
 * file's size and timestamps. */
bool snapshot_has_changed(struct scan *l, int dir_fd, const char *dir, const char *name, bool by_stat);
/* Returns true if `name` is a sidecar file (-journal, -wal or -shm) of an SQLite database, and must not get
 * its own manifest entry. The caller must then scan the database, whose name is stored in `ret_database`. On
 * a replica, the sidecar files are merged into the database first. */
bool snapshot_handle_sqlite_sidecar(struct scan *l, int dir_fd, const char *dir, const char *name,
                                    char ret_database[static ITEM_NAME_SIZE]);
/* Returns true if the file is an SQLite database that, with its journal or WAL applied, has the published
 * state or a later one. Used to check for lost data after a reboot (M22). */
bool snapshot_is_database_intact(struct scan *l, int dir_fd, const struct manifest_row *r);
/* Frees the snapshots of files that have stopped changing or have disappeared. Must not be called during a
 * scan. */
void snapshot_sweep(struct scan *l);
/* Frees all snapshots, and adds their files to `l->rescan_paths`, because only a scan can then compare these
 * files with the manifest. */
void snapshot_discard_all(struct scan *l);
