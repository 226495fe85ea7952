/* Node attributes, and the group settings `require` and `prefer`, which select nodes by their attributes. */
#pragma once

#include "config/config.h"
#include "config/schema/schema.h"

extern const struct value_type value_type_attributes, value_type_conditions;

/* Returns true if the section selects its nodes by attributes, so that it needs no `nodes` setting. */
bool config_selects_by_attributes(const struct config_entry *section);
/* Removes the nodes that do not meet `require` from the group's list of nodes, and sorts the rest by
 * `prefer`. Without a `nodes` setting, the list starts with all nodes of the cluster. Errors are recorded in
 * `t`. */
void config_apply_node_conditions(struct config_tree *t, const struct config_entry *section,
                                  const struct config *c, struct config_group *g);
