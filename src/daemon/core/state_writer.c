/* The worker thread with which haven-core writes its state file. */
#include "daemon/core/state_writer.h"

#include "base/child/worker.h"
#include "state/supervisor_ipc.h"

#include <errno.h>
#include <sched.h>
#include <stdlib.h>

struct writer {
        const char *dir;
        writer_done_fn *on_done;
        void *user;
        struct beside *beside;
        /* The following fields belong to the worker thread while it is busy. */
        struct state state;
        int error;
};

static void save(void *user)
{
        struct writer *w = user;

        w->error = state_save(w->dir, &w->state);
}

static void on_saved(void *user)
{
        struct writer *w = user;

        w->on_done(w->user, w->error);
}

int writer_new(uv_loop_t *loop, const char *dir, writer_done_fn *on_done, void *user,
               struct writer **ret_writer)
{
        struct writer *w = calloc(1, sizeof(*w));
        int error;

        if (!w)
                return -ENOMEM;
        *w = (struct writer){.dir = dir, .on_done = on_done, .user = user};
        /* Use real-time priority if permitted. A vote is sent only after this write, and must not wait for a
         * CPU on a busy machine. */
        error = beside_new(&(struct beside_setup){.loop = loop,
                                                  .policy = SCHED_RR,
                                                  .priority = PRIORITY_CORE - 1,
                                                  .work = save,
                                                  .on_done = on_saved,
                                                  .user = w},
                           &w->beside);
        if (error) {
                free(w);
                return error;
        }
        *ret_writer = w;
        return 0;
}

void writer_free(struct writer *w)
{
        if (!w)
                return;
        beside_free(w->beside);
        free(w);
}

bool writer_write(struct writer *w, const struct state *state)
{
        if (beside_busy(w->beside))
                return false;
        w->state = *state;
        beside_ask(w->beside);
        return true;
}
