/* Creates and frees the runtime state of a group, and applies its restart limit. */
#include "resource/engine/group/group_internal.h"

#include "base/text.h"
#include "resource/engine/nonlocal_bind.h"
#include "resource/engine/prerequisites.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

int group_take_budget(struct group_run *g, const struct config_group *config)
{
        int max =
                config->restart_max < 0 || config->on_failure != ON_FAILURE_RESTART ? 0 : config->restart_max;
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
        g->ignores_failures = config->on_failure == ON_FAILURE_IGNORE;
        g->restart_window = config->restart_window;
        g->data = config->exclusive == EXCLUSIVE_DATA;
        return 0;
}

int group_run_new(struct resource_world *world, const struct config_group *config, group_report_fn *on_report,
                  void *user, struct group_run **ret_group)
{
        struct group_run *g = calloc(1, sizeof(*g));
        int error;

        if (!g)
                return -ENOMEM;
        g->world = world;
        g->next = world->groups;
        world->groups = g;
        g->on_report = on_report;
        g->user = user;
        text_copy(g->name, sizeof(g->name), config->name);
        g->pause = loop_timer_new(world->setup.loop, group_on_pause, g);
        g->turn = loop_timer_new(world->setup.loop, group_on_turn, g);
        error = g->pause && g->turn ? group_take_budget(g, config) : -ENOMEM;
        if (!error)
                error = group_migration_new(g);
        for (size_t i = 0; i < config->resource_count && !error; i++) {
                error = resource_new(world, g->name, &config->resource[i], group_on_resource, g,
                                     &g->resource[i]);
                if (!error)
                        g->count++;
        }
        if (error) {
                group_run_free(g);
                return error;
        }
        g->mend_from = g->count;
        *ret_group = g;
        return 0;
}

void group_run_free(struct group_run *g)
{
        if (!g)
                return;
        assert(!g->stepping);
        nonlocal_bind_update(g, true);
        struct group_run **link = &g->world->groups;
        while (*link != g)
                link = &(*link)->next;
        *link = g->next;
        for (size_t i = 0; i < g->count; i++)
                resource_free(g->resource[i]);
        for (size_t i = 0; i < g->leaving_count; i++)
                if (!g->leaving[i].kept)
                        resource_free(g->leaving[i].resource);
        loop_timer_free(g->pause);
        loop_timer_free(g->turn);
        prerequisites_free(g->prerequisites);
        group_migration_free(g->migration);
        free(g->restarts);
        free(g);
}
