/* renames.h - the primary publishes the old and the new name of a file together, so that a replica can reuse the file (M26). */
#pragma once

#include "mirror/look.h"

/* Whether a large file that is new at its name must wait, because its old name cannot be published as deleted by this scan. */
bool renames_postpone(struct look *l, const char *dir, const char *name, const struct stat *st);
/* `r` is about to be recorded, and its file is new at that name. */
void renames_arrive(struct look *l, struct row *r);
/* The content of `old` is leaving its name. `new`: what takes its place, or NULL. */
void renames_replace(struct look *l, const struct row *old, const struct row *new);
/* Whether the file has replaced a shorter one. Even if it begins with the same content, a replica must show all of it at once. */
bool renames_has_replaced(struct manifest *m, const struct row *r);
