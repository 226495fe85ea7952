/* The placement algorithm (placement.h). */
#include "cluster/placement/placement.h"

#include "cluster/groups/maintenance.h"

#include <assert.h>
#include <string.h>

#define BIT(i) (1ULL << (i))

/* A set of groups that must run on the same node, and are therefore placed together. */
struct colocation_unit {
        uint64_t groups;
        uint64_t failed_dependents; /* linked groups that are left out, so that `groups` can run */
        uint8_t main_group;
        uint8_t owner;       /* the node that currently owns these groups, or NODE_NONE */
        uint8_t move_target; /* the target of `haven move`, or NODE_NONE */
        int16_t priority;
        bool in_maintenance; /* a resource of one of the groups is in maintenance */
        enum rank rank;      /* of the owner */
};

/* The working state of placement_compute(), which places one set of colocated groups after another. */
struct placement_context {
        const struct placement_query *q;
        uint64_t placed[CLUSTER_NODES_MAX]; /* for each node, the groups that have been placed on it so far */
        /* For each node, the groups that it currently owns and is still eligible for, but that have not been
         * placed yet. */
        uint64_t resident[CLUSTER_NODES_MAX];
        /* For each node, the groups in its list that have failed, and have not recovered on any node. */
        uint64_t retrying[CLUSTER_NODES_MAX];
        uint8_t unit_count;
        struct colocation_unit unit[CLUSTER_GROUPS_MAX];
};

static const struct assignment *find_assignment(const struct placement_query *q, uint8_t g)
{
        return document_find_group_hinted(q->document, q->settings->group[g].id, g);
}

static bool is_disabled(const struct placement_query *q, uint8_t g)
{
        const struct assignment *a = find_assignment(q, g);

        return a && a->admin == GROUP_DISABLED;
}

/* --- Capacity --- */

uint32_t placement_node_load(const struct placement_query *q, uint64_t groups, uint8_t node)
{
        const struct cluster_settings *s = q->settings;
        uint32_t load = 0;

        for (uint8_t g = 0; g < s->group_count; g++)
                if (groups & BIT(g) ||
                    (s->group[g].everywhere && is_in_node_list(&s->group[g], node) && !is_disabled(q, g)))
                        load += s->group[g].policy.load;
        return load;
}

bool placement_groups_fit_on_node(const struct placement_query *q, uint64_t unit, uint64_t others,
                                  uint8_t node, uint8_t *ret_conflict)
{
        const struct cluster_settings *s = q->settings;
        uint64_t conflicts = 0;

        for (uint64_t left = unit; left; left &= left - 1)
                conflicts |= s->group[__builtin_ctzll(left)].apart & others;
        if (ret_conflict)
                *ret_conflict = conflicts ? (uint8_t)__builtin_ctzll(conflicts) : CLUSTER_GROUPS_MAX;
        if (conflicts)
                return false;
        return s->capacity[node] == 0 || placement_node_load(q, unit | others, node) <= s->capacity[node];
}

/* --- Units --- */

uint64_t placement_stopped_groups(const struct cluster_settings *settings, const struct document *document)
{
        uint64_t stopped = 0, earlier = 0;

        for (uint8_t g = 0; g < settings->group_count; g++) {
                const struct assignment *a = document_find_group_hinted(document, settings->group[g].id, g);
                stopped |= a && a->admin == GROUP_DISABLED ? BIT(g) : 0;
        }
        while (stopped != earlier) {
                earlier = stopped;
                for (uint8_t g = 0; g < settings->group_count; g++)
                        stopped |= (settings->group[g].after | settings->group[g].stop_with) & earlier
                                           ? BIT(g)
                                           : 0;
        }
        return stopped;
}

static uint64_t colocated_groups(const struct cluster_settings *s, uint64_t ignored, uint8_t g)
{
        return (s->group[g].with | BIT(g)) & (~ignored | BIT(g));
}

