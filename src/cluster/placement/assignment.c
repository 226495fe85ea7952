/* The leader's changes to the assignment of one group: failover, switchover, unconfirmed stops, failure
 * records, and recovery from split brain. leader_decisions.c decides when a group moves, and to which
 * node. */
#include "cluster/freeze/freeze.h"
#include "cluster/groups/maintenance.h"
#include "cluster/groups/migration.h"
#include "cluster/groups/policies.h"
#include "cluster/placement/assignment_internal.h"
#include "cluster/placement/retry.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

static struct assignment *edit_group_assignment(struct cluster *c, uint8_t g)
{
        struct assignment *a = maintenance_add_group(document_edit(c), &c->settings->group[g]);

        assert(a); /* The replicated state has space for as many groups as a configuration can have. */
        if (is_lock(c, g))
                memcpy(a->lock, c->settings->group[g].name, sizeof(a->lock));
        return a;
}

void leader_set_move_target(struct cluster *c, uint8_t g, uint8_t node)
{
        for (uint64_t unit = c->settings->group[g].with | 1ULL << g; unit; unit &= unit - 1) {
                uint32_t id = c->settings->group[__builtin_ctzll(unit)].id;
                struct assignment *a = document_find_group(document_edit(c), id);
                if (a)
                        a->move_target = node;
                c->tracking[__builtin_ctzll(unit)].replaced_move.term = 0;
        }
}

void leader_begin_move(struct cluster *c, uint8_t g, uint8_t node)
{
        const struct assignment *a = group_assignment(c, g);
        struct replaced_move replaced = c->tracking[g].replaced_move;

        if (replaced.term != c->state.term && a->owner != NODE_NONE && a->owner == a->move_target)
                replaced = (struct replaced_move){c->state.term, a->owner};
        leader_set_move_target(c, g, node);
        for (uint64_t unit = c->settings->group[g].with | 1ULL << g; unit && node != replaced.target;
             unit &= unit - 1)
                c->tracking[__builtin_ctzll(unit)].replaced_move = replaced;
}

void leader_undo_move(struct cluster *c, uint8_t g)
{
        struct replaced_move replaced = c->tracking[g].replaced_move;
        bool applies = replaced.term == c->state.term && peer_is_online(c, replaced.target) &&
                       !(group_assignment(c, g)->failed & 1ULL << replaced.target);

        leader_set_move_target(c, g, applies ? replaced.target : NODE_NONE);
}

/* Rule V13: a move ends when the group or the node fails at its target. */
static void end_move_to(struct cluster *c, uint8_t g, uint8_t node)
{
        if (group_assignment(c, g)->move_target == node)
                leader_undo_move(c, g);
}

/* Rule V13: a move also ends when the group goes to another node. */
static void set_owner(struct cluster *c, uint8_t g, struct assignment *a, uint8_t node)
{
        a->owner = node;
        a->owner_boot = node == NODE_NONE ? 0 : cluster_node_boot_count(c, node);
        if (node != NODE_NONE && node != a->move_target)
                leader_set_move_target(c, g, NODE_NONE);
}

bool leader_can_add_unconfirmed_stop(const struct assignment *a, uint8_t node)
{
        return has_unconfirmed_stop(a, node) || a->unconfirmed_count < UNCONFIRMED_STOPS_MAX;
}

static void add_unconfirmed_stop(struct cluster *c, struct assignment *a, uint8_t node, uint64_t boot,
                                 struct epoch epoch)
{
        if (a->unconfirmed_count == UNCONFIRMED_STOPS_MAX) {
                /* The list is full. Dropping another node's record could let the group start while that node
                 * still runs it. Therefore replace only records of the same node. */
                for (uint8_t i = 0; i < a->unconfirmed_count; i++)
                        if (a->unconfirmed[i].node == node)
                                a->unconfirmed[i] =
                                        (struct unconfirmed_stop){.node = node, .boot = boot, .epoch = epoch};
                return;
        }
        a->unconfirmed[a->unconfirmed_count++] =
                (struct unconfirmed_stop){.node = node, .boot = boot, .epoch = epoch};
        cluster_log(c, EVENT_TRACE, CODE_NONE, cluster_node_name(c, node),
                    "has not confirmed that it stopped a group that was assigned to it");
}

