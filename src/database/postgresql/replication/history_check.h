/* Keeps a PostgreSQL replica from connecting to the primary until its WAL is known to be a prefix of the
 * primary's.
 *
 * PostgreSQL identifies WAL by timeline number and position. A primary that was restored from a backup can
 * reuse both for different WAL. A replica would stream that WAL without an error and count as synchronous,
 * although it has different data.
 *
 * The WAL must be compared (divergence.c) after each start of the server, and in each new epoch. There are
 * two exceptions: data that has just been copied or rewound, and a running replica that is in the synchronous
 * set of the new epoch. Because of the second exception, the comparison does not delay a failover.
 *
 * A server that cannot finish starting without more WAL may connect before the comparison. An asynchronous
 * replica may keep its existing connection until the comparison. */
#pragma once

#include "database/engine.h"

/* Forgets, for a new server process, that the WAL was compared with the primary's. Call this before the
 * configuration for a start is written. */
void pg_history_reset_check_state(const struct data_context *d);
/* Updates the record of whether the WAL still has to be compared with the primary's. Call this in each step
 * of a replica, both while its server starts and while it runs. */
void pg_history_update_check_state(struct data_context *d);
/* Returns true if the WAL must be compared with the primary's. */
bool pg_history_needs_check(const struct data_context *d);
/* Returns true if the server must not connect to the primary yet, because its WAL must first be compared with
 * the primary's. May be called only if there is a primary. */
bool pg_history_blocks_connection(const struct data_context *d);
/* Returns true if the server had replayed all local WAL when it was last queried. Until then, a comparison
 * with the primary is inconclusive, because a difference may lie in the WAL that is not replayed yet. */
bool pg_is_local_wal_replayed(struct data_context *d);
/* Records that the local WAL is a prefix of the primary's, so that the replica may connect in the current
 * epoch. */
void pg_history_mark_verified(const struct data_context *d);

/* Writes haven_replication.conf, which has the replication settings, for a standby that has not accepted
 * connections yet (config/settings.c). Returns false and sets the status text on failure. */
bool pg_write_replication_conf(struct data_context *d);

/* Returns true if pg_wal has the segment after the one that is being replayed, or if that is unknown
 * (divergence.c). */
bool pg_has_next_wal_segment(struct data_context *d);
