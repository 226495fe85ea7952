/* The resource type `service`, a systemd unit.
 *
 * Every notification, such as a finished job, a property change or a reconnection, only triggers a query of
 * the unit's current state. The reply is interpreted according to the state of the resource (starting,
 * started or stopping). No decision depends on a signal that might be lost: during a start or stop, the query
 * is repeated every second.
 *
 * A unit that systemd or an operator restarts does not count as failed immediately. It has `start-timeout` to
 * come back, and has recovered once it stays up for a while. */
#include "base/duration.h"
#include "base/text.h"
#include "base/problem/readiness.h"
#include "resource/types/service/systemd_bus.h"
#include "resource/engine/exec/cgroup.h"
#include "resource/engine/resource_ops.h"
#include "resource/engine/prerequisites.h"
#include "resource/types/service/unit_command.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#define KILL_GRACE span_s(5)
/* The delay before a request is repeated while systemd is not on the bus. systemd is typically unreachable
 * for a third of a second when it reexecutes itself. */
#define ASK_ANEW    span_ms(250)
#define LOOK_ANEW   span_s(1)
#define STEADY_MOST span_s(10)
/* How long to wait before reporting a failure when the unit was stopped outside haven. During a system
 * shutdown, systemd might stop the unit and havend at the same time, and havend's own stop command should
 * arrive first. */
#define ORDERS_COME   span_ms(500)
#define JOB_PATH      96
#define QUERY_EVERY   span_s(20)
#define QUERY_TIMEOUT span_s(15)

struct service {
        struct resource r;
        struct bus_unit *unit;
        struct loop_timer *again; /* Repeats the query or the command. */
        enum bus_order order;     /* The last command of this start or stop. */
        bool ordered;             /* `order` is valid. */
        bool taken;               /* systemd has responded to `order`. */
        char job[JOB_PATH];       /* The path of the job that systemd queued for `order`; "" if unknown. */
        char refusal[160];        /* systemd's reason for refusing the stop, or "". */
        instant fell; /* Since when the started unit has been down or unstable; 0 if it is healthy. */
        bool up;      /* True if the unit was up at the last query. This matters only while `fell` is set. */
        bool stopped; /* The unit was stopped outside haven, and no job is starting it. */
        /* The descriptor of the file whose lock keeps the unit running at system shutdown (bus_keep()), or
         * -1. */
        int keeps;
        bool meddled; /* A job that haven did not request has finished since the unit was last up. */
        bool running; /* At the last query, the unit was a service with a running process. */
        /* The unit must be thawed before it can be stopped. A new haven-core assumes this, because its
         * predecessor may have frozen the unit. */
        bool may_be_frozen;
        bool freezer_busy;      /* systemd has not answered BUS_FREEZE or BUS_THAW yet. */
        bool frozen;            /* The next start only thaws the unit. */
        bool exited;            /* At the last query, the unit was active although its process had exited. */
        const char *no_freezer; /* Why systemd cannot freeze any unit on this machine, or NULL. */
        struct readiness readiness;
        struct unit_command command; /* The unit's command, as systemd last reported it. */
        struct prerequisites *prerequisites;
};

static const struct problem_type systemd_unreachable = {
        .code = "systemd-unreachable",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .delay_s = 10,
        .disqualifies = true,
        .remedy =
                "check that systemd and D-Bus are running on that node, for example with 'systemctl status dbus'",
};

static const struct problem_type unit_not_loadable = {
        .code = "unit-not-loadable",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .disqualifies = true,
        .remedy =
                "install, unmask or correct the unit on that node, then run 'systemctl daemon-reload' there",
};

static struct service *of(struct resource *r)
{
        return (struct service *)r;
}

static bool is_up(const struct bus_unit_state *state)
{
        return !strcmp(state->active, "active") || !strcmp(state->active, "reloading") ||
               !strcmp(state->active, "refreshing");
}

/* Returns true if the unit is down, and has no queued job that could change that. */
static bool is_down(const struct bus_unit_state *state)
{
        return (!strcmp(state->active, "inactive") || !strcmp(state->active, "failed")) && !state->job[0];
}

/* ---- Commands ---- */

