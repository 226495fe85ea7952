/* The part of haven-standalone that runs as the server's user, because that user can write every file that it reads. */
#pragma once

#include "database/persistent_state.h"

/* The findings about a database. They are passed to root as an exit status. */
enum standalone_flag {
        STANDALONE_MANAGED = 1 << 0,  /* The data is, or might be, one of several copies. */
        STANDALONE_WRITABLE = 1 << 1, /* No other copy can become the primary's. */
        STANDALONE_CRASHED = 1 << 2,  /* MariaDB needs haven's binary log to recover its last commits. */
        STANDALONE_BLOCKED = 1 << 3,  /* The user's options would keep MariaDB or MySQL from committing. */
        STANDALONE_STANDBY = 1 << 4,  /* PostgreSQL has standby.signal. */
        STANDALONE_MYSQL_FAMILY = 1 << 5,
        STANDALONE_EXAMINED = 1 << 6, /* Distinguishes the findings from the status of an error. */
};

/* Reads the state file, and sets `ret_settings->data`, which stays "" if it is unknown. Changes nothing.
 * `sole_copy` is NULL, or the data directory if the caller knows that no other copy counts. */
unsigned standalone_examine(const char *state_file, const char *sole_copy,
                            struct data_settings *ret_settings);

/* Prepares the data of a stopped PostgreSQL for a start without haven, and returns the findings that then hold. `has_drop_in`
 * proves that the server is still under haven's control. */
unsigned standalone_convert_postgresql(const struct data_settings *s, unsigned findings, bool has_drop_in);
