/* The resource type `ocf`, which runs an unmodified OCF resource agent (resource/agent/agent.h,
 * resource/engine/exec/program.h). Also implements `filesystem`, `nfs` and `gluster`, whose agents are
 * haven's own helpers. The instance of a promotable resource is a resource of this type too (promotable.c).
 *
 * Such a resource need not be a process; it can be a mounted file system or a rule in the kernel. Only the
 * agent can therefore say whether it is running, and an empty cgroup does not prove that it has stopped.
 * Processes that remain in the cgroup after a successful stop are killed. Many agents consider a server
 * stopped once its main process has exited, although other processes still hold its port.
 *
 * An action is complete when the agent exits, not when its output ends, because servers inherit the agent's
 * standard output and can keep it open. */
#include "resource/types/ocf/ocf.h"

#include "base/problem/types.h"
#include "base/text.h"
#include "resource/agent/agent.h"
#include "resource/engine/exec/executable_check.h"
#include "resource/engine/prerequisites.h"
#include "resource/types/filesystem/filesystem.h"
#include "resource/types/gluster/gluster.h"
#include "resource/types/nfs/nfs.h"
#include "resource/types/ocf/crm_tools.h"
#include "resource/types/ocf/final_stop.h"
#include "resource/types/ocf/ocf_metadata.h"
#include "resource/types/ocf/ocf_probe.h"
#include "resource/types/ocf/storage_health.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#define RELOAD_ACTION      "reload-agent"
#define FSCK_POLL_INTERVAL span_s(2) /* The interval at which the progress of fsck is read. */
/* An unmount that writes nothing for this long is considered stuck. */
#define UNMOUNT_STALL_TIMEOUT span_s(5)
/* The interval of an NFS server's health checks during its grace period, which the status shows. */
#define GRACE_POLL_INTERVAL span_s(1)

struct ocf_resource {
        struct program_resource p;
        /* The check, in a worker thread, that the agent's executable exists; NULL if none is in progress.
         * This check precedes each operation. */
        struct executable_check *executable_check;
        struct ocf_metadata *metadata;
        /* The callback of an operation that is waiting for the agent's metadata, which supplies its timeout;
         * NULL if none is waiting. */
        executable_check_fn *deferred;
        char **new_parameters;               /* The parameters that reload-agent is to apply, or NULL. */
        struct mount_monitor *mount_monitor; /* The mount monitor of a file system; may be NULL. */
        /* The health checks of a filesystem, nfs or gluster resource. NULL for the type `ocf`. */
        struct storage_health *storage;
        /* The action of ocf_run_action() and its callback, which is NULL for an aborted health check. */
        const char *adjustment;
        ocf_action_fn *on_adjusted;
        bool promoted;
        bool crashed_as_primary;
        bool found_failed;  /* The probe found the resource in a failed state. */
        bool degraded;      /* The resource is degraded, and this has been reported. */
        bool in_grace;      /* An NFS server has reported its grace period. */
        instant started_at; /* When the start began, or when fsck was last seen running. */
        /* The disk's count of written sectors at the last call of filesystem_has_new_writes(). */
        uint64_t sectors_written;
        char path[AGENT_PATH_SIZE];
        struct prerequisites *prerequisites;
        struct ocf_probe probe;
};

static struct ocf_resource *as_ocf_resource(struct resource *r)
{
        return (struct ocf_resource *)r;
}

static bool is_filesystem(const struct program_resource *p)
{
        return p->r.config.kind == RESOURCE_FILESYSTEM;
}

/* The resource types whose agent is one of haven's own programs. */
static const struct {
        const char *program;
        char **(*environment)(const struct program_resource *p, const struct agent_call *call);
} builtin_agents[RESOURCE_TYPE_COUNT] = {
        [RESOURCE_FILESYSTEM] = {"haven-mount", filesystem_build_environment},
        [RESOURCE_NFS] = {"haven-nfs", nfs_build_environment},
        [RESOURCE_GLUSTER] = {"haven-gluster", gluster_build_environment},
};

