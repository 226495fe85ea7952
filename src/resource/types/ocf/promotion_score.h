/* Evaluates the promotion scores that the agent of a promotable resource has set on each node. */
#pragma once

#include "resource/engine/resource_ops.h"

/* Returns the reason why the local instance may not be promoted, or NULL. While there is no primary, only an
 * instance with the highest score may be promoted. */
const char *promotion_blocked_reason(const struct resource *r);
/* Returns true if this node, or a replica on another online node, has a score that permits promotion. */
bool promotion_has_candidate(const struct resource *r);
