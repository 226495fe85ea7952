/* Ensures that a replica creates a symbolic link after the files that it points to, even if those were
 * changed later (M15). */
#pragma once

#include "resource/mirror/manifest/manifest.h"

/* Reorders each wanted link to come after the wanted files at or below its target. `root` is the path of the
 * tree. Must be called in a transaction. */
void symlink_order_after_targets(struct manifest *m, const char *root);
