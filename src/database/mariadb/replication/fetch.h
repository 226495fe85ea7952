/* Before a promotion, fetches the transactions that another replica has received from the failed primary and
 * this node has not. No client has seen them commit, but that replica would otherwise need a full copy. */
#pragma once

#include "database/mysql_family/family.h"

/* Returns the replicas whose position is still awaited, as a node mask. Called in each inspection. */
uint64_t maria_fetch_update_survivors(struct data_context *d);
/* Stores the gtid_binlog_pos and gtid_slave_pos with which one of these replicas has responded. */
void maria_fetch_store_position(struct data_context *d, uint8_t node, const char *written,
                                const char *applied);
/* Starts to fetch. Call this when the relay log has been applied. Returns false if nothing is left to do; a
 * failure only skips the fetch. */
bool maria_fetch_begin(struct data_context *d);
/* Returns true while the transactions are being received. The caller then applies the relay log as usual. */
bool maria_fetch_is_receiving(struct data_context *d);
