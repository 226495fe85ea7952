/* Starts and stops groups on this node, as the replicated state and the node's lease require. Each group goes
 * through these states (enum ownership_state):
 *
 *     NONE -> WARM -> STARTING -> STARTED -> STOPPING -> NONE
 *                                    |-> FAILED --^ |-> STOP_FAILED (a stop failed, and is retried)
 *
 * A group that this node holds (remedy.h) can return from FAILED to STARTED.
 *
 * Before a stop begins, its epoch is sealed: the group is never started under that epoch again (rule 12).
 * When its lease expires, the node stops or freezes its groups, whatever the replicated state says, unless
 * the node is detached (rule 39). A frozen group is in the state STARTING (freeze/freeze.h). A parked group
 * (released but still frozen) goes from STOPPING to WARM (freeze/park.h). */
#include "cluster/groups/ownership.h"

#include "cluster/cluster_internal.h"
#include "cluster/groups/keep.h"
#include "cluster/groups/migration.h"
#include "cluster/groups/policies.h"
#include "cluster/groups/remedy.h"

#include "cluster/consensus/old_peers.h"
#include "cluster/freeze/freeze.h"
#include "cluster/placement/planned.h"
#include "cluster/placement/retry.h"

#include <assert.h>
#include <string.h>

static bool has_lease(const struct cluster *c)
{
        return instant_before(c->now, c->shared.lease_end);
}

#define STATE_BIT(hold) (1U << (hold))

/* The permitted state transitions. A stop that has begun is never undone (rules 12 and 18). */
static const unsigned allowed_transitions[] = {
        [OWNERSHIP_NONE] = STATE_BIT(OWNERSHIP_WARM) | STATE_BIT(OWNERSHIP_STARTING),
        [OWNERSHIP_WARM] = STATE_BIT(OWNERSHIP_WARM) | STATE_BIT(OWNERSHIP_STARTING) |
                           STATE_BIT(OWNERSHIP_STOPPING) | STATE_BIT(OWNERSHIP_STOP_FAILED) |
                           STATE_BIT(OWNERSHIP_NONE),
        [OWNERSHIP_STARTING] = STATE_BIT(OWNERSHIP_STARTING) | STATE_BIT(OWNERSHIP_STARTED) |
                               STATE_BIT(OWNERSHIP_FAILED) | STATE_BIT(OWNERSHIP_STOPPING) |
                               STATE_BIT(OWNERSHIP_STOP_FAILED) | STATE_BIT(OWNERSHIP_NONE),
        [OWNERSHIP_STARTED] = STATE_BIT(OWNERSHIP_STARTING) | STATE_BIT(OWNERSHIP_FAILED) |
                              STATE_BIT(OWNERSHIP_STOPPING) | STATE_BIT(OWNERSHIP_STOP_FAILED),
        [OWNERSHIP_FAILED] = STATE_BIT(OWNERSHIP_FAILED) | STATE_BIT(OWNERSHIP_STARTED) |
                             STATE_BIT(OWNERSHIP_STOPPING) | STATE_BIT(OWNERSHIP_STOP_FAILED),
        [OWNERSHIP_STOPPING] =
                STATE_BIT(OWNERSHIP_STOP_FAILED) | STATE_BIT(OWNERSHIP_NONE) |
                STATE_BIT(OWNERSHIP_WARM), /* WARM: only if still frozen, or keeping connections */
        [OWNERSHIP_STOP_FAILED] = STATE_BIT(OWNERSHIP_STOP_FAILED) | STATE_BIT(OWNERSHIP_NONE),
};

void ownership_set_state(struct cluster *c, uint8_t g, enum ownership_state hold)
{
        assert(allowed_transitions[c->ownership[g].state] & STATE_BIT(hold));
        restart_cost_time_start_or_stop(c, g, hold);
        assert(c->ownership[g].state != OWNERSHIP_STOPPING || hold != OWNERSHIP_WARM ||
               is_frozen_for_failback(c, g) || c->ownership[g].kept);
        if (hold != OWNERSHIP_WARM && (hold != OWNERSHIP_STOPPING || c->ownership[g].state == OWNERSHIP_WARM))
                c->ownership[g].freezing.parked = (struct epoch){0};
        c->ownership[g].state = hold;
        c->ownership[g].held &= hold == OWNERSHIP_FAILED;
        if (hold != OWNERSHIP_STOPPING)
                c->ownership[g].awaits_programs = c->ownership[g].still_serves = false;
        if (hold != OWNERSHIP_STARTING) {
                c->ownership[g].freezing.phase = FREEZE_NONE;
                c->ownership[g].freezing.resuming = false;
        }
        c->changed = true;
}

