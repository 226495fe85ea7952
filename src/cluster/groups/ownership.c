/* Starts and stops groups on this node, as the replicated state and the node's lease require. Each group goes
 * through these states (enum hold_state):
 *
 *     NONE -> WARM -> STARTING -> STARTED -> STOPPING -> NONE
 *                                    |-> FAILED --^ |-> STUCK (a stop failed, and is retried)
 *
 * An epoch is sealed before its stop begins, and is never started again (rule 12). When its lease expires,
 * the node stops or freezes its groups, whatever the replicated state says, unless the node is detached (rule
 * 39). A frozen group is in the state STARTING (freeze/freeze.h). A parked group goes from STOPPING to WARM
 * (freeze/park.h). */
#include "cluster/groups/ownership.h"

#include "cluster/groups/migration.h"
#include "cluster/groups/policies.h"

#include "cluster/freeze/freeze.h"

#include <assert.h>
#include <string.h>

static bool have_lease(const struct cluster *c)
{
        return instant_before(c->now, c->promise.lease_end);
}

#define TO(hold) (1U << (hold))

/* The permitted state transitions. A stop that has begun is never undone (rules 12 and 18). */
static const unsigned next_holds[] = {
        [HOLD_NONE] = TO(HOLD_WARM) | TO(HOLD_STARTING),
        [HOLD_WARM] = TO(HOLD_WARM) | TO(HOLD_STARTING) | TO(HOLD_STOPPING) | TO(HOLD_STUCK) | TO(HOLD_NONE),
        [HOLD_STARTING] = TO(HOLD_STARTING) | TO(HOLD_STARTED) | TO(HOLD_FAILED) | TO(HOLD_STOPPING) |
                          TO(HOLD_STUCK) | TO(HOLD_NONE),
        [HOLD_STARTED] = TO(HOLD_STARTING) | TO(HOLD_FAILED) | TO(HOLD_STOPPING) | TO(HOLD_STUCK),
        [HOLD_FAILED] = TO(HOLD_STOPPING) | TO(HOLD_STUCK),
        [HOLD_STOPPING] = TO(HOLD_STUCK) | TO(HOLD_NONE) | TO(HOLD_WARM), /* WARM: only if parked */
        [HOLD_STUCK] = TO(HOLD_STUCK) | TO(HOLD_NONE),
};

void tenure_set_hold(struct cluster *c, uint8_t g, enum hold_state hold)
{
        assert(next_holds[c->tenure[g].hold] & TO(hold));
        restart_cost_track(c, g, hold);
        assert(c->tenure[g].hold != HOLD_STOPPING || hold != HOLD_WARM || is_parked(c, g));
        if (hold != HOLD_WARM && (hold != HOLD_STOPPING || c->tenure[g].hold == HOLD_WARM))
                c->tenure[g].freezing.parked = (struct epoch){0};
        c->tenure[g].hold = hold;
        if (hold != HOLD_STARTING) {
                c->tenure[g].freezing.phase = FREEZE_NONE;
                c->tenure[g].freezing.resuming = false;
        }
        c->changed = true;
}

/* Returns the other groups that have replicated data and must run on the same node. */
static uint64_t databases_with(const struct cluster *c, uint8_t g)
{
        uint64_t found = 0;

        for (uint64_t left = c->settings->group[g].with & ~(1ULL << g); left; left &= left - 1)
                found |= has_copies(c, (uint8_t)__builtin_ctzll(left)) ? left & -left : 0;
        return found;
}

/* Returns whether this node, as the target of a switchover, is still preparing the group or a database that
 * must run on the same node. */
static bool is_warming(const struct cluster *c, uint8_t g)
{
        for (uint64_t left = databases_with(c, g) | 1ULL << g; left; left &= left - 1) {
                uint8_t member = (uint8_t)__builtin_ctzll(left);
                const struct tenure *t = &c->tenure[member];
                if (t->hold == HOLD_WARM && (!t->warm_ready || waits_for_storage(c, member)))
                        return true;
        }
        return false;
}

