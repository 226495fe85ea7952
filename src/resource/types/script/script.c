/* The resource type `script`: a program that implements the actions start, stop and status
 * (resource/engine/exec/program.h).
 *
 * Two conventions are supported. An LSB script (Linux Standard Base 5, "Init Script Actions") is called as
 * SCRIPT ACTION, and its exit status is the result. A script from heartbeat's resource.d is called as SCRIPT
 * ARG... ACTION, and the result of `status` is read from its output instead of its exit status. */
#include "base/text.h"
#include "resource/engine/exec/executable_check.h"
#include "resource/engine/exec/program.h"
#include "resource/engine/prerequisites.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#define STATUS_TIMEOUT span_s(10) /* The status timeout if the configuration sets none. */

struct script_resource {
        struct program_resource p;
        /* The check, in a worker thread, that the script exists; NULL if none is in progress. It precedes
         * each start and stop. */
        struct executable_check *executable_check;
        struct prerequisites *prerequisites;
};

static struct program_resource *as_program_resource(struct resource *r)
{
        return (struct program_resource *)r;
}

static void cancel_executable_check(struct resource *r)
{
        struct script_resource *s = (struct script_resource *)r;

        executable_check_cancel(s->executable_check);
        s->executable_check = nullptr;
}

static int start_executable_check(struct program_resource *p, executable_check_fn *on_found)
{
        cancel_executable_check(&p->r);
        return executable_check_start(p->r.context->setup.loop, p->r.config.script.argv[0], on_found, p,
                                      &((struct script_resource *)p)->executable_check);
}

/* ---- Interpreting results ---- */

/* Determines from the output of a script's `status` action whether the resource is running. The patterns are
 * tested in the same order as in Linux-HA Heartbeat. */
static enum program_status parse_heartbeat_script_status(const char *output)
{
        if (!fnmatch("*[Nn][Oo][Tt] [Rr]unning*", output, 0))
                return PROGRAM_NOT_RUNNING;
        return strstr(output, "running") || strstr(output, "Running") || strstr(output, "OK")
                       ? PROGRAM_RUNNING
                       : PROGRAM_NOT_RUNNING;
}

/* Returns true if the status action of a Linux-HA Heartbeat script has itself failed, instead of reporting a
 * state. The output of a failed action does not contain "running", so parse_heartbeat_script_status() would
 * wrongly take it as proof that the resource has stopped. */
static bool did_status_action_fail(const struct action_result *result)
{
        int code = program_exit_code(result);

        return code != 0 && code != 3 && !strcasestr(result->output, "stopped") &&
               !strcasestr(result->output, "not running");
}

static enum program_status status_from_lsb_exit_code(const struct program_resource *p, int code)
{
        switch (code) {
        case 0: return PROGRAM_RUNNING;
        case 1: /* Dead, but its PID file exists. */
        case 2: /* Dead, but its lock file exists. */
        case 3: /* Not running. */ return PROGRAM_NOT_RUNNING;
        case 5: /* Not installed. If the resource was seen running, its process might still exist. */
                return resource_was_seen_running(&p->r) ? PROGRAM_STATUS_UNKNOWN : PROGRAM_NOT_RUNNING;
        default: return PROGRAM_STATUS_UNKNOWN;
        }
}

static enum program_status evaluate_status(const struct program_resource *p,
                                           const struct action_result *result)
{
        if (program_exit_code(result) == -1 || result->timed_out || result->aborted)
                return PROGRAM_STATUS_UNKNOWN;
        if (p->r.config.script.style != SCRIPT_HEARTBEAT)
                return status_from_lsb_exit_code(p, program_exit_code(result));
        enum program_status answer = parse_heartbeat_script_status(result->output);
        if (answer == PROGRAM_NOT_RUNNING && p->r.state != RESOURCE_STARTED &&
            did_status_action_fail(result) && resource_was_seen_running(&p->r))
                return PROGRAM_STATUS_UNKNOWN;
        return answer;
}

