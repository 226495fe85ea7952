/* Keeps a file up to date with data in memory. The file is written in a worker thread (base/child/worker.h),
 * so that a slow disk delays no heartbeat. All functions and the callback run in the event loop. */
#pragma once

#include <stddef.h>
#include <stdint.h>
#include <uv.h>

struct file_saver;

/* Callback that produces the contents of the file. It stores a buffer from malloc() in *ret_bytes, which the
 * file_saver frees, and its size in *ret_n. Returns 0 or a negative errno. */
typedef int file_saver_encode_fn(void *user, uint8_t **ret_bytes, size_t *ret_n);
/* Creates a file_saver, which rewrites `path` in a worker thread after each file_saver_mark_dirty(). The
 * callback `bytes` supplies the contents. Returns 0 or a negative errno. */
int file_saver_new(uv_loop_t *loop, const char *path, file_saver_encode_fn *bytes, void *user,
                   struct file_saver **ret_saver);
/* Reports that the data has changed. The file is written immediately, or after the write that is in
 * progress. */
void file_saver_mark_dirty(struct file_saver *saver);
/* Waits for the write in progress, writes any later changes synchronously, and frees the file_saver. The
 * event loop must run once more afterwards. */
void file_saver_free(struct file_saver *saver);
