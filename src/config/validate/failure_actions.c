/* Rejects failure actions and instance limits that a group cannot support. Called by
 * config_validate_constraints(). */
#include "config/validate/failure_actions.h"

#include "config/schema/schema.h"
#include "config/validate/constraints.h"

#include <string.h>

static void require_fence_devices(struct config_tree *t, const struct config *c, const struct config_group *g,
                                  const char *word)
{
        for (size_t i = 0; i < g->node_count; i++)
                if (!config_can_fence(c, g->node[i])) {
                        config_error(
                                t, config_setting_location(t, g, word),
                                "group %s has %s = fence, but no fence device can power off node %s; add a fence section for that node",
                                g->name, word, c->node[g->node[i]].name);
                        return;
                }
}

void config_validate_failure_actions(struct config_tree *t, const struct config *c,
                                     const struct config_group *g)
{
        struct config_location place = config_setting_location(t, g, "on-failure");
        const char *action = schema_failure_actions[g->policy.on_failure];

        if (g->policy.on_failure == ON_FAILURE_FENCE)
                require_fence_devices(t, c, g, "on-failure");
        if (g->policy.on_stop_failure == STOP_FAILURE_FENCE)
                require_fence_devices(t, c, g, "on-stop-failure");
        if (g->policy.on_failure > ON_FAILURE_MOVE && config_replicated_resource(g))
                config_error(
                        t, place,
                        "group %s cannot have on-failure = %s, because a group with replicated data always fails over when its primary fails; use restart or move",
                        g->name, action);
        if (g->everywhere &&
            (g->policy.on_failure == ON_FAILURE_BLOCK || g->policy.on_failure == ON_FAILURE_FENCE))
                config_error(
                        t, place,
                        "group %s cannot have on-failure = %s, because it runs on all of its nodes (everywhere = yes); use restart, stop, ignore or standby",
                        g->name, action);
}

/* Validates the case in which the `restart-with` setting of `g` names an `everywhere` group. `g` then
 * restarts together with the instance of that group on its own node. Every node of `g` must therefore run
 * such an instance. */
static void validate_restart_dependencies(struct config_tree *t, const struct config *c,
                                          const struct config_group *g)
{
        for (char *const *name = g->restart_with; name && *name; name++) {
                int index = config_find_group(c, *name);
                if (index < 0 || !c->group[index].everywhere)
                        continue;
                const struct config_group *provider = &c->group[index];
                bool local = provider->policy.instances == 0;
                for (size_t i = 0; i < g->node_count; i++)
                        local = local && memchr(provider->node, g->node[i], provider->node_count);
                if (!local)
                        config_error(
                                t, config_setting_location(t, g, "restart-with"),
                                "group %s cannot restart with group %s, which has everywhere = yes but might not "
                                "run on every node of group %s; use 'after' instead of 'restart-with'",
                                g->name, *name, g->name);
        }
}

void config_validate_instances(struct config_tree *t, const struct config *c, const struct config_group *g)
{
        struct config_location place = config_setting_location(t, g, "instances");

        validate_restart_dependencies(t, c, g);
        if (g->policy.instances && !g->everywhere)
                config_error(t, place,
                             "group %s: the 'instances' setting applies only to a group that runs on several "
                             "nodes at once; add everywhere = yes, or remove 'instances'",
                             g->name);
        for (size_t i = 0; g->policy.instances && i < g->resource_count; i++)
                if (g->resource[i].kind == RESOURCE_GLUSTER)
                        config_error(
                                t, place,
                                "group %s: the GlusterFS volume %s keeps a replica on every node of the group, so the group must run on all of them; remove the 'instances' setting",
                                g->name, g->resource[i].name);
        for (char *const *name = g->with; name && *name; name++) {
                int other = config_find_group(c, *name);
                if (other >= 0 && c->group[other].policy.instances)
                        config_error(
                                t, config_setting_location(t, g, "with"),
                                "group %s cannot run with group %s, which the 'instances' setting limits to some "
                                "of its nodes; use 'after' instead of 'with', or remove 'instances'",
                                g->name, *name);
        }
}
