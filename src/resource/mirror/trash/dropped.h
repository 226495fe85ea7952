/* Records the deleted files that the trash has not kept for the whole keep-deleted time, so that a restore can
 * name what is missing.
 *
 * The trash directory has a file "dropped-GENERATION" for each minute of deletion. A record in it is
 * "DELETED_NS MTIME PATH" and a null byte. If a record cannot be stored, the empty file
 * "dropped-GENERATION.incomplete" says that unknown files are missing. */
#pragma once

#include "resource/mirror/trash/trash.h"

/* Records a file that was deleted from the tree at `deleted_ns`. The caller holds the trash's lock. */
void trash_dropped_add(int trash, const char *path, int64_t deleted_ns, int64_t mtime);
/* Returns the number of files that this process has dropped since the last call. */
uint64_t trash_dropped_take_count(void);
/* Removes the records from before `until_ns`, and limits the space of the others. The caller holds the trash's
 * lock. */
void trash_dropped_expire(int trash, int64_t until_ns);
/* Visits the records at and below `top`. Only `path`, `deleted_ns` and `mtime` are set in an entry. The path ""
 * stands for unknown files. Returns 0 or a negative errno. */
int trash_dropped_walk(int trash, const char *top, trash_entry_fn *on_entry, void *user);
