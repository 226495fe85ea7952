/* The leader's decisions about groups (rules 11-17). Each pass compares the assignments in the replicated
 * state with the reports of the nodes and with the result of placement, and creates a new version if
 * something must change. Only one version is in flight at a time: nothing else is decided until a quorum has
 * stored it. The exception is resolve_split_before_commit(). */
#include "cluster/cluster_internal.h"
#include "cluster/freeze/freeze.h"
#include "cluster/groups/detach_guard.h"
#include "cluster/groups/maintenance.h"
#include "cluster/groups/migration.h"
#include "cluster/groups/policies.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define READY_GRACE_PERIOD span_ms(500)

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

/* Returns the epoch for the version that is being created. Epochs must never repeat. After a network
 * partition, two leaders may share a term, so the number includes the author's index. */
struct epoch leader_next_epoch(struct cluster *c)
{
        struct version v = document_edit(c)->version;

        return (struct epoch){.term = v.term, .n = v.n << 6 | v.author};
}

/* --- One group --- */

static struct assignment *edit_group(struct cluster *c, uint8_t g)
{
        struct assignment *a = maintenance_add_group(document_edit(c), &c->settings->group[g]);

        assert(a); /* The document has space for as many groups as a configuration can have. */
        if (is_lock(c, g))
                memcpy(a->lock, c->settings->group[g].name, sizeof(a->lock));
        return a;
}

/* Returns whether a debt can be recorded for the node. If not, the group must not be taken from the node,
 * because a forgotten debt could lead to a second owner. */
static bool can_add_unconfirmed_stop(const struct assignment *a, uint8_t node)
{
        for (uint8_t i = 0; i < a->unconfirmed_count; i++)
                if (a->unconfirmed[i].node == node)
                        return true;
        return a->unconfirmed_count < UNCONFIRMED_STOPS_MAX;
}

