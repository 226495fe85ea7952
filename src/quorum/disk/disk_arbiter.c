/* The haven-core side of the disk arbiter. It supervises the helper process haven-disk and passes it the
 * voter's operations, one at a time, through shared memory. */
#include "quorum/disk/disk_arbiter.h"

#include "base/duration.h"
#include "base/handle.h"
#include "base/text.h"
#include "base/child/supervised.h"
#include "quorum/disk/ipc.h"
#include "quorum/disk/fault.h"

#include <errno.h>
#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#define RETRY        span_s(1) /* Delay before haven-disk is restarted. */
#define LEAVE_MS     60000
#define SLOW_TICK_MS 250 /* How often a running operation is checked for a hang. */
/* If a disk operation takes longer than this, the disk is reported to the operator as not responding. The
 * limit is only for reporting. Cluster decisions depend on the expiry of leases, not on this limit. */
#define SILENCE_TOLD span_s(2)
/* No votes are written in normal operation, so a periodic test write checks that the disk is still
 * writable. */
#define WRITE_TEST_INTERVAL span_s(20)
#define WRITE_TEST_RETRY    span_s(3)

enum disk_phase { DISK_ABSENT, DISK_STARTING, DISK_IDLE, DISK_BUSY };

struct disk {
        struct disk_setup setup;
        char program[256], device[256], lock[256], cluster[DISK_CLUSTER];
        struct exchange *x;
        int memory;
        struct disk_voter voter;

        enum disk_phase phase;
        struct supervised helper; /* haven-disk. */
        uv_timer_t *timer;
        uint32_t number; /* Sequence number of the current or last operation. */
        instant began;   /* Start time of that operation, or of the process. */
        bool works, told, started;
        enum disk_fault fault; /* Why the disk does not work. */
        /* The latest request asked for a vote or a lease renewal, rather than only for monitoring
         * (ARBITER_WATCH). */
        bool vote_needed;
        bool wrote_mail; /* The current operation writes a packet. */
        int write_error; /* Result of the latest write of any type: 0 or a negative errno. */
        instant write_test_due;
        uint8_t slots; /* Number of node slots on the disk, or 0 if not opened yet. */
        char text[AREA_TEXT + 64];

        bool mail_waits[DISK_NODES_MAX];
        uint16_t mail_n[DISK_NODES_MAX];
        uint8_t mail[DISK_NODES_MAX][DISK_MAIL_MAX];
        uint64_t mail_number;
        uint64_t got_number[DISK_NODES_MAX];
        instant mail_due; /* Packets wait until this time, so that a burst becomes one write. */
};

static void settle(struct disk *d);

static void set_state(struct disk *d, enum disk_fault fault, const char *text)
{
        bool works = fault == DISK_FAULT_NONE;
        bool same = d->told && d->works == works && strcmp(d->text, text) == 0;

        d->works = works;
        d->fault = fault;
        text_copy(d->text, sizeof(d->text), text);
        d->told = true;
        if (!same)
                d->setup.on_state(d->setup.user, works, d->text);
}

/* --- The haven-disk process --- */

static void process_forget(struct disk *d)
{
        uv_timer_stop(d->timer);
        d->phase = DISK_ABSENT;
        d->number++;
}

static void on_timer(uv_timer_t *timer)
{
        settle(timer->data);
}

static void wait_ms(struct disk *d, uint64_t ms)
{
        uv_timer_start(d->timer, on_timer, ms, 0);
}

static void on_exit_of(void *user, int status)
{
        struct disk *d = user;
        char how[CHILD_STATUS_TEXT], text[CHILD_STATUS_TEXT + 96];

        bool refused = d->phase == DISK_STARTING && d->x->why[0];
        process_forget(d);
        if (!refused) {
                snprintf(
                        text, sizeof(text),
                        "is unavailable, because the helper process haven-disk exited (%s); havend's log shows why",
                        child_status_format(status, how));
                set_state(d, DISK_FAULT_ACCESS, text);
        }
        supervised_restart_later(&d->helper);
}

