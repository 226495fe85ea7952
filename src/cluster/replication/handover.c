/* Hands the synchronous role to the replica that placement needs (replication rule K13).
 *
 * A healthy replica can be outside the synchronous set only because the engine limits the size of the set, or
 * because the replica is configured as asynchronous. The owner reports such replicas as candidates. Placement
 * is then computed a second time, as if the candidates were synchronous, and the difference shows which of
 * them is needed. The set itself changes by rules K1 and K2, so this file has no part in safety. */
#include "cluster/cluster_internal.h"

/* How long the synchronous replica must have been unable to take over, unless it is in standby or shuts down.
 * Commits wait during a handover, so a brief fault must not cause one. */
#define UNFIT_REPLICA_DELAY span_s(5)
/* The time that a successor may be unresponsive while it reconnects, in addition to the failure timeout. */
#define SUCCESSOR_RECONNECT_TIME span_s(2)
/* How long commits may wait for a replica that has to reconnect because of a handover. */
#define HANDOVER_GRACE_TIME span_s(5)
/* Bounds the rate of handovers, whatever the eligibility of the nodes does. */
#define HANDOVER_INTERVAL_MIN span_s(2)
/* Time limit for a handover, in addition to two failure timeouts. A successor that exceeds it is no candidate
 * for HANDOVER_RETRY_DELAY, so that another replica can become synchronous. */
#define HANDOVER_TIMEOUT     span_s(15)
#define HANDOVER_RETRY_DELAY span_s(60)

/* Placement with the actual synchronous sets, and with all candidates in them. */
struct placement_pair {
        struct placement actual[CLUSTER_GROUPS_MAX], ideal[CLUSTER_GROUPS_MAX];
};

/* Returns the nodes that can be candidates. */
static uint64_t handover_nodes(const struct cluster *c, uint8_t g)
{
        const struct cluster_group *group = &c->settings->group[g];
        bool limited = group->sync_replicas_max && group->node_count > group->sync_replicas_max + 1;

        return (limited ? ~group->asynchronous : 0) | group->promoted_by_move;
}

uint64_t handover_asynchronous_target(const struct cluster *c, uint8_t g)
{
        uint64_t nodes = c->settings->group[g].promoted_by_move;
        const struct assignment *a = nodes ? group_assignment(c, g) : nullptr;

        return a ? nodes & node_bit(a->move_target) : 0;
}

/* Returns the candidates that the group's owner reports. */
static uint64_t reported_candidates(const struct cluster *c, uint8_t g)
{
        const struct assignment *a = handover_nodes(c, g) ? group_assignment(c, g) : nullptr;

        if (!a || a->owner == NODE_NONE || !peer_is_online(c, a->owner))
                return 0;
        struct replica_report report = replication_node_report(c, a->owner, g);
        return epoch_equal(report.epoch, a->epoch) ? report.candidates : 0;
}

bool handover_assume_candidates_in_sync(const struct cluster *c, struct placement_query *q, uint8_t target)
{
        bool changed = false;

        for (uint8_t g = 0; g < c->settings->group_count; g++)
                for (uint64_t left = reported_candidates(c, g); left; left &= left - 1) {
                        uint8_t node = (uint8_t)__builtin_ctzll(left);
                        if (node >= c->settings->node_count ||
                            !(q->eligibility[g][node] == ELIGIBILITY_OUT_OF_SYNC ||
                              (q->eligibility[g][node] == ELIGIBILITY_NEVER_PROMOTED &&
                               c->settings->group[g].promoted_by_move & node_bit(target) & node_bit(node))))
                                continue;
                        q->eligibility[g][node] =
                                replication_has_primary_just_exited(c, g, node) ? ELIGIBILITY_PRIMARY_EXITED
                                : cluster_group_report(c, node, g).degraded     ? ELIGIBILITY_DEGRADED
                                                                                : ELIGIBILITY_OK;
                        changed = true;
                }
        return changed;
}

/* Returns whether the owner may keep serving during a handover. `target` is where the group would go without
 * one. A shutdown waits only if there is no such node. */
