/* Reads the binary log and relay log files of a MariaDB server directly. Unless stated otherwise, the
 * functions return 0 or a negative errno; -EBADMSG means that a file is encrypted or is not a binary log. */
#pragma once

#include "resource/database/mariadb/replication/gtid.h"

#include <sys/types.h>

#define BINLOG_PATH 1024

/* Finds the newest log file in the index file `index`. `base` is the path of the log files without the
 * suffix, such as ".000001". */
int binlog_newest(const char *index, const char *base, char ret_path[static BINLOG_PATH]);

struct binlog_end {
        bool unclean; /* The file is not marked as closed cleanly. */
        struct gtid_set end;
};

/* Reads the GTID position at the end of a log file. */
int binlog_read_end(const char *path, struct binlog_end *ret_end);

/* Describes the transactions in a log file that another server does not have. */
struct binlog_surplus {
        off_t header;      /* Size of the file header, which is needed to read the events. */
        off_t from;        /* Offset of the first such transaction; 0 if the file has none. */
        bool earlier;      /* Earlier files also have such transactions. */
        bool changes_data; /* The transactions include more than FLUSH, ANALYZE and OPTIMIZE statements. */
};

/* Finds the transactions that another server does not have. `history` is the other server's
 * gtid_binlog_state. */
int binlog_find_surplus(const char *path, const char *history, struct binlog_surplus *ret_surplus);
/* Saves the transactions that binlog_find_surplus() has found. Copies the header of the log file `path` and
 * everything from `surplus->from` on to the new file `to`, and syncs that file. */
int binlog_save_surplus(const char *path, const struct binlog_surplus *surplus, const char *to);

/* Returns true if the file has no complete event at `offset`, because the file ends there or inside that
 * event. With `skip`, tests the event after the one at `offset` instead. Returns false if the file cannot be
 * read. */
bool binlog_ends_at(const char *path, off_t offset, bool skip);
