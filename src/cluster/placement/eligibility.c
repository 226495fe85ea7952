/* Determines each node's eligibility for each group, which is the input for placement (placement.h). */
#include "cluster/cluster_internal.h"

/* Returns whether the node is online: it is this node, or a proven message from it arrived within the failure
 * timeout. */
bool peer_present(const struct cluster *c, uint8_t node)
{
        return is_self(c, node) || peer_heard_within(c, node, c->timing.dead);
}

/* Returns PLACE_FIT, or the reason why the node can run no group at all. */
static enum place place_of_node(const struct cluster *c, uint8_t node)
{
        bool self = is_self(c, node);

        if (!peer_present(c, node))
                return PLACE_OFFLINE;
        if (self ? c->leaving : c->peer[node].is.leaving)
                return PLACE_LEAVING;
        if (!is_voter(c, node) || c->settings->vacant & 1ULL << node)
                return PLACE_NO_VOTE;
        if (c->state.document.member[node].standby)
                return PLACE_STANDBY;
        if (!self && !peer_counts(c, node))
                return PLACE_NO_VOTE;
        return member_is_unmanaged(&c->state.document.member[node]) ? PLACE_MAINTENANCE : PLACE_FIT;
}

/* Returns whether the node may be granted a lock. This includes a node in standby or maintenance, because
 * programs that haven does not manage keep running there and may need locks. */
bool may_have_locks(const struct cluster *c, uint8_t node)
{
        enum place p = place_of_node(c, node);

        return (p == PLACE_FIT || p == PLACE_STANDBY || p == PLACE_MAINTENANCE) &&
               (is_self(c, node) || peer_counts(c, node));
}

static bool failed(const struct assignment *a, uint8_t node)
{
        return a && a->failed & 1ULL << node;
}

bool company_failed(const struct cluster *c, uint64_t company, uint8_t node)
{
        for (; company; company &= company - 1) {
                uint32_t id = c->settings->group[__builtin_ctzll(company)].id;
                if (failed(document_group_const(&c->state.document, id), node))
                        return true;
        }
        return false;
}

static enum place place_of(const struct cluster *c, uint8_t g, const struct assignment *a, uint8_t node)
{
        const struct cluster_group *group = &c->settings->group[g];
        const struct group_facts *is = &c->facts[g][node];
        bool self = is_self(c, node);

        if (!lists(group, node))
                return PLACE_ELSEWHERE;
        if (!self && !is->knows)
                return PLACE_UNKNOWN;
        if (failed(a, node))
                return PLACE_FAILED;
        if (group->on_failure == CLUSTER_ON_FAILURE_STOP && !group->everywhere && a && a->failed &&
            !(a->owner == node && peer_holds(c, node, g, a->epoch)))
                return PLACE_STOPPED;
        if (company_failed(c, group->company, node))
                return PLACE_COMPANY;
        if (c->care[g].refused_node == node && instant_before(c->now, c->care[g].refused_until))
                return PLACE_REFUSED;
        if (self ? c->tenure[g].unable : is->unable)
                return PLACE_UNABLE;
        enum place copy = group->copies ? copies_place(c, g, a, node) : PLACE_FIT;
        if (copy != PLACE_FIT)
                return copy;
        return (self ? c->tenure[g].unfit : is->hold.unfit) ? PLACE_UNFIT : PLACE_FIT;
}

enum place fitness(const struct cluster *c, uint8_t g, uint8_t node)
{
        enum place p = place_of_node(c, node);

        return p == PLACE_FIT ? place_of(c, g, assigned(c, g), node) : p;
}

/* Returns whether the node has been stable for long enough to allow a failback. Each further failure within
 * ten minutes doubles the wait, so that a flapping node causes few moves (docs/safety.md, I5). For the same
 * reason, the node must also wait after its penalty has decreased, that is, after one of its health checks
 * has recovered. */
static bool settled(const struct cluster *c, const struct cluster_group *g, uint8_t node)
{
        const struct peer *p = &c->peer[node];
        span wait = c->timing.failback_settle;

        if (!instant_reached(c->now, instant_add(is_self(c, node) ? c->eased : p->eased, wait)))
                return false;
        if (is_self(c, node))
                return instant_reached(c->now, instant_add(c->started, wait)) &&
                       (g->failback != FAILBACK_LATER ||
                        instant_reached(c->now, instant_add(c->started, g->failback_after)));
        if (p->flaps > 1)
                wait = span_times(wait, 1 << (p->flaps - 1));
        if (g->failback == FAILBACK_LATER)
                wait = span_max(wait, g->failback_after);
        return p->up && instant_reached(c->now, instant_add(p->up_since, wait));
}

/* Returns whether the group, or one that runs with it, has recently been disturbed on the node too often. */
static bool flaps(const struct cluster *c, uint8_t g, uint8_t node)
{
        for (uint64_t unit = c->settings->group[g].with | 1ULL << g; unit; unit &= unit - 1)
                if (flapping_delays_failback(c, (uint8_t)__builtin_ctzll(unit), node))
                        return true;
        return false;
}

void placement_ask(const struct cluster *c, struct placement_query *ret_query)
{
        struct placement_query *q = ret_query;
        enum place node[CLUSTER_NODES_MAX] = {0};

        q->settings = c->settings;
        q->document = &c->state.document;
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                node[i] = place_of_node(c, i);
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                q->penalty[i] = is_self(c, i) ? c->penalty : c->peer[i].is.penalty;
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct cluster_group *group = &c->settings->group[g];
                const struct assignment *a = document_group_at(q->document, group->id, g);
                q->settled[g] = 0;
                for (uint8_t i = 0; i < c->settings->node_count; i++) {
                        q->place[g][i] = (uint8_t)(node[i] == PLACE_FIT ? place_of(c, g, a, i) : node[i]);
                        q->settled[g] |= (uint64_t)(settled(c, group, i) && !flaps(c, g, i)) << i;
                }
        }
}
