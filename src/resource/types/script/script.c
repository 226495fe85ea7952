/* The resource type `script`: a program that implements the actions start, stop and status (resource/engine/exec/program.h).
 *
 * Two conventions are supported. An LSB script (Linux Standard Base 5, "Init Script Actions") is called as
 * SCRIPT ACTION, and its exit status is the result. A script from heartbeat's resource.d is called as SCRIPT
 * ARG... ACTION, and the result of `status` is read from its output instead of its exit status. */
#include "base/text.h"
#include "resource/engine/exec/executable_check.h"
#include "resource/engine/prerequisites.h"
#include "resource/engine/exec/program.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#define STATUS_TIMEOUT span_s(10) /* The status timeout if the configuration sets none. */

struct script {
        struct program p;
        /* The check, in a worker thread, that the script exists; NULL if none is in progress. It precedes
         * each start and stop. */
        struct find *find;
        struct prerequisites *prerequisites;
};

static struct program *of(struct resource *r)
{
        return (struct program *)r;
}

static void seek_no_more(struct resource *r)
{
        struct script *s = (struct script *)r;

        find_free(s->find);
        s->find = NULL;
}

static int seek(struct program *p, find_done_fn *on_found)
{
        seek_no_more(&p->r);
        return find_program(p->r.world->setup.loop, p->r.config.script.argv[0], on_found, p,
                            &((struct script *)p)->find);
}

/* ---- Interpreting results ---- */

/* Interprets the output of `status`, testing the patterns in the same order as heartbeat does. */
static enum program_answer judge_heartbeat(const char *output)
{
        if (!fnmatch("*[Nn][Oo][Tt] [Rr]unning*", output, 0))
                return PROGRAM_RUNS_NOT;
        return strstr(output, "running") || strstr(output, "Running") || strstr(output, "OK")
                       ? PROGRAM_RUNS
                       : PROGRAM_RUNS_NOT;
}

/* Returns true if the status action of a heartbeat script has itself failed, instead of reporting a state.
 * The output of a failed action does not contain "running", so judge_heartbeat() would wrongly take it as
 * proof that the resource has stopped. */
static bool heartbeat_status_failed(const struct action_result *look)
{
        int code = program_exit(look);

        return code != 0 && code != 3 && !strcasestr(look->output, "stopped") &&
               !strcasestr(look->output, "not running");
}

static enum program_answer judge_lsb(const struct program *p, int code)
{
        switch (code) {
        case 0: return PROGRAM_RUNS;
        case 1: /* Dead, but its PID file exists. */
        case 2: /* Dead, but its lock file exists. */
        case 3: /* Not running. */ return PROGRAM_RUNS_NOT;
        case 5: /* Not installed. If the resource was seen running, its process might still exist. */
                return resource_was_seen(&p->r) ? PROGRAM_UNCLEAR : PROGRAM_RUNS_NOT;
        default: return PROGRAM_UNCLEAR;
        }
}

static enum program_answer judge(const struct program *p, const struct action_result *look)
{
        if (program_exit(look) == -1 || look->timed_out || look->cut_short)
                return PROGRAM_UNCLEAR;
        if (p->r.config.script.style != SCRIPT_HEARTBEAT)
                return judge_lsb(p, program_exit(look));
        enum program_answer answer = judge_heartbeat(look->output);
        if (answer == PROGRAM_RUNS_NOT && p->r.state != RESOURCE_STARTED && heartbeat_status_failed(look) &&
            resource_was_seen(&p->r))
                return PROGRAM_UNCLEAR;
        return answer;
}

/* Returns true for 127 (command not found), and for the LSB statuses 2 to 6: invalid arguments, not
 * implemented, insufficient privileges, not installed, not configured. */
static bool is_hopeless(const struct program *p, int status)
{
        if (status == -1 || !WIFEXITED(status))
                return false;
        int code = WEXITSTATUS(status);
        return code == 127 || (p->r.config.script.style == SCRIPT_LSB && code >= 2 && code <= 6);
}

/* ---- Running the script ---- */

static const char *const verb[PROGRAM_ACTIONS] = {
        [PROGRAM_START] = "start", [PROGRAM_STOP] = "stop", [PROGRAM_LOOK] = "status"};

static const char *explain(const struct program *p, enum program_action action,
                           const struct action_result *result, char text[static PROGRAM_TEXT])
{
        text_format(text, PROGRAM_TEXT, "%s action %s", verb[action], result->text);
        return text;
}

static span limit(const struct program *p, enum program_action action)
{
        span own = p->r.config.status_timeout;

        (void)action; /* The start and stop actions use the resource's timer instead. */
        return own.us > 0 ? own : STATUS_TIMEOUT;
}

static span interval(const struct program *p)
{
        return p->r.config.status_interval;
}

static int call(struct program *p, enum program_action action, struct action_want *want)
{
        char *const *own = p->r.config.script.argv;
        size_t n = 0;
        int error = -ENOMEM;

        while (own[n])
                n++;
        char **argv = calloc(n + 2, sizeof(*argv));
        char **env = resource_environment(&p->r, true);
        if (argv && env) {
                memcpy(argv, own, n * sizeof(*argv));
                argv[n] = (char *)verb[action];
                want->argv = argv;
                want->env = env;
                error = program_call(p, want);
        }
        free(argv);
        strings_free(env);
        return error;
}

