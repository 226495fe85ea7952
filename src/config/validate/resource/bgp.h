/* Validates the resources that are announced by BGP. */
#pragma once

#include "config/parser/syntax_tree.h"

void config_validate_bgp(struct config_tree *t, const struct config *c);
