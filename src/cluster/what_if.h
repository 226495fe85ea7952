/* what_if.h - where groups would come to be if something happened now. Pure, and changes nothing. */
#pragma once

#include "cluster/placement.h"

struct what_if {
        uint64_t lost;    /* bit i: node i fails, */
        uint64_t standby; /* or is put in standby */
        uint8_t group;    /* is moved to `to`, with all that go with it; CLUSTER_GROUPS_MAX: none is */
        uint8_t to;
};

/* Plays placement until nothing moves any more: each move may open room for another. Fills one row for each group of the
 * settings, with the reason of its move. `ret_place`, which may be NULL: what `to` is to the group. */
void what_if(const struct cluster *c, const struct what_if *what,
             struct placement ret_group[static CLUSTER_GROUPS_MAX], enum place *ret_place);

/* Whether the group would leave `node` by a switchover: the node could go on serving it. Otherwise a move is a failover. */
bool would_switch_over(const struct cluster *c, uint8_t group, uint8_t node);