/* Completes `call`, which has the action and its times, and returns the agent's environment for it. */
static char **build_environment(const struct program_resource *p, struct agent_call *call,
                                const struct ocf_notification *notification)
{
        const struct engine_setup *setup = &p->r.context->setup;
        struct ocf_notification own = {.node = setup->self};

        call->resource = &p->r.config;
        call->node = setup->config->node[setup->self].name;
        call->tools_dir = crm_tools_directory_for_agent(&p->r);
        if (builtin_agents[p->r.config.kind].program)
                return builtin_agents[p->r.config.kind].environment(p, call);
        if (!p->r.config.ocf.promotable)
                return agent_build_environment(call);
        text_copy(own.action, sizeof(own.action), call->action);
        char **clone = ocf_notify_build_environment(&p->r, notification ? notification : &own);
        call->extra_env = clone;
        char **env = clone ? agent_build_environment(call) : nullptr;
        argv_free(clone);
        return env;
}

static void cancel_executable_check(struct ocf_resource *o)
{
        executable_check_cancel(o->executable_check);
        o->executable_check = nullptr;
        o->deferred = nullptr;
}

static enum program_action current_action(const struct resource *r)
{
        return r->state == RESOURCE_STARTING   ? PROGRAM_START
               : r->state == RESOURCE_STOPPING ? PROGRAM_STOP
                                               : PROGRAM_PROBE;
}

/* Checks that the agent's executable exists, and then calls `on_found`. The check runs in a worker thread,
 * because the disk that holds the agent might hang. If the operation's timeout must come from the agent's
 * metadata, which has not arrived yet, the check is deferred until on_metadata_ready() is called. */
static void start_executable_check(struct ocf_resource *o, executable_check_fn *on_found)
{
        ocf_probe_cancel(&o->probe);
        cancel_executable_check(o);
        if (ocf_metadata_is_pending(o->metadata, &o->p.r.config, current_action(&o->p.r))) {
                o->deferred = on_found;
                return;
        }
        int error = executable_check_start(o->p.r.context->setup.loop, o->path, on_found, o,
                                           &o->executable_check);
        /* The worker thread cannot check that the agent exists, so continue without the check. A missing
         * agent is then detected when it is run. */
        if (error)
                on_found(o, 0);
}

static void ocf_resource_destroy(struct resource *r)
{
        prerequisites_free(as_ocf_resource(r)->prerequisites);
        ocf_probe_destroy(&as_ocf_resource(r)->probe);
        cancel_executable_check(as_ocf_resource(r));
        program_destroy(r);
        ocf_metadata_free(as_ocf_resource(r)->metadata);
        argv_free(as_ocf_resource(r)->new_parameters);
        mount_monitor_free(as_ocf_resource(r)->mount_monitor);
        storage_health_free(as_ocf_resource(r)->storage);
}

static void ocf_resource_set_ready(struct resource *r, bool wanted, bool held)
{
        if (wanted)
                ocf_metadata_query(as_ocf_resource(r)->metadata);
}

/* ---- Interpreting results ---- */

/* pgsqlms returns this status only if no server process is left, and then refuses both to start and to stop. */
static bool is_crashed_primary(const struct program_resource *p, const struct action_result *result)
{
        return program_exit_code(result) == AGENT_FAILED_PROMOTED &&
               strcmp(config_as_ocf(&p->r.config)->agent, "heartbeat:pgsqlms") == 0;
}

static enum program_status status_from_monitor_result(const struct program_resource *p,
                                                      const struct action_result *result)
{
        if (result->status == -1 || result->timed_out || result->aborted)
                return PROGRAM_STATUS_UNKNOWN;
        switch (program_exit_code(result)) {
        case AGENT_SUCCESS:
        case AGENT_PROMOTED:
        case AGENT_DEGRADED:
        case AGENT_DEGRADED_PROMOTED: return PROGRAM_RUNNING;
        case AGENT_NOT_RUNNING: return PROGRAM_NOT_RUNNING;
        case AGENT_NOT_INSTALLED:
                return resource_was_seen_running(&p->r) ? PROGRAM_FAILED : PROGRAM_NOT_RUNNING;
        default: return is_crashed_primary(p, result) ? PROGRAM_NOT_RUNNING : PROGRAM_FAILED;
        }
}

/* The health check of a file system reads the disk, and so waits behind heavy writing. */
static bool is_disk_busy(struct program_resource *p)
{
        return is_filesystem(p) && filesystem_has_new_writes(p, &as_ocf_resource(&p->r)->sectors_written);
}

