/* Runs placement on a modified copy of the cluster's state (what_if.h). */
#include "cluster/placement/what_if.h"

#include "cluster/cluster_internal.h"

#define TURNS_MAX 64

static void suppose(const struct what_if *what, struct placement_query *q, struct document *d)
{
        for (uint8_t g = 0; g < q->settings->group_count; g++)
                for (uint8_t i = 0; i < q->settings->node_count; i++)
                        if (what->lost & 1ULL << i)
                                q->place[g][i] = PLACE_OFFLINE;
                        else if (what->standby & 1ULL << i && q->place[g][i] != PLACE_OFFLINE)
                                q->place[g][i] = PLACE_STANDBY;
        if (what->group >= q->settings->group_count)
                return;
        for (uint64_t unit = placement_unit(q, what->group); unit; unit &= unit - 1) {
                struct assignment *a = document_group(d, q->settings->group[__builtin_ctzll(unit)].id);
                if (a)
                        a->wanted = what->to;
        }
}

static bool carry_out(const struct cluster_settings *s, const struct placement *to, struct document *d)
{
        bool moved = false;

        for (uint8_t g = 0; g < s->group_count; g++) {
                struct assignment *a = document_group(d, s->group[g].id);
                if (!a || s->group[g].everywhere || to[g].why == PLACEMENT_SUSPENDED)
                        continue;
                moved |= a->owner != to[g].to;
                a->owner = to[g].to;
        }
        return moved;
}

void what_if(const struct cluster *c, const struct what_if *what,
             struct placement ret_group[static CLUSTER_GROUPS_MAX], enum place *ret_place)
{
        struct document d = c->state.document;
        struct placement turn[CLUSTER_GROUPS_MAX];
        struct placement_query q;

        placement_ask(c, &q);
        q.document = &d;
        suppose(what, &q, &d);
        if (ret_place && what->group < c->settings->group_count)
                *ret_place = placement_place(&q, placement_unit(&q, what->group), what->to);
        placement_compute(&q, ret_group);
        bool moved = carry_out(c->settings, ret_group, &d);
        for (int i = 0; moved && i < TURNS_MAX; i++) {
                placement_compute(&q, turn);
                moved = carry_out(c->settings, turn, &d);
                for (uint8_t g = 0; g < c->settings->group_count; g++)
                        if (turn[g].to != ret_group[g].to)
                                ret_group[g] = turn[g];
        }
}

bool would_switch_over(const struct cluster *c, uint8_t group, uint8_t node)
{
        enum place p = fitness(c, group, node);

        return (p == PLACE_FIT || p == PLACE_LEAVING || p == PLACE_STANDBY || p == PLACE_MAINTENANCE) &&
               (!is_self(c, node) || cluster_has_lease(c, c->now));
}