/* Returns true for 127 (command not found), and for the LSB statuses 2 to 6: invalid arguments, not
 * implemented, insufficient privileges, not installed, not configured. */
static bool is_permanent_failure(const struct program_resource *p, int status)
{
        if (status == -1 || !WIFEXITED(status))
                return false;
        int code = WEXITSTATUS(status);
        return code == 127 || (p->r.config.script.style == SCRIPT_LSB && code >= 2 && code <= 6);
}

/* ---- Running the script ---- */

static const char *const action_names[PROGRAM_ACTION_COUNT] = {
        [PROGRAM_START] = "start", [PROGRAM_STOP] = "stop", [PROGRAM_PROBE] = "status"};

static const char *describe_result(const struct program_resource *p, enum program_action action,
                                   const struct action_result *result, char text[static PROGRAM_TEXT_SIZE])
{
        text_format(text, PROGRAM_TEXT_SIZE, "%s action %s", action_names[action], result->text);
        return text;
}

static span action_timeout(const struct program_resource *p, enum program_action action)
{
        span own = p->r.config.status_timeout;

        /* Only the status action uses this timeout. The start and stop actions are limited by the resource's
         * timer. */
        return own.us > 0 ? own : STATUS_TIMEOUT;
}

static span monitor_interval(const struct program_resource *p)
{
        return p->r.config.status_interval;
}

static int run_script(struct program_resource *p, enum program_action action, struct action_request *want)
{
        char *const *own = p->r.config.script.argv;
        size_t n = 0;
        int error = -ENOMEM;

        while (own[n])
                n++;
        char **argv = calloc(n + 2, sizeof(*argv));
        char **env = resource_build_environment(&p->r, true);
        if (argv && env) {
                memcpy(argv, own, n * sizeof(*argv));
                argv[n] = (char *)action_names[action];
                want->argv = argv;
                want->env = env;
                error = program_spawn_action(p, want);
        }
        free(argv);
        argv_free(env);
        return error;
}

static void start_after_executable_check(void *user, int error)
{
        struct program_resource *p = user;

        ((struct script_resource *)p)->executable_check = nullptr;
        if (error) {
                resource_report(&p->r, RESOURCE_EV_START_REFUSED, "cannot run %s: %s",
                                p->r.config.script.argv[0], strerror(-error));
                return;
        }
        if (p->r.config.script.style != SCRIPT_HEARTBEAT) {
                program_run_start(p);
                return;
        }
        /* As Linux-HA Heartbeat does, run `status` first, and skip the start if the resource is already
         * running. */
        error = program_run_action(p, PROGRAM_PREPARING, PROGRAM_PROBE);
        if (error)
                resource_report(&p->r, RESOURCE_EV_START_FAILED, "cannot run the script: %s",
                                strerror(-error));
}

static void script_resource_start(struct resource *r)
{
        as_program_resource(r)->start_timed_out = false;
        int error = start_executable_check(as_program_resource(r), start_after_executable_check);
        if (error)
                resource_report(r, RESOURCE_EV_START_FAILED, "cannot run the script: %s", strerror(-error));
}

static void script_resource_probe(struct resource *r)
{
        int error = program_run_action(as_program_resource(r), PROGRAM_PROBING, PROGRAM_PROBE);

        if (error)
                resource_report(r, RESOURCE_EV_PROBE_FAILED, "cannot run the script: %s", strerror(-error));
}

static void stop_after_executable_check(void *user, int error)
{
        struct program_resource *p = user;

        ((struct script_resource *)p)->executable_check = nullptr;
        if (error == -ENOENT && resource_was_seen_running(&p->r))
                program_report_stop_failed(
                        p,
                        "the script no longer exists; reinstall the script, because only the script can stop the resource");
        else if (error == -ENOENT && !liveness_cgroup_is_populated(p->cgroup))
                program_report_stopped(p, "the script is not installed");
        else
                program_run_stop(p);
}

static void begin_stop(struct program_resource *p)
{
        if (start_executable_check(p, stop_after_executable_check) != 0)
                program_run_stop(p);
}