/* Returns the other groups that have replicated data and must run on the same node. */
static uint64_t colocated_databases(const struct cluster *c, uint8_t g)
{
        uint64_t found = 0;

        for (uint64_t left = c->settings->group[g].with & ~(1ULL << g); left; left &= left - 1)
                found |= is_replicated(c, (uint8_t)__builtin_ctzll(left)) ? left & -left : 0;
        return found;
}

/* Returns whether this node, as the target of a switchover, is still preparing the group or a database that
 * must run on the same node. */
static bool is_preparing_for_switchover(const struct cluster *c, uint8_t g)
{
        for (uint64_t left = colocated_databases(c, g) | 1ULL << g; left; left &= left - 1) {
                uint8_t member = (uint8_t)__builtin_ctzll(left);
                const struct group_ownership *ownership = &c->ownership[member];
                if (ownership->state == OWNERSHIP_WARM &&
                    (!ownership->warm_ready || fencing_awaits_unfencing(c, member)))
                        return true;
        }
        return false;
}

/* Returns whether this node declines a switchover, so that the old owner keeps the group (rule 16). */
static bool declines_switchover(const struct cluster *c, uint8_t g)
{
        for (uint64_t left = colocated_databases(c, g) | 1ULL << g; left; left &= left - 1) {
                uint8_t member = (uint8_t)__builtin_ctzll(left);
                if (c->ownership[member].not_ready &&
                    (c->ownership[member].files_missing || fencing_awaits_unfencing(c, member)))
                        return true;
        }
        return false;
}

/* Returns this node's report on the group. The state is reported as OWNERSHIP_NONE while this node is still
 * preparing to take over the group, and also during a stop once nothing exclusive is left running. */
struct group_report ownership_build_report(const struct cluster *c, uint8_t g)
{
        const struct group_ownership *t = &c->ownership[g];
        bool silent = (t->state == OWNERSHIP_WARM &&
                       (is_preparing_for_switchover(c, g) || migration_delays_ready_report(c, g))) ||
                      (t->state == OWNERSHIP_STOPPING && t->released);
        bool idle = silent || t->state == OWNERSHIP_NONE;
        enum migration_phase phase = migration_reported_phase(c, g);

        return (struct group_report){
                .group = c->settings->group[g].id,
                .state = silent ? OWNERSHIP_NONE : t->state,
                .epoch = idle && arbiter_active_type(c) == CLUSTER_ARBITER_WEAK ? t->freezing.served
                                                                                : t->epoch,
                .sealed = t->sealed,
                .degraded = t->degraded,
                .out_of_service = t->out_of_service,
                /* A node that is cut off from the others must not take their silence for a failure. */
                .partial = t->links_down && arbiter_is_split_brain_possible(c) ? 0 : t->partial,
                .start_failed = t->state == OWNERSHIP_STARTED  ? t->announces_restart
                                : t->state == OWNERSHIP_FAILED ? t->held
                                                               : t->start_failed,
                .refused = t->refused,
                .freeze = freeze_reported_phase(c, g),
                /* No planned move may stop a group for a node that might leave again. */
                .verification = old_peers_must_wait(c) ? VERIFICATION_PENDING : t->verification,
                .pinned = t->pinned,
                .awaits_programs = t->awaits_programs,
                .still_serves = t->still_serves || (t->serves_until_moved && t->state == OWNERSHIP_STARTED),
                .kept = t->kept,
                .repair = t->state == OWNERSHIP_FAILED ? t->repair : 0,
                .migration = phase,
                .migration_epoch = phase ? t->migration.record.epoch : (struct epoch){0}};
}

void ownership_seal_epoch(struct group_ownership *ownership, struct epoch epoch)
{
        if (epoch_compare(epoch, ownership->sealed) <= 0)
                return;
        ownership->sealed = epoch;
        ownership->start_failed = ownership->refused = ownership->primary_exited = false;
}

static struct cluster_action *begin_stop(struct cluster *c, uint8_t g, const char *why)
{
        struct group_ownership *t = &c->ownership[g];