static void on_found(void *user, int error)
{
        struct program *p = user;

        ((struct script *)p)->find = NULL;
        if (error) {
                resource_say(&p->r, RESOURCE_EV_START_REFUSED, "cannot run %s: %s",
                             p->r.config.script.argv[0], strerror(-error));
                return;
        }
        if (p->r.config.script.style != SCRIPT_HEARTBEAT) {
                program_run_start(p);
                return;
        }
        /* As heartbeat does, run `status` first, and skip the start if the resource is already running. */
        error = program_run(p, PROGRAM_PREPARING, PROGRAM_LOOK);
        if (error)
                resource_say(&p->r, RESOURCE_EV_START_FAILED, "cannot run the script: %s", strerror(-error));
}

static void start(struct resource *r)
{
        of(r)->late = false;
        int error = seek(of(r), on_found);
        if (error)
                resource_say(r, RESOURCE_EV_START_FAILED, "cannot run the script: %s", strerror(-error));
}

static void look(struct resource *r)
{
        int error = program_run(of(r), PROGRAM_LOOKING, PROGRAM_LOOK);

        if (error)
                resource_say(r, RESOURCE_EV_UNCLEAR, "cannot run the script: %s", strerror(-error));
}

static void on_found_to_stop(void *user, int error)
{
        struct program *p = user;

        ((struct script *)p)->find = NULL;
        if (error == -ENOENT && resource_was_seen(&p->r))
                program_stop_failed(
                        p,
                        "the script no longer exists; reinstall the script, because only the script can stop the resource");
        else if (error == -ENOENT && !cgroup_populated(p->cgroup))
                program_stopped(p, "the script is not installed");
        else
                program_run_stop(p);
}

static void begin_stop(struct program *p)
{
        if (seek(p, on_found_to_stop) != 0)
                program_run_stop(p);
}

/* ---- Results of actions ---- */

static void on_prepared(struct program *p, const struct action_result *result)
{
        if (p->late) {
                program_started(p, result);
        } else if (judge(p, result) == PROGRAM_RUNS) {
                program_watch(p);
                resource_say(&p->r, RESOURCE_EV_STARTED, "was already running");
        } else {
                program_run_start(p);
        }
}

static void on_looked(struct program *p, const struct action_result *result)
{
        enum program_answer answer = judge(p, result);

        if (answer == PROGRAM_RUNS) {
                program_watch(p);
                resource_say(&p->r, RESOURCE_EV_PRESENT, "%s", "");
        } else {
                p->step = PROGRAM_IDLE;
                if (answer == PROGRAM_RUNS_NOT)
                        resource_set_seen(&p->r, false);
                resource_say(&p->r, answer == PROGRAM_RUNS_NOT ? RESOURCE_EV_ABSENT : RESOURCE_EV_UNCLEAR,
                             "status action %s", result->text);
        }
}

static void on_stop_done(struct program *p, const struct action_result *result)
{
        /* The LSB status 7 means that the service was not running. */
        if (action_succeeded(result) ||
            (p->r.config.script.style == SCRIPT_LSB && program_exit(result) == 7)) {
                program_stop_worked(p);
                return;
        }
        resource_say(&p->r, RESOURCE_EV_NOTE, "stop action %s", result->text);
        program_stop_look(p);
}

static void answered(struct program *p, enum program_step step, const struct action_result *result)
{
        if (step == PROGRAM_PREPARING)
                on_prepared(p, result);
        else if (step == PROGRAM_STARTING)
                program_started(p, result);
        else if (step == PROGRAM_LOOKING)
                on_looked(p, result);
        else
                on_stop_done(p, result);
}

static const struct program_how how = {
        .stop_tries = 10, /* The same as heartbeat's HA_STOPRETRYMAX. */
        .call = call,
        .limit = limit,
        .interval = interval,
        .judge = judge,
        .is_hopeless = is_hopeless,
        .explain = explain,
        .answered = answered,
        .begin_stop = begin_stop,
};

static int init(struct resource *r)
{
        return program_init(of(r), &how);
}

static void done(struct resource *r)
{
        seek_no_more(r);
        program_done(r);
        prerequisites_free(((struct script *)r)->prerequisites);
}

static void stop(struct resource *r)
{
        seek_no_more(r);
        program_stop(r);
}

/* Handles a timeout. If the check that the script exists is still hanging, the check is abandoned, and the
 * operation times out as if the script itself had hung. */
static bool expired(struct resource *r)
{
        seek_no_more(r);
        return program_expired(r);
}

static void readiness(struct resource *r, const struct problem_sink *to)
{
        const struct prerequisite script = {PREREQUISITE_PROGRAM, r->config.script.argv[0]};

        prerequisites_check(&((struct script *)r)->prerequisites, r, &script, 1, to);
}

const struct kind kind_script = {
        .name = "script",
        .size = sizeof(struct script),
        .init = init,
        .done = done,
        .start = start,
        .stop = stop,
        .look = look,
        .check_now = program_check_now,
        .expired = expired,
        .readiness = readiness,
};
