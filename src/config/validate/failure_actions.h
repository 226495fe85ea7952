/* Validates a group's settings `on-failure`, `on-stop-failure` and `instances` against the rest of the
 * configuration. */
#pragma once

#include "config/config.h"
#include "config/parser/syntax_tree.h"

void judge_failure(struct tree *t, const struct config *c, const struct config_group *g);
void judge_instances(struct tree *t, const struct config *c, const struct config_group *g);