/* Returns a phrase for the log that says why the group's preferred node is not eligible. Returns "" if that
 * node is eligible, or if `node` is that node or NODE_NONE. */
static const char *why_preferred_node_is_ineligible(const struct cluster *c, uint8_t g, uint8_t node,
                                                    char text[static CLUSTER_TEXT_SIZE])
{
        uint8_t first = c->settings->group[g].node[0];
        enum eligibility p = eligibility_of_node(c, g, first);

        text[0] = '\0';
        if (node != NODE_NONE && node != first && p != ELIGIBILITY_OK)
                snprintf(text, CLUSTER_TEXT_SIZE, " (%s: %s)", cluster_node_name(c, first),
                         eligibility_text(p));
        return text;
}

void leader_assign_group(struct cluster *c, uint8_t g, uint8_t node, enum placement_reason why)
{
        char first[CLUSTER_TEXT_SIZE];
        struct assignment *a = edit_group_assignment(c, g);
        struct epoch previous = a->epoch;
        bool is_first_successor = (a->owner == NODE_NONE || freeze_owner_has_yielded(c, g, a)) &&
                                  epoch_equal(c->tracking[g].handback.successor, previous);

        set_owner(c, g, a, node);
        a->epoch = node == NODE_NONE ? a->epoch : leader_next_epoch(c);
        if (node != NODE_NONE && a->failed & 1ULL << node)
                retry_on_attempt(c, g, 1ULL << node);
        migration_begin_if_possible(c, g, a, previous);
        freeze_record_successor(c, g, a,
                                is_first_successor ? c->tracking[g].handback.former : (struct epoch){0});
        cluster_log(c, EVENT_GROUP_MOVED, CODE_GROUP_ASSIGNED, c->settings->group[g].name, "%s %s: %s%s",
                    node == NODE_NONE ? "not assigned to" : "assigned to",
                    node == NODE_NONE ? "any node" : cluster_node_name(c, node), placement_reason_text(why),
                    why_preferred_node_is_ineligible(c, g, node, first));
}

/* Returns whether the source of a switchover has released the group. If the group was assigned back to the
 * source, the source may restart it without ever reporting the release. Holding the new epoch then proves the
 * release, because the source cannot start that epoch before the old one has stopped (rule 12). */
static bool has_source_released(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        return peer_has_released(c, a->from, g, BOOT_COUNT_UNKNOWN, a->from_epoch) ||
               (a->from == a->owner && peer_holds_epoch(c, a->owner, g, a->epoch));
}

/* Clears `from` when the source of a switchover has released the group. If the source has failed instead and
 * its lease has expired, or if it has frozen the group, clears `from` too, but records an unconfirmed stop
 * for the source. */
static void clear_switchover_source_if_done(struct cluster *c, uint8_t g, const struct assignment *a)
{
        uint8_t from = a->from;

        if (from == NODE_NONE || freeze_handback_is_unconfirmed(c, g, a))
                return;
        bool failed = !peer_is_online(c, from) && instant_reached(c->now, leader_node_lease_expiry(c, from));
        if (has_source_released(c, g, a)) {
                edit_group_assignment(c, g)->from = NODE_NONE;
        } else if ((failed || freeze_source_is_frozen(c, g, a)) && leader_can_add_unconfirmed_stop(a, from)) {
                struct assignment *edit = edit_group_assignment(c, g);
                /* The source's boot counter at the time when it held the group is not recorded. Use the
                 * highest known counter, which is an upper bound. */
                uint64_t boot = cluster_node_boot_count(c, from), known = c->state.document.member[from].boot;
                add_unconfirmed_stop(c, edit, from, boot > known ? boot : known, edit->from_epoch);
                if (epoch_compare(edit->from_epoch, edit->epoch) <= 0)
                        freeze_record_successor(c, g, edit, edit->from_epoch);
                edit->from = NODE_NONE;
        }
}

