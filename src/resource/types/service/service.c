/* The resource type `service`, a systemd unit.
 *
 * Every notification, such as a finished job, a property change or a reconnection, only triggers a query of
 * the unit's current state. The reply is interpreted according to the state of the resource (starting,
 * started or stopping). No decision depends on a signal that might be lost: during a start or stop, and while
 * haven keeps the unit frozen, the query is repeated every second.
 *
 * A unit that systemd or an operator restarts does not count as failed immediately. It has `start-timeout` to
 * come back, and has recovered once it stays up for a while. An operator's restart also gets `stop-timeout`, and
 * excuses the group's health checks. So does a package that stops the unit and starts it later. */
#include "resource/types/service/service.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/duration.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/problem/types.h"
#include "base/system/proc.h"
#include "base/text.h"
#include "config/resource/freeze.h"
#include "resource/engine/exec/cgroup.h"
#include "resource/engine/hang/diagnosis.h"
#include "resource/engine/prerequisites.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

static inline struct service_resource *as_service_resource(struct resource *r)
{
        return (struct service_resource *)r;
}

#define SIGKILL_EXIT_TIMEOUT span_s(5)
/* The delay before a request is repeated while systemd is not on the bus. systemd is typically unreachable
 * for a third of a second when it reexecutes itself. */
#define REQUEST_RETRY_DELAY span_ms(250)
/* How long to wait before reporting a failure when the unit was stopped outside haven. One command
 * might stop the unit and havend together, which is not a failure. The delay gives havend time to begin stopping
 * the group. */
#define EXTERNAL_STOP_GRACE       span_ms(500)
#define PACKAGE_MANAGER_PAUSE_MAX span_s(5)
#define LOAD_STATE_QUERY_INTERVAL span_s(20)

/* Checks whether this node could start a `service` resource: systemd must be reachable and able to load the
 * unit, and the unit's user and program must exist. */

#define LOAD_STATE_QUERY_TIMEOUT span_s(15)

/* Implements systemd_unit_callbacks.on_load_failed: records that systemd is unreachable. `user` is the struct
 * service_resource. */
static void service_resource_on_load_failed(void *user, const char *error)
{
        struct service_resource *s = user;

        readiness_record_failure(&s->readiness, instant_now(), &problem_systemd_unreachable,
                                 "cannot query systemd: %s", error);
}

/* Implements systemd_unit_callbacks.on_load_state: records the unit's command, and whether systemd can load
 * the unit. `user` is the struct service_resource. */
static void service_resource_on_load_state(void *user, const char *load_state,
                                           const struct unit_command *command)
{
        struct service_resource *s = user;

        if (strcmp(s->command.program, command->program) != 0 ||
            strcmp(s->command.user, command->user) != 0) {
                /* The systemd unit's program or user has changed, so discard the cached check that they
                 * exist. */
                prerequisites_free(s->prerequisites);
                s->prerequisites = nullptr;
        }
        s->command = *command;
        /* systemd does not signal every change of FreezerState. */
        if (s->stuck || s->r.state == RESOURCE_STARTED)
                systemd_unit_query_state(s->unit);
        if (strcmp(load_state, "loaded") == 0)
                readiness_record_success(&s->readiness, instant_now());
        else
                readiness_record_failure(&s->readiness, instant_now(), &problem_unit_not_loadable,
                                         "systemd cannot load %s: its load state is '%s'",
                                         s->r.config.service.unit, load_state);
}

/* Checks that the systemd unit's user and program exist. The user's access to the program is not tested,
 * because the unit can grant groups and privileges. */
static void check_unit_prerequisites(struct service_resource *s, const struct problem_sink *to)
{
        const struct unit_command *c = &s->command;
        const struct prerequisite list[] = {
                {PREREQUISITE_USER, c->user},
                {PREREQUISITE_PRE_START_MARKER, c->has_preparation ? s->r.config.service.unit : nullptr},
                {PREREQUISITE_SYSTEMD_PROGRAM, c->program},
        };

        if (c->program[0] || c->user[0])
                prerequisites_check(&s->prerequisites, &s->r, list, ARRAY_SIZE(list), to);
}

/* Implements resource_ops.report_problems: reports to `to` why this node could not start the unit, and
 * queries systemd again when that is due. */