uint64_t placement_colocated_groups(const struct placement_query *q, uint8_t g)
{
        return colocated_groups(q->settings,
                                placement_stopped_groups(q->settings, q->document) |
                                        maintenance_suspended_groups(q->settings, q->document),
                                g);
}

enum rank eligibility_rank(enum eligibility p)
{
        switch (p) {
        case ELIGIBILITY_OK: return RANK_ELIGIBLE;
        case ELIGIBILITY_DEGRADED:
        case ELIGIBILITY_PRIMARY_EXITED: return RANK_DEGRADED;
        case ELIGIBILITY_PARTIAL: return RANK_PARTIAL;
        case ELIGIBILITY_RETRY: return RANK_RETRY;
        case ELIGIBILITY_NOT_READY:
        case ELIGIBILITY_PROBING_DATA: return RANK_NOT_READY;
        default: return RANK_INELIGIBLE;
        }
}

bool eligibility_is_usable(enum eligibility p)
{
        return eligibility_rank(p) <= RANK_RETRY;
}

enum eligibility placement_eligibility_for_groups(const struct placement_query *q, uint64_t unit,
                                                  uint8_t node)
{
        enum eligibility worst = ELIGIBILITY_OK;

        for (uint64_t left = unit; left; left &= left - 1) {
                enum eligibility p = (enum eligibility)q->eligibility[__builtin_ctzll(left)][node];
                if (eligibility_rank(p) > eligibility_rank(worst))
                        worst = p;
        }
        return worst;
}

/* Returns the union of the node masks of the groups in `unit`. */
static uint64_t nodes_of_any_group(const uint64_t nodes[static CLUSTER_GROUPS_MAX], uint64_t unit)
{
        uint64_t found = 0;

        for (; unit; unit &= unit - 1)
                found |= nodes[__builtin_ctzll(unit)];
        return found;
}

uint64_t placement_nodes_out_of_service(const struct placement_query *q, uint64_t unit)
{
        return nodes_of_any_group(q->out_of_service, unit);
}

/* Returns the node to which a cloud provider still routes the addresses of all groups in the mask `unit`, if
 * that node is degraded, and otherwise NODE_NONE. While the provider's API is down, all nodes are degraded,
 * and only this one can serve. */
static uint8_t degraded_provider_holder(const struct placement_query *q, uint64_t unit)
{
        uint64_t nodes = UINT64_MAX;

        for (uint64_t left = unit; left; left &= left - 1)
                if (q->settings->group[__builtin_ctzll(left)].remote_start)
                        nodes &= q->provider_holder[__builtin_ctzll(left)];
        if (nodes == 0 || nodes == UINT64_MAX)
                return NODE_NONE;
        uint8_t node = (uint8_t)__builtin_ctzll(nodes);
        return placement_eligibility_for_groups(q, unit, node) == ELIGIBILITY_DEGRADED ? node : NODE_NONE;
}

bool placement_is_move_target(const struct placement_query *q, uint64_t unit, uint8_t node)
{
        return placement_eligibility_for_groups(q, unit, node) == ELIGIBILITY_OK ||
               degraded_provider_holder(q, unit) == node;
}

/* Returns the one among the colocated `groups` whose node list, failback setting and name apply to all of
 * them. */
static uint8_t find_main_group(const struct cluster_settings *s, uint64_t groups)
{
        uint8_t lead = (uint8_t)__builtin_ctzll(groups);

        for (uint64_t left = groups; left; left &= left - 1) {
                uint8_t g = (uint8_t)__builtin_ctzll(left);
                if (s->group[lead].inherits_placement && !s->group[g].inherits_placement)
                        lead = g;
        }
        return lead;
}

