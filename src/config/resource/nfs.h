/* The value types and the validation of `nfs` sections. */
#pragma once

#include "config/parser/syntax_tree.h"
#include "config/schema/schema.h"

/* The exported directories, and the clients that may mount them. */
extern const struct value_type type_exports;
extern const struct value_type type_clients;

void judge_nfs(struct tree *t, const struct config *c);