static void service_resource_report_problems(struct resource *r, const struct problem_sink *to)
{
        struct readiness_check *check = &as_service_resource(r)->readiness;
        struct problem_sink about = *to;

        if (check->running && instant_reached(to->now, instant_add(check->started, LOAD_STATE_QUERY_TIMEOUT)))
                readiness_record_failure(check, to->now, &problem_systemd_unreachable,
                                         "systemd has not answered within 15 s");
        if (readiness_begin_if_due(check, to) &&
            systemd_unit_query_load_state(as_service_resource(r)->unit) < 0)
                readiness_record_failure(check, to->now, &problem_systemd_unreachable, "%s",
                                         systemd_bus_last_error(r->context->bus));
        if (check->failures > 0 && check->type == &problem_systemd_unreachable)
                /* Report the problem against systemd itself, so that all services of the group share one
                 * entry. */
                about.object = "program systemd";
        readiness_report(check, &about);
        if (as_service_resource(r)->stuck)
                problem_raise(to, &problem_unit_stuck_frozen,
                              "the process of %s died while the unit was frozen", r->config.service.unit);
        check_unit_prerequisites(as_service_resource(r), to);
}

static bool is_unit_up(const struct systemd_unit_state *state)
{
        return !strcmp(state->active, "active") || !strcmp(state->active, "reloading") ||
               !strcmp(state->active, "refreshing") || state->between_runs;
}

/* Returns true if the systemd unit is down, and has no queued job that could change that. */
static bool is_unit_down(const struct systemd_unit_state *state)
{
        return (!strcmp(state->active, "inactive") || !strcmp(state->active, "failed")) && !state->job[0];
}

/* Since version 256, systemd refuses jobs for a frozen unit, and thaws only an active one. A unit whose process
 * has died while it was frozen thus stays frozen. With Restart=, the unit also waits forever for its restart. */
static bool is_unit_stuck(const struct service_resource *s, const struct systemd_unit_state *state)
{
        return state->frozen && systemd_bus_has_version(s->r.context->bus, 256, 0) &&
               (is_unit_down(state) || text_starts_with(state->sub, "auto-restart"));
}

/* Returns what has happened to a unit that haven has frozen, or NULL if the unit is still frozen. Before
 * version 256, every job thaws a unit, and a unit that has died and was restarted can still count as frozen. */
static const char *why_no_longer_frozen(const struct service_resource *s,
                                        const struct systemd_unit_state *state)
{
        if (!is_unit_up(state))
                return "has stopped while it was frozen";
        if (state->active_since != s->active_since)
                return "was restarted while it was frozen";
        return state->frozen ? nullptr : "was thawed outside of haven, for example by 'systemctl reload'";
}

/* ---- Commands ---- */

static void query_unit_state(struct service_resource *s)
{
        /* If there is no connection, `on_reconnected` repeats the query later. */
        systemd_unit_query_state(s->unit);
        if (s->r.state == RESOURCE_STARTING || s->r.state == RESOURCE_STOPPING || s->frozen)
                loop_timer_set(s->retry_timer, STATE_POLL_INTERVAL);
}

/* Sends a command to systemd. Returns 0, or a negative errno if there is no connection; the command is then
 * sent after reconnecting. */
static int send_unit_command(struct service_resource *s, enum systemd_command what)
{
        s->last_command = what;
        s->command_sent = true;
        s->command_answered = false;
        s->job[0] = '\0';
        int error = systemd_unit_send_command(s->unit, what);
        s->freezer_busy = !error && (what == SYSTEMD_FREEZE || what == SYSTEMD_THAW);
        return error;
}

/* Repeats the pending command or query, after a timeout or a reconnection. */
static void retry_pending_request(void *user)
{
        struct service_resource *s = user;

        switch (s->r.state) {
        case RESOURCE_STARTING:
        case RESOURCE_STOPPING:
                if (s->command_sent && !s->command_answered)
                        send_unit_command(s, s->last_command);
                else
                        query_unit_state(s);
                break;
        case RESOURCE_PROBING:
        case RESOURCE_STARTED: query_unit_state(s); break;
        case RESOURCE_STOPPED:
                if (s->r.stray || s->stuck)
                        query_unit_state(s);
                break;
        case RESOURCE_UNKNOWN:
        case RESOURCE_FAILED:
        case RESOURCE_STOP_FAILED: break; /* Wait for the group's next command. */
        }
}

/* Keeps systemd from stopping the running unit at system shutdown, so that haven can move the group first. */
static void acquire_shutdown_lock(struct service_resource *s)
{
        const struct resource *r = &s->r;
        char path[PATH_MAX];
        size_t head = (size_t)snprintf(path, sizeof(path), "%s/", r->context->setup.run_dir);

        if (s->shutdown_lock_fd >= 0 || head >= sizeof(path))
                return;
        snprintf(path + head, sizeof(path) - head, "service.%s.%s", r->group, r->config.name);
        for (char *c = path + head; *c; c++)
                *c = *c == '/' ? '-' : *c;
        s->shutdown_lock_fd = open(path, O_CREAT | O_RDWR | O_CLOEXEC | O_NOFOLLOW, 0600);
        if (s->shutdown_lock_fd >= 0 && flock(s->shutdown_lock_fd, LOCK_EX | LOCK_NB) == 0)
                systemd_unit_delay_shutdown(s->unit, path);
}