/* Returns the groups in `failed` together with those of the linked `groups` that depend on them. */
static uint64_t with_dependents(const struct cluster_settings *s, uint64_t groups, uint64_t failed)
{
        for (uint64_t earlier = 0; failed != earlier;) {
                earlier = failed;
                for (uint64_t left = groups; left; left &= left - 1) {
                        const struct cluster_group *group = &s->group[__builtin_ctzll(left)];
                        failed |= (group->follows | group->after) & earlier ? left & -left : 0;
                }
        }
        return failed;
}

/* A node that is out of service is no better than one with a failure record. */
static enum rank best_rank(const struct placement_query *q, uint64_t groups)
{
        uint64_t out_of_service = placement_nodes_out_of_service(q, groups);
        enum rank best = RANK_INELIGIBLE;

        for (uint8_t i = 0; i < q->settings->node_count; i++) {
                enum rank rank = eligibility_rank(placement_eligibility_for_groups(q, groups, i));
                if (out_of_service & BIT(i) && rank < RANK_RETRY)
                        rank = RANK_RETRY;
                best = rank < best ? rank : best;
        }
        return best;
}

/* Returns the groups in `suspects` together with their dependents, apart from those that the main group of the
 * linked `groups` needs. */
static uint64_t find_separable_groups(const struct cluster_settings *s, uint64_t groups, uint64_t suspects)
{
        uint64_t found = 0;

        for (; suspects; suspects &= suspects - 1) {
                uint64_t more = found | with_dependents(s, groups, suspects & -suspects);
                if (!(more & BIT(find_main_group(s, groups))))
                        found = more;
        }
        return found;
}

static bool owns_all(const struct placement_query *q, uint64_t groups, uint8_t node)
{
        for (; groups; groups &= groups - 1) {
                const struct assignment *a = find_assignment(q, (uint8_t)__builtin_ctzll(groups));
                if (!a || a->owner != node)
                        return false;
        }
        return true;
}

/* If no node can run all of the linked `groups`, returns those that have failed or lack an interface, and those
 * that depend on them, provided that some groups remain. A dependent group thus never stops the group that it
 * depends on. A group that lacks an interface keeps waiting on its node unless the others gain from a move. */
static uint64_t find_failed_dependents(const struct placement_query *q, uint64_t groups)
{
        if (!(groups & (q->retried | q->unready)) || best_rank(q, groups) < RANK_RETRY)
                return 0;
        uint64_t failed = find_separable_groups(q->settings, groups, groups & q->retried);
        uint64_t unable = find_separable_groups(q->settings, groups, groups & (q->retried | q->unready));
        if (unable == failed || best_rank(q, groups & ~failed) < RANK_RETRY)
                return failed;
        const struct assignment *a = find_assignment(q, find_main_group(q->settings, groups));
        uint64_t rest = groups & ~unable;
        enum rank best = best_rank(q, rest),
                  present = a && a->owner < q->settings->node_count
                                    ? eligibility_rank(placement_eligibility_for_groups(q, rest, a->owner))
                                    : RANK_INELIGIBLE;
        bool waits_there = a && a->owner < q->settings->node_count && owns_all(q, groups & ~failed, a->owner);
        return best <= RANK_RETRY && (best < present || !waits_there) ? unable : failed;
}

uint64_t placement_groups_that_move_with(const struct placement_query *q, uint8_t g)
{
        uint64_t linked = placement_colocated_groups(q, g),
                 rest = linked & ~find_failed_dependents(q, linked);
        /* After a failure of `g`, a dependent that lacks an interface would not keep the others from moving. */
        uint64_t ready = rest & ~find_separable_groups(q->settings, linked, rest & q->unready);

        return ready & BIT(g) ? ready : rest & BIT(g) ? rest : linked;
}

static struct colocation_unit make_colocation_unit(const struct placement_query *q, uint64_t linked)
{
        const struct cluster_settings *s = q->settings;
        uint64_t groups = linked & ~find_failed_dependents(q, linked);
        struct colocation_unit u = {.groups = groups,
                                    .failed_dependents = linked & ~groups,
                                    .main_group = find_main_group(s, groups),
                                    .move_target = NODE_NONE};
        const struct assignment *a = find_assignment(q, u.main_group);

