/* The body of haven-data's main loop, and the functions with which engines report their status. The loop
 * enforces three replication rules for all engines: a demoted server needs a new epoch to be promoted again
 * (K5), restored or replaced data is detected (K7), and a replica never returns to an outdated primary
 * (K8). */
#include "database/iteration.h"

#include "base/log.h"
#include "base/text.h"
#include "database/catch_up.h"
#include "database/disk_space.h"
#include "database/disk_speed.h"
#include "database/error_text.h"
#include "database/hang_detection.h"
#include "database/operation.h"
#include "database/package/mounts.h"
#include "database/package/suspension.h"
#include "database/package/upgrade.h"
#include "database/process.h"
#include "database/role.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#define INSPECT_INTERVAL_MS 250
/* Delay after DATA_STEP_PENDING; doubles up to PENDING_DELAY_MAX_MS while nothing changes. */
#define PENDING_DELAY_MIN_MS 10
#define PENDING_DELAY_MAX_MS 200
#define RETRY_DELAY_MIN_MS   500
#define RETRY_DELAY_MAX_MS   10000
/* Maximum retry delay for a primary; short because clients are waiting. */
#define PRIMARY_RETRY_DELAY_MAX_MS 2000
#define REPORT_INTERVAL_MS         1000

static void __attribute__((format(printf, 2, 0))) format_sanitized(char to[static DATA_TEXT_SIZE],
                                                                   const char *format, va_list args)
{
        text_sanitize(text_abridge_vformat(to, DATA_TEXT_SIZE, format, args));
}

void data_set_status(struct data_context *d, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        format_sanitized(d->observed.text, format, args);
        va_end(args);
}

bool data_fail(struct data_context *d, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        format_sanitized(d->observed.text, format, args);
        va_end(args);
        return false;
}

enum data_step_result data_fail_step(struct data_context *d, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        format_sanitized(d->observed.text, format, args);
        va_end(args);
        return DATA_STEP_FAILED;
}

enum data_step_result data_fail_state_write(struct data_context *d, int error)
{
        return data_fail_step(d, "cannot write the state file %s: %s", d->settings.memory,
                              data_error_text(-error));
}

void data_set_warning(struct data_context *d, enum data_warning kind, const char *text)
{
        text_sanitize(text_abridge(d->observed.warning[kind], DATA_WARNING_SIZE, text));
}

void data_log_event(struct data_context *d, const char *format, ...)
{
        char event[DATA_TEXT_SIZE], text[DATA_MESSAGE_SIZE_MAX];
        va_list args;

        va_start(args, format);
        format_sanitized(event, format, args);
        va_end(args);
        log_info("%s", event);
        size_t n = data_event_encode(event, text, sizeof(text));
        if (n > 0)
                send(d->ipc_fd, text, n, MSG_NOSIGNAL | MSG_DONTWAIT);
}

int data_save_persistent_state(struct data_context *d)
{
        int r = data_state_save(&d->settings, &d->persistent);

        if (r != 0)
                log_error("cannot write the state file %s: %s", d->settings.memory, data_error_text(-r));
        return r;
}

int data_begin_primary_epoch(struct data_context *d)
{
        /* Write the marker file and its record in the state file before the first client write. Otherwise, if
         * the data disk were replaced afterwards, nothing would show that this node ever had data. */
        int r = d->desired.mark && d->desired.committed
                        ? data_marker_write(&d->settings, &d->persistent, &d->desired)
                        : 0;

        if (r != 0) {
                log_error("cannot write %s/%s: %s", d->settings.data, DATA_MARKER_FILE, data_error_text(-r));
                if (d->observed.role != DATA_ROLE_PRIMARY) { /* Let the cluster choose again. */
                        d->persistent.led = d->desired.epoch;
                        data_end_primary_epoch(d);
                }
                return r;
        }
        const struct data_persistent_state before = d->persistent;
        d->persistent.led = d->desired.epoch;
        d->persistent.left = false;
        if (d->desired.begin != DATA_START_VERIFIED) { /* This is the data that the cluster has chosen. */
                d->persistent.choice = d->desired.choice;
                d->persistent.restored = false;
        }
        r = data_save_persistent_state(d);
        /* The new epoch could not be saved, so restore the old one. Otherwise a server that is already the
         * primary would report an epoch to haven-core that is not on disk. */
        if (r != 0 && d->observed.role == DATA_ROLE_PRIMARY)
                d->persistent = before;
        d->promoting = r == 0;
        return r;
}

