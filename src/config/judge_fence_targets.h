/* Validates that fencing a node stops that node, and no other. */
#pragma once

#include "config/tree.h"

typedef void fence_error_fn(void *user, const struct config_fence *f, const char *text);

/* Calls `on_error` for each error. havend also calls this function, because it starts with such a file if an
 * earlier release accepted it. */
void fence_targets_check(const struct config *c, fence_error_fn *on_error, void *user);
void judge_fence_targets(struct tree *t, const struct config *c);