static bool can_owner_wait(const struct placement_query *q, uint64_t unit, uint8_t owner, uint8_t target)
{
        enum eligibility p = placement_eligibility_for_groups(q, unit, owner);

        return p == ELIGIBILITY_OK || p == ELIGIBILITY_DEGRADED || p == ELIGIBILITY_STANDBY ||
               (p == ELIGIBILITY_LEAVING && target == NODE_NONE);
}

/* Returns whether the group should move to a candidate, and must wait for the handover. A group that has to
 * leave its node does not wait if a synchronous replica can take it. */
static bool move_awaits_handover(const struct placement_query *q, const struct placement *actual,
                                 const struct placement *ideal, uint8_t owner)
{
        return owner != NODE_NONE && ideal->to != NODE_NONE && ideal->to != owner &&
               placement_eligibility_for_groups(q, ideal->unit, ideal->to) == ELIGIBILITY_OUT_OF_SYNC &&
               can_owner_wait(q, ideal->unit, owner, actual->to) &&
               (ideal->reason == PLACEMENT_MANUAL_MOVE || ideal->reason == PLACEMENT_FAILBACK ||
                actual->to == owner || actual->to == NODE_NONE);
}

/* --- The owner --- */

static uint64_t find_candidates(const struct cluster *c, uint8_t g)
{
        const struct cluster_group *group = &c->settings->group[g];
        const struct group_replication *k = &c->replication[g];
        uint64_t found = 0;

        if (!handover_nodes(c, g) || c->ownership[g].state != OWNERSHIP_STARTED ||
            c->ownership[g].freezing.phase != FREEZE_NONE || c->state.document.maintenance ||
            maintenance_must_stop_group(c, g) || c->detach.state == DETACH_EXITING)
                return 0;
        for (uint8_t i = 0; i < group->node_count; i++) {
                uint8_t node = group->node[i];
                bool reconnects =
                        k->handover.successor & node_bit(node) &&
                        instant_before(c->now,
                                       instant_add(k->responded_at[node],
                                                   span_add(c->timing.dead, SUCCESSOR_RECONNECT_TIME)));
                if (!is_self(c, node) && peer_is_online(c, node) &&
                    (k->report.responsive & node_bit(node) || reconnects))
                        found |= node_bit(node);
        }
        return found & handover_nodes(c, g) & ~k->handover.failed;
}

static void end_overdue_handover(struct cluster *c, uint8_t g)
{
        struct sync_handover *h = &c->replication[g].handover;
        span limit = span_add(HANDOVER_TIMEOUT, span_multiply(c->timing.dead, 2));

        if (h->failed && instant_reached(c->now, h->retry_at))
                h->failed = 0;
        if (!h->successor || instant_before(c->now, instant_add(h->needed_since, limit)))
                return;
        h->failed |= h->successor;
        h->retry_at = instant_add(c->now, HANDOVER_RETRY_DELAY);
        h->successor = 0;
}

static void compute_pair(const struct cluster *c, const struct placement_query *q, struct placement_pair *ret)
{
        struct placement_query assumed = *q;

        handover_assume_candidates_in_sync(c, &assumed, NODE_NONE);
        placement_compute(q, ret->actual);
        placement_compute(&assumed, ret->ideal);
}

/* Returns whether a failover to the synchronous replica would be followed by a failback to a candidate, which
 * would interrupt the clients a second time. */
static bool would_fail_back(const struct placement_query *q, const struct placement *actual,
                            const struct placement *ideal)
{
        return actual->reason == PLACEMENT_PREFERRED && ideal->to != actual->to &&
               q->settings->group[ideal->main_group].policy.failback != FAILBACK_MANUAL &&
               q->stable[ideal->main_group] & node_bit(ideal->to);
}