static bool is_permanent_failure(const struct program_resource *p, int status)
{
        return agent_exit_is_permanent_error(status);
}

static const char *describe_result(const struct program_resource *p, enum program_action action,
                                   const struct action_result *result, char text[static PROGRAM_TEXT_SIZE])
{
        /* If one of haven's own helpers has given a reason, omit its OCF exit status from the message,
         * because the status adds nothing. */
        bool explained =
                ((const struct ocf_resource *)p)->storage && strstr(result->output, "ocf-exit-reason:");

        return agent_describe_result(explained || result->timed_out || result->aborted ? -1 : result->status,
                                     result->output, result->text, text);
}

/* ---- Running the agent ---- */

static span action_timeout(const struct program_resource *p, enum program_action action)
{
        return ocf_metadata_action_timeout(((const struct ocf_resource *)p)->metadata, &p->r.config, action);
}

static span monitor_interval(const struct program_resource *p)
{
        const struct ocf_resource *o = (const struct ocf_resource *)p;

        if (o->in_grace)
                return GRACE_POLL_INTERVAL;
        return p->r.config.status_interval.us > 0 ? p->r.config.status_interval
                                                  : ocf_metadata_monitor_interval(o->metadata, o->promoted);
}

static int spawn_agent(struct ocf_resource *o, struct agent_call *call,
                       const struct ocf_notification *notification, const struct action_request *want)
{
        struct action_request request = *want;

        agent_create_temp_directory();
        request.argv = (char *[]){o->path, (char *)call->action, nullptr};
        request.env = build_environment(&o->p, call, notification);
        int error = request.env ? program_spawn_action(&o->p, &request) : -ENOMEM;
        argv_free((char **)request.env);
        return error;
}

static int run_agent(struct program_resource *p, enum program_action action, struct action_request *want)
{
        static const char *const verb[PROGRAM_ACTION_COUNT] = {
                [PROGRAM_START] = "start", [PROGRAM_STOP] = "stop", [PROGRAM_PROBE] = "monitor"};
        struct agent_call call = {.action = verb[action],
                                  .timeout = action_timeout(p, action),
                                  .interval =
                                          p->step == PROGRAM_MONITORING ? monitor_interval(p) : SPAN_ZERO};

        return spawn_agent((struct ocf_resource *)p, &call, nullptr, want);
}

/* Called when the agent's metadata has arrived, or has taken too long to wait for. Resumes an operation that
 * was waiting for the metadata. If a start or stop is already running with the default timeout, its timer is
 * reset to the timeout that the agent recommends. */
static void on_metadata_ready(void *user)
{
        struct ocf_resource *o = user;
        struct program_resource *p = &o->p;
        enum program_action action = current_action(&p->r);
        bool runs = (p->step == PROGRAM_STARTING && !p->start_timed_out) ||
                    (p->step == PROGRAM_STOPPING && !p->killed);

        if ((o->deferred || runs) && ocf_metadata_supplies_timeout(&p->r.config, action))
                resource_set_timeout(&p->r, action_timeout(p, action));
        if (o->deferred)
                start_executable_check(o, o->deferred);
}

/* ---- Starting ---- */

static void start_after_executable_check(void *user, int error)
{
        struct ocf_resource *o = user;
        struct resource *r = &o->p.r;

        o->executable_check = nullptr;
        if (error && builtin_agents[r->config.kind].program)
                resource_report(r, RESOURCE_EV_START_REFUSED, "%s is not installed",
                                builtin_agents[r->config.kind].program);
        else if (error)
                resource_report(r, RESOURCE_EV_START_REFUSED, "cannot run %s: %s%s", o->path,
                                strerror(-error),
                                error == -ENOENT
                                        ? "; check that the package resource-agents is installed on this node"
                                        : "");
        else if (!o->found_failed || program_run_action(&o->p, PROGRAM_PREPARING, PROGRAM_STOP) != 0)
                /* If the probe found the resource in a failed state, the condition above starts a stop action
                 * to clean up, and on_action_done() starts the resource afterward. In all other cases, start
                 * the resource now. */
                program_run_start(&o->p);
}

