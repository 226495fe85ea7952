/* The resource type `ocf` with `promotable = yes`. An instance runs on every node of the group, and the agent
 * promotes the instance on the owner.
 *
 * The resource is `started` where it is promoted. On other nodes it is `stopped`, although an unpromoted
 * instance is running. step_state_machine() moves the local instance toward its desired role, and all instances are
 * notified before and after each action (resource/types/ocf/ocf_notify.h). A node whose agent has set no promotion score is
 * ineligible for the group. */
#include "base/problem/problem.h"
#include "base/text.h"
#include "resource/agent/agent.h"
#include "resource/engine/exec/action.h"
#include "resource/engine/exec/cgroup.h"
#include "resource/engine/prerequisites.h"
#include "resource/types/ocf/crm_tools.h"
#include "resource/types/ocf/final_stop.h"
#include "resource/types/ocf/ocf_metadata.h"
#include "resource/types/ocf/ocf_notify.h"
#include "resource/types/ocf/promotion_score.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define TICK_INTERVAL       span_ms(200)
#define SCORE_POLL_INTERVAL span_s(2) /* The health check interval while waiting for a promotion score. */
/* After a failed start on a standby node, the next attempt is delayed by this time multiplied by the number
 * of failures so far. */
#define START_RETRY_DELAY    span_s(10)
#define RETRY_FACTOR_MAX     30
#define STOP_ATTEMPTS_MAX    3
#define POST_KILL_PROBES_MAX 10
#define KILL_TIMEOUT         span_s(10) /* The time for killed processes to disappear. */

enum instance_role { ROLE_UNKNOWN, ROLE_STOPPED, ROLE_UNPROMOTED, ROLE_PROMOTED, ROLE_FAILED };

enum ocf_action {
        OCF_ACTION_NONE,
        OCF_ACTION_PROBE,
        OCF_ACTION_START,
        OCF_ACTION_PROMOTE,
        OCF_ACTION_DEMOTE,
        OCF_ACTION_STOP,
        OCF_ACTION_MONITOR,
        OCF_ACTION_NOTIFY
};
static const char *const action_names[] = {
        [OCF_ACTION_PROBE] = "monitor", [OCF_ACTION_START] = "start", [OCF_ACTION_PROMOTE] = "promote",
        [OCF_ACTION_DEMOTE] = "demote", [OCF_ACTION_STOP] = "stop",   [OCF_ACTION_MONITOR] = "monitor",
        [OCF_ACTION_NOTIFY] = "notify"};

struct promotable_resource {
        struct resource r;
        struct ocf_metadata *metadata;
        struct prerequisites *prerequisites;
        struct loop_timer *tick;
        struct action *action;
        enum ocf_action running_action; /* The running action. */
        struct ocf_operation operation;
        enum ocf_action
                announced_action; /* The action about which the instances are being notified through `operation`. */
        struct ocf_notification notification; /* The notification that the agent is being given. */
        enum instance_role role;
        bool managed; /* True once this node manages a local instance. step_state_machine() does nothing until then. */
        bool should_run; /* An instance is to run here, promoted or not. */
        bool killed;
        int stop_attempts, inconclusive_count, failures;
        instant monitor_due, retry_due;
        char failure_reason[RESOURCE_TEXT_SIZE]; /* The reason for the last failure. */
        char path[AGENT_PATH_SIZE];
        char cgroup[CGROUP_PATH_SIZE];
};

static struct promotable_resource *as_promotable_resource(struct resource *r)
{
        return (struct promotable_resource *)r;
}

static void schedule_step(struct promotable_resource *p)
{
        loop_timer_set(p->tick, SPAN_ZERO);
}

static const char *local_node_name(const struct promotable_resource *p)
{
        return p->r.context->setup.config->node[p->r.context->setup.self].name;
}

/* --- Running the agent --- */

static enum program_action timeout_class(enum ocf_action verb)
{
        bool up = verb == OCF_ACTION_START || verb == OCF_ACTION_PROMOTE || verb == OCF_ACTION_NOTIFY;

        return up                                                     ? PROGRAM_START
               : verb == OCF_ACTION_STOP || verb == OCF_ACTION_DEMOTE ? PROGRAM_STOP
                                                                      : PROGRAM_PROBE;
}

