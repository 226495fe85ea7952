/* `haven disk`: formats, shows, measures and clears an arbiter disk. */
#include "tools/cli/offline.h"

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/parse.h"
#include "base/text.h"
#include "cluster/timing/timing.h"
#include "net/heartbeat/key.h"
#include "quorum/disk/device.h"
#include "quorum/pill/format.h"
#include "tools/cli/json_result.h"

#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* --- Measuring a disk --- */

/* `haven disk measure`: measures the latency of the shared disk that serves as the quorum tiebreaker
 * (arbiter), and compares it with what the configured timeouts allow. */

#define SAMPLES_MAX      200
#define MEASURE_DURATION span_s(10)

struct latency_samples {
        size_t count;
        span total_time[SAMPLES_MAX]; /* duration of one write plus a read of all nodes' records */
        span write_time[SAMPLES_MAX];
};

static span round_down_to_ms(span s)
{
        return span_ms(s.us > 0 ? s.us / 1000 : 0);
}

struct disk_latency_limits cli_disk_latency_limits(const struct config *c)
{
        struct timing t = timing_derive(c->heartbeat, c->dead);
        span lease = timing_arbiter_lease(&t, config_disk_lease_time(c));

        /* When the other nodes stop responding, the leader waits one and a half heartbeat intervals before it
         * renews its lease through the disk instead. The first disk operation must therefore finish within
         * the rest of the lease. */
        return (struct disk_latency_limits){
                .failure_timeout = span_max(c->dead, config_disk_lease_time(c)),
                .first_operation = round_down_to_ms(span_sub(t.lease, span_us(c->heartbeat.us * 3 / 2))),
                .later_operation = round_down_to_ms(span_us(span_sub(lease, c->heartbeat).us / 2))};
}

/* Imitates the I/O with which a node renews its lease on the quorum tiebreaker disk: one write, followed by a
 * read of all nodes' records. The write goes to a scratch block, so that it is safe in a running cluster.
 * Stores the duration of the write in *ret_wrote. Returns 0 or a negative errno. */
static int run_write_read_cycle(const struct disk_device *device, const struct disk_header *h,
                                span *ret_wrote)
{
        static alignas(DISK_BLOCK_SIZE) uint8_t scratch[DISK_BLOCK_SIZE], bytes[2 * DISK_RECORD_SIZE],
                mail[DISK_MESSAGE_SIZE];
        instant began = instant_now();
        size_t n[2];
        int error = disk_device_write(device, DISK_SCRATCH_OFFSET, scratch, sizeof(scratch));

        *ret_wrote = span_between(began, instant_now());
        for (uint8_t i = 0; i < h->node_count && !error; i++) {
                error = disk_device_read_records(device, h, i, bytes, n);
                if (!error)
                        error = disk_device_read_message(device, i, 0, mail, n);
        }
        return error;
}

static int collect_samples(const struct disk_device *device, const struct disk_header *h,
                           struct latency_samples *s)
{
        instant from = instant_now();

        while (s->count < SAMPLES_MAX && span_between(from, instant_now()).us < MEASURE_DURATION.us) {
                instant began = instant_now();
                int error = run_write_read_cycle(device, h, &s->write_time[s->count]);
                if (error)
                        return error;
                s->total_time[s->count++] = span_between(began, instant_now());
        }
        return 0;
}

static int compare_by_duration(const void *x, const void *y)
{
        const span *a = x, *b = y;

        return (a->us > b->us) - (a->us < b->us);
}

/* Returns a percentile of a sorted sample. */
static span get_percentile(const span *of, size_t count, size_t percent)
{
        size_t i = count * percent / 100;

        return of[i < count ? i : count - 1];
}

static void print_latency_stats(const char *what, const span *of, size_t count)
{
        char median[DURATION_TEXT_SIZE], p99[DURATION_TEXT_SIZE], slowest[DURATION_TEXT_SIZE];

        printf("%s: median %s, 99th percentile %s, maximum %s\n", what,
               duration_format(of[count / 2], median), duration_format(get_percentile(of, count, 99), p99),
               duration_format(of[count - 1], slowest));
}

/* Checks that the slowest measured write and read of the tiebreaker disk fits within the configured timeouts,
 * and suggests a longer timeout if it does not. For the repeated operations that renew the lease, the
 * timeouts must allow twice the measured time, as a safety margin. */