static void ocf_resource_start(struct resource *r)
{
        struct ocf_resource *o = as_ocf_resource(r);

        o->p.start_timed_out = o->degraded = o->promoted = false;
        ocf_reload_commit_parameters(r, &o->new_parameters);
        ocf_metadata_query_or_retry(o->metadata);
        o->started_at = instant_now();
        resource_set_timeout(r, is_filesystem(&o->p)
                                        ? span_min(action_timeout(&o->p, PROGRAM_START), FSCK_POLL_INTERVAL)
                                        : action_timeout(&o->p, PROGRAM_START));
        start_executable_check(o, start_after_executable_check);
}

static bool reports_grace_period(const struct program_resource *p, const struct action_result *result)
{
        return p->r.config.kind == RESOURCE_NFS && strstr(result->output, "haven-state:");
}

static void on_start_done(struct ocf_resource *o, const struct action_result *result)
{
        if (!agent_exit_is_permanent_error(result->status))
                resource_set_seen_running(&o->p.r, true);
        o->found_failed = false;
        if (is_filesystem(&o->p) && filesystem_report_needed_repair(&o->p, result))
                return;
        o->in_grace = reports_grace_period(&o->p, result);
        program_report_start_result(&o->p, result);
        if (is_filesystem(&o->p) || o->in_grace)
                filesystem_update_status_text(&o->p, result);
}

/* ---- Probing ---- */

static bool is_promoted_result(const struct action_result *result)
{
        return program_exit_code(result) == AGENT_PROMOTED ||
               program_exit_code(result) == AGENT_DEGRADED_PROMOTED;
}

static void on_check_passed(struct program_resource *p, const struct action_result *result)
{
        struct ocf_resource *o = (struct ocf_resource *)p;
        int code = program_exit_code(result);
        bool degraded = code == AGENT_DEGRADED || code == AGENT_DEGRADED_PROMOTED;
        char text[PROGRAM_TEXT_SIZE] = "";

        o->promoted = is_promoted_result(result);
        o->crashed_as_primary = false;
        if (o->storage)
                storage_health_record_check(o->storage, result);
        if (p->r.config.kind == RESOURCE_NFS) {
                o->in_grace = reports_grace_period(p, result);
                p->r.text[0] = '\0';
                filesystem_update_status_text(p, result);
                filesystem_log_helper_events(p, result);
        }
        if (!degraded && !o->degraded)
                return;
        if (degraded)
                describe_result(p, PROGRAM_PROBE, result, text);
        if (degraded && !o->degraded)
                resource_report(&p->r, RESOURCE_EV_INFO, "running, but degraded: %s", text);
        else if (!degraded)
                resource_report(&p->r, RESOURCE_EV_INFO, "no longer degraded");
        o->degraded = degraded;
        /* The reason can change while the resource stays degraded. */
        text_copy(p->r.text, sizeof(p->r.text), text);
}

/* Handles a probe that could not tell whether the resource is running or stopped. On the owner, the resource
 * counts as failed, so it is stopped before it is started again. On a standby node, the error might only mean
 * that the agent cannot work there. The state is then reported as unclear, and the group runs a stop to make
 * sure. */
static void handle_failed_probe(struct ocf_resource *o, const char *text)
{
        o->p.step = PROGRAM_IDLE;
        if (o->p.r.on_standby) {
                resource_report(&o->p.r, RESOURCE_EV_PROBE_FAILED, "%s", text);
                return;
        }
        o->found_failed = true;
        resource_set_seen_running(&o->p.r, true);
        resource_report(&o->p.r, RESOURCE_EV_FOUND_RUNNING, "%s", "");
        resource_report_phrase(&o->p.r, RESOURCE_EV_FAILED, "was found in a failed state: %s", text);
}

static void probe_after_executable_check(void *user, int error)
{
        struct ocf_resource *o = user;

        o->executable_check = nullptr;
        ocf_probe_start_timing(&o->probe);
        if (!error)
                error = program_run_action(&o->p, PROGRAM_PROBING, PROGRAM_PROBE);
        if (error)
                handle_failed_probe(o, strerror(-error));
}