/* A Debian package starts only an enabled unit. The link enables the unit for a target that does not exist. */
static void set_awaits_package(struct service_resource *s, bool awaits)
{
        const char *unit = s->r.config.service.unit;
        const char *link = PATH_FORMAT("/run/systemd/system/haven-upgrade.target.wants/%s", unit);

        s->awaits_package = awaits;
        if (awaits) {
                directory_create_parents(link);
                (void)!symlink(PATH_FORMAT("../%s", unit), link);
        } else {
                unlink(link);
                service_forget_package(s);
        }
}

/* The package might have tried to start only a disabled unit of which this one is a part. */
void service_start_after_package(struct service_resource *s)
{
        set_awaits_package(s, false);
        send_unit_command(s, SYSTEMD_START);
        resource_set_timeout(&s->r, PACKAGE_MANAGER_PAUSE_MAX);
}

static void reset_operation_state(struct service_resource *s)
{
        set_awaits_package(s, false);
        loop_timer_cancel(s->retry_timer);
        unit_processes_cancel(&s->processes);
        s->r.has_spared_processes = false;
        s->command_sent = s->stopped_externally = s->external_job_seen = false;
        s->awaits_next_run = s->triggers_stopping = false;
        systemd_unit_take_back_trigger(s->unit);
        s->r.external_restart_end = INSTANT_LONG_AGO;
        s->stop_error[0] = '\0';
        service_mark_stable(s);
}

static void service_resource_start(struct resource *r)
{
        struct service_resource *s = as_service_resource(r);

        reset_operation_state(s);
        if (s->frozen) {
                query_unit_state(s); /* resume_unit() handles the reply. */
                return;
        }
        int error = send_unit_command(s, SYSTEMD_START);
        if (error && error != -EAGAIN)
                resource_report(r, error == -ENXIO ? RESOURCE_EV_START_REFUSED : RESOURCE_EV_START_FAILED,
                                "%s", systemd_bus_last_error(r->context->bus));
}

static const char *service_resource_freeze_blocker(const struct resource *r)
{
        const struct service_resource *s = (const struct service_resource *)r;

        if (config_freeze_method(&r->config) == FREEZE_BY_STOP)
                return nullptr;
        if (s->freeze_blocker)
                return s->freeze_blocker;
        if (s->command.freeze_blocker)
                return s->command.freeze_blocker;
        if (s->command.has_watchdog && !systemd_bus_has_version(r->context->bus, 257, 13))
                return "the unit has WatchdogSec=, and systemd before 257.13 would abort it while it is frozen";
        return r->state == RESOURCE_STARTED && s->exited ? "the unit has no running process" : nullptr;
}

/* Freezes the processes of the systemd unit. Reports a failure for a unit without a running process, such as
 * a target or a one-shot service. Freezing would have no effect on such a unit, so it must be stopped
 * instead. */
static void service_resource_freeze(struct resource *r)
{
        struct service_resource *s = as_service_resource(r);
        const char *blocker = service_resource_freeze_blocker(r);

        if (blocker)
                resource_report_freeze_result(r, blocker);
        else if (!s->running)
                resource_report_freeze_result(r, "the unit has no running process");
        else if (send_unit_command(s, SYSTEMD_FREEZE) < 0)
                resource_report_freeze_result(r, systemd_bus_last_error(r->context->bus));
}

static void service_resource_thaw(struct resource *r)
{
        struct service_resource *s = as_service_resource(r);

        if (s->frozen)
                send_unit_command(s, SYSTEMD_THAW);
        s->frozen = false;
}

/* Handles the reply to SYSTEMD_FREEZE or SYSTEMD_THAW. `error` is NULL after a success. */
static void on_freeze_or_thaw_reply(struct service_resource *s, enum systemd_command what, const char *error)
{
        struct resource *r = &s->r;

        s->freezer_busy = false;
        s->command_answered = true;
        if (r->state == RESOURCE_STOPPING) {
                send_unit_command(s, what == SYSTEMD_FREEZE ? SYSTEMD_THAW : SYSTEMD_STOP);
        } else if (what == SYSTEMD_FREEZE && r->freeze_state == RESOURCE_THAWED) {
                send_unit_command(s, SYSTEMD_THAW); /* The group has begun to stop in the meantime. */
        } else if (what == SYSTEMD_FREEZE) {
                s->frozen = !error;
                query_unit_state(s);
                resource_report_freeze_result(r, error);
        } else if (error) {
                resource_report(r, RESOURCE_EV_START_FAILED, "cannot thaw %s: %s", r->config.service.unit,
                                error);
        } else {
                query_unit_state(s);
        }
}

