/* promotion_score.h - evaluates the scores that the agent of a promotable resource has set on each node. */
#pragma once

#include "resource/kind.h"

/* Why the local instance may not be promoted, or NULL. While there is no primary, the highest score goes first. */
const char *promotion_obstacle(const struct resource *r);
/* Whether this node or a replica on another online node has a score that permits promotion. */
bool promotion_has_candidate(const struct resource *r);
