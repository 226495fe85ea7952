/* The leader's decisions about groups (rules 11-17). Each pass compares the assignments in the replicated
 * state with the reports of the nodes and with the result of placement, and creates a new version if
 * something must change. Only one version is in flight at a time: nothing else is decided until a quorum has
 * stored it. The exception is leader_resolve_split_before_commit(). assignment.c carries out the changes. */
#include "cluster/cluster_internal.h"
#include "cluster/freeze/freeze.h"
#include "cluster/groups/owner_history.h"
#include "cluster/groups/policies.h"
#include "cluster/placement/assignment_internal.h"
#include "cluster/placement/planned.h"

#include <assert.h>

#define PREFERRED_NODE_READY_WAIT span_ms(500)
#define STALLED_MOVE_TIMEOUT      span_s(60)

struct document *document_edit(struct cluster *c)
{
        struct document *d = &c->state.document;

        if (!c->edited) {
                d->version.n++;
                c->edited = c->changed = true;
                cluster_request_save(c);
        }
        return d;
}

/* Returns the epoch for assignments in the version of the replicated state that is being created. Epochs must
 * never repeat. After a network partition, two leaders may share a term, so the epoch includes the leader's
 * node index. */
struct epoch leader_next_epoch(struct cluster *c)
{
        struct version v = document_edit(c)->version;

        return (struct epoch){.term = v.term, .n = v.n << 6 | v.author};
}

/* --- Placement --- */

/* Returns the groups that occupy the node: those that it owns, and those that it has yet to release. A node
 * from which a group was taken may still be stopping that group. */
uint64_t leader_groups_on_node(const struct cluster *c, uint8_t node)
{
        uint64_t groups = 0;

        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct assignment *a = group_assignment(c, g);
                if (a && (a->owner == node || a->from == node || has_unconfirmed_stop(a, node)))
                        groups |= 1ULL << g;
        }
        return groups;
}

/* Returns whether a dependent of the group is still assigned or running, and must stop first. */
static bool dependents_must_stop_first(const struct cluster *c, uint8_t g)
{
        for (uint8_t o = 0; o < c->settings->group_count; o++) {
                const struct cluster_group *other = &c->settings->group[o];
                const struct assignment *a = document_find_group_const(&c->state.document, other->id);
                if (!(other->after & 1ULL << g) || !a)
                        continue;
                if (a->owner != NODE_NONE || a->from != NODE_NONE)
                        return true;
                for (uint8_t i = 0; other->everywhere && i < c->settings->node_count; i++)
                        if (peer_is_online(c, i) && cluster_group_report(c, i, o).state != OWNERSHIP_NONE)
                                return true;
        }
        return false;
}

/* Returns whether to delay the assignment of a group without an owner, because a more preferred node may be
 * starting at the same time as the leader. The wait ends when that node comes online, and at the latest one
 * failure timeout after the election. */
static bool should_await_preferred_node(const struct cluster *c, const struct placement_query *q,
                                        const struct placement *p)
{
        const struct cluster_group *lead = &c->settings->group[p->main_group];

        if (instant_reached(c->now, instant_add(c->elected, c->timing.dead)))
                return false;
        for (uint8_t i = 0; i < lead->node_count && lead->node[i] != p->to; i++)
                if (q->eligibility[p->main_group][lead->node[i]] == ELIGIBILITY_OFFLINE &&
                    c->peer[lead->node[i]].heard.us == 0)
                        return true;
        return false;
}

/* Returns whether to delay a move briefly after the first node has become ready for a waiting group (rule
 * 34). If a shared network switch has just come back, the owner, the target of `haven move` and the
 * preferred nodes are about to regain their carrier too, and the group should go to one of them. */