        ownership_seal_epoch(t, t->epoch);
        /* In OWNERSHIP_WARM, only services that may run on several nodes at once have been started, so other
         * nodes need not wait for the stop. */
        t->released = t->state == OWNERSHIP_WARM;
        cluster_log(c, EVENT_TRACE, CODE_NONE, group_name_at(c, g), "stopping the group: %s", why);
        t->stop_reason = why;
        t->kept = 0;
        ownership_set_state(c, g, OWNERSHIP_STOPPING);
        migration_on_group_stopping(c, g);
        /* The stop is deferred while a migrated resource may still arrive (rule 37). */
        t->stop_pending = t->migration.may_arrive;
        return cluster_add_action(c, t->stop_pending ? ACTION_MARK_STOP_PENDING : ACTION_STOP, g, t->epoch,
                                  false);
}

void ownership_stop_group(struct cluster *c, uint8_t g, const char *why)
{
        (void)begin_stop(c, g, why);
}

void ownership_check_lease_expiry(struct cluster *c)
{
        bool logged = false;

        if (has_lease(c) || c->shared.detached)
                return;
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                enum ownership_state hold = c->ownership[g].state;
                if (c->settings->group[g].everywhere)
                        continue; /* No part of the group is exclusive. */
                if (hold != OWNERSHIP_WARM && hold != OWNERSHIP_STARTING && hold != OWNERSHIP_STARTED &&
                    hold != OWNERSHIP_FAILED)
                        continue;
                if (c->ownership[g].freezing.phase != FREEZE_NONE)
                        continue;
                if (!logged)
                        cluster_log(
                                c, EVENT_LEASE_LOST, CODE_LEASE_EXPIRED,
                                cluster_node_name(c, c->settings->self),
                                "this node stops or freezes its groups, because it lost contact with the cluster leader and could not renew its lease; check the quorum with 'haven status'");
                logged = true;
                if (freeze_begin(c, g, "the node has lost contact with the cluster"))
                        continue;
                ownership_stop_group(
                        c, g, "this node lost contact with the cluster leader, so its lease has expired");
        }
}

/* --- This node's assignments in the replicated state --- */

struct local_assignment {
        bool is_owner;  /* this node is the owner under `epoch` */
        bool is_source; /* this node keeps the group until the new owner is ready */
        struct epoch epoch;
};

static struct local_assignment get_local_assignment(const struct cluster *c, const struct document *d,
                                                    uint8_t g)
{
        const struct assignment *a = document_find_group_hinted(d, c->settings->group[g].id, g);
        struct local_assignment none = {0};

        if (!a)
                return none;
        if (is_self(c, a->owner) && a->owner_boot == c->self.boot)
                return (struct local_assignment){.is_owner = true, .epoch = a->epoch};
        if (a->from != NODE_NONE && is_self(c, a->from))
                return (struct local_assignment){.is_source = true, .epoch = a->from_epoch};
        return none;
}

static bool is_epoch_assigned(struct local_assignment claim, struct epoch epoch)
{
        return (claim.is_owner || claim.is_source) && epoch_equal(claim.epoch, epoch);
}

/* Returns whether the newest version of the replicated state still assigns the running epoch to this node
 * (rule 10). The committed version needs no check. The group was started under a committed version that
 * assigned it, and every version that was committed since was checked while it was the newest. */
static bool is_still_assigned(const struct cluster *c, uint8_t g)
{
        return is_epoch_assigned(get_local_assignment(c, &c->state.document, g), c->ownership[g].epoch);
}

/* Returns true, and sets *ret_epoch, if both the newest and the committed replicated state assign the group
 * to this node. The epoch must be one that this node has not already ended (sealed). */
static bool find_epoch_to_start(const struct cluster *c, uint8_t g, struct epoch *ret_epoch)
{
        struct local_assignment newest = get_local_assignment(c, &c->state.document, g);
        struct local_assignment committed = get_local_assignment(c, &c->committed, g);

        if (!newest.is_owner || !committed.is_owner || !epoch_equal(newest.epoch, committed.epoch) ||
            old_peers_must_wait(c))
                return false;
        *ret_epoch = newest.epoch;
        return epoch_compare(newest.epoch, c->ownership[g].sealed) > 0;
}

static bool awaits_release_by_old_owner(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        return a && a->from != NODE_NONE &&
               !peer_has_released(c, a->from, g, BOOT_COUNT_UNKNOWN, a->from_epoch);
}