/* Returns whether this node declines a switchover, so that the old owner keeps the group (rule 16). */
static bool declines(const struct cluster *c, uint8_t g)
{
        for (uint64_t left = databases_with(c, g) | 1ULL << g; left; left &= left - 1) {
                uint8_t member = (uint8_t)__builtin_ctzll(left);
                if (c->tenure[member].unable && (c->tenure[member].files || waits_for_storage(c, member)))
                        return true;
        }
        return false;
}

/* Returns this node's report on the group. The state is reported as HOLD_NONE while the warm part is not
 * ready, and also during a stop once nothing exclusive is left running. */
struct hold tenure_hold(const struct cluster *c, uint8_t g)
{
        const struct tenure *t = &c->tenure[g];
        bool silent = (t->hold == HOLD_WARM && (is_warming(c, g) || migration_delays_target(c, g))) ||
                      (t->hold == HOLD_STOPPING && t->released);
        enum migration_phase phase = migration_reported(c, g);

        return (struct hold){.group = c->settings->group[g].id,
                             .state = silent ? HOLD_NONE : t->hold,
                             .epoch = t->epoch,
                             .sealed = t->sealed,
                             .unfit = t->unfit,
                             .start_failed = t->hold == HOLD_STARTED ? t->announces_restart : t->start_failed,
                             .refused = t->refused,
                             .freeze = freeze_reported(c, g),
                             .migration = phase,
                             .migration_epoch = phase ? t->migration.is.epoch : (struct epoch){0}};
}

void tenure_seal(struct tenure *t, struct epoch epoch)
{
        if (epoch_compare(epoch, t->sealed) <= 0)
                return;
        t->sealed = epoch;
        t->start_failed = t->refused = t->ended = false;
}

static struct cluster_action *stop(struct cluster *c, uint8_t g, const char *why)
{
        struct tenure *t = &c->tenure[g];

        tenure_seal(t, t->epoch);
        /* The warm part is not exclusive, so other nodes need not wait for it to stop. */
        t->released = t->hold == HOLD_WARM;
        note(c, NOTE_TRACE, CODE_NONE, name_of(c, g), "stopping the group: %s", why);
        t->stop_why = why;
        tenure_set_hold(c, g, HOLD_STOPPING);
        migration_stopping(c, g);
        /* The stop is deferred while a migrated resource may still arrive (rule 37). */
        t->unasked = t->migration.expects;
        return act(c, t->unasked ? ACTION_STOP_LATER : ACTION_STOP, g, t->epoch, false);
}

void tenure_stop(struct cluster *c, uint8_t g, const char *why)
{
        (void)stop(c, g, why);
}

void lease_expire(struct cluster *c)
{
        bool told = false;

        if (have_lease(c) || c->promise.detached)
                return;
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                enum hold_state hold = c->tenure[g].hold;
                if (c->settings->group[g].everywhere)
                        continue; /* No part of the group is exclusive. */
                if (hold != HOLD_WARM && hold != HOLD_STARTING && hold != HOLD_STARTED && hold != HOLD_FAILED)
                        continue;
                if (c->tenure[g].freezing.phase != FREEZE_NONE)
                        continue;
                if (!told)
                        note(c, NOTE_LEASE_LOST, CODE_LEASE_EXPIRED, node_name(c, c->settings->self),
                             "this node stops or freezes its groups, because it lost contact with the cluster leader and could not renew its permission to run them (lease); check the quorum with 'haven status'");
                told = true;
                if (freeze_begin(c, g, "the node has lost contact with the cluster"))
                        continue;
                tenure_stop(
                        c, g,
                        "this node lost contact with the cluster leader, so its permission to run groups (lease) has expired");
        }
}

/* --- This node's assignments in the replicated state --- */

struct claim {
        bool owner; /* this node is the owner under `epoch` */
        bool from;  /* this node keeps the group until the new owner is ready */
        struct epoch epoch;
};

static struct claim claim_of(const struct cluster *c, const struct document *d, uint8_t g)
{
        const struct assignment *a = document_group_at(d, c->settings->group[g].id, g);
        struct claim none = {0};

        if (!a)
                return none;
        if (is_self(c, a->owner) && a->owner_boot == c->self.boot)
                return (struct claim){.owner = true, .epoch = a->epoch};
        if (a->from != NODE_NONE && is_self(c, a->from))
                return (struct claim){.from = true, .epoch = a->from_epoch};
        return none;
}

