/* history.h - keeps a replica from connecting to the primary until its WAL is known to be a prefix of the primary's.
 *
 * PostgreSQL identifies WAL by timeline number and position. A primary that was restored from a backup can use both again for
 * different WAL. A replica would stream that WAL without an error and count as synchronous, although it has other data.
 *
 * The comparison (owner.c) is due after each start of the server, and in each new epoch. It is not due for a new copy, nor for a
 * running replica that is in the synchronous set of the new epoch, so it does not delay a failover. */
#pragma once

#include "data/engine.h"

/* Before the configuration for a start is written. */
void pg_history_before_start(const struct data *d);
/* In each step of a replica, while its server starts and while it runs. */
void pg_history_keep(struct data *d);
bool pg_history_is_due(const struct data *d);
/* Requires a primary. Whether the server must have no connection to it. */
bool pg_history_blocks_connection(const struct data *d);
/* Whether all local WAL had been replayed at the last look. Until then, the part that differs may be still to come. */
bool pg_history_is_replayed(struct data *d);
/* Records that the comparison has found no difference. */
void pg_history_accept(const struct data *d);

/* settings.c. Writes the settings of a standby that has not accepted connections yet. False: data_text() says why. */
bool pg_role_file_write(struct data *d);

/* owner.c. Whether pg_wal has the segment after the one that is being replayed. Also true if that is not known. */
bool pg_has_next_segment(struct data *d);
