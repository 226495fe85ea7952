/* The resource type `ocf`, which runs an unmodified OCF resource agent (resource/agent/agent.h, resource/engine/exec/program.h). Also
 * implements `filesystem`, `nfs` and `gluster`, whose agents are haven's own helpers.
 *
 * Such a resource need not be a process; it can be a mounted file system or a rule in the kernel. Only the
 * agent can therefore say whether it is running, and an empty cgroup does not prove that it has stopped.
 * Processes that remain in the cgroup after a successful stop are killed. Many agents consider a server
 * stopped once its main process has exited, although other processes still hold its port.
 *
 * An action is complete when the agent exits, not when its output ends, because servers inherit the agent's
 * standard output and can keep it open. */
#include "resource/agent/agent.h"
#include "base/text.h"
#include "resource/types/filesystem/filesystem.h"
#include "resource/engine/exec/executable_check.h"
#include "resource/types/gluster/gluster.h"
#include "resource/types/filesystem/mount_monitor.h"
#include "resource/types/nfs/nfs.h"
#include "resource/types/ocf/ocf_metadata.h"
#include "resource/types/ocf/ocf_probe.h"
#include "resource/types/ocf/ocf_reload.h"
#include "resource/engine/prerequisites.h"
#include "resource/types/ocf/storage_health.h"
#include "resource/types/ocf/crm_tools.h"

#include <errno.h>
#include <string.h>
#include <sys/wait.h>

#define CHECK_LOOK span_s(2) /* The interval at which the progress of fsck is read. */
#define WRITE_LOOK span_s(5) /* An unmount that writes nothing for this long is considered stuck. */

struct ocf {
        struct program p;
        /* The check, in a worker thread, that the agent's executable exists; NULL if none is in progress.
         * This check precedes each operation. */
        struct find *find;
        struct ocf_advice *advice;
        /* The callback of an operation that is waiting for the agent's metadata, which supplies its timeout;
         * NULL if none is waiting. */
        find_done_fn *deferred;
        char **new_parameters;   /* The parameters that reload-agent is to apply, or NULL. */
        struct mounted *mounted; /* The mount monitor of a file system; may be NULL. */
        struct storage *storage; /* NULL for the type `ocf`. */
        bool broken;             /* The probe found the resource in a failed state. */
        bool degraded;           /* The resource is degraded, and this has been reported. */
        instant began;           /* When the start began, or when fsck was last seen running. */
        /* The disk's count of written sectors at the last call of filesystem_is_written(). */
        uint64_t written;
        char path[AGENT_PATH];
        struct prerequisites *prerequisites;
        struct ocf_probe probe;
};

static struct ocf *of(struct resource *r)
{
        return (struct ocf *)r;
}

static bool is_filesystem(const struct program *p)
{
        return p->r.config.kind == RESOURCE_FILESYSTEM;
}

/* The resource types whose agent is one of haven's own programs. */
static const struct {
        const char *program;
        char **(*environment)(const struct program *p, const struct agent_call *call);
} ours[RESOURCE_KINDS] = {
        [RESOURCE_FILESYSTEM] = {"haven-mount", filesystem_environment},
        [RESOURCE_NFS] = {"haven-nfs", nfs_environment},
        [RESOURCE_GLUSTER] = {"haven-gluster", gluster_environment},
};

static char **environment(const struct program *p, const struct agent_call *call)
{
        return ours[p->r.config.kind].program ? ours[p->r.config.kind].environment(p, call)
                                              : agent_environment(call);
}

static void seek_no_more(struct ocf *o)
{
        find_free(o->find);
        o->find = NULL;
        o->deferred = NULL;
}

static enum program_action current_action(const struct resource *r)
{
        return r->state == RESOURCE_STARTING   ? PROGRAM_START
               : r->state == RESOURCE_STOPPING ? PROGRAM_STOP
                                               : PROGRAM_LOOK;
}

/* Checks that the agent's executable exists, and then calls `on_found`. The check runs in a worker thread,
 * because the disk that holds the agent might hang. If the operation's timeout must come from the agent's
 * metadata, which has not arrived yet, the check is deferred until on_advice() is called. */
static void seek(struct ocf *o, find_done_fn *on_found)
{
        ocf_probe_cancel(&o->probe);
        seek_no_more(o);
        if (ocf_advice_is_pending(o->advice, &o->p.r.config, current_action(&o->p.r))) {
                o->deferred = on_found;
                return;
        }
        int error = find_program(o->p.r.world->setup.loop, o->path, on_found, o, &o->find);
        if (error) /* Skip the check. A missing agent is then detected when it is run. */
                on_found(o, 0);
}

