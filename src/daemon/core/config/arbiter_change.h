/* haven-core's part in a change of the arbiter while the cluster runs. */
#pragma once

#include "daemon/core/core.h"

#include <stdio.h>

bool core_is_arbiter_change(const struct core *core, const struct config *fresh);
/* Returns whether the arbiter stays, or may change now. Prints the reason if not. `dry_run` is set for the test
 * that precedes `haven apply`. */
bool core_arbiter_allows_reload(const struct core *core, const struct config *fresh, bool dry_run, FILE *to);
/* Asks the cluster to record its present arbiter. Replies with an error until this node has saved the record. */
void core_record_arbiter(struct core *core, struct api_reply *reply);
