/* Reads a binary log file of MySQL directly. */
#pragma once

#include "database/mysql/gtid.h"
#include "database/mysql_family/replication/binlog.h"

/* Finds the transactions of the file `path` that are not in `primary`. Sets `header_size` and `first_offset` of
 * *ret_surplus, and adds to *found the number of those transactions that are in `wanted`. Transactions with a tagged
 * GTID are not recognized. Returns 0 or a negative errno; -EBADMSG means that the file is encrypted or damaged. */
[[nodiscard]] int mysqld_binlog_find_divergence(const char *path, const struct mysqld_gtids *primary,
                                                const struct mysqld_gtids *wanted,
                                                struct binlog_divergence *ret_surplus, uint64_t *found);
