/* The output of `haven explain`: where a group belongs, and why. */
#include "cluster/cluster_internal.h"

#include "cluster/append.h"
#include "cluster/placement/planned.h"

/* Appends the names of the groups in the mask `groups`, with `before` in front of the first. */
static void append_group_names(const struct cluster *c, uint64_t groups, const char *before, char *text,
                               size_t size)
{
        for (; groups; groups &= groups - 1) {
                append_formatted(text, size, "%s%s", before,
                                 c->settings->group[__builtin_ctzll(groups)].name);
                before = ", ";
        }
}

/* Appends the node's eligibility for the group. The exact cause of ineligibility is known only for this
 * node. */
static void append_eligibility(const struct cluster *c, uint8_t g, uint8_t node, enum eligibility p,
                               char *text, size_t size)
{
        const char *cause = is_self(c, node) ? c->ownership[g].degraded_reason : "";

        if (cause[0] && (p == ELIGIBILITY_DEGRADED || eligibility_lacks_prerequisite(p)))
                append_formatted(text, size, "%s: %s", p == ELIGIBILITY_DEGRADED ? "degraded" : "not ready",
                                 cause);
        else if (cause[0] && (p == ELIGIBILITY_OUT_OF_SYNC || p == ELIGIBILITY_PRIMARY_EXITED))
                append_formatted(text, size, "%s; %s", eligibility_text(p), cause);
        else
                append_formatted(text, size, "%s", eligibility_text(p));
}

enum reason_code cluster_eligibility(const struct cluster *c, uint8_t group, uint8_t node, char *text,
                                     size_t size)
{
        enum eligibility p = eligibility_of_node(c, group, node);

        text[0] = '\0';
        append_eligibility(c, group, node, p, text, size);
        return eligibility_code(p);
}

/* Describes the node's eligibility for the group, and whether it has capacity next to the other groups that
 * are placed there. */
static void explain_node(const struct cluster *c, const struct placement_query *q, const struct placement *p,
                         uint8_t g, uint8_t node, char *text, size_t size)
{
        uint64_t unit = placement_colocated_groups(q, g), others = 0;
        uint32_t capacity = c->settings->capacity[node];
        enum eligibility own = (enum eligibility)q->eligibility[g][node],
                         all = placement_eligibility_for_groups(q, unit, node);
        uint8_t conflict;

        for (uint8_t i = 0; i < c->settings->group_count; i++)
                others |= p[i].to == node && !(unit & 1ULL << i) ? 1ULL << i : 0;
        if (own == all)
                append_eligibility(c, g, node, own, text, size);
        else
                append_formatted(text, size,
                                 "%s (for another group that must run on the same node as this group)",
                                 eligibility_text(all));
        if (all == ELIGIBILITY_OK && cluster_group_report(c, node, g).state == OWNERSHIP_NONE &&
            planned_verification_on_node(c, g, node) != VERIFICATION_PASSED)
                append_formatted(text, size, ", but %s, so it gets the group only in a failover",
                                 planned_verification_on_node(c, g, node) == VERIFICATION_FAILED
                                         ? "it lacks something that 'haven health' names"
                                         : "its checks have not passed yet");
        if (q->penalty[node])
                append_formatted(text, size,
                                 ", preference lowered by %u because a node health check is failing",
                                 q->penalty[node]);
        if (!placement_groups_fit_on_node(q, unit, others, node, &conflict) && conflict < CLUSTER_GROUPS_MAX)
                append_formatted(text, size,
                                 ", but group %s runs there, and the two groups must be kept apart",
                                 c->settings->group[conflict].name);
        else if (capacity && !c->settings->group[g].everywhere)
                append_formatted(text, size, ", %u of %u capacity units used by other groups, %u needed",
                                 placement_node_load(q, others, node), capacity,
                                 placement_node_load(q, unit | others, node) -
                                         placement_node_load(q, others, node));
}

