/* maintenance.h - passes the maintenance of one group, resource or node to the resource engine, and reports it in the status. */
#pragma once

#include "core/core.h"

/* The problem type for all forms of maintenance. The default remedy applies to maintenance of the whole cluster. */
extern const struct problem_type core_maintenance_problem;

/* Tells the engine which groups and resources it must leave alone. */
void core_maintenance_turn(struct core *core);
/* Adds the maintenance to the text of the status, if there is any. */
void core_maintenance_view_group(const struct core *core, int group, struct view_group *v);
void core_maintenance_view_node(const struct core *core, int node, struct view_node *v);
void core_maintenance_problems(const struct core *core, const struct problem_sink *to);
/* Describes why the group is suspended (cluster/maintenance.h), and the command that ends that. False: it is not. */
bool core_maintenance_explain(const struct core *core, int group, char *text, size_t size);

/* watch_reason.c. Appends the comment, the user and the remaining time in parentheses. `type` is "group" or "node". */
void core_maintenance_append_reason(const struct core *core, const char *type, const char *name, span left,
                                    char *text, size_t size);
