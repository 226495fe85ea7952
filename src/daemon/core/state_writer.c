/* The worker thread with which haven-core writes its state file. */
#include "daemon/core/state_writer.h"

#include "base/child/worker.h"
#include "state/supervisor_ipc.h"

#include <errno.h>
#include <sched.h>
#include <stdlib.h>

struct state_writer {
        const char *dir;
        state_writer_done_fn *on_done;
        void *user;
        struct worker_thread *worker;
        /* The following fields belong to the worker thread while it is busy. */
        struct persistent_state state;
        int error;
};

static void save_in_worker(void *user)
{
        struct state_writer *w = user;

        w->error = state_save(w->dir, &w->state);
}

static void on_saved(void *user)
{
        struct state_writer *w = user;

        w->on_done(w->user, w->error);
}

int state_writer_new(uv_loop_t *loop, const char *dir, state_writer_done_fn *on_done, void *user,
                     struct state_writer **ret_writer)
{
        struct state_writer *w = calloc(1, sizeof(*w));
        int error;

        if (!w)
                return -ENOMEM;
        *w = (struct state_writer){.dir = dir, .on_done = on_done, .user = user};
        /* Use real-time priority if permitted. In a leader election, this node sends its vote only after the
         * state file has been written, so the write must not wait for a CPU on a busy machine. */
        error = worker_new(&(struct worker_setup){.loop = loop,
                                                  .policy = SCHED_RR,
                                                  .priority = PRIORITY_CORE - 1,
                                                  .work = save_in_worker,
                                                  .on_done = on_saved,
                                                  .user = w},
                           &w->worker);
        if (error) {
                free(w);
                return error;
        }
        *ret_writer = w;
        return 0;
}

void state_writer_free(struct state_writer *w)
{
        if (!w)
                return;
        worker_free(w->worker);
        free(w);
}

bool state_writer_write(struct state_writer *w, const struct persistent_state *state)
{
        if (worker_is_busy(w->worker))
                return false;
        w->state = *state;
        worker_request_run(w->worker);
        return true;
}