/* Returns why the group's exclusive resources, which may run on only one node, must not start here yet, or
 * NULL (rules 11, 14 and 15). The decision to stop waiting for a silent old owner counts only when it is
 * committed. Until then, another node may have become the leader, and may renew the old owner's lease. */
const char *ownership_start_blocked_reason(struct cluster *c, uint8_t g, const struct assignment *a)
{
        const struct cluster_group *group = &c->settings->group[g];

        if (awaits_release_by_old_owner(c, g, a) ||
            awaits_release_by_old_owner(c, g, document_find_group_const(&c->committed, group->id)))
                return "the previously active node has not stopped the group yet";
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (!is_self(c, i) && peer_heard_within(c, i, c->timing.dead) &&
                    peer_group_report(c, i, g)->state >= OWNERSHIP_STARTING &&
                    peer_group_report(c, i, g)->freeze != FREEZE_DONE)
                        return "another node reports that it still runs the group";
        if (is_replicated(c, g) &&
            !(document_find_group_const(&c->committed, group->id)->sync_set & 1ULL << c->settings->self))
                /* Replication rule K3: only a node that has every acknowledged write may become the
                 * primary. */
                return "this node's copy of the data is not in sync";
        if (c->ownership[g].unmanaged_on_disk)
                /* Rule 13: after a crash, havend must know from the state file that it has to stop the
                 * group's leftover resources. */
                return "this node has not saved the end of the group's maintenance yet";
        /* With a weak arbiter, `accept-split` allows the assumption that a silent peer has stopped the
         * group. */
        bool presumed = arbiter_active_type(c) == CLUSTER_ARBITER_WEAK && group->policy.accept_split;
        if (a->unconfirmed_count != 0 && group->exclusive_data && !presumed)
                return "the previously active node has not confirmed that it stopped the group";
        if (fencing_has_split_brain_risk(c, g))
                return "another node might start the group at the same time, and has not been fenced yet";
        return nullptr;
}

static void log_start_blocked(struct cluster *c, uint8_t g, const struct assignment *a, const char *why)
{
        char advice[CLUSTER_TEXT_SIZE];

        /* A version that is about to be committed may resolve the problem without an operator. */
        if (a->unconfirmed_count == 0 || c->tracking[g].blocked_logged ||
            !version_equal(c->committed.version, c->state.document.version))
                return;
        c->tracking[g].blocked_logged = true;
        fencing_unconfirmed_stop_advice(c, g, &a->unconfirmed[0], advice, sizeof(advice));
        cluster_log(c, EVENT_GROUP_BLOCKED, CODE_RELEASE_UNCONFIRMED, group_name_at(c, g),
                    "cannot start: %s; %s might still be running the group; %s", why,
                    cluster_node_name(c, a->unconfirmed[0].node), advice);
}

/* Returns whether the start must wait for `ungated-wait` (rule 29). If haven hangs on an old owner without
 * the eBPF lease filter, that node keeps its virtual IP after the lease has ended, until the address lifetime
 * expires. The leader has waited only for the lease. The additional wait starts when this node learns of the
 * failover. */
static bool awaits_address_expiry(struct cluster *c, uint8_t g, const struct assignment *a)
{
        struct group_bookkeeping *tracking = &c->tracking[g];

        if (a->unconfirmed_count == 0 || c->settings->ungated_wait.us == 0 || is_lock(c, g) ||
            freeze_only_old_owner_is_frozen(c, g, a))
                return false;
        if (!epoch_equal(tracking->ungated_wait_epoch, a->epoch)) {
                tracking->ungated_wait_epoch = a->epoch;
                tracking->ungated_wait_since = c->now;
                cluster_log(
                        c, EVENT_TRACE, CODE_NONE, group_name_at(c, g),
                        "delaying the start, because %s might still answer on the virtual IP for a short time",
                        cluster_node_name(c, a->unconfirmed[0].node));
        }
        return !instant_reached(c->now, instant_add(tracking->ungated_wait_since, c->settings->ungated_wait));
}

