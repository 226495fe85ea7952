/* Validates watches and alerts against each other and against the rest of the configuration. */
#pragma once

#include "config/parser/syntax_tree.h"

void judge_watches(struct tree *t, const struct config *c);