static void look_now(struct service *s)
{
        /* If there is no connection, `on_again` repeats the query later. */
        bus_look(s->unit);
        if (s->r.state == RESOURCE_STARTING || s->r.state == RESOURCE_STOPPING)
                loop_timer_set(s->again, LOOK_ANEW);
}

/* Sends a command to systemd. Returns 0, or a negative errno if there is no connection; the command is then
 * sent after reconnecting. */
static int order(struct service *s, enum bus_order what)
{
        s->order = what;
        s->ordered = true;
        s->taken = false;
        s->job[0] = '\0';
        int error = bus_order(s->unit, what);
        s->freezer_busy = !error && (what == BUS_FREEZE || what == BUS_THAW);
        return error;
}

/* Repeats the pending command or query, after a timeout or a reconnection. */
static void go_on(void *user)
{
        struct service *s = user;

        switch (s->r.state) {
        case RESOURCE_STARTING:
        case RESOURCE_STOPPING:
                if (s->ordered && !s->taken)
                        order(s, s->order);
                else
                        look_now(s);
                break;
        case RESOURCE_LOOKING:
        case RESOURCE_STARTED: look_now(s); break;
        case RESOURCE_STOPPED:
                if (s->r.stray)
                        look_now(s);
                break;
        case RESOURCE_UNKNOWN:
        case RESOURCE_FAILED:
        case RESOURCE_STOP_FAILED: break; /* Wait for the group's next command. */
        }
}

/* Keeps systemd from stopping the running unit at system shutdown, so that haven can move the group first. */
static void keep(struct service *s)
{
        const struct resource *r = &s->r;
        char path[PATH_MAX];
        size_t head = (size_t)snprintf(path, sizeof(path), "%s/", r->world->setup.run_dir);

        if (s->keeps >= 0 || head >= sizeof(path))
                return;
        snprintf(path + head, sizeof(path) - head, "service.%s.%s", r->group, r->config.name);
        for (char *c = path + head; *c; c++)
                *c = *c == '/' ? '-' : *c;
        s->keeps = open(path, O_CREAT | O_RDWR | O_CLOEXEC | O_NOFOLLOW, 0600);
        if (s->keeps >= 0 && flock(s->keeps, LOCK_EX | LOCK_NB) == 0)
                bus_keep(s->unit, path);
}

static void let_go(struct service *s)
{
        if (s->keeps >= 0)
                close(s->keeps);
        s->keeps = -1;
}

static void begin(struct service *s)
{
        loop_timer_clear(s->again);
        s->ordered = s->stopped = s->meddled = false;
        s->refusal[0] = '\0';
        s->fell = INSTANT_LONG_AGO;
}

static void start(struct resource *r)
{
        struct service *s = of(r);

        begin(s);
        int error = order(s, s->frozen ? BUS_THAW : BUS_START);
        s->frozen = false;
        if (error && error != -EAGAIN)
                resource_say(r, error == -ENXIO ? RESOURCE_EV_START_REFUSED : RESOURCE_EV_START_FAILED, "%s",
                             bus_trouble(r->world->bus));
}

static const char *freeze_obstacle(const struct resource *r)
{
        const struct service *s = (const struct service *)r;

        if (s->no_freezer)
                return s->no_freezer;
        if (s->command.freeze_obstacle)
                return s->command.freeze_obstacle;
        return r->state == RESOURCE_STARTED && s->exited ? "the unit has no running process" : NULL;
}

/* Freezing would have no effect on a unit without a running process, such as a target or a one-shot service,
 * so such a unit must be stopped. */
static void freeze(struct resource *r)
{
        struct service *s = of(r);

        if (s->no_freezer)
                resource_freeze_ended(r, s->no_freezer);
        else if (!s->running)
                resource_freeze_ended(r, "the unit has no running process");
        else if (order(s, BUS_FREEZE) < 0)
                resource_freeze_ended(r, bus_trouble(r->world->bus));
        else
                s->may_be_frozen = true;
}

static void thaw(struct resource *r)
{
        struct service *s = of(r);

        s->frozen = false;
        if (s->may_be_frozen && !s->freezer_busy)
                order(s, BUS_THAW);
}

