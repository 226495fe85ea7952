/* Handles the files on a replica that the primary has deleted (mirror rule M30).
 *
 * A name that disappears is a deletion unless the same file has just arrived under another name. Deleted
 * files go to the trash, and a mass deletion is reported as a problem. Only the replica's thread may call
 * these functions, except for deletions_expire_problem(). If `c->deletions` is NULL, the functions just
 * remove the file. */
#pragma once

#include "mirror/apply/apply.h"
#include "mirror/trash/trash.h"

struct deletion_tracker;

/* Creates a deletion tracker. `keep_ms` is the setting keep-deleted. Returns NULL if out of memory. */
struct deletion_tracker *deletions_new(struct trash *trash, int64_t keep_ms);
/* Clears the problem mirror-mass-deletion when it has expired. */
void deletions_expire_problem(struct deletion_tracker *d);

/* Records that the file of change `w` has been installed in the tree as `inode`. If an identical file is
 * deleted soon afterward, that deletion is treated as a rename. Call this before the manifest is updated. */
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

#define MASS_DELETION_WINDOW_MS 600000

/* The counters for detecting a mass deletion. A zeroed struct is the initial state. */
struct mass_deletion {
        int64_t window_start_ms; /* start of the current time window, or 0 */
        int64_t counted_ms;      /* time of the last update */
        uint64_t files;          /* the number of files at that time */
        uint64_t initial;        /* the number of files at the start of the current time window */
        /* The smaller of `initial` and its value in the previous window. Files that have come and gone, as during
         * an update of an application, are thus no loss, even if a window ends in between. */
        uint64_t base;
        uint64_t deleted;  /* files deleted in the current time window */
        uint64_t lost;     /* net number of files that the directory has lost through deletions */
        uint64_t reported; /* the value that `lost` had at `raised_ms` */
        /* when a mass deletion was detected or was last found to have grown; 0 if there is none */
        int64_t raised_ms;
};

/* Updates the counters, and sets or clears `d->raised_ms`, which indicates a mass deletion. `deleted` files
 * were deleted since the last call, and the directory has `files` files now. */
void mass_deletion_update(struct mass_deletion *d, int64_t now_ms, uint64_t deleted, uint64_t files);