static void try_start_group(struct cluster *c, uint8_t g, const struct assignment *a)
{
        struct group_ownership *t = &c->ownership[g];
        const char *obstacle = ownership_start_blocked_reason(c, g, a);

        if (a->from != NODE_NONE) {
                t->source = a->from;
                t->handed_over = t->epoch;
        }
        /* No operator is needed if the old owner is online and is handing the group over. */
        if (obstacle && (a->from == NODE_NONE || !peer_is_online(c, a->from)))
                log_start_blocked(c, g, a, obstacle);
        if (obstacle || start_order_pending_dependency(c, g) || fencing_awaits_unfencing(c, g) ||
            awaits_address_expiry(c, g, a)) {
                /* While waiting, start the group's warm services, which may run on both nodes at once. Do not
                 * do so if this node is also the source of the move, because the source must report
                 * OWNERSHIP_NONE to prove its release. */
                if (t->state == OWNERSHIP_NONE && a->from != NODE_NONE && !is_self(c, a->from)) {
                        t->warm_ready = false;
                        ownership_set_state(c, g, OWNERSHIP_WARM);
                        cluster_add_action(c, ACTION_WARM, g, t->epoch, false);
                } else if (t->state == OWNERSHIP_WARM && !is_preparing_for_switchover(c, g) &&
                           migration_begin_receiving(c, g)) {
                        t->start_failed = t->refused = t->primary_exited = t->adopted = false;
                        ownership_set_state(c, g, OWNERSHIP_STARTING);
                }
                return;
        }
        assert(has_lease(c));                           /* rule 10: a start needs a lease */
        assert(epoch_compare(t->epoch, t->sealed) > 0); /* rule 12: an ended epoch is never started again */
        assert(a->owner_boot == c->self.boot);          /* rule 13: an assignment applies to one boot only */
        bool handed_over = (t->state == OWNERSHIP_WARM || a->from != NODE_NONE) &&
                           (a->unconfirmed_count == 0 || freeze_only_old_owner_is_frozen(c, g, a));
        c->tracking[g].blocked_logged = false;
        t->start_failed = t->refused = t->primary_exited = t->adopted = false;
        t->providers = restart_with_provider_digests(c, g);
        t->migration.phase = MIGRATION_NONE;
        t->kept = 0;
        bool parked = is_frozen_for_failback(c, g);
        if (parked)
                park_resume(c, g);
        ownership_set_state(c, g, OWNERSHIP_STARTING);
        replication_init_primary(c, g);
        /* Probe the addresses first, because another host may be using them. This is unnecessary in a
         * switchover whose old owner has confirmed its stop. */
        struct cluster_action *start = cluster_add_action(c, ACTION_START, g, t->epoch, !handed_over);
        start->parked = parked;
        start->trial = epoch_equal(t->handed_over, t->epoch) && planned_start_is_trial(c, g, t->source);
}

void ownership_start_group(struct cluster *c, uint8_t g, struct epoch epoch)
{
        struct group_ownership *ownership = &c->ownership[g];

        assert(epoch_compare(epoch, ownership->sealed) >
               0); /* rule 12: an ended epoch is never started again */
        ownership->epoch = epoch;
        ownership->start_failed = ownership->refused = ownership->adopted = false;
        ownership->providers = restart_with_provider_digests(c, g);
        ownership_set_state(c, g, OWNERSHIP_STARTING);
        cluster_add_action(c, ACTION_START, g, epoch, false);
}

/* Returns whether the node that takes over the group from this node is ready for it, or already has it. */
static bool is_new_owner_ready(const struct cluster *c, const struct assignment *a, uint8_t g)
{
        if (a->owner == NODE_NONE)
                return true;
        if (is_self(c, a->owner))
                return true;
        const struct group_report *h = peer_group_report(c, a->owner, g);
        return peer_heard_within(c, a->owner, c->timing.dead) && h->state != OWNERSHIP_NONE &&
               epoch_equal(h->epoch, a->epoch) && !freeze_refuses_handback(c, g, a);
}

bool ownership_awaits_dependents(const struct cluster *c, uint8_t g)
{
        for (uint8_t o = 0; o < c->settings->group_count; o++)
                if (c->settings->group[o].after & 1ULL << g &&
                    ownership_build_report(c, o).state >= OWNERSHIP_STARTING &&
                    c->ownership[o].freezing.phase != FREEZE_DONE &&
                    (!get_local_assignment(c, &c->state.document, o).is_owner ||
                     (c->leaving && maintenance_is_suspended(c, o))) &&
                    !c->settings->group[o].everywhere)
                        return true;
        return restart_with_delays_stop(c, g);
}

const char ownership_switchover_reason[] = "the group is moving to another node";

