/* snapshot_look.h - what a scan does with files that are written continuously, and with SQLite databases (snapshot.h). */
#pragma once

#include "mirror/content.h"

/* A file that a scan is reading. */
struct snapshot_target {
        int dir_fd, fd;
        const char *dir, *name;
        uint64_t seen; /* its inode, as in content_of() */
};

/* Reads the file itself if that gives a state that is consistent and can be sent, and otherwise a snapshot of it. */
enum content_read snapshot_read(struct look *l, const struct snapshot_target *t, struct item *ret_item,
                                int64_t *ret_ctime);
/* The name is recorded as that item. Drops a snapshot of any other content. */
void snapshot_confirm(struct look *l, const char *dir, const char *name, const struct item *is);
/* Whether the file has changed since it was published. `by_stat` is the answer by its size and time. */
bool snapshot_has_changed(struct look *l, int dir_fd, const char *dir, const char *name, bool by_stat);
/* Whether `name` is a sidecar file of an SQLite database and is not to be recorded. The caller must then scan the database. On a
 * replica, the sidecar files are merged into the database first. */
bool snapshot_absorbs(struct look *l, int dir_fd, const char *dir, const char *name,
                      char ret_database[static ITEM_NAME]);
/* M22: whether a database and its log still have the published state, or a later one. */
bool snapshot_is_intact(struct look *l, int dir_fd, const struct row *r);
/* Frees the snapshots of files that have come to rest or have disappeared. Outside of a scan. */
void snapshot_sweep(struct look *l);
/* Frees all snapshots, and adds their files to `l->again`: only a scan can compare these files with the manifest now. */
void snapshot_forget_all(struct look *l);
