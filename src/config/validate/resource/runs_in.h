/* Validates the setting `runs-in`, which names the resource in which an OCF resource runs. */
#pragma once

#include "config/config.h"
#include "config/parser/syntax_tree.h"

void config_validate_runs_in(struct config_tree *t, const struct config *c);
/* Returns true if the `runs-in` setting of `r` names `host`. */
bool config_resource_runs_in(const struct config_resource *r, const struct config_resource *host);