static enum cli_status check_latency_limits(const struct config *c, span slowest)
{
        struct disk_latency_limits need = cli_disk_latency_limits(c);
        char first[DURATION_TEXT_SIZE], each[DURATION_TEXT_SIZE], took[DURATION_TEXT_SIZE],
                better[SPAN_TEXT_SIZE];
        span twice = span_multiply(slowest, 2);

        duration_format(span_ms(span_to_ms(slowest)), took);
        printf("with the timeouts in %s, the first write and read of the arbiter disk after a node failure must take at most %s, and each later write and read at most %s\n",
               c->path, duration_format(need.first_operation, first),
               duration_format(need.later_operation, each));
        if (need.first_operation.us < slowest.us)
                return cli_fail(
                        "the disk is too slow (its slowest write and read took %s): groups would be interrupted when a node fails; to "
                        "increase the failure timeout, set dead = %s or more in the cluster section",
                        took,
                        span_format(span_ms(span_to_ms(span_add(span_us(c->heartbeat.us * 2),
                                                                span_us(twice.us * 5 / 4)))),
                                    better));
        if (need.later_operation.us < twice.us)
                return cli_fail(
                        "the disk is too slow (its slowest write and read took %s): there is too little safety margin, because groups would stop if a disk operation took twice that long; to increase the disk timeout, set dead = %s or more in the arbiter disk section",
                        took,
                        span_format(span_s((twice.us * 5 / 2 + c->heartbeat.us) / 1000000 + 1), better));
        return CLI_OK;
}

static void print_latency_json(const char *path, const struct latency_samples *s)
{
        json_auto_t *j =
                json_pack("{s:s, s:I, s:I, s:I, s:I, s:I}", "device", path, "count", (json_int_t)s->count,
                          "write_us_half", (json_int_t)s->write_time[s->count / 2].us, "half_us",
                          (json_int_t)s->total_time[s->count / 2].us, "most_us",
                          (json_int_t)get_percentile(s->total_time, s->count, 99).us, "slowest_us",
                          (json_int_t)s->total_time[s->count - 1].us);

        cli_print_json(j, JSON_INDENT(2));
}

static enum cli_status measure_disk_latency(const struct arguments *a, const struct config *c,
                                            const char *path)
{
        static struct latency_samples s;
        struct disk_header h;
        char why[DISK_ERROR_SIZE];
        struct disk_device area;

        if (disk_device_open(&area, path, true, why) != 0)
                return cli_fail("%s %s", path, why);
        if (disk_device_verify_header(&area, c->cluster, (uint8_t)c->node_count, &h, why) != 0) {
                disk_device_close(&area);
                return cli_fail("%s %s", path, why);
        }
        int error = collect_samples(&area, &h, &s);
        disk_device_close(&area);
        if (error || s.count == 0)
                return cli_fail(
                        "cannot write and read %s: %s; check that the disk is attached and writable, and look for I/O errors with 'dmesg'",
                        path, strerror(-error));
        qsort(s.total_time, s.count, sizeof(s.total_time[0]), compare_by_duration);
        qsort(s.write_time, s.count, sizeof(s.write_time[0]), compare_by_duration);
        if (a->given[OPTION_JSON]) {
                print_latency_json(path, &s);
                return CLI_OK;
        }
        printf("%s: measured %zu operations%s\n", path, s.count,
               area.direct
                       ? ""
                       : " through the page cache; that is safe only if all nodes run on this kernel (for example, as containers on one host)");
        print_latency_stats("write", s.write_time, s.count);
        print_latency_stats("write followed by a read of all nodes' records", s.total_time, s.count);
        return check_latency_limits(c, s.total_time[s.count - 1]);
}

/* --- Clearing a disk --- */

/* `haven disk clear`: removes the pending poison pills (reset requests, as in SBD) for one node from the
 * shared disk. */

static alignas(DISK_BLOCK_SIZE) uint8_t block_buffer[DISK_BLOCK_SIZE];

static enum cli_status derive_disk_auth_keys(const struct config *c, struct disk_keys *ret_keys)
{
        char reason[KEY_ERROR_SIZE];
        struct keyring keys;

        if (key_load(c->key_path, &keys, reason) < 0)
                return cli_fail("%s", reason);
        *ret_keys = (struct disk_keys){.count = keys.count};
        for (size_t i = 0; i < keys.count; i++)
                disk_key_derive(keys.key[i].secret, c->cluster, ret_keys->key[i]);
        key_wipe(&keys);
        return CLI_OK;
}

