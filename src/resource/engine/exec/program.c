/* The common state machine of the resource types `script` and `ocf`: periodic health checks, and stops with
 * retries and escalation to SIGKILL. */
#include "resource/engine/exec/program.h"

#include "base/cleanup.h"
#include "base/system/cgroup_tree.h"
#include "base/text.h"
#include "resource/engine/hang/diagnosis.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define STOP_RETRY_DELAY      span_s(1) /* The delay between stop attempts. */
#define DAEMON_EXIT_TIMEOUT   span_s(2) /* The time for daemons to exit after a successful stop. */
#define POST_KILL_PROBES_MAX  10
#define POST_KILL_PROBE_DELAY span_ms(200)
/* A process that survives SIGKILL this long is stuck in the kernel. */
#define KILL_GRACE              span_s(5)
#define INCONCLUSIVE_CHECKS_MAX 2 /* This many inconclusive health checks in a row count as a failure. */

static struct program_resource *as_program_resource(struct resource *r)
{
        return (struct program_resource *)r;
}

bool program_find_helper(const struct engine_setup *setup, const char *name,
                         char path[static PROGRAM_PATH_SIZE])
{
        const char *end = strrchr(setup->guard_path, '/');

        if (!end)
                return false;
        int length = snprintf(path, PROGRAM_PATH_SIZE, "%.*s/%s", (int)(end - setup->guard_path),
                              setup->guard_path, name);
        return length < PROGRAM_PATH_SIZE && access(path, X_OK) == 0;
}

void program_destroy(struct resource *r)
{
        struct program_resource *p = as_program_resource(r);

        action_free(p->action);
        loop_timer_free(p->delay_timer);
        resource_cgroup_waiter_free(p->drain_waiter);
        resource_cgroup_waiter_free(p->exit_waiter);
}

/* ---- Running actions ---- */

int program_exit_code(const struct action_result *result)
{
        return result->status != -1 && WIFEXITED(result->status) ? WEXITSTATUS(result->status) : -1;
}

static void on_action_done(void *user, const struct action_result *result);

/* pam_systemd opens sessions only if that directory exists. */
static bool might_lose_servers(const struct program_resource *p, const struct action_request *want)
{
        return p->follower[0] && want->cgroup[0] &&
               (p->step == PROGRAM_STARTING || p->step == PROGRAM_ADJUSTING) &&
               access("/run/systemd/seats", F_OK) == 0;
}

int program_spawn_action(struct program_resource *p, const struct action_request *want)
{
        struct action_request request = *want;
        auto_free char **argv = nullptr;
        size_t count = 0;

        if (might_lose_servers(p, want)) {
                while (want->argv[count])
                        count++;
                argv = calloc(count + 3, sizeof(*argv));
                if (!argv)
                        return -ENOMEM;
                argv[0] = p->follower;
                argv[1] = p->cgroup;
                memcpy(argv + 2, want->argv, count * sizeof(*argv));
                request.argv = argv;
        }
        return action_run(p->r.context->setup.loop, &request, on_action_done, p, &p->action);
}

int program_run_action(struct program_resource *p, enum program_step step, enum program_action action)
{
        /* Start and stop actions get no timeout of their own, because the resource's timer
         * (resource_set_timeout()) already limits them. */
        bool ends = step == PROGRAM_STARTING || step == PROGRAM_STOPPING;
        /* The probe that follows the killing of the resource's cgroup runs outside that cgroup. A probe
         * starts no daemons that would need tracking. */
        struct action_request want = {.cgroup = step == PROGRAM_POST_KILL_PROBING ? "" : p->cgroup,
                                      .timeout = ends ? SPAN_ZERO : p->ops->timeout(p, action)};

        if (want.cgroup[0] && resource_cgroup_create(want.cgroup) != 0)
                p->cgroup[0] = '\0'; /* Continue without a cgroup; haven then cannot kill the daemons. */
        p->step = step;
        int error = p->ops->run_action(p, action, &want);
        if (error)
                p->step = PROGRAM_IDLE;
        return error;
}

