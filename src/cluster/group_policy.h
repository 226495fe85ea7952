/* The settings of a group that the cluster state machine uses as the user wrote them. The configuration, the
 * state machine and the simulator all embed this struct, so a new member needs no code that copies it. */
#pragma once

#include "base/instant.h"

enum stop_failure_action { STOP_FAILURE_BLOCK, STOP_FAILURE_RESET, STOP_FAILURE_FENCE };

/* The reaction to a failed resource. Only ON_FAILURE_RESTART restarts the resource on the same node. */
enum failure_action {
        ON_FAILURE_RESTART,
        ON_FAILURE_MOVE,
        ON_FAILURE_STOP,
        ON_FAILURE_BLOCK,
        ON_FAILURE_IGNORE,
        ON_FAILURE_FENCE,
        ON_FAILURE_STANDBY,
};

enum initial_state { INITIAL_STARTED, INITIAL_STOPPED, INITIAL_MAINTENANCE };
enum failback_policy { FAILBACK_AUTO, FAILBACK_MANUAL, FAILBACK_AFTER };

struct group_policy {
        enum initial_state initial_state; /* the state in which a newly configured group begins */
        enum failback_policy failback;
        span failback_after;   /* delay for FAILBACK_AFTER */
        span failover_delay;   /* how long after the owner's last heartbeat a failover may begin */
        span keep_connections; /* how long a former owner serves established connections */
        enum failure_action on_failure;
        enum stop_failure_action on_stop_failure;
        span forgive_after; /* how long a failure record lasts; 0: until `haven clear` */
        bool gives_up;      /* a failure record excludes its node, instead of ranking it last */
        bool accept_split;  /* the operator accepts the risk of split brain */
        int load;           /* how much of a node's capacity the group uses */
        int priority;       /* groups with a higher priority are placed first */
        int instances;      /* maximum number of nodes that run an `everywhere` group; 0: no limit */
};

/* Returns whether the leader only moves the group after its node has reported a failure. These actions differ in
 * what the node does before that report. */
static inline bool group_policy_moves_on_failure(const struct group_policy *policy)
{
        return policy->on_failure == ON_FAILURE_RESTART || policy->on_failure == ON_FAILURE_MOVE ||
               policy->on_failure == ON_FAILURE_IGNORE;
}
