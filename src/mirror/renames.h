/* Lets the primary publish the old and the new name of a file together, so that a replica can reuse the file
 * (M26). */
#pragma once

#include "mirror/look.h"

/* Returns true if a large file with a new name must be postponed, because this scan cannot publish the
 * deletion of its old name. */
bool renames_postpone(struct look *l, const char *dir, const char *name, const struct stat *st);
/* Checks whether the file of `r`, which is new at its name, was renamed. To be called before `r` is
 * recorded. */
void renames_arrive(struct look *l, struct row *r);
/* Updates CONTENT_REPLACING when the content of `old` leaves its name. `new` is the replacement, or NULL. */
void renames_replace(struct look *l, const struct row *old, const struct row *new);
/* Returns true if the file has replaced a shorter one. A replica must then replace it atomically, even if it
 * begins with the old content. */
bool renames_has_replaced(struct manifest *m, const struct row *r);
