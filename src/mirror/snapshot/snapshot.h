/* Snapshots are private copies of files that change faster than they can be sent, and of SQLite databases
 * that have a journal or WAL (mirror rules M23, M24).
 *
 * The primary publishes the hash of the snapshot, and sends the snapshot instead of the file. Replicas notice
 * no difference. A snapshot is an unnamed open file in the work area, so it disappears with the process.
 *
 * snapshot.c has the table that the scanning thread shares with the connections, copy.c makes a
 * consistent copy, and scan.c decides which files need one. pages.c and commits.c limit the work for a large
 * SQLite database to its changed pages. */
#pragma once

#include "mirror/fs/tree.h"
#include "mirror/manifest/hash.h"
#include "mirror/snapshot/sqlitedb.h"

#include <stdatomic.h>

#define SNAPSHOT_BUCKETS       256
#define SNAPSHOT_REQUEST_SLOTS 1024

struct snapshot_table;

/* Says in which pages a snapshot differs from its predecessors. The snapshots of a database are numbered from 1
 * by their generation. */
#define PAGE_HISTORY_LENGTH 64
struct page_history {
        uint32_t generation; /* 0 if the pages are not tracked */
        uint32_t page_size;
        uint32_t *changed_in; /* for each page, the generation of its last change */
        uint8_t hash[PAGE_HISTORY_LENGTH][MIRROR_HASH_SIZE]; /* a ring, indexed by the generation */
};

struct snapshot {
        int fd;
        /* true for an ordinary copy, which can be updated for the next snapshot; false for a reflink or the
         * mirrored file itself */
        bool updatable;
        uint8_t hash[MIRROR_HASH_SIZE];
        uint64_t size;
        /* the oldest change that is new in this snapshot was made after this time (mirror_now_ms()) */
        int64_t since_ms;
        struct page_history history;
        _Atomic unsigned references;
};

/* The stat values of a file, and of its SQLite journal or WAL, when a snapshot was taken. Used to detect
 * later changes. */
struct snapshot_source {
        uint64_t inode, size, log_inode, log_size;
        int64_t ctime, log_ctime;
};

/* The snapshot table's entry for one file. Only the scanning thread modifies entries, and it changes
 * `current` and `read_failed` only through snapshots_set_current(). */
struct snapshot_file {
        struct snapshot_file *next;
        struct snapshot *current; /* the snapshot that is offered to the replicas; may be NULL */
        /* the previous snapshot, kept so that the next one only needs to rewrite the changed blocks; may be
         * NULL */
        struct snapshot *spare;
        struct page_tracker *pages; /* may be NULL */
        struct snapshot_source source;
        /* no write was in progress during the copy, so the snapshot is current as long as `source` is
         * unchanged */
        bool stable;
        bool read_failed; /* the last attempt to read the file has failed */
        bool is_sqlite;
        /* result of the last copy attempt; -EAGAIN if the file changed too often, -ENODATA if it is
         * truncated */
        int error;
        int64_t used_ms; /* when the file was last read by a scan or checked by snapshot_free_unneeded() */
        char path[];
};

/* Returns an empty table, or NULL if out of memory. */
struct snapshot_table *snapshots_new(void);
void snapshots_free(struct snapshot_table *s);

/* Creates a snapshot with one reference. Takes ownership of `fd`, even when it returns NULL for lack of
 * memory. */
struct snapshot *snapshot_new(int fd);
void snapshot_release(struct snapshot *snapshot);

struct snapshot_file *snapshots_find(struct snapshot_table *s, const char *path);
/* Finds or adds the entry. Returns NULL if memory or file descriptors are short. */
struct snapshot_file *snapshots_add(struct snapshot_table *s, const char *path);
void snapshots_remove(struct snapshot_table *s, struct snapshot_file *f);
/* Makes `snapshot` the one that is sent to replicas, and takes over the caller's reference. NULL means that
 * no snapshot could be taken: the current one is kept, and `f->read_failed` is set. */
void snapshots_set_current(struct snapshot_table *s, struct snapshot_file *f, struct snapshot *snapshot);
/* Detaches the previous snapshot (`f->spare`) from the entry. Returns that snapshot if it can be overwritten
 * to make the next one. Otherwise releases it and returns NULL. */
struct snapshot *snapshots_take_spare(struct snapshot_file *f);
/* Calls `visit` for each entry. `visit` may remove the entry that it is given. */
void snapshots_for_each(struct snapshot_table *s, void (*visit)(void *user, struct snapshot_file *f),
                        void *user);
/* Raises the process's limit of open files, because each snapshot needs a descriptor. */
void snapshots_raise_fd_limit(void);
/* Returns the ms since a replica last failed to fetch the file because it had changed again, or INT64_MAX if
 * that never happened. */
int64_t snapshots_fetch_failure_age(struct snapshot_table *s, const char *path);
void snapshots_clear_fetch_failure(struct snapshot_table *s, const char *path);
/* Returns the longest time in ms that a change took to reach a replica through a snapshot, or 0, and resets
 * this maximum. `ret_path` receives the path of the slowest file. */
