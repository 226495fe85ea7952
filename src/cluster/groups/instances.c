/* The setting `instances`: a group with `everywhere = yes` runs on only some of its nodes.
 *
 * Each node decides for itself, from what the other nodes report. Instances stay on healthy nodes, and
 * a missing one starts on the first idle node of the group's list. Nothing in such a group is exclusive, so a
 * surplus instance on a node without a quorum is no safety problem. */
#include "cluster/cluster_internal.h"
#include "cluster/groups/policies.h"
#include "cluster/placement/retry.h"

bool group_is_running_on(const struct cluster *c, uint8_t g, uint8_t node)
{
        enum ownership_state state = cluster_group_report(c, node, g).state;

        return peer_is_online(c, node) && (state == OWNERSHIP_STARTING || state == OWNERSHIP_STARTED);
}

/* Returns 0 for a healthy node, 1 for a degraded one, and 2 for a node that cannot run the group. */
static int instance_rank(const struct cluster *c, uint8_t g, uint8_t node)
{
        enum eligibility p = eligibility_of_node(c, g, node);

        return p == ELIGIBILITY_OK ? 0 : p == ELIGIBILITY_DEGRADED ? 1 : 2;
}

/* Returns whether this node keeps its instance. If two nodes have started one at the same time, the later
 * node in the list stops it again. A node that is degraded or not ready leaves its instance to a better one. A
 * retry on a node with a failure record never displaces an instance on a node without one, and
 * displaces another retry only when its own start has succeeded. */
static bool should_keep_instance(const struct cluster *c, uint8_t g)
{
        const struct cluster_group *group = &c->settings->group[g];
        int own = instance_rank(c, g, c->settings->self);
        bool yields = retry_is_enabled(c, g) && cluster_has_lease(c, c->now), earlier = true;
        const struct assignment *a = group_assignment(c, g);
        uint64_t failed = a && yields ? a->failed : 0;
        bool own_failed = failed >> c->settings->self & 1;
        uint8_t ahead = 0;

        for (uint8_t i = 0; i < group->node_count; i++) {
                uint8_t node = group->node[i];
                int rank = instance_rank(c, g, node);
                if (is_self(c, node))
                        earlier = false;
                else if ((failed >> node & 1) != own_failed && own < 2 && rank < 2 &&
                         group_is_running_on(c, g, node))
                        ahead += own_failed;
                else if (own_failed && cluster_group_report(c, node, g).state == OWNERSHIP_STARTING)
                        continue;
                else if (yields && rank != own)
                        ahead += rank < own;
                else
                        ahead += earlier && rank < 2 && group_is_running_on(c, g, node);
        }
        return ahead < group->policy.instances;
}

/* Returns whether this node starts an instance. It does so if fewer than `instances` other nodes have one or
 * are ahead of this node in line for one. An instance that is still stopping is counted, so that a planned
 * change never exceeds the limit. */
static bool should_start_instance(const struct cluster *c, uint8_t g)
{
        const struct cluster_group *group = &c->settings->group[g];
        int own = instance_rank(c, g, c->settings->self);
        uint8_t taken = 0;
        bool earlier = true;

        for (uint8_t i = 0; i < group->node_count; i++) {
                uint8_t node = group->node[i];
                if (is_self(c, node))
                        earlier = false;
                else if (peer_is_online(c, node))
                        taken += cluster_group_report(c, node, g).state != OWNERSHIP_NONE ||
                                 instance_rank(c, g, node) < own ||
                                 (earlier && instance_rank(c, g, node) == own);
        }
        return own < 2 && taken < group->policy.instances;
}

bool instances_may_run_here(const struct cluster *c, uint8_t g)
{
        if (c->settings->group[g].policy.instances == 0)
                return true;
        if (c->ownership[g].state != OWNERSHIP_NONE)
                return c->state.document.maintenance || should_keep_instance(c, g);
        /* Start no instance during the first failure timeout, because a new haven-core does not know yet what
         * the other nodes run. */
        return cluster_has_lease(c, c->now) && !c->state.document.maintenance &&
               instant_reached(c->now, instant_add(c->started, c->timing.dead)) &&
               should_start_instance(c, g);
}

bool cluster_is_spare_node_for_group(const struct cluster *c, uint8_t group, uint8_t node)
{
        const struct cluster_group *g = &c->settings->group[group];
        uint8_t running = 0;

        for (uint8_t i = 0; g->policy.instances && i < g->node_count; i++)
                running += group_is_running_on(c, group, g->node[i]);
        return g->policy.instances && running >= g->policy.instances &&
               cluster_group_report(c, node, group).state == OWNERSHIP_NONE &&
               eligibility_code(eligibility_of_node(c, group, node)) != CODE_MARKED_FAILED;
}