static void hand_over_group(struct cluster *c, uint8_t g, const struct assignment *a)
{
        const char *why = a->owner == NODE_NONE ? "the cluster leader told this node to stop the group"
                                                : ownership_switchover_reason;

        if (freeze_begin_for_move(c, g))
                return;
        if (keep_is_allowed(c, g, a))
                begin_stop(c, g, why)->keep_connections = true;
        else
                begin_stop(c, g, why)->release_early = freeze_may_release_before_stop(c, g, a);
}

/* The leader may have ordered the move before it learned that the promotion had begun. */
static bool must_finish_promotion(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        return a->owner != NODE_NONE && !c->leaving && !c->ownership[g].degraded &&
               planned_is_promotion_in_progress(c, g, c->settings->self);
}

static void update_held_group(struct cluster *c, uint8_t g, const struct assignment *a)
{
        struct group_ownership *ownership = &c->ownership[g];
        struct local_assignment claim = get_local_assignment(c, &c->state.document, g);

        if (ownership->freezing.phase != FREEZE_NONE)
                freeze_update_group(c, g, a);
        else if (maintenance_must_stop_group(c, g))
                ownership_stop_group(
                        c, g,
                        "havend is shutting down, which stops this node's groups even in maintenance mode");
        else if (!is_still_assigned(c, g))
                begin_stop(c, g, "the group is no longer assigned to this node")->release_early =
                        a && freeze_may_release_before_stop(c, g, a);
        else if (claim.is_source && version_equal(c->committed.version, c->state.document.version) &&
                 (ownership->state == OWNERSHIP_FAILED ||
                  (is_new_owner_ready(c, a, g) && !ownership_awaits_dependents(c, g) &&
                   !migration_keeps_source_running(c, g) && !must_finish_promotion(c, g, a) &&
                   !handover_delays_switchover(c, g))))
                hand_over_group(c, g, a);
        else if (migration_target_may_finish_start(c, g))
                try_start_group(c, g, a);
        else if (!migration_is_incoming(ownership->migration.phase))
                restart_with_stop_if_needed(c, g);
        else
                log_start_blocked(
                        c, g, a,
                        "the source of the live migration has not confirmed that it stopped the group");
}

void ownership_mark_unheld_epochs_ended(struct cluster *c, uint8_t g, const struct assignment *a)
{
        struct group_ownership *t = &c->ownership[g];

        if (a->from != NODE_NONE && is_self(c, a->from))
                ownership_seal_epoch(t, a->from_epoch);
        for (uint8_t i = 0; i < a->unconfirmed_count; i++)
                if (is_self(c, a->unconfirmed[i].node))
                        ownership_seal_epoch(t, a->unconfirmed[i].epoch);
}

void ownership_retry_stop(struct cluster *c, uint8_t g)
{
        struct group_ownership *ownership = &c->ownership[g];

        if (!instant_reached(c->now, ownership->stop_retry_due))
                return;
        ownership->stop_retry_due = instant_add(c->now, span_s(STOP_RETRY_S));
        cluster_add_action(c, ACTION_STOP, g, ownership->epoch, false);
}

/* Returns whether the replicated state lists this node as a former owner that has not confirmed its stop.
 * That record blocks the start, and is cleared only when the node reports OWNERSHIP_NONE, so even the group's
 * warm services must stop. */
static bool has_own_unconfirmed_stop(const struct cluster *c, const struct assignment *a)
{
        return has_unconfirmed_stop(a, c->settings->self);
}

/* Remembers that the group could not start because another host uses its address. The next start attempt
 * clears `refused` in the node's report, but the status must name the cause during the retries too. */
static void track_address_conflict(struct cluster *c, uint8_t g, const struct assignment *a)
{
        struct group_ownership *ownership = &c->ownership[g];

        if (!a || a->admin == GROUP_DISABLED) {
                ownership->address_conflict = false;
                return;
        }
        if (a->owner == NODE_NONE)
                return;
        struct group_report h = cluster_group_report(c, a->owner, g);
        if (h.state == OWNERSHIP_STARTED)
                ownership->address_conflict = false;
        else if (h.state == OWNERSHIP_NONE && epoch_equal(h.sealed, a->epoch) &&
                 (h.refused || h.start_failed))
                ownership->address_conflict = h.refused;
}

/* Moves a parked (released but still frozen) group to OWNERSHIP_WARM when it is assigned to this node again.
 * The node first waits until the leader has recorded the release of the earlier epoch, because only a report
 * of OWNERSHIP_NONE proves that release. */
