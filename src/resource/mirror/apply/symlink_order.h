/* Ensures that a replica creates a symbolic link after the files that it points to, even if those were
 * changed later (mirror rule M15). */
#pragma once

#include "resource/mirror/apply/apply.h"

/* Reorders the queued changes so that each symbolic link comes after the files at or below its target. `root`
 * is the path of the mirrored directory. Must be called in a manifest transaction. */
void symlink_order_after_targets(struct manifest *m, const char *root);
/* Returns true if the link `w` must wait for an earlier large file at or below its target. The later links of
 * the batch then wait too, because they may lead through this one. */
bool symlink_order_must_wait(struct applier *c, const struct queued_change *w);
