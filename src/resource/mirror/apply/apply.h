/* Applies the changes that the primary has published to a replica's tree, without losing data. The replica's
 * thread (replica/replica.c) is the main caller.
 *
 * New content is created in the work area, flushed to disk, and then atomically exchanged with the old file
 * (M12). Only afterward does the replica decide whether to keep the old file (M13). The primary is accessed
 * through the callbacks in struct copy_owner, so that tests can simulate it in memory. */
#pragma once

#include "base/instant.h"
#include "resource/mirror/scan/exclude.h"
#include "resource/mirror/manifest/hash.h"
#include "resource/mirror/apply/safety.h"
#include "resource/mirror/manifest/manifest.h"
#include "resource/mirror/scan/path_set.h"
#include "resource/mirror/fs/tree.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

/* The callbacks through which a replica gets file contents from the primary. */
struct copy_owner {
        /* Requests the content of a file from `offset` on. Replies arrive in the order of the requests.
         * Returns 0, or a negative errno if the connection is lost. */
        int (*ask)(void *user, const struct wanted *w, uint64_t offset);
        /* Writes the next reply into `fd` at the reply's offset. Returns 0, or -ESTALE if the primary no
         * longer has that content, or -ENOTCONN if the connection is lost. After a local write error such as
         * -ENOSPC, the rest of the reply is discarded and the error is returned. */
        int (*receive)(void *user, const struct wanted *w, int fd);
        /* Builds the new file in `fd` by a delta transfer. Unchanged parts are copied from the older file
         * `from`, which has `size` bytes, and the rest is fetched from the primary. `fd` already has its
         * final size. If `cloned` is set, `fd` starts as a reflink of `from`; otherwise it has no data. No
         * request may be outstanding. The callback may pass the beginning of the new file to copy_stream().
         * Returns the same values as receive(), or -ENOENT if the whole file must be transferred. */
        int (*change)(void *user, const struct wanted *w, int from, uint64_t size, int fd, bool cloned);
        /* Returns the content if it arrived inline with the entry, or NULL. The callback may be NULL. */
        const void *(*along)(void *user, const struct wanted *w);
        /* Returns the descriptor of an unnamed file with data that was fetched before the primary published
         * the file (replica/prefetch.h), or -ENOENT. The data is probably the first `*ret_size` bytes of the content,
         * and `hash` in struct copy has already hashed it. The caller closes the descriptor. The callback may
         * be NULL. */
        int (*prefetched)(void *user, const struct wanted *w, uint64_t *ret_size);
        void *user;
};

/* The small files of a batch that are created ahead of time (small_files.c). */
#define SMALL_MOST 1024
struct small_files {
        const struct copy *copy;
        /* `count` is the number of files added. All files before the index `next` have been started. `open`
         * counts the files that have been started but not yet returned by small_take(). */
        size_t count, next, open;
        bool helped; /* the helper thread is running */
        bool waits;  /* small_take() is waiting for a file that is being created */
        bool ends;
        pthread_t helper;
        pthread_mutex_t lock;
        pthread_cond_t news;
        struct small_file {
                uint64_t version;
                struct item is;
                const void *bytes;
                int fd; /* descriptor or negative errno */
                bool begun, made;
        } file[SMALL_MOST];
};

/* The state of renames on a replica (rename.c). */
struct moves {
        FILE *journal; /* NULL if not open */
        bool unsynced;
        bool listed; /* reusable_list() was called in this batch */
        size_t held_count;
        /* ring buffer of the large files that were most recently replaced and are kept for now (M14) */
        struct moved_file {
                uint64_t number, size;
                uint8_t hash[MIRROR_HASH];
        } held[256];
};

struct copy {
        const struct tree *tree;
        struct manifest *manifest;
        struct hash *hash;
        const struct exclude *exclude; /* may be NULL */
        const atomic_bool *stop;       /* may be NULL */
        struct copy_owner owner;
        struct deletions *deletions; /* may be NULL */
        struct owners *owners;       /* ID mapping of the connection to the primary; may be NULL */
        const struct stat *expected; /* if not NULL, the only file that may be replaced (integrity/exchange_guard.h) */

        uint64_t line;     /* the primary's timeline */
        uint64_t floor;    /* version at the end of the primary's first scan */
        struct lines past; /* the earlier timelines whose changes the primary has, each up to a version */
        struct lines mine; /* the timelines whose changes this replica has, each up to a version */

        uint64_t number; /* name of the next file in the work area; never reused */
        char aside[64];  /* quarantine directory within TREE_ASIDE; "" until it is created */
        uint64_t kept_aside;
        struct marks touched; /* directories in which this batch adds or removes entries */
        /* the last directory passed to is_left_alone(); `last_is_left` caches the result */
        char last[ITEM_PATH];
        bool last_is_left;
        uint64_t done, unfinished; /* entry counts of the last batch */
        uint64_t unchanged;        /* entries in `done` that needed no change */