/* Removes the poison pill (reset request) that node `sender` has written for node `to`. Returns 1 if there
 * was one, 0 if not, or a negative errno. */
static int clear_poison_pill_from_sender(const struct disk_device *device, const struct disk_header *h,
                                         const struct disk_keys *keys, uint8_t sender, uint8_t to)
{
        struct pill_table pills;
        int error = disk_device_read(device, pill_table_offset(sender), block_buffer, sizeof(block_buffer));

        if (error)
                return error;
        if (pill_table_decode(block_buffer, h->uuid, sender, keys, &pills) != DISK_OK ||
            pills.to[to].number == 0)
                return 0;
        pills.to[to] = (struct poison_pill){.number = 0};
        pill_table_encode(&pills, h->uuid, keys, block_buffer);
        error = disk_device_write(device, pill_table_offset(sender), block_buffer, sizeof(block_buffer));
        return error ? error : 1;
}

static enum cli_status clear_poison_pills_for_node(const struct config *c, const char *path, int node)
{
        struct disk_header h;
        struct disk_keys keys;
        char why[DISK_ERROR_SIZE];
        struct disk_device area;
        int count = 0, n = 0;

        if (derive_disk_auth_keys(c, &keys) != CLI_OK)
                return CLI_FAILED;
        if (disk_device_open(&area, path, true, why) != 0)
                return cli_fail("%s %s", path, why);
        if (disk_device_verify_header(&area, c->cluster, (uint8_t)c->node_count, &h, why) != 0 ||
            node > h.node_count) {
                disk_device_close(&area);
                return why[0] ? cli_fail("%s %s", path, why)
                              : cli_fail(
                                        "%s is initialized for %u nodes, so node %d does not exist; 'haven disk show' lists the node numbers",
                                        path, h.node_count, node);
        }
        for (uint8_t i = 0; i < h.node_count && n >= 0; i++) {
                n = clear_poison_pill_from_sender(&area, &h, &keys, i, (uint8_t)(node - 1));
                count += n > 0;
        }
        disk_device_close(&area);
        sodium_memzero(&keys, sizeof(keys));
        if (n < 0)
                return cli_fail("%s: %s", path, strerror(-n));
        printf("%s: removed %d poison pill%s\n", path, count, count == 1 ? "" : "s");
        return CLI_OK;
}

static enum cli_status command_disk_clear(const struct arguments *a, const char *path)
{
        uint64_t node;

        if (a->count != 3 || !number_parse(a->positional[2], 1, DISK_NODES_MAX, &node))
                return cli_fail(
                        "a node number is required: haven disk clear DEVICE NUMBER; 'haven disk show' "
                        "lists the numbers");
        auto_config struct config *c = cli_load_config_file(a->value[OPTION_CONFIG]);
        if (!c)
                return CLI_FAILED;
        return clear_poison_pills_for_node(c, path, (int)node);
}

/* --- The other subcommands --- */

/* Seconds for which `haven disk init` watches the disk for writes before overwriting it. Any node that still
 * uses the disk writes at least once in that time. */
#define WRITER_DETECTION_S 2
#define WRITE_CHUNK_SIZE   (64 * DISK_BLOCK_SIZE)

static alignas(DISK_BLOCK_SIZE) uint8_t record_buffers[DISK_NODES_MAX][2 * DISK_RECORD_SIZE];
static alignas(DISK_BLOCK_SIZE) uint8_t zeros[WRITE_CHUNK_SIZE];

/* The newest record that one node has written to the quorum tiebreaker disk. The record is decoded without
 * the cluster key, and is therefore not authenticated. */
struct node_disk_records {
        enum disk_decode_result record_status;
        struct disk_record record;
        enum disk_decode_result pill_reader_status;
        /* the status record of the node's haven-pill process, which checks the disk for poison pills
         * (requests that the node reset itself, as in SBD) */
        struct pill_node_status pill_reader;
};

static int read_all_node_records(const struct disk_device *device, const struct disk_header *h,
                                 struct node_disk_records *ret_slot)
{
        static const struct disk_keys no_keys;
        static alignas(DISK_BLOCK_SIZE) uint8_t block[DISK_BLOCK_SIZE];
        int error = 0;

