/* Determines in haven-data whether a replica could be promoted quickly, and ends the client sessions that
 * prevent this.
 *
 * Before a replica can be promoted, it must apply everything that it has received. The time that this takes
 * is measured in rounds. A round records the position that the replica has received, and ends when the
 * replica has applied that position. */
#pragma once

#include "database/engine.h"

/* Updates two fields of d->observed: `behind` (the replica needs a long time to apply its backlog) and
 * `caught_up` (the replica is ready for the announced switchover). Before a switchover, also ends the client
 * sessions that keep the replica from applying changes. Call this after the engine's inspect(). */
void data_catch_up_check_replica(struct data_context *d);
/* Returns how many ms haven-data should sleep before it inspects the database again. This is the normal delay
 * `pause`, or less while a switchover waits for the replica to catch up. */
uint32_t data_catch_up_poll_delay(const struct data_context *d, uint32_t pause);
/* Ends the database client sessions that keep this replica from applying changes or from being promoted. */
void data_kill_blocking_sessions(struct data_context *d);