        u.owner = a ? a->owner : NODE_NONE;
        u.priority = s->group[u.main_group].policy.priority;
        for (uint64_t left = groups; left; left &= left - 1) {
                uint8_t g = (uint8_t)__builtin_ctzll(left);
                a = find_assignment(q, g);
                if (a && u.owner == NODE_NONE)
                        u.owner = a->owner;
                if (a && u.move_target == NODE_NONE)
                        u.move_target = a->move_target;
                u.in_maintenance |= a && a->maintenance.on;
                if (s->group[g].policy.priority > u.priority)
                        u.priority = s->group[g].policy.priority;
        }
        u.rank = u.owner == NODE_NONE
                         ? RANK_INELIGIBLE
                         : eligibility_rank(placement_eligibility_for_groups(q, groups, u.owner));
        return u;
}

static bool is_placed_before(const struct colocation_unit *a, const struct colocation_unit *b)
{
        if (a->priority != b->priority)
                return a->priority > b->priority;
        if (a->rank != b->rank)
                return a->rank < b->rank;
        return a->main_group < b->main_group;
}

static void insert_in_placement_order(struct placement_context *ctx, struct colocation_unit u)
{
        uint8_t i = ctx->unit_count++;

        for (; i > 0 && is_placed_before(&u, &ctx->unit[i - 1]); i--)
                ctx->unit[i] = ctx->unit[i - 1];
        ctx->unit[i] = u;
        if (u.rank == RANK_ELIGIBLE)
                ctx->resident[u.owner] |= u.groups;
        for (uint64_t left = u.groups & ctx->q->retried; left; left &= left - 1) {
                uint8_t g = (uint8_t)__builtin_ctzll(left);
                if (u.owner == NODE_NONE || find_assignment(ctx->q, g)->failed & BIT(u.owner))
                        for (uint8_t k = 0; k < ctx->q->settings->group[g].node_count; k++)
                                ctx->retrying[ctx->q->settings->group[g].node[k]] |= u.groups;
        }
}

/* --- Choosing a node --- */

/* The order in which a unit prefers nodes. A unit is placed on no node of a tier after TIER_WAITING. */
enum tier {
        TIER_MOVE_TARGET,
        TIER_SETTLED, /* the eligible owner, and the nodes to which the unit could fail back from there */
        TIER_ELIGIBLE,
        TIER_DISPLACING, /* eligible once the units that are placed later have left */
        TIER_DEGRADED,
        TIER_PARTIAL,
        TIER_RETRY,
        TIER_WAITING, /* the owner, which is not ready */
        TIER_FULL,
        TIER_NOT_READY,
        TIER_INELIGIBLE,
};

static const enum placement_reason tier_reasons[] = {
        [TIER_MOVE_TARGET] = PLACEMENT_MANUAL_MOVE,
        [TIER_SETTLED] = PLACEMENT_FAILBACK,
        [TIER_ELIGIBLE] = PLACEMENT_PREFERRED,
        [TIER_DISPLACING] = PLACEMENT_DISPLACES_OTHERS,
        [TIER_DEGRADED] = PLACEMENT_DEGRADED_NODE,
        [TIER_PARTIAL] = PLACEMENT_PARTIAL,
        [TIER_RETRY] = PLACEMENT_RETRY,
        [TIER_WAITING] = PLACEMENT_NO_NODE_READY,
        [TIER_FULL] = PLACEMENT_NO_CAPACITY,
        [TIER_NOT_READY] = PLACEMENT_NO_NODE_READY,
        [TIER_INELIGIBLE] = PLACEMENT_NO_ELIGIBLE_NODE,
};

/* A node's place in the order of preference. The lower tier wins, then the lower cost, and then the node that
 * comes first in the main group's list. */
