/* The hang probe for a PostgreSQL server, and the handling of sessions that delay its promotion or
 * shutdown. */
#pragma once

#include "resource/database/engine.h"

/* Implement probe() and unblock() of struct data_engine. */
bool pg_probe(struct data *d);
unsigned pg_unblock(struct data *d);
/* Terminates the WAL senders of clients outside the cluster, which a shutdown would wait for. Called during a
 * shutdown. */
void pg_end_foreign_senders(struct data *d);
