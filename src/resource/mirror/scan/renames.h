/* Lets the primary announce the deletion of a renamed file's old name together with its new name. A replica
 * can then reuse its own file instead of fetching the content again (mirror rule M26). */
#pragma once

#include "resource/mirror/scan/scan.h"

/* Returns true if a large renamed file must be left to a later scan. The deletion of the old name must reach
 * the replicas together with the new name, and this scan cannot record that deletion. */
bool scan_should_defer_rename(struct scan *l, const char *dir, const char *name, const struct stat *st);
/* Checks whether the file of `r`, which has just appeared at its name, is in the manifest under another name.
 * If so, may set `l->found_rename` and lower `r->content_version`. To be called before `r` is recorded. */
void scan_detect_rename(struct scan *l, struct manifest_row *r);
/* Called when the content of `old` is replaced by `new`, or deleted (`new` is NULL). Updates the manifest's
 * list CONTENT_REPLACED_NOT_APPENDED, from which scan_is_replacement() learns that a file was replaced. */
void scan_record_replacement(struct scan *l, const struct manifest_row *old, const struct manifest_row *new);
/* Returns true if the file is a new inode that has replaced another after the version `since`. A replica must
 * then replace its file too, instead of changing it in place. */
bool scan_is_replacement(struct manifest *m, const struct manifest_row *r, uint64_t since);
