/* Validates the setting `runs-in`, which names the resource in which an OCF resource runs. */
#pragma once

#include "config/config.h"
#include "config/parser/syntax_tree.h"

void judge_runs_in(struct tree *t, const struct config *c);
/* Returns true if the `runs-in` setting of `r` names `host`. */
bool config_runs_in(const struct config_resource *r, const struct config_resource *host);