/* Handles the reply to BUS_FREEZE or BUS_THAW. `error` is NULL after a success. */
static void on_freezer_reply(struct service *s, enum bus_order what, const char *error)
{
        struct resource *r = &s->r;

        s->freezer_busy = false;
        s->taken = true;
        s->may_be_frozen = what == BUS_FREEZE || error;
        if (r->state == RESOURCE_STOPPING) {
                order(s, what == BUS_FREEZE ? BUS_THAW : BUS_STOP);
        } else if (what == BUS_FREEZE && r->freezer == RESOURCE_THAWED) {
                thaw(r); /* The group has begun to stop in the meantime. */
        } else if (what == BUS_FREEZE) {
                s->frozen = !error;
                resource_freeze_ended(r, error);
        } else if (error) {
                resource_say(r, RESOURCE_EV_START_FAILED, "cannot thaw %s: %s", r->config.service.unit,
                             error);
        } else {
                look_now(s);
        }
}

/* Queries the unit before stopping it, because a unit that is down or does not exist needs no stop
 * command. */
static void stop(struct resource *r)
{
        struct service *s = of(r);

        begin(s);
        let_go(s);
        s->frozen = false;
        if (bus_look(s->unit) == -ENXIO)
                resource_say(r, RESOURCE_EV_STOPPED, "%s", bus_trouble(r->world->bus));
        else
                loop_timer_set(s->again, LOOK_ANEW);
}

static void look(struct resource *r)
{
        begin(of(r));
        if (bus_look(of(r)->unit) == -ENXIO)
                resource_say(r, RESOURCE_EV_ABSENT, "%s", bus_trouble(r->world->bus));
}

/* ---- The state of the unit ---- */

static void judge_start(struct service *s, const struct bus_unit_state *state)
{
        struct resource *r = &s->r;

        if (!s->taken)
                return;
        if (is_up(state)) {
                keep(s);
                resource_say(r, RESOURCE_EV_STARTED, "%s", "");
        } else if (is_down(state)) {
                resource_say(
                        r, RESOURCE_EV_START_FAILED,
                        "%s is %s after it was started (a unit with Type=oneshot needs RemainAfterExit=yes)",
                        r->config.service.unit, state->active);
        }
}

static void judge_stop(struct service *s, const struct bus_unit_state *state)
{
        struct resource *r = &s->r;

        if (is_down(state))
                resource_say(r, RESOURCE_EV_STOPPED, "%s",
                             s->ordered && s->order == BUS_KILL
                                     ? "had to be killed, because it did not stop normally"
                                     : "");
        else if (s->freezer_busy) /* on_freezer_reply() continues the stop. */
                return;
        else if (!s->ordered)
                order(s, s->may_be_frozen ? BUS_THAW : BUS_STOP);
        else if (s->order == BUS_STOP && s->taken && !state->job[0] && is_up(state))
                resource_say(r, RESOURCE_EV_STOP_FAILED, "%s is still %s after it was stopped: %s",
                             r->config.service.unit, state->active,
                             s->refusal[0] ? s->refusal
                                           : "something outside of haven has started the unit again");
}

/* Returns how long the unit must stay up to count as recovered. A unit that keeps crashing is briefly active
 * after each restart. */
static span steady(const struct resource *r)
{
        return span_min(STEADY_MOST, span_us(r->config.start_timeout.us / 4));
}

static void judge_started(struct service *s, const struct bus_unit_state *state)
{
        struct resource *r = &s->r;
        bool was_well = s->fell.us == 0, was_up = s->up;
        instant now = instant_now();

        s->up = is_up(state);
        if (is_down(state) && s->stopped)
                return;
        s->stopped = is_down(state) && s->meddled && !strcmp(state->active, "inactive");
        /* Wait briefly before reporting a failure. If the whole machine is shutting down, havend is about to
         * stop the group anyway. */
        if (s->stopped) {
                text_format(r->text, sizeof(r->text), "%s is inactive: it was stopped outside of haven",
                            r->config.service.unit);
                resource_timer(r, ORDERS_COME);
                s->fell = was_well ? now : s->fell;
                return;
        }
        if (is_down(state)) {
                resource_say(r, RESOURCE_EV_FAILED, "is down: %s is %s", r->config.service.unit,
                             state->active);
                return;
        }
        s->meddled = s->meddled && !s->up;
        if (s->up && (was_well || was_up))
                return;
        if (s->up) {
                resource_timer(r, steady(r));
                return;
        }
        text_format(r->text, sizeof(r->text), "%s is %s (%s)", r->config.service.unit, state->active,
                    state->sub);
        if (was_well)
                s->fell = now;
        else if (!was_up)
                return;
        span left = span_between(now, instant_add(s->fell, r->config.start_timeout));
        resource_timer(r, span_max(left, span_us(1)));
}

