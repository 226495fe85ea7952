/* detach.h - `haven detach` in the core. */
#pragma once

#include "core/core.h"

#include <stdio.h>

void core_detach(struct core *core, struct api_reply *reply);
/* After each event: answers the request when the cluster has decided. */
void core_detach_turn(struct core *core);
/* The node has told the others that it exits. */
void core_detach_exit(struct core *core);
/* False, after printing the reason: `fresh` would let this node start resources that may be running on a detached node. */
bool core_detach_allows_reload(const struct core *core, const struct config *fresh, FILE *to);
/* Why `node` must not be fenced now, or NULL. */
const char *core_detach_forbids_fencing(const struct core *core, int node);
