/* `haven disk measure`: measures the latency of the shared disk that serves as the quorum tiebreaker
 * (arbiter), and compares it with what the configured timeouts allow. */
#include "tools/cli/offline.h"

#include "base/duration.h"
#include "cluster/timing/timing.h"
#include "quorum/disk/device.h"

#include <stdlib.h>
#include <string.h>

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
        static _Alignas(DISK_BLOCK_SIZE) uint8_t scratch[DISK_BLOCK_SIZE], bytes[2 * DISK_RECORD_SIZE],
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
        json_t *j = json_pack("{s:s, s:I, s:I, s:I, s:I, s:I}", "device", path, "count", (json_int_t)s->count,
                              "write_us_half", (json_int_t)s->write_time[s->count / 2].us, "half_us",
                              (json_int_t)s->total_time[s->count / 2].us, "most_us",
                              (json_int_t)get_percentile(s->total_time, s->count, 99).us, "slowest_us",
                              (json_int_t)s->total_time[s->count - 1].us);

        json_dumpf(j, stdout, JSON_INDENT(2));
        putchar('\n');
        json_decref(j);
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

enum cli_status command_disk_measure(const struct arguments *a, const char *path)
{
        struct config *c = cli_load_config_file(a->given[OPTION_CONFIG] ? a->value[OPTION_CONFIG] : NULL);

        if (!c)
                return CLI_FAILED;
        enum cli_status status = measure_disk_latency(a, c, path);
        config_free(c);
        return status;
}
