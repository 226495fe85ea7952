/* The previous results of mon-style command checks. haven-checker passes them to the command in environment
 * variables such as MON_LAST_SUMMARY. */
#pragma once

#include "config/check.h"

struct command_history; /* The history of all such checks. */

int command_history_new(struct command_history **ret_history);
void command_history_free(struct command_history *history);

/* Records a result. `summary` is the first line, and `output` is the whole output or NULL. If allocation
 * fails, the result is not recorded. */
void command_history_add(struct command_history *history, const struct config_check *check, bool good,
                         const char *summary, const char *output);
/* Returns the i-th environment variable for the check as "NAME=VALUE", or NULL after the last. The string is
 * valid until the next call. */
const char *command_history_env_var(const struct command_history *history, const struct config_check *check,
                                    size_t i);
void command_history_remove(struct command_history *history, const struct config_check *check);