/* Detects that the unit was started or stopped outside haven while the resource is stopped. */
static void judge_stopped(struct service *s, const struct bus_unit_state *state)
{
        struct resource *r = &s->r;
        bool runs = is_up(state) || !strcmp(state->active, "activating");

        if (r->stray && is_down(state))
                resource_say(r, RESOURCE_EV_STRAY_GONE, "%s is %s", r->config.service.unit, state->active);
        else if (!r->stray && runs)
                resource_say(r, RESOURCE_EV_STRAY, "%s is %s", r->config.service.unit, state->active);
}

static void on_state(void *user, const struct bus_unit_state *state)
{
        struct service *s = user;
        struct resource *r = &s->r;

        s->running = !strcmp(state->sub, "running");
        s->exited = !strcmp(state->sub, "exited");
        s->may_be_frozen = s->may_be_frozen && !is_down(state);
        switch (r->state) {
        case RESOURCE_STARTING: judge_start(s, state); break;
        case RESOURCE_STARTED: judge_started(s, state); break;
        case RESOURCE_STOPPING: judge_stop(s, state); break;
        case RESOURCE_STOPPED: judge_stopped(s, state); break;
        case RESOURCE_LOOKING:
                if (is_up(state)) {
                        keep(s);
                        resource_say(r, RESOURCE_EV_PRESENT, "%s", "");
                } else {
                        resource_say(r, is_down(state) ? RESOURCE_EV_ABSENT : RESOURCE_EV_UNCLEAR, "%s is %s",
                                     r->config.service.unit, state->active);
                }
                break;
        case RESOURCE_UNKNOWN:
        case RESOURCE_FAILED:
        case RESOURCE_STOP_FAILED: break; /* No operation is waiting for this reply. */
        }
}

/* ---- Other replies and signals ---- */

static void on_taken(void *user, enum bus_order what, const char *job)
{
        struct service *s = user;

        if (what == BUS_FREEZE || what == BUS_THAW) {
                on_freezer_reply(s, what, NULL);
                return;
        }
        s->taken = true;
        text_copy(s->job, sizeof(s->job), job);
        loop_timer_set(s->again, LOOK_ANEW);
}

static void on_order_failed(void *user, enum bus_order what, enum bus_error error, const char *text)
{
        struct service *s = user;

        s->freezer_busy = false;
        if (what == BUS_FREEZE || (what == BUS_THAW && error != BUS_AWAY)) {
                on_freezer_reply(s, what, text);
        } else if (error == BUS_AWAY) {
                loop_timer_set(s->again, ASK_ANEW);
        } else if (what == BUS_START) {
                resource_say(&s->r, error == BUS_NEVER ? RESOURCE_EV_START_REFUSED : RESOURCE_EV_START_FAILED,
                             "%s", text);
        } else { /* systemd has refused to stop or kill the unit. Query the unit's state, because the stop still succeeds if the unit is down anyway. */
                s->taken = true;
                text_copy(s->refusal, sizeof(s->refusal), text);
                look_now(s);
        }
}

static void on_look_failed(void *user, enum bus_error error, const char *text)
{
        struct service *s = user;
        struct resource *r = &s->r;

        if (error == BUS_AWAY)
                loop_timer_set(s->again, ASK_ANEW);
        else if (r->state == RESOURCE_STOPPING)
                resource_say(r, error == BUS_NEVER ? RESOURCE_EV_STOPPED : RESOURCE_EV_STOP_FAILED, "%s",
                             text);
        else if (r->state == RESOURCE_LOOKING)
                resource_say(r, error == BUS_NEVER ? RESOURCE_EV_ABSENT : RESOURCE_EV_UNCLEAR, "%s", text);
        else if (r->state == RESOURCE_STARTED) /* The next change triggers another query. */
                resource_say(r, RESOURCE_EV_NOTE,
                             "cannot query the state of %s: %s; haven assumes that the unit is still running",
                             r->config.service.unit, text);
}

