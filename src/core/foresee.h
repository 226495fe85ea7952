/* foresee.h - what the failure of a node would do to the quorum and to the groups. */
#pragma once

#include "core/core.h"

/* foresee.c */
/* Whether the other nodes and the arbiter would still have a quorum. */
bool core_has_quorum_without(const struct core *core, uint8_t node, instant now);
/* Whether the group would stay blocked after the node failed, because nothing could prove that the node has stopped. */
bool core_stays_blocked(const struct core *core, const struct cluster_group *g, uint8_t node, bool can_fence);

/* survives.c */
/* Fills in each group's survival, and corrects the quorum's tolerance accordingly. The quorum must be in the view already. */
void core_survival_view(const struct core *core, instant now, struct view *v);
