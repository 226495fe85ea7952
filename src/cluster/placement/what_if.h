/* Simulates where the groups would run after a node failure, a standby or a move. These functions have no
 * side effects. */
#pragma once

#include "cluster/placement/placement.h"

struct what_if_scenario {
        uint64_t lost;    /* bit i: node i fails */
        uint64_t standby; /* bit i: node i is put in standby */
        uint64_t failing; /* bit g: group g fails on this node */
        /* index of a group to move to `to`, with the groups that run with it; CLUSTER_GROUPS_MAX: none */
        uint8_t group;
        uint8_t to;
        bool is_planned; /* a group may wait for a handover, as it does for a standby or a move */
};

/* Computes where the groups would run in the situation `what`. Placement is repeated until no group moves,
 * because each move may free capacity for another. Fills one entry of `ret_group` for each group in the
 * settings, with the reason for its move. If `ret_place` is not NULL, it receives the eligibility of the node
 * what->to for the group what->group. */
void what_if_simulate(const struct cluster *c, const struct what_if_scenario *what,
                      struct placement ret_group[static CLUSTER_GROUPS_MAX], enum eligibility *ret_place);

/* Returns whether the group would leave `node` by a switchover, because the node could keep running it.
 * Otherwise the move is a failover. */
bool what_if_is_switchover(const struct cluster *c, uint8_t group, uint8_t node);
/* Returns whether that switchover cannot be refused, because havend or the database's unit is stopping on `node`. */
bool what_if_must_switch_over(const struct cluster *c, uint8_t group, uint8_t node);