static void on_changed(void *user)
{
        struct service *s = user;

        switch (s->r.state) {
        case RESOURCE_LOOKING:
        case RESOURCE_STARTING:
        case RESOURCE_STARTED:
        case RESOURCE_STOPPING: bus_look(s->unit); break;
        case RESOURCE_STOPPED:
                /* Query a stopped unit only if it was found running outside haven. Querying an inactive unit
                 * makes systemd load and unload it, which signals another change and would cause an endless
                 * loop. */
                if (s->r.stray)
                        bus_look(s->unit);
                break;
        case RESOURCE_UNKNOWN:
        case RESOURCE_FAILED:
        case RESOURCE_STOP_FAILED: break;
        }
}

static void on_job(void *user, const char *job, bool own, const char *result)
{
        struct service *s = user;
        struct resource *r = &s->r;
        bool ours = s->job[0] && !strcmp(job, s->job);
        bool undecided = !strcmp(result, "done") || !strcmp(result, "canceled") || !strcmp(result, "skipped");

        if (ours && r->state == RESOURCE_STARTING && !undecided)
                resource_say(r, RESOURCE_EV_START_FAILED,
                             "the start job of %s ended with result '%s'; see 'journalctl -u %s'",
                             r->config.service.unit, result, r->config.service.unit);
        else if (ours || (own && r->state == RESOURCE_STOPPED))
                bus_look(s->unit);
        else if (own)
                s->meddled = true;
}

/* ---- Readiness ---- */

static void on_load_failed(void *user, const char *error)
{
        struct service *s = user;

        readiness_failed(&s->readiness, instant_now(), &systemd_unreachable, "cannot query systemd: %s",
                         error);
}

static void on_load_state(void *user, const char *load_state, const struct unit_command *command)
{
        struct service *s = user;

        if (strcmp(s->command.program, command->program) != 0 ||
            strcmp(s->command.user, command->user) != 0) {
                /* The unit's command has changed, so discard the result of checking the old one. */
                prerequisites_free(s->prerequisites);
                s->prerequisites = NULL;
        }
        s->command = *command;
        if (strcmp(load_state, "loaded") == 0)
                readiness_passed(&s->readiness, instant_now());
        else
                readiness_failed(&s->readiness, instant_now(), &unit_not_loadable,
                                 "systemd cannot load %s: its load state is '%s'", s->r.config.service.unit,
                                 load_state);
}

/* Checks that the unit's user and program exist. The user's access to the program is not tested, because the
 * unit can grant groups and privileges. */
static void check_command(struct service *s, const struct problem_sink *to)
{
        const struct unit_command *c = &s->command;
        const struct prerequisite list[] = {
                {PREREQUISITE_USER, c->user},
                {PREREQUISITE_PREPARATION, c->has_preparation ? s->r.config.service.unit : NULL},
                {PREREQUISITE_UNIT_PROGRAM, c->program},
        };

        if (c->program[0] || c->user[0])
                prerequisites_check(&s->prerequisites, &s->r, list, COUNT(list), to);
}

static void readiness(struct resource *r, const struct problem_sink *to)
{
        struct readiness *check = &of(r)->readiness;
        struct problem_sink about = *to;

        if (check->running && instant_reached(to->now, instant_add(check->started, QUERY_TIMEOUT)))
                readiness_failed(check, to->now, &systemd_unreachable,
                                 "systemd has not answered within 15 s");
        if (readiness_due(check, to) && bus_query_load(of(r)->unit) < 0)
                readiness_failed(check, to->now, &systemd_unreachable, "%s", bus_trouble(r->world->bus));
        if (check->failures > 0 && check->type == &systemd_unreachable)
                about.object = "program systemd"; /* One problem covers all services of the group. */
        readiness_report(check, &about);
        check_command(of(r), to);
}

