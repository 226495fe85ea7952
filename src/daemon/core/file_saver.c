/* Rewrites a file in a worker thread whenever its data changes. haven-core uses this for the replicated alert
 * state. */
#include "daemon/core/file_saver.h"

#include "base/child/worker.h"
#include "base/file.h"
#include "base/log.h"
#include "base/text.h"
#include "state/paths.h"

#include <errno.h>
#include <sched.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

struct file_saver {
        char path[PATH_SIZE];
        file_saver_encode_fn *encode;
        void *user;
        struct worker_thread *worker;
        bool changed;
        /* `bytes`, `n` and `error` belong to the worker thread while it is busy. */
        uint8_t *bytes;
        size_t n;
        int error;
        int logged_error;
};

static void write_in_worker(void *user)
{
        struct file_saver *k = user;

        k->error = file_replace(k->path, k->bytes, k->n, 0600);
}

static bool encode_contents(struct file_saver *k)
{
        int error = k->encode(k->user, &k->bytes, &k->n);

        if (error == 0)
                k->changed = false;
        return error == 0;
}

static void start_write_if_dirty(struct file_saver *k)
{
        if (!worker_is_busy(k->worker) && k->changed && encode_contents(k))
                worker_request_run(k->worker);
}

static void finish_write(struct file_saver *k)
{
        free(k->bytes);
        k->bytes = NULL;
        if (k->error != k->logged_error && k->error != 0)
                log_error(
                        "cannot write %s: %s; its contents are kept in memory only; check that the directory is writable and has free space",
                        k->path, strerror(-k->error));
        k->logged_error = k->error;
}

static void on_write_done(void *user)
{
        struct file_saver *k = user;

        finish_write(k);
        start_write_if_dirty(k);
}

int file_saver_new(uv_loop_t *loop, const char *path, file_saver_encode_fn *bytes, void *user,
                   struct file_saver **ret_keeper)
{
        struct file_saver *k = calloc(1, sizeof(*k));
        int error;

        if (!k)
                return -ENOMEM;
        k->encode = bytes;
        k->user = user;
        error = text_copy(k->path, sizeof(k->path), path) ? 0 : -ENAMETOOLONG;
        if (!error)
                error = worker_new(&(struct worker_setup){.loop = loop,
                                                          .policy = SCHED_OTHER,
                                                          .work = write_in_worker,
                                                          .on_done = on_write_done,
                                                          .user = k},
                                   &k->worker);
        if (error) {
                free(k);
                return error;
        }
        *ret_keeper = k;
        return 0;
}

void file_saver_mark_dirty(struct file_saver *k)
{
        k->changed = true;
        start_write_if_dirty(k);
}

void file_saver_free(struct file_saver *k)
{
        if (!k)
                return;
        if (!worker_free(k->worker)) {
                k->changed = true;
                free(k->bytes);
        }
        if (k->changed && encode_contents(k)) {
                write_in_worker(k);
                finish_write(k);
        }
        free(k);
}
