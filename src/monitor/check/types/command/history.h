/* The previous results of mon-style command checks. haven-checker passes them to the command in environment
 * variables such as MON_LAST_SUMMARY. */
#pragma once

#include "config/check.h"

struct command_past; /* The history of all such checks. */

int command_past_new(struct command_past **ret_past);
void command_past_free(struct command_past *past);

/* Records a result. `summary` is the first line, and `output` is the whole output or NULL. If allocation
 * fails, the result is not recorded. */
void command_past_add(struct command_past *past, const struct config_check *check, bool good,
                      const char *summary, const char *output);
/* Returns the i-th environment variable for the check as "NAME=VALUE", or NULL after the last. The string is
 * valid until the next call. */
const char *command_past_setting(const struct command_past *past, const struct config_check *check, size_t i);
void command_past_forget(struct command_past *past, const struct config_check *check);
