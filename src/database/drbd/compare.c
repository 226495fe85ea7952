/* Compares the two copies with DRBD's online verification. DRBD has no priority for that work, and a write waits while its
 * region is compared. A pass therefore consists of short slices with pauses between them.
 *
 * The replica starts the slices. On the primary, that command would wait for the pending writes while it holds DRBD's lock. If
 * the primary were cut off at that moment, no command could fail those writes, and its services could never stop.
 *
 * DRBD marks the blocks that differ on both nodes, until the next resynchronization. Nothing else is stored: a pass begins
 * whenever the replica has become synchronous, because that is when its disk has been out of sight. */
#include "database/drbd/engine_internal.h"

#include "base/file.h"
#include "base/path.h"
#include "base/text.h"
#include "resource/types/volume/settings.h"

#include <inttypes.h>
#include <sodium.h>
#include <string.h>
#include <sys/param.h>

static constexpr uint64_t MIB = UINT64_C(1) << 20;
static constexpr int SECTOR_SIZE = 512;
static constexpr uint64_t START_DELAY_MS = 10000; /* The services start first. */
static constexpr uint64_t PASS_INTERVAL_MS = UINT64_C(7) * 24 * 3600 * 1000;
static constexpr unsigned FAILURES_MAX =
        5; /* A slice can also fail because of a resize or a disconnection. */
static constexpr uint64_t RETRY_INTERVAL_MS = UINT64_C(3600) * 1000;
/* Each slice costs several lines of the kernel's log. */
static constexpr int SLICE_COUNT = 256;
static constexpr uint64_t SLICE_SIZE_MIN = 16 * MIB;
static constexpr uint64_t SLICE_SIZE_MAX = 256 * MIB;
static constexpr uint64_t SLICE_TIME_MIN_MS =
        200; /* A short slice can end before the command that has started it. */
/* While the device is written, a pause lasts this many times as long as the slice before it. Even a service that stood still
 * during each slice would keep more than nine tenths of its speed. */
static constexpr int BUSY_PAUSE_FACTOR = 14;

static bool can_compare(const struct data_context *d, const struct drbd_engine *drbd)
{
        return !drbd->state.primary && drbd->state.peer_primary && d->desired.goal == DATA_GOAL_REPLICA &&
               drbd->setup.compares && drbd_are_disks_synchronized(drbd) &&
               d->desired.set >> d->settings.self & 1;
}

/* Returns 0 while the size is unknown. */
static uint64_t read_comparable_size(const struct data_context *d, const struct drbd_engine *drbd)
{
        if (drbd->setup.is_volume)
                return (uint64_t)file_read_number(
                        PATH_FORMAT("%s" VOLUME_COMPARABLE_SUFFIX, d->settings.disk), 0);
        return (uint64_t)file_read_number(PATH_FORMAT("/sys/block/drbd%u/size", drbd->setup.minor), 0) *
               SECTOR_SIZE;
}

static uint64_t choose_slice_size(uint64_t size)
{
        return MIN(MAX(size / SLICE_COUNT / MIB * MIB, SLICE_SIZE_MIN), SLICE_SIZE_MAX);
}

/* The first slice is random, so that passes which are often interrupted still cover the whole disk. */
static void begin_pass(struct drbd_comparison *c, uint64_t size)
{
        uint64_t slice = choose_slice_size(size);

        c->size = c->remaining = size;
        c->position = randombytes_uniform((uint32_t)((size + slice - 1) / slice)) * slice;
}

static void finish_pass(struct data_context *d, struct drbd_engine *drbd)
{
        drbd->comparison.is_requested = false;
        drbd->comparison.due = data_now_ms() + PASS_INTERVAL_MS;
        if (drbd->state.out_of_sync_bytes == 0)
                data_log_event(d, "compared the copy with that on %s; both are equal", drbd_peer_name(d));
        else
                data_log_event(d, "compared the copy with that on %s; %" PRIu64 " KiB differ",
                               drbd_peer_name(d), drbd->state.out_of_sync_bytes / 1024);
}

static uint64_t current_slice_size(const struct drbd_comparison *c)
{
        return MIN(choose_slice_size(c->size), c->size - c->position);
}

static void finish_slice(struct data_context *d, struct drbd_engine *drbd)
{
        struct drbd_comparison *c = &drbd->comparison;
        uint64_t length = current_slice_size(c);

        c->slice_ended = data_now_ms();
        c->is_slice_running = false;
        c->remaining -= length;
        c->position = (c->position + length) % c->size;
        if (c->remaining == 0)
                finish_pass(d, drbd);
}

static enum data_step_result start_slice(struct data_context *d, struct drbd_engine *drbd)
{
        struct drbd_comparison *c = &drbd->comparison;
        char start[32], stop[32];
        char *argv[] = {drbd->setup.drbdadm,  "-c",   drbd->setup.config, "--", start, stop, "verify",
                        d->settings.resource, nullptr};

