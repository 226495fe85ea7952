/* Prevents a repair on the primary from replacing a file that an application has begun to change (M27).
 *
 * No system call replaces a file only if it is unchanged. The old file is therefore examined after the
 * exchange, when no application can open it any more, and the exchange is undone if necessary. */
#pragma once

#include "mirror/copy.h"

/* Checks the old file after `name` in `dir` has been exchanged with `old` in `at`. Returns 0 if `c->expected`
 * is NULL or matches the old file. Otherwise returns -ESTALE if the exchange was undone, or another negative
 * errno. The caller quarantines `old` in every case. */
int exchange_confirm(const struct copy *c, int at, const char *old, int dir, const char *name);
