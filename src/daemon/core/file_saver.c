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
        struct file_saver *saver = user;

        saver->error = file_replace(saver->path, saver->bytes, saver->n, 0600);
}

static bool encode_contents(struct file_saver *saver)
{
        int error = saver->encode(saver->user, &saver->bytes, &saver->n);

        if (error == 0)
                saver->changed = false;
        return error == 0;
}

static void start_write_if_dirty(struct file_saver *saver)
{
        if (!worker_is_busy(saver->worker) && saver->changed && encode_contents(saver))
                worker_request_run(saver->worker);
}

static void finish_write(struct file_saver *saver)
{
        free(saver->bytes);
        saver->bytes = NULL;
        if (saver->error != saver->logged_error && saver->error != 0)
                log_error(
                        "cannot write %s: %s; its contents are kept in memory only; check that the directory is writable and has free space",
                        saver->path, strerror(-saver->error));
        saver->logged_error = saver->error;
}

static void on_write_done(void *user)
{
        struct file_saver *saver = user;

        finish_write(saver);
        start_write_if_dirty(saver);
}

int file_saver_new(uv_loop_t *loop, const char *path, file_saver_encode_fn *bytes, void *user,
                   struct file_saver **ret_saver)
{
        struct file_saver *saver = calloc(1, sizeof(*saver));
        int error;

        if (!saver)
                return -ENOMEM;
        saver->encode = bytes;
        saver->user = user;
        error = text_copy(saver->path, sizeof(saver->path), path) ? 0 : -ENAMETOOLONG;
        if (!error)
                error = worker_new(&(struct worker_setup){.loop = loop,
                                                          .policy = SCHED_OTHER,
                                                          .work = write_in_worker,
                                                          .on_done = on_write_done,
                                                          .user = saver},
                                   &saver->worker);
        if (error) {
                free(saver);
                return error;
        }
        *ret_saver = saver;
        return 0;
}

void file_saver_mark_dirty(struct file_saver *saver)
{
        saver->changed = true;
        start_write_if_dirty(saver);
}

void file_saver_free(struct file_saver *saver)
{
        if (!saver)
                return;
        if (!worker_free(saver->worker)) {
                saver->changed = true;
                free(saver->bytes);
        }
        if (saver->changed && encode_contents(saver)) {
                write_in_worker(saver);
                finish_write(saver);
        }
        free(saver);
}
