/* Simulates where all groups run when nodes fail, for `haven prove`. The simulation applies havend's own
 * placement code to every failure of one node, and of two nodes in sequence. It uses no daemon, clock or
 * network. */
#pragma once

#include "cluster/placement/placement.h"

#define PROVE_FAILED_NODES_MAX 2

struct prove_scenario {
        uint8_t failed[PROVE_FAILED_NODES_MAX]; /* the failed nodes, in the order of their failure */
        uint8_t failed_count;
        /* Whether the remaining nodes have quorum. Without quorum, only `everywhere` groups keep running. */
        bool quorum;
        /* if two nodes have failed: the result is the same whichever of them fails first */
        bool order_independent;
        struct placement group[CLUSTER_GROUPS_MAX];
        uint64_t running_on[CLUSTER_GROUPS_MAX]; /* bit i: the group runs on node i */
        uint32_t load[CLUSTER_NODES_MAX];        /* the part of each node's capacity that is in use */
};

typedef void prove_scenario_fn(void *user, const struct prove_scenario *scenario);

/* Calls `on_case` for the case without failures, then for the failure of each node, and then for each pair of
 * nodes. A pair is reported only once if the order of the two failures makes no difference. `settings`
 * supplies the nodes, the groups and the arbiter. The arbiter, if any, is assumed to give its vote to the
 * surviving nodes. */
void prove_simulate_failures(const struct cluster_settings *settings, prove_scenario_fn *on_case, void *user);

/* Returns true if the setting `initial-state` keeps the group from starting. */
bool prove_is_group_kept_stopped(const struct prove_scenario *scenario, uint8_t group);
/* Returns true if the group should run but runs on no node. Always false for an `everywhere` group. */
bool prove_is_group_down(const struct prove_scenario *scenario, const struct cluster_settings *settings,
                         uint8_t group);