static span action_timeout(const struct promotable_resource *p, enum ocf_action verb)
{
        return ocf_metadata_action_timeout(p->metadata, &p->r.config, timeout_class(verb));
}

static span monitor_interval(const struct promotable_resource *p)
{
        bool waits = p->role == ROLE_UNPROMOTED && p->r.state == RESOURCE_STARTING;

        if (waits)
                return SCORE_POLL_INTERVAL;
        return p->r.config.status_interval.us > 0 ? p->r.config.status_interval
                                                  : ocf_metadata_monitor_interval(p->metadata);
}

static char **build_environment(const struct promotable_resource *p, enum ocf_action verb)
{
        struct ocf_notification own = {.node = p->r.context->setup.self};
        struct agent_call call = {.resource = &p->r.config,
                                  .action = action_names[verb],
                                  .timeout = action_timeout(p, verb),
                                  .interval = verb == OCF_ACTION_MONITOR ? monitor_interval(p) : SPAN_ZERO,
                                  .node = local_node_name(p),
                                  .tools_dir = crm_tools_directory(p->r.context->crm_tools)};

        text_copy(own.action, sizeof(own.action), action_names[verb]);
        char **more =
                ocf_notify_build_environment(&p->r, verb == OCF_ACTION_NOTIFY ? &p->notification : &own);
        call.extra_env = more;
        char **env = more ? agent_build_environment(&call) : NULL;
        resource_strv_free(more);
        return env;
}

static void on_action_done(void *user, const struct action_result *result);

static void run_agent(struct promotable_resource *p, enum ocf_action verb)
{
        struct action_request want = {.argv = (char *[]){p->path, (char *)action_names[verb], NULL},
                                      .env = build_environment(p, verb),
                                      .cgroup = p->cgroup,
                                      .timeout = action_timeout(p, verb)};
        int error = -ENOMEM;

        agent_create_temp_directory();
        if (verb == OCF_ACTION_START && liveness_cgroup_is_populated(p->cgroup))
                /* Kill any processes that are left over from an earlier instance. */
                resource_cgroup_kill(p->cgroup);
        if (p->cgroup[0] && resource_cgroup_create(p->cgroup) != 0)
                p->cgroup[0] = '\0';
        p->running_action = verb;
        if (want.env)
                error = action_run(p->r.context->setup.loop, &want, on_action_done, p, &p->action);
        resource_strv_free((char **)want.env);
        if (!error)
                return;
        text_format(p->failure_reason, sizeof(p->failure_reason), "cannot run %s: %s", p->path,
                    strerror(-error));
        loop_timer_set(p->tick, SCORE_POLL_INTERVAL);
}

/* --- Results of actions --- */

static void set_role(struct promotable_resource *p, enum instance_role role)
{
        p->role = role;
        if (role != ROLE_FAILED && role != ROLE_UNKNOWN)
                resource_set_seen_running(&p->r, role != ROLE_STOPPED);
        crm_tools_set_role(p->r.context, p->r.config.name,
                           role == ROLE_PROMOTED     ? 'p'
                           : role == ROLE_UNPROMOTED ? 'u'
                                                     : '-');
}

static enum instance_role role_from_result(const struct action_result *result)
{
        if (result->status == -1 || result->timed_out || result->aborted || !WIFEXITED(result->status))
                return ROLE_UNKNOWN;
        switch (WEXITSTATUS(result->status)) {
        case AGENT_SUCCESS:
        case AGENT_DEGRADED: return ROLE_UNPROMOTED;
        case AGENT_PROMOTED:
        case AGENT_DEGRADED_PROMOTED: return ROLE_PROMOTED;
        case AGENT_NOT_RUNNING: return ROLE_STOPPED;
        default: return ROLE_FAILED;
        }
}

static void save_failure_reason(struct promotable_resource *p, const struct action_result *result)
{
        char text[AGENT_TEXT_SIZE];

        agent_describe_result(result->timed_out || result->aborted ? -1 : result->status, result->output,
                              result->text, text);
        text_format(p->failure_reason, sizeof(p->failure_reason), "%s: %s", action_names[p->running_action],
                    text);
}

/* Sets the role from the result of a probe. If the agent reports that its software is not installed or
 * configured, the instance counts as stopped, because the agent cannot have started anything. This does not
 * apply if the instance has been seen running. */