        /* The following fields belong to sync.c. */
        bool owes;         /* the tree has changes that may not be on disk yet */
        struct reach owed; /* the position to report once those changes are on disk (M17) */
        /* Files that are held back up to this version may be passed to copy_sight(). The value comes from the
         * newest batch that is complete and on disk. */
        uint64_t sight;
        instant owed_since;
        span sync_took; /* duration of the last sync of the whole file system */
        /* `syncs` is true while a background thread syncs the file system. When that sync has succeeded, the
         * position `apart` may be reported. `apart_error` and `apart_took` belong to the thread until it sets
         * `apart_done`. */
        bool syncs;
        struct reach apart;
        pthread_t syncer;
        atomic_bool apart_done;
        int apart_error;
        span apart_took;

        struct moves moves;
        unsigned spools;                     /* appends that are buffered in memory (in_place.c) */
        uint8_t extended[1024][MIRROR_HASH]; /* hashes of contents that were recently appended to */
        bool streams;                        /* received data is hashed as it arrives (stage.c) */
        uint64_t streamed;                   /* bytes of the current file that have been hashed in this way */

        struct small_files small; /* small files of the current batch */
        bool ahead;         /* the tree has changes that the manifest failed to record, so a scan is needed */
        bool full;          /* part of the batch failed for lack of space */
        char why[TREE_WHY]; /* message for the last failure */
};

/* Cleans up the files that a crash has left in the work area. */
void copy_recover(struct copy *c);
/* Quarantines all held-back files, which are replaced files that were kept because the primary might have
 * moved them (M14). Called when that primary is gone, and so can never report whether the files were moved or
 * deleted. */
void copy_hold_no_more(struct copy *c);
/* Starts replicating the timeline that `c->line`, `c->floor` and `c->past` describe, and recalculates the
 * position (M18). `again` means that this node already replicated this timeline before the process started.
 * `on` means that the timeline continues the previous one after a restart of the same primary. */
void copy_follow(struct copy *c, bool again, bool on);
/* Starts collecting the small files of a reply from the primary. At most one copy_batch() may run before
 * small_end(). */
void small_begin(struct small_files *s, const struct copy *c);
/* Starts creating a file whose content arrived inline. The content must remain valid until small_end(). */
void small_add(struct small_files *s, const struct wanted *w);
void small_end(struct small_files *s);
/* Applies as many as possible of the entries that the primary has sent (struct wanted in manifest/manifest.h). `told`
 * is the version up to which the primary has published all changes. `sight` is the version up to which the
 * primary knows of each vanished file whether it was moved or deleted (M6). Returns 0, or a negative errno if
 * the batch was aborted. */
int copy_batch(struct copy *c, uint64_t told, uint64_t sight);
/* Returns true if applied changes may not be on disk yet, so that the replication position cannot advance
 * before a sync has finished. */
bool copy_owes(const struct copy *c);
/* Waits until the applied changes are on disk, and advances the position. Returns 0 or a negative errno. */
int copy_settle(struct copy *c);
/* Removes the replaced files that were held back until `version` or an earlier one (M14). The primary must
 * have determined, for every file that vanished up to that version, whether it was moved or deleted. Deleted
 * files go to the trash. */
void copy_sight(struct copy *c, uint64_t version);

/* The inode and ctime of a file just after it was put into the tree. Zero means that the next scan must
 * examine the file. */
struct placed {
        uint64_t inode;
        int64_t ctime;
};

/* --- Internal interface of copy*.c ---
 *   apply.c         the order of work in a batch, and the resulting position
 *   files.c   the files of a batch, in rounds
 *   stage.c    creating new files in the work area
 *   rename.c    renamed files
 *   in_place.c  files that are changed in place
 *   install.c   moving files into and out of the tree, and the fate of the old files
 *   small_files.c   small new files, created while others are put into the tree
 *   sync.c    syncing to disk */

/* Returns true if the work is to be aborted. */
bool copy_stopped(const struct copy *c);
/* Creates the wanted entry from local data. The result is part[TREE_NEW]/`number`: the file in the work
 * area's directory TREE_NEW whose name is `number`. Returns 0, -ENOENT if only the primary has the content,
 * or another negative errno. */
int copy_make(struct copy *c, const struct wanted *w, uint64_t number);
/* Works like copy_make(), but creates a hard link to another name of the same file. */
int copy_link(struct copy *c, const struct wanted *w, uint64_t number);
/* Creates part[TREE_NEW]/`number` from the primary's next reply. */
int copy_receive(struct copy *c, const struct wanted *w, uint64_t number);
/* Creates part[TREE_NEW]/`number` from prefetched data, and fetches the rest from the primary. No request may
 * be outstanding. Returns -ENOENT if nothing was prefetched or the result has the wrong hash. */
int copy_complete(struct copy *c, const struct wanted *w, uint64_t number);
/* Hashes received data on its way to the disk. To be called for the data of each reply. */
void copy_stream(struct copy *c, const void *bytes, size_t n, uint64_t offset);
/* Returns the content that arrived inline with the entry, or NULL if there is none or its hash is wrong. */
const void *copy_came(const struct copy *c, const struct wanted *w);
/* Creates part[TREE_NEW]/`number` from inline content. Returns -ENOENT if there is none. */
int copy_take(struct copy *c, const struct wanted *w, uint64_t number);
/* Creates part[TREE_NEW]/`number` by a delta transfer against the current file of that name. Returns -ENOENT
 * if there is no suitable file. */
