/* The body of haven-data's main loop. Enforces the replication rules K5, K7 and K8 for all engines, and
 * implements the functions with which engines report their status. */
#include "resource/database/iteration.h"

#include "base/log.h"
#include "base/text.h"
#include "resource/database/catch_up.h"
#include "resource/database/error_text.h"
#include "resource/database/hang_detection.h"
#include "resource/database/operation.h"
#include "resource/database/disk_space.h"
#include "resource/database/process.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#define LOOK_MS          250
#define AGAIN_MS         10 /* Delay after DATA_AGAIN; doubles up to AGAIN_MOST_MS while nothing changes. */
#define AGAIN_MOST_MS    200
#define FAILED_MS        500
#define FAILED_MOST      10000
#define FAILED_LEAD_MOST 2000 /* Maximum retry delay for a primary; short because clients are waiting. */
#define TELL_MS          1000

static void __attribute__((format(printf, 2, 0)))
say(char to[static DATA_TEXT], const char *format, va_list args)
{
        vsnprintf(to, DATA_TEXT, format, args);
        text_cut(to);
        text_clean(to);
}

void data_text(struct data *d, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        say(d->is.text, format, args);
        va_end(args);
}

void data_warn(struct data *d, enum data_warning kind, const char *text)
{
        text_copy(d->is.warning[kind], DATA_WARNING_TEXT, text);
        text_clean(d->is.warning[kind]);
}

void data_event(struct data *d, const char *format, ...)
{
        char event[DATA_TEXT], text[DATA_TALK_MAX];
        va_list args;

        va_start(args, format);
        say(event, format, args);
        va_end(args);
        log_info("%s", event);
        size_t n = data_event_write(event, text, sizeof(text));
        if (n > 0)
                send(d->talk, text, n, MSG_NOSIGNAL | MSG_DONTWAIT);
}

static int save(struct data *d)
{
        int r = data_memory_save(&d->settings, &d->memory);

        if (r != 0)
                log_error("cannot write the state file %s: %s", d->settings.memory, data_error_text(-r));
        return r;
}

int data_lead_begin(struct data *d)
{
        /* Write the marker before the first client write. Otherwise, if the disk were replaced afterwards, it
         * would look as if there had never been any data. */
        int r = d->want.mark && d->want.committed ? data_mark_write(&d->settings, &d->memory, &d->want) : 0;

        if (r != 0) {
                log_error("cannot write %s/%s: %s", d->settings.data, DATA_MARK_FILE, data_error_text(-r));
                return r;
        }
        const struct data_memory before = d->memory;
        d->memory.led = d->want.epoch;
        d->memory.left = false;
        r = save(d);
        /* The server is already the primary, so the new epoch would be reported to haven-core. Undo the
         * change, because the epoch is not on disk. */
        if (r != 0 && d->is.role == DATA_ROLE_LEADER)
                d->memory = before;
        d->leading = r == 0;
        return r;
}

void data_lead_failed(struct data *d)
{
        d->leading = false;
        d->memory.left = true;
        save(d);
}

int data_copy_void(struct data *d)
{
        return data_mark_void(&d->settings, &d->memory);
}

int data_copy_restore(struct data *d)
{
        const struct data_want before = {.epoch = d->memory.epoch, .serial = d->memory.serial};

        return epoch_none(before.epoch) ? 0 : data_mark_write(&d->settings, &d->memory, &before);
}

/* Sets d->is.lag. While the engine cannot measure the lag, estimates it from the last measurement. For
 * example, the lag of a replica that has lost its primary grows by one second each second. */
static void see_lag(struct data *d)
{
        static bool known;
        /* Time at which the local data was last up to date; negative if that was before the boot. */
        static int64_t fresh;
        int64_t now = (int64_t)data_now_ms();

        if (d->is.role != DATA_ROLE_FOLLOWER) {
                known = false;
        } else if (d->is.lag != DATA_LAG_UNKNOWN) {
                known = true;
                fresh = now - d->is.lag;
        }
        d->is.lag = !known || now - fresh >= DATA_LAG_UNKNOWN ? DATA_LAG_UNKNOWN : (uint32_t)(now - fresh);
        /* Report at least the configured delay. A delayed replica can be up to date while the primary is
         * idle, but only until the next write. */
        if (d->is.lag < d->want.delay * 1000)
                d->is.lag = d->want.delay * 1000;
}