        for (uint8_t i = 0; i < h->node_count && !error; i++) {
                const uint8_t *bytes[2] = {record_buffers[i], record_buffers[i] + DISK_RECORD_SIZE};
                size_t n[2];
                unsigned which;
                error = disk_device_read_records(device, h, i, record_buffers[i], n);
                if (!error)
                        ret_slot[i].record_status = disk_record_decode_newest(bytes, n, h->uuid, i, &no_keys,
                                                                              &ret_slot[i].record, &which);
                if (!error)
                        error = disk_device_read(device, pill_status_offset(i), block, sizeof(block));
                if (!error)
                        ret_slot[i].pill_reader_status =
                                pill_status_decode(block, h->uuid, i, &no_keys, &ret_slot[i].pill_reader);
        }
        return error;
}

static void format_uuid(const uint8_t uuid[static DISK_UUID_SIZE], char text[static 37])
{
        char *at = text;

        for (int i = 0; i < DISK_UUID_SIZE; i++)
                at += sprintf(at, "%s%02x", i == 4 || i == 6 || i == 8 || i == 10 ? "-" : "", uuid[i]);
}

static bool read_header(const struct disk_device *device, struct disk_header *ret_header,
                        enum disk_decode_result *ret_is)
{
        static alignas(DISK_BLOCK_SIZE) uint8_t block[DISK_BLOCK_SIZE];

        *ret_is = DISK_BLANK;
        if (disk_device_read(device, 0, block, sizeof(block)) == 0)
                *ret_is = disk_header_decode(block, ret_header);
        return *ret_is == DISK_OK;
}

/* --- init --- */

/* Creates a file of the required size if `path` is missing or is an empty file. Leaves anything else, such as
 * a device, unchanged. Returns 0 or a negative errno. */
static int create_backing_file(const char *path, uint64_t bytes)
{
        struct stat is = {0};
        bool absent = stat(path, &is) == -1 && errno == ENOENT;

        if (!absent && (!S_ISREG(is.st_mode) || is.st_size != 0))
                return 0;
        if (absent && text_starts_with(path, "/dev/"))
                return -ENOENT; /* Do not create a file in place of a missing device. */
        auto_close int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
        if (fd == -1)
                return -errno;
        return -posix_fallocate(fd, 0, (off_t)bytes);
}

/* Returns true if the block device is mounted or otherwise in use by the system. In that case, opening it
 * with O_EXCL fails with EBUSY (see open(2)). */
static bool is_device_in_use(const char *path)
{
        auto_close int fd = open(path, O_RDONLY | O_EXCL | O_CLOEXEC);

        return fd == -1 && errno == EBUSY;
}

static bool detect_active_writer(const struct disk_device *device, const struct disk_header *h,
                                 uint8_t *ret_node)
{
        static struct node_disk_records before[DISK_NODES_MAX], after[DISK_NODES_MAX];
        static uint8_t mail[2][DISK_NODES_MAX][DISK_NODES_MAX][DISK_MESSAGE_HEADER_SIZE];
        static alignas(DISK_BLOCK_SIZE) uint8_t bytes[DISK_MESSAGE_SIZE];
        size_t n;

        for (int pass = 0; pass < 2; pass++) {
                if (pass)
                        sleep(WRITER_DETECTION_S);
                if (read_all_node_records(device, h, pass ? after : before) != 0)
                        /* If the old records cannot be read, assume no writer, so that the disk can be
                         * initialized. */
                        return false;
                for (uint8_t i = 0; i < h->node_count; i++)
                        for (uint8_t j = 0; j < h->node_count; j++)
                                if (disk_device_read_message(device, i, j, bytes, &n) == 0)
                                        memcpy(mail[pass][i][j], bytes, DISK_MESSAGE_HEADER_SIZE);
        }
        for (uint8_t i = 0; i < h->node_count; i++)
                if (before[i].record_status != after[i].record_status ||
                    (after[i].record_status == DISK_OK && before[i].record.seq != after[i].record.seq) ||
                    (after[i].pill_reader_status == DISK_OK &&
                     before[i].pill_reader.count != after[i].pill_reader.count) ||
                    memcmp(mail[0][i], mail[1][i], sizeof(mail[0][i])) != 0) {
                        *ret_node = i;
                        return true;
                }
        return false;
}

