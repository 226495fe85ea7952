/* Node attributes, and the group settings `require` and `prefer`, which select nodes by their attributes. */
#pragma once

#include "config/config.h"
#include "config/words.h"

extern const struct value_type type_attributes, type_conditions;

/* Returns true if the section selects its nodes by attributes, so that it needs no `nodes` setting. */
bool attributes_select_nodes(const struct entry *section);
/* Filters the group's list of nodes by `require` and sorts it by `prefer`. The operation is idempotent. */
void attributes_apply(struct tree *t, const struct entry *section, const struct config *c,
                      struct config_group *g);
