/* Builds the request that haven-checker sends to haven-commands (runner/command_host.h): the program, its
 * arguments and its environment. */
#pragma once

#include "config/check.h"
#include "monitor/check/runner/command_host.h"
#include "monitor/check/types/command/history.h"

struct command_buffer {
        struct command_request header; /* `header` and `bytes` are sent as one block. */
        char bytes[COMMAND_REQUEST_MAX - sizeof(struct command_request)];
        size_t used; /* Bytes used. Exceeds the size of `bytes` if the strings did not fit. */
};

/* Builds the request for `check`. `directory` contains haven-look and the database helpers. `history` may be
 * NULL unless the check uses the mon style. */
void command_build_request(const struct config_check *check, const struct command_history *history,
                           const char *directory, struct command_buffer *ret_words);
/* Builds the settings for a database helper in `ret_words->bytes`. The helper reads them from its standard
 * input, after it has made its memory unreadable to other processes. */
void command_build_sql_settings(const struct config_check *check, struct command_buffer *ret_words);
/* Returns the size of the request. A size above COMMAND_REQUEST_MAX means that the request is too long. */
size_t command_request_size(const struct command_buffer *w);
