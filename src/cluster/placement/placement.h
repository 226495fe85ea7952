/* Placement computes on which node each group should run. It is a pure function of the settings, the
 * replicated state and the eligibility of the nodes.
 *
 * All groups are placed together, because they share the capacity of the nodes. Groups that are linked by
 * `with` form one unit, which is placed on one node and moves as a whole. Units are placed in order of
 * priority. Among units of equal priority, those that already run on an eligible node come first, so that no
 * unit moves for another one that is not more important. Remaining ties are broken by name. A unit that fits
 * nowhere displaces units of lower priority; otherwise no unit is displaced. */
#pragma once

#include "cluster/cluster.h"

#include <string.h>

/* A node's eligibility for a group. Placement chooses a PLACE_FIT node, or a PLACE_UNFIT node if there is no
 * better one. If all nodes that could run the group are PLACE_UNABLE, the group waits until one of them is
 * ready. */
enum place {
        PLACE_FIT,
        PLACE_OFFLINE,
        PLACE_LEAVING,
        PLACE_STANDBY,
        PLACE_MAINTENANCE,
        PLACE_NO_VOTE, /* not a valid voter, for example because it has lost its state */
        PLACE_UNKNOWN, /* the node's configuration does not have the group */
        PLACE_FAILED,  /* the group has failed there; `haven clear` removes the record */
        PLACE_STOPPED, /* the group failed on another node, and has `on-failure = stop` */
        PLACE_COMPANY, /* an `everywhere` group that this group needs has failed there */
        /* The node is not in the group's list. It may still be considered, for another group of the same
         * unit. */
        PLACE_ELSEWHERE,
        PLACE_REFUSED, /* another host uses the group's address; the start is retried soon */
        PLACE_UNFIT,   /* degraded but usable: a node health check is failing, or a disk is full */
        PLACE_UNABLE,  /* not ready yet: it lacks a carrier, an interface or its own address */
        /* The remaining values are for groups with replicated data. */
        PLACE_COPY,     /* the node's copy is not up to date */
        PLACE_LOOKING,  /* the node has not examined its data yet; treated as PLACE_UNABLE */
        PLACE_ENDED,    /* the primary has just exited there; treated as PLACE_UNFIT */
        PLACE_EARLIER,  /* a node runs a release that does not support replicated data */
        PLACE_RESERVED, /* its replica is asynchronous, delayed or never promoted */
};
const char *place_text(enum place p);
enum code place_code(enum place p);
/* Returns whether the node is not ready yet, so that the group can only wait for it. */
static inline bool place_is_unable(enum place p)
{
        return p == PLACE_UNABLE || p == PLACE_LOOKING;
}

/* Returns whether the node is in the group's list. */
static inline bool lists(const struct cluster_group *g, uint8_t node)
{
        return memchr(g->node, node, g->node_count) != NULL;
}

/* The input of placement. placement_ask() fills it from the state machine. */
struct placement_query {
        const struct cluster_settings *settings;
        const struct document *document;
        uint8_t place[CLUSTER_GROUPS_MAX][CLUSTER_NODES_MAX]; /* enum place */
        uint16_t penalty[CLUSTER_NODES_MAX];  /* how much each node's preference score is lowered */
        uint64_t settled[CLUSTER_GROUPS_MAX]; /* bit i: node i has been stable long enough for failback */
};

enum placement_reason {
        PLACEMENT_DISABLED,   /* `haven stop` */
        PLACEMENT_HALTED,     /* `haven stop` of a group that this group depends on */
        PLACEMENT_EVERYWHERE, /* the group has no single owner */
        PLACEMENT_SUSPENDED,  /* the group stays where it is because of maintenance (groups/maintenance.h) */
        PLACEMENT_WANTED,     /* `haven move` */
        PLACEMENT_FAILBACK,   /* a preferred node has recovered */
        PLACEMENT_STAYS,      /* the owner is still eligible */
        PLACEMENT_PREFERRED,  /* the first eligible node in order of preference */
        PLACEMENT_DISPLACES,  /* as PLACEMENT_PREFERRED, but groups of lower priority must leave */
        PLACEMENT_LEAST_BAD,  /* no node is healthy, and a degraded node is better than none */
        PLACEMENT_WAITS,      /* no node is ready yet; the group stays where it is, or has no owner */
        PLACEMENT_NO_ROOM,    /* every eligible node is full, or runs a group that must be kept apart */
        PLACEMENT_NOWHERE,
        PLACEMENT_RESUMES, /* a failover is canceled (freeze/handback.c); never a result of placement */
        PLACEMENT_ASKED,   /* for a lock: a program on that node requests it */
};
const char *placement_reason_text(enum placement_reason r);

struct placement {
        uint8_t to; /* NODE_NONE: the group should have no owner */
        enum placement_reason why;
        uint8_t lead;  /* the group whose node list, failback setting and name count for the whole unit */
        uint64_t unit; /* the groups that are placed together: this one, and those linked by `with` */
};

/* Fills one entry of `ret` for each group in the settings. */
void placement_compute(const struct placement_query *q, struct placement ret[static CLUSTER_GROUPS_MAX]);

/* Returns the groups that must be stopped, because an operator has stopped them or a group that they depend
 * on. */
uint64_t placement_stopped(const struct cluster_settings *settings, const struct document *document);
/* Returns the unit of `g`: the group itself, and those linked to it by `with` that are neither stopped nor
 * suspended. */
uint64_t placement_unit(const struct placement_query *q, uint8_t g);
/* Returns the node's eligibility for a whole unit, which is its worst eligibility for any group of the
 * unit. */
enum place placement_place(const struct placement_query *q, uint64_t unit, uint8_t node);
/* Returns whether capacity and `apart` allow `unit` to run on `node` next to the groups `others`. If not,
 * *ret_stranger is the group that the unit must be kept apart from, or CLUSTER_GROUPS_MAX if capacity is
 * lacking. `ret_stranger` may be NULL. */
bool placement_room(const struct placement_query *q, uint64_t unit, uint64_t others, uint8_t node,
                    uint8_t *ret_stranger);
/* Returns the capacity that `groups` use on the node, together with the groups that run everywhere. */
uint32_t placement_load(const struct placement_query *q, uint64_t groups, uint8_t node);
