/* copy.h - changes this node's tree into what its owner tells, and loses nothing on the way.
 *
 * New content is made in the work area, is on the disk before it shows, and changes places with what is there
 * (M12). Only then the old file is judged (M13). The owner's side is behind two functions, so that a test plays
 * it in memory. */
#pragma once

#include "base/instant.h"
#include "mirror/exclude.h"
#include "mirror/hash.h"
#include "mirror/judge.h"
#include "mirror/manifest.h"
#include "mirror/marks.h"
#include "mirror/tree.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

struct copy_owner {
        /* Asks for the content of a file from `offset` on; the answers come in the order of the questions. 0, or a negative
         * errno: nothing more can be had. */
        int (*ask)(void *user, const struct wanted *w, uint64_t offset);
        /* Writes the next answer into `fd`, at its offset. 0; -ESTALE: the owner has it no more so;
         * -ENOSPC and the like: it cannot be written here, and the answer is passed over; -ENOTCONN: nothing
         * more can be had. */
        int (*receive)(void *user, const struct wanted *w, int fd);
        /* Makes `fd`, which has the size that is wanted, from the `size` bytes of an older content in `from` and what only the
         * owner has, while no question is open. `cloned`: so far it is that content, else empty. As receive(); -ENOENT: it
         * has to come as a whole. It may pass the beginning of the new file to copy_stream(). */
        int (*change)(void *user, const struct wanted *w, int from, uint64_t size, int fd, bool cloned);
        /* The content, if it came with the news; NULL: it did not, or there is no such function. */
        const void *(*along)(void *user, const struct wanted *w);
        /* A file without a name that probably has the first `*ret_size` bytes of the content; the copy's hash continues after them.
         * The descriptor is the caller's. -ENOENT: there is none. May be NULL. */
        int (*prefetched)(void *user, const struct wanted *w, uint64_t *ret_size);
        void *user;
};

/* copy_small.c */
#define SMALL_MOST 1024
struct small_files {
        const struct copy *copy;
        size_t count, next, open; /* so far; the first that may have to be begun; begun and not taken */
        bool helped;              /* by a thread */
        bool waits;               /* small_take() does, for one that is being made */
        bool ends;
        pthread_t helper;
        pthread_mutex_t lock;
        pthread_cond_t news;
        struct small_file {
                uint64_t version;
                struct item is;
                const void *bytes;
                int fd; /* or a negative errno */
                bool begun, made;
        } file[SMALL_MOST];
};

/* copy_move.c */
struct moves {
        FILE *journal; /* NULL: not open */
        bool unsynced;
        bool listed; /* reusable_list() was called in this batch */
        size_t held_count;
        struct moved_file { /* the large files that were held back last */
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
        struct owners *owners;       /* of the connection to the primary; may be NULL */
        const struct stat *expected; /* the only file to replace (exchange_guard.h); may be NULL */

        uint64_t line;     /* that is followed */
        uint64_t floor;    /* its first look ended there */
        struct lines past; /* what it contains */
        struct lines mine; /* what this copy contains */

        uint64_t number; /* of the next file in the work area: never used before */
        char aside[64];  /* where what is kept aside goes, in its part of the work area; "": not made yet */
        uint64_t kept_aside;
        struct marks
                touched; /* directories into which this batch puts something, or out of which it takes it */
        char last[ITEM_PATH]; /* a directory, and whether it is in something of this machine's own */
        bool last_is_left;
        uint64_t done, unfinished; /* of the last batch */
        uint64_t unchanged;        /* of those that are done, the entries that needed no change */

        /* copy_sync.c */
        bool owes;         /* the tree has more than is on the disk for certain; */
        struct reach owed; /* once that is there, so much may be claimed (M17) */
        uint64_t sight;    /* for copy_sight(): of the newest batch that was whole and is on the disk */
        instant owed_since;
        span sync_took; /* the last one for all of the file system */
        bool syncs; /* a thread does one, after which `apart` may be claimed; the rest is its own until it is done */
        struct reach apart;
        pthread_t syncer;
        atomic_bool apart_done;
        int apart_error;
        span apart_took;

