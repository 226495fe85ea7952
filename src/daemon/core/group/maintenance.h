/* Passes the maintenance state of groups, resources and nodes to the resource engine, and reports it in the
 * status. */
#pragma once

#include "daemon/core/core.h"

/* Tells the resource engine which groups and resources are in maintenance mode, and must therefore not be
 * started, stopped or recovered. */
void core_maintenance_update(struct core *core);
/* These functions add any maintenance of the group or node to its status. */
void core_maintenance_view_group(const struct core *core, int group, struct view_group *v);
void core_maintenance_view_node(const struct core *core, int node, struct view_node *v);
void core_maintenance_raise_problems(const struct core *core, const struct problem_sink *to);
/* If maintenance keeps haven from managing the group (see cluster/groups/maintenance.h), writes the cause and
 * the command that ends it to `text`, and returns true. The same is done for a group on a node that
 * `haven detach` has left without havend. Returns false for any other group. */
bool core_maintenance_explain(const struct core *core, int group, char *text, size_t size);
/* Returns true if the group's primary has stopped or become read-only, and maintenance keeps haven from replacing it. */
bool core_maintenance_has_lost_primary(const struct core *core, int group);
