/* snapshot.h - private copies of files that change faster than they can be sent, and of SQLite databases that have a log.
 *
 * The primary publishes the hash of such a snapshot, and sends the snapshot instead of the file. Replicas notice no difference. A
 * snapshot is an open file without a name in the work area, so it disappears with the process.
 *
 * snapshot.c is the table that the scanning thread shares with the connections, snapshot_copy.c makes a consistent copy, and
 * snapshot_look.c decides which files need one. */
#pragma once

#include "mirror/sqlitedb.h"
#include "mirror/tree.h"

#include <stdatomic.h>

#define SNAPSHOT_BUCKETS  256
#define SNAPSHOT_REQUESTS 1024

struct snapshots;

struct snapshot {
        int fd;
        bool updatable; /* it is an ordinary copy: neither a reflink nor the mirrored file itself */
        uint8_t hash[MIRROR_HASH];
        uint64_t size;
        int64_t since_ms; /* it has changes that were made after this time, by mirror_now_ms() */
        _Atomic unsigned references;
};

/* Identifies a state of a file and of its SQLite log. */
struct snapshot_source {
        uint64_t inode, size, log_inode, log_size;
        int64_t ctime, log_ctime;
};

/* Only the scanning thread uses these entries. It changes `current` and `stuck` with snapshots_set(). */
struct snapshot_file {
        struct snapshot_file *next;
        struct snapshot *current; /* as published; may be NULL */
        struct snapshot *spare;   /* the previous one, which the next copy updates; may be NULL */
        struct snapshot_source source;
        bool settled; /* no write was in progress, so an equal `source` means equal content */
        bool stuck;   /* the last attempt to read the file has failed */
        bool is_sqlite;
        int error; /* of the last attempt to copy it; -EAGAIN: it changed too often; -ENODATA: it is truncated */
        int64_t used_ms; /* the time of that attempt */
        char path[];
};

/* NULL: out of memory. */
struct snapshots *snapshots_new(void);
void snapshots_free(struct snapshots *s);
void snapshots_clear(struct snapshots *s);

/* Takes over `fd`, even if the result is NULL for lack of memory. */
struct snapshot *snapshot_new(int fd);
void snapshot_release(struct snapshot *snapshot);

struct snapshot_file *snapshots_find(struct snapshots *s, const char *path);
/* Finds or adds the entry. NULL: out of memory. */
struct snapshot_file *snapshots_add(struct snapshots *s, const char *path);
void snapshots_remove(struct snapshots *s, struct snapshot_file *f);
/* Takes over the reference to `snapshot`. NULL keeps the current snapshot, and marks the file as stuck. */
void snapshots_set(struct snapshots *s, struct snapshot_file *f, struct snapshot *snapshot);
/* Removes the spare snapshot from the entry. Returns it if it may be updated, else NULL. */
struct snapshot *snapshots_take_spare(struct snapshot_file *f);
/* Calls `visit` for each entry. The function may remove that entry. */
void snapshots_each(struct snapshots *s, void (*visit)(void *user, struct snapshot_file *f), void *user);
/* Lets the process open more files, because each snapshot needs a descriptor. */
void snapshots_raise_limit(void);
/* Whether the table holds as many descriptors as it may. */
bool snapshots_are_full(const struct snapshots *s);
/* The ms since a replica last failed to fetch the file because it had changed again; INT64_MAX: never. */
int64_t snapshots_missed_ago(struct snapshots *s, const char *path);
void snapshots_forget_miss(struct snapshots *s, const char *path);
/* The longest time in ms that a change took to reach a replica in a snapshot since the last call, and the file; 0: none. */
int64_t snapshots_slowest(struct snapshots *s, char ret_path[static ITEM_PATH]);

/* One connection. A replica fetches a file in several requests, which must all be answered from the same snapshot. */
struct snapshot_reader {
        struct snapshots *snapshots;
        struct snapshot_pin *pin[SNAPSHOT_BUCKETS];
        uint32_t requested[SNAPSHOT_REQUESTS]; /* IDs of the paths that the replica has requested, */
        uint32_t failed[SNAPSHOT_REQUESTS]; /* and of those in the previous batch if that was not completed */
};

/* The replica has ended a batch; `complete`: it has received every file. Must also be called when the connection ends. */
void snapshot_reader_turn(struct snapshot_reader *r, bool complete);
/* The file is announced to the replica with this hash. */
void snapshot_reader_announce(struct snapshot_reader *r, const char *dir, const char *name,
                              const uint8_t hash[static MIRROR_HASH]);
/* A descriptor of the file's snapshot; -ENOENT: the file itself is to be sent; -ESTALE: sending the file would be in vain. */
int snapshot_reader_open(struct snapshot_reader *r, const char *dir, const char *name);

/* --- snapshot_copy.c --- */

struct snapshot_job {
        const struct tree *tree;
        int dir, fd; /* the file is `name` in `dir`, and open as `fd` */
        const char *name;
        bool is_sqlite;
        const atomic_bool *stop; /* may be NULL */
};

/* Makes `*copy` a consistent state of the file. `*copy` is an earlier snapshot to update, or NULL; it may be set even on failure.
 * `ret_state` describes the file before the copy, and is closed. 0; -EAGAIN: the file changes too often; or another negative errno. */
int snapshot_copy(const struct snapshot_job *job, struct snapshot **copy, struct sqlitedb *ret_state);
