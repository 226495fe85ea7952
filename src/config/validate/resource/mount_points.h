/* Finds mount points that would hide the directories of other resources on the same node. */
#pragma once

#include "config/parser/syntax_tree.h"

void judge_paths(struct tree *t, const struct config *c);
