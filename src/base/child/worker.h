/* A worker thread that runs one fixed function on request, so that a slow disk cannot block the event loop
 * and delay heartbeats.
 *
 * Each worker is a dedicated thread that receives requests and reports completion through eventfds. libuv's
 * thread pool is not used because it can cause a priority inversion. While a pool thread is waking up the
 * event loop, the loop busy-waits for that thread to finish setting a flag. haven-core's loop has real-time
 * priority, so it could preempt the pool thread on the same CPU. The loop would then busy-wait for a second,
 * until the kernel throttles it.
 *
 * The data that the work function uses belongs to the worker thread while worker_is_busy() is true, and to
 * the event loop otherwise. Call all functions of this module from the event loop. */
#pragma once

#include <uv.h>

struct worker_thread;

struct worker_setup {
        uv_loop_t *loop;
        int policy, priority; /* For sched_setscheduler(2); applied if permitted. */
        void (*work)(void *user);
        /* Called in the event loop after `work` has returned; may request another run. */
        void (*on_done)(void *user);
        void *user;
};

/* Starts the worker thread. Returns 0 or a negative errno. */
[[nodiscard]] int worker_new(const struct worker_setup *setup, struct worker_thread **ret_worker);
/* Waits for the work in progress, terminates the thread and frees `worker`, which may be NULL. The event loop must
 * run once more to release a handle. Returns false if a request was outstanding; that request might not have
 * been carried out. */
bool worker_free(struct worker_thread *worker);
/* Abandons the worker without waiting, because the work in progress might hang. `on_done` is not called
 * again. As soon as the thread no longer uses the `user` pointer of the setup, `release` is called with that
 * pointer in the event loop. */
void worker_abandon(struct worker_thread *worker, void (*release)(void *user));

bool worker_is_busy(const struct worker_thread *worker);
/* Requests one run of the work function. Must not be called while worker_is_busy() is true. */
void worker_request_run(struct worker_thread *worker);
