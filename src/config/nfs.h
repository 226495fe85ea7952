/* The value types and the validation of `nfs` sections. */
#pragma once

#include "config/tree.h"
#include "config/words.h"

/* The exported directories, and the clients that may mount them. */
extern const struct value_type type_exports;
extern const struct value_type type_clients;

void judge_nfs(struct tree *t, const struct config *c);
