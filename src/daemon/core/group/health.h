/* Collects the obstacles (cluster/placement/obstacles.h) that make this node unsuitable for a group. */
#pragma once

#include "daemon/core/core.h"

/* A start, a restart or a maintenance page that ends within this time notifies nobody. */
#define ROUTINE_OUTAGE_MAX span_s(20)

/* Records whether the obstacle is present, and informs the state machine of any consequence. `text` describes
 * the obstacle, or why it has ended. The call is idempotent. */
void core_set_obstacle(struct core *core, int group, enum obstacle obstacle, bool present, const char *text);
bool core_has_obstacle(const struct core *core, int group, enum obstacle obstacle);
/* Records the objections of the resources of groups that a reload has added. Otherwise, the next event would assign such
 * a group to this node, where its start would fail. */
void core_health_record_added_groups(struct core *core, const struct config *old);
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