static void on_probe_done(struct promotable_resource *p, const struct action_result *result)
{
        enum instance_role role = role_from_result(result);
        bool absent = role == ROLE_FAILED && agent_exit_is_permanent_error(result->status) &&
                      !resource_was_seen_running(&p->r) &&
                      program_exit_code(result) != AGENT_NOT_IMPLEMENTED &&
                      program_exit_code(result) != AGENT_NOT_PERMITTED;

        save_failure_reason(p, result);
        /* After a kill, leave the role unknown so that the probe is repeated. A killed process that has not
         * been reaped yet still looks alive to an agent that tests it with `kill -0`. */
        if (p->killed && role != ROLE_STOPPED && role != ROLE_UNPROMOTED && !absent &&
            ++p->stop_attempts < POST_KILL_PROBES_MAX)
                return;
        p->stop_attempts = 0;
        set_role(p, absent ? ROLE_STOPPED : role == ROLE_UNKNOWN ? ROLE_FAILED : role);
}

static void on_start_done(struct promotable_resource *p, const struct action_result *result)
{
        bool waited_for = p->r.state == RESOURCE_STARTING;

        if (action_succeeded(result)) {
                p->failures = 0;
                set_role(p, ROLE_UNPROMOTED);
                return;
        }
        save_failure_reason(p, result);
        p->failures += p->failures < RETRY_FACTOR_MAX;
        p->retry_due = instant_add(instant_now(), span_multiply(START_RETRY_DELAY, p->failures));
        set_role(p, ROLE_FAILED);
        if (waited_for)
                resource_report(&p->r,
                                agent_exit_is_permanent_error(result->status) ? RESOURCE_EV_START_REFUSED
                                                                              : RESOURCE_EV_START_FAILED,
                                "%s", p->failure_reason);
        else if (!result->aborted)
                resource_report(&p->r, RESOURCE_EV_INFO,
                                "the local instance failed to start and will be retried: %s",
                                p->failure_reason);
}

static void on_promote_done(struct promotable_resource *p, const struct action_result *result)
{
        set_role(p, action_succeeded(result) ? ROLE_PROMOTED : ROLE_FAILED);
        if (p->role == ROLE_PROMOTED)
                return;
        save_failure_reason(p, result);
        if (p->r.state == RESOURCE_STARTING)
                resource_report(&p->r, RESOURCE_EV_START_FAILED, "%s", p->failure_reason);
}

static void on_stop_done(struct promotable_resource *p, const struct action_result *result)
{
        if (action_succeeded(result)) {
                p->stop_attempts = 0;
                set_role(p, ROLE_STOPPED);
                return;
        }
        save_failure_reason(p, result);
        set_role(p, ROLE_FAILED);
        if (++p->stop_attempts < STOP_ATTEMPTS_MAX)
                return;
        p->stop_attempts = 0;
        p->killed = true;
        resource_cgroup_kill(p->cgroup);
        p->role = ROLE_UNKNOWN; /* A probe decides whether the kill has worked. */
}

/* Returns true for a replica in maintenance, which is monitored but not started, stopped or demoted. */
static bool is_replica_in_maintenance(const struct promotable_resource *p)
{
        return p->r.maintenance && (p->r.state == RESOURCE_STOPPED || p->r.state == RESOURCE_UNKNOWN);
}

static void on_monitor_done(struct promotable_resource *p, const struct action_result *result)
{
        enum instance_role role = role_from_result(result), was = p->role;

        if (result->aborted)
                return;
        p->inconclusive_count = role == ROLE_UNKNOWN ? p->inconclusive_count + 1 : 0;
        if (role == was || p->inconclusive_count == 1)
                return;
        save_failure_reason(p, result);
        set_role(p, role == ROLE_UNKNOWN ? ROLE_FAILED : role);
        if (p->r.state == RESOURCE_STARTED)
                resource_report(&p->r, RESOURCE_EV_FAILED, "%s%s",
                                role == ROLE_UNPROMOTED ? "" : "failed its health check: ",
                                role == ROLE_UNPROMOTED ? "was demoted outside of haven" : p->failure_reason);
        else
                resource_report(&p->r, RESOURCE_EV_INFO,
                                "the local instance is not in the expected state (%s); %s", p->failure_reason,
                                is_replica_in_maintenance(p) ? "not recovering it during maintenance"
                                                             : "recovering it");
}

