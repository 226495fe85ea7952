/* Tracks the former names of files (M9). Scans call these functions within a transaction. */
#pragma once

#include "mirror/look.h"

/* Records that the file's content is missing. The content then supersedes no older version of the file, under
 * either its current or its former names. */
void names_lack(struct look *l, const char *dir, const struct row *r);
/* Records that a file has appeared under a new name on the primary. The replicas learn the previous name,
 * because one of them will be the next primary; they already know the earlier names. */
void names_arrive(struct look *l, const char *dir, const struct row *r);
/* Records that a file has lost its name on the primary. */
void names_part(struct look *l, const char *dir, const struct row *r);
