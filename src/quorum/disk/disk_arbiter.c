/* The haven-core side of the disk arbiter. It supervises the helper process haven-disk and passes it the disk
 * operations of the voting algorithm (voter.h), one at a time, through shared memory. */
#include "quorum/disk/disk_arbiter.h"

#include "base/child/supervised.h"
#include "base/cleanup.h"
#include "base/duration.h"
#include "base/handle.h"
#include "base/text.h"
#include "quorum/disk/fault.h"
#include "quorum/disk/ipc.h"

#include <errno.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#define HELPER_RESTART_DELAY   span_s(1) /* Delay before haven-disk is restarted. */
#define EXIT_TIMEOUT_MS        60000
#define HANG_CHECK_INTERVAL_MS 250 /* How often a running operation is checked for a hang. */
/* If a disk operation takes longer than this, the disk is reported to the operator as not responding. The
 * limit is only for reporting. Cluster decisions depend on the expiry of leases, not on this limit. */
#define HANG_REPORT_THRESHOLD span_s(2)
/* No votes are written in normal operation, so a periodic test write checks that the disk is still
 * writable. */
#define WRITE_TEST_INTERVAL span_s(20)
#define WRITE_TEST_RETRY    span_s(3)

enum disk_phase { DISK_NOT_RUNNING, DISK_STARTING, DISK_IDLE, DISK_BUSY };

struct disk {
        struct disk_setup setup;
        char program[256], device[256], lock[256], cluster[DISK_CLUSTER_NAME_SIZE];
        struct disk_shared_memory *shared;
        int memory_fd;
        struct disk_voter voter;

        enum disk_phase phase;
        struct supervised helper; /* The haven-disk process, which performs the I/O. */
        struct loop_timer *timer;
        uint32_t number; /* Sequence number of the current or last operation. */
        /* When the latest disk operation began or, before the first one, when haven-disk was started. */
        instant began;
        bool healthy, reported, started;
        enum disk_fault fault; /* Why the disk does not work. */
        /* The latest request asked for a vote or a lease renewal, rather than only for monitoring
         * (ARBITER_PROBE). */
        bool vote_needed;
        bool wrote_message; /* The current operation writes a packet. */
        int write_error;    /* Result of the latest write of any type: 0 or a negative errno. */
        instant write_test_due;
        uint8_t slots; /* Number of node slots on the disk, or 0 if not opened yet. */
        char text[DISK_ERROR_SIZE + 64];

        bool message_pending[DISK_NODES_MAX];
        uint16_t message_size[DISK_NODES_MAX];
        uint8_t message[DISK_NODES_MAX][DISK_MESSAGE_PAYLOAD_MAX];
        uint64_t message_seq;
        uint64_t received_seq[DISK_NODES_MAX];
        /* Outgoing heartbeat packets are held until this time, so that a burst of them needs only one disk
         * operation. */
        instant message_due;
};

static void schedule_next_operation(struct disk *d);

static void set_disk_health(struct disk *d, enum disk_fault fault, const char *text)
{
        bool works = fault == DISK_FAULT_NONE;
        bool same = d->reported && d->healthy == works && strcmp(d->text, text) == 0;

        d->healthy = works;
        d->fault = fault;
        text_copy(d->text, sizeof(d->text), text);
        d->reported = true;
        if (!same)
                d->setup.on_state(d->setup.user, works, d->text);
}

/* --- The haven-disk process --- */

static void disconnect_helper(struct disk *d)
{
        loop_timer_cancel(d->timer);
        d->phase = DISK_NOT_RUNNING;
        d->number++;
}

static void on_timer(void *user)
{
        schedule_next_operation(user);
}

static void on_helper_exit(void *user, int status)
{
        struct disk *d = user;
        char how[CHILD_STATUS_TEXT_SIZE], text[CHILD_STATUS_TEXT_SIZE + 96];

        bool refused = d->phase == DISK_STARTING && d->shared->error_text[0];
        disconnect_helper(d);
        if (!refused) {
                snprintf(
                        text, sizeof(text),
                        "is unavailable, because the helper process haven-disk exited (%s); havend's log shows why",
                        child_status_format(status, how));
                set_disk_health(d, DISK_FAULT_ACCESS, text);
        }
        supervised_restart_later(&d->helper);
}