static int process_run(struct disk *d)
{
        char nodes[8], self[8];
        char *argv[] = {d->program, d->device, d->lock, d->cluster, nodes, self, NULL};
        char *environment[] = {NULL};
        struct child_setup setup = {.argv = argv, .environment = environment, .stdin_fd = d->memory};

        snprintf(nodes, sizeof(nodes), "%u", d->setup.node_count);
        snprintf(self, sizeof(self), "%u", d->setup.self);
        return supervised_start(&d->helper, &setup);
}

static void process_start(void *user)
{
        struct disk *d = user;

        d->x->why[0] = '\0';
        d->x->test_error = 0;
        d->phase = DISK_STARTING;
        d->began = instant_now();
        /* Reset the voter, to discard any operation that the previous process did not finish. */
        disk_voter_init(&d->voter, d->setup.self, d->setup.node_count, d->setup.writer, d->setup.interval,
                        d->began);
        int error = process_run(d);
        if (!error)
                return;
        process_forget(d);
        char text[AREA_TEXT];
        snprintf(
                text, sizeof(text),
                "is unavailable, because haven cannot start its helper process haven-disk: %s; check haven's installation and the free memory",
                strerror(-error));
        set_state(d, DISK_FAULT_ACCESS, text);
        supervised_restart_later(&d->helper);
}

/* --- Disk operations --- */

static size_t record_encode(struct disk *d, struct disk_record *r)
{
        r->written = (uint64_t)time(NULL);
        return disk_record_encode(r, d->x->header.uuid, &d->setup.keys, d->x->write);
}

static void fill_mail(struct disk *d)
{
        struct exchange *x = d->x;

        d->wrote_mail = false;
        for (uint8_t i = 0; i < d->setup.node_count; i++) {
                x->mail_n[i] = 0;
                if (!d->mail_waits[i])
                        continue;
                x->mail_n[i] = (uint32_t)disk_mail_encode(++d->mail_number, x->header.uuid, d->mail[i],
                                                          d->mail_n[i], x->mail[i]);
                d->mail_waits[i] = false;
                d->wrote_mail = true;
        }
}

static bool mail_is_due(const struct disk *d, instant now)
{
        for (uint8_t i = 0; i < d->setup.node_count; i++)
                if (d->mail_waits[i])
                        return instant_reached(now, d->mail_due);
        return false;
}

static bool operation_begin(struct disk *d)
{
        struct voter_operation op;
        instant now = instant_now();

        if (mail_is_due(d, now))
                disk_voter_wake(&d->voter, now);
        if (!disk_voter_begin(&d->voter, now, &op))
                return false;
        d->began = now;
        d->phase = DISK_BUSY;
        d->number++;
        d->x->write_which = op.which;
        d->x->write_n = op.write ? (uint32_t)record_encode(d, &op.record) : 0;
        fill_mail(d);
        /* The periodic test write makes an operation slower. Add it only to an operation that writes nothing
         * else and whose result no request is waiting for. */
        d->x->test_write = !op.write && !d->wrote_mail && !d->vote_needed && d->voter.usable &&
                           d->voter.op.question.ask == ARBITER_NOTHING &&
                           instant_reached(now, d->write_test_due);
        if (supervised_send(&d->helper, &d->number, sizeof(d->number)) != 0)
                return false; /* haven-disk has exited; on_exit_of() handles that. */
        return true;
}

static void settle(struct disk *d)
{
        instant now = instant_now();
        char text[64], silent[DURATION_TEXT];

        if (d->phase == DISK_IDLE && !operation_begin(d)) {
                instant due = disk_voter_deadline(&d->voter);
                for (uint8_t i = 0; i < d->setup.node_count; i++)
                        if (d->mail_waits[i])
                                due = instant_min(due, d->mail_due);
                wait_ms(d, (uint64_t)span_to_ms(span_between(now, due)));
                return;
        }
        if (d->phase != DISK_BUSY)
                return;
        if (span_between(d->began, now).us > SILENCE_TOLD.us && d->works) {
                snprintf(text, sizeof(text), "has not responded for %s",
                         duration_readable(span_s(span_between(d->began, now).us / 1000000), silent));
                set_state(d, DISK_FAULT_ACCESS, text);
        }
        wait_ms(d, SLOW_TICK_MS);
}

