/* Validates a group's settings `on-failure`, `on-stop-failure` and `instances` against the rest of the
 * configuration. */
#pragma once

#include "config/config.h"
#include "config/parser/syntax_tree.h"

void config_validate_failure_actions(struct config_tree *t, const struct config *c,
                                     const struct config_group *g);
void config_validate_instances(struct config_tree *t, const struct config *c, const struct config_group *g);