/* Sets d->is.epoch and d->is.left, and records the end of the epoch if the server is no longer the primary
 * (K5).
 *
 * A server that accepts writes is reported with the epoch of this node's last promotion. If that epoch has
 * already ended, the server has no right to accept writes, and is reported without an epoch. */
static void judge_epoch(struct data *d)
{
        bool entered = !epoch_none(d->memory.led) && !d->memory.left;

        if (d->is.role == DATA_ROLE_LEADER) {
                d->leading = false;
                if (entered)
                        d->is.epoch = d->memory.led;
        } else if (entered && !d->leading) {
                data_lead_failed(d);
        }
        if (d->memory.left)
                d->is.left = d->memory.led;
}

/* Returns true if the cluster has not yet recorded whose data the group uses, or has decided to start with an
 * empty database. */
static bool is_undecided(const struct data *d)
{
        return d->want.serial == 0 || d->want.begin == DATA_EMPTY;
}

/* Validates the data against its marker and the state file (K7). */
static void judge_copy(struct data *d)
{
        d->empty = d->is.data == DATA_COPY_NONE;
        if (d->is.data == DATA_COPY_FOUND)
                d->is.data = data_mark_judge(&d->settings, &d->memory);
        else if (d->empty && data_memory_knows(&d->memory) && is_undecided(d))
                d->is.data = DATA_COPY_STALE;
}

/* Returns true if the local data is known to be the group's data, so that haven-core's permission to write
 * the marker (want.mark) applies to it. The permission could otherwise date from before the data was
 * replaced. One of these conditions is enough:
 * - The data already has a valid marker.
 * - haven-core has withheld the permission at some time since the data was replaced (`seen_out`).
 * - The server is the primary in a valid epoch. */
static bool belongs(const struct data *d)
{
        return d->is.data == DATA_COPY_MARKED || d->memory.seen_out ||
               (d->is.role == DATA_ROLE_LEADER && !epoch_none(d->is.epoch));
}

static void keep_mark(struct data *d)
{
        const struct data_want *w = &d->want;
        bool newer = epoch_compare(w->epoch, d->memory.epoch) > 0 ||
                     (epoch_equal(w->epoch, d->memory.epoch) && w->serial > d->memory.serial);

        if (!d->wanted || d->empty || d->is.data < DATA_COPY_FOUND)
                return;
        if (!w->mark) {
                if (d->is.data != DATA_COPY_MARKED && !d->memory.seen_out) {
                        d->memory.seen_out = true;
                        save(d);
                }
        } else if (!belongs(d)) {
                if (d->is.data == DATA_COPY_STALE && !d->memory.unproven)
                        data_copy_void(d);
        } else if (w->committed && !epoch_none(w->epoch) && (newer || d->is.data != DATA_COPY_MARKED)) {
                int r = data_mark_write(&d->settings, &d->memory, w);

                if (r == 0)
                        d->is.data = DATA_COPY_MARKED;
                else
                        log_error("cannot write %s/%s: %s", d->settings.data, DATA_MARK_FILE,
                                  data_error_text(-r));
        }
}

/* Runs the server read-only without a replication source, so that it can be promoted as soon as that is
 * allowed. */
static enum data_step wait_to_lead(struct data *d, const char *why)
{
        enum data_step step = d->engine->follow(d);

        if (step == DATA_DONE)
                data_text(d, "%s", why);
        return step;
}

/* Declines the promotion because the local data is not up to date. Reports the epoch as ended, so that the
 * cluster can assign the group to another node at once. */
