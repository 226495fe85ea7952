/* young.h - what came with a database that is being made: it was told before that was known for one. */
#pragma once

#include "mirror/look.h"

/* Whether there are files in that directory of the tree, and all that were told are younger than look->young. */
bool young_is(struct look *l, const char *dir);
