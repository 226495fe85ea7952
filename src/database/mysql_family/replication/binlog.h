/* Reads the binary log and relay log files of a MariaDB server directly. Unless stated otherwise, the
 * functions return 0 or a negative errno; -EBADMSG means that a file is encrypted or is not a binary log. */
#pragma once

#include "database/mysql_family/replication/gtid.h"

#include <sys/types.h>

#define BINLOG_PATH_SIZE 1024

/* Finds the newest log file in the index file `index`. `base` is the path of the log files without the
 * suffix, such as ".000001". */
int binlog_find_newest(const char *index, const char *base, char ret_path[static BINLOG_PATH_SIZE]);

/* Returns true for a maintenance statement: FLUSH, or ANALYZE or OPTIMIZE of tables or partitions. The server logs
 * these, although they change no data. `text` may begin with "use DATABASE;", as in SHOW BINLOG EVENTS. */
bool binlog_is_maintenance_statement(const char *text);

struct binlog_end_state {
        bool unclean; /* The file is not marked as closed cleanly. */
        struct gtid_set position;
};

/* Reads the GTID position at the end of a log file. */
int binlog_read_end_state(const char *path, struct binlog_end_state *ret_end);

/* Describes the transactions in a log file that another server does not have. */
struct binlog_divergence {
        off_t header_size; /* Size of the file header, which is needed to read the events. */
        /* Offset of the first transaction that the other server lacks; 0 if the file has none. */
        off_t first_offset;
        bool in_earlier_files; /* The other server also lacks transactions from earlier log files. */
        /* The transactions that the other server lacks include more than maintenance statements. */
        bool changes_data;
};

/* Finds the transactions that another server does not have. `history` is the other server's
 * gtid_binlog_state. */
int binlog_find_divergence(const char *path, const char *history, struct binlog_divergence *ret_surplus);
/* Saves the transactions that binlog_find_divergence() has found. Copies the header of the log file `path`
 * and everything from `surplus->first_offset` on to the new file `to`, and syncs that file. */
int binlog_save_diverged_events(const char *path, const struct binlog_divergence *surplus, const char *to);

/* Returns true if the file has no complete event at `offset`, because the file ends there or inside that
 * event. With `skip`, tests the event after the one at `offset` instead. Returns false if the file cannot be
 * read. */
bool binlog_ends_at(const char *path, off_t offset, bool skip);
