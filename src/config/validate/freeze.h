/* Warns of the settings `freeze-timeout` and `failover-delay` where they cannot have the intended effect. */
#pragma once

#include "cluster/cluster.h"
#include "config/config.h"
#include "config/parser/syntax_tree.h"

/* `s` holds the groups of `c`, and `group` is an index into both. */
void config_validate_freeze(struct config_tree *t, const struct config *c, const struct cluster_settings *s,
                            uint8_t group);
