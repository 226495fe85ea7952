/* Delayed PostgreSQL replicas, which apply transactions later than they receive them. */
#pragma once

#include "resource/database/engine.h"

#define PG_DELAY      "recovery_min_apply_delay"
#define PG_DELAY_TEXT 16

/* Formats the value of PG_DELAY for this node. Returns NULL if the node has no delay. */
const char *pg_delay_value(const struct data *d, char to[static PG_DELAY_TEXT]);
/* Sets or removes the delay of the running replica. */
void pg_delay_keep(struct data *d);
/* Returns true if replay is waiting for the delay, which means that all older transactions are applied. In
 * that state, PostgreSQL does not connect to a primary. */
bool pg_delay_holds(const struct data *d);