static enum data_step refuse_to_lead(struct data *d)
{
        d->memory.led = d->want.epoch;
        data_lead_failed(d);
        d->is.left = d->memory.led;
        data_text(
                d,
                "cannot become the primary: the data was restored or replaced on this node, and might lack acknowledged writes; haven promotes another node if one has up-to-date data");
        return DATA_DONE;
}

static enum data_step step_to_lead(struct data *d)
{
        int order = epoch_compare(d->want.epoch, d->memory.led);
        enum data_copy data = d->is.data;

        if (d->is.role == DATA_ROLE_LEADER && epoch_none(d->is.epoch))
                return d->engine->follow(d); /* The server accepts writes without authorization. */
        if (order < 0 || (order == 0 && d->memory.left))
                return wait_to_lead(
                        d,
                        "this node is no longer the primary; waiting for the cluster to choose the next primary");
        if (d->is.role != DATA_ROLE_LEADER && !d->leading && d->want.begin == DATA_KEPT &&
            data != DATA_COPY_MARKED)
                return (data == DATA_COPY_STALE || data == DATA_COPY_NONE) && d->was.data == data
                               ? refuse_to_lead(d)
                               : wait_to_lead(
                                         d,
                                         "checking that the local data is up to date before becoming the primary");
        if (d->want.begin != DATA_KEPT && d->empty && data_memory_knows(&d->memory))
                return wait_to_lead(
                        d,
                        "not creating an empty database, because this node had data that is now missing; check that the data disk is mounted");
        if (d->is.role == DATA_ROLE_FOLLOWER)
                data_unblock(d);
        return d->engine->lead(d);
}

/* Takes one step as a replica. Records the version of the cluster state that names the primary, and ignores
 * any desired state that is based on an older version (K8). Going back to a former primary would discard
 * acknowledged writes. */
static enum data_step step_to_follow(struct data *d)
{
        struct data_memory *m = &d->memory;
        const struct data_want *w = &d->want;

        if (w->owner == DATA_NOBODY || w->owner == d->settings.self)
                return d->engine->follow(d);
        int order = strcmp(w->document, m->followed);

        if (order < 0) {
                data_text(
                        d,
                        "not replicating from %s, which might no longer be the primary: this node's cluster state is out of date. Replication resumes automatically when the current state arrives",
                        d->settings.node[w->owner].name);
                return DATA_FAILED;
        }
        if (order > 0) {
                char before[DATA_DOCUMENT];

                text_copy(before, sizeof(before), m->followed);
                text_copy(m->followed, sizeof(m->followed), w->document);
                int r = save(d);
                /* Restore the old value, so that the next iteration tries again to save the new one (K8). */
                if (r != 0) {
                        text_copy(m->followed, sizeof(m->followed), before);
                        data_text(d, "cannot write the state file %s: %s", d->settings.memory,
                                  data_error_text(-r));
                        return DATA_FAILED;
                }
        }
        return d->engine->follow(d);
}

static enum data_step take_step(struct data *d)
{
        const struct data_want *w = &d->want;

        if (!d->wanted)
                return DATA_DONE;
        if (w->alone && w->goal != DATA_DOWN && d->is.role == DATA_ROLE_DOWN) {
                data_text(
                        d,
                        "the server is stopped; haven does not start it in maintenance mode; to let haven start it, run 'haven maintenance off'");
                return DATA_DONE;
        }
        switch (w->goal) {
        case DATA_LEAD: return step_to_lead(d);
        case DATA_DOWN: return d->engine->down(d);
        default: break;
        }
        /* A server that was running before haven took control keeps serving until the group has an owner. */
        if (w->owner == DATA_NOBODY && d->is.role == DATA_ROLE_LEADER && epoch_none(d->memory.led) &&
            !data_memory_knows(&d->memory)) {
                data_text(
                        d,
                        "the server was started outside haven, and keeps running until the cluster has chosen a primary");
                return DATA_DONE;
        }
        return step_to_follow(d);
}