static void deliver_mail(struct disk *d)
{
        struct exchange *x = d->x;
        instant received = instant_now();
        const uint8_t *packet;
        uint64_t number;
        size_t n;

        for (uint8_t i = 0; i < d->setup.node_count && d->setup.on_mail; i++) {
                if (i == d->setup.self || x->got_n[i] < DISK_BLOCK || x->got_n[i] > DISK_MAIL ||
                    disk_mail_decode(x->got[i], x->got_n[i], x->header.uuid, &number, &packet, &n) !=
                            DISK_OK ||
                    number == d->got_number[i])
                        continue;
                d->got_number[i] = number;
                d->setup.on_mail(d->setup.user, i, packet, n, received);
        }
}

static void find_records(struct disk *d, struct voter_result *r)
{
        struct exchange *x = d->x;

        for (uint8_t i = 0; i < d->voter.node_count; i++) {
                const uint8_t *bytes[2] = {x->read[i], x->read[i] + DISK_RECORD};
                size_t n[2] = {x->read_n[i][0], x->read_n[i][1]};
                bool sane = n[0] >= DISK_BLOCK && n[0] <= DISK_RECORD && n[1] >= DISK_BLOCK &&
                            n[1] <= DISK_RECORD;
                r->found[i].is = sane ? disk_newest(bytes, n, x->header.uuid, i, &d->setup.keys,
                                                    &r->found[i].record, &r->found[i].which)
                                      : DISK_BAD;
        }
}

/* Returns true if one of this node's records is still authenticated with a key that is being retired. No node
 * could read that record once the key is removed. */
static bool own_is_stale(const struct disk *d)
{
        const struct exchange *x = d->x;
        struct disk_keys first = {.count = 1};
        struct disk_record r;
        bool stale = false;

        if (d->setup.keys.count < 2)
                return false;
        memcpy(first.key[0], d->setup.keys.key[0], sizeof(first.key[0]));
        for (unsigned i = 0; i < 2; i++)
                stale |= disk_record_decode(x->read[d->setup.self] + i * (size_t)DISK_RECORD,
                                            x->read_n[d->setup.self][i], x->header.uuid, d->setup.self,
                                            &first, &r) == DISK_FORGED;
        sodium_memzero(&first, sizeof(first));
        return stale;
}

static const char *failure(const struct disk *d, char *text, size_t size)
{
        const struct exchange *x = d->x;

        if (x->read_error == -ESTALE)
                snprintf(text, size, "was reinitialized ('haven disk init') while in use; restart havend");
        else if (x->write_error || x->mail_error)
                snprintf(text, size, "cannot be written: %s",
                         strerror(x->write_error ? -x->write_error : -x->mail_error));
        else if (x->read_error)
                snprintf(text, size, "cannot be read: %s", strerror(-x->read_error));
        else
                text_copy(text, size, d->voter.text);
        return text;
}

static enum disk_fault classify(const struct disk *d, const struct voter_result *r)
{
        const struct exchange *x = d->x;

        if (x->read_error)
                return x->read_error == -ESTALE ? DISK_FAULT_CONTENT : DISK_FAULT_ACCESS;
        if (x->write_error || x->mail_error)
                return DISK_FAULT_WRITE;
        if (d->voter.usable)
                return DISK_FAULT_NONE;
        for (uint8_t i = 0; i < d->voter.node_count; i++)
                if (r->found[i].is == DISK_FORGED)
                        return DISK_FAULT_KEY;
        return DISK_FAULT_CONTENT;
}

