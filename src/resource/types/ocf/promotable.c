/* The resource type `ocf` with `promotable = yes`. An instance runs on every node of the group, and the agent
 * promotes the instance on the owner.
 *
 * The instance is an ordinary OCF resource, which the driver in ocf.c starts, monitors and stops. This layer
 * only decides on its role. For the group, the resource is `started` where it is promoted. On other nodes it
 * is `stopped`, although an unpromoted instance is running. */
#include "resource/types/ocf/promotable_internal.h"

#include "base/problem/problem.h"
#include "base/problem/types.h"
#include "resource/engine/hang/diagnosis.h"
#include "resource/types/ocf/crm_tools.h"

#include <errno.h>
#include <string.h>

static struct promotable_resource *as_promotable_resource(struct resource *r)
{
        return (struct promotable_resource *)r;
}

/* Begins to manage the local instance. Returns 0 or a negative errno. */
static int manage_instance(struct promotable_resource *p)
{
        int error = crm_tools_open(p->r.context);

        if (error)
                return error;
        if (!p->managed) {
                /* The instance can have outlived the previous haven-core. */
                int standing = promotion_get_standing(p, p->r.context->setup.self);
                p->standing = standing <= STANDING_EMPTY ? STANDING_NONE : (enum standing)standing;
                last_primary_begin(p);
        }
        p->managed = true;
        promotable_schedule_step(p);
        return 0;
}

/* Prepares for a command of the group. If that fails, reports `failure` and returns false. */
static bool begin_command(struct promotable_resource *p, enum resource_event failure)
{
        int error = manage_instance(p);

        /* Each action of the instance has its own timeout. */
        resource_set_timeout(&p->r, SPAN_ZERO);
        p->failed_at = INSTANT_LONG_AGO;
        p->failure_due = false;
        if (error)
                resource_report(&p->r, failure, "cannot set up the Pacemaker commands for the agent: %s",
                                strerror(-error));
        return !error;
}

static void promotable_start(struct resource *r)
{
        as_promotable_resource(r)->started_at = instant_now();
        (void)begin_command(as_promotable_resource(r), RESOURCE_EV_START_REFUSED);
}

static void promotable_stop(struct resource *r)
{
        struct promotable_resource *p = as_promotable_resource(r);

        if (!begin_command(p, RESOURCE_EV_STOP_FAILED))
                return;
        resource_set_timeout(r, span_multiply(ocf_action_timeout(p->instance, PROGRAM_STOP), 2));
        if (p->change == CHANGE_DEMOTE || p->change == CHANGE_STOP)
                return;
        if (p->role != ROLE_UNPROMOTED || p->change == CHANGE_PROMOTE)
                promotable_abort_change(p);
}

static void promotable_probe(struct resource *r)
{
        struct promotable_resource *p = as_promotable_resource(r);

        /* An operator might have changed the role since the last health check. */
        p->probe_due = p->change == CHANGE_NONE;
        (void)begin_command(p, RESOURCE_EV_PROBE_FAILED);
}

/* Handles a demotion that takes too long. The instance is stopped instead, and killed if necessary. */
static bool promotable_on_timeout(struct resource *r)
{
        struct promotable_resource *p = as_promotable_resource(r);

        if (p->role == ROLE_PROMOTED || p->exited_as == ROLE_PROMOTED) {
                promotable_abort_change(p);
                promotable_set_role(p, ROLE_FAILED);
        }
        return true;
}

/* Sets whether an unpromoted instance should run on this node (`wanted`), and if so begins to manage the
 * instance. `held` means that this node currently has the group. After a restart of haven-core, the instance
 * might then still be promoted, so it is left alone until the group probes or stops it. */
static void promotable_set_ready(struct resource *r, bool wanted, bool held)
{
        struct promotable_resource *p = as_promotable_resource(r);

        p->should_run = wanted && resource_is_allowed_on(r, r->context->setup.self);
        p->held = held;
        p->instance->ops->set_ready(p->instance, p->should_run, held);
        if (p->should_run && !p->managed && !(held && r->state == RESOURCE_UNKNOWN))
                (void)manage_instance(p);
}

static void promotable_set_owner(struct resource *r, int owner, struct engine_epoch epoch, bool planned)
{
        struct promotable_resource *p = as_promotable_resource(r);

        p->owner = owner;
        p->owner_epoch = epoch;
        p->planned = planned;
}

static int promotable_reconfigure(struct resource *r, const struct config_resource *config)
{
        struct resource *instance = as_promotable_resource(r)->instance;
        char **parameters = instance->config.ocf.parameters;

        instance->config = r->config;
        instance->config.ocf.parameters = parameters;
        return 0;
}

static int create_instance(struct promotable_resource *p)
{
        struct config_resource ordinary = p->r.config;

        /* The setting selects the driver. Afterward, it only gives the agent the variables of a clone. */
        ordinary.ocf.promotable = false;
        int error = resource_new(p->r.context, p->r.group, &ordinary, promotable_on_instance_event, p,
                                 &p->instance);
        if (!error)
                p->instance->config.ocf.promotable = true;
        return error;
}

/* Stops the local instance permanently. The stop action continues in the background after the resource has
 * been freed. A shutdown of havend waits for the action, but a reload does not. */
