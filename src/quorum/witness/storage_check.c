/* Tests periodically that the state directory of haven-witness is writable. In normal operation the witness
 * writes nothing, so a full or read-only file system would otherwise be noticed only when a vote is needed.
 * The test uses a file of its own, and no response waits for it. */
#include "quorum/witness/witness_internal.h"

#include "base/file.h"
#include "base/log.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#define TEST_FILE    ".write-test"
#define INTERVAL_MS  20000
#define RETRY_MS     3000
#define HANG_TIMEOUT span_s(10)

static void write_test_file(uv_work_t *work)
{
        static const uint8_t zeros[WITNESS_FILE_SIZE_MAX];
        struct witness_storage_check *c = work->data;

        c->result = file_replace(TEST_FILE, zeros, c->size, 0600);
        unlink(TEST_FILE);
}

static void on_timer(uv_timer_t *timer);

static void on_test_file_written(uv_work_t *work, int status)
{
        struct witness_storage_check *c = work->data;
        const struct witness_process *p = c->timer.data;
        int error = status ? status : c->result;

        if (error && !c->error)
                log_error(
                        "cannot write to %s: %s; this witness cannot grant new votes in leader elections until the directory is writable",
                        p->state_dir, strerror(-error));
        else if (!error && c->error)
                log_info("%s is writable again", p->state_dir);
        c->busy = false;
        c->error = error;
        uv_timer_start(&c->timer, on_timer, error ? RETRY_MS : INTERVAL_MS, 0);
}

static void on_timer(uv_timer_t *timer)
{
        struct witness_process *p = timer->data;
        struct witness_storage_check *c = &p->storage;
        size_t document = 0;

        for (size_t i = 0; i < p->served_count; i++)
                if (p->served[i].witness.state.document_size > document)
                        document = p->served[i].witness.state.document_size;
        c->size = WITNESS_FILE_SIZE_MAX - DOCUMENT_BYTES_MAX + document;
        c->started = instant_now();
        c->busy = uv_queue_work(p->loop, &c->work, write_test_file, on_test_file_written) == 0;
}

void witness_storage_check_start(struct witness_process *p)
{
        uv_timer_init(p->loop, &p->storage.timer);
        p->storage.timer.data = p;
        p->storage.work.data = &p->storage;
        on_timer(&p->storage.timer);
}

void witness_storage_check_stop(struct witness_process *p)
{
        while (p->storage.busy)
                uv_run(p->loop, UV_RUN_ONCE);
        uv_close((uv_handle_t *)&p->storage.timer, NULL);
}

int witness_storage_error(const struct witness_process *p, instant now)
{
        const struct witness_storage_check *c = &p->storage;

        return c->busy && instant_reached(now, instant_add(c->started, HANG_TIMEOUT)) ? -ETIMEDOUT : c->error;
}
