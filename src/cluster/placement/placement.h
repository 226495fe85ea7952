/* Placement computes on which node each group should run. It is a pure function of the settings, the
 * replicated state and the eligibility of the nodes.
 *
 * All groups are placed together, because they share the capacity of the nodes. Groups that are linked by
 * `with` form one unit, which is placed on one node and moves as a whole. Units are placed in order of
 * priority. Among units of equal priority, those that already run on an eligible node come first. Remaining
 * ties are broken by name. `enum tier` in placement.c is the order in which a unit prefers nodes. A unit that
 * fits nowhere displaces units of lower priority, or else one unit that can run on another node. */
#pragma once

#include "cluster/cluster.h"

#include <string.h>

/* A node's eligibility for a group. If all nodes that could run the group are ELIGIBILITY_NOT_READY, the group
 * waits until one of them is ready. */
enum eligibility {
        ELIGIBILITY_OK,
        ELIGIBILITY_OFFLINE,
        ELIGIBILITY_LEAVING,
        ELIGIBILITY_STANDBY,
        ELIGIBILITY_MAINTENANCE,
        ELIGIBILITY_NO_VOTE,          /* not a valid voter, for example because it has lost its state */
        ELIGIBILITY_UNCONFIGURED,     /* the node's configuration does not have the group */
        ELIGIBILITY_FAILED,           /* the group has failed there; `haven clear` removes the record */
        ELIGIBILITY_RETRY,            /* the group has failed there, but may try again (retry.h) */
        ELIGIBILITY_STOPPED,          /* the group failed on another node, and has `on-failure = stop` */
        ELIGIBILITY_COMPANION_FAILED, /* an `everywhere` group that this group needs has failed there */
        /* The node is not in the group's list of nodes. Placement can encounter such a node, because it may
         * be in the list of a colocated group. */
        ELIGIBILITY_NOT_LISTED,
        ELIGIBILITY_ADDRESS_CONFLICT, /* another host uses the group's address; the start is retried soon */
        ELIGIBILITY_DEGRADED,  /* degraded but usable: a node health check is failing, or a disk is full */
        ELIGIBILITY_NOT_READY, /* not ready yet: it lacks a carrier, an interface or its own address */
        ELIGIBILITY_PARTIAL,   /* usable, but it lacks the interfaces of some of the group's addresses */
        /* The remaining values are for groups with replicated data. */
        ELIGIBILITY_OUT_OF_SYNC, /* the node's copy is not up to date */
        /* the node has not examined its copy of the data yet; treated as ELIGIBILITY_NOT_READY */
        ELIGIBILITY_PROBING_DATA,
        ELIGIBILITY_PRIMARY_EXITED, /* the primary has just exited there; treated as ELIGIBILITY_DEGRADED */
        ELIGIBILITY_NEVER_PROMOTED, /* its replica is asynchronous, delayed or never promoted */
};
const char *eligibility_text(enum eligibility p);
enum reason_code eligibility_code(enum eligibility p);
/* The classes of eligibilities; lower is better. */
enum rank { RANK_ELIGIBLE, RANK_DEGRADED, RANK_PARTIAL, RANK_RETRY, RANK_NOT_READY, RANK_INELIGIBLE };
enum rank eligibility_rank(enum eligibility p);
/* Returns whether placement may assign the group to the node now. */
bool eligibility_is_usable(enum eligibility p);
/* Returns whether the node is not ready, or ready for only a part of the group's addresses. */
static inline bool eligibility_lacks_prerequisite(enum eligibility p)
{
        return p == ELIGIBILITY_NOT_READY || p == ELIGIBILITY_PARTIAL;
}

/* Returns whether the node lacks something that it is expected to get by itself. */
static inline bool eligibility_is_not_ready(enum eligibility p)
{
        return eligibility_lacks_prerequisite(p) || p == ELIGIBILITY_PROBING_DATA;
}

/* Returns whether the node is in the group's list. */
static inline bool is_in_node_list(const struct cluster_group *g, uint8_t node)
{
        return memchr(g->node, node, g->node_count) != nullptr;
}

/* The input of placement. placement_build_query() fills it from the state machine. */
struct placement_query {
        const struct cluster_settings *settings;
        const struct document *document;
        uint8_t eligibility[CLUSTER_GROUPS_MAX][CLUSTER_NODES_MAX]; /* enum eligibility */
        uint8_t partial[CLUSTER_GROUPS_MAX]
                       [CLUSTER_NODES_MAX];  /* with ELIGIBILITY_PARTIAL: group_report.partial */
        uint16_t penalty[CLUSTER_NODES_MAX]; /* how much each node's preference score is lowered */
        /* per group; bit i: node i is verified (planned.h), and has been stable long enough for failback */
        uint64_t stable[CLUSTER_GROUPS_MAX];
        /* per group; bit i: a cloud provider still routes the group's addresses to node i */
        uint64_t provider_holder[CLUSTER_GROUPS_MAX];
        /* per group; bit i: node i reports this condition, whether or not it has a failure record */
        uint64_t degraded[CLUSTER_GROUPS_MAX], out_of_service[CLUSTER_GROUPS_MAX];
        /* per group; bit i: node i has a failure record, and could not run the group without it either */
        uint64_t cannot_retry[CLUSTER_GROUPS_MAX];
        uint64_t retried; /* the groups that have a failure record and allow retries */
        uint64_t unready; /* the linked groups that allow retries, and for which some node is not ready */
        uint64_t briefly_unready; /* the groups whose owner is not ready, but may be about to recover */
        uint8_t last_tried[CLUSTER_GROUPS_MAX]; /* for those groups, the node of the latest attempt */
};