        text_format(start, sizeof(start), "--start=%" PRIu64, c->position / SECTOR_SIZE);
        text_format(stop, sizeof(stop), "--stop=%" PRIu64,
                    (c->position + current_slice_size(c)) / SECTOR_SIZE);
        c->written_bytes = drbd->state.written_bytes;
        return data_job_start_step(d, "verify", argv, nullptr);
}

static bool is_pausing(const struct drbd_engine *drbd)
{
        const struct drbd_comparison *c = &drbd->comparison;
        uint64_t factor = drbd->state.written_bytes == c->written_bytes ? 1 : BUSY_PAUSE_FACTOR;

        return data_now_ms() <
               c->slice_ended + factor * MAX(c->slice_ended - c->slice_began, SLICE_TIME_MIN_MS);
}

void drbd_compare_inspect(struct data_context *d, struct drbd_engine *drbd)
{
        char text[DATA_WARNING_SIZE];

        if (!can_compare(d, drbd))
                drbd->comparison = (struct drbd_comparison){.due = data_now_ms() + START_DELAY_MS};
        if (drbd->state.primary || !drbd_are_disks_synchronized(drbd) || drbd->state.out_of_sync_bytes == 0)
                return;
        text_format(text, sizeof(text), "%" PRIu64 " KiB of this copy differ from the copy on %s",
                    drbd->state.out_of_sync_bytes / 1024, drbd_peer_name(d));
        data_set_warning(d, DATA_WARN_COPIES_DIFFER, text);
}

void drbd_compare_show_progress(struct data_context *d, const struct drbd_engine *drbd)
{
        const struct drbd_comparison *c = &drbd->comparison;

        if (c->remaining > 0)
                data_set_status(d, "replicating from %s; comparing the copies, %" PRIu64 "%% done",
                                drbd_peer_name(d), (c->size - MIN(c->remaining, c->size)) * 100 / c->size);
}

/* A disk that the administrator has provided is compared only on request. Swap space and discarded blocks can differ there. */
enum data_step_result drbd_compare_step(struct data_context *d, struct drbd_engine *drbd)
{
        struct drbd_comparison *c = &drbd->comparison;

        if (!can_compare(d, drbd))
                return DATA_STEP_DONE;
        if (c->is_slice_running && !drbd->state.verifying)
                finish_slice(d, drbd);
        if (drbd->state.verifying)
                return DATA_STEP_PENDING;
        if (!c->is_requested && (!drbd->setup.is_volume || d->desired.alone || data_now_ms() < c->due))
                return DATA_STEP_DONE;
        uint64_t size = read_comparable_size(d, drbd);
        if (size == 0 || is_pausing(drbd))
                return DATA_STEP_DONE;
        if (c->remaining == 0)
                begin_pass(c, size);
        return start_slice(d, drbd);
}

void drbd_compare_handle_job_result(struct data_context *d, struct drbd_engine *drbd, const char *error)
{
        struct drbd_comparison *c = &drbd->comparison;

        c->is_slice_running = !error && c->remaining > 0;
        c->slice_began = c->slice_ended = data_now_ms();
        c->failure_count = error ? c->failure_count + 1 : 0;
        if (c->failure_count < FAILURES_MAX)
                return;
        data_log_event(d, "cannot compare the copies: %s", error);
        c->remaining = 0;
        c->is_requested = false;
        c->due = data_now_ms() + RETRY_INTERVAL_MS;
}

bool drbd_compare_begin(struct data_context *d, struct drbd_engine *drbd)
{
        struct drbd_comparison *c = &drbd->comparison;

        if (drbd->state.primary)
                return data_fail(d, "this node has become the primary; run the command again");
        if (d->desired.has_older_peer)
                return data_fail(d, "cannot compare the copies until haven has been upgraded on %s",
                                 drbd_peer_name(d));
        if (!can_compare(d, drbd))
                return data_fail(d, "the replica is not synchronous; 'haven health' shows why");
        /* The slices that were compared before the request are compared again. */
        c->remaining = c->remaining == 0 ? 0 : c->size + (c->is_slice_running ? current_slice_size(c) : 0);
        c->is_requested = true;
        c->failure_count = 0;
        return true;
}

enum data_step_result drbd_compare_follow(struct data_context *d, struct drbd_engine *drbd)
{
        if (!can_compare(d, drbd))
                return data_fail_step(d, "the comparison was interrupted, because the group has moved or the "
                                         "replica has disconnected; run the command again");
        if (drbd->comparison.failure_count >= FAILURES_MAX)
                return data_fail_step(d, "DRBD cannot compare the copies; 'haven events' shows why");
        if (drbd->comparison.is_requested)
                return DATA_STEP_PENDING;
        if (drbd->state.out_of_sync_bytes == 0)
                return DATA_STEP_DONE;
        return data_fail_step(
                d,
                "%" PRIu64
                " KiB differ from the copy on %s; find the damaged disk as haven-volume(8) describes",
                drbd->state.out_of_sync_bytes / 1024, drbd_peer_name(d));
}
