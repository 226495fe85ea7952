/* The value types and the validation of `nfs` sections. */
#pragma once

#include "config/parser/syntax_tree.h"
#include "config/schema/schema.h"

/* The exported directories, and the clients that may mount them. */
extern const struct value_type value_type_exports;
extern const struct value_type value_type_clients;

void config_validate_nfs(struct config_tree *t, const struct config *c);
