/* The group setting `same`: the paths that must be equal on the nodes of a group. */
#pragma once

#include "config/schema/schema.h"

extern const struct value_type value_type_same_paths;

/* Returns whether the setting could list this path. */
bool config_is_valid_same_path(const char *text);
/* Rejects the paths that overlap the cluster key, or data that a resource replicates or mounts. */
void config_validate_same_paths(struct config_tree *t, const struct config *c);
/* Returns whether `node` belongs to the group, and the group lists exactly this path. */
bool config_group_keeps_same(const struct config_group *g, int node, const char *path);