/* --- Reaching the desired role --- */

static enum instance_role desired_role(const struct promotable_resource *p)
{
        switch (p->r.state) {
        case RESOURCE_STARTING:
        case RESOURCE_STARTED: return ROLE_PROMOTED;
        case RESOURCE_STOPPING:
        case RESOURCE_STOPPED:
        case RESOURCE_UNKNOWN: return p->should_run ? ROLE_UNPROMOTED : ROLE_STOPPED;
        case RESOURCE_PROBING:
        case RESOURCE_FAILED:
        case RESOURCE_STOP_FAILED: return ROLE_UNKNOWN; /* The group's next command decides. */
        }
        return ROLE_UNKNOWN;
}

static enum ocf_action choose_next_action(const struct promotable_resource *p)
{
        enum instance_role to = desired_role(p);
        bool rests = to != ROLE_PROMOTED && !instant_reached(instant_now(), p->retry_due);

        if (p->role == ROLE_UNKNOWN)
                return OCF_ACTION_PROBE;
        if (to == ROLE_UNKNOWN || is_replica_in_maintenance(p))
                return OCF_ACTION_NONE;
        switch (p->role) {
        case ROLE_STOPPED: return to == ROLE_STOPPED || rests ? OCF_ACTION_NONE : OCF_ACTION_START;
        case ROLE_UNPROMOTED:
                if (to == ROLE_STOPPED)
                        return OCF_ACTION_STOP;
                return to == ROLE_PROMOTED && !promotion_blocked_reason(&p->r) ? OCF_ACTION_PROMOTE
                                                                               : OCF_ACTION_NONE;
        case ROLE_PROMOTED: return to == ROLE_PROMOTED ? OCF_ACTION_NONE : OCF_ACTION_DEMOTE;
        case ROLE_FAILED: return OCF_ACTION_STOP;
        case ROLE_UNKNOWN: break;
        }
        return OCF_ACTION_PROBE;
}

/* Reports the result to the group once the desired role is reached. The caller must not use `p` afterward,
 * because the group can free a stopped resource. */
static void report_operation_result(struct promotable_resource *p)
{
        struct resource *r = &p->r;

        if (r->state == RESOURCE_STARTING && p->role == ROLE_PROMOTED) {
                resource_report(r, RESOURCE_EV_STARTED, "%s", "");
        } else if (r->state == RESOURCE_PROBING && p->role == ROLE_FAILED) {
                resource_report(r, RESOURCE_EV_PROBE_FAILED, "%s", p->failure_reason);
        } else if (r->state == RESOURCE_PROBING && p->role != ROLE_UNKNOWN) {
                resource_report(r, p->role == ROLE_PROMOTED ? RESOURCE_EV_PRESENT : RESOURCE_EV_ABSENT, "%s",
                                p->role == ROLE_PROMOTED ? "" : "is not promoted on this node");
        } else if (r->state == RESOURCE_STOPPING && p->killed &&
                   (p->role == ROLE_PROMOTED || p->role == ROLE_FAILED)) {
                p->killed = false;
                resource_report(r, RESOURCE_EV_STOP_FAILED, "%s", p->failure_reason);
        } else if (r->state == RESOURCE_STOPPING && (p->role == ROLE_STOPPED || p->role == ROLE_UNPROMOTED)) {
                bool killed = p->killed;
                p->killed = false;
                resource_report(r, RESOURCE_EV_STOPPED, "%s",
                                killed ? "had to be killed, because it did not stop normally" : "");
        }
}

static void report_eligibility(struct promotable_resource *p)
{
        bool known = p->role == ROLE_UNPROMOTED || (p->role != ROLE_PROMOTED && p->failures > 0);
        const char *why = !p->should_run || !known     ? NULL
                          : p->role == ROLE_UNPROMOTED ? promotion_blocked_reason(&p->r)
                                                       : p->failure_reason;

        if (why)
                resource_report(&p->r, RESOURCE_EV_INELIGIBLE, "cannot be promoted: %s", why);
        else if (p->role == ROLE_PROMOTED || p->role == ROLE_UNPROMOTED || !p->should_run)
                resource_report(&p->r, RESOURCE_EV_ELIGIBLE, "can be promoted");
}

