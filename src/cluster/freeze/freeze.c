/* Freezes and resumes the groups of this node (freeze.h; docs/internals/rules.md, rules 40 to 45). */
#include "cluster/freeze/freeze.h"

#include "base/duration.h"
#include "cluster/cluster_internal.h"
#include "cluster/groups/policies.h"

/* Time limit for freezing a group, after which the group is stopped instead. No other node can start the
 * group while the freezing is in progress. */
#define FREEZE_COMPLETION_TIMEOUT span_s(2)
/* How long a node that is ready to resume a group waits for the leader to allow it. */
#define RESUME_PERMISSION_TIMEOUT span_s(3)
/* The shortest time between two resumptions. A lease that is always renewed slightly too late would otherwise
 * freeze and resume the group at every heartbeat. */
#define RESUME_INTERVAL_MIN span_ms(250)

/* Returns whether this node holds a group that `g` may depend on, and that cannot be frozen. Such a group is
 * stopped when the lease ends, so `g` must stop too. */
static bool has_unfreezable_dependency(const struct cluster *c, uint8_t g)
{
        const struct cluster_group *groups = c->settings->group;
        uint64_t needed = 1ULL << g, visited = 0;

        while (needed & ~visited) {
                int other = __builtin_ctzll(needed & ~visited);
                visited |= 1ULL << other;
                if (groups[other].everywhere || c->ownership[other].state == OWNERSHIP_NONE)
                        continue;
                if (groups[other].freeze_timeout.us == 0)
                        return true;
                needed |= groups[other].with | groups[other].after;
        }
        return false;
}

/* With a weak arbiter, the replicated state does not show whether another node has served the group. A service
 * that is not resumable therefore depends on the reports of the other nodes (rule 41). Returns those nodes. */
static uint64_t possible_successors(const struct cluster *c, uint8_t g)
{
        if (!c->settings->group[g].unresumable || arbiter_active_type(c) != CLUSTER_ARBITER_WEAK)
                return 0;
        return group_node_mask(c, g) & ~(1ULL << c->settings->self);
}

static bool can_freeze(const struct cluster *c, uint8_t g)
{
        const struct cluster_group *group = &c->settings->group[g];
        const struct group_ownership *t = &c->ownership[g];

        if (group->freeze_timeout.us == 0 || group->exclusive_data || c->leaving ||
            history_awaits_new_boot(c))
                return false;
        /* A weak arbiter cannot prove that no other node has changed the data. */
        if (group->replicated && arbiter_active_type(c) == CLUSTER_ARBITER_WEAK)
                return false;
        /* A node that was offline before the disturbance is not going to report after it. */
        for (uint64_t left = possible_successors(c, g); left; left &= left - 1)
                if (instant_before(instant_add(c->peer[__builtin_ctzll(left)].heard,
                                               span_multiply(c->timing.dead, 2)),
                                   c->shared.lease_end))
                        return false;
        return t->state == OWNERSHIP_STARTED && !has_unfreezable_dependency(c, g);
}

bool freeze_begin(struct cluster *c, uint8_t g, const char *why)
{
        const struct cluster_group *group = &c->settings->group[g];
        struct group_ownership *ownership = &c->ownership[g];
        char timeout[SPAN_TEXT_SIZE];

        if (!can_freeze(c, g))
                return false;
        ownership->freezing = (struct group_freeze_state){.phase = FREEZE_PENDING,
                                                          .since = c->now,
                                                          .ready_since = c->now,
                                                          .served = ownership->epoch,
                                                          .resumed = ownership->freezing.resumed};
        ownership->adopted = false;
        ownership_set_state(c, g, OWNERSHIP_STARTING);
        cluster_log(
                c, EVENT_GROUP_STOPPED, CODE_GROUP_FROZEN, group->name,
                "virtual IPs removed and services frozen on %s, because %s; the group resumes if the node reconnects within %s and no other node has taken over",
                cluster_node_name(c, c->settings->self), why,
                duration_format(group->freeze_timeout, timeout));
        cluster_add_action(c, ACTION_FREEZE, g, ownership->epoch, false);
        return true;
}

bool freeze_begin_for_move(struct cluster *c, uint8_t g)
{
        return instant_before(c->now, c->ownership[g].freezing.disconnected_until) &&
               freeze_allows_handback(c, g) && freeze_begin(c, g, "the node has lost its network connection");
}

