/* The common state machine of the resource types `script` and `ocf`: periodic health checks, and stops with
 * retries and escalation to SIGKILL. */
#include "resource/engine/exec/program.h"

#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define STOP_PAUSE      span_s(1) /* The delay between stop attempts. */
#define DRAIN           span_s(2) /* The time for daemons to exit after a successful stop. */
#define LAST_LOOKS      10
#define LAST_LOOK_PAUSE span_ms(200)
#define KILL_GRACE      span_s(5) /* A process that survives SIGKILL this long is stuck in the kernel. */
#define UNCLEAR_MAX     2         /* This many inconclusive health checks in a row count as a failure. */

static struct program *of(struct resource *r)
{
        return (struct program *)r;
}

static void on_pause(void *user);

bool program_find_helper(const struct engine_setup *setup, const char *name, char path[static PROGRAM_PATH])
{
        const char *end = strrchr(setup->guard, '/');

        if (!end)
                return false;
        int length = snprintf(path, PROGRAM_PATH, "%.*s/%s", (int)(end - setup->guard), setup->guard, name);
        return length < PROGRAM_PATH && access(path, X_OK) == 0;
}

void program_record(const struct program *p, const char *kind, char path[static PROGRAM_PATH])
{
        size_t head = text_format(path, PROGRAM_PATH, "%s/", p->r.world->setup.run_dir);

        text_format(path + head, PROGRAM_PATH - head, "%s.%s.%s", kind, p->r.group, p->r.config.name);
        for (char *c = path + head; *c; c++)
                if (*c == '/')
                        *c = '_';
}

int program_init(struct program *p, const struct program_how *how)
{
        const struct engine_setup *setup = &p->r.world->setup;

        p->how = how;
        resource_cgroup_path(setup->cgroup_root, p->r.group, p->r.config.name, p->cgroup);
        p->pause = loop_timer_new(setup->loop, on_pause, p);
        return p->pause ? 0 : -ENOMEM;
}

void program_done(struct resource *r)
{
        struct program *p = of(r);

        action_free(p->action);
        loop_timer_free(p->pause);
        resource_cgroup_await_free(p->drained);
        resource_cgroup_await_free(p->left);
}

/* ---- Running actions ---- */

int program_exit(const struct action_result *result)
{
        return result->status != -1 && WIFEXITED(result->status) ? WEXITSTATUS(result->status) : -1;
}

static void on_action(void *user, const struct action_result *result);

int program_call(struct program *p, const struct action_want *want)
{
        return action_run(p->r.world->setup.loop, want, on_action, p, &p->action);
}

int program_run(struct program *p, enum program_step step, enum program_action action)
{
        /* Start and stop actions get no timeout of their own, because the resource's timer (resource_timer())
         * already limits them. */
        bool ends = step == PROGRAM_STARTING || step == PROGRAM_STOPPING;
        /* The final probe runs outside the cgroup, which has just been killed. A probe starts no daemons that
         * would need tracking. */
        struct action_want want = {.cgroup = step == PROGRAM_LAST_LOOK ? "" : p->cgroup,
                                   .timeout = ends ? SPAN_ZERO : p->how->limit(p, action)};

        if (want.cgroup[0] && resource_cgroup_make(want.cgroup) != 0)
                p->cgroup[0] =
                        /* Continue without a cgroup. haven then cannot kill the daemons of the resource. */
                        '\0';
        p->step = step;
        int error = p->how->call(p, action, &want);
        if (error)
                p->step = PROGRAM_IDLE;
        return error;
}

static void forget_left(struct program *p)
{
        resource_cgroup_await_free(p->left);
        p->left = NULL;
}

/* Called when all processes of the resource have exited. Only the program can tell whether that is a failure,
 * so run the health check immediately. */
