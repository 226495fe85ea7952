/* Validates the placement constraints between groups, and provides helpers for the other validation files. */
#pragma once

#include "config/parser/syntax_tree.h"

void config_validate_constraints(struct config_tree *t, const struct config *c);
/* Reports each entry of `names` that is not a group. `word` is the setting of `g` that lists the names. */
void config_validate_group_names(struct config_tree *t, const struct config *c, const struct config_group *g,
                                 const char *word, char *const *names);
/* Returns the position of the setting `word` in the group, or of the group if the setting is absent. */
struct config_location config_setting_location(const struct config_tree *t, const struct config_group *g,
                                               const char *word);
/* Returns true if the two groups have a node in common. */
bool config_groups_share_node(const struct config_group *a, const struct config_group *b);