static void explain_constraints(const struct cluster *c, const struct placement_query *q, uint8_t g,
                                char *text, size_t size)
{
        const struct cluster_group *group = &c->settings->group[g];
        uint64_t with = (placement_colocated_groups(q, g) & ~(1ULL << g)) | group->with_everywhere;

        if (with) {
                append_group_names(c, with, "runs with: ", text, size);
                append_formatted(text, size, "\n");
        }
        if (group->after) {
                const struct cluster_group *pending = start_order_pending_dependency(c, g);
                append_group_names(c, group->after, "starts after: ", text, size);
                if (pending)
                        append_formatted(text, size, "; %s is not started", pending->name);
                append_formatted(text, size, "\n");
        }
        if (group->restart_with) {
                append_group_names(c, group->restart_with, "restarts with: ", text, size);
                append_formatted(text, size, "\n");
        }
}

static void explain_pending_stops(const struct cluster *c, const struct assignment *a, char *text,
                                  size_t size)
{
        if (a->from != NODE_NONE)
                append_formatted(text, size, "a move is in progress: waiting for %s to stop the group\n",
                                 cluster_node_name(c, a->from));
        for (uint8_t i = 0; i < a->unconfirmed_count; i++)
                append_formatted(text, size, "%s has not confirmed that it stopped this group\n",
                                 cluster_node_name(c, a->unconfirmed[i].node));
}

void cluster_explain(const struct cluster *c, uint8_t group, instant now, char *text, size_t size)
{
        const struct cluster_group *wanted = &c->settings->group[group];
        const struct assignment *a = document_find_group_const(&c->state.document, wanted->id);
        struct placement_query q;
        struct placement p[CLUSTER_GROUPS_MAX];
        struct state_reason reason;

        placement_build_query(c, &q);
        placement_compute(&q, p);
        enum group_state state = cluster_group_status(c, group, now, &reason);
        /* The advice for these reasons is to run this command. */
        if (reason.code == CODE_NO_ELIGIBLE_NODE || reason.code == CODE_NO_CAPACITY)
                reason.text[state_reason_cause_length(&reason)] = '\0';
        text[0] = '\0';
        append_formatted(text, size, "group %s: %s%s%s\n", wanted->name, cluster_group_state_name(state),
                         reason.text[0] ? ", " : "", reason.text);
        for (uint8_t i = 0; i < wanted->node_count; i++) {
                uint8_t node = wanted->node[i];
                append_formatted(text, size, "  %u. %s: ", i + 1, cluster_node_name(c, node));
                explain_node(c, &q, p, group, node, text, size);
                append_formatted(text, size, "%s\n", a && a->owner == node ? " (owner)" : "");
        }
        if (p[group].reason == PLACEMENT_SUSPENDED)
                append_formatted(text, size, "placement: unchanged (%s)\n",
                                 placement_reason_text(p[group].reason));
        else if (p[group].reason == PLACEMENT_EVERYWHERE && wanted->policy.instances)
                append_formatted(text, size, "placement: %u of its nodes (setting 'instances')\n",
                                 wanted->policy.instances);
        else if (p[group].reason == PLACEMENT_EVERYWHERE)
                append_formatted(text, size, "placement: all of its nodes (the group runs everywhere)\n");
        else
                append_formatted(text, size, "placement: %s (%s)\n",
                                 p[group].to == NODE_NONE ? "no node" : cluster_node_name(c, p[group].to),
                                 placement_reason_text(p[group].reason));
        if (a && a->owner != NODE_NONE && planned_is_pinned(c, group))
                append_formatted(
                        text, size,
                        "a switchover would do harm now, so the group does not fail back; 'haven standby %s --dry-run' shows why\n",
                        cluster_node_name(c, a->owner));
        replication_explain(c, group, a, text, size);
        explain_constraints(c, &q, group, text, size);
        if (a)
                explain_pending_stops(c, a, text, size);
        if (c->state.document.maintenance)
                append_formatted(text, size, "maintenance mode is on: no group is moved\n");
}