/* `now` is the present placement, and `failover` the placement after a failure of this node. */
static void choose_successor(struct cluster *c, uint8_t g, const struct placement_query *q,
                             const struct placement_pair *now, const struct placement_pair *failover)
{
        struct group_replication *k = &c->replication[g];
        uint8_t self = c->settings->self;
        bool moves = move_awaits_handover(q, &now->actual[g], &now->ideal[g], self), is_withdrawn = true;
        bool is_preferred =
                now->actual[g].to == self && would_fail_back(q, &failover->actual[g], &failover->ideal[g]);
        uint64_t successor = 0;

        if (moves)
                successor = node_bit(now->ideal[g].to);
        else if ((failover->actual[g].to == NODE_NONE || is_preferred) &&
                 can_owner_wait(q, now->actual[g].unit, self, now->actual[g].to))
                successor = node_bit(failover->ideal[g].to);
        successor &= k->handover.candidates;
        if (successor != k->handover.successor)
                k->handover.needed_since = c->now;
        k->handover.successor = successor;
        for (uint64_t left = k->request.requested & ~node_bit(self); left; left &= left - 1)
                is_withdrawn &= q->eligibility[g][__builtin_ctzll(left)] == ELIGIBILITY_STANDBY ||
                                q->eligibility[g][__builtin_ctzll(left)] == ELIGIBILITY_LEAVING;
        k->handover.due = moves || is_preferred || is_withdrawn ||
                          instant_reached(c->now, instant_add(k->handover.needed_since, UNFIT_REPLICA_DELAY));
}

static bool do_commits_wait(const struct cluster *c, uint8_t g)
{
        const struct group_replication *k = &c->replication[g];
        int limit = c->settings->group[g].sync_replicas_max;

        return limit && __builtin_popcountll(k->report.awaited & (k->request.wait | k->joining)) > limit;
}

void handover_update_as_owner(struct cluster *c)
{
        struct placement_pair now, failover;
        struct placement_query q, without_self;
        uint64_t groups = 0;

        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                struct sync_handover *h = &c->replication[g].handover;
                end_overdue_handover(c, g);
                if (do_commits_wait(c, g))
                        h->paused_at = c->now;
                uint64_t candidates = find_candidates(c, g);
                c->changed |= candidates != h->candidates;
                h->candidates = candidates;
                h->successor &= candidates;
                groups |= (uint64_t)(candidates != 0) << g;
        }
        if (!groups)
                return;
        placement_build_query(c, &q);
        without_self = q;
        for (uint8_t g = 0; g < c->settings->group_count; g++)
                without_self.eligibility[g][c->settings->self] = ELIGIBILITY_OFFLINE;
        compute_pair(c, &q, &now);
        compute_pair(c, &without_self, &failover);
        for (; groups; groups &= groups - 1)
                choose_successor(c, (uint8_t)__builtin_ctzll(groups), &q, &now, &failover);
}

static uint64_t synchronous_replicas(const struct cluster *c, uint8_t g)
{
        return c->replication[g].request.requested & ~node_bit(c->settings->self);
}

uint64_t handover_choose_replacement(struct cluster *c, uint8_t g)
{
        struct group_replication *k = &c->replication[g];
        uint64_t replicas = synchronous_replicas(c, g);
        uint64_t successor = k->handover.successor & k->report.responsive & ~replicas;
        int limit = c->settings->group[g].sync_replicas_max;

        if (!limit || !successor || __builtin_popcountll(replicas) < limit)
                return 0;
        if (k->joining & successor)
                return successor;
        if (!k->handover.due || replicas & ~k->report.responsive ||
            instant_before(c->now, instant_add(k->handover.paused_at, HANDOVER_INTERVAL_MIN)))
                return 0;
        k->handover.paused_at = c->now;
        return successor;
}

bool handover_excuses_replicas(const struct cluster *c, uint8_t g)
{
        instant paused_at = c->replication[g].handover.paused_at;

        return paused_at.us != 0 && instant_before(c->now, instant_add(paused_at, HANDOVER_GRACE_TIME));
}

bool handover_delays_switchover(const struct cluster *c, uint8_t g)
{
        const struct group_replication *k = &c->replication[g];
        uint64_t replicas = synchronous_replicas(c, g);

        return handover_excuses_replicas(c, g) && k->request.wait == replicas &&
               (k->report.awaited != replicas || k->report.caught_up != replicas);
}