void data_end_primary_epoch(struct data_context *d)
{
        d->promoting = false;
        d->persistent.left = true;
        (void)data_save_persistent_state(d);
}

int data_invalidate_replica(struct data_context *d)
{
        return data_state_mark_invalid(&d->settings, &d->persistent);
}

int data_revalidate_replica(struct data_context *d)
{
        const struct data_desired_state before = {.epoch = d->persistent.epoch,
                                                  .serial = d->persistent.serial};

        return epoch_is_none(before.epoch) ? 0 : data_marker_write(&d->settings, &d->persistent, &before);
}

void data_note_marking_withheld(struct data_context *d)
{
        if (!d->has_desired || d->desired.mark || d->persistent.seen_out)
                return;
        d->persistent.seen_out = true;
        (void)data_save_persistent_state(d);
}

/* A promotion must be recorded in the state file. The write is repeated here until it succeeds. */
static void warn_if_state_is_unwritable(struct data_context *d)
{
        char text[DATA_WARNING_SIZE];
        int r = data_state_last_save_error() == 0 ? 0 : data_state_save(&d->settings, &d->persistent);

        if (r == 0)
                return;
        text_format(text, sizeof(text), "cannot write the state file %s: %s", d->settings.memory,
                    data_error_text(-r));
        data_set_warning(d, DATA_WARN_CANNOT_BE_PRIMARY, text);
}

static void end_client_sessions_if_requested(struct data_context *d)
{
        static bool done;

        done &= d->desired.evict;
        if (done || !d->desired.evict || d->observed.role != DATA_ROLE_PRIMARY ||
            d->engine->end_client_sessions == nullptr)
                return;
        done = true;
        unsigned ended = d->engine->end_client_sessions(d);
        if (ended > 0)
                data_log_event(
                        d,
                        "ended %u client session%s, because the services that use the database are slow to stop",
                        ended, ended == 1 ? "" : "s");
}

/* Sets d->observed.lag. While the engine cannot measure the lag, estimates it from the last measurement. For
 * example, the lag of a replica that has lost its primary grows by one second each second. */
static void update_lag(struct data_context *d)
{
        static bool known;
        /* Time at which the local data was last up to date; negative if that was before the boot. */
        static int64_t fresh;
        int64_t now = (int64_t)data_now_ms();

        if (d->observed.role != DATA_ROLE_REPLICA) {
                known = false;
        } else if (d->observed.lag != DATA_LAG_UNKNOWN) {
                known = true;
                fresh = now - d->observed.lag;
        }
        d->observed.lag =
                !known || now - fresh >= DATA_LAG_UNKNOWN ? DATA_LAG_UNKNOWN : (uint32_t)(now - fresh);
        /* Report at least the configured delay. A delayed replica can be up to date while the primary is
         * idle, but only until the next write. */
        if (d->observed.lag < d->desired.delay * 1000)
                d->observed.lag = d->desired.delay * 1000;
}

/* Sets d->observed.epoch and d->observed.left, and records the end of the epoch if the server is no longer
 * the primary (replication rule K5: a demoted server needs a new epoch to be promoted again).
 *
 * A server that accepts writes is reported with the epoch of this node's last promotion. If that epoch has
 * already ended, the server has no right to accept writes, and is reported without an epoch. */
static void update_primary_epoch(struct data_context *d)
{
        static struct epoch requested; /* The last epoch that a stop of the unit has ended. */
        bool entered = !epoch_is_none(d->persistent.led) && !d->persistent.left;

        if (entered)
                requested = d->observed.suspended || data_is_stopped_by_unit(d) ? d->persistent.led
                                                                                : (struct epoch){0};
        if (d->observed.role == DATA_ROLE_PRIMARY || d->observed.suspended) {
                d->promoting = false;
                if (entered)
                        d->observed.epoch = d->persistent.led;
        } else if (entered && !d->promoting) {
                data_end_primary_epoch(d);
        }
        if (d->persistent.left)
                d->observed.left = d->persistent.led;
        d->observed.left_on_request = d->persistent.left && epoch_equal(requested, d->persistent.led);
}

/* Records whether the data may accept writes after haven's removal (standalone/main.c). Another node enters the
 * synchronous set only after this primary has reported it complete (K1), or has served as its source (K14). */