static void clear_confirmed_stops(struct cluster *c, uint8_t g, const struct assignment *a)
{
        for (uint8_t i = 0; i < a->unconfirmed_count; i++) {
                struct unconfirmed_stop d = a->unconfirmed[i];
                const char *how = peer_has_released(c, d.node, g, d.boot, d.epoch)
                                          ? "has stopped the group"
                                          : fencing_proof_of_stop(c, &d);
                if (!how)
                        continue;
                struct assignment *edit = edit_group_assignment(c, g);
                edit->unconfirmed[i] = edit->unconfirmed[--edit->unconfirmed_count];
                cluster_log(c, EVENT_TRACE, CODE_NONE, c->settings->group[g].name,
                            "%s %s, so haven no longer assumes that the group might be running there",
                            cluster_node_name(c, d.node), how);
                i--;
        }
}

/* Rule 25: after a network partition with a weak arbiter, the owner from before the partition keeps the
 * group, and the other node stops it. Returns whether the assignment was changed. */
static bool resolve_split_brain(struct cluster *c, uint8_t g, const struct assignment *a)
{
        for (uint8_t i = 0; i < a->unconfirmed_count; i++) {
                struct unconfirmed_stop d = a->unconfirmed[i];
                if (!peer_holds_epoch(c, d.node, g, d.epoch) || cluster_node_boot_count(c, d.node) != d.boot)
                        continue;
                if (cluster_group_report(c, d.node, g).freeze != FREEZE_NONE)
                        /* The group is frozen on that node, so this is no split brain.
                         * freeze_try_return_to_old_owner() decides whether the group returns there (rule
                         * 42). */
                        continue;
                if (cluster_group_report(c, d.node, g).state == OWNERSHIP_STOPPING &&
                    c->settings->group[g].freeze_timeout.us)
                        /* The former owner has given up the frozen group. Returning the group to it would
                         * only cancel the start on the newer owner. */
                        continue;
                if (eligibility_of_node(c, g, d.node) != ELIGIBILITY_OK &&
                    eligibility_of_node(c, g, d.node) != ELIGIBILITY_MAINTENANCE)
                        /* The former owner runs the group but is not eligible, so the newer owner keeps
                         * it. */
                        continue;
                struct assignment *edit = edit_group_assignment(c, g);
                cluster_log(
                        c, EVENT_SPLIT_BRAIN, CODE_SPLIT_HEALED, c->settings->group[g].name,
                        "a network partition has ended with the group running on two nodes; %s started the group first and keeps running it, and %s stops the group",
                        cluster_node_name(c, d.node),
                        edit->owner == NODE_NONE ? "the other node" : cluster_node_name(c, edit->owner));
                edit->unconfirmed[i] = edit->unconfirmed[--edit->unconfirmed_count];
                edit->from = edit->owner == d.node ? NODE_NONE : edit->owner;
                edit->from_epoch = edit->epoch;
                edit->owner = d.node;
                edit->owner_boot = d.boot;
                edit->epoch = d.epoch;
                edit->run_mode = GROUP_SINGLE_OWNER;
                return true;
        }
        return false;
}

/* Rule 41: a frozen service that the other side of a partition has taken over cannot resume. Recording that
 * side's failover spares the group a restart. Returns whether the assignment was changed. */
static bool adopt_failover_of_frozen_group(struct cluster *c, uint8_t g, const struct assignment *a)
{
        if (!is_self(c, a->owner) || a->from != NODE_NONE || c->ownership[g].freezing.phase != FREEZE_DONE ||
            !c->settings->group[g].unresumable || arbiter_active_type(c) != CLUSTER_ARBITER_WEAK)
                return false;
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                struct group_report h = cluster_group_report(c, i, g);
                if (!peer_is_online(c, i) || h.state != OWNERSHIP_STARTED ||
                    epoch_compare(h.epoch, a->epoch) <= 0)
                        continue;
                struct assignment *edit = edit_group_assignment(c, g);
                add_unconfirmed_stop(c, edit, a->owner, a->owner_boot, a->epoch);
                edit->owner = i;
                edit->owner_boot = cluster_node_boot_count(c, i);
                edit->epoch = h.epoch;
                return true;
        }
        return false;
}

