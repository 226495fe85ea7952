/* Splits a command string into arguments with shell-like quoting, and joins arguments into a string again.
 *
 * Spaces separate arguments. Single and double quotes keep text together, and a backslash escapes the next
 * character. Commands are not run by a shell, so syntax that needs one (variables, pipes, redirections) is
 * rejected instead of being passed on literally. */
#pragma once

#include <stddef.h>

/* Returns a NULL-terminated argument list, which the caller frees with argv_free(). The first argument
 * must be an absolute path. On error, returns NULL and writes the reason to `why`. */
char **argv_split(const char *text, char *why, size_t why_size);
/* Frees any NULL-terminated list of allocated strings. Accepts NULL. */
void argv_free(char **argv);
/* Returns a string that argv_split() splits into `argv`. The caller frees it. */
char *argv_join(char *const *argv);
