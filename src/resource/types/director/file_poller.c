/* Runs the change detection and parsing of ldirectord files in a worker thread of haven-core. */
#include "resource/types/director/file_poller.h"

#include "base/child/worker.h"

#include <errno.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>

struct director_file_poller {
        struct worker_thread *worker;
        void (*on_result)(void *user, struct file_poll_result *l);
        void *user;
        struct file_poll_result result; /* Belongs to the worker thread while it is busy. */
};

static void read_all_files(struct file_poll_result *l)
{
        char **path = calloc(l->files.file_count + 1, sizeof(*path));

        for (size_t i = 0; path && i < l->files.file_count; i++)
                path[i] = l->files.file[i].path;
        l->was_read = path != NULL;
        if (path)
                l->error = plan_load_ldirectord_files(&l->plan, path, l->error_text);
        free(path);
}

static void poll_files(void *user)
{
        struct file_poll_result *l = &((struct director_file_poller *)user)->result;
        bool read = l->was_read;

        for (size_t i = 0; i < l->files.file_count; i++)
                read |= plan_file_has_changed(&l->files.file[i]);
        if (read)
                read_all_files(l);
}

static void free_poll_result(struct file_poll_result *l)
{
        plan_free(&l->files);
        plan_free(&l->plan);
}

static void on_worker_done(void *user)
{
        struct director_file_poller *look = user;
        struct file_poll_result l = look->result;

        look->result = (struct file_poll_result){0};
        look->on_result(look->user, &l);
        free_poll_result(&l);
}

static void free_poller(void *user)
{
        struct director_file_poller *look = user;

        free_poll_result(&look->result);
        free(look);
}

int director_file_poller_new(uv_loop_t *loop, void (*on_looked)(void *user, struct file_poll_result *l),
                             void *user, struct director_file_poller **ret_look)
{
        struct director_file_poller *look = calloc(1, sizeof(*look));

        if (!look)
                return -ENOMEM;
        look->on_result = on_looked;
        look->user = user;
        int error = worker_new(&(struct worker_setup){.loop = loop,
                                                      .policy = SCHED_OTHER,
                                                      .work = poll_files,
                                                      .on_done = on_worker_done,
                                                      .user = look},
                               &look->worker);
        if (error) {
                free(look);
                return error;
        }
        *ret_look = look;
        return 0;
}

void director_file_poller_free(struct director_file_poller *look)
{
        if (look)
                worker_abandon(look->worker, free_poller);
}

void director_file_poller_start(struct director_file_poller *look, const struct plan_file *file, size_t count,
                                bool read)
{
        if (worker_is_busy(look->worker))
                return;
        look->result.was_read = read;
        if (plan_copy_files(&look->result.files, file, count) == 0)
                worker_request_run(look->worker);
        else
                free_poll_result(&look->result);
}
