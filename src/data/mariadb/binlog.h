/* binlog.h - reads a server's binary log and relay log files directly. Unless stated otherwise, the functions
 * return 0 or a negative errno; -EBADMSG means that a file is encrypted or is not a binary log. */
#pragma once

#include "data/mariadb/gtid.h"

#include <sys/types.h>

#define BINLOG_PATH 1024

/* Finds the newest file of the log. `base` is the path of its files without ".000001". */
int binlog_newest(const char *index, const char *base, char ret_path[static BINLOG_PATH]);

struct binlog_end {
        bool unclean; /* the server did not close the file, or the file does not show that it did */
        struct gtid_set end;
};

int binlog_read_end(const char *path, struct binlog_end *ret_end);

/* The transactions in a file that another server does not have. */
struct binlog_surplus {
        off_t header;      /* size of the file header, without which the events cannot be read */
        off_t from;        /* offset of the first of these transactions; 0: the file has none */
        bool earlier;      /* earlier files have such transactions, too */
        bool changes_data; /* they include more than FLUSH, ANALYZE and OPTIMIZE statements */
};

/* `history` is the other server's gtid_binlog_state. */
int binlog_find_surplus(const char *path, const char *history, struct binlog_surplus *ret_surplus);
/* Writes the header and everything from `surplus->from` on to the new file `to`, and syncs that file. */
int binlog_save_surplus(const char *path, const struct binlog_surplus *surplus, const char *to);

/* Whether the file ends at `offset` or inside the event that begins there. With `skip`, that applies to the
 * next event instead. False if the file cannot be read. */
bool binlog_ends_at(const char *path, off_t offset, bool skip);