/* Queries the systemd unit before stopping it, because a unit that is down or does not exist needs no stop
 * command. */
static void service_resource_stop(struct resource *r)
{
        struct service_resource *s = as_service_resource(r);

        reset_operation_state(s);
        cleanup_close(&s->shutdown_lock_fd);
        s->frozen = false;
        if (systemd_unit_query_state(s->unit) == -ENXIO)
                resource_report(r, RESOURCE_EV_STOPPED, "%s", systemd_bus_last_error(r->context->bus));
        else
                loop_timer_set(s->retry_timer, STATE_POLL_INTERVAL);
}

static void service_resource_probe(struct resource *r)
{
        reset_operation_state(as_service_resource(r));
        if (systemd_unit_query_state(as_service_resource(r)->unit) == -ENXIO)
                resource_report(r, RESOURCE_EV_FOUND_STOPPED, "%s", systemd_bus_last_error(r->context->bus));
}

/* ---- The state of the unit ---- */

static void resume_unit(struct service_resource *s, const struct systemd_unit_state *state)
{
        const char *why = why_no_longer_frozen(s, state);

        s->frozen = false;
        if (why)
                resource_report(&s->r, RESOURCE_EV_START_FAILED, "%s %s", s->r.config.service.unit, why);
        else
                send_unit_command(s, SYSTEMD_THAW);
}

static void handle_unit_state_while_frozen(struct service_resource *s, const struct systemd_unit_state *state)
{
        const char *why = why_no_longer_frozen(s, state);

        if (!why)
                return;
        s->frozen = false;
        resource_report_phrase(&s->r, RESOURCE_EV_FAILED, "%s", why);
}

/* Reports that a stuck unit does not run, and tries the only remedy short of a reboot. */
static void report_stuck_unit(struct service_resource *s, enum resource_event event)
{
        cleanup_close(&s->shutdown_lock_fd);
        systemd_unit_request_unload(s->unit);
        loop_timer_set(s->retry_timer, STATE_POLL_INTERVAL);
        resource_report(&s->r, event, "%s", "");
}

static void handle_unit_state_while_starting(struct service_resource *s,
                                             const struct systemd_unit_state *state)
{
        struct resource *r = &s->r;

        if (!s->command_answered)
                return;
        if (is_unit_up(state) && state->frozen) {
                /* systemd thaws no unit that has a job, and a start job does not thaw an active unit. */
                if (s->last_command == SYSTEMD_START && !state->job[0])
                        send_unit_command(s, SYSTEMD_THAW);
        } else if (is_unit_up(state)) {
                acquire_shutdown_lock(s);
                systemd_unit_query_load_state(s->unit); /* for `has_watchdog` */
                resource_report(r, RESOURCE_EV_STARTED, "%s", "");
        } else if (is_unit_down(state)) {
                resource_report(
                        r, RESOURCE_EV_START_FAILED,
                        "%s is %s after it was started (a unit with Type=oneshot needs RemainAfterExit=yes)",
                        r->config.service.unit, state->active);
        }
}

/* The main process has died, and systemd will never thaw the others. */
static void kill_frozen_processes(struct service_resource *s)
{
        send_unit_command(s, SYSTEMD_KILL);
        resource_report_kill(&s->r, "its remaining processes",
                             "the main process has died while they were frozen");
}

static void handle_unit_state_while_stopping(struct service_resource *s,
                                             const struct systemd_unit_state *state)
{
        struct resource *r = &s->r;
        bool stop_has_ended = s->last_command == SYSTEMD_STOP && s->command_answered && !state->job[0];

        if (state->has_triggers && !s->triggers_stopping) {
                systemd_unit_stop_triggers(s->unit);
                return;
        }
        if (is_unit_down(state) && !s->processes.exist && unit_processes_undo_start(s))
                return;
        if (s->stuck)
                report_stuck_unit(s, RESOURCE_EV_STOPPED);
        else if (is_unit_down(state) && s->processes.exist)
                unit_processes_stop_leftovers(s);
        else if (is_unit_down(state))
                resource_report(r, RESOURCE_EV_STOPPED, "%s",
                                s->command_sent && s->last_command == SYSTEMD_KILL
                                        ? "had to be killed, because it did not stop normally"
                                        : "");
        else if (s->freezer_busy)
                /* A freeze or thaw request is still unanswered. on_freeze_or_thaw_reply() continues the
                 * stop. */
                return;
        else if (!s->command_sent)
                send_unit_command(s, state->frozen ? SYSTEMD_THAW : SYSTEMD_STOP);
        else if (stop_has_ended && state->frozen && !is_unit_up(state))
                kill_frozen_processes(s);
        else if (stop_has_ended && is_unit_up(state))
                resource_report(r, RESOURCE_EV_STOP_FAILED, "%s is still %s after it was stopped: %s",
                                r->config.service.unit, state->active,
                                s->stop_error[0] ? s->stop_error
                                                 : "something outside of haven has started the unit again");
}