static void update_sole_copy(struct data_context *d)
{
        const struct data_desired_state *w = &d->desired;
        bool was_sole = d->persistent.sole_copy, is_source = false;

        if (!d->has_desired || d->settings.disk[0] != '\0')
                return;
        for (uint8_t i = 0; i < DATA_NODES_MAX && d->observed.settled; i++)
                is_source |= d->observed.replica[i].stream != DATA_STREAM_DISCONNECTED;
        if (w->set != UINT64_C(1) << d->settings.self || w->wait != 0 || is_source)
                d->persistent.sole_copy = false;
        else if (w->goal == DATA_GOAL_PRIMARY && epoch_equal(w->epoch, d->observed.epoch))
                d->persistent.sole_copy = true;
        if (d->persistent.sole_copy != was_sole && data_state_save(&d->settings, &d->persistent) != 0)
                d->persistent.sole_copy = true;
        if (d->persistent.sole_copy)
                d->observed.complete = 0;
}

/* Returns true if the cluster has not yet recorded whose data the group uses, or has decided to start with an
 * empty database. */
static bool may_cluster_start_without_data(const struct data_context *d)
{
        return d->desired.serial == 0 || d->desired.begin == DATA_START_EMPTY;
}

/* Invalidates the data if the machine has gone back in time (rule 55), which reverts the marker and the state file
 * together. Without a record of data, the question is whether the group had data before, which only a current
 * cluster state can answer. A failed write is repeated by warn_if_state_is_unwritable(). */
static void adopt_lineage(struct data_context *d)
{
        struct data_persistent_state *m = &d->persistent;
        bool had_data = data_state_node_ever_had_data(m);

        if (!d->has_desired || m->lineage == d->desired.lineage)
                return;
        if (!had_data && d->desired.stale) {
                d->desired.unconfirmed = true;
                return;
        }
        m->lineage = d->desired.lineage;
        m->suspect = had_data || d->desired.serial != 0;
        m->unproven = had_data;
        m->seen_out = m->sole_copy = false;
        (void)data_save_persistent_state(d);
}

/* Detects restored or replaced data (replication rule K7), by comparing the marker file in the data directory
 * with this node's state file. */
static void validate_local_data(struct data_context *d)
{
        if (data_file_error() != nullptr)
                d->observed.data = d->persistent.unproven ? DATA_REPLICA_STALE : DATA_REPLICA_UNKNOWN;
        d->empty = d->observed.data == DATA_REPLICA_EMPTY;
        if (d->observed.data == DATA_REPLICA_UNVERIFIED)
                d->observed.data = data_marker_validate(&d->settings, &d->persistent);
        else if (d->empty && data_state_node_ever_had_data(&d->persistent) &&
                 may_cluster_start_without_data(d))
                d->observed.data = DATA_REPLICA_STALE;
}

/* Returns true if the local data is known to be the group's data, so that it may be marked as up to date when
 * haven-core permits that (desired.mark). The permission could otherwise date from before the data was
 * replaced. One of these conditions is enough:
 * - The data already has a valid marker.
 * - haven-core has withheld the permission at some time since the data was replaced (`seen_out`).
 * - The server is the primary in a valid epoch. */
static bool data_belongs_to_group(const struct data_context *d)
{
        return d->observed.data == DATA_REPLICA_VERIFIED || d->persistent.seen_out ||
               (d->observed.role == DATA_ROLE_PRIMARY && !epoch_is_none(d->observed.epoch));
}

static void update_data_marker_file(struct data_context *d)
{
        const struct data_desired_state *w = &d->desired;
        bool newer = epoch_compare(w->epoch, d->persistent.epoch) > 0 ||
                     (epoch_equal(w->epoch, d->persistent.epoch) && w->serial > d->persistent.serial);

        if (!d->has_desired || d->empty || data_file_error() != nullptr ||
            d->observed.data < DATA_REPLICA_UNVERIFIED ||
            (d->persistent.suspect && d->settings.disk[0] != '\0'))
                return;
        /* Data that the cluster has just chosen gets its marker with the promotion. An earlier marker would
         * make it look like a replica's data, which must never have belonged to a primary. */
        if (w->mark && w->begin != DATA_START_VERIFIED && !epoch_equal(w->epoch, d->persistent.led))
                return;
        if (!w->mark) {
                if (d->observed.data != DATA_REPLICA_VERIFIED)
                        data_note_marking_withheld(d);
        } else if (!data_belongs_to_group(d)) {
                if (d->observed.data == DATA_REPLICA_STALE && !d->persistent.unproven)
                        (void)data_invalidate_replica(d);
        } else if (w->committed && !epoch_is_none(w->epoch) &&
                   (newer || d->observed.data != DATA_REPLICA_VERIFIED)) {
                static int last_result;
                int r = data_marker_write(&d->settings, &d->persistent, w);

                if (r == 0)
                        d->observed.data = DATA_REPLICA_VERIFIED;
                else if (r != last_result)
                        log_error("cannot write %s/%s: %s", d->settings.data, DATA_MARKER_FILE,
                                  data_error_text(-r));
                last_result = r;
        }
}

