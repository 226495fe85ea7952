/* Imports the nodes' VRRP priorities as `preference`, and the weights of tracked items as `penalty`, so that a
 * failure moves a group in the cases in which keepalived moves it. */
#include "tools/import/keepalived/keepalived_internal.h"

#define ADJUSTED_PRIORITY_MAX (VRRP_OWNER_PRIORITY - 1)

/* Returns keepalived's effective priority of the node while failures subtract `lost`. */
static int effective_priority(const struct ka_group *g, int node, int lost)
{
        int total = g->priority[node] + g->positive_weight_sum[node] - lost;

        if (g->priority[node] == VRRP_OWNER_PRIORITY)
                return VRRP_OWNER_PRIORITY;
        return total > ADJUSTED_PRIORITY_MAX ? ADJUSTED_PRIORITY_MAX : total;
}

/* Returns a node that outranks `node` while failures subtract `lost` there, or -1. `preempts` selects the
 * nodes without or with nopreempt. */
static int find_higher_node(const struct ka_group *g, int node, int lost, bool preempts)
{
        for (int at = 0; at < g->node_count; at++) {
                int other = g->order[at];
                if (other != node && g->preempts[other] == preempts &&
                    effective_priority(g, other, 0) > effective_priority(g, node, lost))
                        return other;
        }
        return -1;
}

static bool has_manual_failback(const struct ka_group *g)
{
        return import_has_value(g->item, "failback", "manual");
}

int ka_convert_weight(struct keepalived_importer *k, struct ka_group *g, int node, int weight,
                      const char *name, struct input_location at)
{
        int penalty = effective_priority(g, node, 0) - effective_priority(g, node, weight);
        int successor = find_higher_node(g, node, weight, true);

        /* No penalty moves a group with failback = manual, but a failing check without a penalty does. */
        if (has_manual_failback(g) && successor >= 0) {
                import_add_remark(
                        k->im, REMARK_CHANGED, at, NULL,
                        "%.100s has no penalty on node %s, because node %s, where nopreempt does not apply, takes over when "
                        "the check fails. All groups then leave %s, and notify scripts get FAULT instead of BACKUP",
                        name, k->node[node].name, k->node[successor].name, k->node[node].name);
                return 0;
        }
        g->penalized_weight_sum[node] += weight;
        if (penalty > 0)
                return penalty;
        import_add_remark(
                k->im, REMARK_NOT_IMPORTED, at, NULL,
                "%.100s is not imported for node %s, because keepalived limits the priority to 254, which a failure "
                "of this item alone does not lower; to let it cause a failover, lower the priorities and repeat the import",
                name, k->node[node].name);
        return -1;
}

/* haven has one `failback` setting for a group, whereas each node has its own nopreempt. */
static void report_preemption(struct keepalived_importer *k, const struct ka_group *g, int node)
{
        int lost = g->penalized_weight_sum[node];
        int eager = find_higher_node(g, node, lost, true), passive = find_higher_node(g, node, lost, false);

        if (has_manual_failback(g) && eager >= 0)
                import_add_remark(
                        k->im, REMARK_CHANGED, g->weight_location, g->item,
                        "nopreempt with weight: in keepalived, node %s takes over if several tracked items fail on %s, but "
                        "with 'failback = manual' the group stays; to fail over, remove 'penalty' from one of the checks",
                        k->node[eager].name, k->node[node].name);
        else if (has_manual_failback(g))
                import_add_remark(
                        k->im, REMARK_CHANGED, g->weight_location, g->item,
                        "nopreempt with weight: as in keepalived, a failing check with a penalty causes no failover from "
                        "node %s; to fail over in that case, remove 'penalty' from the check",
                        k->node[node].name);
        else if (passive >= 0 && eager < 0)
                import_add_remark(
                        k->im, REMARK_CHANGED, g->weight_location, g->item,
                        "nopreempt with weight: in keepalived, node %s does not take over when a tracked item fails on %s, "
                        "but haven moves the group; to keep it there, set 'failback = manual' in the group",
                        k->node[passive].name, k->node[node].name);
}

void ka_convert_priorities(struct keepalived_importer *k)
{
        for (const struct ka_group *g = k->group; g; g = g->next)
                for (int at = 0; g->needs_preference && at < g->node_count; at++) {
                        int n = g->order[at];
                        import_append_value(k->im, g->item, "preference",
                                            arena_format(&k->im->arena, "%d", effective_priority(g, n, 0)));
                        if (g->penalized_weight_sum[n])
                                report_preemption(k, g, n);
                }
}
