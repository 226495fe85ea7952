/* Stops a server for its unit, and lets a primary return within its epoch (suspension.h). */
#include "database/package/suspension.h"

#include "base/path.h"
#include "base/text.h"
#include "database/package/mounts.h"
#include "database/package/unit.h"
#include "database/role.h"

#include <string.h>
#include <sys/stat.h>

/* A primary that is to stop keeps serving for this long if the cluster does not begin a switchover. A replica may be about
 * to become synchronous. */
#define SWITCHOVER_WAIT_MS 5000
/* A switchover would cancel a long write, so the primary first serves for up to this long. */
#define LONG_WRITE_WAIT_MS 60000

static struct {
        uint64_t write_deadline, serves_until;
        bool awaits_write;
        uint64_t start_deadline;
        bool has_failed; /* The suspended primary has failed to start. */
        /* The result of describe_stopped_data() when the suspended primary exited, or "". */
        char stopped_data[DATA_SUSPENSION_SIZE];
} progress;

/* Returns the epoch and the time of the last shutdown, or "". A restored backup or another run changes that time. */
static const char *describe_stopped_data(const struct data_context *d, char text[static DATA_SUSPENSION_SIZE])
{
        char epoch[DATA_EPOCH_TEXT_SIZE];
        struct stat st;

        text[0] = '\0';
        if (stat(PATH_FORMAT("%s/%s", d->settings.data, d->engine->shutdown_file), &st) == 0)
                text_format(text, DATA_SUSPENSION_SIZE, "%s %lld.%09ld",
                            data_epoch_format(d->persistent.led, epoch), (long long)st.st_mtim.tv_sec,
                            st.st_mtim.tv_nsec);
        return text;
}

static bool is_stopped_data_unchanged(const struct data_context *d)
{
        char now[DATA_SUSPENSION_SIZE];

        return progress.stopped_data[0] != '\0' &&
               strcmp(describe_stopped_data(d, now), progress.stopped_data) == 0;
}

static void track_stopped_data(const struct data_context *d)
{
        bool runs = d->server.pid != 0 || (d->suspension == DATA_SUSPENDING && data_server_is_running(d));
        bool is_needed = d->suspension != DATA_NOT_SUSPENDED && !runs;

        if (is_needed == (progress.stopped_data[0] != '\0'))
                return;
        progress.stopped_data[0] = '\0';
        data_unit_save_suspension(is_needed ? describe_stopped_data(d, progress.stopped_data) : "");
}

void data_suspension_load(struct data_context *d)
{
        data_unit_read_suspension(progress.stopped_data);
        if (!d->persistent.left && is_stopped_data_unchanged(d))
                d->suspension = DATA_SUSPENDED;
}

static bool is_in_own_epoch(const struct data_context *d)
{
        return d->desired.goal == DATA_GOAL_PRIMARY && epoch_equal(d->desired.epoch, d->persistent.led) &&
               !d->persistent.left;
}

static void end_epoch(struct data_context *d, const char *why)
{
        data_log_event(d, "the server cannot continue as the primary, because %s", why);
        d->suspension = DATA_NOT_SUSPENDED;
        data_end_primary_epoch(d);
}

static void update_suspension(struct data_context *d)
{
        if (d->has_desired && !is_in_own_epoch(d))
                d->suspension = DATA_NOT_SUSPENDED;
        if (d->suspension != DATA_SUSPENDED || d->inspection.pid == 0 || d->inspection.unresponsive)
                return;
        if (d->inspection.pid == d->server.pid)
                d->suspension = DATA_NOT_SUSPENDED;
        else
                end_epoch(d, "it was started outside its unit");
}

/* A stop cannot be refused, but the primary can keep its role, and with it the data that a switchover would lose. */
static bool stops_in_place(const struct data_context *d)
{
        return d->desired.stays && is_in_own_epoch(d) && d->engine->can_resume != nullptr;
}

