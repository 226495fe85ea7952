/* Tells the mirrors (replicated directory trees) on this node which node is their primary. That is normally
 * the owner of their group. */
#include "daemon/core/core.h"

#include "cluster/placement/what_if.h"

#include <string.h>

/* Returns whether a switchover is in progress and the previous owner has not stopped the group yet. Replicas
 * keep replicating from that node until it has stopped, so that they receive all its changes. */
static bool is_switchover_pending(const struct core *core, int group, const struct assignment *a)
{
        enum group_state s = GROUP_STOPPED;

        if (a->from != NODE_NONE && a->from != core->self)
                s = cluster_group_state_on_node(core->cluster, (uint8_t)group, a->from, instant_now());
        return s == GROUP_STARTED || s == GROUP_STOPPING;
}

/* Returns the node that is the primary of the group's mirrors, or -1 if there is none. During a switchover
 * (`moves`), that is still the previous owner. If the group was assigned to this node before havend was last
 * started, the assignment has ended, and the result is -1. */
static int find_primary_node(const struct core *core, const struct assignment *a, bool moves)
{
        if (moves)
                return a->from;
        if (!a || a->owner == NODE_NONE ||
            (a->owner == core->self && a->owner_boot != cluster_incarnation(core->cluster, a->owner).boot))
                return -1;
        return a->owner;
}

/* Promotable OCF resources use the same call to tell a switchover from a failover. */
static bool needs_owner(const struct config_group *g)
{
        for (size_t i = 0; i < g->resource_count; i++)
                if (g->resource[i].kind == RESOURCE_MIRROR || config_as_ocf(&g->resource[i])->promotable)
                        return true;
        return false;
}

void core_mirrors_update(struct core *core)
{
        for (size_t i = 0; i < core->config->group_count; i++) {
                const struct config_group *g = &core->config->group[i];
                const struct assignment *a =
                        document_find_group_hinted(cluster_document(core->cluster), g->id, i);
                if (!needs_owner(g) || !memchr(g->node, core->self, g->node_count))
                        continue;
                bool moves = a && is_switchover_pending(core, (int)i, a);
                uint8_t holder = !a ? NODE_NONE : a->from != NODE_NONE ? a->from : a->owner;
                bool planned =
                        holder != NODE_NONE && what_if_is_switchover(core->cluster, (uint8_t)i, holder);
                struct epoch epoch = {0};
                if (a)
                        epoch = moves ? a->from_epoch : a->epoch;
                engine_set_group_owner(core->engine, (int)i, find_primary_node(core, a, moves),
                                       (struct engine_epoch){.term = epoch.term, .n = epoch.n}, planned);
        }
}
