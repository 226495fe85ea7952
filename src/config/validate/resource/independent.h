/* Validates the settings that make a resource independent of its group (config/resource.h). */
#pragma once

#include "config/parser/syntax_tree.h"

void config_validate_independent_resources(struct config_tree *t, const struct config *c);
