/* Wrappers for libuv timers and poll handles that can be freed at any time, even from their own callback.
 *
 * libuv closes a handle only in a later iteration of the event loop. The wrappers stay on the heap until
 * then, so that their owner need not wait. After the last one has been freed, the loop must run once more to
 * release the memory. Call these functions only on the thread that runs the loop. Only programs that call
 * them need to link libuv. */
#pragma once

#include "base/instant.h"

#include <uv.h>

/* A callback for uv_close() that frees a handle with its own heap allocation, one that is not embedded in a
 * struct. */
void loop_free_handle(uv_handle_t *handle);
/* A callback for uv_close() that frees `handle->data`, the struct in which the handle is embedded. */
void loop_free_handle_data(uv_handle_t *handle);

struct loop_timer;
typedef void loop_timer_fn(void *user);

/* Creates a timer that is not set yet. Returns NULL if memory runs out. */
struct loop_timer *loop_timer_new(uv_loop_t *loop, loop_timer_fn *on_time, void *user);
/* Makes the timer fire once after the delay `in`, replacing any earlier setting. */
void loop_timer_set(struct loop_timer *t, span in);
/* Makes the timer fire in a later iteration of the event loop, at most a millisecond from now. Use this
 * function to continue long work without blocking the loop.
 *
 * Unlike loop_timer_set(), this function does not update the loop's cached time. libuv keeps running timers,
 * without polling for I/O, for as long as one of them is due according to that cached time. If the time were
 * updated, timers that reschedule themselves and together take longer than a millisecond would keep the
 * iteration from ever ending. */
void loop_timer_set_soon(struct loop_timer *t);
/* Makes the timer fire after `delay`, and then every `interval` unless that is zero. As in uv_timer_start(),
 * the delay counts from the loop's cached time, which is not updated. */
void loop_timer_start(struct loop_timer *t, span delay, span interval);
void loop_timer_cancel(struct loop_timer *t);
void loop_timer_free(struct loop_timer *t);

struct loop_watch;
/* `events` is a mask such as UV_READABLE. After an error on the descriptor, it is UV_READABLE |
 * UV_WRITABLE. */
typedef void loop_watch_fn(void *user, int events);

/* Polls `fd`. The caller keeps ownership of the descriptor, and must keep it open until loop_watch_free().
 * Returns NULL on failure. */
struct loop_watch *loop_watch_new(uv_loop_t *loop, int fd, int events, loop_watch_fn *on_event, void *user);
void loop_watch_set_events(struct loop_watch *w, int events);
void loop_watch_free(struct loop_watch *w);
