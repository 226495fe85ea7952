/* Calls access(2) for a program in a short-lived worker thread of haven-core. */
#include "resource/engine/exec/executable_check.h"

#include "base/child/worker.h"

#include <errno.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct executable_check {
        struct worker_thread *worker;
        executable_check_fn *on_done;
        void *user;
        char *path;
        int error;
};

static void check_execute_access(void *user)
{
        struct executable_check *f = user;

        f->error = access(f->path, X_OK) == -1 ? -errno : 0;
}

static void free_check(void *user)
{
        struct executable_check *f = user;

        free(f->path);
        free(f);
}

static void on_worker_done(void *user)
{
        const struct executable_check f = *(struct executable_check *)user;

        executable_check_cancel(user);
        f.on_done(f.user, f.error);
}

int executable_check_start(uv_loop_t *loop, const char *path, executable_check_fn *done, void *user,
                           struct executable_check **ret_find)
{
        struct executable_check *f = calloc(1, sizeof(*f));
        int error = -ENOMEM;

        if (!f)
                return error;
        *f = (struct executable_check){.on_done = done, .user = user, .path = strdup(path)};
        if (f->path)
                error = worker_new(&(struct worker_setup){.loop = loop,
                                                          .policy = SCHED_OTHER,
                                                          .work = check_execute_access,
                                                          .on_done = on_worker_done,
                                                          .user = f},
                                   &f->worker);
        if (error) {
                free_check(f);
                return error;
        }
        worker_request_run(f->worker);
        *ret_find = f;
        return 0;
}

void executable_check_cancel(struct executable_check *f)
{
        if (f)
                worker_abandon(f->worker, free_check);
}