        struct moves moves;
        unsigned spools;                     /* copy_update.c: appends that wait in memory, */
        uint8_t extended[1024][MIRROR_HASH]; /* and contents that were recently appended to */
        bool streams;                        /* copy_make.c: a whole file is being received, */
        uint64_t streamed;                   /* and so many bytes of it are hashed */

        struct small_files small; /* of this batch */
        bool ahead;               /* the tree has what the manifest could not take: it has to be looked at */
        bool full;                /* there was no room for some of it */
        char why[TREE_WHY];       /* the last thing that did not work */
};

/* Tidies up what a crash has left in the work area. */
void copy_recover(struct copy *c);
/* Of what is held back nobody will say any more where it went (M14). */
void copy_hold_no_more(struct copy *c);
/* A timeline is followed from now on: `c` has its line, floor and past (M18). `again`: it was before this process began;
 * `on`: it goes on with the one that was followed. */
void copy_follow(struct copy *c, bool again, bool on);
/* News are heard from now on, and carried out by copy_batch() at most once, until small_end(). */
void small_begin(struct small_files *s, const struct copy *c);
/* Begins to make a file of which the content has come along, which stays as it is until small_end(). */
void small_add(struct small_files *s, const struct wanted *w);
void small_end(struct small_files *s);
/* Carries out all that is wanted (manifest.h), as far as it goes; `told` is the version up to which that is all, `sight`
 * that up to which nothing is out of the owner's. 0, or a negative errno: the rest was not tried. */
int copy_batch(struct copy *c, uint64_t told, uint64_t sight);
/* Whether the position waits for a sync: of the next batch, or one of its own that is under way. */
bool copy_owes(const struct copy *c);
/* Waits until it has its due. 0 or a negative errno. */
int copy_settle(struct copy *c);
/* Nothing that the owner dropped up to that version is out of its sight any more. */
void copy_sight(struct copy *c, uint64_t version);

/* What a name in the tree was when it got there; {0}: it has to be looked at. */
struct placed {
        uint64_t inode;
        int64_t ctime;
};

/* --- between the files copy*.c ---
 * copy.c        batches: what comes first, how far it has come
 * copy_files.c  the files of a batch, round by round
 * copy_make.c   new files
 * copy_move.c   files that get another name
 * copy_update.c files that change in place
 * copy_place.c  in and out of the tree; what becomes of the old
 * copy_small.c  small new files, made while others are put into the tree
 * copy_sync.c   what is on the disk for certain */

/* Whether it is to be given up. */
bool copy_stopped(const struct copy *c);
/* Makes the item as part[TREE_NEW]/`number` from what is here. 0; -ENOENT: only the owner has the content. */
int copy_make(struct copy *c, const struct wanted *w, uint64_t number);
/* The same as a hard link to another name of the file. */
int copy_link(struct copy *c, const struct wanted *w, uint64_t number);
/* The same from the owner's next answer. */
int copy_receive(struct copy *c, const struct wanted *w, uint64_t number);
/* The same from prefetched data and the primary's rest, while no request is open. -ENOENT: there is none, or it was not that content. */
int copy_complete(struct copy *c, const struct wanted *w, uint64_t number);
/* To be called for the data of each answer, which is hashed on its way to the disk. */
void copy_stream(struct copy *c, const void *bytes, size_t n, uint64_t offset);
/* The content that came with the news; NULL: none did, or it is not what was told. */
const void *copy_came(const struct copy *c, const struct wanted *w);
/* Makes the item as above from that. -ENOENT: there is none. */
int copy_take(struct copy *c, const struct wanted *w, uint64_t number);
/* The same from what is at that name, changed by the owner's word. -ENOENT: there is nothing like it. */
int copy_change(struct copy *c, const struct wanted *w, uint64_t number);
#define COPY_LARGE (1 << 20) /* bytes from which on that is tried */
/* Creates part[TREE_NEW]/`number`. A descriptor, or a negative errno. */
int copy_open_new(const struct copy *c, uint64_t number);
/* Closes the new file, which stays if there is no `error` and it has the wanted content. */
int copy_finish_file(struct copy *c, int fd, const struct wanted *w, uint64_t number, int error);
/* Takes a new file away again. */
void copy_drop(const struct copy *c, uint64_t number);
/* Waits until a power cut cannot leave a half of the new files of these numbers, wherever they are put. */
#define COPY_EACH 128 /* that are open at once */
int copy_sync_new(struct copy *c, const uint64_t *number, size_t count);
/* The same for one that is open. */
int copy_wait_for(const struct copy *c, int fd);
/* The end of a batch: so much may be claimed when all of it is on the disk. */
void copy_owe(struct copy *c, const struct reach *r);
/* Whether a file is still as the manifest has it. */
bool copy_is_known(const struct row *r, const struct stat *st);
/* The ctime of a row whose file this replica has linked or unlinked. The other attributes tell whether the file is as recorded. */
#define COPY_TOUCHED (-1)
/* Opens the file for reading if it is still as the manifest has it. A descriptor, or a negative errno. */
int copy_open_known(const struct copy *c, const char *dir, const struct row *r);
/* Whether a file in the tree, or one that is held back, has that content. */
bool copy_has_content(struct copy *c, const uint8_t hash[static MIRROR_HASH]);
/* Whether an unchanged file at `path` would not be quarantined when it is replaced (M13). */
bool copy_may_discard(struct copy *c, const char *path, const struct row *r);
/* Adds that range of the file to `c->hash`. 0 or a negative errno. */
int copy_hash(struct copy *c, int fd, uint64_t from, uint64_t to);
/* Fills the empty file `to` with a reflink or a copy of `from`. */
int copy_bytes(struct copy *c, int from, int to, uint64_t size);
/* Gives an open file another name. 0 or a negative errno. */
int copy_name_file(int fd, int at, const char *name);
/* Gives it all that is no content. */
int copy_dress(int fd, const struct item *is);
int copy_date(int fd, int64_t mtime);
/* All of it, or a negative errno. */
int copy_write(int fd, const void *bytes, size_t n, uint64_t offset);
/* Begins to write out the first `size` bytes when there are COPY_PIECE more of them than `*out`, which grows: of a large file
 * less is to be waited for at its end. */
#define COPY_PIECE (16 << 20)
void copy_write_out(int fd, uint64_t size, uint64_t *out);
/* Puts it into the tree, and what was there where it belongs. `file`: a descriptor of it where it has no name yet, else -1.
 * `told`: as of copy_batch(). It has to be noted then as it was seen there. */
int copy_place(struct copy *c, const struct wanted *w, uint64_t number, int file, uint64_t told,
               struct placed *ret_placed);
void copy_note(struct copy *c, const struct wanted *w, const struct placed *s);
/* NULL: it is none of those that are made already. */
struct small_file *small_find(struct small_files *s, const struct wanted *w);
/* Once, when no power cut halves it any more: the caller's descriptor, or a negative errno. */
int small_take(struct small_files *s, struct small_file *f);
/* The owner leaves alone what is at `path` from now on. Whether a file is here that it had told: that stays, and is older than what
 * the same owner will tell. */
bool copy_leave(struct copy *c, const struct wanted *w, const char *path);
/* Takes a name out of the tree. */
int copy_remove(struct copy *c, const struct wanted *w, uint64_t told);
/* Keeps part/`number` for good, as `path`. */
void copy_keep_aside(struct copy *c, enum tree_part part, const char *file, const char *path);

#define COPY_ROUND 1024 /* files that show at once */

#define COPY_FILE 24
const char *copy_file(uint64_t number, char text[static COPY_FILE]);
