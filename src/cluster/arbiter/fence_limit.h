/* Functions that report whether this node has used up its automatic attempts to fence another node. They have
 * no side effects. */
#pragma once

#include "base/instant.h"

#include <stdint.h>

struct arbiter_fence;
struct cluster;

bool cluster_fence_limit_reached(const struct cluster *c, uint8_t node, instant now);
/* Returns whether the fence arbiter has used up its automatic attempts, which it counts separately from the
 * leader's. */
bool arbiter_fence_limit_reached(const struct arbiter_fence *f, instant now);
