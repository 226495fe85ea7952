/* link_order.h - M15: a symbolic link is created after the files that it leads to, even if those were changed later. */
#pragma once

#include "mirror/manifest.h"

/* Moves each wanted link behind the wanted files at or below its target. `root` is the path of the tree. Inside of a transaction. */
void link_order(struct manifest *m, const char *root);
