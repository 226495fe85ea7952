/* Validates mirrored directories: rejects unsuitable directories, and mirrors that conflict with other
 * resources. */
#pragma once

#include "config/parser/syntax_tree.h"

void judge_mirrors(struct tree *t, const struct config *c);