int copy_change(struct copy *c, const struct wanted *w, uint64_t number);
#define COPY_LARGE (1 << 20) /* minimum file size for a delta transfer */
/* Creates the empty file part[TREE_NEW]/`number`. Returns a descriptor or a negative errno. */
int copy_open_new(const struct copy *c, uint64_t number);
/* Verifies the new file's hash, sets its attributes and closes `fd`. Removes the file if `error` is set or
 * any step fails. Returns 0 or a negative errno. */
int copy_finish_file(struct copy *c, int fd, const struct wanted *w, uint64_t number, int error);
/* Removes part[TREE_NEW]/`number`. */
void copy_drop(const struct copy *c, uint64_t number);
#define COPY_EACH 128 /* maximum number of files that copy_sync_new() has open at once */
/* Flushes the new files with these numbers, so that a power failure cannot leave them incomplete after they
 * are put into the tree. */
int copy_sync_new(struct copy *c, const uint64_t *number, size_t count);
/* Works like copy_sync_new() for one open file. */
int copy_wait_for(const struct copy *c, int fd);
/* Ends a batch, and starts a background sync if one is due. `r` is the position that may be reported once all
 * changes of the batch are on disk. */
void copy_owe(struct copy *c, const struct reach *r);
/* Returns true if the file with the status `st` still matches its manifest row. */
bool copy_is_known(const struct row *r, const struct stat *st);
/* A special value for a row's ctime. This replica has added or removed a hard link to the file, which changed
 * the real ctime. copy_is_known() then compares the size, mode, owner and mtime instead. */
#define COPY_TOUCHED (-1)
/* Opens the file for reading if it still matches its manifest row. Returns a descriptor or a negative
 * errno. */
int copy_open_known(const struct copy *c, const char *dir, const struct row *r);
/* Returns true if a file in the tree or a held-back file has this content. */
bool copy_has_content(struct copy *c, const uint8_t hash[static MIRROR_HASH]);
/* Returns true if the unchanged file at `path` would not be quarantined when it is replaced (M13). */
bool copy_may_discard(struct copy *c, const char *path, const struct row *r);
/* Adds the bytes from `from` to `to` of the file to `c->hash`. Returns 0 or a negative errno. */
int copy_hash(struct copy *c, int fd, uint64_t from, uint64_t to);
/* Fills the empty file `to` with a reflink or a copy of `from`. */
int copy_bytes(struct copy *c, int from, int to, uint64_t size);
/* Links the open file as `name` in the directory `at`. Returns 0 or a negative errno. */
int copy_name_file(int fd, int at, const char *name);
/* Sets the file's owner, extended attributes, mode and modification time. Returns 0 or a negative errno. */
int copy_dress(int fd, const struct item *is);
int copy_date(int fd, int64_t mtime);
/* copy_write_out() starts writeback of the bytes from `*out` to `size` once there are COPY_PIECE of them, and
 * advances `*out`. This shortens the final sync of a large file. */
#define COPY_PIECE (16 << 20)
void copy_write_out(int fd, uint64_t size, uint64_t *out);
/* Puts the new entry into the tree, and discards, holds back or quarantines the old one. `file` is the
 * descriptor of a new file that has no name yet, or -1. `told` is as for copy_batch(). After success, the
 * caller must pass `*ret_placed` to copy_note(). */
int copy_place(struct copy *c, const struct wanted *w, uint64_t number, int file, uint64_t told,
               struct placed *ret_placed);
/* Records a placed entry in the manifest. */
void copy_note(struct copy *c, const struct wanted *w, const struct placed *s);
/* Returns the small file that was prepared for `w`, or NULL. */
struct small_file *small_find(struct small_files *s, const struct wanted *w);
/* Waits until the small file is safe against a power failure. Returns a descriptor that the caller must
 * close, or a negative errno. May be called only once for each file. */
int small_take(struct small_files *s, struct small_file *f);
/* Handles a path that the primary has stopped replicating (ITEM_LEFT). Returns true if the replica has a file
 * or symbolic link at that path, which stays in place. If the primary's history includes that file, its
 * version becomes STAMP_LEFT, so that this primary can later replace it without causing a quarantine. */
bool copy_leave(struct copy *c, const struct wanted *w, const char *path);
/* Removes an entry from the tree. Returns 0 or a negative errno. */
int copy_remove(struct copy *c, const struct wanted *w, uint64_t told);
/* Quarantines `file` from the given part of the work area under the name `path`. */
void copy_keep_aside(struct copy *c, enum tree_part part, const char *file, const char *path);

#define COPY_ROUND 1024 /* maximum number of files in one round */

#define COPY_FILE 24
/* Formats `number` as a file name in the work area, and returns `text`. */
const char *copy_file(uint64_t number, char text[static COPY_FILE]);