/* Records whether the writes of the finished operation succeeded, and schedules the next test write. A real
 * write (a record or a packet) also shows whether the disk is writable, so it postpones the test write. */
static void record_writes(struct disk *d)
{
        const struct exchange *x = d->x;

        if (x->write_n || d->wrote_mail)
                d->write_error = x->write_error ? x->write_error : x->mail_error;
        else if (x->test_write && !x->read_error)
                d->write_error = x->test_error;
        else
                return;
        d->write_test_due =
                instant_add(instant_now(), d->write_error ? WRITE_TEST_RETRY : WRITE_TEST_INTERVAL);
}

static void operation_done(struct disk *d)
{
        static struct voter_result r; /* Static because it is large; only one thread runs this. */
        struct exchange *x = d->x;
        struct arbiter_answer answer;
        char text[VOTER_TEXT + 64];
        instant asked;

        r.wrote = x->write_n && x->write_error == 0;
        r.read = x->read_error == 0;
        r.read_began = (instant){x->read_began_us};
        r.read_ended = (instant){x->read_ended_us};
        if (r.read)
                find_records(d, &r);
        r.own_stale = r.read && r.found[d->setup.self].is == DISK_OK && own_is_stale(d);
        bool answered = disk_voter_done(&d->voter, &r, &answer, &asked);
        enum disk_fault fault = classify(d, &r);
        record_writes(d);
        set_state(d, fault, fault == DISK_FAULT_NONE ? "works" : failure(d, text, sizeof(text)));
        if (answered)
                d->setup.on_answer(d->setup.user, &answer, asked, d->voter.text);
        if (r.read)
                deliver_mail(d);
        /* Become idle only after the callbacks. Otherwise a request from a callback could start an operation
         * that overwrites the data passed to the callback. */
        d->phase = DISK_IDLE;
}

static void on_word(struct disk *d, const struct exchange_word *word)
{
        switch (word->state) {
        case EXCHANGE_WAITING:
                set_state(
                        d, DISK_FAULT_ACCESS,
                        "cannot be used yet, because a write by the previous haven-disk process has not finished; check whether the disk is hung");
                break;
        case EXCHANGE_REFUSED: set_state(d, DISK_FAULT_ACCESS, d->x->why); break;
        case EXCHANGE_OPEN:
                if (d->phase != DISK_STARTING)
                        break;
                d->phase = DISK_IDLE;
                d->slots =
                        d->x->header.node_count < DISK_NODES_MAX ? d->x->header.node_count : DISK_NODES_MAX;
                if (d->slots > d->voter.node_count)
                        disk_voter_widen(&d->voter, d->slots);
                break;
        case EXCHANGE_DONE:
                if (d->phase == DISK_BUSY && word->number == d->number)
                        operation_done(d);
                break;
        default: break;
        }
}

static void on_socket(void *user, int events)
{
        struct disk *d = user;
        struct exchange_word word;

        size_t n = supervised_receive(&d->helper, &word, sizeof(word), 0);
        if (d->helper.socket == -1)
                return; /* haven-disk has exited; on_exit_of() handles that. */
        if (n == sizeof(word))
                on_word(d, &word);
        settle(d);
}

/* --- Interface for haven-core --- */

static int allocate(struct disk *d, uv_loop_t *loop)
{
        const struct supervised_setup helper = {.loop = loop,
                                                .backoff = {.first = RETRY, .max = RETRY},
                                                .on_socket = on_socket,
                                                .on_exit = on_exit_of,
                                                .on_restart = process_start,
                                                .user = d};
        int error = supervised_init(&d->helper, &helper);

        if (error)
                return error;
        d->memory = memfd_create("haven-disk", MFD_CLOEXEC);
        if (d->memory == -1 || ftruncate(d->memory, sizeof(*d->x)) == -1)
                return -errno;
        d->x = mmap(NULL, sizeof(*d->x), PROT_READ | PROT_WRITE, MAP_SHARED, d->memory, 0);
        if (d->x == MAP_FAILED)
                return -errno;
        d->timer = malloc(sizeof(*d->timer));
        if (!d->timer)
                return -ENOMEM;
        d->timer->data = d;
        return uv_timer_init(loop, d->timer);
}