void freeze_handle_event(struct cluster *c, uint8_t g, const struct cluster_event *event)
{
        struct group_ownership *t = &c->ownership[g];

        if (is_frozen_for_failback(c, g)
                    ? event->yes
                    : t->freezing.phase == FREEZE_NONE || !epoch_equal(t->epoch, event->epoch))
                return;
        if (event->yes) {
                t->freezing.phase = FREEZE_DONE;
                c->changed = true;
                return;
        }
        cluster_log(c, EVENT_GROUP_STOPPED, CODE_FREEZE_FAILED, c->settings->group[g].name,
                    "cannot keep the group frozen: %s; stopping the group instead",
                    event->text ? event->text : "");
        (is_frozen_for_failback(c, g) ? park_stop
                                      : ownership_stop_group)(c, g, "the group could not be kept frozen");
}

/* Returns whether this node lacks the network for the group, or for one that runs with it. */
static bool group_lacks_network(const struct cluster *c, uint8_t g)
{
        for (uint64_t unit = freeze_colocation_mask(c, g); unit; unit &= unit - 1) {
                const struct group_ownership *ownership = &c->ownership[__builtin_ctzll(unit)];
                if (ownership->not_ready && !ownership->files_missing)
                        return true;
        }
        return false;
}

void freeze_track_group(struct cluster *c, uint8_t g, const struct assignment *a)
{
        struct group_ownership *t = &c->ownership[g];

        /* Any node may become the leader while the target is starting the group. By then the assignment no
         * longer names the source, so remember the order of the two epochs now (rule 42). */
        if (a && a->from != NODE_NONE && a->owner != NODE_NONE && epoch_compare(a->from_epoch, a->epoch) < 0)
                freeze_record_successor(c, g, a, a->from_epoch);
        /* Remember the network loss for as long as the group is moving away, because a move that was caused
         * by the loss can begin and end after the network is back. */
        bool moves = a && is_self(c, a->from) && instant_before(c->now, t->freezing.disconnected_until);
        if (t->state == OWNERSHIP_STARTED && (moves || group_lacks_network(c, g)))
                t->freezing.disconnected_until = instant_add(c->now, span_multiply(c->timing.dead, 2));
        bool idle = t->state == OWNERSHIP_NONE ||
                    (t->state == OWNERSHIP_STOPPING && !epoch_is_none(t->freezing.unserved));
        if (t->state == OWNERSHIP_STARTED)
                t->freezing.served = t->epoch;
        if (t->state == OWNERSHIP_STARTED)
                t->freezing.unserved = (struct epoch){0};
        else if (idle && a && is_self(c, a->owner) && a->owner_boot == c->self.boot &&
                 epoch_compare(a->epoch, t->sealed) > 0)
                t->freezing.unserved = a->epoch;
}

static bool has_never_served(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        return epoch_equal(c->ownership[g].freezing.unserved, a->from_epoch);
}

/* Returns whether this node has given up taking over the group before it served it, for example because its
 * lease expired. A failed start does not count, because the leader must first record the failure. */
static bool has_abandoned_takeover(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        const struct group_ownership *ownership = &c->ownership[g];

        return is_self(c, a->owner) && freeze_allows_handback(c, g) && !ownership->start_failed &&
               !ownership->refused && ownership->state != OWNERSHIP_STOP_FAILED &&
               epoch_equal(ownership->freezing.unserved, a->epoch) &&
               epoch_equal(ownership->sealed, a->epoch);
}

enum freeze_phase freeze_reported_phase(const struct cluster *c, uint8_t g)
{
        const struct group_freeze_state *f = &c->ownership[g].freezing;

        if (is_frozen_for_failback(c, g))
                return FREEZE_DONE;
        if (epoch_is_none(f->unserved) || c->settings->group[g].freeze_timeout.us == 0)
                return f->phase;
        const struct assignment *a = group_assignment(c, g);
        bool yields = a && freeze_is_handback(a) && is_self(c, a->from) && has_never_served(c, g, a) &&
                      epoch_equal(c->ownership[g].sealed, a->from_epoch);
        return yields || (a && has_abandoned_takeover(c, g, a)) ? FREEZE_SUCCESSOR_YIELDED : FREEZE_NONE;
}

bool freeze_refuses_handback(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        if (!c->settings->group[g].freeze_timeout.us || !freeze_is_handback(a) || has_never_served(c, g, a))
                return false;
        /* Refuse only if the former owner has frozen the group or is stopping it. A former owner that has
         * kept the group running through a network partition does get it back (rule 25). */
        struct group_report owner = cluster_group_report(c, a->owner, g);
        return freeze_is_reported(&owner) || owner.state == OWNERSHIP_STOPPING;
}

