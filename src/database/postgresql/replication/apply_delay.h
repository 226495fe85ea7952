/* Delayed PostgreSQL replicas, which apply transactions later than they receive them. */
#pragma once

#include "database/engine.h"

#define PG_DELAY_PARAMETER "recovery_min_apply_delay"
#define PG_DELAY_TEXT_SIZE 16

/* Formats the value of PG_DELAY_PARAMETER for this node. Returns NULL if the node has no delay. */
const char *pg_format_apply_delay(const struct data_context *d, char to[static PG_DELAY_TEXT_SIZE]);
/* Sets or removes the delay of the running replica. */
void pg_update_apply_delay(struct data_context *d);
/* Returns true if replay is waiting for the delay, which means that all older transactions are applied. In
 * that state, PostgreSQL does not connect to a primary. */
bool pg_is_replay_delayed(const struct data_context *d);
