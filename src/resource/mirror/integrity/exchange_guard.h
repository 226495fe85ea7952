/* Prevents a repair on the primary from replacing a file that an application has begun to change (mirror rule
 * M27).
 *
 * No system call replaces a file only if it is unchanged. The old file is therefore examined after the
 * exchange, when no application can open it any more, and the exchange is undone if necessary. */
#pragma once

#include "resource/mirror/apply/apply.h"

/* Checks that the file that a repair has just replaced was unchanged. The replacement is now `name` in the
 * directory `dir`, and the replaced file is `old` in the directory `at`. Returns 0 if the replaced file
 * matches `c->expected`, or if that is NULL. Otherwise exchanges the two files back and returns -ESTALE, or
 * another negative errno if that fails. During a repair, the caller quarantines the file that is then named
 * `old`, whatever the result. */
int exchange_guard_verify(const struct applier *c, int at, const char *old, int dir, const char *name);
