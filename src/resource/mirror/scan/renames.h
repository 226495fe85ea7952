/* Lets the primary publish the old and the new name of a file together, so that a replica can reuse the file
 * (M26). */
#pragma once

#include "resource/mirror/scan/scan.h"

/* Returns true if a large file with a new name must be postponed, because this scan cannot publish the
 * deletion of its old name. */
bool scan_should_defer_rename(struct scan *l, const char *dir, const char *name, const struct stat *st);
/* Checks whether the file of `r`, which has just appeared at its name, is in the manifest under another name.
 * If so, may set `l->found_rename` and lower `r->content_version`. To be called before `r` is recorded. */
void scan_detect_rename(struct scan *l, struct manifest_row *r);
/* Updates the list CONTENT_REPLACING, which scan_is_replacement() consults, when the content of `old` is
 * replaced or deleted. `new` is the replacement, or NULL for a deletion. */
void scan_record_replacement(struct scan *l, const struct manifest_row *old, const struct manifest_row *new);
/* Returns true if the file is a new inode that has replaced a shorter file. A replica must then replace its
 * file atomically instead of appending to it, even if the new file begins with the old content. */
bool scan_is_replacement(struct manifest *m, const struct manifest_row *r);
