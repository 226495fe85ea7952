/* Validates DRBD resources and the file systems on them. */
#pragma once

#include "config/parser/syntax_tree.h"

void config_validate_drbd(struct config_tree *t, const struct config *c);
