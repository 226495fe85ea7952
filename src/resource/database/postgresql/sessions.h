/* The hang probe for a PostgreSQL server, and the handling of sessions that delay its promotion or
 * shutdown. */
#pragma once

#include "resource/database/engine.h"

/* Implement probe(), kill_blocking_sessions() and end_client_sessions() of struct data_engine. */
bool pg_probe_server(struct data_context *d, char error[static DATA_WARNING_SIZE]);
unsigned pg_kill_blocking_sessions(struct data_context *d);
unsigned pg_end_client_sessions(struct data_context *d);
/* Returns true if the server is in recovery, even if it refuses connections. */
bool pg_has_startup_process(struct data_context *d);
/* Terminates the WAL senders of clients outside the cluster, which a shutdown would wait for. Called during a
 * shutdown. */
void pg_kill_external_wal_senders(struct data_context *d);