static bool gives(struct claim claim, struct epoch epoch)
{
        return (claim.owner || claim.from) && epoch_equal(claim.epoch, epoch);
}

/* Returns whether the newest version still assigns the running epoch to this node (rule 10). The committed
 * version needs no check. The group was started under a committed version that assigned it, and every version
 * that was committed since was checked while it was the newest. */
static bool may_hold(const struct cluster *c, uint8_t g)
{
        return gives(claim_of(c, &c->state.document, g), c->tenure[g].epoch);
}

/* Returns true, with the epoch, if both the newest and the committed version assign the group to this node
 * under an epoch that is not sealed. */
static bool to_start(const struct cluster *c, uint8_t g, struct epoch *ret_epoch)
{
        struct claim newest = claim_of(c, &c->state.document, g);
        struct claim committed = claim_of(c, &c->committed, g);

        if (!newest.owner || !committed.owner || !epoch_equal(newest.epoch, committed.epoch))
                return false;
        *ret_epoch = newest.epoch;
        return epoch_compare(newest.epoch, c->tenure[g].sealed) > 0;
}

static bool waits_for_release(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        return a && a->from != NODE_NONE && !peer_released(c, a->from, g, BOOT_ANY, a->from_epoch);
}

/* Returns why the exclusive part must not start here yet, or NULL (rules 11, 14 and 15). The decision to stop
 * waiting for a silent old owner counts only when it is committed. Until then, another node may have become
 * the leader, and may renew the old owner's lease. */
const char *tenure_start_obstacle(struct cluster *c, uint8_t g, const struct assignment *a)
{
        const struct cluster_group *group = &c->settings->group[g];

        if (waits_for_release(c, g, a) ||
            waits_for_release(c, g, document_group_const(&c->committed, group->id)))
                return "the previously active node has not stopped the group yet";
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (!is_self(c, i) && peer_heard_within(c, i, c->timing.dead) &&
                    hold_of(c, i, g)->state >= HOLD_STARTING && hold_of(c, i, g)->freeze != FREEZE_DONE)
                        return "another node reports that it still runs the group";
        if (has_copies(c, g) &&
            !(document_group_const(&c->committed, group->id)->current & 1ULL << c->settings->self))
                return "this node's copy of the data is not in sync"; /* K3 */
        if (c->tenure[g].unmanaged_on_disk)
                return "this node has not saved the end of the group's maintenance yet"; /* rule 13 */
        /* With a weak arbiter, `accept-split` allows the assumption that a silent peer has stopped the
         * group. */
        bool presumed = arbiter_kind(c) == CLUSTER_ARBITER_WEAK && group->accept_split;
        if (a->debt_count != 0 && group->data && !presumed)
                return "the previously active node has not confirmed that it stopped the group";
        if (fencing_in_doubt(c, g))
                return "another node might start the group at the same time, and has not been fenced (powered off) yet";
        return NULL;
}

static void tell_blocked(struct cluster *c, uint8_t g, const struct assignment *a, const char *why)
{
        char advice[NOTE_TEXT];

        /* A version that is about to be committed may resolve the problem without an operator. */
        if (a->debt_count == 0 || c->care[g].blocked_told ||
            !version_equal(c->committed.version, c->state.document.version))
                return;
        c->care[g].blocked_told = true;
        debt_advice(c, g, &a->debt[0], advice, sizeof(advice));
        note(c, NOTE_GROUP_BLOCKED, CODE_RELEASE_UNCONFIRMED, name_of(c, g),
             "cannot start: %s; %s might still be running the group; %s", why, node_name(c, a->debt[0].node),
             advice);
}

/* Returns whether the start must wait for `ungated-wait` (rule 29). If haven hangs on an old owner without
 * the eBPF lease filter, that node keeps its virtual IP after the lease has ended, until the address lifetime
 * expires. The leader has waited only for the lease. The additional wait starts when this node learns of the
 * failover. */