/* Postpones the failure of a unit that was stopped outside haven, for as long as a package might start it. */
static void wait_for_package(struct service_resource *s, instant now)
{
        struct resource *r = &s->r;
        instant end =
                instant_add(s->unstable_since, span_add(r->config.stop_timeout, r->config.start_timeout));

        if (instant_before(now, end) && proc_is_package_manager_running()) {
                set_awaits_package(s, true);
                service_query_package(s);
                r->external_restart_end = INSTANT_NEVER;
                resource_set_timeout(r, PACKAGE_MANAGER_PAUSE_MAX);
        }
        if (s->awaits_package)
                loop_timer_set(s->retry_timer, STATE_POLL_INTERVAL);
}

static void handle_unit_state_while_started(struct service_resource *s,
                                            const struct systemd_unit_state *state)
{
        struct resource *r = &s->r;
        bool was_stable = s->unstable_since.us == 0, was_up = s->up, was_stopped = s->stopped_externally;
        bool frozen_externally = state->frozen && r->freeze_state == RESOURCE_THAWED && !s->freezer_busy;
        instant now = instant_now();

        s->up = is_unit_up(state) && !frozen_externally;
        if (is_unit_down(state) && was_stopped) {
                if (s->awaits_package)
                        wait_for_package(s, now);
                return;
        }
        if (s->awaits_package)
                set_awaits_package(s, false);
        s->stopped_externally =
                is_unit_down(state) && s->external_job_seen && !strcmp(state->active, "inactive");
        if (s->stopped_externally) {
                text_format(r->text, sizeof(r->text), "%s is inactive: it was stopped outside of haven",
                            r->config.service.unit);
                resource_set_timeout(r, EXTERNAL_STOP_GRACE);
                s->unstable_since = was_stable ? now : s->unstable_since;
                wait_for_package(s, now);
                return;
        }
        if (is_unit_down(state) || s->stuck) {
                resource_report_phrase(r, RESOURCE_EV_FAILED, "is down: %s is %s", r->config.service.unit,
                                       state->active);
                return;
        }
        s->external_job_seen = s->external_job_seen && !s->up;
        if (s->up && s->awaits_next_run) {
                s->awaits_next_run = state->between_runs;
                service_mark_stable(s);
                return;
        }
        if (s->up && (was_stable || was_up))
                return;
        if (s->up) {
                text_format(r->text, sizeof(r->text), "%s runs again%s", r->config.service.unit,
                            r->crashes > 0 ? " after a crash" : "");
                resource_set_timeout(r, service_required_stable_uptime(r));
                return;
        }
        s->frozen_externally = frozen_externally;
        if (frozen_externally || r->crashes > 0)
                loop_timer_set(s->retry_timer, STATE_POLL_INTERVAL);
        text_format(r->text, sizeof(r->text), "%s is %s (%s)", r->config.service.unit, state->active,
                    frozen_externally ? "frozen outside of haven" : state->sub);
        if (was_stable || was_stopped)
                s->unstable_since = now;
        r->keeps_crashing |= service_keeps_crashing(s);
        if (was_stable || was_stopped || was_up)
                service_await_recovery(s);
}

/* Detects that the systemd unit was started or stopped outside haven while the resource is stopped. */
static void handle_unit_state_while_stopped(struct service_resource *s,
                                            const struct systemd_unit_state *state)
{
        struct resource *r = &s->r;
        bool runs = !s->stuck && (is_unit_up(state) || !strcmp(state->active, "activating"));
        bool has_leftovers =
                !s->stuck && is_unit_down(state) && s->processes.exist && !r->has_spared_processes;

        if (r->stray && !has_leftovers && (is_unit_down(state) || s->stuck))
                resource_report(r, RESOURCE_EV_STRAY_GONE, "%s is %s", r->config.service.unit, state->active);
        else if (!r->stray && (runs || has_leftovers))
                resource_report(r, RESOURCE_EV_STRAY, "%s is %s", r->config.service.unit, state->active);
        if (r->stray && has_leftovers)
                text_format(r->text, sizeof(r->text),
                            "%s is %s, but still has processes; end them with 'systemctl kill %s'",
                            r->config.service.unit, state->active, r->config.service.unit);
}