void leader_resolve_split_before_commit(struct cluster *c)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct assignment *a = group_assignment(c, g);
                if (a && !adopt_failover_of_frozen_group(c, g, a))
                        (void)resolve_split_brain(c, g, a);
        }
}

/* Records that the group has failed on the node, so that it avoids that node. `what` begins the log
 * message. */
void leader_record_failure(struct cluster *c, uint8_t g, uint8_t node, const char *what)
{
        struct assignment *a = edit_group_assignment(c, g);
        span forgive = c->settings->group[g].policy.forgive_after;

        a->failed |= 1ULL << node;
        retry_on_new_failure(c, g, node);
        end_move_to(c, g, node);
        c->tracking[g].failure_expiry[node] = forgive.us ? instant_add(c->now, forgive) : INSTANT_NEVER;
        cluster_log(c, EVENT_GROUP_FAILED, CODE_MARKED_FAILED, c->settings->group[g].name,
                    "%s %s; 'haven events --all %s' shows the cause; the group avoids that node "
                    "until you run 'haven clear %s'",
                    what, cluster_node_name(c, node), c->settings->group[g].name, c->settings->group[g].name);
}

void leader_forget_failure(struct cluster *c, uint8_t g, uint8_t node, const char *why)
{
        edit_group_assignment(c, g)->failed &= ~(1ULL << node);
        if (c->settings->group[g].everywhere)
                everywhere_renew_epoch(c, g);
        cluster_log(c, EVENT_TRACE, CODE_NONE, c->settings->group[g].name,
                    "the failure record for %s is removed, because %s", cluster_node_name(c, node), why);
}

/* Removes the failure records that have expired or no longer apply. */
void leader_expire_failures(struct cluster *c, uint8_t g, const struct assignment *a)
{
        span after = c->settings->group[g].policy.forgive_after;

        for (uint8_t i = 0; after.us && i < c->settings->node_count; i++) {
                instant *due = &c->tracking[g].failure_expiry[i];
                if (!(a->failed & 1ULL << i))
                        continue;
                if (due->us == 0)
                        /* An earlier leader recorded the failure, so restart the timer. */
                        *due = instant_add(c->now, after);
                if (instant_reached(c->now, *due))
                        leader_forget_failure(c, g, i, "it has expired");
        }
        retry_update_as_leader(c, g, a);
}

static void back_off_after_conflict(struct cluster *c, uint8_t g, uint8_t node)
{
        struct group_bookkeeping *tracking = &c->tracking[g];

        tracking->refusals = tracking->refusals < 5 ? tracking->refusals + 1 : 5;
        tracking->refused_node = node;
        tracking->refused_until = instant_add(c->now, span_s(tracking->refusals));
        cluster_log(
                c, EVENT_SPLIT_BRAIN, CODE_ADDRESS_CONFLICT, c->settings->group[g].name,
                "duplicate IP address: another host uses the group's address, so %s does not start the group; unless that host is an offline node, remove the address there; retrying in %u s",
                cluster_node_name(c, node), tracking->refusals);
}