static bool lifetime_runs(struct cluster *c, uint8_t g, const struct assignment *a)
{
        struct care *care = &c->care[g];

        if (a->debt_count == 0 || c->settings->ungated_wait.us == 0 || is_lock(c, g) ||
            freeze_covers_debts(c, g, a))
                return false;
        if (!epoch_equal(care->owed_epoch, a->epoch)) {
                care->owed_epoch = a->epoch;
                care->owed_since = c->now;
                note(c, NOTE_TRACE, CODE_NONE, name_of(c, g),
                     "delaying the start, because %s might still answer on the virtual IP for a short time",
                     node_name(c, a->debt[0].node));
        }
        return !instant_reached(c->now, instant_add(care->owed_since, c->settings->ungated_wait));
}

static void start(struct cluster *c, uint8_t g, const struct assignment *a)
{
        struct tenure *t = &c->tenure[g];
        const char *obstacle = tenure_start_obstacle(c, g, a);

        /* No operator is needed if the old owner is online and is handing the group over. */
        if (obstacle && (a->from == NODE_NONE || !peer_present(c, a->from)))
                tell_blocked(c, g, a, obstacle);
        if (obstacle || waits_for(c, g) || waits_for_storage(c, g) || lifetime_runs(c, g, a)) {
                /* Start the warm part while waiting, unless this node is also the source of the move. The
                 * source must report HOLD_NONE to prove its release. */
                if (t->hold == HOLD_NONE && a->from != NODE_NONE && !is_self(c, a->from)) {
                        t->warm_ready = false;
                        tenure_set_hold(c, g, HOLD_WARM);
                        act(c, ACTION_WARM, g, t->epoch, false);
                } else if (t->hold == HOLD_WARM && !is_warming(c, g) && migration_begin_receiving(c, g)) {
                        t->start_failed = t->refused = t->ended = t->adopted = false;
                        tenure_set_hold(c, g, HOLD_STARTING);
                }
                return;
        }
        assert(have_lease(c));                          /* rule 10 */
        assert(epoch_compare(t->epoch, t->sealed) > 0); /* rule 12 */
        assert(a->owner_boot == c->self.boot);          /* rule 13 */
        bool handed_over = (t->hold == HOLD_WARM || a->from != NODE_NONE) &&
                           (a->debt_count == 0 || freeze_covers_debts(c, g, a));
        c->care[g].blocked_told = false;
        t->start_failed = t->refused = t->ended = t->adopted = false;
        t->providers = restart_with_providers(c, g);
        t->migration.phase = MIGRATION_NONE;
        bool parked = is_parked(c, g);
        if (parked)
                park_resume(c, g);
        tenure_set_hold(c, g, HOLD_STARTING);
        copies_begin(c, g);
        /* Probe the addresses first, because another host may be using them. This is unnecessary in a
         * switchover whose old owner has confirmed its stop. */
        act(c, ACTION_START, g, t->epoch, !handed_over)->parked = parked;
}

void tenure_start(struct cluster *c, uint8_t g, struct epoch epoch)
{
        struct tenure *t = &c->tenure[g];

        assert(epoch_compare(epoch, t->sealed) > 0); /* rule 12 */
        t->epoch = epoch;
        t->start_failed = t->refused = t->adopted = false;
        t->providers = restart_with_providers(c, g);
        tenure_set_hold(c, g, HOLD_STARTING);
        act(c, ACTION_START, g, epoch, false);
}

/* Returns whether the node that takes over the group from this node is ready for it, or already has it. */
static bool taker_is_ready(const struct cluster *c, const struct assignment *a, uint8_t g)
{
        if (a->owner == NODE_NONE)
                return true;
        if (is_self(c, a->owner))
                return true;
        const struct hold *h = hold_of(c, a->owner, g);
        return peer_heard_within(c, a->owner, c->timing.dead) && h->state != HOLD_NONE &&
               epoch_equal(h->epoch, a->epoch) && !freeze_refuses_handback(c, g, a);
}

bool tenure_dependents_go_too(const struct cluster *c, uint8_t g)
{
        for (uint8_t o = 0; o < c->settings->group_count; o++)
                if (c->settings->group[o].after & 1ULL << g && tenure_hold(c, o).state >= HOLD_STARTING &&
                    c->tenure[o].freezing.phase != FREEZE_DONE &&
                    (!claim_of(c, &c->state.document, o).owner || (c->leaving && is_suspended(c, o))) &&
                    !c->settings->group[o].everywhere)
                        return true;
        return restart_with_delays_stop(c, g);
}

