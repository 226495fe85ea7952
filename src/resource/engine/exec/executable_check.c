/* Calls access(2) for a program in a short-lived worker thread of haven-core. */
#include "resource/engine/exec/executable_check.h"

#include "base/child/worker.h"

#include <errno.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct find {
        struct beside *beside;
        find_done_fn *on_done;
        void *user;
        char *path;
        int error;
};

static void look(void *user)
{
        struct find *f = user;

        f->error = access(f->path, X_OK) == -1 ? -errno : 0;
}

static void release(void *user)
{
        struct find *f = user;

        free(f->path);
        free(f);
}

static void on_done(void *user)
{
        const struct find f = *(struct find *)user;

        find_free(user);
        f.on_done(f.user, f.error);
}

int find_program(uv_loop_t *loop, const char *path, find_done_fn *done, void *user, struct find **ret_find)
{
        struct find *f = calloc(1, sizeof(*f));
        int error = -ENOMEM;

        if (!f)
                return error;
        *f = (struct find){.on_done = done, .user = user, .path = strdup(path)};
        if (f->path)
                error = beside_new(&(struct beside_setup){.loop = loop,
                                                          .policy = SCHED_OTHER,
                                                          .work = look,
                                                          .on_done = on_done,
                                                          .user = f},
                                   &f->beside);
        if (error) {
                release(f);
                return error;
        }
        beside_ask(f->beside);
        *ret_find = f;
        return 0;
}

void find_free(struct find *f)
{
        if (f)
                beside_leave(f->beside, release);
}
