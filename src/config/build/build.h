/* Builds a struct config from the syntax tree of a configuration file. Called by config_load().
 *
 * This stage finds all errors in individual settings. Combinations of settings are validated afterwards
 * (validate/validate.h). */
#pragma once

#include "config/parser/syntax_tree.h"

/* Fills `ret_config`, including the defaults, and records errors in the tree. A setting with an error keeps
 * its default. */
void config_build(struct config_tree *t, struct config *ret_config);
