/* Tracks the present and former names of files (mirror rules M5, M9). Scans call this within a transaction. */
#pragma once

#include "mirror/scan/content.h"

/* Records that this node has lost the content of the file `r`. Nodes that have an older version of the file
 * then keep it, whether it is under the file's current name or a former one. */
void name_history_mark_version_lost(struct scan *l, const char *dir, const struct manifest_row *r);
/* Records that a file has appeared under a new name on the primary. If the file has lost another name before,
 * that is recorded as a rename. The replicas receive the renames, because one of them will be the next
 * primary. If the manifest has the file under another name, may set `l->found_rename` and lower
 * `r->content_version`. To be called before `r` is recorded. */
void name_history_record_new_name(struct scan *l, const char *dir, struct manifest_row *r);
/* Records that the file `r` has disappeared from its path on the primary, because it was deleted or
 * renamed. */
void name_history_record_unlink(struct scan *l, const char *dir, const struct manifest_row *r);

/* Works like content_read_file(), but takes the content hash from another name of the file if possible, and
 * sets the item's `hard_link_id`. */
enum content_result hard_links_read_file(struct scan *l, struct scan_target *t);

/* --- Renames ---
 *
 * Lets the primary announce the deletion of a renamed file's old name together with its new name. A replica
 * can then reuse its own file instead of fetching the content again (mirror rule M26). */

/* Called when the content of `old` is replaced by `new`, or deleted (`new` is NULL). Updates the manifest's
 * list CONTENT_REPLACED_NOT_APPENDED, from which scan_is_replacement() learns that a file was replaced. */
void scan_record_replacement(struct scan *l, const struct manifest_row *old, const struct manifest_row *new);
/* Returns true if the file is a new inode that has replaced another after the version `since`. A replica must
 * then replace its file too, instead of changing it in place. */
bool scan_is_replacement(struct manifest *m, const struct manifest_row *r, uint64_t since);