static void cancel_exit_waiter(struct program_resource *p)
{
        resource_cgroup_waiter_free(p->exit_waiter);
        p->exit_waiter = nullptr;
}

/* Called when all processes of the resource have exited. Only the resource's script or agent can tell whether
 * that is a failure, so run the health check immediately. */
static void on_all_processes_exited(void *user)
{
        struct program_resource *p = user;

        cancel_exit_waiter(p);
        p->recheck_now = p->step == PROGRAM_MONITORING || p->step == PROGRAM_ADJUSTING;
        p->unscheduled_check = p->step == PROGRAM_IDLE && p->r.state == RESOURCE_STARTED;
        if (p->unscheduled_check)
                loop_timer_set(p->delay_timer, SPAN_ZERO);
}

/* Schedules the next health check. After a regularly scheduled check, this function also watches the cgroup,
 * so that the exit of the resource's last process triggers a check at once. After such a triggered check, the
 * cgroup is not watched. Otherwise the short-lived processes that some agents leave behind would trigger one
 * check after another. */
static void schedule_health_check(struct program_resource *p)
{
        span interval = p->ops->interval(p);
        bool recheck_now = p->recheck_now;

        p->step = PROGRAM_IDLE;
        if (interval.us > 0)
                loop_timer_set(p->delay_timer, recheck_now ? SPAN_ZERO : interval);
        if (interval.us > 0 && !recheck_now && !p->unscheduled_check && !p->exit_waiter &&
            liveness_cgroup_is_populated(p->cgroup))
                p->exit_waiter = resource_cgroup_waiter_new(p->r.context->setup.loop, p->cgroup,
                                                            on_all_processes_exited, p);
        p->unscheduled_check = recheck_now;
        p->recheck_now = false;
}

void program_start_monitoring(struct program_resource *p)
{
        p->inconclusive_count = 0;
        resource_set_seen_running(&p->r, true);
        schedule_health_check(p);
}

void program_run_health_check_now(struct resource *r)
{
        struct program_resource *p = as_program_resource(r);

        if (p->step == PROGRAM_MONITORING || p->step == PROGRAM_ADJUSTING)
                p->recheck_now = true;
        else if (p->ops->interval(p).us > 0)
                loop_timer_set(p->delay_timer, SPAN_ZERO);
}

static void on_health_check_done(struct program_resource *p, const struct action_result *result)
{
        enum program_status answer = p->ops->evaluate_status(p, result);
        char text[PROGRAM_TEXT_SIZE];

        if (result->timed_out && p->ops->is_busy && p->ops->is_busy(p))
                p->inconclusive_count = 0;
        p->inconclusive_count = answer == PROGRAM_STATUS_UNKNOWN ? p->inconclusive_count + 1 : 0;
        if (answer == PROGRAM_NOT_RUNNING || answer == PROGRAM_FAILED ||
            p->inconclusive_count >= (p->is_unresponsive ? 1 : INCONCLUSIVE_CHECKS_MAX)) {
                p->step = PROGRAM_IDLE;
                resource_report_phrase(&p->r, RESOURCE_EV_FAILED, "failed its health check: %s",
                                       p->ops->describe_result(p, PROGRAM_PROBE, result, text));
                return;
        }
        if (answer != PROGRAM_STATUS_UNKNOWN && !p->recheck_now && !p->r.maintenance)
                p->r.ran_here = true;
        schedule_health_check(p);
        if (answer == PROGRAM_STATUS_UNKNOWN)
                resource_report(&p->r, RESOURCE_EV_INFO,
                                "health check gave no clear result and will be repeated: %s",
                                p->ops->describe_result(p, PROGRAM_PROBE, result, text));
        else if (p->ops->on_check_passed)
                p->ops->on_check_passed(p, result);
}

/* ---- Starting ---- */

