/* Detaching a node: havend exits while the node's groups keep running (rule 39). The states are:
 *
 *     NONE -> REQUESTED -> EXITING ... RETURNING -> NONE
 *                 |-> NONE (refused)
 *
 * havend exits in EXITING. The next havend resumes the shared memory state, and begins in RETURNING.
 *
 * In every state but NONE, the node asks the leader to mark it as detached. The groups of a marked node are
 * neither started, stopped nor moved by the leader (maintenance.h). In EXITING and RETURNING, the node relies
 * on that mark, and its groups need no lease. */
#pragma once

#include "cluster/cluster.h"

enum detach_state { DETACH_NONE, DETACH_REQUESTED, DETACH_EXITING, DETACH_RETURNING };

struct detach_progress {
        enum detach_state state;
        instant deadline;                /* REQUESTED: when the request times out */
        enum command_error error;        /* the error of the last refused request */
        char refusal[CLUSTER_TEXT_SIZE]; /* text that gives the cause of `error`, and the remedy */
};

/* Returns the outcome of CLUSTER_EV_DETACH. The request is pending in REQUESTED, granted in EXITING, and
 * refused in any other state. */
const struct detach_progress *cluster_detach_progress(const struct cluster *c);

/* The following functions are for use in src/cluster only. */

/* Enters RETURNING if the shared memory state says that the node is detached. Must be called before
 * ownership_adopt_groups(). */
void detach_begin_rejoin(struct cluster *c);
/* Handles CLUSTER_EV_DETACH. */
void detach_request(struct cluster *c);
/* Advances this node's pending request to detach, or its rejoining of the cluster after it was detached. */
void detach_update(struct cluster *c);
/* On the leader: sets and clears the `detached` flag of each member in the replicated state. */
void detach_update_as_leader(struct cluster *c);
/* Returns whether the node is a detached peer whose havend is not heard, so that the state of its groups is
 * unknown. */
bool detach_is_node_silent(const struct cluster *c, uint8_t node, instant now);
/* Returns whether the group might be running on the node, but the node is detached and sends no reports. */
bool detach_is_group_state_unknown(const struct cluster *c, uint8_t g, uint8_t node, instant now);
/* Returns a detached node that keeps group `g` from getting an owner, or NODE_NONE. Such a node runs a group
 * that is not in this node's configuration, and that might be `g` under an earlier name (rule 39). */
uint8_t detach_blocking_node(const struct cluster *c, uint8_t g);
/* Corrects the displayed state and reason of a group that might be running on a detached node, or that such a
 * node keeps from starting. */
enum group_state detach_adjust_status(const struct cluster *c, uint8_t g, instant now, enum group_state state,
                                      struct state_reason *r);
