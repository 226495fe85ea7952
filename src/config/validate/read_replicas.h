/* Validates the settings `reads` and `lag`, which place a group on a node with a readable replica of another
 * group's database. */
#pragma once

#include "cluster/cluster.h"
#include "config/parser/syntax_tree.h"

void judge_reading(struct tree *t, const struct config *c, const struct cluster_settings *s, uint8_t g);