int64_t snapshots_take_max_latency(struct snapshot_table *s, char ret_path[static ITEM_PATH_SIZE]);

/* The snapshots that one connection has pinned. A replica fetches a file in several requests, which must all
 * be answered from the same snapshot. */
struct snapshot_reader {
        struct snapshot_table *snapshots;
        struct snapshot_pin *pin[SNAPSHOT_BUCKETS];
        /* hashes of the paths that the replica has requested in this batch */
        uint32_t requested[SNAPSHOT_REQUEST_SLOTS];
        /* hashes of the paths requested in earlier batches that the replica could not complete */
        uint32_t failed[SNAPSHOT_REQUEST_SLOTS];
};

/* Releases the pinned snapshots after the replica has ended a batch. `complete` means that it has received
 * every file. Must also be called when the connection ends. */
void snapshot_reader_end_batch(struct snapshot_reader *r, bool complete);
/* Called when the file is announced to the replica with this hash. If the current snapshot has that hash, it
 * is pinned, so that the replica can fetch it until its batch ends. */
void snapshot_reader_pin_announced(struct snapshot_reader *r, const char *dir, const char *name,
                                   const uint8_t hash[static MIRROR_HASH_SIZE]);
/* Returns a new descriptor of the file's snapshot. Returns -ENOENT if the file has no snapshot and is to be
 * sent directly. Returns -ESTALE if nothing should be sent, normally because the file changes too fast and no
 * snapshot could be made. */
int snapshot_reader_open(struct snapshot_reader *r, const char *dir, const char *name);
/* Returns the snapshot from which snapshot_reader_open() has answered, or NULL. */
const struct snapshot *snapshot_reader_find(const struct snapshot_reader *r, const char *dir,
                                            const char *name);

/* --- copy.c --- */

struct snapshot_job {
        const struct mirror_tree *tree;
        int dir, fd; /* the file is `name` in `dir`, and open as `fd` */
        const char *name;
        bool is_sqlite;
        struct page_tracker *pages;     /* may be NULL */
        const struct snapshot *current; /* with `pages`, the last snapshot that it has made */
        const atomic_bool *stop;        /* may be NULL */
};

/* Copies the file consistently into the snapshot `*copy`. On entry, `*copy` is an earlier snapshot to update,
 * or NULL to create one; a snapshot may be created even if the call fails. `*ret_state` describes the file
 * before the copy, and holds no open descriptor. Returns 0, -EAGAIN if the file changes too often, or another
 * negative errno. */
[[nodiscard]] int snapshot_copy(const struct snapshot_job *job, struct snapshot **copy,
                                struct sqlitedb *ret_state);

/* --- pages.c --- */

/* All pages are compared after this time, in case a write has escaped notice. A database that has been idle for
 * as long is no longer tracked. */
#define PAGE_COMPARISON_INTERVAL_MS 1800000

/* Returns true if the database `fd` is worth tracking, and the limits allow it. */
bool page_tracker_is_possible(int fd, uint64_t size);
/* Returns NULL on failure. */
struct page_tracker *page_tracker_new(const struct snapshot_job *job, struct hasher *hasher);
/* Frees `*tracker`, which may be NULL, and clears it. */
void page_tracker_end(struct page_tracker **tracker);
/* Returns true if `fd` in the directory `dir` is still the tracked database. */
bool page_tracker_matches(const struct page_tracker *t, int dir, int fd);
/* Must be called regularly, because queued events keep deleted files on the disk. */
void page_tracker_read_events(struct page_tracker *t);
/* The steps of snapshot_copy(): make `copy` equal to `current`, attempt to update it to the state `db`, and set
 * the hash and history of the result. Each returns 0 or a negative errno; -ENOTSUP means that the database
 * cannot be tracked any longer. Any error except -EAGAIN requires page_tracker_end(). */
[[nodiscard]] int page_tracker_begin(struct page_tracker *t, int copy, bool is_new,
                                     const struct snapshot *current);
int page_tracker_copy(const struct snapshot_job *job, const struct sqlitedb *db, bool is_retry);
int page_tracker_finish(const struct snapshot_job *job, struct snapshot *s);
/* Returns the generation of the snapshot with this hash, or 0 if it is unknown. */
uint32_t page_history_find(const struct page_history *h, const uint8_t hash[static MIRROR_HASH_SIZE]);

/* --- commits.c --- */

enum commit_coverage {
        COMMITS_ALL_SEEN,
        COMMITS_MISSED,  /* a log may have been overwritten or deleted before it was read */
        COMMITS_BYPASSED /* the database may have been written without a log */
};

/* Starts marking in `changed` the pages that commits change. Returns NULL if out of memory. */
struct commit_watch *commit_watch_new(int dir, const char *name, struct sqlitedb_pages *changed);
void commit_watch_free(struct commit_watch *w);
void commit_watch_read_events(struct commit_watch *w);
/* Marks the pages of all commits up to the state `db` of the database `fd`. The result covers the time since the
 * last accepted check, and is valid only if `db` is still current. */
enum commit_coverage commit_watch_check(struct commit_watch *w, int dir, int fd, const struct sqlitedb *db);
void commit_watch_accept(struct commit_watch *w);