static void on_left(void *user)
{
        struct program *p = user;

        forget_left(p);
        p->hurry = p->step == PROGRAM_WATCHING;
        p->early = p->step == PROGRAM_IDLE && p->r.state == RESOURCE_STARTED;
        if (p->early)
                loop_timer_set(p->pause, SPAN_ZERO);
}

/* Schedules the next health check. After a regularly scheduled check, this function also watches the cgroup,
 * so that the exit of the resource's last process triggers a check at once. After such a triggered check, the
 * cgroup is not watched. Otherwise the short-lived processes that some agents leave behind would trigger one
 * check after another. */
static void watch_again(struct program *p)
{
        span interval = p->how->interval(p);
        bool hurry = p->hurry;

        p->step = PROGRAM_IDLE;
        if (interval.us > 0)
                loop_timer_set(p->pause, hurry ? SPAN_ZERO : interval);
        if (interval.us > 0 && !hurry && !p->early && !p->left && cgroup_populated(p->cgroup))
                p->left = resource_cgroup_await_new(p->r.world->setup.loop, p->cgroup, on_left, p);
        p->early = hurry;
        p->hurry = false;
}

void program_watch(struct program *p)
{
        p->unclear = 0;
        resource_set_seen(&p->r, true);
        watch_again(p);
}

void program_check_now(struct resource *r)
{
        struct program *p = of(r);

        if (p->step == PROGRAM_WATCHING)
                p->hurry = true;
        else if (p->how->interval(p).us > 0)
                loop_timer_set(p->pause, SPAN_ZERO);
}

static void on_watched(struct program *p, const struct action_result *result)
{
        enum program_answer answer = p->how->judge(p, result);
        char text[PROGRAM_TEXT];

        p->unclear = answer == PROGRAM_UNCLEAR ? p->unclear + 1 : 0;
        if (answer == PROGRAM_RUNS_NOT || answer == PROGRAM_BROKEN || p->unclear >= UNCLEAR_MAX) {
                p->step = PROGRAM_IDLE;
                resource_say(&p->r, RESOURCE_EV_FAILED, "failed its health check: %s",
                             p->how->explain(p, PROGRAM_LOOK, result, text));
                return;
        }
        if (answer != PROGRAM_UNCLEAR && !p->hurry && !p->r.maintenance)
                p->r.ran_here = true;
        watch_again(p);
        if (answer == PROGRAM_UNCLEAR)
                resource_say(&p->r, RESOURCE_EV_NOTE,
                             "health check gave no clear result and will be repeated: %s",
                             p->how->explain(p, PROGRAM_LOOK, result, text));
        else if (p->how->watched)
                p->how->watched(p, result);
}

/* ---- Starting ---- */

void program_run_start(struct program *p)
{
        int error = program_run(p, PROGRAM_STARTING, PROGRAM_START);

        if (error)
                resource_say(&p->r, RESOURCE_EV_START_FAILED, "cannot run the start action: %s",
                             strerror(-error));
}

/* Reports a start that has timed out. The message quotes only the action's output, because the signal with
 * which haven ended the action is not the cause. */
static void report_timeout(struct program *p, const struct action_result *result)
{
        const char *output = strstr(result->text, ": ");

        if (result->status == -1)
                resource_say(&p->r, RESOURCE_EV_START_FAILED, "the start timed out, and the program %s",
                             result->text);
        else if (output)
                resource_say(&p->r, RESOURCE_EV_START_FAILED,
                             "the start timed out. Its last output was \"%s\"", output + 2);
        else
                resource_say(&p->r, RESOURCE_EV_START_FAILED, "the start timed out");
}

void program_started(struct program *p, const struct action_result *result)
{
        char text[PROGRAM_TEXT];

        p->step = PROGRAM_IDLE;
        if (p->late) {
                report_timeout(p, result);
        } else if (action_succeeded(result)) {
                program_watch(p);
                resource_say(&p->r, RESOURCE_EV_STARTED, "%s", "");
        } else {
                resource_say(&p->r,
                             p->how->is_hopeless(p, result->status) ? RESOURCE_EV_START_REFUSED
                                                                    : RESOURCE_EV_START_FAILED,
                             "%s", p->how->explain(p, PROGRAM_START, result, text));
        }
}

