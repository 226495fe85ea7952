/* Simulates node failures by running the cluster's placement code (cluster/placement/placement.h) on a model
 * of the cluster. */
#include "tools/cli/failure_simulation.h"

#include "cluster/groups/maintenance.h"

#include <string.h>

/* Maximum number of times that the placement of the groups is recomputed. It is repeated until no group
 * moves, because each move can free capacity for another group. */
#define PLACEMENT_ROUNDS_MAX 64

struct cluster_model {
        const struct cluster_settings *settings;
        struct document document;
        uint64_t failed; /* bit i: node i has failed */
        uint64_t running_on[CLUSTER_GROUPS_MAX];
};

static void init_cluster_model(struct cluster_model *p, const struct cluster_settings *settings)
{
        memset(p, 0, sizeof(*p));
        p->settings = settings;
        for (uint8_t g = 0; g < settings->group_count; g++)
                maintenance_add_group(&p->document, &settings->group[g]);
}

static enum eligibility get_node_eligibility(const struct cluster_model *p, uint8_t g, uint8_t node)
{
        const struct cluster_group *group = &p->settings->group[g];

        if (p->failed & 1ULL << node)
                return ELIGIBILITY_OFFLINE;
        if (p->settings->initial_standby & 1ULL << node)
                return ELIGIBILITY_STANDBY;
        if (group->never_promoted & 1ULL << node)
                return ELIGIBILITY_NEVER_PROMOTED;
        return memchr(group->node, node, group->node_count) ? ELIGIBILITY_OK : ELIGIBILITY_NOT_LISTED;
}

static void build_placement_query(const struct cluster_model *p, struct placement_query *q)
{
        q->settings = p->settings;
        q->document = &p->document;
        memset(q->penalty, 0, sizeof(q->penalty));
        for (uint8_t g = 0; g < p->settings->group_count; g++) {
                q->stable[g] = UINT64_MAX;
                q->provider_holder[g] = 0;
                for (uint8_t i = 0; i < p->settings->node_count; i++)
                        q->eligibility[g][i] = (uint8_t)get_node_eligibility(p, g, i);
        }
}

static bool apply_placement(struct cluster_model *p, const struct placement *to)
{
        bool moved = false;

        for (uint8_t g = 0; g < p->settings->group_count; g++) {
                struct assignment *a = document_find_group(&p->document, p->settings->group[g].id);
                moved |= a->owner != to[g].to;
                a->owner = to[g].to;
        }
        return moved;
}

/* Returns true if the remaining nodes and the arbiter form a majority. */
static bool has_quorum(const struct cluster_model *p)
{
        unsigned votes = p->settings->node_count, left = votes - (unsigned)__builtin_popcountll(p->failed);
        unsigned arbiter = p->settings->arbiter != CLUSTER_ARBITER_ABSENT;

        return left > 0 && left + arbiter >= (votes + arbiter) / 2 + 1;
}

/* Returns the nodes that run the `everywhere` group `g`, as a bit mask. Instances on surviving nodes keep
 * running. Further instances are started on other nodes, in the order of the group's node list. If the group
 * limits its number of instances, a new one is started only up to that limit, and only with quorum. */
static uint64_t compute_instance_nodes(const struct cluster_model *p, uint8_t g, bool quorum)
{
        const struct cluster_group *group = &p->settings->group[g];
        uint64_t nodes = p->running_on[g] & ~p->failed;

        for (uint8_t i = 0; i < group->node_count; i++)
                if (!group->policy.instances ||
                    (quorum && __builtin_popcountll(nodes) < group->policy.instances))
                        nodes |= 1ULL << group->node[i] & ~(p->failed | p->settings->initial_standby);
        return nodes;
}

/* Fills `c->running_on` with the nodes on which each group actually runs, taking dependencies into account.
 * If a group runs nowhere, the groups that name it in `after` cannot start, and those that name it in
 * `restart-with` also stop where they are already running. */