int disk_new(const struct disk_setup *setup, struct disk **ret_disk)
{
        struct disk *d = calloc(1, sizeof(*d));

        if (!d)
                return -ENOMEM;
        d->setup = *setup;
        d->memory = -1;
        d->x = MAP_FAILED;
        text_copy(d->program, sizeof(d->program), setup->program);
        text_copy(d->device, sizeof(d->device), setup->device);
        text_copy(d->lock, sizeof(d->lock), setup->lock);
        text_copy(d->cluster, sizeof(d->cluster), setup->cluster);
        randombytes_buf(&d->mail_number, sizeof(d->mail_number));
        int error = allocate(d, setup->loop);
        if (error) {
                free(d->timer);
                d->timer = NULL;
                disk_free(d);
                return error;
        }
        *ret_disk = d;
        return 0;
}

void disk_start(struct disk *d)
{
        if (d->started)
                return;
        d->started = true;
        process_start(d);
}

uint8_t disk_slots(const struct disk *d)
{
        return d->slots;
}

void disk_free(struct disk *d)
{
        if (!d)
                return;
        supervised_stop(&d->helper, LEAVE_MS); /* haven-disk exits when its socket is closed. */
        supervised_done(&d->helper);
        if (d->timer)
                uv_close((uv_handle_t *)d->timer, loop_free_handle);
        if (d->x != MAP_FAILED)
                munmap(d->x, sizeof(*d->x));
        if (d->memory != -1)
                close(d->memory);
        sodium_memzero(&d->setup.keys, sizeof(d->setup.keys));
        free(d);
}

void disk_set_interval(struct disk *d, span interval)
{
        d->setup.interval = d->voter.interval = interval;
}

void disk_set_keys(struct disk *d, const struct disk_keys *keys)
{
        d->setup.keys = *keys;
}

void disk_ask(struct disk *d, const struct arbiter_question *question)
{
        d->vote_needed = question->ask != ARBITER_WATCH;
        disk_voter_ask(&d->voter, question);
        settle(d);
}

int disk_mail(struct disk *d, uint8_t to, const uint8_t *bytes, size_t n)
{
        if (n > DISK_MAIL_MAX)
                return -EMSGSIZE;
        memcpy(d->mail[to], bytes, n);
        d->mail_n[to] = (uint16_t)n;
        d->mail_waits[to] = true;
        /* Start the write at once, unless an operation began less than a quarter of an interval ago. In that
         * case wait, so that the packets of a burst are written together. */
        d->mail_due = instant_add(d->began, span_us(d->setup.interval.us / 4));
        settle(d);
        return d->works ? 0 : -EIO;
}

bool disk_works(const struct disk *d)
{
        return d->works;
}

enum disk_fault disk_fault(const struct disk *d, char *text, size_t size)
{
        if (!d->told) {
                text_format(text, size, "%s has not been read yet", d->device);
                return DISK_FAULT_ACCESS;
        }
        if (!d->works) {
                text_format(text, size, "%s%s %s", d->device, strcmp(d->text, d->voter.text) == 0 ? ":" : "",
                            d->text);
                return d->fault;
        }
        if (!d->write_error)
                return DISK_FAULT_NONE;
        text_format(text, size, "%s cannot be written: %s", d->device, strerror(-d->write_error));
        return DISK_FAULT_WRITE;
}

const char *disk_describe(const struct disk *d, char *text, size_t size)
{
        char took[DURATION_TEXT];

        if (d->works)
                snprintf(text, size, "%s responds in %s", d->device, duration_readable(d->voter.took, took));
        else
                snprintf(text, size, "%s %s", d->device, d->text);
        return text;
}
