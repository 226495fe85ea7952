/* The state machine of a promotable resource's local instance: chooses the next action, runs the OCF
 * agent, and evaluates the result. promotable.c passes on the group's commands. */
#include "resource/types/ocf/promotable_internal.h"

#include "base/text.h"
#include "resource/agent/agent.h"
#include "resource/engine/exec/action.h"
#include "resource/engine/exec/cgroup.h"
#include "resource/types/ocf/crm_tools.h"
#include "resource/types/ocf/final_stop.h"
#include "resource/types/ocf/ocf_metadata.h"
#include "resource/types/ocf/ocf_notify.h"
#include "resource/types/ocf/promotion_score.h"

#include <errno.h>
#include <string.h>
#include <sys/wait.h>

#define TICK_INTERVAL       span_ms(200)
#define SCORE_POLL_INTERVAL span_s(2) /* The health check interval while waiting for a promotion score. */
/* After a failed start on a standby node, the next attempt is delayed by this time multiplied by the number
 * of failures so far. */
#define START_RETRY_DELAY          span_s(10)
#define START_RETRY_MULTIPLIER_MAX 30
#define STOP_ATTEMPTS_MAX          3
#define POST_KILL_PROBES_MAX       10

static const char *const action_names[] = {
        [OCF_ACTION_PROBE] = "monitor", [OCF_ACTION_START] = "start", [OCF_ACTION_PROMOTE] = "promote",
        [OCF_ACTION_DEMOTE] = "demote", [OCF_ACTION_STOP] = "stop",   [OCF_ACTION_MONITOR] = "monitor",
        [OCF_ACTION_NOTIFY] = "notify"};

void promotable_schedule_step(struct promotable_resource *p)
{
        loop_timer_set(p->tick, SPAN_ZERO);
}

static const char *local_node_name(const struct promotable_resource *p)
{
        return p->r.context->setup.config->node[p->r.context->setup.self].name;
}

/* --- Running the agent --- */

static enum program_action timeout_type_for_action(enum ocf_action verb)
{
        bool up = verb == OCF_ACTION_START || verb == OCF_ACTION_PROMOTE || verb == OCF_ACTION_NOTIFY;

        return up                                                     ? PROGRAM_START
               : verb == OCF_ACTION_STOP || verb == OCF_ACTION_DEMOTE ? PROGRAM_STOP
                                                                      : PROGRAM_PROBE;
}

span promotable_action_timeout(const struct promotable_resource *p, enum ocf_action verb)
{
        return ocf_metadata_action_timeout(p->metadata, &p->r.config, timeout_type_for_action(verb));
}

static span monitor_interval(const struct promotable_resource *p)
{
        bool waits = p->role == ROLE_UNPROMOTED && p->r.state == RESOURCE_STARTING;

        if (waits)
                return SCORE_POLL_INTERVAL;
        return p->r.config.status_interval.us > 0 ? p->r.config.status_interval
                                                  : ocf_metadata_monitor_interval(p->metadata);
}

char **promotable_build_environment(const struct promotable_resource *p, enum ocf_action verb)
{
        struct ocf_notification own = {.node = p->r.context->setup.self};
        struct agent_call call = {.resource = &p->r.config,
                                  .action = action_names[verb],
                                  .timeout = promotable_action_timeout(p, verb),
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
                                      .env = promotable_build_environment(p, verb),
                                      .cgroup = p->cgroup,
                                      .timeout = promotable_action_timeout(p, verb)};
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

void promotable_set_role(struct promotable_resource *p, enum instance_role role)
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
        promotable_set_role(p, absent ? ROLE_STOPPED : role == ROLE_UNKNOWN ? ROLE_FAILED : role);
}

static void on_start_done(struct promotable_resource *p, const struct action_result *result)
{
        bool waited_for = p->r.state == RESOURCE_STARTING;

        if (action_succeeded(result)) {
                p->failures = 0;
                promotable_set_role(p, ROLE_UNPROMOTED);
                return;
        }
        save_failure_reason(p, result);
        p->failures += p->failures < START_RETRY_MULTIPLIER_MAX;
        p->retry_due = instant_add(instant_now(), span_multiply(START_RETRY_DELAY, p->failures));
        promotable_set_role(p, ROLE_FAILED);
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
        promotable_set_role(p, action_succeeded(result) ? ROLE_PROMOTED : ROLE_FAILED);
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
                promotable_set_role(p, ROLE_STOPPED);
                return;
        }
        save_failure_reason(p, result);
        promotable_set_role(p, ROLE_FAILED);
        if (++p->stop_attempts < STOP_ATTEMPTS_MAX)
                return;
        p->stop_attempts = 0;
        p->killed = true;
        resource_cgroup_kill(p->cgroup);
        p->role = ROLE_UNKNOWN; /* A probe decides whether the kill has worked. */
}

