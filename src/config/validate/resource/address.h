/* Validates the link-layer settings of virtual IPs. */
#pragma once

#include "config/parser/syntax_tree.h"

void judge_address_links(struct tree *t, const struct config *c);
