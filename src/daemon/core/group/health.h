/* The obstacles that make this node unsuitable for a group. The worst one that is present determines both the
 * node's rank in placement and the explanation that the status gives. */
#pragma once

#include "daemon/core/core.h"

/* Ordered from worst to least. The table in health.c gives each one its rank. */
enum obstacle {
        OBSTACLE_NO_STORAGE_ACCESS, /* the node has not been unfenced */
        OBSTACLE_REPLICA_LAGS,      /* the group reads from a local replica that is unreadable or lags */
        OBSTACLE_RESOURCE,          /* a resource of the group cannot run here */
        OBSTACLE_DATABASE_STOPPED,  /* the database's unit was stopped, or its restart has failed */
        OBSTACLE_LOCAL_SERVICE,     /* a check with `everywhere`, or a needed local instance, is not up */
        OBSTACLE_CUT_OFF,           /* the node does not reach its clients or its real servers */
        OBSTACLE_NO_ROUTE,          /* the node lacks the default route */
        OBSTACLE_NODE_CHECK,        /* a health check of the node, without `penalty`, is down */
        OBSTACLE_DISK_FULL,         /* the group's database has run out of disk space */
        OBSTACLE_OUTDATED,          /* a resource prefers another node, usually for its newer data */
        OBSTACLE_TOLERATED_CHECK,   /* the group keeps running here although a check is down */
        OBSTACLE_PROBLEM,           /* a problem (problems/problems.h) predicts that a start would fail */
        OBSTACLE_DRILL,             /* `haven drill` simulates a failure */
        OBSTACLE_UPGRADED,          /* the group's database server is to be restarted with a new program */
        OBSTACLE_READS_PRIMARY,     /* the group prefers a replica, but this node is the primary */
        OBSTACLE_COUNT
};

/* Records whether the obstacle is present, and informs the state machine of any consequence. `text` describes
 * the obstacle, or why it has ended. The call is idempotent. */
void core_set_obstacle(struct core *core, int group, enum obstacle obstacle, bool present, const char *text);
bool core_has_obstacle(const struct core *core, int group, enum obstacle obstacle);
/* Frees the texts of a group that is no longer configured. */
void core_obstacles_free(struct group_obstacles *obstacles);

/* Updates the obstacles that no event announces. Called after every event, once the list of problems has been
 * updated. */
void core_health_update(struct core *core);
/* Ranks this node last for each group whose service does not work here: a check with `everywhere = yes` is not
 * up, or the local instance of a group in its `with` setting. */
void core_health_update_local_services(struct core *core);
/* Returns whether another node runs the `everywhere` group, and knows of no defect. */
bool core_health_has_healthy_peer(const struct core *core, int group);
bool core_health_runs_check_everywhere(const struct core *core, int group, const struct config_check *check);
/* Starts a check of the section `section name`. Logs an error and returns false if that fails. */
bool core_start_check(struct core *core, const char *section, const char *name,
                      const struct config_check *check);
