/* A parked group is a frozen group whose epoch has ended (docs/internals/rules.md, rule 43). The node keeps
 * the frozen processes because it expects to get the group back, for example by a failback. The start under
 * the new epoch then only resumes the processes.
 *
 * A parked group is in the state OWNERSHIP_STOPPING with `released` set, like a group whose stop has removed
 * everything exclusive. It is in the state OWNERSHIP_WARM once the leader has assigned it to this node again.
 * The other nodes therefore see an ordinary release and an ordinary switchover. These functions are for use
 * in src/cluster only. */
#pragma once

#include "cluster/cluster_internal.h"

/* Returns whether the report is about a parked group, which the node has released but keeps frozen. */
static inline bool park_is_reported(const struct group_report *report)
{
        return report->freeze == FREEZE_DONE && report->state < OWNERSHIP_STARTING;
}

/* Returns whether the settings let the group, and all groups that run with it, resume under a later epoch. */
bool park_is_possible(const struct cluster *c, uint8_t g);
/* Returns whether this node should keep the group frozen after releasing it (park it), because the group is
 * likely to move back here. */
bool park_should_keep_frozen(const struct cluster *c, uint8_t g);
/* Parks a group that is completely frozen (FREEZE_DONE): releases the group to the other nodes and ends its
 * epoch, but keeps its frozen processes. */
void park_begin(struct cluster *c, uint8_t g);
/* Stops a parked (released but still frozen) group if it can no longer be resumed, or if this node no longer
 * expects to get it back. */
void park_update_group(struct cluster *c, uint8_t g);
/* Stops a parked (released but still frozen) group. `why` is for the event log. */
void park_stop(struct cluster *c, uint8_t g, const char *why);
/* Prepares to start a parked (released but still frozen) group under a new epoch. The start then only resumes
 * the frozen processes. */
void park_resume(struct cluster *c, uint8_t g);
