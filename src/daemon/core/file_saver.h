/* Keeps a file up to date with data in memory. The file is written in a worker thread (base/child/worker.h), so
 * that a slow disk delays no heartbeat. All functions and the callback run in the event loop. */
#pragma once

#include <stddef.h>
#include <stdint.h>
#include <uv.h>

struct keeper;

/* Callback that produces the contents of the file. It stores a buffer from malloc() in *ret_bytes, which the
 * keeper frees, and its size in *ret_n. Returns 0 or a negative errno. */
typedef int keeper_bytes_fn(void *user, uint8_t **ret_bytes, size_t *ret_n);
/* Creates a keeper for the file. Returns 0 or a negative errno. */
int keeper_new(uv_loop_t *loop, const char *path, keeper_bytes_fn *bytes, void *user,
               struct keeper **ret_keeper);
/* Reports that the data has changed. The file is written immediately, or after the write that is in
 * progress. */
void keeper_changed(struct keeper *k);
/* Waits for the write in progress, writes any later changes synchronously, and frees the keeper. The event
 * loop must run once more afterwards. */
void keeper_free(struct keeper *k);