static void on_reconnected(void *user)
{
        struct service *s = user;

        if (s->freezer_busy)
                on_order_failed(s, s->order, BUS_AWAY, "the connection to systemd was lost");
        else
                go_on(s);
}

static const struct bus_unit_events events = {
        .on_load_state = on_load_state,
        .on_load_failed = on_load_failed,
        .on_state = on_state,
        .on_taken = on_taken,
        .on_changed = on_changed,
        .on_job = on_job,
        .on_again = on_reconnected,
        .on_look_failed = on_look_failed,
        .on_order_failed = on_order_failed,
};

/* ---- Timeouts ---- */

static bool stop_expired(struct service *s)
{
        struct resource *r = &s->r;
        const char *trouble = bus_trouble(r->world->bus);
        bool killed = s->ordered && s->order == BUS_KILL;

        if (killed || trouble[0]) {
                resource_say(r, RESOURCE_EV_STOP_FAILED, "%s",
                             trouble[0] ? trouble : "the unit did not stop even after SIGKILL");
                return true;
        }
        order(s, BUS_KILL);
        resource_timer(r, KILL_GRACE);
        return true;
}

static bool start_expired(struct service *s)
{
        const char *trouble = bus_trouble(s->r.world->bus);

        if (trouble[0])
                resource_say(&s->r, RESOURCE_EV_START_FAILED, "%s", trouble);
        return trouble[0];
}

/* Ends a period in which the started unit was down or unstable, and reports that it has recovered or
 * failed. */
static bool spell_is_over(struct service *s)
{
        struct resource *r = &s->r;
        char time[SPAN_TEXT], why[sizeof(r->text)];

        if (s->up) {
                duration_readable(span_between(s->fell, instant_now()), time);
                s->fell = INSTANT_LONG_AGO;
                r->text[0] = '\0';
                resource_say(
                        r, RESOURCE_EV_NOTE,
                        "%s was restarted %s ago outside of haven, for example by systemd or an administrator",
                        r->config.service.unit, time);
                return true;
        }
        text_copy(why, sizeof(why), r->text);
        if (s->stopped)
                resource_say(r, RESOURCE_EV_FAILED, "is down: %s", why);
        else
                resource_say(r, RESOURCE_EV_FAILED,
                             "is down: %s; the systemd unit stopped running %s ago and has not recovered",
                             why, duration_readable(span_between(s->fell, instant_now()), time));
        return true;
}

static bool expired(struct resource *r)
{
        switch (r->state) {
        case RESOURCE_STARTING: return start_expired(of(r));
        case RESOURCE_STOPPING: return stop_expired(of(r));
        case RESOURCE_STARTED: return spell_is_over(of(r));
        case RESOURCE_LOOKING:
        case RESOURCE_UNKNOWN:
        case RESOURCE_STOPPED:
        case RESOURCE_FAILED:
        case RESOURCE_STOP_FAILED: break;
        }
        return false;
}

static int init(struct resource *r)
{
        struct resource_world *world = r->world;
        struct service *s = of(r);

        s->keeps = -1;
        s->may_be_frozen = true;
        s->no_freezer = resource_cgroup_unit_freezer_obstacle(world->setup.cgroup_root);
        s->readiness = (struct readiness){.what = "the systemd unit", .interval = QUERY_EVERY};
        if (!world->bus)
                world->bus = bus_new(world->setup.loop);
        if (world->bus)
                s->unit = bus_unit_new(world->bus, r->config.service.unit, &events, s);
        if (s->unit)
                s->again = loop_timer_new(world->setup.loop, go_on, s);
        return s->again ? 0 : -ENOMEM;
}

static void done(struct resource *r)
{
        let_go(of(r));
        loop_timer_free(of(r)->again);
        bus_unit_free(of(r)->unit);
        prerequisites_free(of(r)->prerequisites);
}

const struct kind kind_service = {
        .name = "service",
        .size = sizeof(struct service),
        .init = init,
        .done = done,
        .start = start,
        .stop = stop,
        .freeze = freeze,
        .thaw = thaw,
        .freeze_obstacle = freeze_obstacle,
        .look = look,
        .expired = expired,
        .readiness = readiness,
};
