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

static void init_cluster_model(struct cluster_model *model, const struct cluster_settings *settings)
{
        memset(model, 0, sizeof(*model));
        model->settings = settings;
        for (uint8_t g = 0; g < settings->group_count; g++)
                maintenance_add_group(&model->document, &settings->group[g]);
}

static enum eligibility get_node_eligibility(const struct cluster_model *model, uint8_t g, uint8_t node)
{
        const struct cluster_group *group = &model->settings->group[g];

        if (model->failed & 1ULL << node)
                return ELIGIBILITY_OFFLINE;
        if (model->settings->initial_standby & 1ULL << node)
                return ELIGIBILITY_STANDBY;
        if (group->never_promoted & 1ULL << node)
                return ELIGIBILITY_NEVER_PROMOTED;
        return memchr(group->node, node, group->node_count) ? ELIGIBILITY_OK : ELIGIBILITY_NOT_LISTED;
}

static void build_placement_query(const struct cluster_model *model, struct placement_query *q)
{
        q->settings = model->settings;
        q->document = &model->document;
        memset(q->penalty, 0, sizeof(q->penalty));
        for (uint8_t g = 0; g < model->settings->group_count; g++) {
                q->stable[g] = UINT64_MAX;
                q->provider_holder[g] = 0;
                for (uint8_t i = 0; i < model->settings->node_count; i++)
                        q->eligibility[g][i] = (uint8_t)get_node_eligibility(model, g, i);
        }
}

static bool apply_placement(struct cluster_model *model, const struct placement *to)
{
        bool moved = false;

        for (uint8_t g = 0; g < model->settings->group_count; g++) {
                struct assignment *a = document_find_group(&model->document, model->settings->group[g].id);
                moved |= a->owner != to[g].to;
                a->owner = to[g].to;
        }
        return moved;
}

/* Returns true if the remaining nodes and the arbiter form a majority. */
static bool has_quorum(const struct cluster_model *model)
{
        unsigned votes = model->settings->node_count,
                 left = votes - (unsigned)__builtin_popcountll(model->failed);
        unsigned arbiter = model->settings->arbiter != CLUSTER_ARBITER_ABSENT;

        return left > 0 && left + arbiter >= (votes + arbiter) / 2 + 1;
}

/* Returns the nodes that run the `everywhere` group `g`, as a bit mask. Instances on surviving nodes keep
 * running. Further instances are started on other nodes, in the order of the group's node list. If the group
 * limits its number of instances, a new one is started only up to that limit, and only with quorum. */
static uint64_t compute_instance_nodes(const struct cluster_model *model, uint8_t g, bool quorum)
{
        const struct cluster_group *group = &model->settings->group[g];
        uint64_t nodes = model->running_on[g] & ~model->failed;

        for (uint8_t i = 0; i < group->node_count; i++)
                if (!group->policy.instances ||
                    (quorum && __builtin_popcountll(nodes) < group->policy.instances))
                        nodes |= 1ULL << group->node[i] & ~(model->failed | model->settings->initial_standby);
        return nodes;
}

/* Fills `scenario->running_on` with the nodes on which each group actually runs, taking dependencies into account.
 * If a group runs nowhere, the groups that name it in `after` cannot start, and those that name it in
 * `restart-with` also stop where they are already running. */
static void compute_running_nodes(struct cluster_model *model, struct prove_scenario *scenario)
{
        const struct cluster_settings *s = model->settings;
        uint64_t down = 0, before;

        for (uint8_t g = 0; g < s->group_count; g++)
                scenario->running_on[g] = prove_is_group_kept_stopped(scenario, g) ? 0
                                          : s->group[g].everywhere
                                                  ? compute_instance_nodes(model, g, scenario->quorum)
                                          : scenario->quorum && scenario->group[g].to != NODE_NONE
                                                  ? 1ULL << scenario->group[g].to
                                                  : 0;
        do {
                before = down;
                for (uint8_t g = 0; g < s->group_count; g++) {
                        if (s->group[g].after & down)
                                scenario->running_on[g] &=
                                        s->group[g].restart_with & down ? 0 : model->running_on[g];
                        down |= scenario->running_on[g] ? 0 : 1ULL << g;
                }
        } while (down != before);
        memcpy(model->running_on, scenario->running_on, sizeof(model->running_on));
}

static void place_until_stable(struct cluster_model *model, struct prove_scenario *scenario)
{
        struct placement_query q = {0};
        struct placement turn[CLUSTER_GROUPS_MAX];

        scenario->quorum = has_quorum(model);
        build_placement_query(model, &q);
        placement_compute(&q, scenario->group);
        /* Repeat the placement until nothing moves. A group's result is updated only if its node changes, so
         * that the reported reason is that of its last move rather than "it stays where it is". */
        bool moved = apply_placement(model, scenario->group);
        for (int i = 0; moved && i < PLACEMENT_ROUNDS_MAX; i++) {
                placement_compute(&q, turn);
                moved = apply_placement(model, turn);
                for (uint8_t g = 0; g < model->settings->group_count; g++)
                        if (turn[g].to != scenario->group[g].to)
                                scenario->group[g] = turn[g];
        }
        compute_running_nodes(model, scenario);
        for (uint8_t i = 0; i < model->settings->node_count; i++) {
                uint64_t there = 0;
                for (uint8_t g = 0; g < model->settings->group_count; g++)
                        there |= scenario->group[g].to == i ? 1ULL << g : 0;
                scenario->load[i] = model->failed & 1ULL << i ? 0 : placement_node_load(&q, there, i);
        }
}

static void simulate_node_failure(struct cluster_model *model, uint8_t node, struct prove_scenario *scenario)
{
        scenario->failed[scenario->failed_count++] = node;
        model->failed |= 1ULL << node;
        place_until_stable(model, scenario);
}

static struct prove_scenario simulate_two_failures(const struct cluster_model *healthy, uint8_t first,
                                                   uint8_t second)
{
        struct cluster_model model = *healthy;
        struct prove_scenario scenario = {0};

        simulate_node_failure(&model, first, &scenario);
        simulate_node_failure(&model, second, &scenario);
        return scenario;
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
        struct prove_scenario scenario = {0};

        init_cluster_model(&healthy, settings);
        place_until_stable(&healthy, &scenario);
        on_case(user, &scenario);
        for (uint8_t i = 0; i < settings->node_count; i++) {
                p = healthy;
                scenario = (struct prove_scenario){0};
                simulate_node_failure(&p, i, &scenario);
                on_case(user, &scenario);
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

bool prove_is_group_kept_stopped(const struct prove_scenario *scenario, uint8_t group)
{
        enum placement_reason why = scenario->group[group].reason;

        return why == PLACEMENT_DISABLED || why == PLACEMENT_DEPENDENCY_STOPPED || why == PLACEMENT_SUSPENDED;
}

bool prove_is_group_down(const struct prove_scenario *scenario, const struct cluster_settings *settings,
                         uint8_t group)
{
        return !settings->group[group].everywhere && !scenario->running_on[group] &&
               !prove_is_group_kept_stopped(scenario, group);
}