static void add_unconfirmed_stop(struct cluster *c, struct assignment *a, uint8_t node, uint64_t boot,
                                 struct epoch epoch)
{
        if (a->unconfirmed_count == UNCONFIRMED_STOPS_MAX) {
                /* Dropping the oldest debt could lead to a second owner. Replace only debts of the same node,
                 * and keep all others. */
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
static const char *explain_preferred_ineligible(const struct cluster *c, uint8_t g, uint8_t node,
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

static void assign_group(struct cluster *c, uint8_t g, uint8_t node, enum placement_reason why)
{
        char first[CLUSTER_TEXT_SIZE];
        struct assignment *a = edit_group(c, g);
        struct epoch previous = a->epoch;
        bool is_first_successor =
                a->owner == NODE_NONE && epoch_equal(c->tracking[g].handback.successor, previous);

        a->owner = node;
        a->owner_boot = node == NODE_NONE ? 0 : cluster_node_boot_count(c, node);
        a->epoch = node == NODE_NONE ? a->epoch : leader_next_epoch(c);
        migration_begin_if_possible(c, g, a, previous);
        freeze_record_successor(c, g, a,
                                is_first_successor ? c->tracking[g].handback.former : (struct epoch){0});
        cluster_log(c, EVENT_GROUP_MOVED, CODE_GROUP_ASSIGNED, c->settings->group[g].name, "%s %s: %s%s",
                    node == NODE_NONE ? "not assigned to" : "assigned to",
                    node == NODE_NONE ? "any node" : cluster_node_name(c, node), placement_reason_text(why),
                    explain_preferred_ineligible(c, g, node, first));
}

/* Returns whether the source of a switchover has released the group. If the group was assigned back to the
 * source, the source may restart it without ever reporting the release. Holding the new epoch then proves the
 * release, because the source cannot start that epoch before the old one has stopped (rule 12). */
static bool has_source_released(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        return peer_has_released(c, a->from, g, BOOT_ANY, a->from_epoch) ||
               (a->from == a->owner && peer_holds_epoch(c, a->owner, g, a->epoch));
}

/* Clears `from` when the source of a switchover has released the group. If the source has failed instead and
 * its lease has expired, or if it has frozen the group, replaces `from` with a debt. */
static void update_switchover_source(struct cluster *c, uint8_t g, const struct assignment *a)
{
        uint8_t from = a->from;

        if (from == NODE_NONE || freeze_handback_is_unproven(c, g, a))
                return;
        bool failed = !peer_is_online(c, from) && instant_reached(c->now, leader_node_lease_expiry(c, from));
        if (has_source_released(c, g, a)) {
                edit_group(c, g)->from = NODE_NONE;
        } else if ((failed || freeze_source_is_frozen(c, g, a)) && can_add_unconfirmed_stop(a, from)) {
                struct assignment *edit = edit_group(c, g);
                /* The boot under which the source held the group is not recorded, but it cannot be later than
                 * the newest known one. */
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
                struct assignment *edit = edit_group(c, g);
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
                        continue; /* The group does not run there, so rule 42 applies. */
                if (eligibility_of_node(c, g, d.node) != ELIGIBILITY_OK &&
                    eligibility_of_node(c, g, d.node) != ELIGIBILITY_MAINTENANCE)
                        /* The former owner runs the group but is not eligible, so the newer owner keeps
                         * it. */
                        continue;
                struct assignment *edit = edit_group(c, g);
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

/* Cancels an operator's move to `node` for the group and for those that run with it, because the group has
 * failed there or the node has failed. */
static void clear_move_target(struct cluster *c, uint8_t g, uint8_t node)
{
        uint64_t unit = c->settings->group[g].with | 1ULL << g;

        for (uint64_t left = unit; left; left &= left - 1) {
                struct assignment *a =
                        document_find_group(&c->state.document, c->settings->group[__builtin_ctzll(left)].id);
                if (a && a->move_target == node) {
                        document_edit(c);
                        a->move_target = NODE_NONE;
                }
        }
}

/* Records that the group has failed on the node, so that it avoids that node. `what` begins the log
 * message. */
void leader_record_failure(struct cluster *c, uint8_t g, uint8_t node, const char *what)
{
        struct assignment *a = edit_group(c, g);
        span forgive = c->settings->group[g].forgive_after;

        a->failed |= 1ULL << node;
        clear_move_target(c, g, node);
        c->tracking[g].failure_expiry[node] = forgive.us ? instant_add(c->now, forgive) : INSTANT_NEVER;
        cluster_log(c, EVENT_GROUP_FAILED, CODE_MARKED_FAILED, c->settings->group[g].name,
                    "%s %s; 'haven events --all %s' shows the cause; the group avoids that node "
                    "until you run 'haven clear %s'",
                    what, cluster_node_name(c, node), c->settings->group[g].name, c->settings->group[g].name);
}

/* Removes the failure records that have expired. */
void leader_expire_failures(struct cluster *c, uint8_t g, const struct assignment *a)
{
        span after = c->settings->group[g].forgive_after;

        for (uint8_t i = 0; after.us && i < c->settings->node_count; i++) {
                instant *due = &c->tracking[g].failure_expiry[i];
                if (!(a->failed & 1ULL << i))
                        continue;
                if (due->us == 0)
                        /* An earlier leader recorded the failure, so restart the timer. */
                        *due = instant_add(c->now, after);
                if (!instant_reached(c->now, *due))
                        continue;
                edit_group(c, g)->failed &= ~(1ULL << i);
                if (c->settings->group[g].everywhere)
                        everywhere_renew_epoch(c, g);
                cluster_log(c, EVENT_TRACE, CODE_NONE, c->settings->group[g].name,
                            "the failure record for %s has expired; the group no longer avoids that node",
                            cluster_node_name(c, i));
        }
}

static void back_off_after_conflict(struct cluster *c, uint8_t g, uint8_t node)
{
        struct group_tracking *care = &c->tracking[g];

        care->refusals = care->refusals < 5 ? care->refusals + 1 : 5;
        care->refused_node = node;
        care->refused_until = instant_add(c->now, span_s(care->refusals));
        cluster_log(
                c, EVENT_SPLIT_BRAIN, CODE_ADDRESS_CONFLICT, c->settings->group[g].name,
                "duplicate IP address: another host uses the group's address, so %s does not start the group; remove the address from that host; retrying in %u s",
                cluster_node_name(c, node), care->refusals);
}

/* Records any failure that the owner reports for its current epoch. */
static void check_owner_for_failure(struct cluster *c, uint8_t g, const struct assignment *a)
{
        struct group_report h = cluster_group_report(c, a->owner, g);
        bool blamed = a->failed & 1ULL << a->owner;

        if (h.state == OWNERSHIP_STARTED && epoch_equal(h.epoch, a->epoch))
                c->tracking[g].refusals = 0;
        if (h.state == OWNERSHIP_FAILED && epoch_equal(h.epoch, a->epoch) && !blamed)
                failure_policy_apply(c, g, a->owner);
        if (!blamed && failure_policy_fences_failed_stop(c, g, a->owner))
                leader_record_failure(c, g, a->owner, "failed to stop on");
        if (!group_report_is_released(&h, a->epoch) || !epoch_equal(h.sealed, a->epoch))
                return;
        if (replication_node_report(c, a->owner, g).primary_exited)
                replication_record_primary_exit(c, g, a);
        else if (h.refused && !instant_before(c->now, c->tracking[g].refused_until))
                back_off_after_conflict(c, g, a->owner);
        else if (h.start_failed && !blamed)
                leader_record_failure(c, g, a->owner, "failed to start on");
}

/* Cancels a switchover if the group is to go to the source (`to`), and the source still runs it (rule 16).
 * Returns whether the switchover was canceled. */
static bool cancel_switchover(struct cluster *c, uint8_t g, uint8_t to)
{
        struct assignment *a = edit_group(c, g);

        if (a->from == NODE_NONE || a->from != to || !peer_holds_epoch(c, to, g, a->from_epoch))
                return false;
        const char *target = a->owner == NODE_NONE ? "the target node" : cluster_node_name(c, a->owner);
        a->owner = to;
        a->owner_boot = cluster_node_boot_count(c, to);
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
                if (is_replicated(c, o) && eligibility_of_node(c, o, a->owner) == ELIGIBILITY_NOT_READY)
                        return true;
        }
        return false;
}

/* Returns whether the frozen owner has stopped the group during a handback, and the successor runs it. */
static bool handback_has_failed(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        return freeze_is_handback(a) && peer_has_released(c, a->owner, g, a->owner_boot, a->epoch) &&
               peer_holds_epoch(c, a->from, g, a->from_epoch);
}

static void fail_over_group(struct cluster *c, uint8_t g, uint8_t to, enum placement_reason why)
{
        struct assignment *a = edit_group(c, g);
        struct epoch former = a->from == NODE_NONE ? a->epoch : (struct epoch){0};

        add_unconfirmed_stop(c, a, a->owner, a->owner_boot, a->epoch);
        clear_move_target(c, g, a->owner);
        cluster_log(c, EVENT_GROUP_MOVED, CODE_FAILOVER, c->settings->group[g].name,
                    "%s is unreachable and its permission to run groups has expired; starting failover",
                    cluster_node_name(c, a->owner));
        if (!cancel_switchover(c, g, to))
                assign_group(c, g, to, why);
        freeze_record_successor(c, g, a, former);
}

void leader_begin_switchover(struct cluster *c, uint8_t g, uint8_t to, enum placement_reason why)
{
        const struct assignment *now = group_assignment(c, g);

        if (!peer_has_released(c, now->owner, g, now->owner_boot, now->epoch)) {
                if (now->from != NODE_NONE)
                        return; /* rule 16: one switchover at a time */
                struct assignment *a = edit_group(c, g);
                a->from = a->owner;
                a->from_epoch = a->epoch;
        } else if (cancel_switchover(c, g, to)) {
                return;
        }
        assign_group(c, g, to, why);
}

/* Frees an entry if the document is full, and returns whether one is free. Groups that were removed from the
 * configuration keep their entry, with their last epoch, until the space is needed. */
static bool ensure_free_entry(struct cluster *c)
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

/* The group is not placed if it has just been returned to its owner from before a network partition, is being
 * migrated, or is suspended. Nor is it placed while it runs everywhere or is changing back to a single owner.
 * A group that is to run everywhere is still placed until no owner and no debt is left. */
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
        if (everywhere && everywhere_may_begin(a)) {
                everywhere_update_as_leader(c, g);
                return false;
        }
        if (a->unconfirmed_count && arbiter_active_type(c) == CLUSTER_ARBITER_WEAK &&
            resolve_split_brain(c, g, a))
                return false;
        if (!suspended && freeze_hand_back(c, g, a))
                return false;
        leader_expire_failures(c, g, a);
        update_switchover_source(c, g, a);
        if (migration_update_as_leader(c, g, a) || suspended)
                return false;
        if (a->owner != NODE_NONE && peer_is_online(c, a->owner))
                check_owner_for_failure(c, g, a);
        if (handback_has_failed(c, g, a))
                (void)cancel_switchover(c, g, a->from);
        if (is_switchover_declined(c, g, a)) {
                clear_move_target(c, g, a->owner);
                (void)cancel_switchover(c, g, a->from);
        }
        return true;
}

/* --- Placement --- */

static bool has_unconfirmed_stop(const struct assignment *a, uint8_t node)
{
        for (uint8_t i = 0; i < a->unconfirmed_count; i++)
                if (a->unconfirmed[i].node == node)
                        return true;
        return false;
}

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
 * 34). If a shared network switch has just come back, the owner and the preferred nodes are about to regain
 * their carrier too, and the group should go to one of them. */
static bool should_await_ready_nodes(struct cluster *c, const struct placement_query *q,
                                     const struct placement *p)
{
        const struct cluster_group *lead = &c->settings->group[p->main_group];
        instant *since = &c->tracking[p->main_group].ready_since;
        uint8_t seat = group_assignment(c, p->main_group)->owner;

        if (p->reason == PLACEMENT_WAITS)
                *since = INSTANT_NEVER;
        else if (p->to == seat)
                *since = INSTANT_LONG_AGO;
        if (p->to == seat || p->to == NODE_NONE || since->us == INSTANT_LONG_AGO.us)
                return false;
        *since = instant_min(*since, c->now);
        if (instant_reached(c->now, instant_add(*since, span_min(c->timing.dead, READY_GRACE_PERIOD))))
                return false;
        for (uint8_t i = 0; i < lead->node_count && lead->node[i] != p->to; i++)
                if (eligibility_is_not_ready(placement_unit_eligibility(q, p->unit, lead->node[i])))
                        return true;
        return seat != NODE_NONE && eligibility_is_not_ready(placement_unit_eligibility(q, p->unit, seat));
}

/* Returns whether the group must leave its node even if it cannot move to its target yet: it cannot stay, or
 * another group is waiting for it to leave. This keeps two groups from waiting for each other. */
static bool must_leave_node(enum placement_reason why)
{
        return why != PLACEMENT_MANUAL_MOVE && why != PLACEMENT_FAILBACK;
}

static bool is_unit_on_node(const struct cluster *c, uint64_t unit, uint8_t node)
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

/* Returns whether an owner is starting a group of the unit by requests to a cloud provider. A failback must not
 * interrupt that start, because the owner's request could complete after that of the next owner. */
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

/* Returns whether the unit may move to its target now. The groups that it must not share the node with, or
 * whose capacity it needs, must have left first. A unit that does not have to leave its node waits until all
 * of its groups can move. */
static bool may_move_now(const struct cluster *c, const struct placement_query *q, uint64_t unit,
                         const struct placement *p)
{
        if (p->reason == PLACEMENT_FAILBACK && has_cloud_start_in_progress(c, unit))
                return false;
        return placement_unit_fits(q, unit, leader_groups_on_node(c, p->to) & ~unit, p->to, NULL) &&
               (must_leave_node(p->reason) || !has_pending_switchover(c, unit, p->to));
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
        if (p->reason == PLACEMENT_WAITS && (idle || released))
                /* No node is ready. Leave the group without an owner, so that the first ready node gets
                 * it. */
                to = NODE_NONE;
        if (idle) {
                /* A node that is still freezing the group may be about to get its epoch back. */
                if (to == NODE_NONE || cluster_group_report(c, to, g).freeze == FREEZE_PENDING ||
                    should_await_preferred_node(c, q, p))
                        return;
                /* If no node was ready, the source of a failed switchover may still be running the group. */
                bool waited = c->tracking[p->main_group].ready_since.us != INSTANT_LONG_AGO.us;
                if (!waited || !freeze_is_supported(c) || !cancel_switchover(c, g, to))
                        assign_group(c, g, to, p->reason);
        } else if (!peer_is_online(c, a->owner) && !released) {
                if (p->reason != PLACEMENT_MANUAL_MOVE && failover_is_delayed(c, g, a->owner))
                        return;
                if (instant_reached(c->now, leader_node_lease_expiry(c, a->owner)) &&
                    can_add_unconfirmed_stop(a, a->owner))
                        fail_over_group(c, g, to, p->reason);
        } else if (to != a->owner) {
                leader_begin_switchover(c, g, to, p->reason);
        } else if (released && !replication_is_restart_delayed(c, g, a)) {
                /* The owner has released the group, for example after its lease expired or after a reboot.
                 * Issue a new epoch. */
                assign_group(c, g, to, p->reason);
        }
}

void leader_assign_lock(struct cluster *c, uint8_t g, uint8_t to, enum placement_reason why)
{
        struct placement p = {.to = to, .reason = why, .main_group = g, .unit = 1ULL << g};

        /* Only a group without a node list can be placed without a placement query. */
        assert(c->settings->group[g].node_count == 0);
        place_group(c, NULL, g, &p, true);
}

static bool is_frozen_on(const struct cluster *c, uint64_t unit, uint8_t node)
{
        for (; unit; unit &= unit - 1) {
                struct group_report h = cluster_group_report(c, node, (uint8_t)__builtin_ctzll(unit));
                if (freeze_is_reported(&h))
                        return true;
        }
        return false;
}

/* Places the groups of a unit, which either all move or all wait. */
static void place_unit(struct cluster *c, const struct placement_query *q, uint64_t unit,
                       const struct placement *p)
{
        bool now = p->to != NODE_NONE && !is_unit_on_node(c, unit, p->to) && may_move_now(c, q, unit, p);

        if (should_await_ready_nodes(c, q, p))
                return;
        if (failure_policy_forbids_move(c, unit, p->reason))
                return;
        /* A move would end the epoch of a frozen group that may be about to be handed back (rule 42). */
        if (p->to != NODE_NONE && is_frozen_on(c, unit, p->to) &&
            (p->reason == PLACEMENT_FAILBACK || freeze_awaits_successor(c, p->main_group, p->to)))
                return;
        for (; unit; unit &= unit - 1)
                place_group(c, q, (uint8_t)__builtin_ctzll(unit), p, now);
}

const struct assignment *leader_find_or_add_group(struct cluster *c, uint8_t g)
{
        const struct assignment *a = group_assignment(c, g);

        if (a)
                return a;
        if (c->settings->group[g].initial == CLUSTER_INITIAL_MAINTENANCE &&
            !leader_require_feature_level(c, FEATURE_MAINTENANCE))
                return NULL; /* An older release would start the group. */
        if (detach_blocking_node(c, g) != NODE_NONE)
                return NULL;
        if (ensure_free_entry(c))
                return edit_group(c, g);
        cluster_log(
                c, EVENT_GROUP_BLOCKED, CODE_STATE_FULL, c->settings->group[g].name,
                "cannot be started, because the maximum number of groups is reached. Groups that were removed from the configuration still count while an offline node might be running them; start the offline nodes, or run 'haven confirm-off NODE' for each node that is off");
        return NULL;
}

static void update_assignments(struct cluster *c)
{
        struct placement_query q;
        struct placement placement[CLUSTER_GROUPS_MAX];
        uint64_t tended = 0;

        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct assignment *a = is_lock(c, g) ? NULL : leader_find_or_add_group(c, g);
                if (a && leader_reconcile_group(c, g, a) && detach_blocking_node(c, g) == NODE_NONE)
                        tended |= 1ULL << g;
        }
        placement_build_query(c, &q);
        placement_compute(&q, placement);
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                uint64_t unit = placement[g].unit;
                if (__builtin_ctzll(unit) == g && !(unit & ~tended) && !maintenance_is_suspended(c, g))
                        place_unit(c, &q, unit, &placement[g]);
        }
}

