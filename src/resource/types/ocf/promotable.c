/* The resource type `ocf` with `promotable = yes`. An instance runs on every node of the group, and the agent
 * promotes the instance on the owner.
 *
 * The resource is `started` where it is promoted. On other nodes it is `stopped`, although an unpromoted
 * instance is running. promotable_instance.c moves the local instance toward its desired role, and all
 * instances are notified before and after each action (resource/types/ocf/ocf_notify.h). A node whose
 * agent has set no promotion score is ineligible for the group. */
#include "resource/types/ocf/promotable_internal.h"

#include "base/problem/problem.h"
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
#include <string.h>
#include <unistd.h>

#define KILL_TIMEOUT span_s(10) /* The time for killed processes to disappear. */

static struct promotable_resource *as_promotable_resource(struct resource *r)
{
        return (struct promotable_resource *)r;
}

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
        promotable_schedule_step(p);
}

static void set_operation_timeout(struct promotable_resource *p)
{
        if (p->r.state == RESOURCE_STARTING)
                /* The deadline must cover the promotion as well as the start. */
                resource_set_timeout(&p->r, span_multiply(promotable_action_timeout(p, OCF_ACTION_START), 3));
        else if (p->r.state == RESOURCE_STOPPING)
                resource_set_timeout(&p->r, span_multiply(promotable_action_timeout(p, OCF_ACTION_STOP), 2));
        else if (p->r.state == RESOURCE_PROBING)
                resource_set_timeout(&p->r, span_multiply(promotable_action_timeout(p, OCF_ACTION_PROBE), 2));
}

static void on_metadata_ready(void *user)
{
        struct promotable_resource *p = user;

        if (!p->killed)
                set_operation_timeout(p);
        promotable_schedule_step(p);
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
        set_operation_timeout(p);
        p->managed = true;
        p->retry_due = (instant){0};
        promotable_schedule_step(p);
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
        set_operation_timeout(p);
        prepare_for_stop(p);
}

static void promotable_probe(struct resource *r)
{
        struct promotable_resource *p = as_promotable_resource(r);

        ocf_metadata_query(p->metadata);
        set_operation_timeout(p);
        if (crm_tools_open(r->context) != 0) {
                resource_report(r, RESOURCE_EV_PROBE_FAILED, "%s", "");
                return;
        }
        if (!p->action && !p->operation.action)
                /* An operator might have changed the role since the last health check. */
                p->role = ROLE_UNKNOWN;
        p->managed = true;
        promotable_schedule_step(p);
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
        promotable_schedule_step(p);
        return true;
}

static bool is_local_node_in_group(const struct resource *r)
{
        const struct config *c = r->context->setup.config;
        int g = config_find_group(c, r->group);

        return g >= 0 && memchr(c->group[g].node, r->context->setup.self, c->group[g].node_count);
}

/* Sets whether an unpromoted instance should run on this node (`wanted`), and if so begins to manage the
 * instance. `held` means that this node currently has the group. After a restart of haven-core, the instance
 * might then still be promoted, so it is left alone until the group probes or stops it. */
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
                        promotable_schedule_step(p);
                return;
        }
        p->managed = true;
        promotable_schedule_step(p);
}

/* Stops the local instance permanently. The stop action continues in the background after the resource has
 * been freed (resource/types/ocf/final_stop.h). A shutdown of havend waits for the action, but a reload does
 * not. */
static void promotable_teardown(struct resource *r)
{
        struct promotable_resource *p = as_promotable_resource(r);
        struct action_request want = {.argv = (char *[]){p->path, "stop", NULL},
                                      .cgroup = p->cgroup,
                                      .timeout = promotable_action_timeout(p, OCF_ACTION_STOP)};

        if (!p->managed || p->role == ROLE_STOPPED)
                return;
        action_free(p->action);
        p->action = NULL;
        p->managed = false;
        loop_timer_cancel(p->tick);
        if (p->operation.action)
                ocf_notify_end(r, &p->operation);
        promotable_set_role(p, ROLE_STOPPED);
        want.env = promotable_build_environment(p, OCF_ACTION_STOP);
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
        p->tick = loop_timer_new(setup->loop, promotable_step, p);
        return p->tick ? ocf_metadata_new(setup, r->config.ocf.agent, on_metadata_ready, p, &p->metadata)
                       : -ENOMEM;
}

static const char *promotable_status_name(const struct resource *r)
{
        bool inactive = r->state == RESOURCE_STOPPED || r->state == RESOURCE_UNKNOWN;

        return inactive && ((const struct promotable_resource *)r)->role == ROLE_UNPROMOTED ? "follows"
                                                                                            : NULL;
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
            promotable_desired_role(p) != ROLE_UNPROMOTED || r->state == RESOURCE_STOPPING ||
            promotable_is_replica_in_maintenance(p))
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