static void done(struct resource *r)
{
        prerequisites_free(of(r)->prerequisites);
        ocf_probe_done(&of(r)->probe);
        seek_no_more(of(r));
        program_done(r);
        ocf_advice_free(of(r)->advice);
        strings_free(of(r)->new_parameters);
        mounted_free(of(r)->mounted);
        storage_free(of(r)->storage);
}

static void ready(struct resource *r, bool wanted, bool held)
{
        if (wanted)
                ocf_advice_ask(of(r)->advice);
}

/* ---- Interpreting results ---- */

static enum program_answer judge(const struct program *p, const struct action_result *look)
{
        if (look->status == -1 || look->timed_out || look->cut_short)
                return PROGRAM_UNCLEAR;
        switch (program_exit(look)) {
        case AGENT_SUCCESS:
        case AGENT_PROMOTED:
        case AGENT_DEGRADED:
        case AGENT_DEGRADED_PROMOTED: return PROGRAM_RUNS;
        case AGENT_NOT_RUNNING: return PROGRAM_RUNS_NOT;
        case AGENT_NOT_INSTALLED: return resource_was_seen(&p->r) ? PROGRAM_BROKEN : PROGRAM_RUNS_NOT;
        default: return PROGRAM_BROKEN;
        }
}

static bool is_hopeless(const struct program *p, int status)
{
        return agent_exit_is_hopeless(status);
}

static const char *explain(const struct program *p, enum program_action action,
                           const struct action_result *result, char text[static PROGRAM_TEXT])
{
        /* If one of haven's own helpers has given a reason, omit its OCF exit status from the message,
         * because the status adds nothing. */
        bool explained = ((const struct ocf *)p)->storage && strstr(result->output, "ocf-exit-reason:");

        return agent_explain(explained || result->timed_out || result->cut_short ? -1 : result->status,
                             result->output, result->text, text);
}

/* ---- Running the agent ---- */

static span limit(const struct program *p, enum program_action action)
{
        return ocf_advice_timeout(((const struct ocf *)p)->advice, &p->r.config, action);
}

static span interval(const struct program *p)
{
        return p->r.config.status_interval.us > 0 ? p->r.config.status_interval
                                                  : ocf_advice_interval(((const struct ocf *)p)->advice);
}

static int call(struct program *p, enum program_action action, struct action_want *want)
{
        static const char *const verb[PROGRAM_ACTIONS] = {
                [PROGRAM_START] = "start", [PROGRAM_STOP] = "stop", [PROGRAM_LOOK] = "monitor"};
        const struct engine_setup *setup = &p->r.world->setup;
        const struct agent_call agent = {.resource = &p->r.config,
                                         .action = verb[action],
                                         .timeout = limit(p, action),
                                         .interval = p->step == PROGRAM_WATCHING ? interval(p) : SPAN_ZERO,
                                         .node = setup->config->node[setup->self].name,
                                         .tools = tools_for_agent(&p->r)};
        int error = -ENOMEM;

        agent_make_notes();
        want->argv = (char *[]){((struct ocf *)p)->path, (char *)verb[action], NULL};
        want->env = environment(p, &agent);
        if (want->env)
                error = program_call(p, want);
        strings_free((char **)want->env);
        return error;
}

/* Called when the agent's metadata has arrived, or has taken too long to wait for. Resumes an operation that
 * was waiting for the metadata. If a start or stop is already running with the default timeout, its timer is
 * reset to the timeout that the agent recommends. */
static void on_advice(void *user)
{
        struct ocf *o = user;
        struct program *p = &o->p;
        enum program_action action = current_action(&p->r);
        bool runs = (p->step == PROGRAM_STARTING && !p->late) || (p->step == PROGRAM_STOPPING && !p->killed);

        if ((o->deferred || runs) && ocf_advice_is_needed(&p->r.config, action))
                resource_timer(&p->r, limit(p, action));
        if (o->deferred)
                seek(o, o->deferred);
}

/* ---- Starting ---- */