/* Keeps the server stopped while a mount is missing. */
static enum data_step_result run_as_replica(struct data_context *d)
{
        if (!data_mounts_are_missing(d))
                return data_role_step_as_replica(d);
        if (d->engine->step_to_shutdown(d) == DATA_STEP_PENDING)
                return DATA_STEP_PENDING;
        (void)data_mounts_are_missing(d);
        return DATA_STEP_FAILED;
}

/* Runs the server read-only without a replication source, so that it can be promoted as soon as that is
 * allowed. */
static enum data_step_result stay_read_only_until_promotion(struct data_context *d, const char *why)
{
        enum data_step_result step = run_as_replica(d);

        if (step == DATA_STEP_DONE)
                data_set_status(d, "%s", why);
        return step;
}

/* Declines the promotion because the local data is not up to date. Reports the epoch as ended, so that the
 * cluster can assign the group to another node at once. */
static enum data_step_result refuse_promotion(struct data_context *d)
{
        d->persistent.led = d->desired.epoch;
        data_end_primary_epoch(d);
        d->observed.left = d->persistent.led;
        data_set_status(
                d,
                "cannot become the primary: the data was restored or replaced on this node, and might lack acknowledged writes; haven promotes another node if one has up-to-date data");
        return DATA_STEP_DONE;
}

static enum data_step_result step_as_primary(struct data_context *d)
{
        int order = epoch_compare(d->desired.epoch, d->persistent.led);
        enum data_replica_state data = d->observed.data;

        if (d->observed.role == DATA_ROLE_PRIMARY && epoch_is_none(d->observed.epoch))
                /* The server accepts writes although the cluster has not made it the primary, so demote
                 * it. */
                return run_as_replica(d);
        if (order < 0 || (order == 0 && d->persistent.left))
                return stay_read_only_until_promotion(
                        d,
                        "this node is no longer the primary; waiting for the cluster to choose the next primary");
        if (d->observed.role != DATA_ROLE_PRIMARY && !d->promoting &&
            d->desired.begin == DATA_START_VERIFIED && data != DATA_REPLICA_VERIFIED)
                return (data == DATA_REPLICA_STALE || data == DATA_REPLICA_EMPTY) && d->previous.data == data
                               ? refuse_promotion(d)
                               : stay_read_only_until_promotion(
                                         d,
                                         "checking that the local data is up to date before becoming the primary");
        if (d->desired.begin != DATA_START_VERIFIED && d->empty &&
            data_state_node_ever_had_data(&d->persistent))
                return stay_read_only_until_promotion(
                        d,
                        "not creating an empty database, because this node had data that is now missing; check that the data disk is mounted");
        if (d->inspection.pid == 0 && data_mounts_are_missing(d))
                return DATA_STEP_FAILED;
        if (d->observed.role == DATA_ROLE_REPLICA)
                data_kill_blocking_sessions(d);
        return data_role_step_as_primary(d);
}

/* Takes one step as a replica. Records the version of the cluster state that names the primary, and ignores
 * any desired state that is based on an older version (replication rule K8). Going back to a former primary
 * would discard acknowledged writes. */
static enum data_step_result step_as_replica(struct data_context *d)
{
        struct data_persistent_state *m = &d->persistent;
        const struct data_desired_state *w = &d->desired;

        if (w->owner == DATA_NO_NODE || w->owner == d->settings.self)
                return run_as_replica(d);
        int order = strcmp(w->document, m->followed);

