/* Validates the placement constraints between groups, and provides helpers for the other validation files. */
#pragma once

#include "config/parser/syntax_tree.h"

void judge_company(struct tree *t, const struct config *c);
/* Reports each entry of `names` that is not a group. `word` is the setting of `g` that lists the names. */
void judge_names(struct tree *t, const struct config *c, const struct config_group *g, const char *word,
                 char *const *names);
/* Returns the position of the setting `word` in the group, or of the group if the setting is absent. */
struct config_place judge_place(const struct tree *t, const struct config_group *g, const char *word);
/* Returns true if the two groups have a node in common. */
bool judge_share_a_node(const struct config_group *a, const struct config_group *b);
