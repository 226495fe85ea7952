/* Predicts whether a node would freeze a group or stop it (timing/restart_cost.h). The prediction serves the
 * status and the choice of the failure timeout; no safety rule depends on it. */
#include "cluster/cluster_internal.h"

void cluster_set_unfreezable(struct cluster *c, uint8_t group, bool unfreezable)
{
        c->ownership[group].restart.unfreezable = unfreezable;
}

/* Returns whether the node has reported that it cannot freeze the group. A peer's report counts only if that
 * peer has the same configuration, and thus the same group indices. */
static bool is_unfreezable_on(const struct cluster *c, uint8_t g, uint8_t node)
{
        if (is_self(c, node))
                return c->ownership[g].restart.unfreezable;
        return c->peer[node].status.config == c->settings->config &&
               c->peer[node].restart.unfreezable & 1ULL << g;
}

static enum freeze_obstacle direct_freeze_obstacle(const struct cluster *c, uint8_t g, uint8_t node)
{
        const struct cluster_group *group = &c->settings->group[g];

        if (group->freeze_timeout.us == 0 || group->exclusive_data)
                return FREEZE_OBSTACLE_CONFIG;
        if (group->replicated && arbiter_active_type(c) == CLUSTER_ARBITER_WEAK)
                return FREEZE_OBSTACLE_ARBITER;
        return is_unfreezable_on(c, g, node) ? FREEZE_OBSTACLE_NODE : FREEZE_OBSTACLE_NONE;
}

/* Returns a group on the node that `g` depends on, directly or not, and that cannot be frozen; or -1. */
static int unfreezable_dependency(const struct cluster *c, uint8_t g, uint8_t node)
{
        const struct cluster_group *groups = c->settings->group;
        uint64_t needed = groups[g].with | groups[g].after, visited = 1ULL << g;

        while (needed & ~visited) {
                uint8_t other = (uint8_t)__builtin_ctzll(needed & ~visited);
                visited |= 1ULL << other;
                if (groups[other].everywhere || cluster_group_report(c, node, other).state == OWNERSHIP_NONE)
                        continue;
                if (direct_freeze_obstacle(c, other, node) != FREEZE_OBSTACLE_NONE)
                        return other;
                needed |= groups[other].with | groups[other].after;
        }
        return -1;
}

struct freeze_prediction cluster_predict_freeze(const struct cluster *c, uint8_t group, uint8_t node)
{
        enum freeze_obstacle own = direct_freeze_obstacle(c, group, node);

        if (own != FREEZE_OBSTACLE_NONE)
                return (struct freeze_prediction){.obstacle = own};
        int other = unfreezable_dependency(c, group, node);
        if (other >= 0)
                return (struct freeze_prediction){FREEZE_OBSTACLE_DEPENDENCY, (uint8_t)other};
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (is_voter(c, i) && (is_self(c, i) ? cluster_supported_feature_level(c)
                                                     : c->peer[i].status.feature_level) < FEATURE_FREEZE)
                        return (struct freeze_prediction){FREEZE_OBSTACLE_OLD_VERSION, i};
        return (struct freeze_prediction){.obstacle = FREEZE_OBSTACLE_NONE};
}