/* Checks that the disk is large enough, is not in use, and holds no data (unless `force` is set). Returns
 * CLI_OK if it may be formatted; otherwise prints the reason for refusing. */
static enum cli_status check_safe_to_init(const struct disk_device *device, const char *path, uint8_t nodes,
                                          bool force)
{
        char what[DISK_ERROR_SIZE];
        struct disk_header h;
        enum disk_decode_result is;
        uint8_t node;

        if (device->block_device && is_device_in_use(path))
                return cli_fail(
                        "%s is mounted or otherwise in use; nothing was written; the arbiter disk must be a device or partition that nothing else uses",
                        path);
        if (device->bytes < DISK_REQUIRED_SIZE(nodes))
                return cli_fail(
                        "%s is too small: it has %llu KiB, but %u nodes require %llu KiB; nothing was written; use a larger device",
                        path, (unsigned long long)device->bytes / 1024, nodes,
                        (unsigned long long)DISK_REQUIRED_SIZE(nodes) / 1024);
        if (read_header(device, &h, &is)) {
                if (!force)
                        return cli_fail(
                                "%s is already initialized for cluster %s (%u nodes); initializing it again erases the votes that protect the cluster from split brain. To initialize it anyway, stop havend on all nodes, then add --force",
                                path, h.cluster, h.node_count);
                if (detect_active_writer(device, &h, &node))
                        return cli_fail(
                                "%s: node %u of cluster %s is currently writing to it as its arbiter disk; stop "
                                "havend on all nodes first; nothing was written",
                                path, node + 1u, h.cluster);
                return CLI_OK;
        }
        if (!force && disk_device_has_foreign_data(device, what))
                return cli_fail("%s contains %s; nothing was written; use --force to overwrite it", path,
                                what);
        if (!force && is != DISK_BLANK)
                return cli_fail("%s is not empty (its first block is not zero); nothing was written; use "
                                "--force to overwrite it",
                                path);
        return CLI_OK;
}

static int format_disk_area(const struct disk_device *device, const struct config *c, uint8_t nodes,
                            const char *path)
{
        static alignas(DISK_BLOCK_SIZE) uint8_t block[DISK_BLOCK_SIZE];
        struct disk_header h = {.node_count = nodes, .made = (uint64_t)time(nullptr)};
        uint64_t bytes = DISK_REQUIRED_SIZE(nodes);
        bool shown = isatty(STDERR_FILENO);
        int error = 0;

        text_copy(h.cluster, sizeof(h.cluster), c->cluster);
        randombytes_buf(h.uuid, sizeof(h.uuid));
        for (uint64_t at = 0; at < bytes && !error; at += WRITE_CHUNK_SIZE) {
                uint64_t n = bytes - at < WRITE_CHUNK_SIZE ? bytes - at : WRITE_CHUNK_SIZE;
                error = disk_device_write(device, at, zeros, (size_t)n);
                if (shown)
                        fprintf(stderr, "\r%s: %llu of %llu KiB", path, (unsigned long long)(at + n) / 1024,
                                (unsigned long long)bytes / 1024);
        }
        if (shown)
                fputs("\r\033[K", stderr);
        /* Write the header last, so that an incompletely formatted disk is not recognized as valid. */
        disk_header_encode(&h, block);
        return error ? error : disk_device_write(device, 0, block, sizeof(block));
}

/* Returns the number of nodes to reserve space for, or 0 if --nodes is out of range. */
static uint8_t requested_node_capacity(const struct arguments *a, const struct config *c)
{
        int nodes = a->given[OPTION_NODES] ? atoi(a->value[OPTION_NODES]) : (int)c->node_count;

        return nodes >= (int)c->node_count && nodes <= DISK_NODES_MAX ? (uint8_t)nodes : 0;
}

static enum cli_status init_disk(const struct arguments *a, const struct config *c, const char *path)
{
        char why[DISK_ERROR_SIZE];
        struct disk_device area;
        uint8_t nodes = requested_node_capacity(a, c);

