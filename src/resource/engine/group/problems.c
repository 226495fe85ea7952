/* Collects the problems of a group and its resources on this node. */
#include "resource/engine/group/group_internal.h"

#include "base/problem/problem.h"
#include "base/text.h"

#include "resource/engine/prerequisites.h"
#include <string.h>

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