static int spawn_helper(struct disk *d)
{
        char nodes[8], self[8];
        char *argv[] = {d->program, d->device, d->lock, d->cluster, nodes, self, nullptr};
        char *environment[] = {nullptr};
        struct child_setup setup = {.argv = argv, .environment = environment, .stdin_fd = d->memory_fd};

        snprintf(nodes, sizeof(nodes), "%u", d->setup.node_count);
        snprintf(self, sizeof(self), "%u", d->setup.self);
        return supervised_start(&d->helper, &setup);
}

static void start_helper(void *user)
{
        struct disk *d = user;

        d->shared->error_text[0] = '\0';
        d->shared->test_error = 0;
        d->phase = DISK_STARTING;
        d->began = instant_now();
        /* Reset the voting state, to discard any operation that the previous haven-disk did not finish. */
        disk_voter_init(&d->voter, d->setup.self, d->setup.node_count, d->setup.writer, d->setup.interval,
                        d->began);
        int error = spawn_helper(d);
        if (!error)
                return;
        disconnect_helper(d);
        char text[DISK_ERROR_SIZE];
        snprintf(
                text, sizeof(text),
                "is unavailable, because haven cannot start its helper process haven-disk: %s; check haven's installation and the free memory",
                strerror(-error));
        set_disk_health(d, DISK_FAULT_ACCESS, text);
        supervised_restart_later(&d->helper);
}

/* --- Disk operations --- */

static size_t record_encode(struct disk *d, struct disk_record *r)
{
        r->written = (uint64_t)time(nullptr);
        return disk_record_encode(r, d->shared->header.uuid, &d->setup.keys, d->shared->write);
}

static void encode_pending_messages(struct disk *d)
{
        struct disk_shared_memory *shared = d->shared;

        d->wrote_message = false;
        for (uint8_t i = 0; i < d->setup.node_count; i++) {
                shared->outbox_n[i] = 0;
                if (!d->message_pending[i])
                        continue;
                shared->outbox_n[i] =
                        (uint32_t)disk_message_encode(++d->message_seq, shared->header.uuid, d->message[i],
                                                      d->message_size[i], shared->outbox[i]);
                d->message_pending[i] = false;
                d->wrote_message = true;
        }
}

static bool is_message_due(const struct disk *d, instant now)
{
        for (uint8_t i = 0; i < d->setup.node_count; i++)
                if (d->message_pending[i])
                        return instant_reached(now, d->message_due);
        return false;
}

static bool begin_disk_operation(struct disk *d)
{
        struct voter_operation op;
        instant now = instant_now();

        if (is_message_due(d, now))
                disk_voter_schedule_read_now(&d->voter, now);
        if (!disk_voter_begin_operation(&d->voter, now, &op))
                return false;
        d->began = now;
        d->phase = DISK_BUSY;
        d->number++;
        d->shared->write_index = op.index;
        d->shared->write_n = op.write ? (uint32_t)record_encode(d, &op.record) : 0;
        encode_pending_messages(d);
        /* The periodic test write makes an operation slower. Add it only to an operation that writes nothing
         * else and whose result no request is waiting for. */
        d->shared->test_write = !op.write && !d->wrote_message && !d->vote_needed && d->voter.usable &&
                                d->voter.op.request.type == ARBITER_NO_REQUEST &&
                                instant_reached(now, d->write_test_due);
        if (supervised_send(&d->helper, &d->number, sizeof(d->number)) != 0)
                return false; /* haven-disk has exited; on_helper_exit() handles that. */
        return true;
}

static void schedule_next_operation(struct disk *d)
{
        instant now = instant_now();
        char text[64], silent[DURATION_TEXT_SIZE];

        if (d->phase == DISK_IDLE && !begin_disk_operation(d)) {
                instant due = disk_voter_deadline(&d->voter);
                for (uint8_t i = 0; i < d->setup.node_count; i++)
                        if (d->message_pending[i])
                                due = instant_min(due, d->message_due);
                loop_timer_start(d->timer, span_between(now, due), SPAN_ZERO);
                return;
        }
        if (d->phase != DISK_BUSY)
                return;
        if (span_between(d->began, now).us > HANG_REPORT_THRESHOLD.us && d->healthy) {
                snprintf(text, sizeof(text), "has not responded for %s",
                         duration_format(span_s(span_between(d->began, now).us / 1000000), silent));
                set_disk_health(d, DISK_FAULT_ACCESS, text);
        }
        loop_timer_start(d->timer, span_ms(HANG_CHECK_INTERVAL_MS), SPAN_ZERO);
}