void program_run_start(struct program_resource *p)
{
        int error = program_run_action(p, PROGRAM_STARTING, PROGRAM_START);

        if (error)
                resource_report(&p->r, RESOURCE_EV_START_FAILED, "cannot run the start action: %s",
                                strerror(-error));
}

/* Reports a start that has timed out. The message quotes only the action's output, because the signal with
 * which haven ended the action is not the cause. */
static void report_start_timeout(struct program_resource *p, const struct action_result *result)
{
        if (result->status == -1)
                resource_report(&p->r, RESOURCE_EV_START_FAILED, "the start timed out, and the program %s",
                                result->text);
        else if (result->output_tail[0])
                resource_report(&p->r, RESOURCE_EV_START_FAILED,
                                "the start timed out. Its last output was \"%s\"", result->output_tail);
        else
                resource_report(&p->r, RESOURCE_EV_START_FAILED, "the start timed out");
}

void program_report_start_result(struct program_resource *p, const struct action_result *result)
{
        char text[PROGRAM_TEXT_SIZE];

        p->step = PROGRAM_IDLE;
        if (p->start_timed_out) {
                report_start_timeout(p, result);
        } else if (action_succeeded(result)) {
                program_start_monitoring(p);
                resource_report(&p->r, RESOURCE_EV_STARTED, "%s", "");
        } else {
                resource_report(&p->r,
                                p->ops->is_permanent_failure(p, result->status) ? RESOURCE_EV_START_REFUSED
                                                                                : RESOURCE_EV_START_FAILED,
                                "%s", p->ops->describe_result(p, PROGRAM_START, result, text));
        }
}

/* ---- Stopping ---- */

static void cancel_drain_waiter(struct program_resource *p)
{
        resource_cgroup_waiter_free(p->drain_waiter);
        p->drain_waiter = nullptr;
}

void program_report_stopped(struct program_resource *p, const char *text)
{
        p->step = PROGRAM_IDLE;
        loop_timer_cancel(p->delay_timer);
        cancel_drain_waiter(p);
        resource_cgroup_remove(p->cgroup);
        resource_set_seen_running(&p->r, false);
        if (p->ops->on_stopped)
                p->ops->on_stopped(p);
        resource_report(&p->r, RESOURCE_EV_STOPPED, "%s", text);
}

void program_report_stop_failed(struct program_resource *p, const char *text)
{
        p->step = PROGRAM_IDLE;
        loop_timer_cancel(p->delay_timer);
        resource_report(&p->r, RESOURCE_EV_STOP_FAILED, "%s", text);
}

static void run_probe_during_stop(struct program_resource *p, enum program_step step)
{
        int error = program_run_action(p, step, PROGRAM_PROBE);

        if (error)
                program_report_stop_failed(p, strerror(-error));
}

void program_probe_during_stop(struct program_resource *p)
{
        run_probe_during_stop(p, PROGRAM_STOP_PROBING);
}

void program_run_stop(struct program_resource *p)
{
        p->tries++;
        int error = program_run_action(p, PROGRAM_STOPPING, PROGRAM_STOP);
        if (error)
                program_report_stop_failed(p, strerror(-error));
}

/* Kills the processes that the program started, and then probes whether the resource has stopped. */
static void kill_and_probe(struct program_resource *p)
{
        if (!p->killed && resource_cgroup_has_members(p->cgroup))
                resource_report_kill(&p->r, nullptr, "its stop action has not stopped it");
        p->killed = true;
        p->tries = 0;
        cancel_drain_waiter(p);
        resource_cgroup_kill(p->cgroup);
        /* Cancel the stop timeout; the probes have their own limit. */
        resource_set_timeout(&p->r, SPAN_ZERO);
        run_probe_during_stop(p, PROGRAM_POST_KILL_PROBING);
}

static void on_cgroup_empty_after_stop(void *user)
{
        struct program_resource *p = user;

        program_report_stopped(p, p->killed ? "had to be killed, because it did not stop normally" : "");
}

