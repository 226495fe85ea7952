/* Freezes a running group (engine_freeze()). Addresses and load balancers are stopped, processes are frozen,
 * and databases and mirrors keep running. An ordinary start resumes the group, and an ordinary stop ends it. */
#include "resource/engine/group/group_internal.h"

#include "base/text.h"
#include "config/resource/freeze.h"

void group_freeze_failed(struct group_run *g, const char *why)
{
        group_set_state(g, GROUP_BROKEN);
        group_report(g, ENGINE_NOT_FROZEN, why);
}

void group_freeze_invalidate(struct group_run *g)
{
        group_set_state(g, GROUP_BROKEN);
        g->freeze_invalid = true;
        loop_timer_set_next(g->turn);
}

void group_freeze_turn(struct group_run *g)
{
        bool due = g->freeze_invalid && g->state == GROUP_BROKEN;

        g->freeze_invalid = false;
        if (due)
                group_freeze_failed(g, "a reload has changed the group's resources");
}

static void thaw(struct resource *r)
{
        if (r->freezer == RESOURCE_THAWED)
                return;
        r->freezer = RESOURCE_THAWED;
        r->kind->thaw(r);
}

void group_thaw(struct group_run *g)
{
        for (size_t i = 0; i < g->count; i++)
                thaw(g->resource[i]);
        for (size_t i = 0; i < g->leaving_count; i++)
                thaw(g->leaving[i].resource);
}

static bool can_freeze(const struct resource *r)
{
        enum freeze_method method = resource_type_of(&r->config)->freeze;

        /* An address is removed as soon as the lease has expired, so it may be stopped already. */
        return method == FREEZE_BY_STOP || (method != FREEZE_IMPOSSIBLE && r->state == RESOURCE_STARTED);
}

void group_run_freeze(struct group_run *g)
{
        bool possible = g->state == GROUP_UP && !g->later;

        for (size_t i = 0; i < g->count; i++)
                possible = possible && can_freeze(g->resource[i]);
        if (!possible) {
                group_report(g, ENGINE_NOT_FROZEN, "some resources are not running");
                return;
        }
        /* Block the addresses at once. Their stop then also leaves the clients' connections open. */
        group_run_lapse(g);
        group_set_state(g, GROUP_FREEZING);
        group_step(g);
}

void group_run_release_early(struct group_run *g)
{
        g->early = true;
}

bool group_stops_after_release(const struct group_run *g, const struct resource *r)
{
        return r->config.warm || (g->early && resource_type_of(&r->config)->freeze == FREEZE_BY_CGROUP);
}

void resource_freeze_ended(struct resource *r, const char *error)
{
        struct group_run *g = r->user;

        if (r->freezer != RESOURCE_FREEZING || g->state != GROUP_FREEZING)
                return;
        if (error) {
                text_format(g->why, sizeof(g->why), "%s %s: %s", r->kind->name, r->config.name, error);
                group_freeze_failed(g, g->why);
                return;
        }
        r->freezer = RESOURCE_FROZEN;
        group_step(g);
}

bool group_step_freezing(struct group_run *g)
{
        bool done = true;

        for (size_t i = g->count; i-- > 0;) {
                struct resource *r = g->resource[i];
                if (!r->kind->freeze || r->freezer == RESOURCE_FROZEN)
                        continue;
                done = false;
                if (r->freezer == RESOURCE_FREEZING)
                        continue;
                r->freezer = RESOURCE_FREEZING;
                r->kind->freeze(r);
                return true;
        }
        for (size_t i = g->count; i-- > 0;) {
                struct resource *r = g->resource[i];
                if (resource_type_of(&r->config)->freeze == FREEZE_BY_STOP && group_must_stop(r, false))
                        return group_stop_one(g, r);
        }
        if (done) {
                group_set_state(g, GROUP_FROZEN);
                group_report(g, ENGINE_FROZEN, "");
        }
        return done;
}