static void deliver_messages(struct disk *d)
{
        struct disk_shared_memory *shared = d->shared;
        instant received = instant_now();
        const uint8_t *packet;
        uint64_t number;
        size_t n;

        for (uint8_t i = 0; i < d->setup.node_count && d->setup.on_packet; i++) {
                if (i == d->setup.self || shared->inbox_n[i] < DISK_BLOCK_SIZE ||
                    shared->inbox_n[i] > DISK_MESSAGE_SIZE ||
                    disk_message_decode(shared->inbox[i], shared->inbox_n[i], shared->header.uuid, &number,
                                        &packet, &n) != DISK_OK ||
                    number == d->received_seq[i])
                        continue;
                d->received_seq[i] = number;
                d->setup.on_packet(d->setup.user, i, packet, n, received);
        }
}

static void decode_newest_records(struct disk *d, struct voter_result *r)
{
        struct disk_shared_memory *shared = d->shared;

        for (uint8_t i = 0; i < d->voter.node_count; i++) {
                const uint8_t *bytes[2] = {shared->read[i], shared->read[i] + DISK_RECORD_SIZE};
                size_t n[2] = {shared->read_n[i][0], shared->read_n[i][1]};
                bool sane = n[0] >= DISK_BLOCK_SIZE && n[0] <= DISK_RECORD_SIZE && n[1] >= DISK_BLOCK_SIZE &&
                            n[1] <= DISK_RECORD_SIZE;
                r->found[i].status =
                        sane ? disk_record_decode_newest(bytes, n, shared->header.uuid, i, &d->setup.keys,
                                                         &r->found[i].record, &r->found[i].index)
                             : DISK_BAD_VALUE;
        }
}

/* Returns true if one of this node's records on the disk is still authenticated with a key that is being
 * retired. No node could read that record once the key is removed. */
static bool own_record_uses_old_key(const struct disk *d)
{
        const struct disk_shared_memory *shared = d->shared;
        struct disk_keys first = {.count = 1};
        struct disk_record r;
        bool stale = false;

        if (d->setup.keys.count < 2)
                return false;
        memcpy(first.key[0], d->setup.keys.key[0], sizeof(first.key[0]));
        for (unsigned i = 0; i < 2; i++)
                stale |= disk_record_decode(shared->read[d->setup.self] + i * (size_t)DISK_RECORD_SIZE,
                                            shared->read_n[d->setup.self][i], shared->header.uuid,
                                            d->setup.self, &first, &r) == DISK_AUTH_FAILED;
        sodium_memzero(&first, sizeof(first));
        return stale;
}

static const char *describe_failure(const struct disk *d, char *text, size_t size)
{
        const struct disk_shared_memory *shared = d->shared;

        if (shared->read_error == -ESTALE)
                snprintf(text, size, "was reinitialized ('haven disk init') while in use; restart havend");
        else if (shared->write_error || shared->outbox_error)
                snprintf(text, size, "cannot be written: %s",
                         strerror(shared->write_error ? -shared->write_error : -shared->outbox_error));
        else if (shared->read_error)
                snprintf(text, size, "cannot be read: %s", strerror(-shared->read_error));
        else
                text_copy(text, size, d->voter.text);
        return text;
}

static enum disk_fault classify_fault(const struct disk *d, const struct voter_result *r)
{
        const struct disk_shared_memory *shared = d->shared;

        if (shared->read_error)
                return shared->read_error == -ESTALE ? DISK_FAULT_CONTENT : DISK_FAULT_ACCESS;
        if (shared->write_error || shared->outbox_error)
                return DISK_FAULT_WRITE;
        if (d->voter.usable)
                return DISK_FAULT_NONE;
        for (uint8_t i = 0; i < d->voter.node_count; i++)
                if (r->found[i].status == DISK_AUTH_FAILED)
                        return DISK_FAULT_KEY;
        return DISK_FAULT_CONTENT;
}

