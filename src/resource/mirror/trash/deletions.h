/* Handles the files on a replica that the primary has deleted (mirror rule M30).
 *
 * A name that disappears is a deletion unless the same file has just arrived under another name. Deleted
 * files go to the trash, and a mass deletion is reported as a problem. Only the replica's thread may call
 * these functions, except for deletions_expire_problem(). If `c->deletions` is NULL, the functions just
 * remove the file. */
#pragma once

#include "resource/mirror/apply/apply.h"
#include "resource/mirror/trash/trash.h"

struct deletion_tracker;

/* Creates a deletion tracker. `keep_ms` is the setting keep-deleted. Returns NULL if out of memory. */
struct deletion_tracker *deletions_new(struct trash *trash, int64_t keep_ms);
/* Clears the problem mirror-mass-deletion when it has expired. */
void deletions_expire_problem(struct deletion_tracker *d);

/* Records that the file of change `w` has been installed in the tree as `inode`. If an identical file is
 * deleted soon afterward, that deletion is treated as a rename. */
void deletions_record_received_file(struct applier *c, const struct queued_change *w, uint64_t inode);
/* Removes `file` in the directory `at`, and keeps it in the trash unless it was renamed. The file is an empty
 * file or a symbolic link, and its path in the tree was `path`. */
void deletions_remove_file(struct applier *c, int at, const char *file, const char *path,
                           const struct item *is);
/* Removes a file from the work area, where a replica temporarily holds old content in case it reappears under
 * another name (mirror rule M14). The file goes to the trash if the primary deleted it, but not if it was
 * replaced or renamed. */
void deletions_release_held_file(struct applier *c, const struct held_file *h);
/* Records the attributes of a removed directory in the trash, unless the directory was renamed. */
void deletions_trash_directory(struct applier *c, const char *path, const struct item *is);
/* Removes files from the trash if that can help the change `w`, which has failed with -ENOSPC or -EDQUOT. */
void deletions_make_room(struct applier *c, const struct queued_change *w, int error);
/* Forgets received files that arrived too long ago to be part of a rename, and checks for a mass deletion. To
 * be called after each reply from the primary, outside of a transaction. */
void deletions_housekeeping(struct applier *c);