        if (nodes == 0)
                return cli_fail("invalid --nodes %s: the value must be between %zu (the configured number "
                                "of nodes) and %d",
                                a->value[OPTION_NODES], c->node_count, DISK_NODES_MAX);
        int error = create_backing_file(path, DISK_REQUIRED_SIZE(nodes));
        if (error)
                return cli_fail("cannot create %s: %s", path, strerror(-error));
        if (disk_device_open(&area, path, true, why) != 0)
                return cli_fail("%s %s", path, why);
        enum cli_status status = check_safe_to_init(&area, path, nodes, a->given[OPTION_FORCE]);
        if (status == CLI_OK) {
                error = format_disk_area(&area, c, nodes, path);
                if (error)
                        status = cli_fail("cannot write %s: %s", path, strerror(-error));
                else
                        printf("%s: initialized for cluster %s, %u nodes, %llu KiB\n", path, c->cluster,
                               nodes, (unsigned long long)DISK_REQUIRED_SIZE(nodes) / 1024);
        }
        disk_device_close(&area);
        return status;
}

/* --- show --- */

static const char *const record_type_names[] = {[DISK_BALLOT] = "ballot", [DISK_RENEWAL] = "renewal"};

static span time_since(uint64_t then, time_t now)
{
        return span_s((uint64_t)now > then ? (int64_t)((uint64_t)now - then) : 0);
}

static const char *record_error_advice(enum disk_decode_result refusal)
{
        if (refusal == DISK_AUTH_FAILED)
                return "; check that all nodes have the same key file, and that no other cluster uses this disk";
        if (refusal == DISK_FOREIGN_DATA || refusal == DISK_BAD_VALUE)
                return " in this node's block; check that no other program writes to this disk";
        return "";
}

static void print_pill_reader_status(uint8_t i, const struct node_disk_records *records, time_t now)
{
        char age[DURATION_TEXT_SIZE], watchdog[DURATION_TEXT_SIZE];

        if (records->pill_reader_status == DISK_BLANK)
                return;
        if (records->pill_reader_status != DISK_OK)
                printf("node %u, poison pills: %s%s\n", i + 1u,
                       disk_decode_result_text(records->pill_reader_status),
                       record_error_advice(records->pill_reader_status));
        else if (records->pill_reader.taken)
                printf("node %u accepted a poison pill %s ago; the node's watchdog timeout is %s\n", i + 1u,
                       duration_format(time_since(records->pill_reader.written, now), age),
                       duration_format(records->pill_reader.watchdog, watchdog));
        else
                printf("node %u last checked this disk for poison pills %s ago; %s%s\n", i + 1u,
                       duration_format(time_since(records->pill_reader.written, now), age),
                       records->pill_reader.watchdog.us
                               ? "its watchdog timeout is "
                               : "the node has no armed watchdog, so it cannot be fenced with a poison pill",
                       records->pill_reader.watchdog.us
                               ? duration_format(records->pill_reader.watchdog, watchdog)
                               : "");
}

static void print_disk_text(const char *path, const struct disk_header *h,
                            const struct node_disk_records *slot)
{
        char uuid[37], made[32] = "", age[DURATION_TEXT_SIZE];
        time_t at = (time_t)h->made, now = time(nullptr);
        struct tm tm;

        format_uuid(h->uuid, uuid);
        if (localtime_r(&at, &tm))
                strftime(made, sizeof(made), "%Y-%m-%d %H:%M:%S", &tm);
        printf("%s: cluster %s, %u nodes, initialized %s, UUID %s\n", path, h->cluster, h->node_count, made,
               uuid);
        for (uint8_t i = 0; i < h->node_count; i++) {
                const struct disk_record *r = &slot[i].record;
                if (slot[i].record_status != DISK_OK) {
                        printf("node %u: %s%s\n", i + 1u, disk_decode_result_text(slot[i].record_status),
                               record_error_advice(slot[i].record_status));
                        print_pill_reader_status(i, &slot[i], now);
                        continue;
                }
                int64_t seconds = (int64_t)now - (int64_t)r->written;
                printf("node %u: last wrote a %s record (leader election %u, write number %llu) %s ago; the record contains version %u.%u.%u of the cluster state (%u bytes)\n",
                       i + 1u, record_type_names[r->kind], r->term, (unsigned long long)r->seq,
                       duration_format(span_s(seconds > 0 ? seconds : 0), age), r->version.term,
                       r->version.author, r->version.n, r->document_n);
                print_pill_reader_status(i, &slot[i], now);
        }
}

