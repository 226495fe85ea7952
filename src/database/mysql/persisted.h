/* The values that SET PERSIST has stored in a MySQL data directory. They override the server's command line. */
#pragma once

#include <stddef.h>

struct mysqld_persisted {
        char overriding[400]; /* The variables that would override one of the options, separated by commas. */
        bool disables_events; /* event_scheduler is persisted as OFF. That does not count as overriding. */
};

/* Compares the file `path` with the NULL-terminated arguments `options`. With `remove`, deletes the overriding
 * variables from the file. A missing file has none. Returns 0 or a negative errno. */
[[nodiscard]] int mysqld_persisted_examine(const char *path, char *const options[], bool remove,
                                           struct mysqld_persisted *ret_found);
