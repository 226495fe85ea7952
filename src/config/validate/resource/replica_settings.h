/* Validates the database settings `asynchronous`, `delay`, `never-promote` and `synchronous-strict`. */
#pragma once

#include "config/parser/syntax_tree.h"

void judge_replicas(struct tree *t, const struct config *c, const struct config_group *g,
                    const struct config_resource *database);
