/* Compares the state of a systemd unit with its cgroup (unit_processes.h). */
#include "resource/types/service/unit_processes.h"

#include "base/child/environment.h"
#include "base/parse.h"
#include "base/system/cgroup_tree.h"
#include "base/system/proc.h"
#include "base/text.h"
#include "resource/engine/exec/action.h"
#include "resource/engine/sentinel.h"
#include "resource/types/service/service.h"

#include <signal.h>
#include <string.h>

/* The cgroup is read after systemd's reply, so an administrator's restart can have begun in between. */
#define CONFIRMATION_DELAY span_ms(200)
#define STATUS_TIMEOUT     span_s(5)
/* Many init scripts do not wait for their daemon, and a second signal would interrupt its exit. */
#define EXIT_GRACE span_ms(900)

static void cancel_waiter(struct unit_processes *p)
{
        resource_cgroup_waiter_free(p->waiter);
        p->waiter = nullptr;
}

static void cancel_script_action(struct unit_processes *p)
{
        if (p->script_action)
                action_kill(p->script_action);
        action_free(p->script_action);
        p->script_action = nullptr;
}

void unit_processes_cancel(struct unit_processes *p)
{
        cancel_waiter(p);
        cancel_script_action(p);
        p->terminate_at = INSTANT_LONG_AGO;
}

static void on_cgroup_empty(void *user)
{
        struct service_resource *s = user;

        cancel_waiter(&s->processes);
        systemd_unit_query_state(s->unit);
}

void unit_processes_update(struct service_resource *s, const struct systemd_unit_state *state)
{
        struct unit_processes *p = &s->processes;
        bool is_settled = !state->job[0] && TEXT_IS_ONE_OF(state->sub, "running", "exited");

        if (state->control_group[0]) {
                text_copy(p->control_group, sizeof(p->control_group), state->control_group);
                cgroup_tree_directory(state->control_group, p->cgroup, sizeof(p->cgroup));
        }
        p->exist = liveness_cgroup_is_populated(p->cgroup);
        cancel_waiter(p);
        if (p->exist)
                p->waiter =
                        resource_cgroup_waiter_new(s->r.context->setup.loop, p->cgroup, on_cgroup_empty, s);
        if (p->exist && s->r.state != RESOURCE_STOPPED)
                sentinel_add_program(&s->r, p->cgroup);
        if (p->active_since != state->active_since) {
                p->seen_at = INSTANT_LONG_AGO;
                p->has_passed_status = false;
        }
        p->active_since = state->active_since;
        if (is_settled && p->exist && p->seen_at.us == 0)
                p->seen_at = instant_now();
        if (is_settled || strcmp(state->sub, "start") == 0)
                p->has_incomplete_start = !is_settled && s->r.state != RESOURCE_STOPPED;
        /* While the unit is "running", systemd watches its main process, which might have left the cgroup. */
        bool is_empty = is_settled && strcmp(state->sub, "exited") == 0 && !p->exist;
        p->is_unseen = is_empty && p->seen_at.us == 0 && s->command.init_script[0];
        if (!is_empty || p->seen_at.us == 0)
                p->gone_at = INSTANT_LONG_AGO;
        else if (p->gone_at.us == 0)
                p->gone_at = instant_now();
        if (!is_empty && s->r.state != RESOURCE_STOPPING)
                cancel_script_action(p);
}

static void conclude(struct service_resource *s, bool was_daemon)
{
        if (was_daemon)
                resource_report_phrase(
                        &s->r, RESOURCE_EV_FAILED,
                        "is down: all processes of %s have exited, although systemd shows the unit as active",
                        s->r.config.service.unit);
        else
                s->processes.seen_at = s->processes.gone_at = INSTANT_LONG_AGO;
}

static void on_status(void *user, const struct action_result *result)
{
        struct service_resource *s = user;
        struct unit_processes *p = &s->processes;

        p->script_action = nullptr;
        p->has_passed_status |= action_succeeded(result);
        if (!p->is_unseen)
                conclude(s, !action_succeeded(result) && !strcasestr(result->output, "usage"));
        else if (p->has_passed_status && !action_succeeded(result) && !result->timed_out &&
                 !proc_is_package_manager_running())
                resource_report_phrase(&s->r, RESOURCE_EV_FAILED, "is down: '%s status' %s",
                                       s->command.init_script, result->text);
}