/* Continues a stop after the program has reported that the resource is stopped. The stop is complete only
 * when the cgroup is empty, so this function gives the remaining processes some time to exit before they are
 * killed. */
void program_wait_for_empty_cgroup(struct program_resource *p)
{
        if (!liveness_cgroup_is_populated(p->cgroup)) {
                on_cgroup_empty_after_stop(p);
                return;
        }
        p->drain_waiter = resource_cgroup_waiter_new(p->r.context->setup.loop, p->cgroup,
                                                     on_cgroup_empty_after_stop, p);
        if (!p->drain_waiter) {
                kill_and_probe(p);
                return;
        }
        p->step = PROGRAM_AWAITING_EMPTY_CGROUP;
        resource_set_timeout(&p->r, SPAN_ZERO); /* Cancel the stop timeout; this step has its own limit. */
        loop_timer_set(p->delay_timer, DAEMON_EXIT_TIMEOUT);
}

void program_stop(struct resource *r)
{
        struct program_resource *p = as_program_resource(r);

        p->tries = 0;
        p->killed = p->unusable = false;
        loop_timer_cancel(p->delay_timer);
        cancel_drain_waiter(p);
        cancel_exit_waiter(p);
        p->recheck_now = p->unscheduled_check = false;
        if (p->action) {
                p->step = PROGRAM_STOP_AWAITING_ACTION;
                action_terminate(p->action);
        } else {
                p->ops->begin_stop(p);
        }
}

static void on_stop_probe_done(struct program_resource *p, const struct action_result *result)
{
        enum program_status answer = p->ops->evaluate_status(p, result);

        if (p->ops->on_stop_probe_done)
                p->ops->on_stop_probe_done(p, result);
        if (answer == PROGRAM_RUNNING)
                resource_set_seen_running(&p->r, true);
        p->unusable = answer == PROGRAM_FAILED && p->ops->is_permanent_failure(p, result->status);
        if (answer == PROGRAM_NOT_RUNNING || (answer == PROGRAM_FAILED && p->r.host_is_stopped)) {
                program_wait_for_empty_cgroup(p);
        } else if (p->tries == 0) {
                program_run_stop(p);
        } else if (p->tries < p->ops->stop_tries) {
                p->step = PROGRAM_STOP_RETRY_WAIT;
                loop_timer_set(p->delay_timer, STOP_RETRY_DELAY);
        } else {
                kill_and_probe(p);
        }
}

static void on_post_kill_probe_done(struct program_resource *p, const struct action_result *result)
{
        char text[PROGRAM_TEXT_SIZE];

        if (p->ops->evaluate_status(p, result) == PROGRAM_NOT_RUNNING) {
                program_wait_for_empty_cgroup(p);
        } else if (p->tries++ < POST_KILL_PROBES_MAX) {
                /* Probe again after a pause. A killed process that has not been reaped yet still looks alive
                 * to a script that tests it with `kill -0`. */
                p->step = PROGRAM_POST_KILL_WAIT;
                loop_timer_set(p->delay_timer, POST_KILL_PROBE_DELAY);
        } else {
                char why[PROGRAM_TEXT_SIZE + 96];
                text_format(why, sizeof(why), "%s (health check: %s)",
                            p->ops->evaluate_status(p, result) == PROGRAM_RUNNING
                                    ? "it is still running"
                                    : "it might still be running",
                            p->ops->describe_result(p, PROGRAM_PROBE, result, text));
                program_report_stop_failed(p, why);
        }
}

/* ---- Events ---- */

bool program_on_timeout(struct resource *r)
{
        struct program_resource *p = as_program_resource(r);

        if ((r->state == RESOURCE_STARTING || r->state == RESOURCE_PROBING) && p->action) {
                p->start_timed_out = true;
                resource_report_kill(r, r->state == RESOURCE_STARTING ? "its start action" : "its probe",
                                     "the action has timed out");
                action_terminate(p->action);
                return true;
        }
        if (r->state != RESOURCE_STOPPING || p->killed)
                return false;
        p->killed = true;
        if (p->action || liveness_cgroup_is_populated(p->cgroup))
                resource_report_stop_timeout_kill(r);
        if (p->action)
                action_terminate(p->action); /* on_action_done() continues the stop. */
        else
                kill_and_probe(p);
        return true;
}

