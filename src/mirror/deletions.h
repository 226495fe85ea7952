/* deletions.h - what a replica does with the files that the primary has deleted (M30).
 *
 * A name that disappears is a deletion unless the same file has just arrived under another name. Deleted files go to the trash, and a
 * mass deletion is reported as a problem. Except for deletions_expire(), these functions belong to the replica's thread. They do nothing
 * more than remove the file if `c->deletions` is NULL. */
#pragma once

#include "mirror/copy.h"
#include "mirror/trash.h"

struct deletions;

/* `keep_ms`: the setting keep-deleted. NULL: no memory. */
struct deletions *deletions_new(struct trash *trash, int64_t keep_ms);
/* Ends the problem of a mass deletion when its time is up. */
void deletions_expire(struct deletions *d);

/* The entry has been put into the tree as `inode`. */
void deletions_note_arrival(struct copy *c, const struct wanted *w, uint64_t inode);
/* Disposes of `file` in `at`, which was the empty file or symbolic link `path`. */
void deletions_dispose(struct copy *c, int at, const char *file, const char *path, const struct item *is);
/* Disposes of a file that was held back because it was deleted or replaced (M14). */
void deletions_release(struct copy *c, const struct held *h);
/* The directory has been removed. */
void deletions_note_directory(struct copy *c, const char *path, const struct item *is);
/* To be called after each answer of the primary, outside of a transaction. */
void deletions_review(struct copy *c);
