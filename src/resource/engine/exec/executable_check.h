/* Checks whether a program exists and is executable. The check runs in a worker thread, because the program
 * might be on the group's own disk, which can hang. */
#pragma once

#include "base/instant.h"

#include <uv.h>

/* A program that was found this recently is not checked again before its start. */
#define FIND_FRESH span_s(2)

struct find;

/* Called once, in the event loop. `error` is 0, or the negative errno from access(2). */
typedef void find_done_fn(void *user, int error);

/* Starts the check. Returns 0 or a negative errno. */
int find_program(uv_loop_t *loop, const char *path, find_done_fn *on_done, void *user,
                 struct find **ret_find);
/* Cancels the check without waiting. Must not be called during or after `on_done`, because a finished check
 * frees itself. */
void find_free(struct find *f);
