/* Predicts how the failure of a node would affect the quorum and the groups. */
#pragma once

#include "daemon/core/core.h"

/* simulate.c */
/* Returns whether the other nodes and the arbiter would still have a quorum without `node`. */
bool core_has_quorum_without(const struct core *core, uint8_t node, instant now);
/* Returns whether the group would stay blocked after the node failed, because nothing could prove that the
 * node has stopped. If `can_fence` is false, fence devices are assumed not to work. */
bool core_failover_would_be_blocked(const struct core *core, const struct cluster_group *g, uint8_t node,
                                    bool can_fence);
/* Predicts the placement under the configuration `fresh`, whose nodes have the indices in effect. `changed` has a member
 * for each group whose resources change. Returns {GROUP: {"node": NODE or "", "excluded": {NODE: CAUSE}}}.
 * All nodes of a group are excluded if the change would stop it. */
json_t *core_simulate_config(const struct core *core, const struct config *fresh, const json_t *changed);

/* failover_forecast.c */
/* Fills in, for each group in `v`, whether the group would survive the failure of its node. Also corrects the
 * summary in `v` of how many node failures the cluster tolerates. The quorum fields of `v` must have been
 * filled in already. */
void core_failover_forecast_view(const struct core *core, instant now, struct view *v);
