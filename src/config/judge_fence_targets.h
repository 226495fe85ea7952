/* judge_fence_targets.h - validates that fencing a node stops that node, and no other. */
#pragma once

#include "config/tree.h"

void judge_fence_targets(struct tree *t, const struct config *c);
