/* Stores the previous results of command checks that use the calling convention of the monitoring daemon
 * `mon`. haven-checker passes the results to the command in environment variables such as
 * MON_LAST_SUMMARY. */
#pragma once

#include "config/check.h"

struct command_history; /* The previous results of all mon-style command checks. */

int command_history_new(struct command_history **ret_history);
void command_history_free(struct command_history *history);

/* Records the latest result of `check`. `summary` is the first line of the command's output, and `output` is
 * the whole output or NULL. If allocation fails, the result is not recorded. */
void command_history_add(struct command_history *history, const struct config_check *check, bool good,
                         const char *summary, const char *output);
/* Returns the i-th of the MON_* environment variables that describe the check's previous results, as
 * "NAME=VALUE". Returns NULL if `i` is past the last variable. The string is valid until the next call. */
const char *command_history_env_var(const struct command_history *history, const struct config_check *check,
                                    size_t i);
void command_history_remove(struct command_history *history, const struct config_check *check);
