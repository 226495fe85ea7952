/* Makes sure that a replica has a copy of each failover slot before it becomes the primary. A failover slot
 * is a logical replication slot that PostgreSQL 17 and later can synchronize to a standby. */
#pragma once

#include "database/engine.h"

/* Call this at the end of each inspection of a responsive server.
 *
 * On a replica, helps PostgreSQL to create the copies, and sets d->observed.awaits_slots until they are
 * ready. On the primary, removes a joining replica from d->observed.complete for a limited time while that
 * replica lacks a copy. */
void pg_failover_slots_inspect(struct data_context *d);
