/* Freezes a running group (engine_freeze_group()). Addresses and load balancers are stopped, processes are
 * frozen, and databases and mirrors keep running. An ordinary start resumes the group, and an ordinary stop
 * ends it. */
#include "resource/engine/group/group_internal.h"

#include "base/text.h"
#include "config/resource/freeze.h"

void group_report_freeze_failure(struct resource_group *g, const char *why)
{
        group_set_state(g, GROUP_RECOVERY_FAILED);
        group_send_report(g, ENGINE_FREEZE_FAILED, why);
}

void group_mark_unresumable(struct resource_group *g)
{
        group_set_state(g, GROUP_RECOVERY_FAILED);
        g->freeze_invalid = true;
        loop_timer_set_soon(g->step_timer);
}

void group_report_if_unresumable(struct resource_group *g)
{
        bool due = g->freeze_invalid && g->state == GROUP_RECOVERY_FAILED;

        g->freeze_invalid = false;
        if (due)
                group_report_freeze_failure(g, "a reload has changed the group's resources");
}

static void thaw_resource(struct resource *r)
{
        if (r->freeze_state == RESOURCE_THAWED)
                return;
        r->freeze_state = RESOURCE_THAWED;
        r->ops->thaw(r);
}

void group_thaw(struct resource_group *g)
{
        for (size_t i = 0; i < g->count; i++)
                thaw_resource(g->resource[i]);
        for (size_t i = 0; i < g->stop_queue_count; i++)
                thaw_resource(g->stop_queue[i].resource);
}

static bool can_freeze(const struct resource *r)
{
        enum freeze_method method = config_freeze_method(&r->config);

        if (config_resource_is_independent(&r->config) && r->state == RESOURCE_STOPPED && !r->stray)
                return true;
        /* A resource that is frozen by stopping it need not be running. A virtual IP, for example, is already
         * removed as soon as the node's lease expires. */
        return method == FREEZE_BY_STOP || (method != FREEZE_IMPOSSIBLE && r->state == RESOURCE_STARTED);
}

void engine_freeze_group(struct engine *e, int group)
{
        struct resource_group *g = engine_group(e, group);
        bool possible = g->state == GROUP_UP && !g->reload_queued;

        for (size_t i = 0; i < g->count; i++)
                possible = possible && can_freeze(g->resource[i]);
        if (!possible) {
                group_send_report(g, ENGINE_FREEZE_FAILED, "some resources are not running");
                return;
        }
        /* Block the group's virtual IPs at once in the eBPF lease filter, as if the lease had expired.
         * Removing the addresses then also leaves the clients' connections open. */
        resource_group_on_lease_expired(g);
        group_set_state(g, GROUP_FREEZING);
        group_run_state_machine(g);
}

bool group_stops_after_release(const struct resource_group *g, const struct resource *r)
{
        return r->config.warm || (g->release_early && config_freeze_method(&r->config) == FREEZE_BY_CGROUP);
}

void resource_report_freeze_result(struct resource *r, const char *error)
{
        struct resource_group *g = r->user;

        if (r->freeze_state != RESOURCE_FREEZING || g->state != GROUP_FREEZING)
                return;
        if (error) {
                text_format(g->reason, sizeof(g->reason), "%s %s: %s", r->ops->name, r->config.name, error);
                group_report_freeze_failure(g, g->reason);
                return;
        }
        r->freeze_state = RESOURCE_FROZEN;
        group_run_state_machine(g);
}

bool group_step_freezing(struct resource_group *g)
{
        bool done = true;

        for (size_t i = g->count; i-- > 0;) {
                struct resource *r = g->resource[i];
                if (config_freeze_method(&r->config) != FREEZE_BY_CGROUP || r->state == RESOURCE_STOPPED ||
                    r->freeze_state == RESOURCE_FROZEN)
                        continue;
                done = false;
                if (r->freeze_state == RESOURCE_FREEZING)
                        continue;
                r->freeze_state = RESOURCE_FREEZING;
                r->ops->freeze(r);
                return true;
        }
        for (size_t i = g->count; i-- > 0;) {
                struct resource *r = g->resource[i];
                if (config_freeze_method(&r->config) == FREEZE_BY_STOP && group_resource_needs_stop(r, false))
                        return group_stop_resource(g, r);
        }
        if (done) {
                group_set_state(g, GROUP_FROZEN);
                group_send_report(g, ENGINE_FROZEN, "");
        }
        return done;
}
