/* Runs the change detection and parsing of ldirectord files in a worker thread of haven-core. */
#include "resource/types/director/file_poller.h"

#include "base/child/worker.h"

#include <errno.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>

struct director_look {
        struct beside *beside;
        void (*on_looked)(void *user, struct looked *l);
        void *user;
        struct looked l; /* Belongs to the worker thread while it is busy. */
};

static void read_all(struct looked *l)
{
        char **path = calloc(l->files.file_count + 1, sizeof(*path));

        for (size_t i = 0; path && i < l->files.file_count; i++)
                path[i] = l->files.file[i].path;
        l->read = path != NULL;
        if (path)
                l->error = plan_put_files(&l->plan, path, l->why);
        free(path);
}

static void work(void *user)
{
        struct looked *l = &((struct director_look *)user)->l;
        bool read = l->read;

        for (size_t i = 0; i < l->files.file_count; i++)
                read |= plan_file_changed(&l->files.file[i]);
        if (read)
                read_all(l);
}

static void forget(struct looked *l)
{
        plan_free(&l->files);
        plan_free(&l->plan);
}

static void on_done(void *user)
{
        struct director_look *look = user;
        struct looked l = look->l;

        look->l = (struct looked){0};
        look->on_looked(look->user, &l);
        forget(&l);
}

static void release(void *user)
{
        struct director_look *look = user;

        forget(&look->l);
        free(look);
}

int director_look_new(uv_loop_t *loop, void (*on_looked)(void *user, struct looked *l), void *user,
                      struct director_look **ret_look)
{
        struct director_look *look = calloc(1, sizeof(*look));

        if (!look)
                return -ENOMEM;
        look->on_looked = on_looked;
        look->user = user;
        int error = beside_new(
                &(struct beside_setup){
                        .loop = loop, .policy = SCHED_OTHER, .work = work, .on_done = on_done, .user = look},
                &look->beside);
        if (error) {
                free(look);
                return error;
        }
        *ret_look = look;
        return 0;
}

void director_look_free(struct director_look *look)
{
        if (look)
                beside_leave(look->beside, release);
}

void director_look_at(struct director_look *look, const struct plan_file *file, size_t count, bool read)
{
        if (beside_busy(look->beside))
                return;
        look->l.read = read;
        if (plan_copy_files(&look->l.files, file, count) == 0)
                beside_ask(look->beside);
        else
                forget(&look->l);
}
