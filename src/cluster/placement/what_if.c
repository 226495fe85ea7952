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
        bool is_move = what->group < c->settings->group_count;

        placement_build_query(c, &q);
        q.document = &d;
        if (is_move || what->standby || what->is_planned)
                handover_assume_candidates_in_sync(c, &q, is_move ? what->to : NODE_NONE);
        apply_scenario(what, &q, &d);
        if (ret_place && is_move)
                *ret_place = placement_eligibility_for_groups(&q, placement_colocated_groups(&q, what->group),
                                                              what->to);
        for (int i = 0, moved = true; moved && i <= ITERATIONS_MAX; i++) {
                placement_compute(&q, turn);
                moved = apply_placements(c->settings, turn, &d);
                for (uint8_t g = 0; g < c->settings->group_count; g++)
                        if (i == 0 || turn[g].to != ret_group[g].to)
                                ret_group[g] = turn[g];
        }
}

bool what_if_must_switch_over(const struct cluster *c, uint8_t group, uint8_t node)
{
        struct group_report report = cluster_group_report(c, node, group);
        enum eligibility p = eligibility_of_node(c, group, node);

        return p == ELIGIBILITY_LEAVING ||
               (p != ELIGIBILITY_OFFLINE && report.state == OWNERSHIP_STARTED && report.still_serves);
}

bool what_if_is_switchover(const struct cluster *c, uint8_t group, uint8_t node)
{
        enum eligibility p = eligibility_of_node(c, group, node);

        return (p == ELIGIBILITY_OK || p == ELIGIBILITY_STANDBY || p == ELIGIBILITY_MAINTENANCE ||
                what_if_must_switch_over(c, group, node)) &&
               (!is_self(c, node) || cluster_has_lease(c, c->now));
}