        if (order < 0)
                return data_fail_step(
                        d,
                        "not replicating from %s, which might no longer be the primary: this node's cluster state is out of date. Replication resumes automatically when the current state arrives",
                        d->settings.node[w->owner].name);
        if (order > 0) {
                char before[DATA_DOCUMENT_VERSION_SIZE];

                text_copy(before, sizeof(before), m->followed);
                text_copy(m->followed, sizeof(m->followed), w->document);
                int r = data_save_persistent_state(d);
                /* Restore the old version, so that the next iteration tries again to save the new one. The
                 * replica must not follow a new primary before that is on disk (replication rule K8). */
                if (r != 0) {
                        text_copy(m->followed, sizeof(m->followed), before);
                        return data_fail_state_write(d, r);
                }
        }
        return run_as_replica(d);
}

static enum data_step_result step_toward_goal(struct data_context *d)
{
        const struct data_desired_state *w = &d->desired;

        if (!d->has_desired)
                return DATA_STEP_DONE;
        enum data_step_result step = data_suspension_step(d);
        if (step != DATA_STEP_NEXT)
                return step;
        if (w->alone && w->goal != DATA_GOAL_DOWN && d->observed.role == DATA_ROLE_DOWN &&
            d->unit_request == DATA_UNIT_IDLE) {
                data_set_status(
                        d,
                        "the server is stopped; haven does not start it in maintenance mode; to let haven start it, end the maintenance");
                return DATA_STEP_DONE;
        }
        /* A server that may accept writes must still be managed or demoted. */
        if (data_file_error() != nullptr && w->goal != DATA_GOAL_DOWN &&
            d->observed.role != DATA_ROLE_PRIMARY && !d->promoting) {
                data_set_status(d, "%s", data_file_error());
                return d->observed.role == DATA_ROLE_DOWN ? DATA_STEP_FAILED : DATA_STEP_PENDING;
        }
        switch (w->goal) {
        case DATA_GOAL_PRIMARY: return step_as_primary(d);
        case DATA_GOAL_DOWN: return d->engine->step_to_shutdown(d);
        default: break;
        }
        /* A server that was running before haven took control keeps serving until the cluster has chosen a
         * primary. */
        if (w->owner == DATA_NO_NODE && d->observed.role == DATA_ROLE_PRIMARY &&
            epoch_is_none(d->persistent.led) && !data_state_node_ever_had_data(&d->persistent)) {
                data_set_status(
                        d,
                        "the server was started outside haven, and keeps running until the cluster has chosen a primary");
                return DATA_STEP_DONE;
        }
        return step_as_replica(d);
}

static void send_observed_state(struct data_context *d)
{
        static char last[DATA_MESSAGE_SIZE_MAX];
        static size_t last_n;
        static uint64_t reported_at;
        char text[DATA_MESSAGE_SIZE_MAX];
        size_t n = data_observed_state_encode(&d->settings, &d->observed, text, sizeof(text));
        uint64_t now = data_now_ms();

        if (n == 0 || (n == last_n && memcmp(text, last, n) == 0 &&
                       now < reported_at + REPORT_INTERVAL_MS - INSPECT_INTERVAL_MS / 2))
                return;
        if (send(d->ipc_fd, text, n, MSG_NOSIGNAL | MSG_DONTWAIT) != (ssize_t)n)
                return;
        memcpy(last, text, n);
        last_n = n;
        reported_at = now;
}

static uint32_t next_backoff(uint32_t pause, uint32_t minimum, uint32_t maximum)
{
        return pause < minimum ? minimum : pause * 2 > maximum ? maximum : pause * 2;
}

static bool has_same_goal_owner_and_epoch(const struct data_desired_state *a,
                                          const struct data_desired_state *b)
{
        return a->goal == b->goal && a->owner == b->owner && epoch_equal(a->epoch, b->epoch);
}

/* Returns the delay before the next iteration. The delay after a failed step keeps growing until a step
 * reaches the desired state, or the goal, the primary or the epoch changes. A pending step does not reset it,
 * because an attempt usually takes several pending steps before it fails. */
