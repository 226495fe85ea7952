/* Accounts for the space that the trash uses, and chooses which files to remove when space runs out.
 *
 * The entries of one user below one top-level directory form a share. The largest share loses its oldest
 * entries first, so that the deletions of one customer do not displace the files of the others. Shares are
 * found by a hash, so two of them are occasionally counted as one. The caller does all locking. */
#pragma once

#include "resource/mirror/trash/trash.h"

#define TRASH_SHARE_COUNT             1024
#define TRASH_DIRECTORY_CHARGED_BYTES 4096

struct trash_removal_candidate {
        char *id;
        int64_t deleted_ns;
        bool directory;
};

/* The next entries to be removed from the trash, all of which were deleted in the same minute. A zeroed
 * struct is empty. */
struct trash_queue {
        struct trash_removal_candidate *victim;
        size_t count, capacity, next;
};

/* Adds an entry to `queue`, which is a struct trash_queue. This is a trash_entry_fn. */
bool trash_queue_add(void *queue, const struct trash_entry *e);
/* Sorts the queue for removal: files in the order of their deletion, and directories from the bottom up. If
 * the queue has any file, its directories are dropped from it, because files that enter the trash later may
 * need the attributes of those directories. */
void trash_queue_sort(struct trash_queue *q);
void trash_queue_clear(struct trash_queue *q);

struct trash_share {
        int64_t bytes;
        /* the earliest minute of deletion (in seconds since 1970) for which the trash may have removable
         * entries of this user and directory; 0 if there is none */
        int64_t oldest_minute;
        bool queue_valid; /* the entries of `oldest_minute` have not changed since `queue` was filled */
        struct trash_queue queue;
};

/* The space that the trash uses, in total and per share (a user's files below one top-level directory). A
 * zeroed struct is empty. */
struct trash_usage {
        int64_t bytes;
        struct trash_share share[TRASH_SHARE_COUNT];
};

/* Returns the number of bytes that a file or directory counts toward the trash's size limit. */
int64_t trash_entry_charged_bytes(const struct stat *st);
/* Returns the index in trash_usage.share to which a deleted file is charged. The index is a hash of the
 * file's owner and of the top-level directory of `path`. */
size_t trash_share_index(const char *path, const struct stat *st);

/* Adds an entry's size to the space in use. `id` is the entry's path relative to the trash directory. */
void trash_usage_add(struct trash_usage *u, const char *id, const struct stat *st);
void trash_usage_subtract(struct trash_usage *u, const char *id, const struct stat *st);
void trash_usage_merge(struct trash_usage *to, const struct trash_usage *from);
void trash_usage_clear(struct trash_usage *u);

/* Removes the entry from the directory `trash`, and subtracts its size from `u`. Returns false if the entry
 * still exists. `early` means that the entry has not expired, so that its removal is recorded (dropped.h). */
bool trash_usage_unlink_entry(struct trash_usage *u, int trash, const struct trash_removal_candidate *v,
                              bool early);
/* Returns true if a new entry of `cost` bytes can fit within the trash's size `limit`, if necessary after
 * evicting other entries. `share` identifies the entry's user and top-level directory. Every other share may
 * keep up to `cost` bytes, so that one large file cannot displace all files of other users. */
bool trash_usage_can_fit(const struct trash_usage *u, size_t share, int64_t cost, int64_t limit);
/* Tries to remove the oldest entry of the share (user and top-level directory) that uses the most space. In
 * this comparison, `share` is also charged `cost` bytes for the entry that is about to be added. Returns
 * false if there is nothing left to try. */
bool trash_usage_evict(struct trash_usage *u, int trash, size_t share, int64_t cost);
/* Works like trash_usage_evict(), but touches only this share. */
bool trash_usage_evict_from_share(struct trash_usage *u, int trash, size_t share);
