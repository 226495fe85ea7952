/* Validates that fencing a node stops that node, and no other. */
#pragma once

#include "config/parser/syntax_tree.h"

typedef void fence_error_fn(void *user, const struct config_fence *f, const char *text);

/* Checks which machines the fence devices would act on, and calls `on_error` for each error. Besides
 * validation, havend calls this function at run time: after an upgrade it may be running with a file that has
 * these errors, because an earlier release accepted the file. */
void config_find_fence_target_errors(const struct config *c, fence_error_fn *on_error, void *user);
void config_validate_fence_targets(struct config_tree *t, const struct config *c);