static uint32_t next_iteration_delay(const struct data_context *d, enum data_step_result step)
{
        static struct data_desired_state task;
        static uint32_t again, failed;

        if (step == DATA_STEP_DONE || !has_same_goal_owner_and_epoch(&task, &d->desired))
                failed = 0;
        if (step != DATA_STEP_PENDING || d->observed.role != d->previous.role ||
            task.order != d->desired.order)
                again = 0;
        task = d->desired;
        if (step == DATA_STEP_PENDING)
                return again = next_backoff(again, PENDING_DELAY_MIN_MS, PENDING_DELAY_MAX_MS);
        if (step == DATA_STEP_FAILED)
                return failed = next_backoff(failed, RETRY_DELAY_MIN_MS,
                                             d->desired.goal == DATA_GOAL_PRIMARY ? PRIMARY_RETRY_DELAY_MAX_MS
                                                                                  : RETRY_DELAY_MAX_MS);
        return data_catch_up_poll_delay(d, d->engine->inspect_interval_ms == 0
                                                   ? INSPECT_INTERVAL_MS
                                                   : d->engine->inspect_interval_ms);
}

/* Returns true if a pending promotion must be abandoned, because the server process has changed or a newer
 * epoch is requested. */
static bool must_abandon_promotion(const struct data_context *d, const struct data_inspection *before)
{
        if (before->pid != 0 && d->desired.goal == DATA_GOAL_PRIMARY &&
            epoch_compare(d->desired.epoch, d->persistent.led) > 0)
                return true;
        if (d->inspection.restarting)
                return false;
        return before->restarting ? d->inspection.pid == 0 : d->inspection.pid != before->pid;
}

static bool can_fetch_from_replica(const struct data_context *d)
{
        return d->engine->operations != nullptr && d->engine->operations->is_settled != nullptr &&
               d->desired.goal == DATA_GOAL_REPLICA;
}

static void inspect_server(struct data_context *d)
{
        const struct data_inspection before = d->inspection;

        if (d->desired.source != 0 && can_fetch_from_replica(d))
                d->desired.owner = (uint8_t)__builtin_ctzll(d->desired.source);
        d->previous = d->observed;
        memset(&d->observed, 0, sizeof(d->observed));
        memcpy(d->observed.text, d->previous.text, sizeof(d->observed.text));
        d->observed.lag = DATA_LAG_UNKNOWN;
        d->inspection = (struct data_inspection){0};
        d->engine->inspect(d);
        if (must_abandon_promotion(d, &before))
                d->promoting = false;
        data_suspension_inspect(d);
        data_hang_detect(d);
        data_disk_speed_update(d);
        data_catch_up_check_replica(d);
        end_client_sessions_if_requested(d);
        update_lag(d);
        d->observed.settled = can_fetch_from_replica(d) && d->engine->operations->is_settled(d);
}

uint32_t data_run_iteration(struct data_context *d)
{
        static enum data_role seen = DATA_ROLE_STARTING; /* Role found by the previous inspection. */
        /* Sequence number (desired.order) of the desired state that the previous step acted on. */
        static uint64_t order;

        data_hang_kill_if_requested(d);
        data_reap_children(d);
        data_file_recheck();
        adopt_lineage(d);
        inspect_server(d);
        d->observed.order = order;
        d->observed.lineage = d->persistent.lineage;
        d->observed.full =
                d->settings.disk[0] == '\0' &&
                data_disk_is_nearly_full(d->settings.data, d->engine->log_directory, d->previous.full);
        update_primary_epoch(d);
        validate_local_data(d);
        data_mounts_inspect(d);
        update_data_marker_file(d);
        update_sole_copy(d);
        data_upgrade_inspect(d);
        warn_if_state_is_unwritable(d);
        /* If the role has changed or the replica has caught up, report that now. Other nodes are waiting for
         * it, and the following step may block. */
        if (d->observed.role != seen || d->observed.suspended != d->previous.suspended ||
            !epoch_equal(d->observed.caught_up, d->previous.caught_up))
                send_observed_state(d);
        seen = d->observed.role;
        enum data_step_result step = data_operation_step(d, step_toward_goal);
        if (step == DATA_STEP_FAILED)
                d->observed.role = DATA_ROLE_FAILED;
        if (data_file_error() != nullptr)
                data_set_warning(d, DATA_WARN_CANNOT_BE_PRIMARY, data_file_error());
        data_hang_set_status(d);
        send_observed_state(d);
        uint32_t pause = next_iteration_delay(d, step);
        /* A new desired state was just acted on. Run the next iteration soon, so that its result is reported
         * promptly. */
        if (d->has_desired && order != d->desired.order) {
                order = d->desired.order;
                return pause < PENDING_DELAY_MIN_MS ? pause : PENDING_DELAY_MIN_MS;
        }
        return pause;
}