struct node_key {
        enum tier tier;
        int32_t cost;
        uint8_t node;
};

/* Returns whether the colocated groups `u` fit on the node without displacing other groups. */
static bool fits_without_displacing(const struct placement_context *ctx, const struct colocation_unit *u,
                                    uint8_t node)
{
        return placement_groups_fit_on_node(ctx->q, u->groups, ctx->placed[node] | ctx->resident[node], node,
                                            nullptr);
}

/* Returns whether the colocated groups `u` fit on the node if they displace the groups that come later in the
 * order of placement. */
static bool fits_by_displacing(const struct placement_context *ctx, const struct colocation_unit *u,
                               uint8_t node)
{
        return placement_groups_fit_on_node(ctx->q, u->groups, ctx->placed[node], node, nullptr);
}

/* Returns whether the unit could stay with its owner, but may return to the node if it prefers that one. It
 * leaves room for the groups that are being retried, or their next attempt would move it away again. */
static bool may_fail_back(const struct placement_context *ctx, const struct colocation_unit *u, uint8_t node)
{
        assert(node != NODE_NONE);
        return u->rank == RANK_ELIGIBLE && u->move_target == NODE_NONE && !u->in_maintenance &&
               !u->failed_dependents && ctx->q->stable[u->main_group] & BIT(node) &&
               ctx->q->settings->group[u->main_group].policy.failback != FAILBACK_MANUAL &&
               fits_by_displacing(ctx, u, u->owner) &&
               placement_groups_fit_on_node(ctx->q, u->groups, ctx->retrying[node] & ~u->groups, node,
                                            nullptr);
}

/* Returns how badly the node serves the colocated groups `u`: a degraded node is worse than any number of
 * missing addresses. */
static int32_t partial_service_cost(const struct placement_context *ctx, const struct colocation_unit *u,
                                    uint8_t node)
{
        int32_t missing = 0;
        bool degraded = false;

        for (uint64_t left = u->groups; left; left &= left - 1) {
                int g = __builtin_ctzll(left);
                missing += ctx->q->partial[g][node] & ~PARTIAL_DEGRADED;
                degraded |= ctx->q->partial[g][node] & PARTIAL_DEGRADED ||
                            eligibility_rank(ctx->q->eligibility[g][node]) == RANK_DEGRADED;
        }
        return missing + (degraded ? CLUSTER_GROUPS_MAX * PARTIAL_DEGRADED : 0);
}

/* Returns how many nodes retry the group `lead` before the i-th one in its list. The nodes take turns, so that a
 * preferred node that keeps failing cannot keep the group from one that has recovered. */
static int32_t turns_until_retry(const struct cluster_group *lead, uint8_t last_tried, uint8_t i)
{
        const uint8_t *last = memchr(lead->node, last_tried, lead->node_count);
        int32_t first = last ? (int32_t)(last - lead->node) + 1 : 0;

        return (i + lead->node_count - first) % lead->node_count;
}

