/* Identifies the entries that a scan skips: databases, mount points, special files and overlong paths. */
#pragma once

#include "resource/mirror/scan/scan.h"

/* Returns the reason why the entry `name` of the open directory `fd` is not replicated, or NULL if it is
 * replicated. */
const char *look_skip_reason(const struct look *l, int fd, const char *dir, const char *name,
                             const struct stat *st);
/* Reports a skipped entry in the status and in the backlog. */
void look_report_skipped(struct look *l, const char *dir, const char *name, const char *why);
/* Returns true if the manifest records the directory as not replicated (ITEM_LEFT). */
bool look_is_skipped(const struct look *l, const char *dir);
/* Returns true if the directory or one of its ancestors is skipped or excluded. `verified` is a cache that
 * the caller initializes to "" for each scan. It holds the last directory for which the result was false.
 * That directory's ancestors are not examined again, because repeating the checks would take cubic time in a
 * deep tree. */
bool look_is_in_skipped(struct look *l, const char *dir, char verified[static ITEM_PATH]);
/* Makes the next scan examine the directory's own entry in its parent directory. */
void look_mark_directory(struct look *l, const char *dir);