static void ocf_resource_probe(struct resource *r)
{
        struct ocf_resource *o = as_ocf_resource(r);

        ocf_metadata_query(o->metadata);
        resource_set_timeout(r, action_timeout(&o->p, PROGRAM_PROBE));
        start_executable_check(o, probe_after_executable_check);
}

static void record_probe_result(struct program_resource *p, const struct action_result *result)
{
        struct ocf_resource *o = (struct ocf_resource *)p;

        o->crashed_as_primary = is_crashed_primary(p, result);
        ocf_probe_record_result(&o->probe, result);
}

static void on_probe_done(struct ocf_resource *o, const struct action_result *result)
{
        enum program_status answer = status_from_monitor_result(&o->p, result);
        char text[PROGRAM_TEXT_SIZE];

        record_probe_result(&o->p, result);
        if (answer == PROGRAM_NOT_RUNNING) {
                o->p.step = PROGRAM_IDLE;
                resource_set_seen_running(&o->p.r, false);
                resource_report(&o->p.r, RESOURCE_EV_FOUND_STOPPED, "%s",
                                describe_result(&o->p, PROGRAM_PROBE, result, text));
        } else if (answer == PROGRAM_RUNNING) {
                o->promoted = is_promoted_result(result);
                program_start_monitoring(&o->p);
                resource_report(&o->p.r, RESOURCE_EV_FOUND_RUNNING, "%s", "");
                on_check_passed(&o->p, result);
        } else {
                handle_failed_probe(o, describe_result(&o->p, PROGRAM_PROBE, result, text));
        }
}

/* ---- Other actions ---- */

static void finish_reload(struct program_resource *p, const char *error)
{
        if (error) {
                resource_report_phrase(
                        &p->r, RESOURCE_EV_FAILED,
                        "failed to apply its changed parameters (action " RELOAD_ACTION "): %s", error);
                return;
        }
        program_run_health_check_now(&p->r);
        resource_report(&p->r, RESOURCE_EV_INFO, "the changed parameters were applied without a restart");
}

static void on_adjustment_done(struct ocf_resource *o, const struct action_result *result)
{
        char text[PROGRAM_TEXT_SIZE];
        const char *error =
                action_succeeded(result) ? nullptr : describe_result(&o->p, PROGRAM_START, result, text);

        if (!error && text_list_contains("promote,demote", o->adjustment))
                o->promoted = strcmp(o->adjustment, "promote") == 0;
        o->p.step = PROGRAM_IDLE;
        if (o->p.r.state == RESOURCE_STARTED)
                program_start_monitoring(&o->p);
        if (strcmp(o->adjustment, RELOAD_ACTION) == 0)
                finish_reload(&o->p, error);
        else if (o->on_adjusted)
                o->on_adjusted(o->p.r.user, error);
}

void ocf_run_action(struct resource *r, const char *action, span timeout,
                    const struct ocf_notification *notification, ocf_action_fn *on_done)
{
        struct ocf_resource *o = as_ocf_resource(r);
        struct action_request want = {.cgroup = o->p.cgroup, .timeout = timeout};

        assert(!ocf_is_busy(r));
        o->adjustment = action;
        o->on_adjusted = on_done;
        o->p.step = PROGRAM_ADJUSTING;
        /* A health check that the exit of the last process has triggered follows this action. */
        o->p.recheck_now |= o->p.unscheduled_check;
        if (o->p.cgroup[0])
                (void)resource_cgroup_create(o->p.cgroup);
        int error = spawn_agent(o, &(struct agent_call){.action = action, .timeout = timeout}, notification,
                                &want);
        if (error)
                on_adjustment_done(
                        o, &(struct action_result){.status = -1, .output = "", .text = strerror(-error)});
}

void ocf_abort_action(struct resource *r)
{
        struct ocf_resource *o = as_ocf_resource(r);

        if (o->p.step == PROGRAM_MONITORING) {
                o->p.step = PROGRAM_ADJUSTING;
                o->adjustment = "monitor";
                o->on_adjusted = nullptr;
        }
        if (o->p.step == PROGRAM_ADJUSTING || o->p.step == PROGRAM_STARTING)
                action_terminate(o->p.action);
}

bool ocf_is_busy(const struct resource *r)
{
        return ((const struct ocf_resource *)r)->p.action || r->state == RESOURCE_STARTING ||
               r->state == RESOURCE_STOPPING || r->state == RESOURCE_PROBING;
}