static void compute_running_nodes(struct cluster_model *p, struct prove_scenario *c)
{
        const struct cluster_settings *s = p->settings;
        uint64_t down = 0, before;

        for (uint8_t g = 0; g < s->group_count; g++)
                c->running_on[g] = prove_is_group_kept_stopped(c, g) ? 0
                                   : s->group[g].everywhere          ? compute_instance_nodes(p, g, c->quorum)
                                   : c->quorum && c->group[g].to != NODE_NONE ? 1ULL << c->group[g].to
                                                                              : 0;
        do {
                before = down;
                for (uint8_t g = 0; g < s->group_count; g++) {
                        if (s->group[g].after & down)
                                c->running_on[g] &= s->group[g].restart_with & down ? 0 : p->running_on[g];
                        down |= c->running_on[g] ? 0 : 1ULL << g;
                }
        } while (down != before);
        memcpy(p->running_on, c->running_on, sizeof(p->running_on));
}

static void place_until_stable(struct cluster_model *p, struct prove_scenario *c)
{
        struct placement_query q = {0};
        struct placement turn[CLUSTER_GROUPS_MAX];

        c->quorum = has_quorum(p);
        build_placement_query(p, &q);
        placement_compute(&q, c->group);
        /* Repeat the placement until nothing moves. A group's result is updated only if its node changes, so
         * that the reported reason is that of its last move rather than "it stays where it is". */
        bool moved = apply_placement(p, c->group);
        for (int i = 0; moved && i < PLACEMENT_ROUNDS_MAX; i++) {
                placement_compute(&q, turn);
                moved = apply_placement(p, turn);
                for (uint8_t g = 0; g < p->settings->group_count; g++)
                        if (turn[g].to != c->group[g].to)
                                c->group[g] = turn[g];
        }
        compute_running_nodes(p, c);
        for (uint8_t i = 0; i < p->settings->node_count; i++) {
                uint64_t there = 0;
                for (uint8_t g = 0; g < p->settings->group_count; g++)
                        there |= c->group[g].to == i ? 1ULL << g : 0;
                c->load[i] = p->failed & 1ULL << i ? 0 : placement_node_load(&q, there, i);
        }
}

static void simulate_node_failure(struct cluster_model *p, uint8_t node, struct prove_scenario *c)
{
        c->failed[c->failed_count++] = node;
        p->failed |= 1ULL << node;
        place_until_stable(p, c);
}

static struct prove_scenario simulate_two_failures(const struct cluster_model *healthy, uint8_t first,
                                                   uint8_t second)
{
        struct cluster_model p = *healthy;
        struct prove_scenario c = {0};

        simulate_node_failure(&p, first, &c);
        simulate_node_failure(&p, second, &c);
        return c;
}

static bool has_same_placement(const struct prove_scenario *a, const struct prove_scenario *b, uint8_t groups)
{
        for (uint8_t g = 0; g < groups; g++)
                if (a->group[g].to != b->group[g].to || a->running_on[g] != b->running_on[g])
                        return false;
        return true;
}

void prove_simulate_failures(const struct cluster_settings *settings, prove_scenario_fn *on_case, void *user)
{
        struct cluster_model healthy, p;
        struct prove_scenario c = {0};

        init_cluster_model(&healthy, settings);
        place_until_stable(&healthy, &c);
        on_case(user, &c);
        for (uint8_t i = 0; i < settings->node_count; i++) {
                p = healthy;
                c = (struct prove_scenario){0};
                simulate_node_failure(&p, i, &c);
                on_case(user, &c);
        }
        for (uint8_t i = 0; i < settings->node_count; i++)
                for (uint8_t j = (uint8_t)(i + 1); j < settings->node_count; j++) {
                        struct prove_scenario a = simulate_two_failures(&healthy, i, j),
                                              b = simulate_two_failures(&healthy, j, i);
                        a.order_independent = has_same_placement(&a, &b, settings->group_count);
                        on_case(user, &a);
                        if (!a.order_independent)
                                on_case(user, &b);
                }
}

bool prove_is_group_kept_stopped(const struct prove_scenario *c, uint8_t group)
{
        enum placement_reason why = c->group[group].reason;

        return why == PLACEMENT_DISABLED || why == PLACEMENT_DEPENDENCY_STOPPED || why == PLACEMENT_SUSPENDED;
}

bool prove_is_group_down(const struct prove_scenario *c, const struct cluster_settings *settings,
                         uint8_t group)
{
        return !settings->group[group].everywhere && !c->running_on[group] &&
               !prove_is_group_kept_stopped(c, group);
}
