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
        struct executable_check *check = user;

        check->error = access(check->path, X_OK) == -1 ? -errno : 0;
}

static void free_check(void *user)
{
        struct executable_check *check = user;

        free(check->path);
        free(check);
}

static void on_worker_done(void *user)
{
        const struct executable_check check = *(struct executable_check *)user;

        executable_check_cancel(user);
        check.on_done(check.user, check.error);
}

int executable_check_start(uv_loop_t *loop, const char *path, executable_check_fn *done, void *user,
                           struct executable_check **ret_check)
{
        struct executable_check *check = calloc(1, sizeof(*check));
        int error = -ENOMEM;

        if (!check)
                return error;
        *check = (struct executable_check){.on_done = done, .user = user, .path = strdup(path)};
        if (check->path)
                error = worker_new(&(struct worker_setup){.loop = loop,
                                                          .policy = SCHED_OTHER,
                                                          .work = check_execute_access,
                                                          .on_done = on_worker_done,
                                                          .user = check},
                                   &check->worker);
        if (error) {
                free_check(check);
                return error;
        }
        worker_request_run(check->worker);
        *ret_check = check;
        return 0;
}

void executable_check_cancel(struct executable_check *check)
{
        if (check)
                worker_abandon(check->worker, free_check);
}
