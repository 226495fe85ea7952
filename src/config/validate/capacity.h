/* Validates that the nodes have enough capacity for the load and the virtual IPs that they may receive. */
#pragma once

#include "cluster/cluster.h"
#include "config/parser/syntax_tree.h"

/* `s` must be the result of settings_groups() for `c`. */
void judge_room(struct tree *t, const struct config *c, const struct cluster_settings *s);
