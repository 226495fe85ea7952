/* detach.h - havend exits while the node's groups keep running (rule 39).
 *
 *     NONE -> REQUESTED -> EXITING   (havend exits; the next one resumes the shared memory state)   RETURNING -> NONE
 *                 |-> NONE (refused)
 *
 * In every state but NONE the node asks the leader to mark it as detached. The groups of a marked node are suspended
 * (maintenance.h). In EXITING and RETURNING the node relies on that mark, and its groups need no lease. */
#pragma once

#include "cluster/cluster.h"

enum detach_state { DETACH_NONE, DETACH_REQUESTED, DETACH_EXITING, DETACH_RETURNING };

struct detach {
        enum detach_state state;
        instant give_up;         /* REQUESTED */
        enum order_error error;  /* of the last request that was refused, */
        char refusal[NOTE_TEXT]; /* and the cause and the remedy */
};

/* The outcome of CLUSTER_EV_DETACH: it is pending in REQUESTED, granted in EXITING, and refused otherwise. */
const struct detach *cluster_detach(const struct cluster *c);

/* For the files of src/cluster only. */

/* Before tenure_adopt(). */
void detach_resume(struct cluster *c);
void detach_request(struct cluster *c);
/* This node's part. */
void detach_settle(struct cluster *c);
/* The leader's part. */
void detach_govern(struct cluster *c);
/* Whether the node is detached and its havend cannot be heard, so that the state of its groups is unknown. */
bool detach_hides(const struct cluster *c, uint8_t node, instant now);
/* Whether the group might be running on such a node. */
bool detach_hides_group(const struct cluster *c, uint8_t g, uint8_t node, instant now);
/* Corrects the state and the reason of a group that might be running on such a node. */
enum group_state detach_status(const struct cluster *c, uint8_t g, instant now, enum group_state state,
                               struct state_reason *r);