static void promotable_teardown(struct resource *r)
{
        struct promotable_resource *p = as_promotable_resource(r);
        bool stopped = p->role == ROLE_STOPPED && !ocf_is_busy(p->instance);

        if (!p->managed)
                return;
        if (p->operation.action)
                ocf_notify_end(r, &p->operation);
        promotable_set_role(p, ROLE_STOPPED);
        p->should_run = false;
        promotion_update_standing(p);
        p->managed = false;
        if (stopped)
                return;
        ocf_stop_detached(p->instance);
        /* A new instance object has no timer or action that could interfere with the stop. */
        struct resource *old = p->instance;
        if (create_instance(p) == 0)
                resource_free(old);
}

static void promotable_destroy(struct resource *r)
{
        struct promotable_resource *p = as_promotable_resource(r);

        resource_free(p->instance);
        action_free(p->replication.query);
        loop_timer_free(p->tick);
}

static int promotable_init(struct resource *r)
{
        struct promotable_resource *p = as_promotable_resource(r);

        p->server = agent_server_type(r->config.ocf.agent);
        p->tick = loop_timer_new(r->context->setup.loop, promotable_step, p);
        return p->tick ? create_instance(p) : -ENOMEM;
}

static const char *promotable_status_name(const struct resource *r)
{
        bool inactive = r->state == RESOURCE_STOPPED || r->state == RESOURCE_UNKNOWN;

        return inactive && ((const struct promotable_resource *)r)->role == ROLE_UNPROMOTED ? "follows"
                                                                                            : nullptr;
}

static const char *promotable_status_detail(const struct resource *r)
{
        const struct promotable_resource *p = (const struct promotable_resource *)r;

        return p->detail[0] && (!r->text[0] || r->state == RESOURCE_STOPPED) ? p->detail : nullptr;
}

/* The problem belongs to the group, so that it is in effect on a node before that node becomes the primary. */
static void report_unverified_replication(const struct promotable_resource *p, const struct problem_sink *to)
{
        struct problem_sink about = *to;

        if (p->server != AGENT_SERVER_NONE || agent_has_nothing_to_hand_over(p->r.config.ocf.agent))
                return;
        about.node = "";
        problem_raise(
                &about, &problem_instance_unverified,
                "a failover or switchover can lose the last writes, because haven cannot verify the replication of %s",
                p->r.config.ocf.agent)
                ->loses_data = true;
}

static void promotable_report_problems(struct resource *r, const struct problem_sink *to)
{
        struct promotable_resource *p = as_promotable_resource(r);
        bool starting = p->change == CHANGE_START && p->start_failures == 0;

        report_unverified_replication(p, to);
        if (p->role == ROLE_PROMOTED && ocf_replication_is_unanswered(p))
                problem_raise(to, &problem_instance_hung, "the primary does not answer");
        if (ocf_report_agent_problems(p->instance, to) || promotable_desired_role(p) != ROLE_UNPROMOTED ||
            r->state == RESOURCE_STOPPING || promotable_is_replica_in_maintenance(p))
                return;
        if (p->role != ROLE_UNPROMOTED)
                problem_raise(to, &problem_instance_not_promotable,
                              "the instance is not running as a replica%s%s",
                              p->failure_reason[0] ? ": " : "", p->failure_reason)
                        ->confirmed &= !starting;
        else if (p->replication.broken)
                problem_raise(to, &problem_instance_not_replicating, "the replica does not replicate: %s",
                              p->replication.error);
        else if (!last_primary_report_wait(p, to) && !promotion_has_candidate(p))
                problem_raise(to, &problem_instance_not_promotable, "%s", promotion_blocked_reason(p));
}

/* A server need not serve during a change of its role. */
static bool promotable_get_part(const struct resource *r, size_t index,
                                struct program_processes *ret_processes)
{
        const struct promotable_resource *p = (const struct promotable_resource *)r;

        program_get_processes(p->instance, ret_processes);
        return index == 0 && p->instance->state == RESOURCE_STARTED && p->change == CHANGE_NONE &&
               p->role == promotable_desired_role(p);
}

/* The instance fails as it does in a health check, which might be waiting for the server. */
static void promotable_on_hung_part(struct resource *r, const struct program_processes *part, const char *why,
                                    bool is_certain)
{
        struct resource *instance = as_promotable_resource(r)->instance;

        if (!promotable_get_part(r, 0, &(struct program_processes){0}) ||
            !(is_certain ||
              promotable_has_elapsed(instance->sockets.since, ocf_action_timeout(instance, PROGRAM_START))))
                return;
        if (is_certain)
                ocf_set_unresponsive(instance, true);
        ocf_abort_action(instance);
        resource_report_phrase(instance, RESOURCE_EV_FAILED, "is hung: %s", why);
}

const struct resource_ops resource_ops_promotable = {
        .name = "ocf",
        .size = sizeof(struct promotable_resource),
        .init = promotable_init,
        .destroy = promotable_destroy,
        .start = promotable_start,
        .stop = promotable_stop,
        .probe = promotable_probe,
        .get_part = promotable_get_part,
        .on_hung_part = promotable_on_hung_part,
        .on_timeout = promotable_on_timeout,
        .reconfigure = promotable_reconfigure,
        .set_ready = promotable_set_ready,
        .set_owner = promotable_set_owner,
        .delays_switchover = ocf_replication_delays_switchover,
        .teardown = promotable_teardown,
        .status_name = promotable_status_name,
        .status_detail = promotable_status_detail,
        .report_problems = promotable_report_problems,
};
