/* Validates the database settings `asynchronous`, `delay`, `never-promote` and `synchronous-strict`. */
#pragma once

#include "config/parser/syntax_tree.h"

void config_validate_replicas(struct config_tree *t, const struct config *c, const struct config_group *g,
                              const struct config_resource *database);
