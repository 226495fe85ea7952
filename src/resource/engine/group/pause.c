/* Keeps the services after a mirror stopped while `haven mirror restore` replaces their files (mirror rule M46),
 * and those after a volume while it completes a copy.
 * A pause is a restart whose second half waits. It exists only in memory, so the next haven-core starts the
 * services. */
#include "resource/engine/group/group_internal.h"

#include "base/text.h"

static bool must_pause(const struct resource *r)
{
        return !resource_outlasts_restarts(r) && group_resource_needs_stop(r, false);
}

/* Returns true if a service from index `from` on, or one of a dependent group, might use the files now. */
static bool has_running_service(const struct resource_group *g, size_t from)
{
        for (size_t i = from; i < g->count; i++)
                if (must_pause(g->resource[i]) && g->resource[i]->state != RESOURCE_FAILED)
                        return true;
        for (const struct resource_group *d = g->context->groups; d; d = d->next)
                if (group_starts_after(d, g) && has_running_service(d, 0))
                        return true;
        return false;
}

const char *resource_begin_pause(struct resource *r)
{
        struct resource_group *g = r->user;
        size_t next = resource_list_find(g->resource, g->count, r) + 1;
        bool in_maintenance = group_maintenance_blocks_restart(g);

        if (r->state != RESOURCE_STARTED || next > g->count || g->reload_queued || g->start_forbidden ||
            g->state == GROUP_ADOPTING || (g->state != GROUP_UP && !group_is_coming_up(g)))
                return "the group is stopping, or has failed; see 'haven status'";
        if (g->state == GROUP_UP && !has_running_service(g, next) && (in_maintenance || !g->held)) {
                r->pause = RESOURCE_PAUSE_IN_EFFECT;
                return nullptr;
        }
        if (in_maintenance)
                return "they are in maintenance; end the maintenance, or stop them yourself";
        for (size_t i = next; i < g->count; i++)
                if (must_pause(g->resource[i]) && !group_is_queued_for_stop(g, g->resource[i]))
                        g->stop_queue[g->stop_queue_count++] = (struct queued_stop){g->resource[i], true};
        if (g->state == GROUP_UP)
                text_format(g->reason, sizeof(g->reason), "%s %s",
                            r->config.kind == RESOURCE_VOLUME ? "files were moved for volume"
                                                              : "an operator restored files in",
                            r->config.name);
        r->pause = RESOURCE_PAUSE_PENDING;
        group_begin_manual_restart(g, true);
        return nullptr;
}

void resource_end_pause(struct resource *r)
{
        const struct resource_group *g = r->user;

        r->pause = RESOURCE_PAUSE_NONE;
        loop_timer_set_soon(g->step_timer);
}

bool group_stays_paused(struct resource_group *g)
{
        bool paused = false;

        for (size_t i = 0; i < g->count; i++) {
                struct resource *r = g->resource[i];
                if (r->pause != RESOURCE_PAUSE_NONE)
                        r->pause =
                                r->state == RESOURCE_STARTED ? RESOURCE_PAUSE_IN_EFFECT : RESOURCE_PAUSE_NONE;
                paused |= r->pause != RESOURCE_PAUSE_NONE;
        }
        return paused;
}

enum resource_pause resource_get_pause(const struct resource *r, const char **ret_why)
{
        const struct resource_group *g = r->user;

        *ret_why = "see 'haven status' and 'haven events'";
        if (r->pause == RESOURCE_PAUSE_PENDING)
                return group_is_coming_up(g) && !g->reload_postponed ? r->pause : RESOURCE_PAUSE_FAILED;
        if (r->pause == RESOURCE_PAUSE_IN_EFFECT || g->state == GROUP_UP)
                return r->pause;
        return group_is_coming_up(g) && g->manual_restart ? RESOURCE_PAUSE_PENDING : RESOURCE_PAUSE_FAILED;
}

bool resource_is_group_settled(const struct resource *r)
{
        const struct resource_group *g = r->user;

        for (size_t i = 0; i < g->count; i++)
                if (g->resource[i]->external_restart_end.us == INSTANT_NEVER.us)
                        return false;
        return g->state == GROUP_UP || (g->held && g->state == GROUP_RESTART_BACKOFF);
}

bool resource_stop_stray_services(struct resource *r)
{
        const struct resource_group *g = r->user;

        for (size_t i = g->count; i-- > 0 && g->resource[i] != r;) {
                struct resource *service = g->resource[i];
                if (service->stray && !service->config.warm && !resource_outlasts_restarts(service))
                        resource_stop(service);
                if (service->state == RESOURCE_STOPPING || r->state != RESOURCE_STARTING)
                        return false;
        }
        return true;
}
