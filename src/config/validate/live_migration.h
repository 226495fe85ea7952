/* Validates the setting `live-migration` against the rest of its group. */
#pragma once

#include "config/config.h"
#include "config/parser/syntax_tree.h"

void config_validate_migration(struct config_tree *t, const struct config *c, const struct config_group *g);