/* ---- Results of actions ---- */

static void on_pre_start_status(struct program_resource *p, const struct action_result *result)
{
        if (p->start_timed_out) {
                program_report_start_result(p, result);
        } else if (evaluate_status(p, result) == PROGRAM_RUNNING) {
                program_start_monitoring(p);
                resource_report(&p->r, RESOURCE_EV_STARTED, "was already running");
        } else {
                program_run_start(p);
        }
}

static void on_probe_done(struct program_resource *p, const struct action_result *result)
{
        enum program_status answer = evaluate_status(p, result);

        if (answer == PROGRAM_RUNNING) {
                program_start_monitoring(p);
                resource_report(&p->r, RESOURCE_EV_FOUND_RUNNING, "%s", "");
        } else {
                p->step = PROGRAM_IDLE;
                if (answer == PROGRAM_NOT_RUNNING)
                        resource_set_seen_running(&p->r, false);
                resource_report(&p->r,
                                answer == PROGRAM_NOT_RUNNING ? RESOURCE_EV_FOUND_STOPPED
                                                              : RESOURCE_EV_PROBE_FAILED,
                                "status action %s", result->text);
        }
}

static void on_stop_done(struct program_resource *p, const struct action_result *result)
{
        /* The LSB status 7 means that the service was not running. */
        if (action_succeeded(result) ||
            (p->r.config.script.style == SCRIPT_LSB && program_exit_code(result) == 7)) {
                program_wait_for_empty_cgroup(p);
                return;
        }
        resource_report(&p->r, RESOURCE_EV_INFO, "stop action %s", result->text);
        program_probe_during_stop(p);
}

static void on_action_done(struct program_resource *p, enum program_step step,
                           const struct action_result *result)
{
        if (step == PROGRAM_PREPARING)
                on_pre_start_status(p, result);
        else if (step == PROGRAM_STARTING)
                program_report_start_result(p, result);
        else if (step == PROGRAM_PROBING)
                on_probe_done(p, result);
        else
                on_stop_done(p, result);
}

static const struct program_ops script_program_ops = {
        .stop_tries = 10, /* The same number of attempts as Linux-HA Heartbeat makes (HA_STOPRETRYMAX). */
        .run_action = run_script,
        .timeout = action_timeout,
        .interval = monitor_interval,
        .evaluate_status = evaluate_status,
        .is_permanent_failure = is_permanent_failure,
        .describe_result = describe_result,
        .on_action_done = on_action_done,
        .begin_stop = begin_stop,
};

static int script_resource_init(struct resource *r)
{
        return program_init(as_program_resource(r), &script_program_ops);
}

static void script_resource_destroy(struct resource *r)
{
        cancel_executable_check(r);
        program_destroy(r);
        prerequisites_free(((struct script_resource *)r)->prerequisites);
}

static void script_resource_stop(struct resource *r)
{
        cancel_executable_check(r);
        program_stop(r);
}

/* Handles a timeout. If the check that the script exists is still hanging, the check is abandoned, and the
 * operation times out as if the script itself had hung. */
static bool script_resource_on_timeout(struct resource *r)
{
        cancel_executable_check(r);
        return program_on_timeout(r);
}

static void script_resource_report_problems(struct resource *r, const struct problem_sink *to)
{
        const struct prerequisite script = {PREREQUISITE_PROGRAM, r->config.script.argv[0]};

        prerequisites_check(&((struct script_resource *)r)->prerequisites, r, &script, 1, to);
}

const struct resource_ops resource_ops_script = {
        .name = "script",
        .size = sizeof(struct script_resource),
        .init = script_resource_init,
        .destroy = script_resource_destroy,
        .start = script_resource_start,
        .stop = script_resource_stop,
        .probe = script_resource_probe,
        .get_processes = program_get_processes,
        .check_now = program_run_health_check_now,
        .on_timeout = script_resource_on_timeout,
        .report_problems = script_resource_report_problems,
};
