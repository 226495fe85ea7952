/* Stores the previous results of command checks that use the calling convention of the monitoring daemon
 * `mon`. haven-checker passes the results to the command in environment variables such as
 * MON_LAST_SUMMARY. */
#pragma once

#include "monitor/check/probe.h"

struct command_history; /* The previous results of all mon-style command checks. */

/* These three functions are callbacks of struct probe_ops. `shared` is the struct command_history. */
int command_history_new(const struct probe_context *context, void **ret_shared);
void command_history_free(void *shared);
void command_history_remove(void *shared, const struct config_check *check);

/* Records the latest result of `check`. `summary` is the first line of the command's output, and `output` is
 * the whole output or NULL. If allocation fails, the result is not recorded. */
void command_history_add(struct command_history *history, const struct config_check *check, bool good,
                         const char *summary, const char *output);
/* Returns the i-th of the MON_* environment variables that describe the check's previous results, as
 * "NAME=VALUE". Returns NULL if `i` is past the last variable. The string is valid until the next call. */
const char *command_history_env_var(const struct command_history *history, const struct config_check *check,
                                    size_t i);