static bool should_await_ready_nodes(struct cluster *c, const struct placement_query *q,
                                     const struct placement *p)
{
        const struct cluster_group *lead = &c->settings->group[p->main_group];
        instant *since = &c->tracking[p->main_group].ready_since;
        uint8_t main_owner = group_assignment(c, p->main_group)->owner;

        if (p->reason == PLACEMENT_NO_NODE_READY || (p->reason == PLACEMENT_PARTIAL && p->to == main_owner))
                *since = INSTANT_NEVER;
        else if (p->to == main_owner)
                *since = INSTANT_LONG_AGO;
        if (p->to == main_owner || p->to == NODE_NONE || since->us == INSTANT_LONG_AGO.us)
                return false;
        *since = instant_min(*since, c->now);
        if (instant_reached(c->now, instant_add(*since, span_min(c->timing.dead, PREFERRED_NODE_READY_WAIT))))
                return false;
        for (uint8_t i = 0; i < lead->node_count && lead->node[i] != p->to; i++)
                if (eligibility_is_not_ready(placement_eligibility_for_groups(q, p->unit, lead->node[i])))
                        return true;
        uint8_t expected =
                main_owner != NODE_NONE ? main_owner : group_assignment(c, p->main_group)->move_target;
        return expected < c->settings->node_count &&
               eligibility_is_not_ready(placement_eligibility_for_groups(q, p->unit, expected));
}

static bool is_reload_pending(const struct cluster *c, uint8_t node)
{
        return cluster_config_differs(c, node) && !c->peer[node].mismatch_logged;
}

/* Delays the move of groups that could keep running, if the target has yet to load a change and would start
 * their former definitions. The wait ends when the difference is reported. */
static struct wait await_reload(const struct cluster *c, const struct placement *p)
{
        if (p->to == NODE_NONE || p->reason == PLACEMENT_MANUAL_MOVE || !is_reload_pending(c, p->to))
                return NO_WAIT;
        for (uint64_t unit = p->unit; unit; unit &= unit - 1) {
                uint8_t g = (uint8_t)__builtin_ctzll(unit);
                const struct assignment *a = group_assignment(c, g);
                if (!a || a->owner == NODE_NONE || a->owner == p->to || !group_is_running_on(c, g, a->owner))
                        return NO_WAIT;
                enum eligibility e = eligibility_of_node(c, g, a->owner);
                if (e != ELIGIBILITY_OK && e != ELIGIBILITY_NOT_LISTED)
                        return NO_WAIT;
        }
        return wait_until(instant_add(c->peer[p->to].config_since, CONFIG_MISMATCH_GRACE),
                          "%s has loaded the new configuration", cluster_node_name(c, p->to));
}

/* Returns whether the group must leave its node even if it cannot move to its target yet: it cannot stay, or
 * another group is waiting for it to leave. This keeps two groups from waiting for each other. */
static bool must_leave_node(enum placement_reason why)
{
        return why != PLACEMENT_MANUAL_MOVE && why != PLACEMENT_FAILBACK;
}

static bool node_owns_all_groups(const struct cluster *c, uint64_t unit, uint8_t node)
{
        for (; unit; unit &= unit - 1)
                if (group_assignment(c, (uint8_t)__builtin_ctzll(unit))->owner != node)
                        return false;
        return true;
}

/* Returns whether any group in `unit`, a set of groups that run on the same node, must complete another
 * switchover before it can move to `to` (rule 16). */
static bool has_pending_switchover(const struct cluster *c, uint64_t unit, uint8_t to)
{
        for (; unit; unit &= unit - 1) {
                uint8_t g = (uint8_t)__builtin_ctzll(unit);
                const struct assignment *a = group_assignment(c, g);
                if (a->from != NODE_NONE && a->owner != NODE_NONE && a->owner != to &&
                    !peer_has_released(c, a->owner, g, a->owner_boot, a->epoch))
                        return true;
        }
        return false;
}

/* Returns whether an owner is starting one of the colocated groups in the mask `unit` by requests to a cloud
 * provider. A failback must not interrupt that start, because the owner's request could complete after that
 * of the next owner. */
static bool has_cloud_start_in_progress(const struct cluster *c, uint64_t unit)
{
        for (; unit; unit &= unit - 1) {
                uint8_t g = (uint8_t)__builtin_ctzll(unit), owner = group_assignment(c, g)->owner;
                if (c->settings->group[g].remote_start && owner != NODE_NONE && peer_is_online(c, owner) &&
                    cluster_group_report(c, owner, g).state == OWNERSHIP_STARTING)
                        return true;
        }
        return false;
}