/* Returns the key of the i-th node in the main group's list. */
static struct node_key make_node_key(const struct placement_context *ctx, const struct colocation_unit *u,
                                     uint8_t i)
{
        const struct placement_query *q = ctx->q;
        const struct cluster_group *lead = &q->settings->group[u->main_group];
        uint8_t node = lead->node[i];

        assert(node < CLUSTER_NODES_MAX);
        enum rank rank = eligibility_rank(placement_eligibility_for_groups(q, u->groups, node));
        bool owns = node == u->owner, fits = rank != RANK_INELIGIBLE && fits_without_displacing(ctx, u, node);
        struct node_key key = {TIER_INELIGIBLE, q->penalty[node] - (int32_t)lead->preference[i], node};

        if (fits && !owns && node == u->move_target && placement_is_move_target(q, u->groups, node)) {
                key.tier = TIER_MOVE_TARGET;
        } else if (rank == RANK_ELIGIBLE && !fits && !fits_by_displacing(ctx, u, node)) {
                key.tier = TIER_FULL;
        } else if (rank == RANK_ELIGIBLE && (owns || (fits && may_fail_back(ctx, u, node)))) {
                key.tier = TIER_SETTLED;
        } else if (rank == RANK_ELIGIBLE) {
                key.tier = fits ? TIER_ELIGIBLE : TIER_DISPLACING;
        } else if (rank == RANK_DEGRADED && fits) {
                key.tier = TIER_DEGRADED;
                key.cost = degraded_provider_holder(q, u->groups) == node ? INT32_MIN
                           : owns                                         ? INT32_MIN + 1
                                                                          : key.cost;
        } else if (rank == RANK_PARTIAL && fits) {
                key.tier = TIER_PARTIAL;
                key.cost = 2 * partial_service_cost(ctx, u, node) + !owns;
        } else if (rank == RANK_RETRY && fits) {
                key.tier = TIER_RETRY;
                key.cost = turns_until_retry(lead, q->last_tried[u->main_group], i);
        } else if (rank == RANK_NOT_READY) {
                key.tier = owns && fits ? TIER_WAITING : TIER_NOT_READY;
        }
        return key;
}

/* Returns the lowest key, disregarding the nodes in the mask `excluded` and the tiers before `first`. */
static struct node_key find_best_node(const struct placement_context *ctx, const struct colocation_unit *u,
                                      uint64_t excluded, enum tier first)
{
        struct node_key best = {TIER_INELIGIBLE, INT32_MIN, NODE_NONE};

        for (uint8_t i = 0; i < ctx->q->settings->group[u->main_group].node_count; i++) {
                struct node_key key = make_node_key(ctx, u, i);
                if (!(excluded & BIT(key.node)) && key.tier >= first &&
                    (key.tier < best.tier || (key.tier == best.tier && key.cost < best.cost)))
                        best = key;
        }
        return best;
}

static struct placement make_placement(uint8_t node, enum placement_reason why)
{
        return (struct placement){.to = node, .reason = why};
}

/* A node that is out of service gives way to one that is merely degraded, unless only the former can have the
 * provider's address. It also gives way to a node whose only defect is a failure record. */
static struct node_key find_serving_node(const struct placement_context *ctx, const struct colocation_unit *u,
                                         struct node_key out_of_service)
{
        struct node_key degraded =
                find_best_node(ctx, u, placement_nodes_out_of_service(ctx->q, u->groups), TIER_DEGRADED);
        struct node_key retry =
                find_best_node(ctx, u, nodes_of_any_group(ctx->q->degraded, u->groups), TIER_RETRY);

        if (degraded.tier == TIER_DEGRADED &&
            degraded_provider_holder(ctx->q, u->groups) != out_of_service.node)
                return degraded;
        return retry.tier == TIER_RETRY ? retry : out_of_service;
}

static struct placement choose_node(const struct placement_context *ctx, const struct colocation_unit *u)
{
        struct node_key best = find_best_node(ctx, u, 0, TIER_MOVE_TARGET);

        if (best.tier == TIER_DEGRADED && placement_nodes_out_of_service(ctx->q, u->groups) & BIT(best.node))
                best = find_serving_node(ctx, u, best);
        if (best.tier == TIER_SETTLED && best.node == u->owner)
                return make_placement(u->owner,
                                      u->move_target == u->owner ? PLACEMENT_MANUAL_MOVE : PLACEMENT_STAYS);
        return make_placement(best.tier <= TIER_WAITING ? best.node : NODE_NONE, tier_reasons[best.tier]);
}

/* Places each group that was left out of the unit on `node`, where the rest of the unit runs, if that node may
 * run the group and those that it depends on. `node` is NODE_NONE while the rest has no owner or is moving. */
