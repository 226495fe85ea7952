/* Validates GlusterFS volumes, in particular that they are safe from split brain. */
#pragma once

#include "config/parser/syntax_tree.h"

void config_validate_gluster(struct config_tree *t, const struct config *c);