static bool has_promotion_in_progress(const struct cluster *c, uint64_t unit)
{
        for (; unit; unit &= unit - 1) {
                uint8_t g = (uint8_t)__builtin_ctzll(unit), owner = group_assignment(c, g)->owner;
                if (owner != NODE_NONE && planned_is_promotion_in_progress(c, g, owner))
                        return true;
        }
        return false;
}

/* Returns whether the colocated groups in the mask `unit` may move to their target node now. Groups that must
 * not share a node with them, or whose capacity they need, must have left the target first. An optional move
 * (a failback or `haven move`) also waits until all groups in the mask can move. */
static bool may_move_now(const struct cluster *c, const struct placement_query *q, uint64_t unit,
                         const struct placement *p)
{
        if (p->reason == PLACEMENT_FAILBACK && has_cloud_start_in_progress(c, unit))
                return false;
        return placement_groups_fit_on_node(q, unit, leader_groups_on_node(c, p->to) & ~unit, p->to,
                                            nullptr) &&
               (must_leave_node(p->reason) ||
                (!has_pending_switchover(c, unit, p->to) && !has_promotion_in_progress(c, unit)));
}

/* Decides whether the leader waits for an unreachable owner beyond the end of that owner's lease. Waiting is
 * always safe; it only trades the speed of a failover against needless restarts. */

/* The number of heartbeat intervals within which a running node is heard after a disturbance has ended. */
#define RECONNECT_HEARTBEATS 3

/* Delays failovers briefly after this node has regained its own lease. The disturbance may then have affected
 * the whole cluster, and an unreachable owner may be about to return. The delay is no longer than the time
 * for which this node had no lease, which is normally zero when only the owner has failed. There is no delay
 * with the fence arbiter, which has powered the owner off by then. */
void failover_delay_track_lease(struct cluster *c)
{
        if (!instant_before(c->now, c->shared.lease_end)) {
                c->lease_lost_at = c->shared.lease_end;
                return;
        }
        if (c->lease_lost_at.us != 0 && !c->settings->arbiter_stateless)
                c->reconnect_until = instant_add(
                        c->now, span_min(span_between(c->lease_lost_at, c->now),
                                         span_multiply(c->timing.heartbeat, RECONNECT_HEARTBEATS)));
        c->lease_lost_at = INSTANT_LONG_AGO;
}

instant failover_delay_end(const struct cluster *c, uint8_t g, uint8_t owner)
{
        span delay = SPAN_ZERO;

        for (uint64_t unit = c->settings->group[g].with | 1ULL << g; unit; unit &= unit - 1)
                delay = span_max(delay, c->settings->group[__builtin_ctzll(unit)].policy.failover_delay);
        if (delay.us == 0 || fencing_is_node_off(c, owner))
                return INSTANT_LONG_AGO;
        return instant_add(instant_max(c->peer[owner].heard, c->started), delay);
}

/* Returns whether the leader must still wait for the unreachable `owner` of the group. */
static bool failover_is_delayed(const struct cluster *c, uint8_t g, uint8_t owner)
{
        if (instant_before(c->now, c->reconnect_until) && c->settings->group[g].freeze_timeout.us)
                return true;
        return instant_before(c->now, failover_delay_end(c, g, owner));
}

struct wait cluster_leader_wait(const struct cluster *c, uint8_t group)
{
        const struct assignment *a = group_assignment(c, group);
        struct placement_query q;
        struct placement placement[CLUSTER_GROUPS_MAX];

        if (!cluster_is_leader_with_lease(c) || !a || a->owner == NODE_NONE ||
            c->state.document.maintenance || maintenance_is_suspended(c, group))
                return NO_WAIT;
        if (!peer_is_online(c, a->owner) && instant_before(c->now, failover_delay_end(c, group, a->owner)))
                return wait_until(failover_delay_end(c, group, a->owner), "%s has returned",
                                  cluster_node_name(c, a->owner));
        for (uint8_t node = 0; node < c->settings->node_count; node++)
                if (peer_is_online(c, node) && is_reload_pending(c, node)) {
                        placement_build_query(c, &q);
                        placement_compute(&q, placement);
                        return await_reload(c, &placement[group]);
                }
        return NO_WAIT;
}

