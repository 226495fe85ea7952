/* Validates the settings `reads` and `lag`, which place a group on a node with a readable replica of another
 * group's database. */
#pragma once

#include "cluster/cluster.h"
#include "config/parser/syntax_tree.h"

void config_validate_read_replicas(struct config_tree *t, const struct config *c,
                                   const struct cluster_settings *s, uint8_t g);