/* ---- Stopping ---- */

static void forget_drained(struct program *p)
{
        resource_cgroup_await_free(p->drained);
        p->drained = NULL;
}

void program_stopped(struct program *p, const char *text)
{
        p->step = PROGRAM_IDLE;
        loop_timer_clear(p->pause);
        forget_drained(p);
        resource_cgroup_remove(p->cgroup);
        resource_set_seen(&p->r, false);
        if (p->how->stopped)
                p->how->stopped(p);
        resource_say(&p->r, RESOURCE_EV_STOPPED, "%s", text);
}

void program_stop_failed(struct program *p, const char *text)
{
        p->step = PROGRAM_IDLE;
        loop_timer_clear(p->pause);
        resource_say(&p->r, RESOURCE_EV_STOP_FAILED, "%s", text);
}

static void look_for_stop(struct program *p, enum program_step step)
{
        int error = program_run(p, step, PROGRAM_LOOK);

        if (error)
                program_stop_failed(p, strerror(-error));
}

void program_stop_look(struct program *p)
{
        look_for_stop(p, PROGRAM_STOPPING_LOOK);
}

void program_run_stop(struct program *p)
{
        p->tries++;
        int error = program_run(p, PROGRAM_STOPPING, PROGRAM_STOP);
        if (error)
                program_stop_failed(p, strerror(-error));
}

/* Kills the processes that the program started, and then probes whether the resource has stopped. */
static void kill_and_look(struct program *p)
{
        p->killed = true;
        p->tries = 0;
        forget_drained(p);
        resource_cgroup_kill(p->cgroup);
        resource_timer(&p->r, SPAN_ZERO); /* Cancel the stop timeout; the probes have their own limit. */
        look_for_stop(p, PROGRAM_LAST_LOOK);
}

static void on_drained(void *user)
{
        struct program *p = user;

        program_stopped(p, p->killed ? "had to be killed, because it did not stop normally" : "");
}

/* Continues a stop after the program has reported that the resource is stopped. The stop is complete only
 * when the cgroup is empty, so this function gives the remaining processes some time to exit before they are
 * killed. */
void program_stop_worked(struct program *p)
{
        if (!cgroup_populated(p->cgroup)) {
                on_drained(p);
                return;
        }
        p->drained = resource_cgroup_await_new(p->r.world->setup.loop, p->cgroup, on_drained, p);
        if (!p->drained) {
                kill_and_look(p);
                return;
        }
        p->step = PROGRAM_DRAINING;
        resource_timer(&p->r, SPAN_ZERO); /* Cancel the stop timeout; this step has its own limit. */
        loop_timer_set(p->pause, DRAIN);
}

void program_stop(struct resource *r)
{
        struct program *p = of(r);

        p->tries = 0;
        p->killed = p->unusable = false;
        loop_timer_clear(p->pause);
        forget_drained(p);
        forget_left(p);
        p->hurry = p->early = false;
        if (p->action) {
                p->step = PROGRAM_STOP_WAITING;
                action_end(p->action);
        } else {
                p->how->begin_stop(p);
        }
}

static void on_stop_looked(struct program *p, const struct action_result *result)
{
        enum program_answer answer = p->how->judge(p, result);

        if (p->how->probed)
                p->how->probed(p, result);
        if (answer == PROGRAM_RUNS)
                resource_set_seen(&p->r, true);
        p->unusable = answer == PROGRAM_BROKEN && p->how->is_hopeless(p, result->status);
        if (answer == PROGRAM_RUNS_NOT || (answer == PROGRAM_BROKEN && p->r.host_is_stopped)) {
                program_stop_worked(p);
        } else if (p->tries == 0) {
                program_run_stop(p);
        } else if (p->tries < p->how->stop_tries) {
                p->step = PROGRAM_STOPPING_PAUSE;
                loop_timer_set(p->pause, STOP_PAUSE);
        } else {
                kill_and_look(p);
        }
}

