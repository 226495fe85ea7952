/* Rejects failure actions and instance limits that a group cannot support. Called by judge_company(). */
#include "config/validate/failure_actions.h"

#include "config/validate/constraints.h"
#include "config/schema/schema.h"

#include <string.h>

static void judge_fenceable(struct tree *t, const struct config *c, const struct config_group *g,
                            const char *word)
{
        for (size_t i = 0; i < g->node_count; i++)
                if (!config_can_fence(c, g->node[i])) {
                        tree_mistake(
                                t, judge_place(t, g, word),
                                "group %s has %s = fence, but no fence device can power off node %s; add a fence section for that node",
                                g->name, word, c->node[g->node[i]].name);
                        return;
                }
}

void judge_failure(struct tree *t, const struct config *c, const struct config_group *g)
{
        struct config_place place = judge_place(t, g, "on-failure");
        const char *action = failure_actions[g->on_failure];

        if (g->on_failure == ON_FAILURE_FENCE)
                judge_fenceable(t, c, g, "on-failure");
        if (g->on_stop_failure == STOP_FAILURE_FENCE)
                judge_fenceable(t, c, g, "on-stop-failure");
        if (g->on_failure > ON_FAILURE_MOVE && config_copy(g))
                tree_mistake(
                        t, place,
                        "group %s cannot have on-failure = %s, because a group with replicated data always fails over when its primary fails; use restart or move",
                        g->name, action);
        if (g->everywhere && (g->on_failure == ON_FAILURE_BLOCK || g->on_failure == ON_FAILURE_FENCE))
                tree_mistake(
                        t, place,
                        "group %s cannot have on-failure = %s, because it runs on all of its nodes (everywhere = yes); use restart, stop, ignore or standby",
                        g->name, action);
}

/* Validates the case in which the `restart-with` setting of `g` names an `everywhere` group. `g` then
 * restarts together with the instance of that group on its own node. Every node of `g` must therefore run
 * such an instance. */
static void judge_providers(struct tree *t, const struct config *c, const struct config_group *g)
{
        for (char *const *name = g->restart_with; name && *name; name++) {
                int index = config_find_group(c, *name);
                if (index < 0 || !c->group[index].everywhere)
                        continue;
                const struct config_group *provider = &c->group[index];
                bool local = provider->instances == 0;
                for (size_t i = 0; i < g->node_count; i++)
                        local = local && memchr(provider->node, g->node[i], provider->node_count);
                if (!local)
                        tree_mistake(
                                t, judge_place(t, g, "restart-with"),
                                "group %s cannot restart with group %s, which has everywhere = yes but might not "
                                "run on every node of group %s; use 'after' instead of 'restart-with'",
                                g->name, *name, g->name);
        }
}

void judge_instances(struct tree *t, const struct config *c, const struct config_group *g)
{
        struct config_place place = judge_place(t, g, "instances");

        judge_providers(t, c, g);
        if (g->instances && !g->everywhere)
                tree_mistake(t, place,
                             "group %s: the 'instances' setting applies only to a group that runs on several "
                             "nodes at once; add everywhere = yes, or remove 'instances'",
                             g->name);
        for (size_t i = 0; g->instances && i < g->resource_count; i++)
                if (g->resource[i].kind == RESOURCE_GLUSTER)
                        tree_mistake(
                                t, place,
                                "group %s: the GlusterFS volume %s keeps a replica on every node of the group, so the group must run on all of them; remove the 'instances' setting",
                                g->name, g->resource[i].name);
        for (char *const *name = g->with; name && *name; name++) {
                int other = config_find_group(c, *name);
                if (other >= 0 && c->group[other].instances)
                        tree_mistake(
                                t, judge_place(t, g, "with"),
                                "group %s cannot run with group %s, which the 'instances' setting limits to some "
                                "of its nodes; use 'after' instead of 'with', or remove 'instances'",
                                g->name, *name);
        }
}