bool freeze_may_release_before_stop(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        const struct cluster_group *group = &c->settings->group[g];

        /* Do not report the release early while this node holds a group that this group depends on. That
         * dependency could then stop before this group has finished stopping. */
        for (uint64_t left = group->after; left; left &= left - 1)
                if (c->ownership[__builtin_ctzll(left)].state != OWNERSHIP_NONE &&
                    !c->settings->group[__builtin_ctzll(left)].everywhere)
                        return false;
        return group->freeze_timeout.us && !group->replicated && !group->mirrors && a->owner != NODE_NONE &&
               cluster_group_report(c, a->owner, g).freeze == FREEZE_DONE;
}

bool freeze_only_old_owner_is_frozen(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        return a->unconfirmed_count == 1 &&
               peer_holds_epoch(c, a->unconfirmed[0].node, g, a->unconfirmed[0].epoch) &&
               cluster_group_report(c, a->unconfirmed[0].node, g).freeze == FREEZE_DONE;
}

/* --- A frozen group --- */

/* Returns whether another node reports that it serves, or has served, the group under a later epoch. */
static bool is_taken_over(const struct cluster *c, uint8_t g)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                const struct group_report *report = peer_group_report(c, i, g);
                if (!is_self(c, i) && epoch_compare(report->epoch, c->ownership[g].epoch) > 0 &&
                    (report->state == OWNERSHIP_STARTED || report->state == OWNERSHIP_FAILED ||
                     freeze_is_reported(report) ||
                     (report->state == OWNERSHIP_NONE && possible_successors(c, g))))
                        return true;
        }
        return false;
}

/* Returns whether the assignment `a` gives the group to this node under the epoch in which it was frozen, or
 * whether the leader may still give the group back to this node. */
static bool may_regain_group(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        if (is_self(c, a->owner))
                return epoch_equal(a->epoch, c->ownership[g].epoch);
        return (freeze_allows_handback(c, g) || a->owner == NODE_NONE) && a->admin == GROUP_ENABLED &&
               !c->state.document.member[c->settings->self].standby &&
               (a->move_target == NODE_NONE || is_self(c, a->move_target));
}

static bool is_dependency_stopping(const struct cluster *c, uint8_t g)
{
        for (uint64_t left = c->settings->group[g].with | c->settings->group[g].after; left;
             left &= left - 1) {
                uint8_t other = (uint8_t)__builtin_ctzll(left);
                const struct group_ownership *ownership = &c->ownership[other];
                /* Ignore a dependency whose start on this node is being canceled. That instance never ran, so
                 * the frozen group has not used it. */
                bool canceled = !epoch_is_none(ownership->epoch) &&
                                epoch_equal(ownership->freezing.unserved, ownership->epoch);
                if ((ownership->state == OWNERSHIP_STOPPING || ownership->state == OWNERSHIP_STOP_FAILED) &&
                    !is_frozen_for_failback(c, other) && !canceled)
                        return true;
        }
        return false;
}

/* Returns whether another node has failed to start the group since this node froze it, while this node cannot
 * resume it. The frozen processes may be the cause, because they keep their locks on shared files. */
static bool may_obstruct_successor(const struct cluster *c, uint8_t g)
{
        if (!c->ownership[g].not_ready)
                return false;
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                const struct group_report *report = peer_group_report(c, i, g);
                if (!is_self(c, i) && report->state == OWNERSHIP_NONE && report->start_failed &&
                    epoch_compare(report->sealed, c->ownership[g].epoch) > 0)
                        return true;
        }
        return false;
}

const char *freeze_forced_stop_reason(struct cluster *c, uint8_t g)
{
        const struct group_freeze_state *f = &c->ownership[g].freezing;

        if (c->leaving)
                return "havend is shutting down";
        if (history_awaits_new_boot(c))
                return "this machine has gone back in time";
        if (is_dependency_stopping(c, g))
                return "a group that it depends on is being stopped on this node";
        if (may_obstruct_successor(c, g))
                return "another node has failed to start the group, possibly because of the frozen processes";
        if (instant_reached(c->now, instant_add(f->since, c->settings->group[g].freeze_timeout)))
                return "the group has been frozen for too long (setting 'freeze-timeout')";
        if (f->phase == FREEZE_PENDING &&
            instant_reached(c->now, instant_add(f->since, FREEZE_COMPLETION_TIMEOUT)))
                return "the group could not be frozen in time";
        return restart_with_frozen_stop_reason(c, g);
}