bool promotable_is_replica_in_maintenance(const struct promotable_resource *p)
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
        promotable_set_role(p, role == ROLE_UNKNOWN ? ROLE_FAILED : role);
        if (p->r.state == RESOURCE_STARTED)
                resource_report(&p->r, RESOURCE_EV_FAILED, "%s%s",
                                role == ROLE_UNPROMOTED ? "" : "failed its health check: ",
                                role == ROLE_UNPROMOTED ? "was demoted outside of haven" : p->failure_reason);
        else
                resource_report(&p->r, RESOURCE_EV_INFO,
                                "the local instance is not in the expected state (%s); %s", p->failure_reason,
                                promotable_is_replica_in_maintenance(p)
                                        ? "not recovering it during maintenance"
                                        : "recovering it");
}

/* --- Reaching the desired role --- */

enum instance_role promotable_desired_role(const struct promotable_resource *p)
{
        switch (p->r.state) {
        case RESOURCE_STARTING:
        case RESOURCE_STARTED: return ROLE_PROMOTED;
        case RESOURCE_STOPPING:
        case RESOURCE_STOPPED:
        case RESOURCE_UNKNOWN: return p->should_run ? ROLE_UNPROMOTED : ROLE_STOPPED;
        case RESOURCE_PROBING:
        case RESOURCE_FAILED:
        /* Leave the instance as it is until the group starts or stops the resource. */
        case RESOURCE_STOP_FAILED: return ROLE_UNKNOWN;
        }
        return ROLE_UNKNOWN;
}

static enum ocf_action choose_next_action(const struct promotable_resource *p)
{
        enum instance_role to = promotable_desired_role(p);
        bool backing_off = to != ROLE_PROMOTED && !instant_reached(instant_now(), p->retry_due);

        if (p->role == ROLE_UNKNOWN)
                return OCF_ACTION_PROBE;
        if (to == ROLE_UNKNOWN || promotable_is_replica_in_maintenance(p))
                return OCF_ACTION_NONE;
        switch (p->role) {
        case ROLE_STOPPED: return to == ROLE_STOPPED || backing_off ? OCF_ACTION_NONE : OCF_ACTION_START;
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

/* Reports the outcome of a pending start, stop or probe to the group, if the instance's role now decides it.
 * The caller must not use `p` afterward, because the group can free a stopped resource. */
static void report_operation_result(struct promotable_resource *p)
{
        struct resource *r = &p->r;

        if (r->state == RESOURCE_STARTING && p->role == ROLE_PROMOTED) {
                resource_report(r, RESOURCE_EV_STARTED, "%s", "");
        } else if (r->state == RESOURCE_PROBING && p->role == ROLE_FAILED) {
                resource_report(r, RESOURCE_EV_PROBE_FAILED, "%s", p->failure_reason);
        } else if (r->state == RESOURCE_PROBING && p->role != ROLE_UNKNOWN) {
                resource_report(
                        r, p->role == ROLE_PROMOTED ? RESOURCE_EV_FOUND_RUNNING : RESOURCE_EV_FOUND_STOPPED,
                        "%s", p->role == ROLE_PROMOTED ? "" : "is not promoted on this node");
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
        promotable_schedule_step(p);
}

/* Returns true if the group is waiting for a report from report_operation_result(). */
static bool is_group_awaiting_result(const struct promotable_resource *p)
{
        return p->r.state == RESOURCE_STOPPING || p->r.state == RESOURCE_PROBING ||
               (p->r.state == RESOURCE_STARTING && p->role == ROLE_PROMOTED);
}

void promotable_step(void *user)
{
        struct promotable_resource *p = user;
        bool runs = p->role == ROLE_UNPROMOTED || p->role == ROLE_PROMOTED;

        if (p->action || !p->managed)
                return;
        loop_timer_set(p->tick, TICK_INTERVAL);
        if (final_stop_is_running(p->r.context, p->r.config.name))
                return; /* A reload has replaced this resource, and the old instance is still stopping. */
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
                if (!ocf_metadata_is_pending(p->metadata, &p->r.config, timeout_type_for_action(verb)))
                        begin_action(p, verb);
                return;
        }
        if (runs && !is_group_awaiting_result(p) && instant_reached(instant_now(), p->monitor_due)) {
                run_agent(p, OCF_ACTION_MONITOR);
                return;
        }
        if (p->role == ROLE_STOPPED && promotable_desired_role(p) == ROLE_STOPPED)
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
        promotable_schedule_step(p);
        switch (verb) {
        case OCF_ACTION_PROBE: on_probe_done(p, result); break;
        case OCF_ACTION_START: on_start_done(p, result); break;
        case OCF_ACTION_PROMOTE: on_promote_done(p, result); break;
        case OCF_ACTION_DEMOTE: /* If the demotion fails, choose_next_action() stops the instance, which also demotes it. */
                if (!action_succeeded(result))
                        save_failure_reason(p, result);
                promotable_set_role(p, action_succeeded(result) ? ROLE_UNPROMOTED : ROLE_FAILED);
                break;
        case OCF_ACTION_STOP: on_stop_done(p, result); break;
        case OCF_ACTION_MONITOR: on_monitor_done(p, result); break;
        case OCF_ACTION_NOTIFY:
                ocf_notify_acknowledge(&p->r, &p->notification);
                return; /* The exit status of the notify action is ignored. */
        case OCF_ACTION_NONE: break;
        }
        report_operation_result(p);
}
