/* Finds mount points that would hide the directories of other resources on the same node. */
#pragma once

#include "config/tree.h"

void judge_paths(struct tree *t, const struct config *c);
