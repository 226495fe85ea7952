/* Runs placement on a modified copy of the cluster's state (what_if.h). */
#include "cluster/placement/what_if.h"

#include "cluster/cluster_internal.h"

#define ITERATIONS_MAX 64

static void apply_scenario(const struct what_if_scenario *what, struct placement_query *q, struct document *d)
{
        for (uint8_t g = 0; g < q->settings->group_count; g++)
                for (uint8_t i = 0; i < q->settings->node_count; i++)
                        if (what->lost & 1ULL << i)
                                q->eligibility[g][i] = ELIGIBILITY_OFFLINE;
                        else if (what->standby & 1ULL << i && q->eligibility[g][i] != ELIGIBILITY_OFFLINE)
                                q->eligibility[g][i] = ELIGIBILITY_STANDBY;
        for (uint64_t left = what->failing; left; left &= left - 1)
                q->eligibility[__builtin_ctzll(left)][q->settings->self] = ELIGIBILITY_FAILED;
        if (what->group >= q->settings->group_count)
                return;
        for (uint64_t unit = placement_colocated_groups(q, what->group); unit; unit &= unit - 1) {
                struct assignment *a = document_find_group(d, q->settings->group[__builtin_ctzll(unit)].id);
                if (a)
                        a->move_target = what->to;
        }
}

static bool apply_placements(const struct cluster_settings *s, const struct placement *to, struct document *d)
{
        bool moved = false;

        for (uint8_t g = 0; g < s->group_count; g++) {
                struct assignment *a = document_find_group(d, s->group[g].id);
                if (!a || s->group[g].everywhere || to[g].reason == PLACEMENT_SUSPENDED)
                        continue;
                moved |= a->owner != to[g].to;
                a->owner = to[g].to;
        }
        return moved;
}

void what_if_simulate(const struct cluster *c, const struct what_if_scenario *what,
                      struct placement ret_group[static CLUSTER_GROUPS_MAX], enum eligibility *ret_place)
{
        struct document d = c->state.document;
        struct placement turn[CLUSTER_GROUPS_MAX];
        struct placement_query q;

        placement_build_query(c, &q);
        q.document = &d;
        if (what->group < c->settings->group_count || what->standby)
                handover_assume_candidates_in_sync(
                        c, &q, what->group < c->settings->group_count ? what->to : NODE_NONE);
        apply_scenario(what, &q, &d);
        if (ret_place && what->group < c->settings->group_count)
                *ret_place = placement_eligibility_for_groups(&q, placement_colocated_groups(&q, what->group),
                                                              what->to);
        placement_compute(&q, ret_group);
        bool moved = apply_placements(c->settings, ret_group, &d);
        for (int i = 0; moved && i < ITERATIONS_MAX; i++) {
                placement_compute(&q, turn);
                moved = apply_placements(c->settings, turn, &d);
                for (uint8_t g = 0; g < c->settings->group_count; g++)
                        if (turn[g].to != ret_group[g].to)
                                ret_group[g] = turn[g];
        }
}

bool what_if_is_switchover(const struct cluster *c, uint8_t group, uint8_t node)
{
        enum eligibility p = eligibility_of_node(c, group, node);

        return (p == ELIGIBILITY_OK || p == ELIGIBILITY_LEAVING || p == ELIGIBILITY_STANDBY ||
                p == ELIGIBILITY_MAINTENANCE) &&
               (!is_self(c, node) || cluster_has_lease(c, c->now));
}