/* Records any failure that the owner reports for its current epoch. */
static void check_owner_for_failure(struct cluster *c, uint8_t g, const struct assignment *a)
{
        struct group_report h = cluster_group_report(c, a->owner, g);
        bool failed_on_owner = a->failed & 1ULL << a->owner;

        if (h.state == OWNERSHIP_STARTED && epoch_equal(h.epoch, a->epoch)) {
                c->tracking[g].refusals = 0;
                if (a->files_in_doubt)
                        edit_group_assignment(c, g)->files_in_doubt = false;
        }
        /* Rule 51. A group starts despite the record if a reload has removed the resource. */
        if (h.repair != a->repair && epoch_equal(h.epoch, a->epoch) &&
            (h.repair || h.state == OWNERSHIP_STARTED)) {
                struct assignment *edit = edit_group_assignment(c, g);
                edit->repair = h.repair;
                edit->repair_node = a->owner;
                edit->failed = 0;
        }
        if (h.state == OWNERSHIP_FAILED && epoch_equal(h.epoch, a->epoch) && !failed_on_owner)
                failure_policy_apply(c, g, a->owner);
        if (!failed_on_owner && failure_policy_fences_failed_stop(c, g, a->owner))
                leader_record_failure(c, g, a->owner, "failed to stop on");
        if (!group_report_is_released(&h, a->epoch) || !epoch_equal(h.sealed, a->epoch))
                return;
        if (replication_node_report(c, a->owner, g).primary_exited &&
            replication_record_primary_exit(c, g, a))
                end_move_to(c, g, a->owner);
        if (h.refused && !instant_before(c->now, c->tracking[g].refused_until))
                back_off_after_conflict(c, g, a->owner);
        else if (h.start_failed && !failed_on_owner)
                leader_record_failure(c, g, a->owner, "failed to start on");
}

bool leader_cancel_switchover(struct cluster *c, uint8_t g, uint8_t to)
{
        struct assignment *a = edit_group_assignment(c, g);

        if (a->from == NODE_NONE || a->from != to || !peer_holds_epoch(c, to, g, a->from_epoch))
                return false;
        const char *target = a->owner == NODE_NONE ? "the target node" : cluster_node_name(c, a->owner);
        set_owner(c, g, a, to);
        a->epoch = a->from_epoch;
        a->from = NODE_NONE;
        cluster_log(c, EVENT_GROUP_MOVED, CODE_MOVE_CANCELED, c->settings->group[g].name,
                    "stays on %s, because %s could not take over the group; 'haven events --all' shows why",
                    cluster_node_name(c, to), target);
        return true;
}

/* Returns whether the target has declined the switchover because its replica has not caught up, and the old
 * owner can keep the group (rule 16). */
static bool is_switchover_declined(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        if (a->from == NODE_NONE || a->owner == NODE_NONE ||
            eligibility_of_node(c, g, a->from) != ELIGIBILITY_OK ||
            !peer_has_released(c, a->owner, g, a->owner_boot, a->epoch))
                return false;
        for (uint64_t unit = c->settings->group[g].with | 1ULL << g; unit; unit &= unit - 1) {
                uint8_t o = (uint8_t)__builtin_ctzll(unit);
                if ((is_replicated(c, o) || c->settings->group[o].promotable) &&
                    eligibility_of_node(c, o, a->owner) == ELIGIBILITY_NOT_READY)
                        return true;
        }
        return false;
}

/* Returns whether the return of a frozen group to its former owner has failed: that owner has stopped the
 * group instead of resuming it, and the node that was taking over still holds it. */
static bool handback_has_failed(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        return freeze_is_handback(a) && peer_has_released(c, a->owner, g, a->owner_boot, a->epoch) &&
               peer_holds_epoch(c, a->from, g, a->from_epoch);
}

void leader_fail_over_group(struct cluster *c, uint8_t g, uint8_t to, enum placement_reason why)
{
        struct assignment *a = edit_group_assignment(c, g);
        struct epoch former = a->from == NODE_NONE ? a->epoch : (struct epoch){0};

        add_unconfirmed_stop(c, a, a->owner, a->owner_boot, a->epoch);
        end_move_to(c, g, a->owner);
        cluster_log(c, EVENT_GROUP_MOVED, CODE_FAILOVER, c->settings->group[g].name,
                    "%s is unreachable and its permission to run groups has expired; starting failover",
                    cluster_node_name(c, a->owner));
        if (!leader_cancel_switchover(c, g, to))
                leader_assign_group(c, g, to, why);
        freeze_record_successor(c, g, a, former);
}

