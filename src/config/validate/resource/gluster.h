/* Validates GlusterFS volumes, in particular that they are safe from split brain. */
#pragma once

#include "config/parser/syntax_tree.h"

void judge_gluster(struct tree *t, const struct config *c);