/* Records whether the writes of the finished operation succeeded, and schedules the next test write. A real
 * write (a record or a packet) also shows whether the disk is writable, so it postpones the test write. */
static void record_write_result(struct disk *d)
{
        const struct disk_shared_memory *shared = d->shared;

        if (shared->write_n || d->wrote_message)
                d->write_error = shared->write_error ? shared->write_error : shared->outbox_error;
        else if (shared->test_write && !shared->read_error)
                d->write_error = shared->test_error;
        else
                return;
        d->write_test_due =
                instant_add(instant_now(), d->write_error ? WRITE_TEST_RETRY : WRITE_TEST_INTERVAL);
}

static void complete_disk_operation(struct disk *d)
{
        static struct voter_result r; /* Static because it is large; only one thread runs this. */
        struct disk_shared_memory *shared = d->shared;
        struct arbiter_reply answer;
        char text[VOTER_TEXT_SIZE + 64];
        instant asked;

        r.wrote = shared->write_n && shared->write_error == 0;
        r.read = shared->read_error == 0;
        r.read_began = (instant){shared->read_began_us};
        r.read_ended = (instant){shared->read_ended_us};
        if (r.read)
                decode_newest_records(d, &r);
        r.own_record_has_old_key =
                r.read && r.found[d->setup.self].status == DISK_OK && own_record_uses_old_key(d);
        bool answered = disk_voter_complete_operation(&d->voter, &r, &answer, &asked);
        enum disk_fault fault = classify_fault(d, &r);
        record_write_result(d);
        set_disk_health(d, fault,
                        fault == DISK_FAULT_NONE ? "works" : describe_failure(d, text, sizeof(text)));
        if (answered)
                d->setup.on_reply(d->setup.user, &answer, asked, d->voter.text);
        if (r.read)
                deliver_messages(d);
        /* Become idle only after the callbacks. Otherwise a request from a callback could start an operation
         * that overwrites the data passed to the callback. */
        d->phase = DISK_IDLE;
}

static void on_helper_message(struct disk *d, const struct disk_ipc_message *word)
{
        switch (word->state) {
        case DISK_IPC_WAITING:
                set_disk_health(
                        d, DISK_FAULT_ACCESS,
                        "cannot be used yet, because a write by the previous haven-disk process has not finished; check whether the disk is hung");
                break;
        case DISK_IPC_OPEN_FAILED: set_disk_health(d, DISK_FAULT_ACCESS, d->shared->error_text); break;
        case DISK_IPC_OPEN:
                if (d->phase != DISK_STARTING)
                        break;
                d->phase = DISK_IDLE;
                d->slots = d->shared->header.node_count < DISK_NODES_MAX ? d->shared->header.node_count
                                                                         : DISK_NODES_MAX;
                if (d->slots > d->voter.node_count)
                        disk_voter_set_slot_count(&d->voter, d->slots);
                break;
        case DISK_IPC_DONE:
                if (d->phase == DISK_BUSY && word->number == d->number)
                        complete_disk_operation(d);
                break;
        default: break;
        }
}

static void on_socket_readable(void *user, int events)
{
        struct disk *d = user;
        struct disk_ipc_message word;

        size_t n = supervised_receive(&d->helper, &word, sizeof(word), 0);
        if (d->helper.socket == -1)
                return; /* haven-disk has exited; on_helper_exit() handles that. */
        if (n == sizeof(word))
                on_helper_message(d, &word);
        schedule_next_operation(d);
}

/* --- Interface for haven-core --- */

static int allocate_resources(struct disk *d, uv_loop_t *loop)
{
        const struct supervised_setup helper = {
                .loop = loop,
                .backoff = {.first = HELPER_RESTART_DELAY, .max = HELPER_RESTART_DELAY},
                .on_socket = on_socket_readable,
                .on_exit = on_helper_exit,
                .on_restart = start_helper,
                .user = d};
        int error = supervised_init(&d->helper, &helper);

        if (error)
                return error;
        d->memory_fd = memfd_create("haven-disk", MFD_CLOEXEC);
        if (d->memory_fd == -1 || ftruncate(d->memory_fd, sizeof(*d->shared)) == -1)
                return -errno;
        d->shared = mmap(nullptr, sizeof(*d->shared), PROT_READ | PROT_WRITE, MAP_SHARED, d->memory_fd, 0);
        if (d->shared == MAP_FAILED)
                return -errno;
        d->timer = loop_timer_new(loop, on_timer, d);
        return d->timer ? 0 : -ENOMEM;
}