static void place_group(struct cluster *c, const struct placement_query *q, uint8_t g,
                        const struct placement *p, bool now)
{
        const struct assignment *a = group_assignment(c, g);
        bool idle = a->owner == NODE_NONE;
        bool released = !idle && peer_has_released(c, a->owner, g, a->owner_boot, a->epoch);
        uint8_t to = p->to;

        if ((p->reason == PLACEMENT_DISABLED || p->reason == PLACEMENT_DEPENDENCY_STOPPED) &&
            dependents_must_stop_first(c, g))
                return;
        if (to != NODE_NONE && to != a->owner && !now) {
                if (!idle && peer_is_online(c, a->owner) && !must_leave_node(p->reason))
                        return;
                to = NODE_NONE;
        }
        if (p->reason == PLACEMENT_NO_NODE_READY && (idle || released))
                /* No node is ready. Leave the group without an owner, so that the first ready node gets
                 * it. */
                to = NODE_NONE;
        if (idle) {
                /* Do not issue a new epoch while the target node is still freezing the group. That node may
                 * soon be able to resume the group under its old epoch. */
                if (to == NODE_NONE || cluster_group_report(c, to, g).freeze == FREEZE_PENDING ||
                    should_await_preferred_node(c, q, p))
                        return;
                /* If the group has waited because no node was ready, the source of a failed switchover may
                 * still be running it. If that source is the target now, cancel the switchover instead of
                 * restarting the group. */
                bool waited = c->tracking[p->main_group].ready_since.us != INSTANT_LONG_AGO.us;
                if (!waited || !leader_cancel_switchover(c, g, to))
                        leader_assign_group(c, g, to, p->reason);
        } else if (!peer_is_online(c, a->owner) && !released) {
                if (p->reason != PLACEMENT_MANUAL_MOVE && failover_is_delayed(c, g, a->owner))
                        return;
                if (instant_reached(c->now, leader_node_lease_expiry(c, a->owner)) &&
                    leader_can_add_unconfirmed_stop(a, a->owner))
                        leader_fail_over_group(c, g, to, p->reason);
        } else if (to != a->owner) {
                leader_begin_switchover(c, g, to, p->reason);
        } else if (released && !replication_is_restart_delayed(c, g, a)) {
                /* The owner has released the group, for example after its lease expired or after a reboot.
                 * Issue a new epoch. */
                leader_assign_group(c, g, to, p->reason);
        }
}

void leader_assign_lock(struct cluster *c, uint8_t g, uint8_t to, enum placement_reason why)
{
        struct placement p = {.to = to, .reason = why, .main_group = g, .unit = 1ULL << g};

        /* A lock has no node list, so place_group() does not use the placement query, which may be NULL. */
        assert(c->settings->group[g].node_count == 0);
        place_group(c, nullptr, g, &p, true);
}

static bool is_any_group_frozen_on(const struct cluster *c, uint64_t unit, uint8_t node)
{
        for (; unit; unit &= unit - 1) {
                struct group_report h = cluster_group_report(c, node, (uint8_t)__builtin_ctzll(unit));
                if (freeze_is_reported(&h))
                        return true;
        }
        return false;
}

/* Rule V13: cancels a move whose target has become unable to take the group. The move would otherwise interrupt
 * the clients when nobody expects it any more. */
static void cancel_stalled_move(struct cluster *c, const struct placement *p)
{
        const struct assignment *a = group_assignment(c, p->main_group);
        instant *since = &c->tracking[p->main_group].move_stalled_since;

        if (a->move_target == NODE_NONE || a->owner == NODE_NONE || a->owner == a->move_target ||
            p->reason == PLACEMENT_MANUAL_MOVE) {
                *since = INSTANT_LONG_AGO;
        } else if (since->us == INSTANT_LONG_AGO.us || instant_before(*since, c->elected)) {
                *since = c->now;
        } else if (instant_reached(c->now, instant_add(*since, STALLED_MOVE_TIMEOUT))) {
                cluster_log(c, EVENT_GROUP_MOVED, CODE_MOVE_CANCELED, c->settings->group[p->main_group].name,
                            "stays on %s, because %s has been unable to take over the group for a minute",
                            cluster_node_name(c, a->owner), cluster_node_name(c, a->move_target));
                leader_undo_move(c, p->main_group);
        }
}

