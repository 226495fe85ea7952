/* Collects the problems of a group and its resources on this node. */
#include "resource/engine/group/group_internal.h"

#include "base/text.h"
#include "base/problem/problem.h"

#include "resource/engine/prerequisites.h"
#include <string.h>

bool group_is_idle(const struct resource_world *world, const char *name)
{
        for (const struct group_run *g = world->groups; g; g = g->next)
                if (strcmp(g->name, name) == 0)
                        return g->state == GROUP_IDLE;
        return true;
}

static void resource_problems(struct resource *r, const struct problem_sink *to)
{
        char object[PROBLEM_OBJECT_SIZE];
        struct problem_sink about = *to;

        if (!r->kind->readiness)
                return;
        text_format(object, sizeof(object), "%s %s", resource_kind_name(r->config.kind), r->config.name);
        about.group = r->group;
        about.object = object;
        r->kind->readiness(r, &about);
}

static void program_problems(struct group_run *g, const struct problem_sink *to)
{
        const struct config *config = g->world->setup.config;
        int index = config_find_group(config, g->name);
        char object[PROBLEM_OBJECT_SIZE];
        struct problem_sink about = *to;

        if (index < 0)
                return;
        text_format(object, sizeof(object), "group %s", g->name);
        about.group = g->name;
        about.object = object;
        prerequisites_check_group(&g->prerequisites, g->world, &config->group[index], &about);
}

void group_run_problems(struct group_run *g, const struct problem_sink *to)
{
        program_problems(g, to);
        for (size_t i = 0; i < g->count; i++)
                resource_problems(g->resource[i], to);
}
