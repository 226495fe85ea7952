/* Validates DRBD resources and the file systems on them. */
#pragma once

#include "config/parser/syntax_tree.h"

void judge_drbd(struct tree *t, const struct config *c);