static void on_found_to_start(void *user, int error)
{
        struct ocf *o = user;
        struct resource *r = &o->p.r;

        o->find = NULL;
        if (error && ours[r->config.kind].program)
                resource_say(r, RESOURCE_EV_START_REFUSED, "%s is not installed",
                             ours[r->config.kind].program);
        else if (error)
                resource_say(r, RESOURCE_EV_START_REFUSED, "cannot run %s: %s%s", o->path, strerror(-error),
                             error == -ENOENT
                                     ? "; check that the package resource-agents is installed on this node"
                                     : "");
        else if (!o->broken || program_run(&o->p, PROGRAM_PREPARING, PROGRAM_STOP) != 0)
                /* Start the resource now. If the probe found it in a failed state, the condition above has
                 * instead begun a stop action to clean up, and answered() runs the start afterward. */
                program_run_start(&o->p);
}

static void start(struct resource *r)
{
        struct ocf *o = of(r);

        o->p.late = o->degraded = false;
        ocf_reload_commit(r, &o->new_parameters);
        ocf_advice_ask_again(o->advice);
        o->began = instant_now();
        resource_timer(r, is_filesystem(&o->p) ? span_min(limit(&o->p, PROGRAM_START), CHECK_LOOK)
                                               : limit(&o->p, PROGRAM_START));
        seek(o, on_found_to_start);
}

static void on_start_done(struct ocf *o, const struct action_result *result)
{
        if (!agent_exit_is_hopeless(result->status))
                resource_set_seen(&o->p.r, true);
        o->broken = false;
        program_started(&o->p, result);
        if (is_filesystem(&o->p))
                filesystem_show(&o->p, result);
}

/* ---- Probing ---- */

static void tell_degraded(struct program *p, const struct action_result *result)
{
        struct ocf *o = (struct ocf *)p;
        int code = program_exit(result);
        bool degraded = code == AGENT_DEGRADED || code == AGENT_DEGRADED_PROMOTED;
        char text[PROGRAM_TEXT] = "";

        if (o->storage)
                storage_monitored(o->storage, result);
        if (!degraded && !o->degraded)
                return;
        if (degraded)
                explain(p, PROGRAM_LOOK, result, text);
        if (degraded && !o->degraded)
                resource_say(&p->r, RESOURCE_EV_NOTE, "running, but degraded: %s", text);
        else if (!degraded)
                resource_say(&p->r, RESOURCE_EV_NOTE, "no longer degraded");
        o->degraded = degraded;
        /* The reason can change while the resource stays degraded. */
        text_copy(p->r.text, sizeof(p->r.text), text);
}

/* Handles a probe that could not tell whether the resource is running or stopped. On the owner, the resource
 * counts as failed, so it is stopped before it is started again. On a standby node, the error might only mean
 * that the agent cannot work there. The state is then reported as unclear, and the group runs a stop to make
 * sure. */
static void found_broken(struct ocf *o, const char *text)
{
        o->p.step = PROGRAM_IDLE;
        if (o->p.r.on_standby) {
                resource_say(&o->p.r, RESOURCE_EV_UNCLEAR, "%s", text);
                return;
        }
        o->broken = true;
        resource_set_seen(&o->p.r, true);
        resource_say(&o->p.r, RESOURCE_EV_PRESENT, "%s", "");
        resource_say(&o->p.r, RESOURCE_EV_FAILED, "was found in a failed state: %s", text);
}

static void on_found_to_look(void *user, int error)
{
        struct ocf *o = user;

        o->find = NULL;
        ocf_probe_time(&o->probe);
        if (!error)
                error = program_run(&o->p, PROGRAM_LOOKING, PROGRAM_LOOK);
        if (error)
                found_broken(o, strerror(-error));
}

static void look(struct resource *r)
{
        struct ocf *o = of(r);

        ocf_advice_ask(o->advice);
        resource_timer(r, limit(&o->p, PROGRAM_LOOK));
        seek(o, on_found_to_look);
}

static void on_looked(struct ocf *o, const struct action_result *result)
{
        enum program_answer answer = judge(&o->p, result);
        char text[PROGRAM_TEXT];

        ocf_probe_record(&o->probe, result);
        if (answer == PROGRAM_RUNS_NOT) {
                o->p.step = PROGRAM_IDLE;
                resource_set_seen(&o->p.r, false);
                resource_say(&o->p.r, RESOURCE_EV_ABSENT, "%s", explain(&o->p, PROGRAM_LOOK, result, text));
        } else if (answer == PROGRAM_RUNS) {
                program_watch(&o->p);
                resource_say(&o->p.r, RESOURCE_EV_PRESENT, "%s", "");
                tell_degraded(&o->p, result);
        } else {
                found_broken(o, explain(&o->p, PROGRAM_LOOK, result, text));
        }
}

