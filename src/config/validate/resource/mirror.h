/* Validates mirrored directories: rejects unsuitable directories, and mirrors that conflict with other
 * resources. */
#pragma once

#include "config/parser/syntax_tree.h"

void config_validate_mirrors(struct config_tree *t, const struct config *c);