const char tenure_moving_away[] = "the group is moving to another node";

static void hand_over(struct cluster *c, uint8_t g, const struct assignment *a)
{
        const char *why = a->owner == NODE_NONE ? "the cluster leader told this node to stop the group"
                                                : tenure_moving_away;

        if (!freeze_begin_for_move(c, g))
                stop(c, g, why)->early = freeze_releases_early(c, g, a);
}

static void settle_held(struct cluster *c, uint8_t g, const struct assignment *a)
{
        struct tenure *t = &c->tenure[g];
        struct claim claim = claim_of(c, &c->state.document, g);

        if (t->freezing.phase != FREEZE_NONE)
                freeze_settle(c, g, a);
        else if (maintenance_stops_now(c, g))
                tenure_stop(
                        c, g,
                        "havend is shutting down, which stops this node's groups even in maintenance mode");
        else if (!may_hold(c, g))
                stop(c, g, "the group is no longer assigned to this node")->early =
                        a && freeze_releases_early(c, g, a);
        else if (claim.from && version_equal(c->committed.version, c->state.document.version) &&
                 (t->hold == HOLD_FAILED || (taker_is_ready(c, a, g) && !tenure_dependents_go_too(c, g) &&
                                             !migration_keeps_source(c, g))))
                hand_over(c, g, a);
        else if (migration_awaits_start(c, g))
                start(c, g, a);
        else if (!migration_is_incoming(t->migration.phase))
                restart_with_settle(c, g);
        else
                tell_blocked(c, g, a,
                             "the source of the live migration has not confirmed that it stopped the group");
}

void tenure_seal_unheld(struct cluster *c, uint8_t g, const struct assignment *a)
{
        struct tenure *t = &c->tenure[g];

        if (a->from != NODE_NONE && is_self(c, a->from))
                tenure_seal(t, a->from_epoch);
        for (uint8_t i = 0; i < a->debt_count; i++)
                if (is_self(c, a->debt[i].node))
                        tenure_seal(t, a->debt[i].epoch);
}

void tenure_stop_again(struct cluster *c, uint8_t g)
{
        struct tenure *t = &c->tenure[g];

        if (!instant_reached(c->now, t->retry))
                return;
        t->retry = instant_add(c->now, span_s(STUCK_RETRY_S));
        act(c, ACTION_STOP, g, t->epoch, false);
}

/* Returns whether this node has a debt for the group. The debt blocks the start, and is cleared only when the
 * node reports HOLD_NONE, so even the warm part must stop. */
static bool owes_itself(const struct cluster *c, const struct assignment *a)
{
        for (uint8_t i = 0; i < a->debt_count; i++)
                if (is_self(c, a->debt[i].node))
                        return true;
        return false;
}

/* Remembers an address conflict. A node's next attempt clears `refused`, but the status must name the cause
 * during the retries too. */
static void track_conflict(struct cluster *c, uint8_t g, const struct assignment *a)
{
        struct tenure *t = &c->tenure[g];

        if (!a || a->admin == GROUP_DISABLED) {
                t->conflict = false;
                return;
        }
        if (a->owner == NODE_NONE)
                return;
        struct hold h = hold_on(c, a->owner, g);
        if (h.state == HOLD_STARTED)
                t->conflict = false;
        else if (h.state == HOLD_NONE && epoch_equal(h.sealed, a->epoch) && (h.refused || h.start_failed))
                t->conflict = h.refused;
}

/* Makes a parked group the warm part of a new assignment. The node first waits until the leader has recorded the
 * release of the earlier epoch, because only a report of HOLD_NONE proves that release. */
static void settle_parked(struct cluster *c, uint8_t g, const struct assignment *a)
{
        struct tenure *t = &c->tenure[g];
        struct epoch epoch;

        park_settle(c, g);
        if (!is_parked(c, g) || t->hold != HOLD_STOPPING || !a)
                return;
        struct epoch sealed = t->sealed;
        tenure_seal_unheld(c, g, a);
        c->changed |= !epoch_equal(sealed, t->sealed);
        if (!have_lease(c) || !to_start(c, g, &epoch) || owes_itself(c, a) || is_self(c, a->from))
                return;
        t->epoch = epoch;
        t->warm_ready = true;
        tenure_set_hold(c, g, HOLD_WARM);
}

