/* Checks the invariants of asynchronous replicas, replicas that are never promoted, and strict mode.
 * database.c and database_invariants.c call these functions. */
#pragma once

#include "world/world_internal.h"

/* Checks that commits do not wait for an asynchronous replica (replication rule K9). `waits` is the mask of
 * the replicas for which the primary on `node` waits. */
void world_check_awaited_replicas(struct world *w, uint8_t node, uint64_t waits);
/* Checks that an asynchronous or never-promoted replica becomes the primary only by an operator's command
 * (replication rule K10). `node` is being promoted, and `accepted` means that an operator has ordered
 * this. */
void world_check_promotion(struct world *w, uint8_t node, bool accepted);
/* Checks that in strict mode, no write is acknowledged without a synchronous replica (replication rule K11).
 * `node` is the primary, and `confirmed` is the mask of the replicas that have the write. */
void world_check_strict_write(struct world *w, uint8_t node, uint64_t confirmed);