bool ocf_is_promoted(const struct resource *r)
{
        return ((const struct ocf_resource *)r)->promoted;
}

bool ocf_has_crashed_as_primary(const struct resource *r)
{
        return ((const struct ocf_resource *)r)->crashed_as_primary;
}

void ocf_set_unresponsive(struct resource *r, bool unresponsive)
{
        as_ocf_resource(r)->p.is_unresponsive = unresponsive;
}

void ocf_kill_if_unresponsive(struct resource *r)
{
        struct program_resource *p = &as_ocf_resource(r)->p;

        if (p->is_unresponsive && liveness_cgroup_is_populated(p->cgroup)) {
                resource_cgroup_kill(p->cgroup);
                resource_report_kill(r, nullptr, "the server does not answer");
        }
        p->is_unresponsive = false;
}

bool ocf_has_no_processes(const struct resource *r)
{
        const char *cgroup = ((const struct ocf_resource *)r)->p.cgroup;

        return cgroup[0] && !resource_cgroup_has_members(cgroup);
}

span ocf_action_timeout(const struct resource *r, enum program_action action)
{
        return action_timeout((const struct program_resource *)r, action);
}

/* ---- Stopping ---- */

void ocf_stop_detached(struct resource *r)
{
        struct ocf_resource *o = as_ocf_resource(r);
        struct agent_call call = {.action = "stop", .timeout = action_timeout(&o->p, PROGRAM_STOP)};
        struct action_request want = {.argv = (char *[]){o->path, "stop", nullptr},
                                      .env = build_environment(&o->p, &call, nullptr),
                                      .cgroup = o->p.cgroup,
                                      .timeout = call.timeout};

        if (o->p.action)
                action_kill(o->p.action);
        resource_set_seen_running(r, false);
        if (o->p.cgroup[0] && resource_cgroup_create(o->p.cgroup) != 0)
                want.cgroup = "";
        if (want.env)
                final_stop_begin(r->context, &want, r->config.name);
        argv_free((char **)want.env);
}

static void on_stopped(struct program_resource *p)
{
        struct ocf_resource *o = (struct ocf_resource *)p;

        o->found_failed = o->degraded = o->promoted = false;
        ocf_reload_commit_parameters(&p->r, &o->new_parameters);
}

static void stop_after_executable_check(void *user, int error)
{
        struct ocf_resource *o = user;
        struct program_resource *p = &o->p;
        bool seen = resource_was_seen_running(&p->r);
        char text[PROGRAM_TEXT_SIZE];

        o->executable_check = nullptr;
        if (error == -ENOENT && !seen && !liveness_cgroup_is_populated(p->cgroup)) {
                program_report_stopped(p, "the agent is not installed");
                return;
        }
        if (error) {
                text_format(
                        text, sizeof(text),
                        "cannot run its agent %s: %s; reinstall the agent, because only the agent can stop the resource",
                        o->path, strerror(-error));
                program_report_stop_failed(p, text);
        } else if (seen || is_filesystem(p)) {
                /* Always stop a file system, because its device can be busy even without a visible mount. */
                program_run_stop(p);
        } else {
                program_probe_during_stop(p);
        }
}

static void begin_stop(struct program_resource *p)
{
        start_executable_check((struct ocf_resource *)p, stop_after_executable_check);
}

static void ocf_resource_stop(struct resource *r)
{
        struct ocf_resource *o = as_ocf_resource(r);

        cancel_executable_check(o);
        ocf_metadata_query(o->metadata);
        if (o->p.action && (o->p.step == PROGRAM_STARTING || o->p.step == PROGRAM_PREPARING))
                resource_set_seen_running(r, true);
        if (is_filesystem(&o->p))
                (void)filesystem_has_new_writes(&o->p, &o->sectors_written);
        resource_set_timeout(r, action_timeout(&o->p, PROGRAM_STOP));
        program_stop(r);
}

/* Returns true if a failed stop can be treated as successful because the resource cannot have been running.
 * That is the case if the resource was never seen running, and the agent has rejected both the probe and the
 * stop because its software is not installed or configured on this node. */
