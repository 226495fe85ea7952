/* Tracks the transactions that clients have written on a MariaDB replica.
 *
 * A local transaction takes the sequence number of the primary's next one. A replica runs without gtid_strict_mode, so
 * replication overtakes the local transaction, and the binary log has that number twice, with different server IDs. If
 * the local transaction is a maintenance statement (maintenance.h), it is left out of all comparisons. */
#pragma once

#include "database/mysql_family/family.h"

/* Loads and saves the record, and notes the server's ID. Called at the end of each inspection. */
void maria_local_gtids_update(struct data_context *d);
/* Returns true and sets `ret_own` if `history` has a transaction that the history `primary` lacks, and that was written
 * with a server ID of this replica. */
bool maria_local_gtids_find_own(const char *history, const char *primary, struct gtid *ret_own);

/* Takes one step toward examining `g` and the earlier transactions of its domain and server ID that the last primary
 * lacks. Returns DATA_STEP_DONE and records them if all are maintenance statements, and DATA_STEP_FAILED otherwise. */
enum data_step_result maria_local_gtids_examine(struct data_context *d, struct gtid g);
/* Lets later examinations skip the log up to `compared_log_end`. Call this after a successful comparison. */
void maria_local_gtids_set_checkpoint(struct maria_engine *m);

/* Returns the history as it would be without the recorded statements. The caller must free it. */
char *maria_local_gtids_strip_history(const char *history);
/* Likewise for a position in that history. Statements that the history `kept` has stay; it may be NULL. Returns
 * true if the position has changed. */
bool maria_local_gtids_strip_position(struct gtid_set *position, const char *history, const char *kept);
