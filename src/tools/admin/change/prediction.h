/* The first step of `haven apply`: predicts how the new configuration affects each group, and whether the
 * running groups could keep running or start again. */
#pragma once

#include "tools/admin/session.h"
#include "tools/cli/service_watch.h"

/* Runs on every node. Returns an array of {"group": NAME, "text": CAUSE, "is_check": BOOL} for the groups that the
 * configuration `fresh` would stop on this node. Only new and changed resources and checks are examined.
 * "is_check" means that the group runs here, and that a check would fail. */
json_t *admin_find_start_obstacles(const struct daemon_options *o, const json_t *fresh_snapshot);

/* Runs on the coordinator, after the nodes have answered the request "prepare". Fails if a group in `watch` could
 * run on none of its nodes. Otherwise allows a failover for each group whose present node has an obstacle. */
bool admin_judge_start_obstacles(const struct admin_session *s, const struct config *fresh,
                                 struct service_watch *watch, char why[static ADMIN_ERROR_SIZE]);

/* Predicts what the new configuration `fresh` does to each group. Returns [{"group": NAME, "effect": EFFECT,
 * "text": SENTENCE}, ...], where EFFECT is "added", "removed", "moves", "restarts" or "stays". `changed` is
 * an object from havend that maps a group's name to an array with the names of its changed resources. */
json_t *admin_predict_effects(const struct admin_session *s, const struct config *fresh,
                              const json_t *changed);