static void update_parked_group(struct cluster *c, uint8_t g, const struct assignment *a)
{
        struct group_ownership *ownership = &c->ownership[g];
        struct epoch epoch;

        park_update_group(c, g);
        if (!is_frozen_for_failback(c, g) || ownership->state != OWNERSHIP_STOPPING || !a)
                return;
        struct epoch sealed = ownership->sealed;
        ownership_mark_unheld_epochs_ended(c, g, a);
        c->changed |= !epoch_equal(sealed, ownership->sealed);
        if (!has_lease(c) || !find_epoch_to_start(c, g, &epoch) || has_own_unconfirmed_stop(c, a) ||
            is_self(c, a->from))
                return;
        ownership->epoch = epoch;
        ownership->warm_ready = true;
        ownership_set_state(c, g, OWNERSHIP_WARM);
}

/* A group that returns to a node that still keeps its connections does not finish its stop. As for a parked
 * group, the leader must first have recorded the release. */
static void update_stopping_group(struct cluster *c, uint8_t g, const struct assignment *a)
{
        struct group_ownership *ownership = &c->ownership[g];
        struct epoch epoch;

        keep_update_group(c, g);
        if (ownership->kept == 0 || !ownership->released)
                return;
        ownership_mark_unheld_epochs_ended(c, g, a);
        if (!find_epoch_to_start(c, g, &epoch) || has_own_unconfirmed_stop(c, a) || is_self(c, a->from))
                return;
        ownership->epoch = epoch;
        ownership->released = ownership->warm_ready = false;
        ownership_set_state(c, g, OWNERSHIP_WARM);
        cluster_add_action(c, ACTION_WARM, g, epoch, false);
}

static void update_group(struct cluster *c, uint8_t g)
{
        const struct assignment *a = group_assignment(c, g);
        struct group_ownership *ownership = &c->ownership[g];
        struct epoch epoch;

        track_address_conflict(c, g, a);
        maintenance_track_never_managed(c, g);
        freeze_track_group(c, g, a);
        flapping_record_node_state(c, g, c->settings->self, ownership->not_ready || !has_lease(c),
                                   ownership->state >= OWNERSHIP_STARTING &&
                                           !epoch_is_none(ownership->epoch) && !is_frozen_for_failback(c, g));
        if (is_frozen_for_failback(c, g))
                update_parked_group(c, g, a);
        switch (ownership->state) {
        case OWNERSHIP_NONE:
                if (!a)
                        return;
                ownership_mark_unheld_epochs_ended(c, g, a);
                if (!has_lease(c) || !find_epoch_to_start(c, g, &epoch))
                        return;
                ownership->epoch = epoch;
                try_start_group(c, g, a);
                return;
        case OWNERSHIP_WARM:
                if (!a || !find_epoch_to_start(c, g, &epoch) || !epoch_equal(epoch, ownership->epoch))
                        ownership_stop_group(c, g, "the move to this node was canceled");
                else if (has_own_unconfirmed_stop(c, a))
                        ownership_stop_group(
                                c, g,
                                "the move to this node is postponed until the cluster leader has confirmed that the group's previous run here has ended; no action is needed");
                else if (declines_switchover(c, g))
                        ownership_stop_group(
                                c, g,
                                fencing_awaits_unfencing(c, g)
                                        ? "the move to this node was canceled, because the node has no access to the storage"
                                : c->settings->group[g].remote_start
                                        ? "the move to this node was canceled, because this node is not ready to run the group"
                                : ownership->not_ready && !is_replicated(c, g)
                                        ? "the move to this node was canceled, because the group's files here are missing or out of date"
                                        : "the move to this node was canceled, because the replica on this node has not caught up with the primary");
                else if (ownership->warm_ready)
                        try_start_group(c, g, a);
                return;
        case OWNERSHIP_STARTING:
        case OWNERSHIP_STARTED:
        case OWNERSHIP_FAILED: update_held_group(c, g, a); return;
        case OWNERSHIP_STOP_FAILED: ownership_retry_stop(c, g); return;
        case OWNERSHIP_STOPPING: update_stopping_group(c, g, a); return;
        }
}

void ownership_abandon_assignment(struct cluster *c, uint8_t g)
{
        struct local_assignment claim = get_local_assignment(c, &c->state.document, g);

        if (!claim.is_owner || epoch_compare(claim.epoch, c->ownership[g].sealed) <= 0)
                return;
        ownership_seal_epoch(&c->ownership[g], claim.epoch);
        c->changed = true;
}