/* Returns whether this node has led one side of a partition, and still assigns the group to itself. The other
 * side then stops the group (rule 25), so stopping it here too would leave no node to serve it. */
static bool keeps_group_after_partition(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        return arbiter_active_type(c) == CLUSTER_ARBITER_WEAK && c->role == ROLE_LEADER && a &&
               is_self(c, a->owner) && a->from == NODE_NONE && !c->settings->group[g].mirrors &&
               !c->settings->group[g].unresumable;
}

/* Returns why the frozen group cannot be resumed under its epoch, or NULL. */
static const char *cannot_resume_reason(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        const struct group_freeze_state *f = &c->ownership[g].freezing;
        span wait = RESUME_PERMISSION_TIMEOUT;

        if (is_taken_over(c, g) && !keeps_group_after_partition(c, g, a))
                return "another node has taken over the group";
        for (uint64_t left = possible_successors(c, g); left; left &= left - 1)
                if (!instant_before(c->peer[__builtin_ctzll(left)].first_heard, f->since))
                        return "another node has restarted, and might have served the group before that";
        if (!a || !may_regain_group(c, g, a))
                return "the group is no longer assigned to this node";
        /* After a brief freeze, a silent node has more likely failed than been cut off. */
        if (possible_successors(c, g) && arbiter_is_split_brain_possible(c))
                wait = span_min(wait, span_add(span_between(f->since, f->ready_since),
                                               span_multiply(c->timing.dead, 2)));
        if (instant_reached(c->now, instant_add(f->ready_since, wait)))
                return "the other nodes have not confirmed that this node may resume the frozen group";
        return nullptr;
}

/* If the frozen group cannot be resumed under its epoch, stops it or parks it (releases it but keeps it
 * frozen), and returns true. Returns false if the group may still be resumed. */
static bool end_epoch_if_unresumable(struct cluster *c, uint8_t g, const struct assignment *a)
{
        const char *ended = cannot_resume_reason(c, g, a), *must_stop = freeze_forced_stop_reason(c, g);

        if (!ended && !must_stop)
                return false;
        if (must_stop || !park_should_keep_frozen(c, g))
                ownership_stop_group(c, g, ended ? ended : must_stop);
        else if (c->ownership[g].freezing.phase == FREEZE_DONE)
                park_begin(c, g);
        return true;
}

/* Returns whether only the leader's decision is missing for the group to resume. */
static bool is_ready_to_resume(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        bool successor_stops = a && freeze_is_handback(a) && peer_holds_epoch(c, a->from, g, a->from_epoch) &&
                               cluster_group_report(c, a->from, g).freeze == FREEZE_SUCCESSOR_YIELDED;
        /* Require a lease that will still be valid when the group has resumed. A group cannot be frozen while
         * it is resuming, so it would have to be stopped if the lease ended in that time. */
        instant resumed = instant_add(c->now, span_us(c->timing.lease.us / 8));
        bool partially = a && is_self(c, a->owner) && cluster_may_run_group_partially(c, g);

        return cluster_has_lease(c, resumed) && (!c->ownership[g].not_ready || partially) &&
               !successor_stops && !start_order_pending_dependency(c, g);
}

/* Returns whether all other voters have saved this leader's newest replicated state, which proves that none
 * of them is a second leader. */
static bool all_voters_have_newest_state(const struct cluster *c)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (is_voter(c, i) && !is_self(c, i) &&
                    !(peer_is_online(c, i) &&
                      version_equal(c->peer[i].status.newest, c->state.document.version)))
                        return false;
        return true;
}

/* Returns whether all possible successors are on this side of any partition, and do not hold the group.
 * is_taken_over() then knows whether they have served it. */
static bool have_successors_reported(const struct cluster *c, uint8_t g)
{
        for (uint64_t left = possible_successors(c, g); left; left &= left - 1) {
                uint8_t node = (uint8_t)__builtin_ctzll(left);
                if (!peer_heard_within(c, node, c->timing.election) ||
                    !version_equal(c->peer[node].status.newest, c->state.document.version) ||
                    peer_group_report(c, node, g)->state != OWNERSHIP_NONE)
                        return false;
        }
        return true;
}

