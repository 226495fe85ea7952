/* Keeps a group of a detached node from starting a second time under another name (rule 39). For use in
 * src/cluster only. */
#pragma once

#include "cluster/cluster.h"

/* Returns the detached node because of which the group must not get an owner, or NODE_NONE. Such a node owns
 * a group that is not in this node's configuration. */
uint8_t detach_blocking_node(const struct cluster *c, uint8_t g);