static void tell(struct data *d)
{
        static char last[DATA_TALK_MAX];
        static size_t last_n;
        static uint64_t told;
        char text[DATA_TALK_MAX];
        size_t n = data_is_write(&d->settings, &d->is, text, sizeof(text));
        uint64_t now = data_now_ms();

        if (n == 0 || (n == last_n && memcmp(text, last, n) == 0 && now < told + TELL_MS - LOOK_MS / 2))
                return;
        if (send(d->talk, text, n, MSG_NOSIGNAL | MSG_DONTWAIT) != (ssize_t)n)
                return;
        memcpy(last, text, n);
        last_n = n;
        told = now;
}

static uint32_t grown(uint32_t pause, uint32_t least, uint32_t most)
{
        return pause < least ? least : pause * 2 > most ? most : pause * 2;
}

static bool is_same_task(const struct data_want *a, const struct data_want *b)
{
        return a->goal == b->goal && a->owner == b->owner && epoch_equal(a->epoch, b->epoch);
}

/* Returns the delay before the next iteration. An attempt usually takes several iterations before it fails.
 * The delay between attempts therefore grows until an attempt succeeds or the task changes. */
static uint32_t next_pause(const struct data *d, enum data_step step)
{
        static struct data_want task;
        static uint32_t again, failed;

        if (step == DATA_DONE || !is_same_task(&task, &d->want))
                failed = 0;
        if (step != DATA_AGAIN || d->is.role != d->was.role || task.order != d->want.order)
                again = 0;
        task = d->want;
        if (step == DATA_AGAIN)
                return again = grown(again, AGAIN_MS, AGAIN_MOST_MS);
        if (step == DATA_FAILED)
                return failed = grown(failed, FAILED_MS,
                                      d->want.goal == DATA_LEAD ? FAILED_LEAD_MOST : FAILED_MOST);
        return data_catch_up_pause(d, d->engine->look_ms == 0 ? LOOK_MS : d->engine->look_ms);
}

/* Returns true if a pending promotion must be abandoned, because the server process has changed or a newer
 * epoch is requested. */
static bool is_promotion_void(const struct data *d, const struct data_seen *before)
{
        if (before->pid != 0 && d->want.goal == DATA_LEAD && epoch_compare(d->want.epoch, d->memory.led) > 0)
                return true;
        if (d->seen.restarting)
                return false;
        return before->restarting ? d->seen.pid == 0 : d->seen.pid != before->pid;
}

static void look(struct data *d)
{
        const struct data_seen before = d->seen;

        d->was = d->is;
        memset(&d->is, 0, sizeof(d->is));
        memcpy(d->is.text, d->was.text, sizeof(d->is.text));
        d->is.lag = DATA_LAG_UNKNOWN;
        d->seen = (struct data_seen){0};
        d->engine->look(d);
        if (is_promotion_void(d, &before))
                d->leading = false;
        data_hang_look(d);
        data_catch_up_look(d);
        see_lag(d);
}

uint32_t data_turn(struct data *d)
{
        static enum data_role seen = DATA_ROLE_STARTING; /* Role found by the previous look. */
        static uint64_t order;                           /* want.order of the previous step. */

        data_hang_prepare(d);
        data_run_reap(d);
        look(d);
        d->is.order = order;
        d->is.full = d->settings.disk[0] == '\0' &&
                     data_room_is_full(d->settings.data, d->engine->log, d->was.full);
        judge_epoch(d);
        judge_copy(d);
        keep_mark(d);
        /* Report these changes before the step, which may block, because other nodes are waiting for them. */
        if (d->is.role != seen || !epoch_equal(d->is.caught_up, d->was.caught_up))
                tell(d);
        seen = d->is.role;
        enum data_step step = data_operation_turn(d, take_step);
        if (step == DATA_FAILED)
                d->is.role = DATA_ROLE_FAILED;
        data_hang_describe(d);
        tell(d);
        uint32_t pause = next_pause(d, step);
        if (d->wanted && order != d->want.order) { /* Report the result of a new desired state promptly. */
                order = d->want.order;
                return pause < AGAIN_MS ? pause : AGAIN_MS;
        }
        return pause;
}
