/* A worker thread that runs one fixed function on request, so that a slow disk cannot block the event loop
 * and delay heartbeats.
 *
 * Each worker is a dedicated thread that receives requests and reports completion through eventfds. libuv's
 * thread pool is not used because it can cause a priority inversion. While a pool thread is waking up the
 * event loop, the loop busy-waits for that thread to finish setting a flag. haven-core's loop has real-time
 * priority, so it could preempt the pool thread on the same CPU. The loop would then busy-wait for a second,
 * until the kernel throttles it.
 *
 * The data that the work function uses belongs to the worker thread while beside_busy() is true, and to the
 * event loop otherwise. Call all functions of this module from the event loop. */
#pragma once

#include <stdbool.h>
#include <uv.h>

struct beside;

struct beside_setup {
        uv_loop_t *loop;
        int policy, priority; /* For sched_setscheduler(2); applied if permitted. */
        void (*work)(void *user);
        /* Called in the event loop after `work` has returned; may request another run. */
        void (*on_done)(void *user);
        void *user;
};

/* Starts the worker thread. Returns 0 or a negative errno. */
int beside_new(const struct beside_setup *setup, struct beside **ret_beside);
/* Waits for the work in progress, terminates the thread and frees `b`, which may be NULL. The event loop must
 * run once more to release a handle. Returns false if a request was outstanding; that request might not have
 * been carried out. */
bool beside_free(struct beside *b);
/* Abandons the worker without waiting, because the work in progress might hang. `on_done` is not called
 * again. As soon as the thread no longer uses the `user` pointer of the setup, `release` is called with that
 * pointer in the event loop. */
void beside_leave(struct beside *b, void (*release)(void *user));

bool beside_busy(const struct beside *b);
/* Requests one run of the work function. Must not be called while beside_busy() is true. */
void beside_ask(struct beside *b);
