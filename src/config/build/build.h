/* Builds a struct config from the syntax tree of a configuration file. Called by config_load().
 *
 * This stage finds all errors in individual settings. Combinations of settings are validated afterwards
 * (validate/validate.h). */
#pragma once

#include "config/parser/syntax_tree.h"

/* Fills `ret_config`, including the defaults, and records errors in the tree. A setting with an error keeps
 * its default. */
void config_build(struct config_tree *t, struct config *ret_config);
/* Gives each check of a group or a node a unique `id` from 1 to INT32_MAX. The ID is derived from the names
 * of the check and of its group or node, so that a check's result can be found again after a reload or a
 * restart of haven-core, even if other checks were added. */
void config_assign_check_ids(struct config *c);
