/* Validates that the nodes have enough capacity for the load and the virtual IPs that they may receive. */
#pragma once

#include "cluster/cluster.h"
#include "config/parser/syntax_tree.h"

/* `s` must be the result of config_to_cluster_settings() for `c`. */
void config_validate_capacity(struct config_tree *t, const struct config *c,
                              const struct cluster_settings *s);
