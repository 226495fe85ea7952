/* The changes to an assignment (assignment.c) that only leader_decisions.c requests. */
#pragma once

#include "cluster/cluster_internal.h"

/* Returns whether a debt can be recorded for the node. If not, the group must not be taken from the node,
 * because a forgotten debt could lead to a second owner. */
bool leader_can_add_unconfirmed_stop(const struct assignment *a, uint8_t node);
/* Assigns the group to `node` under a new epoch, and logs the reason. With NODE_NONE, the group has no
 * owner and keeps its epoch. */
void leader_assign_group(struct cluster *c, uint8_t g, uint8_t node, enum placement_reason why);
/* Cancels a switchover if the group is to go to the source (`to`), and the source still runs it (rule 16).
 * Returns whether the switchover was canceled. */
bool leader_cancel_switchover(struct cluster *c, uint8_t g, uint8_t to);
/* Takes the group from its unreachable owner, records an unconfirmed stop, and assigns the group to `to`.
 * The owner's lease must have expired, and leader_can_add_unconfirmed_stop() must be true. */
void leader_fail_over_group(struct cluster *c, uint8_t g, uint8_t to, enum placement_reason why);
/* Returns groups to their owners from before a partition (rule 25) while the newest version is still
 * uncommitted. This cannot wait for the commit. The leader withholds the version from a node that it would
 * wrongly cause to stop a group (consensus/send.c), so the uncorrected version might never be committed. */
void leader_resolve_split_before_commit(struct cluster *c);
