/* Determines each node's eligibility for each group, which is the input for placement (placement.h). */
#include "cluster/cluster_internal.h"
#include "cluster/freeze/freeze.h"
#include "cluster/placement/planned.h"
#include "cluster/placement/retry.h"

/* Returns whether the node is online. This node always is. A peer is online if, within the failure timeout,
 * it has sent a message that proves that it hears this node. */
bool peer_is_online(const struct cluster *c, uint8_t node)
{
        return is_self(c, node) || peer_heard_within(c, node, c->timing.dead);
}

/* Returns ELIGIBILITY_OK, or the reason why the node can run no group at all. */
static enum eligibility general_eligibility(const struct cluster *c, uint8_t node)
{
        bool self = is_self(c, node);

        if (!peer_is_online(c, node))
                return ELIGIBILITY_OFFLINE;
        if (self ? c->leaving : c->peer[node].status.leaving)
                return ELIGIBILITY_LEAVING;
        if (!is_voter(c, node) || c->settings->vacant & 1ULL << node)
                return ELIGIBILITY_NO_VOTE;
        if (c->state.document.member[node].standby)
                return ELIGIBILITY_STANDBY;
        if (!self && !peer_is_valid_voter(c, node))
                return ELIGIBILITY_NO_VOTE;
        return member_is_unmanaged(&c->state.document.member[node]) ? ELIGIBILITY_MAINTENANCE
                                                                    : ELIGIBILITY_OK;
}

/* Returns whether the node may be granted a lock. This includes a node in standby or maintenance, because
 * programs that haven does not manage keep running there and may need locks. */
bool eligibility_allows_locks(const struct cluster *c, uint8_t node)
{
        enum eligibility p = general_eligibility(c, node);

        return (p == ELIGIBILITY_OK || p == ELIGIBILITY_STANDBY || p == ELIGIBILITY_MAINTENANCE) &&
               (is_self(c, node) || peer_is_valid_voter(c, node));
}

bool eligibility_any_group_failed(const struct cluster *c, uint64_t colocated, uint8_t node)
{
        for (; colocated; colocated &= colocated - 1)
                if (retry_has_not_recovered(c, (uint8_t)__builtin_ctzll(colocated), node))
                        return true;
        return false;
}

bool cluster_may_run_group_partially(const struct cluster *c, uint8_t g)
{
        return c->ownership[g].partial && cluster_group_report(c, c->settings->self, g).partial;
}

/* Returns the eligibility of one of the group's nodes, apart from the node's own failure record. */
static enum eligibility present_eligibility(const struct cluster *c, uint8_t g, const struct assignment *a,
                                            uint8_t node)
{
        const struct cluster_group *group = &c->settings->group[g];
        const struct peer_group_status *is = &c->facts[g][node];
        bool self = is_self(c, node);

        if (group->policy.on_failure == ON_FAILURE_STOP && !group->everywhere && a && a->failed &&
            !(a->owner == node && peer_holds_epoch(c, node, g, a->epoch)))
                return ELIGIBILITY_STOPPED;
        if (eligibility_any_group_failed(c, group->with_everywhere, node))
                return ELIGIBILITY_COMPANION_FAILED;
        if (c->tracking[g].refused_node == node && instant_before(c->now, c->tracking[g].refused_until))
                return ELIGIBILITY_ADDRESS_CONFLICT;
        bool not_ready = self ? c->ownership[g].not_ready : is->not_ready;
        if (not_ready && !cluster_group_report(c, node, g).partial)
                return ELIGIBILITY_NOT_READY;
        enum eligibility copy = group->replicated ? replication_eligibility(c, g, a, node) : ELIGIBILITY_OK;
        if (not_ready)
                return eligibility_is_usable(copy) ? ELIGIBILITY_PARTIAL : ELIGIBILITY_NOT_READY;
        if (copy != ELIGIBILITY_OK)
                return copy;
        return (self ? c->ownership[g].degraded : is->report.degraded) ? ELIGIBILITY_DEGRADED
                                                                       : ELIGIBILITY_OK;
}

