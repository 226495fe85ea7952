/* The part of a scan that handles continuously written files and SQLite databases (snapshot.h). */
#pragma once

#include "mirror/scan/content.h"

/* Determines the hash and attributes of a file for the scan. Reads the file directly if it is consistent and
 * changes slowly enough to be sent. Otherwise takes a snapshot and reads that. */
enum content_result snapshot_read_file_or_copy(struct scan *l, struct scan_target *t);
/* Drops the file's snapshot if its hash differs from that of `is`, the state that the scan has just read. */
void snapshot_drop_if_stale(struct scan *l, const char *dir, const char *name, const struct item *is);
/* Returns true if the file has changed since a scan last recorded it in the manifest. `by_stat` is the
 * caller's answer based on the file's size and timestamps. */
bool snapshot_source_has_changed(struct scan *l, int dir_fd, const char *dir, const char *name, bool by_stat);
/* Returns true if `name` is a sidecar file (-journal, -wal or -shm) of an SQLite database, and must not get
 * its own manifest entry. The caller must then scan the database, whose name is stored in `ret_database`. On
 * a replica, the sidecar files are merged into the database first. */
bool snapshot_handle_sqlite_sidecar(struct scan *l, int dir_fd, const char *dir, const char *name,
                                    char ret_database[static ITEM_NAME_SIZE]);
/* Returns true if the file is an SQLite database that is at least as new as its manifest row `r`, once its
 * journal or WAL is applied. Used to check for lost data after a reboot (mirror rule M22). */
bool snapshot_is_database_intact(struct scan *l, int dir_fd, const struct manifest_row *r);
/* Frees the snapshots of files that have stopped changing or have disappeared. Must not be called during a
 * scan. */
void snapshot_free_unneeded(struct scan *l);
/* Frees all snapshots, and adds their files to `l->rescan_paths`, because only a scan can then compare these
 * files with the manifest. */
void snapshot_discard_all(struct scan *l);