static void settle_group(struct cluster *c, uint8_t g)
{
        const struct assignment *a = assigned(c, g);
        struct tenure *t = &c->tenure[g];
        struct epoch epoch;

        track_conflict(c, g, a);
        maintenance_track(c, g);
        freeze_track(c, g, a);
        flapping_track(c, g, c->settings->self, t->unable || !have_lease(c),
                       t->hold >= HOLD_STARTING && !epoch_none(t->epoch) && !is_parked(c, g));
        if (is_parked(c, g))
                settle_parked(c, g, a);
        switch (t->hold) {
        case HOLD_NONE:
                if (!a)
                        return;
                tenure_seal_unheld(c, g, a);
                if (!have_lease(c) || !to_start(c, g, &epoch))
                        return;
                t->epoch = epoch;
                start(c, g, a);
                return;
        case HOLD_WARM:
                if (!a || !to_start(c, g, &epoch) || !epoch_equal(epoch, t->epoch))
                        tenure_stop(c, g, "the move to this node was canceled");
                else if (owes_itself(c, a))
                        tenure_stop(
                                c, g,
                                "the move to this node is postponed until the cluster leader has confirmed that the group's previous run here has ended; no action is needed");
                else if (declines(c, g))
                        tenure_stop(
                                c, g,
                                waits_for_storage(c, g)
                                        ? "the move to this node was canceled, because the node has no access to the storage"
                                : c->settings->group[g].remote_start
                                        ? "the move to this node was canceled, because this node is not ready to run the group"
                                : t->unable && !has_copies(c, g)
                                        ? "the move to this node was canceled, because the group's files here are missing or out of date"
                                        : "the move to this node was canceled, because the replica on this node has not caught up with the primary");
                else if (t->warm_ready)
                        start(c, g, a);
                return;
        case HOLD_STARTING:
        case HOLD_STARTED:
        case HOLD_FAILED: settle_held(c, g, a); return;
        case HOLD_STUCK: tenure_stop_again(c, g); return;
        case HOLD_STOPPING: return;
        }
}

void tenure_forgo(struct cluster *c, uint8_t g)
{
        struct claim claim = claim_of(c, &c->state.document, g);

        if (!claim.owner || epoch_compare(claim.epoch, c->tenure[g].sealed) <= 0)
                return;
        tenure_seal(&c->tenure[g], claim.epoch);
        c->changed = true;
}

void tenure_decline(struct cluster *c, uint8_t g)
{
        struct tenure *t = &c->tenure[g];
        struct epoch epoch;

        if (!have_lease(c) || !to_start(c, g, &epoch))
                return;
        note(c, NOTE_GROUP_FAILED, CODE_EVERYWHERE_MISMATCH, name_of(c, g),
             "not started: the cluster leader runs the group on one node at a time, but this node's configuration runs it on all nodes (setting 'everywhere'); use the same configuration file on all nodes");
        tenure_seal(t, epoch);
        t->start_failed = c->changed = true;
}

static void ask_for_stops(struct cluster *c)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                if (c->tenure[g].migration.expects)
                        continue;
                if (c->tenure[g].unasked)
                        act(c, ACTION_STOP, g, c->tenure[g].epoch, false);
                c->tenure[g].unasked = false;
        }
}

void tenure_settle(struct cluster *c)
{
        if (c->detach.state == DETACH_EXITING)
                return;
        for (uint8_t g = 0; g < c->settings->group_count && self_arranged(c, &c->state.document); g++)
                migration_settle(c, g);
        ask_for_stops(c);
        if (!self_arranged(c, &c->state.document))
                return; /* This node's index belongs to a different node in the replicated state. */
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                if (is_lock(c, g))
                        lock_settle(c, g);
                restart_with_announce(c, g);
                if (c->settings->group[g].everywhere)
                        everywhere_settle(c, g);
                else
                        settle_group(c, g);
        }
}