static bool awaits_long_write(struct data_context *d, uint64_t now)
{
        bool waited = progress.awaits_write;

        if (d->hold == DATA_HOLD_NONE)
                progress.write_deadline = now + LONG_WRITE_WAIT_MS;
        progress.awaits_write = d->hold != DATA_HOLD_NONE && d->observed.long_write && !d->desired.alone &&
                                !stops_in_place(d) && !d->previous.out_of_service &&
                                now < progress.write_deadline;
        if (progress.awaits_write && !waited)
                data_log_event(d, "the primary keeps serving for up to %d s, until a long write has ended",
                               LONG_WRITE_WAIT_MS / 1000);
        return progress.awaits_write;
}

void data_suspension_inspect(struct data_context *d)
{
        uint64_t now = data_now_ms();

        update_suspension(d);
        track_stopped_data(d);
        bool leaves = !awaits_long_write(d, now) && d->hold != DATA_HOLD_NONE && !stops_in_place(d);
        if (!leaves || d->desired.moving)
                progress.serves_until = now + SWITCHOVER_WAIT_MS;
        if (d->suspension != DATA_SUSPENDED || d->hold != DATA_HOLD_NONE || !d->has_desired) {
                progress.start_deadline = now + d->settings.start_timeout * UINT64_C(1000);
                progress.has_failed = false;
        }
        d->observed.suspended = d->suspension != DATA_NOT_SUSPENDED;
        /* The cluster must not give the group back before the server has started. */
        bool was_late = d->previous.out_of_service && !d->observed.suspended &&
                        d->observed.role != DATA_ROLE_PRIMARY && d->observed.role != DATA_ROLE_REPLICA &&
                        d->desired.goal == DATA_GOAL_REPLICA;
        d->observed.out_of_service =
                leaves || progress.has_failed || now > progress.start_deadline || was_late;
}

static enum data_step_result shut_down(struct data_context *d)
{
        enum data_step_result step = d->engine->step_to_shutdown(d);

        if (step != DATA_STEP_DONE)
                return step;
        if (d->suspension == DATA_SUSPENDING)
                d->suspension = DATA_SUSPENDED;
        if (d->hold == DATA_HOLD_PACKAGE)
                data_set_status(d, "the server is stopped until its package has been upgraded");
        else if (d->hold == DATA_HOLD_ADMINISTRATOR)
                data_set_status(d, "the server's unit was stopped; to start it, run: systemctl start %s",
                                data_unit_name());
        return step;
}

static enum data_step_result resume(struct data_context *d)
{
        if (!data_server_is_running(d)) {
                if (data_mounts_are_missing(d))
                        return DATA_STEP_FAILED;
                if (!is_stopped_data_unchanged(d) || !d->engine->can_resume(d) ||
                    data_file_error() != nullptr ||
                    data_marker_validate(&d->settings, &d->persistent) != DATA_REPLICA_VERIFIED) {
                        end_epoch(d, "it did not shut down cleanly, or its data has changed");
                        return DATA_STEP_PENDING;
                }
        }
        return d->engine->phases->start_as_primary(d) == DATA_STEP_FAILED ? DATA_STEP_FAILED
                                                                          : DATA_STEP_PENDING;
}

enum data_step_result data_suspension_step(struct data_context *d)
{
        if (data_is_stopped_by_unit(d) && d->suspension == DATA_NOT_SUSPENDED && is_in_own_epoch(d) &&
            d->observed.role == DATA_ROLE_PRIMARY && d->engine->can_resume != nullptr) {
                if (d->hold != DATA_HOLD_NONE && !d->desired.alone && !stops_in_place(d) &&
                    data_now_ms() < progress.serves_until)
                        return DATA_STEP_NEXT;
                d->suspension = DATA_SUSPENDING;
                return DATA_STEP_PENDING; /* haven-core learns of the suspension before clients do. */
        }
        if (data_is_stopped_by_unit(d) || d->suspension == DATA_SUSPENDING) {
                if (d->suspension == DATA_SUSPENDED && data_server_is_running(d))
                        d->suspension = DATA_SUSPENDING;
                return shut_down(d);
        }
        if (d->suspension == DATA_NOT_SUSPENDED)
                return DATA_STEP_NEXT;
        enum data_step_result step = resume(d);
        track_stopped_data(d);
        progress.has_failed |= step == DATA_STEP_FAILED;
        return step;
}
