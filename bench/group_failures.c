/* For bench/cibs: applies havend's placement code to groups that cannot start on some nodes.
 *
 *   group-failures FILE
 *
 * Each input line has a group of the configuration FILE and nodes, as in "web alpha,beta". Each output line
 * has GROUP=NODES for every group, with the nodes that run it once the healthy cluster has recorded those
 * failures. A group that is only retried does not count as running. */
#include "base/text.h"
#include "cluster/groups/maintenance.h"
#include "cluster/placement/placement.h"
#include "config/cluster_settings.h"

#include <stdio.h>

#define ROUNDS_MAX 64

static struct cluster_settings settings;

struct model {
        struct document document;
        uint64_t broken[CLUSTER_GROUPS_MAX], running[CLUSTER_GROUPS_MAX];
        struct placement placement[CLUSTER_GROUPS_MAX];
};

static enum eligibility get_eligibility(const struct model *m, uint8_t g, uint8_t node)
{
        const struct cluster_group *group = &settings.group[g];

        if (settings.initial_standby & 1ULL << node)
                return ELIGIBILITY_STANDBY;
        if (!is_in_node_list(group, node))
                return ELIGIBILITY_NOT_LISTED;
        for (uint64_t left = group->with_everywhere; left; left &= left - 1)
                if (m->broken[__builtin_ctzll(left)] & 1ULL << node)
                        return ELIGIBILITY_COMPANION_FAILED;
        return m->broken[g] & 1ULL << node ? ELIGIBILITY_RETRY : ELIGIBILITY_OK;
}

static void place_groups(struct model *m)
{
        struct placement_query q = {.settings = &settings, .document = &m->document};

        for (uint8_t g = 0; g < settings.group_count; g++) {
                q.stable[g] = UINT64_MAX;
                q.retried |= (uint64_t)(m->broken[g] != 0) << g;
                q.last_tried[g] = NODE_NONE;
                for (uint8_t node = 0; node < settings.node_count; node++)
                        q.eligibility[g][node] = (uint8_t)get_eligibility(m, g, node);
        }
        for (int round = 0; round < ROUNDS_MAX; round++) {
                placement_compute(&q, m->placement);
                for (uint8_t g = 0; g < settings.group_count; g++)
                        document_find_group(&m->document, settings.group[g].id)->owner = m->placement[g].to;
        }
}

/* Returns the nodes on which the group would run if it depended on no other group's start. */
static uint64_t assigned_nodes(const struct model *m, uint8_t g)
{
        const struct cluster_group *group = &settings.group[g];
        const struct placement *p = &m->placement[g];
        uint64_t usable = 0;

        for (uint8_t node = 0; node < settings.node_count; node++)
                usable |= (uint64_t)(get_eligibility(m, g, node) == ELIGIBILITY_OK) << node;
        if (p->reason != PLACEMENT_EVERYWHERE)
                return p->to == NODE_NONE ? 0 : usable & 1ULL << p->to;
        uint64_t nodes = m->running[g] & usable;
        for (uint8_t i = 0; i < group->node_count; i++)
                if (!group->policy.instances || __builtin_popcountll(nodes) < group->policy.instances)
                        nodes |= usable & 1ULL << group->node[i];
        return nodes;
}

/* A group does not start without the groups in `after`, and stops with those in `restart-with`. */
static void settle(struct model *m)
{
        uint64_t now[CLUSTER_GROUPS_MAX] = {0};

        place_groups(m);
        for (uint8_t g = 0; g < settings.group_count; g++)
                now[g] = assigned_nodes(m, g);
        for (uint8_t round = 0; round < settings.group_count; round++)
                for (uint8_t g = 0; g < settings.group_count; g++)
                        for (uint64_t left = settings.group[g].after; left; left &= left - 1) {
                                int o = __builtin_ctzll(left);
                                bool restarts = settings.group[g].restart_with & 1ULL << o;
                                uint64_t served = now[o] && !(restarts && settings.group[o].everywhere)
                                                          ? UINT64_MAX
                                                          : now[o];
                                now[g] &= served | (restarts ? 0 : m->running[g]);
                        }
        memcpy(m->running, now, settings.group_count * sizeof(now[0]));
}

static void print_running_nodes(const struct model *m)
{
        for (uint8_t g = 0; g < settings.group_count; g++) {
                printf(" %s=", settings.group[g].name);
                for (uint64_t left = m->running[g]; left; left &= left - 1)
                        printf("%s,", settings.node_name[__builtin_ctzll(left)]);
        }
        putchar('\n');
}

static void print_error(void *user, const char *file, int line, const char *text)
{
        fprintf(stderr, "%s:%d: %s\n", file, line, text);
}

int main(int argc, char **argv)
{
        static struct model healthy, m;
        struct config *c = argc == 2 ? config_load(argv[1], print_error, nullptr) : nullptr;
        char name[256], nodes[4096];

        if (!c)
                return 2;
        config_to_cluster_settings(c, &settings);
        for (uint8_t g = 0; g < settings.group_count; g++)
                maintenance_add_group(&healthy.document, &settings.group[g]);
        settle(&healthy);
        while (scanf("%255s %4095s", name, nodes) == 2 && config_find_group(c, name) >= 0) {
                m = healthy;
                for (uint8_t i = 0; i < settings.node_count; i++)
                        m.broken[config_find_group(c, name)] |=
                                (uint64_t)text_list_contains(nodes, settings.node_name[i]) << i;
                settle(&m);
                print_running_nodes(&m);
        }
        config_free(c);
        return feof(stdin) ? 0 : 2;
}
