/* Reports the logical replication slots that a failover or switchover has lost.
 *
 * The file PG_EXPECTED_SLOTS_FILE in the data directory has one slot name on each line. On a replica, it
 * lists the logical slots that the primary has or has lost. The primary removes the name of each slot that it
 * has, so the remaining names are those of lost slots. */
#pragma once

#include "resource/database/postgresql/postgresql_internal.h"

#define PG_EXPECTED_SLOTS_FILE "haven.expected-slots"

/* On a replica, records the slots that the server must have after a promotion. */
void pg_lost_slots_record_expected(struct data_context *d, PGconn *primary);
/* On the primary, updates the file and sets the warning. On a replica, clears the warning. */
void pg_lost_slots_report(struct data_context *d);
