/* Creates and frees the runtime state of a group, and applies its restart limit. */
#include "resource/engine/group/group_internal.h"

#include "base/text.h"
#include "resource/engine/nonlocal_bind.h"
#include "resource/engine/prerequisites.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

int group_apply_restart_policy(struct resource_group *g, const struct config_group *config)
{
        int max = config->restart_max < 0 || config->policy.on_failure != ON_FAILURE_RESTART
                          ? 0
                          : config->restart_max;
        instant *restarts = calloc((size_t)max + 1, sizeof(*restarts));

        if (!restarts)
                return -ENOMEM;
        size_t kept = g->restart_count < (size_t)max ? g->restart_count : (size_t)max;
        if (kept > 0)
                memcpy(restarts, g->restarts + g->restart_count - kept, kept * sizeof(*restarts));
        free(g->restarts);
        g->restarts = restarts;
        g->restart_count = kept;
        g->restart_max = max;
        g->ignores_failures = config->policy.on_failure == ON_FAILURE_IGNORE;
        g->restart_window = config->restart_window;
        g->exclusive_data = config->exclusive == EXCLUSIVE_DATA;
        return 0;
}

int resource_group_new(struct resource_context *world, const struct config_group *config,
                       group_report_fn *on_report, void *user, struct resource_group **ret_group)
{
        struct resource_group *g = calloc(1, sizeof(*g));
        int error;

        if (!g)
                return -ENOMEM;
        g->context = world;
        g->next = world->groups;
        world->groups = g;
        g->on_report = on_report;
        g->user = user;
        text_copy(g->name, sizeof(g->name), config->name);
        g->retry_timer = loop_timer_new(world->setup.loop, group_on_retry_timer, g);
        g->step_timer = loop_timer_new(world->setup.loop, group_on_step_timer, g);
        g->independent_timer = loop_timer_new(world->setup.loop, group_on_independent_timer, g);
        error = g->retry_timer && g->step_timer && g->independent_timer
                        ? group_apply_restart_policy(g, config)
                        : -ENOMEM;
        if (!error)
                error = group_migration_new(g);
        for (size_t i = 0; i < config->resource_count && !error; i++) {
                error = resource_new(world, g->name, &config->resource[i], group_on_resource_event, g,
                                     &g->resource[i]);
                if (!error)
                        g->count++;
        }
        if (error) {
                resource_group_free(g);
                return error;
        }
        g->recover_from = g->count;
        *ret_group = g;
        return 0;
}

void resource_group_free(struct resource_group *g)
{
        if (!g)
                return;
        assert(!g->stepping);
        nonlocal_bind_update(g, true);
        struct resource_group **link = &g->context->groups;
        while (*link != g)
                link = &(*link)->next;
        *link = g->next;
        for (size_t i = 0; i < g->count; i++)
                resource_free(g->resource[i]);
        for (size_t i = 0; i < g->stop_queue_count; i++)
                if (!g->stop_queue[i].will_restart)
                        resource_free(g->stop_queue[i].resource);
        loop_timer_free(g->retry_timer);
        loop_timer_free(g->step_timer);
        loop_timer_free(g->independent_timer);
        prerequisites_free(g->prerequisites);
        group_migration_free(g->migration);
        free(g->restarts);
        free(g);
}