void leader_begin_switchover(struct cluster *c, uint8_t g, uint8_t to, enum placement_reason why)
{
        const struct assignment *now = group_assignment(c, g);

        if (!peer_has_released(c, now->owner, g, now->owner_boot, now->epoch)) {
                if (now->from != NODE_NONE)
                        return; /* rule 16: one switchover at a time */
                struct assignment *a = edit_group_assignment(c, g);
                a->from = a->owner;
                a->from_epoch = a->epoch;
        } else if (leader_cancel_switchover(c, g, to)) {
                return;
        }
        leader_assign_group(c, g, to, why);
}

/* Frees a group entry if the replicated state has no free one, and returns whether an entry is free now.
 * Groups that were removed from the configuration keep their entry, with their last epoch, until the space is
 * needed. */
static bool ensure_free_group_entry(struct cluster *c)
{
        struct document *d = &c->state.document;

        for (uint8_t i = 0; d->group_count == DOCUMENT_GROUPS_MAX && i < d->group_count; i++) {
                const struct assignment *a = &d->group[i];
                if (cluster_group_index(c, a->group) >= 0 || a->owner != NODE_NONE || a->from != NODE_NONE ||
                    a->unconfirmed_count)
                        continue;
                document_edit(c);
                document_remove_group(d, &d->group[i]);
        }
        return d->group_count < DOCUMENT_GROUPS_MAX;
}

const struct assignment *leader_find_or_add_group(struct cluster *c, uint8_t g)
{
        const struct assignment *a = group_assignment(c, g);

        if (a)
                return a;
        if (detach_blocking_node(c, g) != NODE_NONE)
                return nullptr;
        if (ensure_free_group_entry(c))
                return edit_group_assignment(c, g);
        cluster_log(
                c, EVENT_GROUP_BLOCKED, CODE_STATE_FULL, c->settings->group[g].name,
                "cannot be started, because the maximum number of groups is reached. Groups that were removed from the configuration still count while an offline node might be running them; start the offline nodes, or run 'haven confirm-off NODE' for each node that is off");
        return nullptr;
}

/* Returns false if the caller must not choose a node for the group now. This applies if the group has just
 * been returned to a former owner, is being migrated, or is suspended for maintenance. It also applies while
 * the group runs everywhere or is changing back to a single owner. For a group that is changing to
 * `everywhere`, the result is true until it has no owner and no unconfirmed stop. */
bool leader_reconcile_group(struct cluster *c, uint8_t g, const struct assignment *a)
{
        bool everywhere = c->settings->group[g].everywhere, suspended = maintenance_is_suspended(c, g);

        clear_confirmed_stops(c, g, a);
        if (suspended && (everywhere || a->run_mode != GROUP_SINGLE_OWNER))
                return false;
        if (!everywhere && a->run_mode != GROUP_SINGLE_OWNER) {
                everywhere_switch_to_one_owner(c, g);
                return false;
        }
        if (everywhere && everywhere_may_run_on_all_nodes(a)) {
                everywhere_update_as_leader(c, g);
                return false;
        }
        if (a->unconfirmed_count && arbiter_active_type(c) == CLUSTER_ARBITER_WEAK &&
            resolve_split_brain(c, g, a))
                return false;
        if (adopt_failover_of_frozen_group(c, g, a) ||
            (!suspended && freeze_try_return_to_old_owner(c, g, a)))
                return false;
        leader_expire_failures(c, g, a);
        clear_switchover_source_if_done(c, g, a);
        if (migration_update_as_leader(c, g, a) || suspended)
                return false;
        if (a->owner != NODE_NONE && peer_is_online(c, a->owner))
                check_owner_for_failure(c, g, a);
        if (handback_has_failed(c, g, a) || is_switchover_declined(c, g, a))
                (void)leader_cancel_switchover(c, g, a->from);
        return true;
}
