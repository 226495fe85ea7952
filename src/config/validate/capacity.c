/* Compares the load of groups with the capacity of nodes, and limits the number of virtual IPs per node.
 * Called by judge_company(). */
#include "config/validate/capacity.h"

#include "config/validate/constraints.h"
#include "config/strict.h"

#include <string.h>

static bool is_listed(const struct cluster_group *g, uint8_t node)
{
        return memchr(g->node, node, g->node_count) != NULL;
}

/* Load. */

/* Returns the node's capacity minus the load of its `everywhere` groups. */
static int64_t left_on(const struct cluster_settings *s, uint8_t node)
{
        int64_t left = s->capacity[node];

        for (uint8_t g = 0; g < s->group_count; g++)
                if (s->group[g].everywhere && is_listed(&s->group[g], node))
                        left -= s->group[g].load;
        return left;
}

static void judge_nodes(struct tree *t, const struct config *c, const struct cluster_settings *s)
{
        for (uint8_t i = 0; i < s->node_count; i++)
                if (s->capacity[i] && left_on(s, i) < 0)
                        tree_mistake(
                                t, c->node[i].place,
                                "node %s: capacity %u is less than %lld, the total load of the groups that "
                                "always run on this node (everywhere = yes); increase the node's 'capacity' "
                                "or decrease the 'load' of those groups",
                                s->node_name[i], s->capacity[i],
                                (long long)s->capacity[i] - (long long)left_on(s, i));
}

/* Returns the bit set of `g` and all groups that must run on the same node as `g`. So that callers process
 * each such set once, returns 0 unless `g` is the group with the lowest index in its set. Also returns 0 for
 * an `everywhere` group. */
static uint64_t unit_of(const struct cluster_settings *s, uint8_t g)
{
        uint64_t unit = s->group[g].with | 1ULL << g;

        return s->group[g].everywhere || unit & ((1ULL << g) - 1) ? 0 : unit;
}

static bool may_carry(const struct cluster_settings *s, uint64_t unit, uint8_t node)
{
        for (; unit; unit &= unit - 1)
                if (!is_listed(&s->group[__builtin_ctzll(unit)], node))
                        return false;
        return true;
}

static long long load_of(const struct cluster_settings *s, uint64_t unit)
{
        long long load = 0;

        for (; unit; unit &= unit - 1)
                load += s->group[__builtin_ctzll(unit)].load;
        return load;
}

static void judge_load(struct tree *t, const struct config *c, const struct cluster_settings *s, uint8_t g)
{
        uint64_t unit = unit_of(s, g);
        long long load = load_of(s, unit), most = -1;

        for (uint8_t i = 0; i < s->node_count && unit; i++) {
                if (!may_carry(s, unit, i))
                        continue;
                if (s->capacity[i] == 0)
                        return;
                if (left_on(s, i) > most)
                        most = left_on(s, i);
        }
        if (most >= 0 && load > most)
                tree_mistake(
                        t, judge_place(t, &c->group[g], "load"),
                        "group %s%s: load %lld exceeds the available capacity of every eligible node (at most "
                        "%lld); decrease the group's 'load' or increase the 'capacity' of a node",
                        s->group[g].name, unit & (unit - 1) ? " and the groups that run with it" : "", load,
                        most);
}

/* Virtual IPs. */

static size_t addresses_of(const struct config *c, uint64_t unit)
{
        size_t n = 0;

        for (; unit; unit &= unit - 1) {
                const struct config_group *g = &c->group[__builtin_ctzll(unit)];
                for (size_t i = 0; i < g->resource_count; i++)
                        n += g->resource[i].kind == RESOURCE_ADDRESS;
        }
        return n;
}

#define ADDRESSES_IN_ALL (GROUPS_MAX * RESOURCES_MAX)
#define NEVER            INT64_MAX

/* Returns the largest number of virtual IPs that the node could hold when other nodes fail. This is a
 * knapsack problem: choose the groups with the most addresses whose total load fits the node's capacity.
 * Groups that must run together are chosen as one item. `apart` constraints are ignored. */
static size_t most_addresses(const struct config *c, const struct cluster_settings *s, uint8_t node)
{
        /* least[n] is the smallest total load of any choice of groups that has exactly n addresses. */
        int64_t least[ADDRESSES_IN_ALL + 1] = {0};
        int64_t room = s->capacity[node] ? left_on(s, node) : NEVER - 1;
        size_t all = 0;

        for (size_t n = 1; n <= ADDRESSES_IN_ALL; n++)
                least[n] = NEVER;
        for (uint8_t g = 0; g < s->group_count; g++) {
                uint64_t unit = unit_of(s, g);
                size_t more = addresses_of(c, unit);
                if (more == 0 || !may_carry(s, unit, node))
                        continue;
                all += more;
                for (size_t n = all; n >= more; n--)
                        if (least[n - more] != NEVER && least[n - more] + load_of(s, unit) < least[n])
                                least[n] = least[n - more] + load_of(s, unit);
        }
        while (all > 0 && least[all] > room)
                all--;
        return all;
}

static void judge_addresses(struct tree *t, const struct config *c, const struct cluster_settings *s)
{
        for (uint8_t i = 0; i < s->node_count; i++) {
                size_t most = most_addresses(c, s, i);
                if (strict() && most > FLOATING_MAX)
                        tree_mistake(
                                t, c->node[i].place,
                                "node %s could receive %zu virtual IPs when other nodes fail, but the maximum per "
                                "node is %d; remove the node from the 'nodes' setting of some groups, or set the "
                                "node's 'capacity' so that it runs fewer groups",
                                s->node_name[i], most, FLOATING_MAX);
        }
}

void judge_room(struct tree *t, const struct config *c, const struct cluster_settings *s)
{
        judge_nodes(t, c, s);
        for (uint8_t g = 0; g < s->group_count; g++)
                judge_load(t, c, s, g);
        judge_addresses(t, c, s);
}
