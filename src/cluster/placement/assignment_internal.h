/* The changes to an assignment (assignment.c) that only leader_decisions.c requests. */
#pragma once

#include "cluster/cluster_internal.h"

/* Returns whether the assignment has room to record that the node may still be running the group. If not, the
 * group must not be taken from the node, because without that record it could run on two nodes. */
bool leader_can_add_unconfirmed_stop(const struct assignment *a, uint8_t node);
/* Assigns the group to `node` under a new epoch, and logs the reason. With NODE_NONE, the group has no
 * owner and keeps its epoch. */
void leader_assign_group(struct cluster *c, uint8_t g, uint8_t node, enum placement_reason why);
/* Cancels a switchover if `to`, the node that should get the group now, is the source of that switchover and
 * still runs the group (rule 16). Returns whether the switchover was canceled. */
bool leader_cancel_switchover(struct cluster *c, uint8_t g, uint8_t to);
/* Takes the group from its unreachable owner, records an unconfirmed stop, and assigns the group to `to`.
 * The owner's lease must have expired, and leader_can_add_unconfirmed_stop() must be true. */
void leader_fail_over_group(struct cluster *c, uint8_t g, uint8_t to, enum placement_reason why);
/* After a network partition, returns groups to the nodes that owned them before it (rule 25), without waiting
 * for the newest replicated state to be committed. Waiting could deadlock: the leader does not send a node a
 * version that would wrongly make the node stop a group (consensus/send.c), so the uncorrected version might
 * never reach a quorum. */
void leader_resolve_split_before_commit(struct cluster *c);
