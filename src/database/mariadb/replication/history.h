/* Verifies that a replica's GTID history is contained in the primary's. A replica that has a transaction of
 * its own may lack an acknowledged row, so it must not be promoted (replication rule K7). */
#pragma once

#include "database/mysql_family/family.h"

/* Stores the local server's gtid_binlog_state. Called in each inspection, after `binlog_pos` is set. */
void maria_history_observe(struct data_context *d, const char *history);
/* Invalidates the data and sets `clone_reason` if a client has replayed a binary log on this replica. Called in each
 * inspection of a read-only server, after `slave` is set. */
void maria_history_detect_replay(struct data_context *d);
/* Remembers the local history for maria_history_compare(). Call this before the primary is asked for its
 * history. The primary's history is then the later one, so a replica never appears to be ahead. */
void maria_history_begin_comparison(struct data_context *d);
/* Reads `binlog_pos`, `slave_pos` and the history again, because the SQL thread or a client may have advanced them since
 * maria_inspect(). Returns false and sets `sql_error` on failure. */
bool maria_history_refresh(struct maria_engine *m);
/* Compares the remembered history with the response in `primary` of struct maria_engine. If the primary lacks
 * a transaction other than a maintenance statement, invalidates the local data and sets `clone_reason`. */
void maria_history_compare(struct data_context *d);
/* Advances gtid_slave_pos over the transactions that appear only in the local binary log, such as those that
 * the server wrote as the primary. Replication must be stopped. Returns DATA_STEP_PENDING while a transaction
 * of unknown origin has yet to be compared with the primary's history, and DATA_STEP_FAILED with `sql_error`
 * set. */
enum data_step_result maria_history_advance_slave_position(struct data_context *d);
/* Takes one step toward moving gtid_slave_pos back over maintenance statements that the primary lacks, such as one that
 * followed this server's demotion. Returns false once a comparison has shown that there are none. */
bool maria_history_rewind_slave_position(struct data_context *d);
/* Returns DATA_STEP_DONE if the relay log's transaction `next` may be applied although its sequence number is taken,
 * DATA_STEP_PENDING if that is not known yet, and DATA_STEP_FAILED if gtid_strict_mode should stay on. */
enum data_step_result maria_history_permit_overtaking(struct data_context *d, struct gtid next);
/* The comparison before a promotion, when the former primary can no longer be asked: no client may have changed the data
 * before this node was chosen. Later writes are the primary's. The relay log must be applied, and replication stopped.
 * Returns DATA_STEP_DONE if the promotion may proceed. Otherwise sets the status text. */
enum data_step_result maria_history_verify_for_promotion(struct data_context *d);
