/* Writes the state file in a worker thread (base/child/worker.h). All functions are called from the event loop. */
#pragma once

#include "state/state_file.h"

#include <stdbool.h>
#include <uv.h>

struct writer;

/* Called in the event loop with 0 when the state is on disk, or with a negative errno if it could not be
 * written. */
typedef void writer_done_fn(void *user, int error);

/* Creates a writer. `dir` must outlive it. Returns 0 or a negative errno. */
int writer_new(uv_loop_t *loop, const char *dir, writer_done_fn *on_done, void *user,
               struct writer **ret_writer);
/* Waits for the write in progress, and frees the writer, which may be NULL. */
void writer_free(struct writer *w);

/* Copies `state` and starts to write it. Returns false if a write is already in progress; the caller should
 * retry after `on_done`. */
bool writer_write(struct writer *w, const struct state *state);
