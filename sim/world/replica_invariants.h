/* Checks the invariants of asynchronous replicas, replicas that are never promoted, and strict mode.
 * database.c and database_invariants.c call these functions. */
#pragma once

#include "world/world_internal.h"

/* Checks K9 when the primary on `node` waits for the nodes in `waits`. */
void world_check_awaited_replicas(struct world *w, uint8_t node, uint64_t waits);
/* Checks K10 when the engine on `node` becomes the primary. `accepted` means that an operator has ordered the
 * promotion. */
void world_check_promotion(struct world *w, uint8_t node, bool accepted);
/* Checks K11 when the primary on `node` acknowledges a write that the nodes in `confirmed` have confirmed. */
void world_check_strict_write(struct world *w, uint8_t node, uint64_t confirmed);