/* A unit that systemd stops or refuses to start during a shutdown has not failed. If the machine is shutting down,
 * makes havend hand its groups over, and returns true. */
static bool yield_to_shutdown(struct service_resource *s)
{
        struct systemd_bus *bus = s->r.context->bus;

        if (!systemd_bus_is_machine_stopping(bus))
                return false;
        systemd_bus_hasten_own_stop(bus);
        return true;
}

static void on_unit_state(void *user, const struct systemd_unit_state *state)
{
        struct service_resource *s = user;
        struct resource *r = &s->r;
        bool should_run = r->state == RESOURCE_STARTING || r->state == RESOURCE_STARTED;

        s->running = !strcmp(state->sub, "running");
        s->exited = !strcmp(state->sub, "exited");
        s->stuck = is_unit_stuck(s, state);
        unit_processes_update(s, state);
        if (state->timed_out && !s->timed_out && r->state == RESOURCE_STOPPING && s->command_sent &&
            s->last_command == SYSTEMD_STOP)
                resource_report_kill(r, nullptr, "it did not stop within the TimeoutStopSec= of its unit");
        s->timed_out = state->timed_out;
        if (r->state == RESOURCE_STARTED && state->awaits_service)
                return;
        if (should_run && !is_unit_up(state) && yield_to_shutdown(s))
                return;
        if (should_run && s->frozen) {
                (r->state == RESOURCE_STARTING ? resume_unit : handle_unit_state_while_frozen)(s, state);
                return;
        }
        if (r->state == RESOURCE_STARTED)
                service_track_external_restart(s, state);
        s->active_since = state->active_since;
        switch (r->state) {
        case RESOURCE_STARTING: handle_unit_state_while_starting(s, state); break;
        case RESOURCE_STARTED:
                handle_unit_state_while_started(s, state);
                unit_processes_check_daemon(s);
                break;
        case RESOURCE_STOPPING: handle_unit_state_while_stopping(s, state); break;
        case RESOURCE_STOPPED: handle_unit_state_while_stopped(s, state); break;
        case RESOURCE_PROBING:
                if (s->stuck) {
                        report_stuck_unit(s, RESOURCE_EV_FOUND_STOPPED);
                } else if (is_unit_up(state)) {
                        acquire_shutdown_lock(s);
                        resource_report(r, RESOURCE_EV_FOUND_RUNNING, "%s", "");
                        unit_processes_check_daemon(s);
                } else if (!r->on_standby && !is_unit_down(state) &&
                           !text_starts_with(state->sub, "auto-restart")) {
                        /* A worker can be beginning or ending a batch, so await the next state. */
                        loop_timer_set(s->retry_timer, STATE_POLL_INTERVAL);
                } else {
                        resource_report(r,
                                        is_unit_down(state) && !s->processes.exist ? RESOURCE_EV_FOUND_STOPPED
                                                                                   : RESOURCE_EV_PROBE_FAILED,
                                        "%s is %s", r->config.service.unit, state->active);
                }
                break;
        case RESOURCE_UNKNOWN:
        case RESOURCE_FAILED:
        case RESOURCE_STOP_FAILED: break; /* No operation is waiting for this reply. */
        }
}

/* ---- Other replies and signals ---- */

static void on_command_accepted(void *user, enum systemd_command what, const char *job)
{
        struct service_resource *s = user;

        if (what == SYSTEMD_FREEZE || what == SYSTEMD_THAW) {
                on_freeze_or_thaw_reply(s, what, nullptr);
                return;
        }
        s->command_answered = true;
        text_copy(s->job, sizeof(s->job), job);
        if (what == SYSTEMD_STOP)
                systemd_unit_hasten_stop(s->unit);
        loop_timer_set(s->retry_timer, STATE_POLL_INTERVAL);
}

static void on_triggers_stopping(void *user)
{
        struct service_resource *s = user;

        s->triggers_stopping = true;
        query_unit_state(s);
}

static void on_command_failed(void *user, enum systemd_command what, enum systemd_error error,
                              const char *text)
{
        struct service_resource *s = user;

        s->freezer_busy = false;
        if (what == SYSTEMD_FREEZE || (what == SYSTEMD_THAW && error != SYSTEMD_ERROR_UNREACHABLE)) {
                on_freeze_or_thaw_reply(s, what, text);
        } else if (error == SYSTEMD_ERROR_UNREACHABLE) {
                loop_timer_set(s->retry_timer, REQUEST_RETRY_DELAY);
        } else if (what == SYSTEMD_START) {
                if (!yield_to_shutdown(s))
                        resource_report(&s->r,
                                        error == SYSTEMD_ERROR_PERMANENT ? RESOURCE_EV_START_REFUSED
                                                                         : RESOURCE_EV_START_FAILED,
                                        "%s", text);
        } else { /* systemd has refused to stop or kill the unit. Query the unit's state, because the stop still succeeds if the unit is down anyway. */
                s->command_answered = true;
                text_copy(s->stop_error, sizeof(s->stop_error), text);
                query_unit_state(s);
        }
}

