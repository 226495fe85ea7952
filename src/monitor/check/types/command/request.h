/* Builds the request that haven-checker sends to haven-commands (runner/command_host.h): the program, its
 * arguments and its environment. */
#pragma once

#include "config/check.h"
#include "monitor/check/runner/command_host.h"
#include "monitor/check/types/command/history.h"

struct command_request_buffer {
        struct command_request header; /* `header` and `bytes` are sent as one block. */
        char bytes[COMMAND_REQUEST_MAX - sizeof(struct command_request)];
        size_t used; /* Bytes used. Exceeds the size of `bytes` if the strings did not fit. */
};

/* Builds the request that asks haven-commands to run the program for `check`. `directory` is where the helper
 * programs are installed: haven-look for local checks, and haven-look-TYPE for databases. `history` may be
 * NULL unless the check is a mon-style command. */
void command_build_request(const struct config_check *check, const struct command_history *history,
                           const char *directory, struct command_request_buffer *ret_request);
/* Writes the connection settings of a database check, including the password, to `ret_request->bytes`. The
 * helper program that runs the check first makes its memory unreadable to other processes, and then reads the
 * settings from its standard input. */
void command_build_sql_settings(const struct config_check *check, struct command_request_buffer *ret_request);
/* Returns the size of the request. A size above COMMAND_REQUEST_MAX means that the request is too long. */
size_t command_request_size(const struct command_request_buffer *request);