static void place_failed_dependents(struct placement_context *ctx, const struct colocation_unit *u,
                                    uint8_t node, struct placement *ret)
{
        uint64_t unusable = 0;

        for (uint64_t left = u->failed_dependents; left; left &= left - 1)
                if (node == NODE_NONE ||
                    !eligibility_is_usable(ctx->q->eligibility[__builtin_ctzll(left)][node]))
                        unusable |= left & -left;
        uint64_t usable =
                u->failed_dependents & ~with_dependents(ctx->q->settings, u->failed_dependents, unusable);
        if (usable && !placement_groups_fit_on_node(ctx->q, usable, ctx->placed[node] | ctx->resident[node],
                                                    node, nullptr))
                usable = 0;
        if (usable)
                ctx->placed[node] |= usable;
        for (uint64_t left = u->failed_dependents; left; left &= left - 1) {
                struct placement *p = &ret[__builtin_ctzll(left)];
                *p = usable & left & -left ? make_placement(node, PLACEMENT_RETRY)
                                           : make_placement(NODE_NONE, PLACEMENT_NO_ELIGIBLE_NODE);
                /* A group that waits for an interface leaves its node only after the rest has. */
                if (u->owner != NODE_NONE && owns_all(ctx->q, left & -left, u->owner) &&
                    ctx->q->eligibility[__builtin_ctzll(left)][u->owner] == ELIGIBILITY_NOT_READY)
                        *p = make_placement(u->owner, PLACEMENT_NO_NODE_READY);
                p->main_group = (uint8_t)__builtin_ctzll(left);
                p->unit = left & -left;
        }
}

static void change_placement(struct placement_context *ctx, const struct colocation_unit *u,
                             struct placement p, struct placement *ret)
{
        if (ret[u->main_group].to != NODE_NONE)
                ctx->placed[ret[u->main_group].to] &= ~u->groups;
        if (p.to != NODE_NONE)
                ctx->placed[p.to] |= u->groups;
        p.main_group = u->main_group;
        p.unit = u->groups;
        for (uint64_t left = u->groups; left; left &= left - 1)
                ret[__builtin_ctzll(left)] = p;
}

static void place_colocated_groups(struct placement_context *ctx, const struct colocation_unit *u,
                                   struct placement *ret)
{
        if (u->rank == RANK_ELIGIBLE)
                ctx->resident[u->owner] &= ~u->groups;
        struct placement p = choose_node(ctx, u);
        change_placement(ctx, u, p, ret);
        place_failed_dependents(ctx, u, p.to == u->owner ? p.to : NODE_NONE, ret);
}

/* --- Making room --- */

static bool has_room_for_retry(const struct placement_context *ctx, const struct colocation_unit *u)
{
        for (uint8_t i = 0; i < ctx->q->settings->node_count; i++)
                if (placement_eligibility_for_groups(ctx->q, u->groups, i) == ELIGIBILITY_FAILED &&
                    !(nodes_of_any_group(ctx->q->cannot_retry, u->groups) & BIT(i)) &&
                    fits_without_displacing(ctx, u, i))
                        return true;
        return false;
}

/* Returns the least important unit that can run elsewhere, and without which the best node would have room for
 * `u`, or NULL. Attempts that can be made on a free node interrupt no other unit. */
static const struct colocation_unit *find_unit_in_the_way(const struct placement_context *ctx,
                                                          const struct colocation_unit *u,
                                                          const struct placement *ret)
{
        enum rank limit = has_room_for_retry(ctx, u) ? RANK_PARTIAL : RANK_RETRY;
        const struct colocation_unit *found = nullptr;

        for (const struct colocation_unit *v = ctx->unit; v < ctx->unit + ctx->unit_count; v++) {
                uint8_t node = ret[v->main_group].to;
                if (node == NODE_NONE || v->in_maintenance || v->failed_dependents ||
                    placement_nodes_out_of_service(ctx->q, u->groups) & BIT(node))
                        continue;
                enum rank rank = eligibility_rank(placement_eligibility_for_groups(ctx->q, u->groups, node));
                if (rank <= limit &&
                    placement_groups_fit_on_node(ctx->q, u->groups, ctx->placed[node] & ~v->groups, node,
                                                 nullptr) &&
                    find_best_node(ctx, v, BIT(node), TIER_SETTLED).tier <= TIER_ELIGIBLE) {
                        found = v;
                        limit = rank;
                }
        }
        return found;
}