/* ---- Stopping ---- */

static void stopped(struct program *p)
{
        struct ocf *o = (struct ocf *)p;

        o->broken = o->degraded = false;
        ocf_reload_commit(&p->r, &o->new_parameters);
}

static void on_found_to_stop(void *user, int error)
{
        struct ocf *o = user;
        struct program *p = &o->p;
        bool seen = resource_was_seen(&p->r);
        char text[PROGRAM_TEXT];

        o->find = NULL;
        if (error == -ENOENT && !seen && !cgroup_populated(p->cgroup)) {
                program_stopped(p, "the agent is not installed");
                return;
        }
        if (error) {
                text_format(
                        text, sizeof(text),
                        "cannot run its agent %s: %s; reinstall the agent, because only the agent can stop the resource",
                        o->path, strerror(-error));
                program_stop_failed(p, text);
        } else if (
                seen ||
                is_filesystem(
                        p)) { /* Always stop a file system, because its device can be busy even without a visible mount. */
                program_run_stop(p);
        } else {
                program_stop_look(p);
        }
}

static void begin_stop(struct program *p)
{
        seek((struct ocf *)p, on_found_to_stop);
}

static void stop(struct resource *r)
{
        struct ocf *o = of(r);

        seek_no_more(o);
        ocf_advice_ask(o->advice);
        if (o->p.action && (o->p.step == PROGRAM_STARTING || o->p.step == PROGRAM_PREPARING))
                resource_set_seen(r, true);
        if (is_filesystem(&o->p))
                (void)filesystem_is_written(&o->p, &o->written);
        resource_timer(r, limit(&o->p, PROGRAM_STOP));
        program_stop(r);
}

/* Returns true if a failed stop can be treated as successful because the resource cannot have been running.
 * That is the case if the resource was never seen running, and the agent has rejected both the probe and the
 * stop because its software is not installed or configured on this node. */
static bool never_ran(const struct ocf *o, const struct action_result *stop_result)
{
        int code = program_exit(stop_result);

        return o->p.unusable && !resource_was_seen(&o->p.r) && agent_exit_is_hopeless(stop_result->status) &&
               code != AGENT_NOT_IMPLEMENTED && code != AGENT_NOT_PERMITTED;
}

static void on_stop_done(struct ocf *o, const struct action_result *result)
{
        char text[PROGRAM_TEXT];

        if (action_succeeded(result)) {
                program_stop_worked(&o->p);
                return;
        }
        resource_say(&o->p.r, RESOURCE_EV_NOTE, "stop action failed: %s",
                     explain(&o->p, PROGRAM_STOP, result, text));
        if (never_ran(o, result))
                program_stop_worked(&o->p);
        else
                program_stop_look(&o->p);
}

static void answered(struct program *p, enum program_step step, const struct action_result *result)
{
        struct ocf *o = (struct ocf *)p;

        if (ours[p->r.config.kind].program)
                filesystem_tell(p, result);
        if (step == PROGRAM_PREPARING && !p->late)
                program_run_start(p);
        else if (step == PROGRAM_PREPARING || step == PROGRAM_STARTING)
                on_start_done(o, result);
        else if (step == PROGRAM_LOOKING)
                on_looked(o, result);
        else if (step == PROGRAM_RELOADING)
                ocf_reload_finish(p, result);
        else
                on_stop_done(o, result);
}

static bool expired(struct resource *r)
{
        struct program *p = &of(r)->p;

        if (r->state == RESOURCE_LOOKING)
                seek_no_more(of(r));
        /* The stop has timed out while still checking that the agent exists, so the stop action never ran.
         * Abandon the check. */
        if (r->state == RESOURCE_STOPPING && !p->killed && of(r)->find) {
                seek_no_more(of(r));
                return program_expired(r);
        }
        if (r->state == RESOURCE_STOPPING && is_filesystem(p) && !p->killed &&
            filesystem_is_written(p, &of(r)->written)) {
                resource_timer(r, WRITE_LOOK);
                return true;
        }
        if (r->state != RESOURCE_STARTING || !is_filesystem(p))
                return program_expired(r);
        if (filesystem_is_checked(p))
                of(r)->began = instant_now();
        span left = span_between(instant_now(), instant_add(of(r)->began, limit(p, PROGRAM_START)));
        if (left.us <= 0)
                return program_expired(r);
        resource_timer(r, span_min(left, CHECK_LOOK));
        return true;
}

