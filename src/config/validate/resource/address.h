/* Validates the link-layer settings of virtual IPs. */
#pragma once

#include "config/parser/syntax_tree.h"

void config_validate_vip_link_layer(struct config_tree *t, const struct config *c);