static void on_query_failed(void *user, enum systemd_error error, const char *text)
{
        struct service_resource *s = user;
        struct resource *r = &s->r;

        if (error == SYSTEMD_ERROR_UNREACHABLE)
                loop_timer_set(s->retry_timer, REQUEST_RETRY_DELAY);
        else if (r->state == RESOURCE_STOPPING)
                resource_report(
                        r, error == SYSTEMD_ERROR_PERMANENT ? RESOURCE_EV_STOPPED : RESOURCE_EV_STOP_FAILED,
                        "%s", text);
        else if (r->state == RESOURCE_PROBING)
                resource_report(r,
                                error == SYSTEMD_ERROR_PERMANENT ? RESOURCE_EV_FOUND_STOPPED
                                                                 : RESOURCE_EV_PROBE_FAILED,
                                "%s", text);
        else if (r->state == RESOURCE_STARTED)
                /* No retry is needed, because the unit's next change triggers another query. */
                resource_report(
                        r, RESOURCE_EV_INFO,
                        "cannot query the state of %s: %s; haven assumes that the unit is still running",
                        r->config.service.unit, text);
}

static void on_unit_changed(void *user)
{
        struct service_resource *s = user;

        if (s->awaits_package)
                return; /* The inactive unit is polled instead, for the reason below. */
        switch (s->r.state) {
        case RESOURCE_PROBING:
        case RESOURCE_STARTING:
        case RESOURCE_STARTED:
        case RESOURCE_STOPPING: systemd_unit_query_state(s->unit); break;
        case RESOURCE_STOPPED:
                /* Query a stopped unit only if it was found running outside haven. Querying an inactive unit
                 * makes systemd load and unload it, which signals another change and would cause an endless
                 * loop. */
                if (s->r.stray)
                        systemd_unit_query_state(s->unit);
                break;
        case RESOURCE_UNKNOWN:
        case RESOURCE_FAILED:
        case RESOURCE_STOP_FAILED: break;
        }
}

static void on_job_finished(void *user, const char *job, bool own, const char *result)
{
        struct service_resource *s = user;
        struct resource *r = &s->r;
        bool ours = s->job[0] && !strcmp(job, s->job);
        bool undecided = !strcmp(result, "done") || !strcmp(result, "canceled") || !strcmp(result, "skipped");

        if (ours && r->state == RESOURCE_STARTING && !undecided)
                resource_report(r, RESOURCE_EV_START_FAILED,
                                "the start job of %s ended with result '%s'; see 'journalctl -u %s'",
                                r->config.service.unit, result, r->config.service.unit);
        else if (ours || (own && r->state == RESOURCE_STOPPED))
                systemd_unit_query_state(s->unit);
        else if (own)
                s->external_job_seen = true;
        else if (r->state == RESOURCE_STOPPING && s->command_sent && s->last_command == SYSTEMD_STOP)
                systemd_unit_hasten_stop(s->unit); /* The job might have stopped the last dependent unit. */
        if (own && !ours && r->state == RESOURCE_STARTED && r->crashes == 0 && !s->awaits_next_run &&
            !s->frozen)
                r->external_restart_end = instant_now();
}

static void on_reconnected(void *user)
{
        struct service_resource *s = user;

        if (s->freezer_busy)
                on_command_failed(s, s->last_command, SYSTEMD_ERROR_UNREACHABLE,
                                  "the connection to systemd was lost");
        else
                retry_pending_request(s);
}

static const struct systemd_unit_callbacks unit_callbacks = {
        .on_load_state = service_resource_on_load_state,
        .on_load_failed = service_resource_on_load_failed,
        .on_state = on_unit_state,
        .on_command_accepted = on_command_accepted,
        .on_triggers_stopping = on_triggers_stopping,
        .on_auto_restart = service_on_auto_restart,
        .on_changed = on_unit_changed,
        .on_job_finished = on_job_finished,
        .on_reconnected = on_reconnected,
        .on_query_failed = on_query_failed,
        .on_command_failed = on_command_failed,
};

/* ---- Timeouts ---- */