/* Makes room for the groups `u`, which would not run, by moving one other unit. A short interruption of that unit
 * is better than an outage of these groups. */
static void make_room(struct placement_context *ctx, const struct colocation_unit *u, struct placement *ret)
{
        struct placement p = ret[u->main_group];

        change_placement(ctx, u, make_placement(NODE_NONE, p.reason), ret);
        const struct colocation_unit *v = find_unit_in_the_way(ctx, u, ret);
        if (v) {
                uint8_t other = find_best_node(ctx, v, BIT(ret[v->main_group].to), TIER_SETTLED).node;
                change_placement(
                        ctx, v,
                        make_placement(other, other == v->owner ? PLACEMENT_STAYS : PLACEMENT_MAKES_ROOM),
                        ret);
                p = choose_node(ctx, u);
        }
        change_placement(ctx, u, p, ret);
}

/* Places a group that is suspended for maintenance on its current owner, unless that node is offline. The
 * group thus keeps its share of the node's capacity, whatever its priority is. */
static struct placement keep_in_place(struct placement_context *ctx, uint8_t g)
{
        const struct assignment *a = find_assignment(ctx->q, g);
        struct placement p = {
                .to = NODE_NONE, .reason = PLACEMENT_SUSPENDED, .main_group = g, .unit = BIT(g)};

        if (a && a->owner < ctx->q->settings->node_count &&
            ctx->q->eligibility[g][a->owner] != ELIGIBILITY_OFFLINE) {
                p.to = a->owner;
                ctx->placed[p.to] |= BIT(g);
        }
        return p;
}

void placement_compute(const struct placement_query *q, struct placement ret[static CLUSTER_GROUPS_MAX])
{
        const struct cluster_settings *settings = q->settings;
        uint64_t stopped = placement_stopped_groups(settings, q->document), done = 0;
        uint64_t suspended = maintenance_suspended_groups(settings, q->document);
        struct placement_context s;

        s.q = q;
        s.unit_count = 0;
        memset(s.placed, 0, sizeof(s.placed));
        memset(s.resident, 0, sizeof(s.resident));
        memset(s.retrying, 0, sizeof(s.retrying));
        for (uint8_t g = 0; g < settings->group_count; g++) {
                ret[g] = (struct placement){.to = NODE_NONE, .main_group = g, .unit = BIT(g)};
                if (settings->group[g].everywhere)
                        ret[g].reason = PLACEMENT_EVERYWHERE;
                if (stopped & BIT(g))
                        ret[g].reason = is_disabled(q, g) ? PLACEMENT_DISABLED : PLACEMENT_DEPENDENCY_STOPPED;
                if (suspended & BIT(g))
                        ret[g] = keep_in_place(&s, g);
                if (settings->group[g].everywhere || settings->group[g].lock ||
                    (stopped | suspended | done) & BIT(g))
                        continue;
                uint64_t groups = colocated_groups(settings, stopped | suspended, g);
                done |= groups;
                insert_in_placement_order(&s, make_colocation_unit(q, groups));
        }
        for (uint8_t i = 0; i < s.unit_count; i++)
                place_colocated_groups(&s, &s.unit[i], ret);
        for (const struct colocation_unit *u = s.unit; u < s.unit + s.unit_count; u++)
                if (ret[u->main_group].to == NODE_NONE ||
                    (ret[u->main_group].reason == PLACEMENT_NO_NODE_READY &&
                     !(u->groups & q->briefly_unready)))
                        make_room(&s, u, ret);
}
