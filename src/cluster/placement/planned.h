/* The rules for planned operations: standby, move, drill and failback.
 *
 * Each node reports for each group whether it is verified (enum verification). A planned operation takes a
 * group only to a verified node, and the first failure there ends the attempt. A failover waits for none of
 * this. */
#pragma once

#include "cluster/placement/what_if.h"

/* What keeps a planned operation from being carried out without an outage. */
struct planned_obstacle {
        uint64_t groups; /* the running groups that would stop; 0: there is no obstacle */
        /* The node that would get the first of these groups, or NODE_NONE if no node can run it. If the group is
         * pinned, this is its owner. */
        uint8_t target;
        bool temporary; /* for all of these groups, the obstacle may end within seconds */
        uint64_t
                pinned; /* the groups that would move although they are pinned, with their colocated groups */
};

/* Predicts which of the groups in the mask `groups` would stop if `node` were put in standby. */
struct planned_obstacle planned_predict_standby(const struct cluster *c, uint8_t node, uint64_t groups);
/* Predicts the same for an operator's command. Only standby and move can have an obstacle. */
struct planned_obstacle planned_predict_command(const struct cluster *c,
                                                const struct cluster_command *command);
/* Adds the group to `o` if it serves now, and would not after the placement `p`. */
void planned_predict_placement(const struct cluster *c, uint8_t g, const struct placement *p,
                               struct planned_obstacle *o);

/* Returns the worst verification that the node reports for the group and the groups colocated with it. */
enum verification planned_verification_on_node(const struct cluster *c, uint8_t g, uint8_t node);
/* Returns the worst verification that the nodes which run the group report for it. */
enum verification planned_verification_of_group(const struct cluster *c, uint8_t g);
/* Returns whether this node already reports these results. */
bool planned_has_verification(const struct cluster *c, const struct verification_masks *masks);
/* Returns whether the owner of the group, or of a group colocated with it, reports group_report.pinned. */
bool planned_is_pinned(const struct cluster *c, uint8_t g);

/* The remaining functions are for the state machine only. */

/* Handles CLUSTER_EV_VERIFICATION. */
void planned_set_verification(struct cluster *c, const struct verification_masks *masks);
/* Returns whether `source`, which hands the group over to this node, could run it again at once. */
bool planned_start_is_trial(const struct cluster *c, uint8_t g, uint8_t source);
/* Returns whether the node is making its copy of the group's data the primary. A planned operation waits for
 * that, because a server that is stopped during its promotion needs a full copy. */
bool planned_is_promotion_in_progress(const struct cluster *c, uint8_t g, uint8_t node);