static void begin_action(struct promotable_resource *p, enum ocf_action verb)
{
        if (verb == OCF_ACTION_PROBE) {
                run_agent(p, verb);
                return;
        }
        p->announced_action = verb;
        ocf_notify_send_pre(&p->r, &p->operation, action_names[verb]);
        schedule_step(p);
}

/* Returns true if the group is waiting for a report from report_operation_result(). */
static bool is_result_pending(const struct promotable_resource *p)
{
        return p->r.state == RESOURCE_STOPPING || p->r.state == RESOURCE_PROBING ||
               (p->r.state == RESOURCE_STARTING && p->role == ROLE_PROMOTED);
}

static void step_state_machine(void *user)
{
        struct promotable_resource *p = user;
        bool runs = p->role == ROLE_UNPROMOTED || p->role == ROLE_PROMOTED;

        if (p->action || !p->managed)
                return;
        loop_timer_set(p->tick, TICK_INTERVAL);
        if (final_stop_is_running(p->r.context, p->r.config.name))
                return; /* The instance of the previous configuration is still stopping. */
        if (runs && ocf_notify_find_pending(&p->r, &p->notification)) {
                run_agent(p, OCF_ACTION_NOTIFY);
                return;
        }
        if (p->operation.action) {
                if (!ocf_notify_is_acknowledged(&p->r, &p->operation))
                        return;
                if (!p->operation.is_post) {
                        run_agent(p, p->announced_action);
                        return;
                }
                ocf_notify_end(&p->r, &p->operation);
        }
        enum ocf_action verb = choose_next_action(p);
        if (verb != OCF_ACTION_NONE) {
                if (!ocf_metadata_is_pending(p->metadata, &p->r.config, timeout_class(verb)))
                        begin_action(p, verb);
                return;
        }
        if (runs && !is_result_pending(p) && instant_reached(instant_now(), p->monitor_due)) {
                run_agent(p, OCF_ACTION_MONITOR);
                return;
        }
        if (p->role == ROLE_STOPPED && desired_role(p) == ROLE_STOPPED)
                loop_timer_cancel(p->tick); /* No polling is needed until the next command. */
        report_eligibility(p);
        report_operation_result(p);
}

static void on_action_done(void *user, const struct action_result *result)
{
        struct promotable_resource *p = user;
        enum ocf_action verb = p->running_action;

        p->action = NULL;
        p->monitor_due = instant_add(instant_now(), monitor_interval(p));
        if (p->operation.action && verb != OCF_ACTION_NOTIFY)
                ocf_notify_send_post(&p->r, &p->operation);
        schedule_step(p);
        switch (verb) {
        case OCF_ACTION_PROBE: on_probe_done(p, result); break;
        case OCF_ACTION_START: on_start_done(p, result); break;
        case OCF_ACTION_PROMOTE: on_promote_done(p, result); break;
        case OCF_ACTION_DEMOTE: /* If the demotion fails, choose_next_action() stops the instance, which also demotes it. */
                if (!action_succeeded(result))
                        save_failure_reason(p, result);
                set_role(p, action_succeeded(result) ? ROLE_UNPROMOTED : ROLE_FAILED);
                break;
        case OCF_ACTION_STOP: on_stop_done(p, result); break;
        case OCF_ACTION_MONITOR: on_monitor_done(p, result); break;
        case OCF_ACTION_NOTIFY:
                ocf_notify_acknowledge(&p->r, &p->notification);
                return; /* The exit status is ignored. */
        case OCF_ACTION_NONE: break;
        }
        report_operation_result(p);
}

/* --- Resource operations --- */

/* Prepares for a stop by aborting the action or notification in progress. A running stop or demote action is
 * left to finish, because it already serves that purpose. */
static void prepare_for_stop(struct promotable_resource *p)
{
        bool down = p->running_action == OCF_ACTION_STOP || p->running_action == OCF_ACTION_DEMOTE;

        p->managed = true;
        p->killed = false;
        p->retry_due = (instant){0};
        if (p->action && !down)
                action_terminate(p->action);
        else if (p->operation.action && !p->operation.is_post && !p->action)
                ocf_notify_end(&p->r, &p->operation);
        schedule_step(p);
}

