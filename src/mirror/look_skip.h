/* look_skip.h - the entries that a scan skips: databases, mount points, special files and overlong paths. */
#pragma once

#include "mirror/look.h"

/* Why the entry `name` of the open directory `fd` is not replicated; NULL: it is. */
const char *look_skip_reason(const struct look *l, int fd, const char *dir, const char *name,
                             const struct stat *st);
/* In the status and in the backlog. */
void look_report_skipped(struct look *l, const char *dir, const char *name, const char *why);
/* Whether the manifest has the directory as skipped. */
bool look_is_skipped(const struct look *l, const char *dir);
/* Whether the directory, or one above it, is skipped or excluded. `verified` is the last directory of this scan that was not, or "".
 * The directories above that one are not examined again, which would take cubic time in a deep tree. */
bool look_is_in_skipped(struct look *l, const char *dir, char verified[static ITEM_PATH]);
/* Makes the next scan compare the directory's own entry. */
void look_mark_directory(struct look *l, const char *dir);