static json_t *node_records_to_json(uint8_t i, const struct node_disk_records *records)
{
        const struct disk_record *r = &records->record;
        json_t *j = json_pack("{s:i, s:s}", "node", i + 1, "state",
                              disk_decode_result_name(records->record_status));

        if (records->pill_reader_status == DISK_OK)
                json_object_set_new(j, "pills",
                                    json_pack("{s:I, s:I, s:I, s:b}", "read",
                                              (json_int_t)records->pill_reader.written, "count",
                                              (json_int_t)records->pill_reader.count, "watchdog_ms",
                                              (json_int_t)span_to_ms(records->pill_reader.watchdog), "taken",
                                              records->pill_reader.taken != 0));
        if (records->record_status != DISK_OK)
                return j;
        json_object_set_new(j, "kind", json_string(record_type_names[r->kind]));
        json_object_set_new(j, "term", json_integer(r->term));
        json_object_set_new(j, "boot", json_integer((json_int_t)r->writer.boot));
        json_object_set_new(j, "number", json_integer((json_int_t)r->seq));
        json_object_set_new(j, "written", json_integer((json_int_t)r->written));
        json_object_set_new(j, "document",
                            json_pack("{s:I, s:i, s:I, s:i}", "term", (json_int_t)r->version.term, "author",
                                      r->version.author, "n", (json_int_t)r->version.n, "bytes",
                                      (int)r->document_n));
        return j;
}

static void print_disk_json(const char *path, const struct disk_header *h,
                            const struct node_disk_records *slot)
{
        json_t *nodes = json_array();
        char uuid[37];

        format_uuid(h->uuid, uuid);
        for (uint8_t i = 0; i < h->node_count; i++)
                json_array_append_new(nodes, node_records_to_json(i, &slot[i]));
        json_auto_t *j = json_pack("{s:s, s:s, s:s, s:I, s:o}", "device", path, "cluster", h->cluster, "uuid",
                                   uuid, "made", (json_int_t)h->made, "nodes", nodes);
        cli_print_json(j, JSON_INDENT(2));
}

static enum cli_status run_disk_show(const struct arguments *a, const char *path)
{
        static struct node_disk_records slot[DISK_NODES_MAX];
        char why[DISK_ERROR_SIZE], what[DISK_ERROR_SIZE];
        struct disk_header h;
        enum disk_decode_result is;
        struct disk_device area;

        if (disk_device_open(&area, path, false, why) != 0)
                return cli_fail("%s %s", path, why);
        int error = read_header(&area, &h, &is) ? read_all_node_records(&area, &h, slot) : -EINVAL;
        bool known = error == -EINVAL && disk_device_has_foreign_data(&area, what);
        disk_device_close(&area);
        if (is != DISK_OK)
                return known ? cli_fail("%s is not an arbiter disk: it contains %s; check the device name",
                                        path, what)
                             : cli_fail(
                                       "%s is not an arbiter disk (%s); initialize it with 'haven disk init'",
                                       path, disk_decode_result_text(is));
        if (error)
                return cli_fail("cannot read %s: %s", path, strerror(-error));
        if (a->given[OPTION_JSON])
                print_disk_json(path, &h, slot);
        else
                print_disk_text(path, &h, slot);
        return CLI_OK;
}

typedef enum cli_status disk_action_fn(const struct arguments *a, const struct config *c, const char *path);

static enum cli_status run_with_config(disk_action_fn *action, const struct arguments *a, const char *path)
{
        auto_config struct config *c = cli_load_config_file(a->value[OPTION_CONFIG]);

        return c ? action(a, c, path) : CLI_FAILED;
}

enum cli_status command_disk(const struct command *command, const struct arguments *a)
{
        if (a->given[OPTION_JSON] && text_has_word("init clear", a->positional[0]) && !cli_result_begin())
                return CLI_FAILED;
        if (strcmp(a->positional[0], "clear") == 0)
                return cli_result_mark_changed_if_ok(command_disk_clear(a, a->positional[1]));
        if (a->count > 2)
                return command_usage_error(command, "unexpected argument '%s'", a->positional[2]);
        if (strcmp(a->positional[0], "init") == 0)
                return cli_result_mark_changed_if_ok(run_with_config(init_disk, a, a->positional[1]));
        if (strcmp(a->positional[0], "show") == 0)
                return run_disk_show(a, a->positional[1]);
        if (strcmp(a->positional[0], "measure") == 0)
                return run_with_config(measure_disk_latency, a, a->positional[1]);
        return command_usage_error(command, "unknown action '%s'; use init, show, measure or clear",
                                   a->positional[0]);
}