/* --- The leader --- */

/* Cancels an operator's move to a replica that has failed to become synchronous. The move would otherwise be
 * tried again and again, each time at the expense of the synchronous replica. */
static void cancel_failed_move(struct cluster *c, uint8_t g)
{
        const struct assignment *a = group_assignment(c, g);
        uint8_t target = a->move_target;

        if (a->owner == NODE_NONE || !(handover_nodes(c, g) & node_bit(target)) ||
            (a->sync_set | reported_candidates(c, g)) & node_bit(target) ||
            !peer_holds_epoch(c, a->owner, g, a->epoch) ||
            cluster_group_report(c, a->owner, g).state != OWNERSHIP_STARTED)
                return;
        leader_undo_move(c, g);
        cluster_log(c, EVENT_GROUP_MOVED, CODE_MOVE_CANCELED, c->settings->group[g].name,
                    "stays on %s, because the replica on %s has not become synchronous",
                    cluster_node_name(c, a->owner), cluster_node_name(c, target));
}

/* Limits the time for which handovers delay the owner's shutdown. Several candidates can fail in turn. */
static bool is_shutdown_overdue(struct cluster *c, const struct placement_query *q, uint8_t g, uint8_t owner)
{
        instant *since = &c->tracking[g].owner_leaving_since;

        if (owner == NODE_NONE || q->eligibility[g][owner] != ELIGIBILITY_LEAVING)
                *since = INSTANT_LONG_AGO;
        else if (since->us == INSTANT_LONG_AGO.us)
                *since = c->now;
        else
                return instant_reached(c->now, instant_add(*since, HANDOVER_TIMEOUT));
        return false;
}

/* Rule 16: returns the node in standby whose primary keeps serving because its switchover has lost its only target,
 * or NODE_NONE. As the owner again, that node can remove the failed replica, for which its commits are waiting. */
static uint8_t find_stranded_primary(struct cluster *c, const struct placement_query *q, uint8_t g,
                                     const struct placement *p)
{
        const struct assignment *a = group_assignment(c, g);
        struct epoch *leaving = &c->tracking[g].standby_epoch;
        uint8_t node = a->from != NODE_NONE ? a->from : a->owner;

        if (a->from != NODE_NONE)
                *leaving = a->from_epoch;
        if (node == NODE_NONE || placement_eligibility_for_groups(q, p->unit, node) != ELIGIBILITY_STANDBY ||
            !peer_holds_epoch(c, node, g, *leaving) ||
            cluster_group_report(c, node, g).state != OWNERSHIP_STARTED)
                *leaving = (struct epoch){0};
        bool has_no_target = p->reason == PLACEMENT_NO_ELIGIBLE_NODE || p->reason == PLACEMENT_NO_NODE_READY;
        return has_no_target && !epoch_is_none(*leaving) ? node : NODE_NONE;
}

void handover_adjust_placement(struct cluster *c, const struct placement_query *q,
                               struct placement placement[static CLUSTER_GROUPS_MAX])
{
        struct placement_query assumed = *q;
        struct placement ideal[CLUSTER_GROUPS_MAX];
        bool differs = handover_assume_candidates_in_sync(c, &assumed, NODE_NONE);

        if (differs)
                placement_compute(&assumed, ideal);
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct assignment *a = group_assignment(c, g);
                if (!a || !is_replicated(c, g))
                        continue;
                cancel_failed_move(c, g);
                bool waits = !is_shutdown_overdue(c, q, g, a->owner) && differs &&
                             reported_candidates(c, g) &&
                             move_awaits_handover(q, &placement[g], &ideal[g], a->owner);
                uint8_t node = waits ? a->owner : find_stranded_primary(c, q, g, &placement[g]);
                for (uint64_t unit = node == NODE_NONE ? 0 : placement[g].unit; unit; unit &= unit - 1) {
                        placement[__builtin_ctzll(unit)].to = node;
                        placement[__builtin_ctzll(unit)].reason = PLACEMENT_STAYS;
                }
        }
}