/* Returns the nodes on which one of the groups in the mask `unit` would serve no clients. */
uint64_t placement_nodes_out_of_service(const struct placement_query *q, uint64_t unit);

enum placement_reason {
        PLACEMENT_DISABLED,           /* `haven stop` */
        PLACEMENT_DEPENDENCY_STOPPED, /* `haven stop` of a group that this group depends on */
        PLACEMENT_EVERYWHERE,         /* the group has no single owner */
        PLACEMENT_SUSPENDED,   /* the group stays where it is because of maintenance (groups/maintenance.h) */
        PLACEMENT_MANUAL_MOVE, /* `haven move` */
        PLACEMENT_FAILBACK,    /* a preferred node has recovered */
        PLACEMENT_STAYS,       /* the owner is still eligible */
        PLACEMENT_PREFERRED,   /* the first eligible node in order of preference */
        PLACEMENT_DISPLACES_OTHERS, /* as PLACEMENT_PREFERRED, but groups of lower priority must leave */
        PLACEMENT_MAKES_ROOM,       /* another group can run only where this one would be */
        PLACEMENT_DEGRADED_NODE,    /* no node is healthy, and a degraded node is better than none */
        PLACEMENT_PARTIAL,          /* no node has all interfaces */
        PLACEMENT_RETRY,            /* the group has failed on every node that could run it */
        PLACEMENT_NO_NODE_READY,    /* no node is ready yet; the group stays where it is, or has no owner */
        PLACEMENT_NO_CAPACITY,      /* every eligible node is full, or runs a group that must be kept apart */
        PLACEMENT_NO_ELIGIBLE_NODE,
        PLACEMENT_RESUME_FROZEN, /* a failover is canceled (freeze/handback.c); never a result of placement */
        PLACEMENT_LOCK_REQUESTED, /* for a lock: a program on that node requests it */
};
const char *placement_reason_text(enum placement_reason r);

struct placement {
        uint8_t to; /* NODE_NONE: the group should have no owner */
        enum placement_reason reason;
        /* the group whose node list, failback setting and name apply to all groups in `unit` */
        uint8_t main_group;
        uint64_t unit; /* the groups that are placed together: this one, and those linked by `with` */
};

/* Computes on which node each group should run. Fills one entry of `ret` for each group in the settings. */
void placement_compute(const struct placement_query *q, struct placement ret[static CLUSTER_GROUPS_MAX]);

/* Returns the groups that must be stopped, because an operator has stopped them or a group that they depend
 * on. */
uint64_t placement_stopped_groups(const struct cluster_settings *settings, const struct document *document);
/* Returns a bit mask of the groups that are placed together with `g`: the group itself, and those linked to
 * it by `with` that are neither stopped nor suspended for maintenance. */
uint64_t placement_colocated_groups(const struct placement_query *q, uint8_t g);
/* As placement_colocated_groups(), but without the dependent groups that `g` would leave behind because no node
 * can run them. */
uint64_t placement_groups_that_move_with(const struct placement_query *q, uint8_t g);
/* Returns the node's worst eligibility for any of the colocated groups in the bit mask `unit`. */
enum eligibility placement_eligibility_for_groups(const struct placement_query *q, uint64_t unit,
                                                  uint8_t node);
/* Returns whether `haven move` may move the colocated groups in the bit mask `unit` to the node, capacity
 * aside. */
bool placement_is_move_target(const struct placement_query *q, uint64_t unit, uint8_t node);
/* Returns whether the node's capacity and the setting `apart` allow the groups in the mask `unit` to run on
 * `node` next to the groups in `others`. If not, *ret_conflict is the group that conflicts by `apart`, or
 * CLUSTER_GROUPS_MAX if capacity is lacking. `ret_conflict` may be NULL. */
bool placement_groups_fit_on_node(const struct placement_query *q, uint64_t unit, uint64_t others,
                                  uint8_t node, uint8_t *ret_conflict);
/* Returns the capacity that `groups` use on the node, together with the groups that run everywhere. */
uint32_t placement_node_load(const struct placement_query *q, uint64_t groups, uint8_t node);
