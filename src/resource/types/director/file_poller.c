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
        struct director_file_poller *poller = user;
        struct file_poll_result l = poller->result;

        poller->result = (struct file_poll_result){0};
        poller->on_result(poller->user, &l);
        free_poll_result(&l);
}

static void free_poller(void *user)
{
        struct director_file_poller *poller = user;

        free_poll_result(&poller->result);
        free(poller);
}

int director_file_poller_new(uv_loop_t *loop, void (*on_looked)(void *user, struct file_poll_result *l),
                             void *user, struct director_file_poller **ret_poller)
{
        struct director_file_poller *poller = calloc(1, sizeof(*poller));

        if (!poller)
                return -ENOMEM;
        poller->on_result = on_looked;
        poller->user = user;
        int error = worker_new(&(struct worker_setup){.loop = loop,
                                                      .policy = SCHED_OTHER,
                                                      .work = poll_files,
                                                      .on_done = on_worker_done,
                                                      .user = poller},
                               &poller->worker);
        if (error) {
                free(poller);
                return error;
        }
        *ret_poller = poller;
        return 0;
}

void director_file_poller_free(struct director_file_poller *poller)
{
        if (poller)
                worker_abandon(poller->worker, free_poller);
}

void director_file_poller_start(struct director_file_poller *poller, const struct plan_file *file,
                                size_t count, bool read)
{
        if (worker_is_busy(poller->worker))
                return;
        poller->result.was_read = read;
        if (plan_copy_files(&poller->result.files, file, count) == 0)
                worker_request_run(poller->worker);
        else
                free_poll_result(&poller->result);
}
