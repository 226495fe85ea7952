/* The group operations that are simply passed on to each resource, and queries about a group. */
#include "resource/engine/group/group_internal.h"

#include "base/problem/problem.h"
#include "base/text.h"
#include "resource/engine/prerequisites.h"
#include "resource/types/mirror/last_use.h"
#include "resource/types/mirror/startup.h"

#include <string.h>

static uint32_t kept_connections(const struct resource *r)
{
        return resource_get_address(r) ? address_kept_connections(resource_get_address(r)) : 0;
}

uint32_t resource_group_kept_connections(const struct resource_group *g)
{
        uint32_t count = 0;

        for (size_t i = 0; i < g->count; i++)
                count += kept_connections(g->resource[i]);
        return count;
}

void engine_keep_connections(struct engine *e, int group, span time)
{
        struct resource_group *g = engine_group(e, group);

        g->keep_until = time.us ? instant_add(instant_now(), time) : INSTANT_LONG_AGO;
        for (size_t i = 0; time.us == 0 && i < g->count; i++)
                if (kept_connections(g->resource[i]))
                        (void)address_release(resource_get_address(g->resource[i]));
        /* A restarted haven-core adopts the warm resources, which a return of the group would otherwise restart. */
        for (size_t i = 0; time.us && i < g->count; i++)
                if (g->resource[i]->config.warm && g->resource[i]->state == RESOURCE_UNKNOWN)
                        resource_probe(g->resource[i], false);
}

static void renew_resource_lease(struct resource *r)
{
        /* The lease must also be renewed for a starting virtual IP that waits for its cloud provider, because
         * that address is already on the interface. */
        bool holds = r->state == RESOURCE_STARTED || kept_connections(r) ||
                     (r->state == RESOURCE_STARTING &&
                      config_as_address(&r->config)->provider.type != PROVIDER_NONE);

        if (r->ops->renew_lease && holds)
                r->ops->renew_lease(r);
}

void resource_group_renew_lease(struct resource_group *g)
{
        for (size_t i = 0; i < g->count; i++)
                renew_resource_lease(g->resource[i]);
        for (size_t i = 0; i < g->stop_queue_count; i++)
                if (!g->stop_queue[i].will_restart)
                        renew_resource_lease(g->stop_queue[i].resource);
}

static void notify_lease_expired(struct resource *r)
{
        if (r->ops->on_lease_expired)
                r->ops->on_lease_expired(r);
}

void resource_group_on_lease_expired(struct resource_group *g)
{
        g->lease_expired = true;
        for (size_t i = 0; i < g->count; i++)
                notify_lease_expired(g->resource[i]);
        for (size_t i = 0; i < g->stop_queue_count; i++)
                if (!g->stop_queue[i].will_restart)
                        notify_lease_expired(g->stop_queue[i].resource);
}

void resource_group_prepare_start(struct resource_group *g)
{
        for (size_t i = 0; i < g->count; i++)
                if (g->resource[i]->ops->prepare && !g->resource[i]->config.stopped)
                        g->resource[i]->ops->prepare(g->resource[i]);
}

void resource_group_teardown(struct resource_group *g)
{
        for (size_t i = 0; i < g->count; i++)
                resource_teardown(g->resource[i]);
        for (size_t i = 0; i < g->stop_queue_count; i++)
                if (!g->stop_queue[i].will_restart)
                        resource_teardown(g->stop_queue[i].resource);
}

struct wait group_waits_for_mirror_recovery(const struct resource_group *g, const struct resource *r)
{
        if (r->ops == &resource_ops_address || r->config.kind == RESOURCE_MIRROR)
                return NO_WAIT;
        for (const struct resource_group *other = g->context->groups; other; other = other->next)
                for (size_t i = 0; i < other->count; i++)
                        if (mirror_is_recovering(other->resource[i]))
                                return wait_until(INSTANT_NEVER, "the mirror %s has recovered",
                                                  other->resource[i]->config.name);
        return NO_WAIT;
}

void engine_update_last_use(struct engine *e, int group, bool runs_elsewhere)
{
        const struct resource_group *g = engine_group(e, group);

        if (g->state == GROUP_UP && g->start_scope == ENGINE_START_ALL && !g->reload_queued)
                mirror_last_use_record(&g->context->setup, g->name, g->epoch, g->resource, g->count);
        else if (runs_elsewhere)
                mirror_last_use_withdraw(&g->context->setup, g->name);
}

int engine_find_last_node(const struct engine *e, int group)
{
        const struct engine_setup *setup = &engine_group(e, group)->context->setup;

        return mirror_last_use_find(setup, &setup->config->group[group], "").node;
}

struct wait group_delays_switchover(struct resource_group *g)
{
        struct wait longest = NO_WAIT;

        for (size_t i = 0; i < g->count; i++) {
                struct resource *r = g->resource[i];
                if (!r->ops->delays_switchover || config_resource_is_independent(&r->config))
                        continue;
                struct wait wait = r->ops->delays_switchover(r, g->epoch);
                if (wait.reason[0] && !instant_before(wait.deadline, longest.deadline))
                        longest = wait;
        }
        return longest;
}

struct wait engine_get_wait(const struct engine *e, int group)
{
        const struct resource_group *g = engine_group(e, group);

        return g->state == GROUP_STARTING ? g->wait : NO_WAIT;
}

bool resource_group_is_stopping(const struct resource_group *g)
{
        /* Do not count a stop that has already failed. It is retried indefinitely, and a shutdown that waited
         * for it would never end. */
        if (g->stop_has_failed)
                return false;
        for (size_t i = 0; i < g->stop_queue_count; i++)
                if (g->stop_queue[i].resource->state == RESOURCE_STOPPING)
                        return true;
        for (size_t i = 0; i < g->count; i++)
                if (g->resource[i]->state == RESOURCE_STOPPING)
                        return true;
        return group_migration_delays_shutdown(g);
}

bool resource_group_is_idle(const struct resource_context *world, const char *name)
{
        for (const struct resource_group *g = world->groups; g; g = g->next)
                if (strcmp(g->name, name) == 0)
                        return g->state == GROUP_IDLE;
        return true;
}

static void report_resource_problems(struct resource *r, const struct problem_sink *to)
{
        char object[PROBLEM_OBJECT_SIZE];
        struct problem_sink about = *to;

        if (!r->ops->report_problems && r->retry.failures == 0)
                return;
        text_format(object, sizeof(object), "%s %s", config_resource_type_name(r->config.kind),
                    r->config.name);
        about.group = r->group;
        about.object = object;
        /* A failure is one problem, even if a readiness check finds its cause too. */
        if (resource_raise_independent_problem(r, &about) || !r->ops->report_problems ||
            (r->config.stopped && !resource_type_of(&r->config)->is_address))
                return;
        about.warnings_only = config_resource_is_independent(&r->config);
        r->ops->report_problems(r, &about);
}

static void report_notify_and_check_problems(struct resource_group *g, const struct problem_sink *to)
{
        const struct config *config = g->context->setup.config;
        int index = config_find_group(config, g->name);
        char object[PROBLEM_OBJECT_SIZE];
        struct problem_sink about = *to;

        if (index < 0)
                return;
        text_format(object, sizeof(object), "group %s", g->name);
        about.group = g->name;
        about.object = object;
        prerequisites_check_group(&g->prerequisites, g->context, &config->group[index], &about);
}

void resource_group_report_problems(struct resource_group *g, const struct problem_sink *to)
{
        report_notify_and_check_problems(g, to);
        for (size_t i = 0; i < g->count; i++)
                report_resource_problems(g->resource[i], to);
}
