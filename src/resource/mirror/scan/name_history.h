/* Tracks the former names of files (mirror rule M9). Scans call these functions within a transaction. */
#pragma once

#include "resource/mirror/scan/scan.h"

/* Records that this node has lost the content of the file `r`. Nodes that have an older version of the file
 * then keep it, whether it is under the file's current name or a former one. */
void name_history_mark_version_lost(struct scan *l, const char *dir, const struct manifest_row *r);
/* Records that a file has appeared under a new name on the primary. If the file has lost another name before,
 * that is recorded as a rename. The replicas receive the renames, because one of them will be the next
 * primary. */
void name_history_record_new_name(struct scan *l, const char *dir, const struct manifest_row *r);
/* Records that the file `r` has disappeared from its path on the primary, because it was deleted or
 * renamed. */
void name_history_record_unlink(struct scan *l, const char *dir, const struct manifest_row *r);