static bool has_never_run(const struct ocf_resource *o, const struct action_result *stop_result)
{
        int code = program_exit_code(stop_result);

        return o->p.unusable && !resource_was_seen_running(&o->p.r) &&
               agent_exit_is_permanent_error(stop_result->status) && code != AGENT_NOT_IMPLEMENTED &&
               code != AGENT_NOT_PERMITTED;
}

static void on_stop_done(struct ocf_resource *o, const struct action_result *result)
{
        char text[PROGRAM_TEXT_SIZE];

        if (action_succeeded(result)) {
                program_wait_for_empty_cgroup(&o->p);
                return;
        }
        resource_report(&o->p.r, RESOURCE_EV_INFO, "stop action failed: %s",
                        describe_result(&o->p, PROGRAM_STOP, result, text));
        if (has_never_run(o, result))
                program_wait_for_empty_cgroup(&o->p);
        else
                program_probe_during_stop(&o->p);
}

static void on_action_done(struct program_resource *p, enum program_step step,
                           const struct action_result *result)
{
        struct ocf_resource *o = (struct ocf_resource *)p;

        if (builtin_agents[p->r.config.kind].program)
                filesystem_log_helper_events(p, result);
        if (step == PROGRAM_PREPARING && !p->start_timed_out)
                program_run_start(p);
        else if (step == PROGRAM_PREPARING || step == PROGRAM_STARTING)
                on_start_done(o, result);
        else if (step == PROGRAM_PROBING)
                on_probe_done(o, result);
        else if (step == PROGRAM_ADJUSTING)
                on_adjustment_done(o, result);
        else
                on_stop_done(o, result);
}

static bool ocf_resource_on_timeout(struct resource *r)
{
        struct program_resource *p = &as_ocf_resource(r)->p;

        if (r->state == RESOURCE_PROBING)
                cancel_executable_check(as_ocf_resource(r));
        /* The stop has timed out while still checking that the agent exists, so the stop action never ran.
         * Abandon the check. */
        if (r->state == RESOURCE_STOPPING && !p->killed && as_ocf_resource(r)->executable_check) {
                cancel_executable_check(as_ocf_resource(r));
                return program_on_timeout(r);
        }
        if (r->state == RESOURCE_STOPPING && !p->killed && is_disk_busy(p)) {
                text_copy(r->text, sizeof(r->text), "writing cached data to the disk");
                resource_set_timeout(r, UNMOUNT_STALL_TIMEOUT);
                return true;
        }
        if (r->state != RESOURCE_STARTING || !is_filesystem(p))
                return program_on_timeout(r);
        if (filesystem_is_fsck_running(p))
                as_ocf_resource(r)->started_at = instant_now();
        span left = span_between(
                instant_now(), instant_add(as_ocf_resource(r)->started_at, action_timeout(p, PROGRAM_START)));
        if (left.us <= 0)
                return program_on_timeout(r);
        resource_set_timeout(r, span_min(left, FSCK_POLL_INTERVAL));
        return true;
}

/* ---- Changed settings ---- */

static bool ocf_resource_can_reload(const struct resource *r, const struct config_resource *config)
{
        return ocf_reload_is_possible(r, ((const struct ocf_resource *)r)->metadata, config);
}

static bool reload_pending_parameters(struct program_resource *p)
{
        struct ocf_resource *o = (struct ocf_resource *)p;

        if (!o->new_parameters)
                return false;
        ocf_reload_commit_parameters(&p->r, &o->new_parameters);
        ocf_run_action(&p->r, RELOAD_ACTION, action_timeout(p, PROGRAM_START), nullptr, nullptr);
        return true;
}

/* A new key for an encrypted disk takes effect the next time the disk is opened. */
static int update_luks_key_settings(struct resource *r, const struct config_resource *config)
{
        char **key_command = resource_strv_copy(config->filesystem.key_command);

        if (!key_command)
                return -ENOMEM;
        argv_free(r->config.filesystem.key_command);
        r->config.filesystem.key_command = key_command;
        memcpy(r->config.filesystem.key, config->filesystem.key, sizeof(config->filesystem.key));
        return 0;
}