static enum eligibility eligibility_for_group(const struct cluster *c, uint8_t g, const struct assignment *a,
                                              uint8_t node)
{
        if (!is_in_node_list(&c->settings->group[g], node))
                return ELIGIBILITY_NOT_LISTED;
        if (!is_self(c, node) && !c->facts[g][node].configured)
                return ELIGIBILITY_UNCONFIGURED;
        enum eligibility p = present_eligibility(c, g, a, node);
        if (!retry_is_node_marked_failed(c, g, a, node))
                return p;
        return eligibility_is_usable(p) && retry_is_due(c, g, node) ? ELIGIBILITY_RETRY : ELIGIBILITY_FAILED;
}

enum eligibility eligibility_of_node(const struct cluster *c, uint8_t g, uint8_t node)
{
        enum eligibility p = general_eligibility(c, node);

        return p == ELIGIBILITY_OK ? eligibility_for_group(c, g, group_assignment(c, g), node) : p;
}

/* Returns whether the node has been stable for long enough to allow a failback. Each further failure within
 * ten minutes doubles the wait, so that a flapping node causes few moves (docs/internals/safety.md, invariant
 * I5). For the same reason, the node must also wait after its penalty has decreased, that is, after one of
 * its health checks has recovered. */
static bool is_stable_for_failback(const struct cluster *c, const struct cluster_group *g, uint8_t node)
{
        const struct peer *p = &c->peer[node];
        span wait = c->timing.failback_settle;

        if (!instant_reached(
                    c->now,
                    instant_add(is_self(c, node) ? c->penalty_lowered_at : p->penalty_lowered_at, wait)))
                return false;
        if (is_self(c, node))
                return instant_reached(c->now, instant_add(c->started, wait)) &&
                       (g->policy.failback != FAILBACK_AFTER ||
                        instant_reached(c->now, instant_add(c->started, g->policy.failback_after)));
        if (p->flaps > 1)
                wait = span_multiply(wait, 1 << (p->flaps - 1));
        if (g->policy.failback == FAILBACK_AFTER)
                wait = span_max(wait, g->policy.failback_after);
        return p->up && instant_reached(c->now, instant_add(p->up_since, wait));
}

/* Delays the failback to a node that keeps losing its network (docs/internals/rules.md, rule 46).
 * consensus/receive.c counts how often a peer has gone offline. This file counts what consensus/receive.c
 * cannot see: a lost carrier on any node, and the lost lease of this node. */

/* failback delay after a node's second disturbance; each further one doubles the delay */
#define FAILBACK_DELAY_INITIAL span_s(2)
/* a node's count of disturbances is reset after this long without one */
#define FLAP_COUNT_RESET_AFTER span_s(600)

void flapping_record_node_state(struct cluster *c, uint8_t g, uint8_t node, bool disturbed, bool holds)
{
        struct flapping_state *f = &c->facts[g][node].flapping;

        if (disturbed == f->disturbed)
                return;
        if (disturbed && instant_reached(c->now, instant_add(f->changed, FLAP_COUNT_RESET_AFTER)))
                f->count = 0;
        /* Count the disturbance only if the node holds the group. Otherwise clients are not affected, and the
         * failback delay merely starts again. */
        if (disturbed && holds && f->count < PEER_FLAP_COUNT_MAX)
                f->count++;
        f->disturbed = disturbed;
        f->changed = c->now;
}

static bool flapping_delays_failback(const struct cluster *c, uint8_t g, uint8_t node)
{
        const struct flapping_state *f = &c->facts[g][node].flapping;

        return f->count > 1 &&
               instant_before(c->now, instant_add(f->changed, span_multiply(FAILBACK_DELAY_INITIAL,
                                                                            1 << (f->count - 2))));
}

/* Returns whether the node has recently lost its network, its lease or its primary too often while it held the
 * group or a colocated group. */
static bool is_flapping(const struct cluster *c, uint8_t g, uint8_t node)
{
        for (uint64_t unit = c->settings->group[g].with | 1ULL << g; unit; unit &= unit - 1)
                if (flapping_delays_failback(c, (uint8_t)__builtin_ctzll(unit), node) ||
                    replication_delays_failback(c, (uint8_t)__builtin_ctzll(unit), node))
                        return true;
        return false;
}

/* A new holder counts only after this time. The report can be about a node that has just lost the group, and
 * following it at once could move the group back and forth. */
#define PROVIDER_HOLDER_SETTLE_TIME span_s(3)

