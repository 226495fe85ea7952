/* Writes the state file in a worker thread (base/child/worker.h). All functions are called from the event
 * loop. */
#pragma once

#include "state/state_file.h"

#include <stdbool.h>
#include <uv.h>

struct state_writer;

/* Called in the event loop with 0 when the state is on disk, or with a negative errno if it could not be
 * written. */
typedef void state_writer_done_fn(void *user, int error);

/* Creates a writer that saves the state file in `dir`. The string is not copied, and must outlive the writer.
 * Returns 0 or a negative errno. */
int state_writer_new(uv_loop_t *loop, const char *dir, state_writer_done_fn *on_done, void *user,
                     struct state_writer **ret_writer);
/* Waits for the write in progress, and frees the writer, which may be NULL. */
void state_writer_free(struct state_writer *w);

/* Copies `state` and starts to write it. Returns false if a write is already in progress; the caller should
 * retry after `on_done`. */
bool state_writer_write(struct state_writer *w, const struct persistent_state *state);