static bool on_stop_timeout(struct service_resource *s)
{
        struct resource *r = &s->r;
        const char *error_text = systemd_bus_last_error(r->context->bus);
        bool killed = s->command_sent && s->last_command == SYSTEMD_KILL;

        if (killed || error_text[0]) {
                resource_report(r, RESOURCE_EV_STOP_FAILED, "%s",
                                error_text[0] ? error_text : "the unit did not stop even after SIGKILL");
                return true;
        }
        send_unit_command(s, SYSTEMD_KILL);
        resource_report_stop_timeout_kill(r);
        resource_set_timeout(r, SIGKILL_EXIT_TIMEOUT);
        return true;
}

static bool on_start_timeout(struct service_resource *s)
{
        const char *error_text = systemd_bus_last_error(s->r.context->bus);

        if (error_text[0])
                resource_report(&s->r, RESOURCE_EV_START_FAILED, "%s", error_text);
        return error_text[0];
}

/* Called when the timer expires that was set because the running systemd unit went down or was restarted.
 * Reports either that the unit has recovered or that it has failed. */
static bool on_unstable_period_end(struct service_resource *s)
{
        struct resource *r = &s->r;
        char time[SPAN_TEXT_SIZE], why[sizeof(r->text)];

        if (s->up) {
                duration_format(span_between(s->unstable_since, instant_now()), time);
                service_mark_stable(s);
                resource_report(
                        r, RESOURCE_EV_INFO,
                        "%s was %s %s ago outside of haven, for example by systemd or an administrator",
                        r->config.service.unit, s->frozen_externally ? "briefly frozen" : "restarted", time);
                return true;
        }
        if (s->awaits_package) {
                service_start_after_package(s);
                return true;
        }
        text_copy(why, sizeof(why), r->text);
        if (s->stopped_externally)
                resource_report_phrase(r, RESOURCE_EV_FAILED, "is down: %s", why);
        else
                resource_report_phrase(
                        r, RESOURCE_EV_FAILED,
                        "is down: %s; the systemd unit stopped running %s ago and has not recovered", why,
                        duration_format(span_between(s->unstable_since, instant_now()), time));
        return true;
}

static bool service_resource_on_timeout(struct resource *r)
{
        switch (r->state) {
        case RESOURCE_STARTING: return on_start_timeout(as_service_resource(r));
        case RESOURCE_STOPPING: return on_stop_timeout(as_service_resource(r));
        case RESOURCE_STARTED: return on_unstable_period_end(as_service_resource(r));
        case RESOURCE_PROBING:
        case RESOURCE_UNKNOWN:
        case RESOURCE_STOPPED:
        case RESOURCE_FAILED:
        case RESOURCE_STOP_FAILED: break;
        }
        return false;
}

static void service_resource_get_processes(const struct resource *r, struct program_processes *ret_processes)
{
        text_copy(ret_processes->control_group, sizeof(ret_processes->control_group),
                  ((const struct service_resource *)r)->processes.control_group);
}

static int service_resource_init(struct resource *r)
{
        struct resource_context *world = r->context;
        struct service_resource *s = as_service_resource(r);

        s->shutdown_lock_fd = -1;
        s->freeze_blocker = resource_systemd_freeze_blocker(world->setup.cgroup_root);
        s->readiness = (struct readiness_check){.subject = "the systemd unit",
                                                .interval = LOAD_STATE_QUERY_INTERVAL};
        if (!world->bus)
                world->bus = systemd_bus_new(world->setup.loop);
        if (world->bus)
                s->unit = systemd_unit_new(world->bus, r->config.service.unit, &unit_callbacks, s);
        if (s->unit)
                s->retry_timer = loop_timer_new(world->setup.loop, retry_pending_request, s);
        return s->retry_timer ? 0 : -ENOMEM;
}

static void service_resource_destroy(struct resource *r)
{
        cleanup_close(&as_service_resource(r)->shutdown_lock_fd);
        unit_processes_cancel(&as_service_resource(r)->processes);
        service_forget_package(as_service_resource(r));
        loop_timer_free(as_service_resource(r)->retry_timer);
        systemd_unit_free(as_service_resource(r)->unit);
        prerequisites_free(as_service_resource(r)->prerequisites);
}

const struct resource_ops resource_ops_service = {
        .name = "service",
        .size = sizeof(struct service_resource),
        .init = service_resource_init,
        .destroy = service_resource_destroy,
        .start = service_resource_start,
        .stop = service_resource_stop,
        .freeze = service_resource_freeze,
        .thaw = service_resource_thaw,
        .freeze_blocker = service_resource_freeze_blocker,
        .probe = service_resource_probe,
        .get_processes = service_resource_get_processes,
        .status_name = service_resource_status_name,
        .on_timeout = service_resource_on_timeout,
        .report_problems = service_resource_report_problems,
};