static void set_deadline(struct promotable_resource *p)
{
        if (p->r.state == RESOURCE_STARTING)
                /* The deadline must cover the promotion as well as the start. */
                resource_set_timeout(&p->r, span_multiply(action_timeout(p, OCF_ACTION_START), 3));
        else if (p->r.state == RESOURCE_STOPPING)
                resource_set_timeout(&p->r, span_multiply(action_timeout(p, OCF_ACTION_STOP), 2));
        else if (p->r.state == RESOURCE_PROBING)
                resource_set_timeout(&p->r, span_multiply(action_timeout(p, OCF_ACTION_PROBE), 2));
}

static void on_metadata_ready(void *user)
{
        struct promotable_resource *p = user;

        if (!p->killed)
                set_deadline(p);
        schedule_step(p);
}

static void promotable_start(struct resource *r)
{
        struct promotable_resource *p = as_promotable_resource(r);
        int error = crm_tools_open(r->context);

        ocf_metadata_query_or_retry(p->metadata);
        if (error || access(p->path, X_OK) == -1) {
                resource_report(r, RESOURCE_EV_START_REFUSED, "cannot run %s: %s", p->path,
                                strerror(error ? -error : errno));
                return;
        }
        set_deadline(p);
        p->managed = true;
        p->retry_due = (instant){0};
        schedule_step(p);
}

static void promotable_stop(struct resource *r)
{
        struct promotable_resource *p = as_promotable_resource(r);
        int error = crm_tools_open(r->context);

        if (!error && p->role == ROLE_UNKNOWN && access(p->path, X_OK) == -1)
                error = -errno;
        if (error && (resource_was_seen_running(r) || liveness_cgroup_is_populated(p->cgroup) ||
                      access(p->path, F_OK) == 0)) {
                resource_report(r, RESOURCE_EV_STOP_FAILED, "cannot run its agent %s: %s", p->path,
                                strerror(-error));
                return;
        }
        if (error) {
                resource_report(r, RESOURCE_EV_STOPPED, "the agent is not installed");
                return;
        }
        ocf_metadata_query(p->metadata);
        set_deadline(p);
        prepare_for_stop(p);
}

static void promotable_probe(struct resource *r)
{
        struct promotable_resource *p = as_promotable_resource(r);

        ocf_metadata_query(p->metadata);
        set_deadline(p);
        if (crm_tools_open(r->context) != 0) {
                resource_report(r, RESOURCE_EV_PROBE_FAILED, "%s", "");
                return;
        }
        if (!p->action && !p->operation.action)
                /* An operator might have changed the role since the last health check. */
                p->role = ROLE_UNKNOWN;
        p->managed = true;
        schedule_step(p);
}

static bool promotable_on_timeout(struct resource *r)
{
        struct promotable_resource *p = as_promotable_resource(r);
        const char *why = p->role == ROLE_UNPROMOTED ? promotion_blocked_reason(&p->r) : NULL;

        if (r->state == RESOURCE_STARTING && why) {
                resource_report(r, RESOURCE_EV_START_REFUSED, "cannot be promoted: %s", why);
                return true;
        }
        if (r->state != RESOURCE_STOPPING || p->killed)
                return false;
        p->killed = true;
        resource_cgroup_kill(p->cgroup);
        if (p->action)
                action_free(p->action); /* The action was killed with the cgroup. */
        p->action = NULL;
        if (p->operation.action)
                ocf_notify_end(r, &p->operation);
        p->role = ROLE_UNKNOWN;
        resource_set_timeout(r, KILL_TIMEOUT);
        schedule_step(p);
        return true;
}

static bool is_local_node_in_group(const struct resource *r)
{
        const struct config *c = r->context->setup.config;
        int g = config_find_group(c, r->group);

        return g >= 0 && memchr(c->group[g].node, r->context->setup.self, c->group[g].node_count);
}

/* Sets whether an unpromoted instance is to run on this node, and begins to manage it if so. `held` means
 * that this node holds the group. After a restart of haven-core, the instance might then be promoted, so it
 * is left alone until the group adopts or stops it. */
