/* exchange_guard.h - keeps a repair on the primary from replacing a file that an application has begun to change (M27).
 *
 * No system call replaces a file on condition that it is unchanged. The old file is therefore examined after the exchange, when no
 * application can find it any more, and the exchange is undone if necessary. */
#pragma once

#include "mirror/copy.h"

/* `name` in `dir` has just been exchanged with `old` in `at`. 0: `c->expected` is NULL, or the old file is as it describes. Otherwise
 * a negative errno, which is -ESTALE if the exchange was undone. The caller quarantines `old` in any case. */
int exchange_confirm(const struct copy *c, int at, const char *old, int dir, const char *name);
