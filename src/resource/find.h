/* find.h - whether a program is there and may be run, asked beside the loop: it may lie on the group's own disk, which may
 * hang. */
#pragma once

#include "base/instant.h"

#include <uv.h>

/* One that was there so shortly before its start is not looked for again. */
#define FIND_FRESH span_s(2)

struct find;

/* `error`: 0, or what access(2) says, negative. Once. */
typedef void find_done_fn(void *user, int error);

/* 0 or a negative errno. */
int find_program(uv_loop_t *loop, const char *path, find_done_fn *on_done, void *user,
                 struct find **ret_find);
/* Waits for nothing; never from inside on_done(), which ends it by itself. */
void find_free(struct find *f);
