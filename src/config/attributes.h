/* attributes.h - node attributes, and the group settings `require` and `prefer` that select nodes by them. */
#pragma once

#include "config/config.h"
#include "config/words.h"

extern const struct value_type type_attributes, type_conditions;

/* Whether the section selects its nodes by attributes, so that it needs no setting `nodes`. */
bool attributes_select_nodes(const struct entry *section);
/* Reduces and sorts the group's list of nodes. Applying this to its own result changes nothing. */
void attributes_apply(struct tree *t, const struct entry *section, const struct config *c,
                      struct config_group *g);
