/* The obstacles that make a node unsuitable for a group. The worst one that is present determines both the
 * node's rank in placement and the explanation that the status gives. */
#pragma once

#include "cluster/cluster.h"

/* Ordered from worst to least. The table in obstacles.c gives each one its rank. */
enum obstacle {
        OBSTACLE_NO_STORAGE_ACCESS, /* the node has not been unfenced */
        OBSTACLE_REPLICA_LAGS,      /* the group reads from a local replica that is unreadable or lags */
        OBSTACLE_RESOURCE,          /* a resource of the group cannot run here */
        OBSTACLE_DATABASE_STOPPED,  /* the database's unit has stopped, or its restart has failed */
        OBSTACLE_LOCAL_SERVICE,     /* a check with `everywhere`, or a needed local instance, is not up */
        OBSTACLE_CUT_OFF,           /* the node does not reach its clients or its real servers */
        OBSTACLE_DATABASE_STOPPING, /* the database's unit is to stop, and the primary serves until its switchover */
        OBSTACLE_NO_ROUTE,          /* the node lacks the default route */
        OBSTACLE_NODE_CHECK,        /* a health check of the node, without `penalty`, is down */
        OBSTACLE_DISK_FULL,         /* the group's database has run out of disk space */
        OBSTACLE_OUTDATED,          /* a resource prefers another node, usually for its newer data */
        OBSTACLE_TOLERATED_CHECK, /* the group keeps running here although a check is down */
        OBSTACLE_PROBLEM,         /* a problem predicts that a start would fail */
        OBSTACLE_DRILL,           /* `haven drill` simulates a failure */
        OBSTACLE_UPGRADED,        /* the group's database server is to be restarted with a new program */
        OBSTACLE_READS_PRIMARY,   /* the group prefers a replica, but this node is the primary */
        OBSTACLE_COUNT
};

/* What a node has observed about itself and one group. */
struct obstacle_facts {
        uint32_t present;         /* bit i: enum obstacle i applies */
        unsigned served, missing; /* the group's virtual IPs with and without a carrier */
        unsigned cut_off;         /* how many of the served ones do not reach their clients */
        unsigned served_with;     /* the served virtual IPs of the groups that run with this one */
        bool lacks_more;          /* OBSTACLE_RESOURCE has another cause than a carrier */
        bool files_missing;       /* the local data is not usable */
        bool links_down;          /* no heartbeat link has a carrier */
};

/* The content of CLUSTER_EV_ELIGIBILITY. */
struct eligibility_report {
        bool degraded, not_ready, links_down, out_of_service, still_serves, files_missing;
        uint8_t partial;
};

/* Returns OBSTACLE_COUNT for an empty set. */
enum obstacle obstacles_find_worst(uint32_t present);
struct eligibility_report obstacles_rate(const struct obstacle_facts *facts);
struct cluster_event obstacles_make_event(struct eligibility_report report, uint8_t group, const char *text);