static int ocf_resource_reconfigure(struct resource *r, const struct config_resource *config)
{
        if (config->kind == RESOURCE_NFS)
                return nfs_update_exports(r, config);
        if (config->kind != RESOURCE_OCF)
                return config->kind == RESOURCE_FILESYSTEM ? update_luks_key_settings(r, config) : 0;
        int error = ocf_reload_stage_parameters(r, config, &as_ocf_resource(r)->new_parameters);
        if (as_ocf_resource(r)->new_parameters)
                program_run_health_check_now(r);
        return error;
}

bool ocf_report_agent_problems(struct resource *r, const struct problem_sink *to)
{
        struct ocf_resource *o = as_ocf_resource(r);

        if (o->degraded && r->state == RESOURCE_STARTED)
                problem_raise(to, &problem_resource_degraded, "the resource is running, but degraded: %s",
                              r->text);
        return prerequisites_check(&o->prerequisites, r,
                                   &(struct prerequisite){PREREQUISITE_PROGRAM, o->path}, 1, to) != nullptr;
}

static const struct program_ops ocf_program_ops = {
        .stop_tries = 3,
        .run_action = run_agent,
        .timeout = action_timeout,
        .interval = monitor_interval,
        .evaluate_status = status_from_monitor_result,
        .is_busy = is_disk_busy,
        .is_permanent_failure = is_permanent_failure,
        .describe_result = describe_result,
        .on_action_done = on_action_done,
        .begin_stop = begin_stop,
        .on_check_passed = on_check_passed,
        .on_stop_probe_done = record_probe_result,
        .reload = reload_pending_parameters,
        .on_stopped = on_stopped,
};

static int ocf_resource_init(struct resource *r)
{
        struct ocf_resource *o = as_ocf_resource(r);
        int error = program_init(&o->p, &ocf_program_ops);
        const char *program = builtin_agents[r->config.kind].program;

        o->probe = (struct ocf_probe){.program = &o->p, .agent = o->path};
        if (!program)
                agent_path(config_as_ocf(&r->config)->agent, o->path);
        else if (!program_find_helper(&r->context->setup, program, o->path))
                o->path[0] = '\0';
        if (!error && program && !(o->storage = storage_health_new(&o->p, o->path)))
                error = -ENOMEM;
        if (!error && is_filesystem(&o->p))
                o->mount_monitor = mount_monitor_new(r);
        return error ? error
                     : ocf_metadata_new(&r->context->setup, config_as_ocf(&r->config)->agent,
                                        on_metadata_ready, r, &o->metadata);
}

static void ocf_resource_report_problems(struct resource *r, const struct problem_sink *to)
{
        if (as_ocf_resource(r)->storage)
                storage_health_report_problems(as_ocf_resource(r)->storage, to);
        else if (!ocf_report_agent_problems(r, to) &&
                 prerequisites_are_met(as_ocf_resource(r)->prerequisites))
                ocf_probe_check_readiness(&as_ocf_resource(r)->probe, to);
}

#define OCF_RESOURCE_OPS(called, processes)                                                                  \
        {                                                                                                    \
                .name = (called),                                                                            \
                .size = sizeof(struct ocf_resource),                                                         \
                .init = ocf_resource_init,                                                                   \
                .destroy = ocf_resource_destroy,                                                             \
                .start = ocf_resource_start,                                                                 \
                .stop = ocf_resource_stop,                                                                   \
                .probe = ocf_resource_probe,                                                                 \
                .on_timeout = ocf_resource_on_timeout,                                                       \
                .set_ready = ocf_resource_set_ready,                                                         \
                .reconfigure = ocf_resource_reconfigure,                                                     \
                .check_now = program_run_health_check_now,                                                   \
                .report_problems = ocf_resource_report_problems,                                             \
                .can_reload = ocf_resource_can_reload,                                                       \
                .get_processes = (processes),                                                                \
        }

const struct resource_ops resource_ops_ocf = OCF_RESOURCE_OPS("ocf", program_get_processes);
const struct resource_ops resource_ops_filesystem = OCF_RESOURCE_OPS("filesystem", nullptr);
const struct resource_ops resource_ops_nfs = OCF_RESOURCE_OPS("nfs", nullptr);
const struct resource_ops resource_ops_gluster = OCF_RESOURCE_OPS("gluster", nullptr);
