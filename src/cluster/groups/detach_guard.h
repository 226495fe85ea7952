/* Keeps a group of a detached node from starting a second time under another name (rule 39). For use in
 * src/cluster only. */
#pragma once

#include "cluster/cluster.h"

/* Returns a detached node that keeps group `g` from getting an owner, or NODE_NONE. Such a node runs a group
 * that is not in this node's configuration, and that might be `g` under an earlier name. */
uint8_t detach_blocking_node(const struct cluster *c, uint8_t g);