static void promotable_set_ready(struct resource *r, bool wanted, bool held)
{
        struct promotable_resource *p = as_promotable_resource(r);
        bool before = p->should_run;

        p->should_run = wanted && is_local_node_in_group(r);
        if (p->should_run == before && (p->managed || !p->should_run))
                return;
        if (p->should_run)
                ocf_metadata_query(p->metadata);
        if (!p->should_run || (held && r->state == RESOURCE_UNKNOWN) || access(p->path, X_OK) == -1 ||
            crm_tools_open(r->context) != 0) {
                if (p->managed)
                        schedule_step(p);
                return;
        }
        p->managed = true;
        schedule_step(p);
}

/* Stops the local instance permanently. The stop action continues in the background after the resource has
 * been freed (resource/types/ocf/final_stop.h). A shutdown of havend waits for the action, but a reload does not. */
static void promotable_teardown(struct resource *r)
{
        struct promotable_resource *p = as_promotable_resource(r);
        struct action_request want = {.argv = (char *[]){p->path, "stop", NULL},
                                      .cgroup = p->cgroup,
                                      .timeout = action_timeout(p, OCF_ACTION_STOP)};

        if (!p->managed || p->role == ROLE_STOPPED)
                return;
        action_free(p->action);
        p->action = NULL;
        p->managed = false;
        loop_timer_cancel(p->tick);
        if (p->operation.action)
                ocf_notify_end(r, &p->operation);
        set_role(p, ROLE_STOPPED);
        want.env = build_environment(p, OCF_ACTION_STOP);
        if (want.env)
                final_stop_begin(r->context, &want, r->config.name);
        resource_strv_free((char **)want.env);
}

static void promotable_destroy(struct resource *r)
{
        struct promotable_resource *p = as_promotable_resource(r);

        action_free(p->action);
        loop_timer_free(p->tick);
        ocf_metadata_free(p->metadata);
        prerequisites_free(p->prerequisites);
}

static int promotable_init(struct resource *r)
{
        struct promotable_resource *p = as_promotable_resource(r);
        const struct engine_setup *setup = &r->context->setup;

        agent_path(r->config.ocf.agent, p->path);
        resource_cgroup_path(setup->cgroup_root, r->group, r->config.name, p->cgroup);
        p->tick = loop_timer_new(setup->loop, step_state_machine, p);
        return p->tick ? ocf_metadata_new(setup, r->config.ocf.agent, on_metadata_ready, p, &p->metadata)
                       : -ENOMEM;
}

static const char *promotable_status_name(const struct resource *r)
{
        bool rests = r->state == RESOURCE_STOPPED || r->state == RESOURCE_UNKNOWN;

        return rests && ((const struct promotable_resource *)r)->role == ROLE_UNPROMOTED ? "follows" : NULL;
}

static void promotable_report_problems(struct resource *r, const struct problem_sink *to)
{
        static const struct problem_type instance_not_promotable = {
                .code = "instance-not-promotable",
                .severity = SEVERITY_REDUNDANCY_LOST,
                .delay_s = 30,
                .remedy = "repair the service on that node so that it can be promoted; 'haven events' there "
                          "shows what the OCF agent reports",
        };
        struct promotable_resource *p = as_promotable_resource(r);
        bool starting = p->operation.action && p->announced_action == OCF_ACTION_START && p->failures == 0;

        if (prerequisites_check(&p->prerequisites, r, &(struct prerequisite){PREREQUISITE_PROGRAM, p->path},
                                1, to) ||
            desired_role(p) != ROLE_UNPROMOTED || r->state == RESOURCE_STOPPING ||
            is_replica_in_maintenance(p))
                return;
        if (p->role != ROLE_UNPROMOTED)
                problem_raise(to, &instance_not_promotable, "the instance is not running as a replica%s%s",
                              p->failure_reason[0] ? ": " : "", p->failure_reason)
                        ->confirmed &= !starting;
        else if (!promotion_has_candidate(&p->r))
                problem_raise(to, &instance_not_promotable, "%s", promotion_blocked_reason(&p->r));
}

const struct resource_ops resource_ops_promotable = {
        .name = "ocf",
        .size = sizeof(struct promotable_resource),
        .init = promotable_init,
        .destroy = promotable_destroy,
        .start = promotable_start,
        .stop = promotable_stop,
        .probe = promotable_probe,
        .on_timeout = promotable_on_timeout,
        .set_ready = promotable_set_ready,
        .teardown = promotable_teardown,
        .status_name = promotable_status_name,
        .report_problems = promotable_report_problems,
};