static void on_last_look(struct program *p, const struct action_result *result)
{
        char text[PROGRAM_TEXT];

        if (p->how->judge(p, result) == PROGRAM_RUNS_NOT) {
                program_stop_worked(p);
        } else if (p->tries++ < LAST_LOOKS) {
                /* Probe again after a pause. A killed process that has not been reaped yet still looks alive
                 * to a script that tests it with `kill -0`. */
                p->step = PROGRAM_LAST_PAUSE;
                loop_timer_set(p->pause, LAST_LOOK_PAUSE);
        } else {
                char why[PROGRAM_TEXT + 96];
                text_format(why, sizeof(why), "%s (health check: %s)",
                            p->how->judge(p, result) == PROGRAM_RUNS ? "it is still running"
                                                                     : "it might still be running",
                            p->how->explain(p, PROGRAM_LOOK, result, text));
                program_stop_failed(p, why);
        }
}

/* ---- Events ---- */

bool program_expired(struct resource *r)
{
        struct program *p = of(r);

        if ((r->state == RESOURCE_STARTING || r->state == RESOURCE_LOOKING) && p->action) {
                p->late = true;
                action_end(p->action);
                return true;
        }
        if (r->state != RESOURCE_STOPPING || p->killed)
                return false;
        p->killed = true;
        if (p->action)
                action_end(p->action); /* on_action() continues the stop. */
        else
                kill_and_look(p);
        return true;
}

static void on_action(void *user, const struct action_result *result)
{
        struct program *p = user;
        enum program_step step = p->step;

        p->action = NULL;
        if (p->killed && p->r.state == RESOURCE_STOPPING && step != PROGRAM_LAST_LOOK) {
                kill_and_look(p); /* The stop has timed out. */
                return;
        }
        switch (step) {
        case PROGRAM_PREPARING:
        case PROGRAM_STARTING:
        case PROGRAM_RELOADING:
        case PROGRAM_LOOKING:
        case PROGRAM_STOPPING: p->how->answered(p, step, result); break;
        case PROGRAM_WATCHING: on_watched(p, result); break;
        case PROGRAM_STOP_WAITING: p->how->begin_stop(p); break;
        case PROGRAM_STOPPING_LOOK: on_stop_looked(p, result); break;
        case PROGRAM_LAST_LOOK: on_last_look(p, result); break;
        case PROGRAM_IDLE:
        case PROGRAM_STOPPING_PAUSE:
        case PROGRAM_DRAINING:
        case PROGRAM_LAST_PAUSE: break; /* No action runs in these steps. */
        }
}

/* Starts a health check. A check that cannot be started counts as inconclusive. */
static void run_health_check(struct program *p)
{
        char text[128];
        int error = program_run(p, PROGRAM_WATCHING, PROGRAM_LOOK);

        if (!error)
                return;
        text_format(text, sizeof(text), "could not be run: %s", strerror(-error));
        on_watched(p, &(struct action_result){.status = -1, .output = "", .text = text});
}

static void on_pause(void *user)
{
        struct program *p = user;

        if (p->step == PROGRAM_STOPPING_PAUSE) {
                program_run_stop(p);
        } else if (p->step == PROGRAM_LAST_PAUSE) {
                look_for_stop(p, PROGRAM_LAST_LOOK);
        } else if (p->step == PROGRAM_DRAINING) {
                resource_timer(&p->r, KILL_GRACE);
                resource_cgroup_kill(p->cgroup); /* on_drained() completes the stop. */
        } else if (p->step == PROGRAM_IDLE && p->r.state == RESOURCE_STARTED) {
                if (!p->how->reload || !p->how->reload(p))
                        run_health_check(p);
        }
}