/* A move cannot fail any more once all its groups have passed their verification on the target. */
static void complete_move(struct cluster *c, uint64_t unit)
{
        for (uint64_t left = unit; left; left &= left - 1) {
                uint8_t g = (uint8_t)__builtin_ctzll(left);
                const struct assignment *a = group_assignment(c, g);
                if (c->tracking[g].replaced_move.term == 0 || a->move_target == NODE_NONE)
                        return;
                struct group_report report = cluster_group_report(c, a->move_target, g);
                if (a->admin == GROUP_ENABLED &&
                    (report.state != OWNERSHIP_STARTED || report.verification != VERIFICATION_PASSED))
                        return;
        }
        for (; unit; unit &= unit - 1)
                c->tracking[__builtin_ctzll(unit)].replaced_move.term = 0;
}

/* Applies the placement `p` to the colocated groups in the mask `unit`, which either all move or all wait. */
static void place_colocated_groups(struct cluster *c, const struct placement_query *q, uint64_t unit,
                                   const struct placement *p)
{
        bool now = p->to != NODE_NONE && !node_owns_all_groups(c, unit, p->to) && may_move_now(c, q, unit, p);

        complete_move(c, unit);
        cancel_stalled_move(c, p);
        if (should_await_ready_nodes(c, q, p) || await_reload(c, p).reason[0])
                return;
        if (failure_policy_forbids_move(c, unit, p->reason))
                return;
        /* The group is frozen on the target node, and its failover may be about to be canceled (rule 42). Do
         * not begin an ordinary move, which would keep the group from resuming under its old epoch. */
        if (p->to != NODE_NONE && is_any_group_frozen_on(c, unit, p->to) &&
            (p->reason == PLACEMENT_FAILBACK || freeze_awaits_new_owner_report(c, p->main_group, p->to)))
                return;
        for (; unit; unit &= unit - 1)
                place_group(c, q, (uint8_t)__builtin_ctzll(unit), p, now);
}

static void update_assignments(struct cluster *c)
{
        struct placement_query q;
        struct placement placement[CLUSTER_GROUPS_MAX];
        uint64_t handled = 0;

        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct assignment *a = is_lock(c, g) ? nullptr : leader_find_or_add_group(c, g);
                if (a && leader_reconcile_group(c, g, a) && detach_blocking_node(c, g) == NODE_NONE)
                        handled |= 1ULL << g;
        }
        placement_build_query(c, &q);
        placement_compute(&q, placement);
        handover_adjust_placement(c, &q, placement);
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                uint64_t unit = placement[g].unit;
                if (__builtin_ctzll(unit) == g && !(unit & ~handled) && !maintenance_is_suspended(c, g))
                        place_colocated_groups(c, &q, unit, &placement[g]);
        }
}

static bool may_change_replicated_state(const struct cluster *c)
{
        return cluster_is_leader_with_lease(c) &&
               version_equal(c->committed.version, c->state.document.version);
}

void leader_make_decisions(struct cluster *c)
{
        if (!cluster_is_leader_with_lease(c))
                return;
        if (!may_change_replicated_state(c) && !c->edited) {
                if (arbiter_active_type(c) == CLUSTER_ARBITER_WEAK)
                        leader_resolve_split_before_commit(c);
                return;
        }
        owner_history_record_runs(c);
        leader_update_members(c);
        detach_update_as_leader(c);
        fencing_assume_active_after_commit(c);
        fencing_update(c);
        replication_update_as_leader(c);
        /* After an election with a weak arbiter's vote, place nothing until earlier leases have expired. A
         * silent node may have been a leader too, and may have taken over even the groups that are assigned
         * to this node. */
        if (c->weakly_elected && instant_before(c->now, c->failover_after))
                return;
        /* Rule 47: after a loss of the network, first listen for a leader on the other side of a possible
         * partition. */
        bool listens = instant_before(c->now, c->listen_until) && arbiter_is_split_brain_possible(c);
        if (!c->state.document.maintenance && !listens)
                update_assignments(c);
        owner_history_record_assignments(c);
        /* Locks are also granted during maintenance, because programs keep running. */
        locks_update_as_leader(c);
        if (!c->edited)
                failure_policy_resign_if_needed(c);
}