void ownership_decline_assignment(struct cluster *c, uint8_t g)
{
        struct group_ownership *ownership = &c->ownership[g];
        struct epoch epoch;

        if (!has_lease(c) || !find_epoch_to_start(c, g, &epoch))
                return;
        cluster_log(
                c, EVENT_GROUP_FAILED, CODE_EVERYWHERE_MISMATCH, group_name_at(c, g),
                "not started: the cluster leader runs the group on one node at a time, but this node's configuration runs it on all nodes (setting 'everywhere'); use the same configuration file on all nodes");
        ownership_seal_epoch(ownership, epoch);
        ownership->start_failed = c->changed = true;
}

static void issue_pending_stops(struct cluster *c)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                if (c->ownership[g].migration.may_arrive)
                        continue;
                if (c->ownership[g].stop_pending)
                        cluster_add_action(c, ACTION_STOP, g, c->ownership[g].epoch, false);
                c->ownership[g].stop_pending = false;
        }
}

void ownership_update(struct cluster *c)
{
        if (c->detach.state == DETACH_EXITING)
                return;
        for (uint8_t g = 0;
             g < c->settings->group_count && membership_own_index_matches(c, &c->state.document); g++)
                migration_update(c, g);
        issue_pending_stops(c);
        if (!membership_own_index_matches(c, &c->state.document))
                return; /* This node's index belongs to a different node in the replicated state. */
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                if (is_lock(c, g))
                        lock_update_local_state(c, g);
                restart_with_update_restart_flag(c, g);
                retry_track_definition(c, g);
                remedy_track_failed_nodes(c, g);
                if (c->settings->group[g].everywhere)
                        everywhere_update_local_state(c, g);
                else
                        update_group(c, g);
        }
}

/* Restores the state of the groups when haven-core starts, from what the previous haven-core left in shared
 * memory. */

static bool is_in_shared_state(const struct cluster *c, uint32_t group)
{
        for (uint8_t i = 0; i < c->shared.ownership_count; i++)
                if (c->shared.ownership[i].group == group)
                        return true;
        return false;
}

/* Continues from the shared memory state (rules 5 and 18): adopts the groups that were running, and completes
 * the stops that had begun. */
void ownership_adopt_groups(struct cluster *c)
{
        /* When this node reports that it does not hold a group, the other nodes conclude that nothing from an
         * earlier run of havend is left running either (rule 13). Leftover resources must therefore be
         * stopped before that report. The first haven-core whose configuration has the group does this. */
        for (uint8_t g = 0; g < c->settings->group_count; g++)
                if (!is_in_shared_state(c, c->settings->group[g].id)) {
                        c->ownership[g] = ownership_initial_state(c, &c->settings->group[g]);
                        migration_resume(c, g, c->ownership[g].state);
                }
        for (uint8_t i = 0; i < c->shared.ownership_count; i++) {
                const struct cluster_ownership *was = &c->shared.ownership[i];
                if (was->lock[0] && !lock_restore(c, was))
                        continue;
                int g = cluster_group_index(c, was->group);
                if (g < 0) {
                        unconfigured_add_group(c, was);
                        continue;
                }
                struct group_ownership *t = &c->ownership[g];
                t->sealed = was->sealed;
                t->epoch = was->epoch;
                replication_restore_sync_set_request(c, (uint8_t)g, &was->sync_request);
                migration_resume(c, (uint8_t)g, was->state);
                switch (was->state) {
                case OWNERSHIP_NONE: break;
                case OWNERSHIP_STARTING:
                case OWNERSHIP_STARTED:
                case OWNERSHIP_FAILED:
                        t->state = OWNERSHIP_STARTING;
                        if (t->migration.may_arrive)
                                break;
                        t->adopted = true;
                        t->was_started = was->state == OWNERSHIP_STARTED;
                        cluster_add_action(c, ACTION_ADOPT, (uint8_t)g, t->epoch, false);
                        break;
                case OWNERSHIP_WARM:
                        t->state = OWNERSHIP_WARM;
                        cluster_add_action(c, ACTION_WARM, (uint8_t)g, t->epoch, false);
                        break;
                case OWNERSHIP_STOPPING:
                case OWNERSHIP_STOP_FAILED:
                        t->state = OWNERSHIP_STARTING;
                        ownership_stop_group(c, (uint8_t)g,
                                             "the stop had begun before haven-core was restarted");
                        break;
                }
        }
        ownership_check_lease_expiry(c);
}
