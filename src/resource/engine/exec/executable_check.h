/* Checks whether a program exists and is executable. The check runs in a worker thread, because the program
 * might be on the group's own disk, which can hang. */
#pragma once

#include "base/instant.h"

#include <uv.h>

/* How long a successful check remains valid. Within this time, the program is started without checking again
 * that it is executable. */
#define EXECUTABLE_CHECK_TTL span_s(2)

struct executable_check;

/* Called once, in the event loop. `error` is 0, or the negative errno from access(2). */
typedef void executable_check_fn(void *user, int error);

/* Starts the check. Returns 0 or a negative errno. */
[[nodiscard]] int executable_check_start(uv_loop_t *loop, const char *path, executable_check_fn *on_done,
                                         void *user, struct executable_check **ret_check);
/* Cancels the check without waiting. Must not be called during or after `on_done`, because a finished check
 * frees itself. */
void executable_check_cancel(struct executable_check *check);