/* Without the variables, Debian's and Red Hat's scripts pass the question on to systemd. */
static void run_init_script(struct service_resource *s, char *action, span timeout, action_done_fn *on_done)
{
        const struct action_request request = {.argv = (char *[]){s->command.init_script, action, nullptr},
                                               .env = (char *[]){CHILD_PATH_VARIABLE, "LC_ALL=C",
                                                                 "SYSTEMCTL_SKIP_REDIRECT=1",
                                                                 "_SYSTEMCTL_SKIP_REDIRECT=1", nullptr},
                                               .cgroup = "",
                                               .timeout = timeout};

        if (action_run(s->r.context->setup.loop, &request, on_done, s, &s->processes.script_action) != 0)
                loop_timer_set(s->retry_timer, STATE_POLL_INTERVAL);
}

void unit_processes_check_daemon(struct service_resource *s)
{
        const struct unit_processes *p = &s->processes;
        const struct unit_command *c = &s->command;

        if (s->r.state != RESOURCE_STARTED || p->script_action)
                return;
        if (p->is_unseen)
                run_init_script(s, "status", STATUS_TIMEOUT, on_status);
        if (p->gone_at.us == 0)
                return;
        span missing = span_between(p->gone_at, instant_now()), timeout = s->r.config.start_timeout;
        /* A unit without a daemon can leave a job in the background, which belongs to its start. */
        bool has_outlived_start = span_between(p->seen_at, p->gone_at).us >= timeout.us;

        if (missing.us < CONFIRMATION_DELAY.us)
                loop_timer_set(s->retry_timer, CONFIRMATION_DELAY);
        else if (missing.us < timeout.us && proc_is_package_manager_running())
                loop_timer_set(s->retry_timer, STATE_POLL_INTERVAL);
        else if (s->r.sockets.has_listened)
                conclude(s, true);
        else if (c->init_script[0] && !has_outlived_start)
                run_init_script(s, "status", STATUS_TIMEOUT, on_status);
        else
                conclude(s, c->is_forking || (c->is_oneshot && has_outlived_start));
}

static void on_start_undone(void *user, const struct action_result *result)
{
        struct service_resource *s = user;

        (void)result; /* Many scripts fail if no daemon runs. */
        s->processes.script_action = nullptr;
        s->processes.has_incomplete_start = false;
        systemd_unit_query_state(s->unit);
}

bool unit_processes_undo_start(struct service_resource *s)
{
        if (!s->processes.has_incomplete_start || !s->command.init_script[0])
                return false;
        if (!s->processes.script_action)
                run_init_script(s, "stop", span_us(s->r.config.stop_timeout.us / 2), on_start_undone);
        return true;
}

/* With KillMode=process, a unit such as cron or containerd keeps its jobs through a restart. An init script has not
 * chosen that mode, and the leftovers might be the cause of a hang, or of another failure soon after a restart. */
static bool may_spare_leftovers(const struct service_resource *s)
{
        /* A unit that needed no stop command has gone down by itself. */
        instant spared_at = s->processes.spared_at;
        bool is_repeated =
                !s->command_sent && spared_at.us &&
                span_between(spared_at, instant_now()).us < span_multiply(s->r.config.start_timeout, 2).us;

        return !is_repeated && !s->command.init_script[0] && !s->r.hung_checks &&
               resource_restarts_in_place(&s->r);
}

void unit_processes_stop_leftovers(struct service_resource *s)
{
        struct unit_processes *p = &s->processes;

        if (may_spare_leftovers(s)) {
                p->spared_at = instant_now();
                s->r.has_spared_processes = true;
                resource_report(&s->r, RESOURCE_EV_STOPPED, "%s", "");
                return;
        }
        if (p->terminate_at.us == 0)
                p->terminate_at = instant_add(instant_now(), EXIT_GRACE);
        loop_timer_set(s->retry_timer, STATE_POLL_INTERVAL);
        if (!instant_reached(instant_now(), p->terminate_at))
                return;
        p->terminate_at = INSTANT_NEVER;
        cgroup_tree_signal(p->cgroup, SIGTERM);
        cgroup_tree_signal(p->cgroup, SIGCONT);
        resource_report(&s->r, RESOURCE_EV_INFO, "%s has stopped, but its processes remain; terminating them",
                        s->r.config.service.unit);
}
