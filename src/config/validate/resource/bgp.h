/* Validates the resources that are announced by BGP. */
#pragma once

#include "config/parser/syntax_tree.h"

void judge_bgp(struct tree *t, const struct config *c);
