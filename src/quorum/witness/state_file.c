/* The persistent state of haven-witness. Each cluster has a file STATE_DIR/CLUSTER.witness with this
 * big-endian format:
 *
 *     magic u32 "HVWT", version u8
 *     term u32, vote u32
 *     version of the replicated state (term u32, author u8, n u32)
 *     length u32 and bytes of the replicated state
 *     BLAKE2b of all preceding bytes, 16 bytes
 *
 * A file with nothing between the version byte and the hash records that the witness has discarded its state,
 * because the state was older than what the witness had already told the nodes, for example after a restore
 * from a backup.
 *
 * A witness without valid state cannot vote until the leader readmits it (rules.md rule 6). A new witness
 * starts in the same way. */
#include "quorum/witness/witness_internal.h"

#include "base/bytes.h"
#include "base/file.h"
#include "base/log.h"
#include "cluster/version.h"

#include <assert.h>
#include <errno.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define FILE_MAGIC     0x48565754u
#define FILE_VERSION   1
#define FILE_HASH_SIZE WITNESS_FILE_HASH_SIZE
#define FILE_SIZE_MAX  WITNESS_FILE_SIZE_MAX

/* Returns the name of the cluster's state file, relative to the working directory, which is the state
 * directory. An absolute path might not work, because the unprivileged user may lack permission to traverse
 * the parent directories. */
static const char *state_file_name(const struct served_cluster *s, char name[static WITNESS_FILE_NAME_SIZE])
{
        snprintf(name, WITNESS_FILE_NAME_SIZE, "%s.witness", s->name);
        return name;
}

static void compute_checksum(const uint8_t *bytes, size_t n, uint8_t out[static FILE_HASH_SIZE])
{
        crypto_generichash(out, FILE_HASH_SIZE, bytes, n, nullptr, 0);
}

static void encode_voter_fields(struct writer *w, const struct witness_state *state)
{
        writer_put_u32(w, state->term);
        writer_put_u32(w, state->vote);
        version_put(w, state->version);
        writer_put_u32(w, (uint32_t)state->document_size);
        writer_put_bytes(w, state->document, state->document_size);
}

static size_t encode_state(const struct witness_state *state, uint8_t bytes[static FILE_SIZE_MAX])
{
        struct writer w;

        writer_init(&w, bytes, FILE_SIZE_MAX - FILE_HASH_SIZE);
        writer_put_u32(&w, FILE_MAGIC);
        writer_put_u8(&w, FILE_VERSION);
        if (state->voter)
                encode_voter_fields(&w, state);
        compute_checksum(bytes, (size_t)(w.at - bytes), w.at);
        return (size_t)(w.at - bytes) + FILE_HASH_SIZE;
}

/* Parses the contents of a witness state file. Returns NULL on success, and otherwise an error message. */
static const char *decode_state(const uint8_t *bytes, size_t n, struct witness_state *ret_state)
{
        struct witness_state *state = ret_state;
        uint8_t digest[FILE_HASH_SIZE];
        struct reader r;

        if (n < FILE_HASH_SIZE)
                return "the file is truncated";
        n -= FILE_HASH_SIZE;
        reader_init(&r, bytes, n);
        if (reader_get_u32(&r) != FILE_MAGIC)
                return "not a witness state file";
        if (reader_get_u8(&r) != FILE_VERSION)
                return "written by an incompatible version of haven";
        compute_checksum(bytes, n, digest);
        if (memcmp(digest, bytes + n, FILE_HASH_SIZE) != 0)
                return "the file is corrupt";
        if (reader_remaining(&r) == 0)
                return "the file is an outdated copy";
        state->term = reader_get_u32(&r);
        state->vote = reader_get_u32(&r);
        state->version = version_get(&r);
        state->document_size = reader_get_u32(&r);
        const uint8_t *document = reader_get_bytes(&r, state->document_size);
        if (!document || reader_remaining(&r) || state->document_size > sizeof(state->document))
                return "the file is corrupt";
        memcpy(state->document, document, state->document_size);
        state->voter = true;
        return nullptr;
}