/* ---- Changed settings ---- */

static bool can_reload(const struct resource *r, const struct config_resource *config)
{
        return ocf_reload_is_possible(r, ((const struct ocf *)r)->advice, config);
}

static bool reload(struct program *p)
{
        struct ocf *o = (struct ocf *)p;

        if (!o->new_parameters)
                return false;
        ocf_reload_commit(&p->r, &o->new_parameters);
        ocf_reload_run(p, o->path);
        return true;
}

/* A new key for an encrypted disk takes effect the next time the disk is opened. */
static int renew_key(struct resource *r, const struct config_resource *config)
{
        char **key_command = strings_copy(config->filesystem.key_command);

        if (!key_command)
                return -ENOMEM;
        strings_free(r->config.filesystem.key_command);
        r->config.filesystem.key_command = key_command;
        memcpy(r->config.filesystem.key, config->filesystem.key, sizeof(config->filesystem.key));
        return 0;
}

static int renew(struct resource *r, const struct config_resource *config)
{
        if (config->kind != RESOURCE_OCF)
                return config->kind == RESOURCE_FILESYSTEM ? renew_key(r, config) : 0;
        int error = ocf_reload_prepare(r, config, &of(r)->new_parameters);
        if (of(r)->new_parameters)
                program_check_now(r);
        return error;
}

static void probed(struct program *p, const struct action_result *result)
{
        ocf_probe_record(&((struct ocf *)p)->probe, result);
}

static void agent_readiness(struct ocf *o, const struct problem_sink *to)
{
        static const struct problem_type resource_degraded = {
                .code = "resource-degraded",
                .severity = SEVERITY_WARNING,
                .remedy =
                        "on that node, repair the fault that the OCF agent reports; haven keeps the resource running meanwhile, but it might fail",
        };
        const struct resource *r = &o->p.r;

        if (o->degraded && r->state == RESOURCE_STARTED)
                problem_raise(to, &resource_degraded, "the resource is running, but degraded: %s", r->text);
        prerequisites_check(&o->prerequisites, r, &(struct prerequisite){PREREQUISITE_PROGRAM, o->path}, 1,
                            to);
        if (prerequisites_are_met(o->prerequisites))
                ocf_probe_check(&o->probe, to);
}

static const struct program_how how = {
        .stop_tries = 3,
        .call = call,
        .limit = limit,
        .interval = interval,
        .judge = judge,
        .is_hopeless = is_hopeless,
        .explain = explain,
        .answered = answered,
        .begin_stop = begin_stop,
        .watched = tell_degraded,
        .probed = probed,
        .reload = reload,
        .stopped = stopped,
};

static int init(struct resource *r)
{
        int error = program_init(&of(r)->p, &how);
        const char *program = ours[r->config.kind].program;

        of(r)->probe = (struct ocf_probe){.program = &of(r)->p, .agent = of(r)->path};
        if (!program)
                agent_path(config_as_ocf(&r->config)->agent, of(r)->path);
        else if (!program_find_helper(&r->world->setup, program, of(r)->path))
                of(r)->path[0] = '\0';
        if (!error && program && !(of(r)->storage = storage_new(&of(r)->p, of(r)->path)))
                error = -ENOMEM;
        if (!error && is_filesystem(&of(r)->p))
                of(r)->mounted = mounted_new(r);
        return error ? error
                     : ocf_advice_new(&r->world->setup, config_as_ocf(&r->config)->agent, on_advice, r,
                                      &of(r)->advice);
}

static void readiness(struct resource *r, const struct problem_sink *to)
{
        if (of(r)->storage)
                storage_readiness(of(r)->storage, to);
        else
                agent_readiness(of(r), to);
}

#define KIND(called)                                                                                         \
        {                                                                                                    \
                .name = (called), .size = sizeof(struct ocf), .init = init, .done = done, .start = start,    \
                .stop = stop, .look = look, .expired = expired, .ready = ready, .renew = renew,              \
                .check_now = program_check_now, .readiness = readiness, .can_reload = can_reload,            \
        }

const struct kind kind_ocf = KIND("ocf");
const struct kind kind_filesystem = KIND("filesystem");
const struct kind kind_nfs = KIND("nfs");
const struct kind kind_gluster = KIND("gluster");