static void on_action_done(void *user, const struct action_result *result)
{
        struct program_resource *p = user;
        enum program_step step = p->step;

        p->action = nullptr;
        if (p->killed && p->r.state == RESOURCE_STOPPING && step != PROGRAM_POST_KILL_PROBING) {
                kill_and_probe(p); /* The stop has timed out. */
                return;
        }
        if (result->killed)
                resource_report_kill(&p->r, "one of its actions", "the action has ignored SIGTERM");
        switch (step) {
        case PROGRAM_PREPARING:
        case PROGRAM_STARTING:
        case PROGRAM_ADJUSTING:
        case PROGRAM_PROBING:
        case PROGRAM_STOPPING: p->ops->on_action_done(p, step, result); break;
        case PROGRAM_MONITORING: on_health_check_done(p, result); break;
        case PROGRAM_STOP_AWAITING_ACTION: p->ops->begin_stop(p); break;
        case PROGRAM_STOP_PROBING: on_stop_probe_done(p, result); break;
        case PROGRAM_POST_KILL_PROBING: on_post_kill_probe_done(p, result); break;
        case PROGRAM_IDLE:
        case PROGRAM_STOP_RETRY_WAIT:
        case PROGRAM_AWAITING_EMPTY_CGROUP:
        case PROGRAM_POST_KILL_WAIT: break; /* No action runs in these steps. */
        }
}

/* Starts a health check. A check that cannot be started counts as inconclusive. */
static void run_health_check(struct program_resource *p)
{
        char text[128];
        int error = program_run_action(p, PROGRAM_MONITORING, PROGRAM_PROBE);

        if (!error)
                return;
        text_format(text, sizeof(text), "could not be run: %s", strerror(-error));
        on_health_check_done(p, &(struct action_result){.status = -1, .output = "", .text = text});
}

static void on_delay_timer(void *user)
{
        struct program_resource *p = user;

        if (p->step == PROGRAM_STOP_RETRY_WAIT) {
                program_run_stop(p);
        } else if (p->step == PROGRAM_POST_KILL_WAIT) {
                run_probe_during_stop(p, PROGRAM_POST_KILL_PROBING);
        } else if (p->step == PROGRAM_AWAITING_EMPTY_CGROUP) {
                if (!p->killed)
                        resource_report_kill(&p->r, "its remaining processes",
                                             "they have outlived the stop action");
                resource_set_timeout(&p->r, KILL_GRACE);
                resource_cgroup_kill(p->cgroup); /* on_cgroup_empty_after_stop() completes the stop. */
        } else if (p->step == PROGRAM_IDLE && p->r.state == RESOURCE_STARTED) {
                if (!p->ops->reload || !p->ops->reload(p))
                        run_health_check(p);
        }
}

void program_get_processes(const struct resource *r, struct program_processes *ret_processes)
{
        text_copy(ret_processes->control_group, sizeof(ret_processes->control_group),
                  cgroup_tree_control_group(((const struct program_resource *)r)->cgroup));
}

int program_init(struct program_resource *p, const struct program_ops *how)
{
        const struct engine_setup *setup = &p->r.context->setup;

        p->ops = how;
        if (!resource_type_of(&p->r.config)->runs_user_program ||
            !program_find_helper(setup, "haven-follow", p->follower))
                p->follower[0] = '\0';
        resource_cgroup_path(setup->cgroup_root, p->r.group, p->r.config.name, p->cgroup);
        p->delay_timer = loop_timer_new(setup->loop, on_delay_timer, p);
        return p->delay_timer ? 0 : -ENOMEM;
}
