/* names.h - what files were called before (M9): for the looks, inside of a transaction. */
#pragma once

#include "mirror/look.h"

/* It is nowhere, and has replaced no older state of that file, also under the names that it had before. */
void names_lack(struct look *l, const char *dir, const struct row *r);
/* The owner's file is new at that name. The copies are to know where it was, for one of them is the next owner; what it was called
 * before that, they know. */
void names_arrive(struct look *l, const char *dir, const struct row *r);
/* The owner's file is no more at that name. */
void names_part(struct look *l, const char *dir, const struct row *r);
