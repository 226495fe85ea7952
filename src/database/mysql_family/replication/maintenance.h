/* Determines whether transactions of the local binary log are only maintenance statements
 * (binlog_is_maintenance_statement()). A replica logs such a statement under a GTID that the primary lacks, but its data
 * still equals the primary's. */
#pragma once

#include "database/mysql_family/family.h"

/* Selects the transactions in question. GTIDs are text in the server's syntax. */
struct maria_log_filter {
        /* Returns true if the GTID or the list includes a wanted transaction, or cannot be parsed. */
        bool (*includes_wanted)(void *context, const char *gtids);
        /* Is called for each wanted maintenance statement, in the order of the log. Returns true for the last one. */
        bool (*accept)(void *context, const char *gtid);
        void *context;
};

/* Takes one step of the search whose state is in maria_engine.search. Returns DATA_STEP_DONE once the filter has
 * accepted its last transaction, and DATA_STEP_FAILED if a wanted transaction is of another kind or is not found. */
enum data_step_result maria_search_maintenance(struct data_context *d, const struct maria_log_filter *filter);
