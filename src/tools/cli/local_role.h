/* Helpers for the commands that ask libhaven whether a group runs on this node, such as `haven active` and
 * `haven run`. Defined in commands/active.c. */
#pragma once

#include "haven.h"
#include "tools/cli/cli.h"

/* Derives havend's run directory from the path of its control socket. If the path is too long, prints an
 * error and returns false. */
bool cli_get_run_dir(const char *socket, char *directory, size_t size);
/* Prints a message for those errors of haven_role() that the user can fix. An unknown group name is always
 * reported. The error that havend is not running is reported only on a terminal. Prints nothing if `error` is
 * 0. */
void cli_report_role_error(const char *directory, const char *group, int error);
