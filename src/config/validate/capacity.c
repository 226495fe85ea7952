/* Compares the load of groups with the capacity of nodes, and limits the number of virtual IPs per node.
 * Called by config_validate_constraints(). */
#include "config/validate/validate.h"

#include "config/strict.h"

#include <string.h>

static bool group_has_node(const struct cluster_group *g, uint8_t node)
{
        return memchr(g->node, node, g->node_count) != NULL;
}

/* Validation of the groups' `load` against the nodes' `capacity`. */

/* Returns the node's capacity minus the load of its `everywhere` groups. */
static int64_t remaining_capacity(const struct cluster_settings *s, uint8_t node)
{
        int64_t left = s->capacity[node];

        for (uint8_t g = 0; g < s->group_count; g++)
                if (s->group[g].everywhere && group_has_node(&s->group[g], node))
                        left -= s->group[g].policy.load;
        return left;
}

static void validate_node_capacities(struct config_tree *t, const struct config *c,
                                     const struct cluster_settings *s)
{
        for (uint8_t i = 0; i < s->node_count; i++)
                if (s->capacity[i] && remaining_capacity(s, i) < 0)
                        config_error(
                                t, c->node[i].place,
                                "node %s: capacity %u is less than %lld, the total load of the groups that "
                                "always run on this node (everywhere = yes); increase the node's 'capacity' "
                                "or decrease the 'load' of those groups",
                                s->node_name[i], s->capacity[i],
                                (long long)s->capacity[i] - (long long)remaining_capacity(s, i));
}

/* Returns the bit set of `g` and all groups that must run on the same node as `g`. So that callers process
 * each such set once, returns 0 unless `g` is the group with the lowest index in its set. Also returns 0 for
 * an `everywhere` group. */
static uint64_t colocated_groups_if_first(const struct cluster_settings *s, uint8_t g)
{
        uint64_t unit = s->group[g].with | 1ULL << g;

        return s->group[g].everywhere || unit & ((1ULL << g) - 1) ? 0 : unit;
}

static bool can_node_run_groups(const struct cluster_settings *s, uint64_t unit, uint8_t node)
{
        for (; unit; unit &= unit - 1)
                if (!group_has_node(&s->group[__builtin_ctzll(unit)], node))
                        return false;
        return true;
}

static long long total_load(const struct cluster_settings *s, uint64_t unit)
{
        long long load = 0;

        for (; unit; unit &= unit - 1)
                load += s->group[__builtin_ctzll(unit)].policy.load;
        return load;
}

static void validate_group_load(struct config_tree *t, const struct config *c,
                                const struct cluster_settings *s, uint8_t g)
{
        uint64_t unit = colocated_groups_if_first(s, g);
        long long load = total_load(s, unit), maximum = -1;

        for (uint8_t i = 0; i < s->node_count && unit; i++) {
                if (!can_node_run_groups(s, unit, i))
                        continue;
                if (s->capacity[i] == 0)
                        return;
                if (remaining_capacity(s, i) > maximum)
                        maximum = remaining_capacity(s, i);
        }
        if (maximum >= 0 && load > maximum)
                config_error(
                        t, config_setting_location(t, &c->group[g], "load"),
                        "group %s%s: load %lld exceeds the available capacity of every eligible node (at most "
                        "%lld); decrease the group's 'load' or increase the 'capacity' of a node",
                        s->group[g].name, unit & (unit - 1) ? " and the groups that run with it" : "", load,
                        maximum);
}

/* Validation of the number of virtual IPs per node. */

static size_t count_vips(const struct config *c, uint64_t unit)
{
        size_t n = 0;

        for (; unit; unit &= unit - 1) {
                const struct config_group *g = &c->group[__builtin_ctzll(unit)];
                for (size_t i = 0; i < g->resource_count; i++)
                        n += g->resource[i].kind == RESOURCE_ADDRESS;
        }
        return n;
}

#define TOTAL_VIPS_MAX (GROUPS_MAX * RESOURCES_MAX)
#define LOAD_INFINITE  INT64_MAX

/* Returns the largest number of virtual IPs that the node could hold when other nodes fail. This is a
 * knapsack problem: choose the groups with the most addresses whose total load fits the node's capacity.
 * Groups that must run together are chosen as one item. `apart` constraints are ignored. */
static size_t max_vips_on_node(const struct config *c, const struct cluster_settings *s, uint8_t node)
{
        /* least[n] is the smallest total load of any choice of groups that has exactly n addresses. */
        int64_t minimum[TOTAL_VIPS_MAX + 1] = {0};
        int64_t remaining = s->capacity[node] ? remaining_capacity(s, node) : LOAD_INFINITE - 1;
        size_t all = 0;

        for (size_t n = 1; n <= TOTAL_VIPS_MAX; n++)
                minimum[n] = LOAD_INFINITE;
        for (uint8_t g = 0; g < s->group_count; g++) {
                uint64_t unit = colocated_groups_if_first(s, g);
                size_t more = count_vips(c, unit);
                if (more == 0 || !can_node_run_groups(s, unit, node))
                        continue;
                all += more;
                for (size_t n = all; n >= more; n--)
                        if (minimum[n - more] != LOAD_INFINITE &&
                            minimum[n - more] + total_load(s, unit) < minimum[n])
                                minimum[n] = minimum[n - more] + total_load(s, unit);
        }
        while (all > 0 && minimum[all] > remaining)
                all--;
        return all;
}

static void validate_vip_limit(struct config_tree *t, const struct config *c,
                               const struct cluster_settings *s)
{
        for (uint8_t i = 0; i < s->node_count; i++) {
                size_t maximum = max_vips_on_node(c, s, i);
                if (config_is_strict() && maximum > VIRTUAL_IPS_MAX)
                        config_error(
                                t, c->node[i].place,
                                "node %s could receive %zu virtual IPs when other nodes fail, but the maximum per "
                                "node is %d; remove the node from the 'nodes' setting of some groups, or set the "
                                "node's 'capacity' so that it runs fewer groups",
                                s->node_name[i], maximum, VIRTUAL_IPS_MAX);
        }
}

void config_validate_capacity(struct config_tree *t, const struct config *c, const struct cluster_settings *s)
{
        validate_node_capacities(t, c, s);
        for (uint8_t g = 0; g < s->group_count; g++)
                validate_group_load(t, c, s, g);
        validate_vip_limit(t, c, s);
}