static bool may_create_version(const struct cluster *c)
{
        return cluster_is_leader_with_lease(c) &&
               version_equal(c->committed.version, c->state.document.version);
}

/* Returns groups to their owners from before a partition (rule 25) while the newest version is still
 * uncommitted. This cannot wait for the commit. The leader withholds the version from a node that it would
 * wrongly cause to stop a group (consensus/send.c), so the uncorrected version might never be committed. */
static void resolve_split_before_commit(struct cluster *c)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct assignment *a = group_assignment(c, g);
                if (a && a->unconfirmed_count)
                        (void)resolve_split_brain(c, g, a);
        }
}

void leader_make_decisions(struct cluster *c)
{
        if (!cluster_is_leader_with_lease(c))
                return;
        if (!may_create_version(c) && !c->edited) {
                if (arbiter_active_type(c) == CLUSTER_ARBITER_WEAK)
                        resolve_split_before_commit(c);
                return;
        }
        leader_update_members(c);
        detach_update_as_leader(c);
        fencing_suspect_after_commit(c);
        fencing_update(c);
        replication_update_as_leader(c);
        /* After an election with a weak arbiter's vote, place nothing until earlier leases have expired. A
         * silent node may have been a leader too, and may have taken over even the groups that are assigned
         * to this node. */
        if (c->weakly_elected && instant_before(c->now, c->failover_after))
                return;
        bool listens = instant_before(c->now, c->listen_until) && arbiter_may_be_split(c); /* rule 47 */
        if (!c->state.document.maintenance && !listens)
                update_assignments(c);
        locks_update_as_leader(
                c); /* Locks are also granted during maintenance, because programs keep running. */
        if (!c->edited)
                failure_policy_resign_if_needed(c);
}