void eligibility_set_provider_holder(struct cluster *c, uint8_t g, uint8_t node)
{
        uint64_t holder = node == NODE_NONE ? 0 : 1ULL << node;

        if (c->ownership[g].provider_holder != holder)
                c->ownership[g].provider_holder_since = c->now;
        c->ownership[g].provider_holder = holder;
}

/* Returns the group's entry of placement_query.provider_holder. A group that has started stays where it is,
 * because its node has more recent knowledge than this one. */
static uint64_t settled_provider_holder(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        const struct group_ownership *ownership = &c->ownership[g];

        if (!ownership->provider_holder ||
            instant_before(c->now,
                           instant_add(ownership->provider_holder_since, PROVIDER_HOLDER_SETTLE_TIME)))
                return 0;
        bool started = a && a->owner != NODE_NONE && peer_is_online(c, a->owner) &&
                       cluster_group_report(c, a->owner, g).state == OWNERSHIP_STARTED;
        return started ? ownership->provider_holder & 1ULL << a->owner : ownership->provider_holder;
}

/* The time that an owner gets to regain its network or to examine its data, before another group makes room. */
#define UNREADY_OWNER_WAIT span_s(5)

static bool is_briefly_unready(const struct cluster *c, uint8_t g, uint8_t owner)
{
        if (owner >= c->settings->node_count)
                return false;
        instant since = is_self(c, owner) ? c->started : c->peer[owner].up_since;
        /* If another node has just regained its network, the owner's report of the same may be on its way. */
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                since = instant_max(since, c->facts[g][i].flapping.changed);
        return instant_before(c->now, instant_add(since, UNREADY_OWNER_WAIT));
}

static void add_node_conditions(const struct cluster *c, uint8_t g, uint8_t node, struct placement_query *q)
{
        const struct group_report *report = &c->facts[g][node].report;
        bool self = is_self(c, node);

        q->degraded[g] |= (uint64_t)(self ? c->ownership[g].degraded : report->degraded) << node;
        q->out_of_service[g] |= (uint64_t)(self ? c->ownership[g].out_of_service : report->out_of_service)
                                << node;
}

void placement_build_query(const struct cluster *c, struct placement_query *ret_query)
{
        struct placement_query *q = ret_query;
        enum eligibility node[CLUSTER_NODES_MAX] = {0};

        q->settings = c->settings;
        q->document = &c->state.document;
        q->retried = q->unready = q->briefly_unready = 0;
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                node[i] = general_eligibility(c, i);
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                q->penalty[i] = is_self(c, i) ? c->penalty : c->peer[i].status.penalty;
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct cluster_group *group = &c->settings->group[g];
                const struct assignment *a = document_find_group_hinted(q->document, group->id, g);
                q->stable[g] = q->degraded[g] = q->out_of_service[g] = q->cannot_retry[g] = 0;
                q->provider_holder[g] = settled_provider_holder(c, g, a);
                q->retried |= (uint64_t)(a && a->failed && retry_is_enabled(c, g)) << g;
                q->briefly_unready |= (uint64_t)(a && is_briefly_unready(c, g, a->owner)) << g;
                q->last_tried[g] = c->tracking[g].retry.last_node;
                for (uint8_t i = 0; i < c->settings->node_count; i++) {
                        q->eligibility[g][i] =
                                (uint8_t)(node[i] == ELIGIBILITY_OK ? eligibility_for_group(c, g, a, i)
                                                                    : node[i]);
                        add_node_conditions(c, g, i, q);
                        if (q->eligibility[g][i] == ELIGIBILITY_FAILED &&
                            ((a && a->repair) || !eligibility_is_usable(present_eligibility(c, g, a, i))))
                                q->cannot_retry[g] |= 1ULL << i;
                        if (group->with && q->eligibility[g][i] == ELIGIBILITY_NOT_READY)
                                q->unready |= (uint64_t)retry_is_enabled(c, g) << g;
                        q->partial[g][i] = q->eligibility[g][i] == ELIGIBILITY_PARTIAL
                                                   ? cluster_group_report(c, i, g).partial
                                                   : 0;
                        q->stable[g] |=
                                (uint64_t)(is_stable_for_failback(c, group, i) && !is_flapping(c, g, i) &&
                                           planned_verification_on_node(c, g, i) == VERIFICATION_PASSED)
                                << i;
                }
                if (planned_is_pinned(c, g))
                        q->stable[g] = 0;
        }
}
