/* The systemd unit that ran the database server before haven did. The server gets the unit's environment and
 * resource limits, and waits for its mounts. Without systemd or such a unit, there is nothing to apply. */
#pragma once

#include "resource/database/protocol.h"

/* Reads the unit for the first time. Must be called before root privileges are dropped, because only root can
 * raise hard limits and read every environment file. */
void data_unit_open(const char *engine, const struct data_settings *s);
/* Creates the unit's missing directories in /run for the server's user. Requires root. */
void data_unit_create_runtime_directories(uid_t uid, gid_t gid);
/* Reads the unit again, before the server starts. Returns what cannot be applied, or NULL. */
const char *data_unit_refresh(void);

/* Continues as if there were no unit. */
void data_unit_forget(void);

/* Returns the value of a variable of the unit, or NULL. */
const char *data_unit_getenv(const char *name);
/* Returns the paths of RequiresMountsFor=, separated by spaces. */
const char *data_unit_required_paths(void);
/* Gives the calling process the unit's environment and limits. */
void data_unit_apply(void);

/* For `haven check`: prints a line for each of the administrator's changes to the unit that haven ignores. */
void data_unit_print_differences(void);