/* Returns whether the replicated state allows this node to resume the group (rule 41). */
static bool may_resume(const struct cluster *c, const struct assignment *a)
{
        /* The newest version of the replicated state must be committed, even if an earlier committed version
         * names the same epoch. The group may have been taken from this node in between, and a later leader
         * may not know that it was given back. */
        if (!version_equal(c->committed.version, c->state.document.version))
                return false;
        if (c->role == ROLE_LEADER && c->weakly_elected && instant_before(c->now, c->failover_after) &&
            !all_voters_have_newest_state(c))
                return false;
        return is_self(c, a->owner) && a->from == NODE_NONE;
}

void freeze_update_group(struct cluster *c, uint8_t g, const struct assignment *a)
{
        struct group_ownership *ownership = &c->ownership[g];
        bool ready = is_ready_to_resume(c, g, a);

        if (!ready)
                ownership->freezing.ready_since = c->now;
        if (end_epoch_if_unresumable(c, g, a))
                return;
        if (!ready || ownership->freezing.phase != FREEZE_DONE || !may_resume(c, a) ||
            !have_successors_reported(c, g) || ownership_start_blocked_reason(c, g, a))
                return;
        if (instant_before(c->now, instant_add(ownership->freezing.resumed, RESUME_INTERVAL_MIN)))
                return;
        ownership->freezing.resumed = c->now;
        ownership->freezing.phase = FREEZE_NONE;
        ownership->freezing.resuming = c->changed = true;
        cluster_add_action(c, ACTION_START, g, ownership->epoch, arbiter_is_split_brain_possible(c));
}

/* Predicts whether a node would freeze a group or stop it (timing/restart_cost.h). The prediction serves the
 * status and the choice of the failure timeout; no safety rule depends on it. */

void cluster_set_unfreezable(struct cluster *c, uint8_t group, bool unfreezable)
{
        c->ownership[group].restart.unfreezable = unfreezable;
}

/* Returns whether the node has reported that it cannot freeze the group. A peer's report counts only if that
 * peer has the same configuration, and thus the same group indices. */
static bool is_unfreezable_on(const struct cluster *c, uint8_t g, uint8_t node)
{
        if (is_self(c, node))
                return c->ownership[g].restart.unfreezable;
        return c->peer[node].status.config == c->settings->config &&
               c->peer[node].restart.unfreezable & 1ULL << g;
}

static enum freeze_obstacle direct_freeze_obstacle(const struct cluster *c, uint8_t g, uint8_t node)
{
        const struct cluster_group *group = &c->settings->group[g];

        if (group->freeze_timeout.us == 0 || group->exclusive_data)
                return FREEZE_OBSTACLE_CONFIG;
        if (group->replicated && arbiter_active_type(c) == CLUSTER_ARBITER_WEAK)
                return FREEZE_OBSTACLE_ARBITER;
        return is_unfreezable_on(c, g, node) ? FREEZE_OBSTACLE_NODE : FREEZE_OBSTACLE_NONE;
}

/* Returns a group on the node that `g` depends on, directly or not, and that cannot be frozen; or -1. */
static int unfreezable_dependency(const struct cluster *c, uint8_t g, uint8_t node)
{
        const struct cluster_group *groups = c->settings->group;
        uint64_t needed = groups[g].with | groups[g].after, visited = 1ULL << g;

        while (needed & ~visited) {
                uint8_t other = (uint8_t)__builtin_ctzll(needed & ~visited);
                visited |= 1ULL << other;
                if (groups[other].everywhere || cluster_group_report(c, node, other).state == OWNERSHIP_NONE)
                        continue;
                if (direct_freeze_obstacle(c, other, node) != FREEZE_OBSTACLE_NONE)
                        return other;
                needed |= groups[other].with | groups[other].after;
        }
        return -1;
}

struct freeze_prediction cluster_predict_freeze(const struct cluster *c, uint8_t group, uint8_t node)
{
        enum freeze_obstacle own = direct_freeze_obstacle(c, group, node);

        if (own != FREEZE_OBSTACLE_NONE)
                return (struct freeze_prediction){.obstacle = own};
        int other = unfreezable_dependency(c, group, node);
        if (other >= 0)
                return (struct freeze_prediction){FREEZE_OBSTACLE_DEPENDENCY, (uint8_t)other};
        return (struct freeze_prediction){.obstacle = FREEZE_OBSTACLE_NONE};
}