int disk_arbiter_new(const struct disk_setup *setup, struct disk **ret_disk)
{
        struct disk *d = calloc(1, sizeof(*d));

        if (!d)
                return -ENOMEM;
        d->setup = *setup;
        d->memory_fd = -1;
        d->shared = MAP_FAILED;
        text_copy(d->program, sizeof(d->program), setup->program);
        text_copy(d->device, sizeof(d->device), setup->device);
        text_copy(d->lock, sizeof(d->lock), setup->lock);
        text_copy(d->cluster, sizeof(d->cluster), setup->cluster);
        randombytes_buf(&d->message_seq, sizeof(d->message_seq));
        int error = allocate_resources(d, setup->loop);
        if (error) {
                disk_arbiter_free(d);
                return error;
        }
        *ret_disk = d;
        return 0;
}

void disk_arbiter_start(struct disk *d)
{
        if (d->started)
                return;
        d->started = true;
        start_helper(d);
}

uint8_t disk_arbiter_slot_count(const struct disk *d)
{
        return d->slots;
}

void disk_arbiter_free(struct disk *d)
{
        if (!d)
                return;
        supervised_stop(&d->helper, EXIT_TIMEOUT_MS); /* haven-disk exits when its socket is closed. */
        supervised_destroy(&d->helper);
        loop_timer_free(d->timer);
        if (d->shared != MAP_FAILED)
                munmap(d->shared, sizeof(*d->shared));
        cleanup_close(&d->memory_fd);
        sodium_memzero(&d->setup.keys, sizeof(d->setup.keys));
        free(d);
}

void disk_arbiter_set_read_interval(struct disk *d, span interval)
{
        d->setup.interval = d->voter.interval = interval;
}

void disk_arbiter_set_keys(struct disk *d, const struct disk_keys *keys)
{
        d->setup.keys = *keys;
}

void disk_arbiter_submit_request(struct disk *d, const struct arbiter_request *question)
{
        d->vote_needed = question->type != ARBITER_PROBE;
        disk_voter_submit_request(&d->voter, question);
        schedule_next_operation(d);
}

int disk_arbiter_send_packet(struct disk *d, uint8_t to, const uint8_t *bytes, size_t n)
{
        if (n > DISK_MESSAGE_PAYLOAD_MAX)
                return -EMSGSIZE;
        memcpy(d->message[to], bytes, n);
        d->message_size[to] = (uint16_t)n;
        d->message_pending[to] = true;
        /* Start the write at once, unless an operation began less than a quarter of an interval ago. In that
         * case wait, so that the packets of a burst are written together. */
        d->message_due = instant_add(d->began, span_us(d->setup.interval.us / 4));
        schedule_next_operation(d);
        return d->healthy ? 0 : -EIO;
}

bool disk_arbiter_is_healthy(const struct disk *d)
{
        return d->healthy;
}

enum disk_fault disk_arbiter_get_fault(const struct disk *d, char *text, size_t size)
{
        if (!d->reported) {
                text_format(text, size, "%s has not been read yet", d->device);
                return DISK_FAULT_ACCESS;
        }
        if (!d->healthy) {
                text_format(text, size, "%s%s %s", d->device, strcmp(d->text, d->voter.text) == 0 ? ":" : "",
                            d->text);
                return d->fault;
        }
        if (!d->write_error)
                return DISK_FAULT_NONE;
        text_format(text, size, "%s cannot be written: %s", d->device, strerror(-d->write_error));
        return DISK_FAULT_WRITE;
}

const char *disk_arbiter_describe(const struct disk *d, char *text, size_t size)
{
        char took[DURATION_TEXT_SIZE];

        if (d->healthy)
                snprintf(text, size, "%s responds in %s", d->device,
                         duration_format(d->voter.last_duration, took));
        else
                snprintf(text, size, "%s %s", d->device, d->text);
        return text;
}
