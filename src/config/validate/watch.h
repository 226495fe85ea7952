/* Validates watches and alerts against each other and against the rest of the configuration. */
#pragma once

#include "config/parser/syntax_tree.h"

void config_validate_watches(struct config_tree *t, const struct config *c);