void witness_file_load(struct witness_process *p, struct served_cluster *s)
{
        uint8_t bytes[FILE_SIZE_MAX];
        char name[WITNESS_FILE_NAME_SIZE];
        struct witness_state *state = &s->witness.state;
        const char *wrong = nullptr;

        memset(state, 0, sizeof(*state));
        ssize_t n = file_read(state_file_name(s, name), bytes, sizeof(bytes));
        if (n < 0)
                wrong = n == -ENOENT ? "the file does not exist" : strerror((int)-n);
        else
                wrong = decode_state(bytes, (size_t)n, state);
        if (!wrong)
                return;
        memset(state, 0, sizeof(*state));
        log_warning(
                "%s: %s/%s: %s; this witness cannot vote for now. The cluster restores the witness's state automatically once more than half of the cluster's nodes are online and connected",
                s->name, p->state_dir, name, wrong);
}

static void write_in_worker(uv_work_t *work)
{
        struct served_cluster *s = work->data;
        struct witness_write_job *w = &s->write_job;

        w->error = file_replace(w->name, w->bytes, w->n, 0600);
}

static void on_state_file_written(uv_work_t *work, int status)
{
        struct served_cluster *s = work->data;
        int error = status ? status : s->write_job.error;

        s->write_job.busy = false;
        if (error && !s->write_error[0])
                log_error(
                        "%s: cannot write %s/%s: %s; this witness cannot grant new votes in leader elections "
                        "until the file is writable",
                        s->name, s->process->state_dir, s->write_job.name, strerror(-error));
        s->write_error[0] = '\0';
        if (error)
                snprintf(s->write_error, sizeof(s->write_error), "cannot write its state: %.80s",
                         strerror(-error));
        s->on_written(s, error);
}

void witness_file_save(struct witness_process *p, struct served_cluster *s,
                       void (*done)(struct served_cluster *s, int error))
{
        struct witness_write_job *w = &s->write_job;

        assert(!w->busy);
        w->busy = true;
        s->process = p;
        s->on_written = done;
        state_file_name(s, w->name);
        w->n = encode_state(&s->witness.state, w->bytes);
        w->work.data = s;
        int error = uv_queue_work(p->loop, &w->work, write_in_worker, on_state_file_written);
        assert(error == 0); /* uv_queue_work() fails only if the work function is NULL. */
}

/* --- Storage check --- */

/* Tests periodically that the state directory of haven-witness is writable. In normal operation the witness
 * writes no vote, so a full or read-only file system would otherwise be noticed only when a vote is needed.
 * The test uses a file of its own, and no response waits for it. */

#define TEST_FILE    ".write-test"
#define INTERVAL_MS  20000
#define RETRY_MS     3000
#define HANG_TIMEOUT span_s(10)

static void write_test_file(uv_work_t *work)
{
        static const uint8_t zeros[WITNESS_FILE_SIZE_MAX];
        struct witness_storage_check *c = work->data;
        const struct witness_process *p = c->timer.data;

        c->result = file_replace(TEST_FILE, zeros, c->size, 0600);
        unlink(TEST_FILE);
        for (size_t i = 0; i < p->served_count; i++)
                witness_marks_write(&p->served[i]);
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

        for (size_t i = 0; i < p->served_count; i++) {
                witness_marks_prepare(&p->served[i]);
                if (p->served[i].witness.state.document_size > document)
                        document = p->served[i].witness.state.document_size;
        }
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
        for (size_t i = 0; i < p->served_count; i++) {
                witness_marks_prepare(&p->served[i]);
                witness_marks_write(&p->served[i]);
        }
        uv_close((uv_handle_t *)&p->storage.timer, nullptr);
}

int witness_storage_error(const struct witness_process *p, instant now)
{
        const struct witness_storage_check *c = &p->storage;

        return c->busy && instant_reached(now, instant_add(c->started, HANG_TIMEOUT)) ? -ETIMEDOUT : c->error;
}
