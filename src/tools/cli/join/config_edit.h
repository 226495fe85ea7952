/* Adds a new node to the text of a configuration for `haven invite`. The node is written where an operator
 * would put it, and the rest of the text is not changed. */
#pragma once

#include "config/config.h"

#include <stddef.h>

/* Returns a copy of `text` with the new node added. `text` is the main file from which `c` was read; included
 * files are not changed. The new node's section is placed after the existing node sections. The node is also
 * added to each group whose `nodes` setting lists all existing nodes. The caller frees the result, and must
 * validate it. */
char *join_add_node_to_config(const struct config *c, const char *text, const char *node,
                              char *const *address, size_t count);
