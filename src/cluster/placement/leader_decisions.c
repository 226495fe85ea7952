/* The leader's decisions about groups (rules 11-17). Each pass compares the assignments in the replicated
 * state with the reports of the nodes and with the result of placement, and creates a new version if
 * something must change. Only one version is in flight at a time: nothing else is decided until a quorum has
 * stored it. The exception is heal_before_commit(). */
#include "cluster/cluster_internal.h"
#include "cluster/groups/detach_guard.h"
#include "cluster/freeze/freeze.h"
#include "cluster/groups/maintenance.h"
#include "cluster/groups/migration.h"
#include "cluster/groups/policies.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define ABLE_TOGETHER span_ms(500)

struct document *document_edit(struct cluster *c)
{
        struct document *d = &c->state.document;

        if (!c->edited) {
                d->version.n++;
                c->edited = c->changed = true;
                save(c);
        }
        return d;
}

/* Returns the epoch for the version that is being created. Epochs must never repeat. After a network
 * partition, two leaders may share a term, so the number includes the author's index. */
struct epoch next_epoch(struct cluster *c)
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
static bool can_owe(const struct assignment *a, uint8_t node)
{
        for (uint8_t i = 0; i < a->debt_count; i++)
                if (a->debt[i].node == node)
                        return true;
        return a->debt_count < DOCUMENT_DEBTS_MAX;
}

static void add_debt(struct cluster *c, struct assignment *a, uint8_t node, uint64_t boot, struct epoch epoch)
{
        if (a->debt_count == DOCUMENT_DEBTS_MAX) {
                /* Dropping the oldest debt could lead to a second owner. Replace only debts of the same node,
                 * and keep all others. */
                for (uint8_t i = 0; i < a->debt_count; i++)
                        if (a->debt[i].node == node)
                                a->debt[i] = (struct debt){.node = node, .boot = boot, .epoch = epoch};
                return;
        }
        a->debt[a->debt_count++] = (struct debt){.node = node, .boot = boot, .epoch = epoch};
        note(c, NOTE_TRACE, CODE_NONE, node_name(c, node),
             "has not confirmed that it stopped a group that was assigned to it");
}

/* Returns a phrase for the log that says why the group's preferred node is not eligible. Returns "" if that
 * node is eligible, or if `node` is that node or NODE_NONE. */
static const char *why_not_first(const struct cluster *c, uint8_t g, uint8_t node,
                                 char text[static NOTE_TEXT])
{
        uint8_t first = c->settings->group[g].node[0];
        enum place p = fitness(c, g, first);

        text[0] = '\0';
        if (node != NODE_NONE && node != first && p != PLACE_FIT)
                snprintf(text, NOTE_TEXT, " (%s: %s)", node_name(c, first), place_text(p));
        return text;
}

static void give(struct cluster *c, uint8_t g, uint8_t node, enum placement_reason why)
{
        char first[NOTE_TEXT];
        struct assignment *a = edit_group(c, g);
        struct epoch previous = a->epoch;
        bool is_first_successor =
                a->owner == NODE_NONE && epoch_equal(c->care[g].handback.successor, previous);

        a->owner = node;
        a->owner_boot = node == NODE_NONE ? 0 : boot_of(c, node);
        a->epoch = node == NODE_NONE ? a->epoch : next_epoch(c);
        migration_open(c, g, a, previous);
        freeze_record_successor(c, g, a, is_first_successor ? c->care[g].handback.former : (struct epoch){0});
        note(c, NOTE_GROUP_MOVED, CODE_GROUP_ASSIGNED, c->settings->group[g].name, "%s %s: %s%s",
             node == NODE_NONE ? "not assigned to" : "assigned to",
             node == NODE_NONE ? "any node" : node_name(c, node), placement_reason_text(why),
             why_not_first(c, g, node, first));
}

/* Returns whether the source of a switchover has released the group. If the group was assigned back to the
 * source, the source may restart it without ever reporting the release. Holding the new epoch then proves the
 * release, because the source cannot start that epoch before the old one has stopped (rule 12). */
static bool from_released(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        return peer_released(c, a->from, g, BOOT_ANY, a->from_epoch) ||
               (a->from == a->owner && peer_holds(c, a->owner, g, a->epoch));
}

/* Clears `from` when the source of a switchover has released the group. If the source has failed instead and
 * its lease has expired, or if it has frozen the group, replaces `from` with a debt. */
static void settle_from(struct cluster *c, uint8_t g, const struct assignment *a)
{
        uint8_t from = a->from;

        if (from == NODE_NONE || freeze_handback_is_unproven(c, g, a))
                return;
        bool failed = !peer_present(c, from) && instant_reached(c->now, leases_over(c, from));
        if (from_released(c, g, a)) {
                edit_group(c, g)->from = NODE_NONE;
        } else if ((failed || freeze_source_is_frozen(c, g, a)) && can_owe(a, from)) {
                struct assignment *edit = edit_group(c, g);
                /* The boot under which the source held the group is not recorded, but it cannot be later than
                 * the newest known one. */
                uint64_t boot = boot_of(c, from), known = c->state.document.member[from].boot;
                add_debt(c, edit, from, boot > known ? boot : known, edit->from_epoch);
                if (epoch_compare(edit->from_epoch, edit->epoch) <= 0)
                        freeze_record_successor(c, g, edit, edit->from_epoch);
                edit->from = NODE_NONE;
        }
}

static void pay_debts(struct cluster *c, uint8_t g, const struct assignment *a)
{
        for (uint8_t i = 0; i < a->debt_count; i++) {
                struct debt d = a->debt[i];
                const char *how = peer_released(c, d.node, g, d.boot, d.epoch) ? "has stopped the group"
                                                                               : debt_settled(c, &d);
                if (!how)
                        continue;
                struct assignment *edit = edit_group(c, g);
                edit->debt[i] = edit->debt[--edit->debt_count];
                note(c, NOTE_TRACE, CODE_NONE, c->settings->group[g].name,
                     "%s %s, so haven no longer assumes that the group might be running there",
                     node_name(c, d.node), how);
                i--;
        }
}

/* Rule 25: after a network partition with a weak arbiter, the owner from before the partition keeps the
 * group, and the other node stops it. Returns whether the assignment was changed. */
static bool heal(struct cluster *c, uint8_t g, const struct assignment *a)
{
        for (uint8_t i = 0; i < a->debt_count; i++) {
                struct debt d = a->debt[i];
                if (!peer_holds(c, d.node, g, d.epoch) || boot_of(c, d.node) != d.boot)
                        continue;
                if (hold_on(c, d.node, g).freeze != FREEZE_NONE)
                        continue; /* The group does not run there, so rule 42 applies. */
                if (fitness(c, g, d.node) != PLACE_FIT && fitness(c, g, d.node) != PLACE_MAINTENANCE)
                        /* The former owner runs the group but is not eligible, so the newer owner keeps
                         * it. */
                        continue;
                struct assignment *edit = edit_group(c, g);
                note(c, NOTE_SPLIT, CODE_SPLIT_HEALED, c->settings->group[g].name,
                     "a network partition has ended with the group running on two nodes; %s started the group first and keeps running it, and %s stops the group",
                     node_name(c, d.node),
                     edit->owner == NODE_NONE ? "the other node" : node_name(c, edit->owner));
                edit->debt[i] = edit->debt[--edit->debt_count];
                edit->from = edit->owner == d.node ? NODE_NONE : edit->owner;
                edit->from_epoch = edit->epoch;
                edit->owner = d.node;
                edit->owner_boot = d.boot;
                edit->epoch = d.epoch;
                edit->spread = GROUP_ON_ONE;
                return true;
        }
        return false;
}

/* Cancels an operator's move to `node` for the group and for those that run with it, because the group has
 * failed there or the node has failed. */
static void forget_wish(struct cluster *c, uint8_t g, uint8_t node)
{
        uint64_t unit = c->settings->group[g].with | 1ULL << g;

        for (uint64_t left = unit; left; left &= left - 1) {
                struct assignment *a =
                        document_group(&c->state.document, c->settings->group[__builtin_ctzll(left)].id);
                if (a && a->wanted == node) {
                        document_edit(c);
                        a->wanted = NODE_NONE;
                }
        }
}

/* Records that the group has failed on the node, so that it avoids that node. `what` begins the log
 * message. */
void blame(struct cluster *c, uint8_t g, uint8_t node, const char *what)
{
        struct assignment *a = edit_group(c, g);
        span forgive = c->settings->group[g].forgive_after;

        a->failed |= 1ULL << node;
        forget_wish(c, g, node);
        c->care[g].forgive[node] = forgive.us ? instant_add(c->now, forgive) : INSTANT_NEVER;
        note(c, NOTE_GROUP_FAILED, CODE_MARKED_FAILED, c->settings->group[g].name,
             "%s %s; 'haven events --all %s' shows the cause; the group avoids that node "
             "until you run 'haven clear %s'",
             what, node_name(c, node), c->settings->group[g].name, c->settings->group[g].name);
}

/* Removes the failure records that have expired. */
void forgive(struct cluster *c, uint8_t g, const struct assignment *a)
{
        span after = c->settings->group[g].forgive_after;

        for (uint8_t i = 0; after.us && i < c->settings->node_count; i++) {
                instant *due = &c->care[g].forgive[i];
                if (!(a->failed & 1ULL << i))
                        continue;
                if (due->us == 0)
                        /* An earlier leader recorded the failure, so restart the timer. */
                        *due = instant_add(c->now, after);
                if (!instant_reached(c->now, *due))
                        continue;
                edit_group(c, g)->failed &= ~(1ULL << i);
                if (c->settings->group[g].everywhere)
                        everywhere_renew(c, g);
                note(c, NOTE_TRACE, CODE_NONE, c->settings->group[g].name,
                     "the failure record for %s has expired; the group no longer avoids that node",
                     node_name(c, i));
        }
}

static void refuse_for_a_while(struct cluster *c, uint8_t g, uint8_t node)
{
        struct care *care = &c->care[g];

        care->refusals = care->refusals < 5 ? care->refusals + 1 : 5;
        care->refused_node = node;
        care->refused_until = instant_add(c->now, span_s(care->refusals));
        note(c, NOTE_SPLIT, CODE_ADDRESS_CONFLICT, c->settings->group[g].name,
             "duplicate IP address: another host uses the group's address, so %s does not start the group; remove the address from that host; retrying in %u s",
             node_name(c, node), care->refusals);
}

/* Records any failure that the owner reports for its current epoch. */
static void judge_owner(struct cluster *c, uint8_t g, const struct assignment *a)
{
        struct hold h = hold_on(c, a->owner, g);
        bool blamed = a->failed & 1ULL << a->owner;

        if (h.state == HOLD_STARTED && epoch_equal(h.epoch, a->epoch))
                c->care[g].refusals = 0;
        if (h.state == HOLD_FAILED && epoch_equal(h.epoch, a->epoch) && !blamed)
                on_failure_blame(c, g, a->owner);
        if (!blamed && on_failure_blames_stuck(c, g, a->owner))
                blame(c, g, a->owner, "failed to stop on");
        if (!hold_is_released(&h, a->epoch) || !epoch_equal(h.sealed, a->epoch))
                return;
        if (copy_on(c, a->owner, g).ended)
                copies_ended(c, g, a);
        else if (h.refused && !instant_before(c->now, c->care[g].refused_until))
                refuse_for_a_while(c, g, a->owner);
        else if (h.start_failed && !blamed)
                blame(c, g, a->owner, "failed to start on");
}

/* Cancels a switchover if the group is to go to the source (`to`), and the source still runs it (rule 16).
 * Returns whether the switchover was canceled. */
static bool turn_back(struct cluster *c, uint8_t g, uint8_t to)
{
        struct assignment *a = edit_group(c, g);

        if (a->from == NODE_NONE || a->from != to || !peer_holds(c, to, g, a->from_epoch))
                return false;
        const char *target = a->owner == NODE_NONE ? "the target node" : node_name(c, a->owner);
        a->owner = to;
        a->owner_boot = boot_of(c, to);
        a->epoch = a->from_epoch;
        a->from = NODE_NONE;
        note(c, NOTE_GROUP_MOVED, CODE_MOVE_CANCELED, c->settings->group[g].name,
             "stays on %s, because %s could not take over the group; 'haven events --all' shows why",
             node_name(c, to), target);
        return true;
}

/* Returns whether the target has declined the switchover because its replica has not caught up, and the old
 * owner can keep the group (rule 16). */
static bool is_declined(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        if (a->from == NODE_NONE || a->owner == NODE_NONE || fitness(c, g, a->from) != PLACE_FIT ||
            !peer_released(c, a->owner, g, a->owner_boot, a->epoch))
                return false;
        for (uint64_t unit = c->settings->group[g].with | 1ULL << g; unit; unit &= unit - 1) {
                uint8_t o = (uint8_t)__builtin_ctzll(unit);
                if (has_copies(c, o) && fitness(c, o, a->owner) == PLACE_UNABLE)
                        return true;
        }
        return false;
}

/* Returns whether the frozen owner has stopped the group during a handback, and the successor runs it. */
static bool handback_has_failed(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        return freeze_is_handback(a) && peer_released(c, a->owner, g, a->owner_boot, a->epoch) &&
               peer_holds(c, a->from, g, a->from_epoch);
}

static void take_from_silent(struct cluster *c, uint8_t g, uint8_t to, enum placement_reason why)
{
        struct assignment *a = edit_group(c, g);
        struct epoch former = a->from == NODE_NONE ? a->epoch : (struct epoch){0};

        add_debt(c, a, a->owner, a->owner_boot, a->epoch);
        forget_wish(c, g, a->owner);
        note(c, NOTE_GROUP_MOVED, CODE_FAILOVER, c->settings->group[g].name,
             "%s is unreachable and its permission to run groups has expired; starting failover",
             node_name(c, a->owner));
        if (!turn_back(c, g, to))
                give(c, g, to, why);
        freeze_record_successor(c, g, a, former);
}

void govern_move(struct cluster *c, uint8_t g, uint8_t to, enum placement_reason why)
{
        const struct assignment *now = assigned(c, g);

        if (!peer_released(c, now->owner, g, now->owner_boot, now->epoch)) {
                if (now->from != NODE_NONE)
                        return; /* rule 16: one switchover at a time */
                struct assignment *a = edit_group(c, g);
                a->from = a->owner;
                a->from_epoch = a->epoch;
        } else if (turn_back(c, g, to)) {
                return;
        }
        give(c, g, to, why);
}

/* Frees an entry if the document is full, and returns whether one is free. Groups that were removed from the
 * configuration keep their entry, with their last epoch, until the space is needed. */
static bool make_room(struct cluster *c)
{
        struct document *d = &c->state.document;

        for (uint8_t i = 0; d->group_count == DOCUMENT_GROUPS_MAX && i < d->group_count; i++) {
                const struct assignment *a = &d->group[i];
                if (group_index(c, a->group) >= 0 || a->owner != NODE_NONE || a->from != NODE_NONE ||
                    a->debt_count)
                        continue;
                document_edit(c);
                document_remove_group(d, &d->group[i]);
        }
        return d->group_count < DOCUMENT_GROUPS_MAX;
}

/* The group is not placed if it has just been returned to its owner from before a network partition, is being
 * migrated, or is suspended. Nor is it placed while it runs everywhere or is changing back to a single owner.
 * A group that is to run everywhere is still placed until no owner and no debt is left. */
bool govern_tend(struct cluster *c, uint8_t g, const struct assignment *a)
{
        bool everywhere = c->settings->group[g].everywhere, suspended = is_suspended(c, g);

        pay_debts(c, g, a);
        if (suspended && (everywhere || a->spread != GROUP_ON_ONE))
                return false;
        if (!everywhere && a->spread != GROUP_ON_ONE) {
                everywhere_end(c, g);
                return false;
        }
        if (everywhere && everywhere_may_begin(a)) {
                everywhere_govern(c, g);
                return false;
        }
        if (a->debt_count && arbiter_kind(c) == CLUSTER_ARBITER_WEAK && heal(c, g, a))
                return false;
        if (!suspended && freeze_hand_back(c, g, a))
                return false;
        forgive(c, g, a);
        settle_from(c, g, a);
        if (migration_govern(c, g, a) || suspended)
                return false;
        if (a->owner != NODE_NONE && peer_present(c, a->owner))
                judge_owner(c, g, a);
        if (handback_has_failed(c, g, a))
                (void)turn_back(c, g, a->from);
        if (is_declined(c, g, a)) {
                forget_wish(c, g, a->owner);
                (void)turn_back(c, g, a->from);
        }
        return true;
}

/* --- Placement --- */

static bool owes(const struct assignment *a, uint8_t node)
{
        for (uint8_t i = 0; i < a->debt_count; i++)
                if (a->debt[i].node == node)
                        return true;
        return false;
}

/* Returns the groups that occupy the node: those that it owns, and those that it has yet to release. A node
 * from which a group was taken may still be stopping that group. */
uint64_t govern_groups_on(const struct cluster *c, uint8_t node)
{
        uint64_t groups = 0;

        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct assignment *a = assigned(c, g);
                if (a && (a->owner == node || a->from == node || owes(a, node)))
                        groups |= 1ULL << g;
        }
        return groups;
}

/* Returns whether a dependent of the group is still assigned or running, and must stop first. */
static bool others_come_first(const struct cluster *c, uint8_t g)
{
        for (uint8_t o = 0; o < c->settings->group_count; o++) {
                const struct cluster_group *other = &c->settings->group[o];
                const struct assignment *a = document_group_const(&c->state.document, other->id);
                if (!(other->after & 1ULL << g) || !a)
                        continue;
                if (a->owner != NODE_NONE || a->from != NODE_NONE)
                        return true;
                for (uint8_t i = 0; other->everywhere && i < c->settings->node_count; i++)
                        if (peer_present(c, i) && hold_on(c, i, o).state != HOLD_NONE)
                                return true;
        }
        return false;
}

/* Returns whether to delay the assignment of a group without an owner, because a more preferred node may be
 * starting at the same time as the leader. The wait ends when that node comes online, and at the latest one
 * failure timeout after the election. */
static bool wait_for_preferred(const struct cluster *c, const struct placement_query *q,
                               const struct placement *p)
{
        const struct cluster_group *lead = &c->settings->group[p->lead];

        if (instant_reached(c->now, instant_add(c->elected, c->timing.dead)))
                return false;
        for (uint8_t i = 0; i < lead->node_count && lead->node[i] != p->to; i++)
                if (q->place[p->lead][lead->node[i]] == PLACE_OFFLINE && c->peer[lead->node[i]].heard.us == 0)
                        return true;
        return false;
}

/* Returns whether to delay a move briefly after the first node has become ready for a waiting group (rule
 * 34). If a shared network switch has just come back, the owner and the preferred nodes are about to regain
 * their carrier too, and the group should go to one of them. */
static bool wait_for_able(struct cluster *c, const struct placement_query *q, const struct placement *p)
{
        const struct cluster_group *lead = &c->settings->group[p->lead];
        instant *since = &c->care[p->lead].able_since;
        uint8_t seat = assigned(c, p->lead)->owner;

        if (p->why == PLACEMENT_WAITS)
                *since = INSTANT_NEVER;
        else if (p->to == seat)
                *since = INSTANT_LONG_AGO;
        if (p->to == seat || p->to == NODE_NONE || since->us == INSTANT_LONG_AGO.us)
                return false;
        *since = instant_min(*since, c->now);
        if (instant_reached(c->now, instant_add(*since, span_min(c->timing.dead, ABLE_TOGETHER))))
                return false;
        for (uint8_t i = 0; i < lead->node_count && lead->node[i] != p->to; i++)
                if (place_is_unable(placement_place(q, p->unit, lead->node[i])))
                        return true;
        return seat != NODE_NONE && place_is_unable(placement_place(q, p->unit, seat));
}

/* Returns whether the group must leave its node even if it cannot move to its target yet: it cannot stay, or
 * another group is waiting for it to leave. This keeps two groups from waiting for each other. */
static bool must_leave(enum placement_reason why)
{
        return why != PLACEMENT_WANTED && why != PLACEMENT_FAILBACK;
}

static bool is_on(const struct cluster *c, uint64_t unit, uint8_t node)
{
        for (; unit; unit &= unit - 1)
                if (assigned(c, (uint8_t)__builtin_ctzll(unit))->owner != node)
                        return false;
        return true;
}

/* Returns whether any group in `unit`, a set of groups that run on the same node, must complete another
 * switchover before it can move to `to` (rule 16). */
static bool under_way(const struct cluster *c, uint64_t unit, uint8_t to)
{
        for (; unit; unit &= unit - 1) {
                uint8_t g = (uint8_t)__builtin_ctzll(unit);
                const struct assignment *a = assigned(c, g);
                if (a->from != NODE_NONE && a->owner != NODE_NONE && a->owner != to &&
                    !peer_released(c, a->owner, g, a->owner_boot, a->epoch))
                        return true;
        }
        return false;
}

/* Returns whether an owner is starting a group of the unit by requests to a cloud provider. A failback must not
 * interrupt that start, because the owner's request could complete after that of the next owner. */
static bool starts_remotely(const struct cluster *c, uint64_t unit)
{
        for (; unit; unit &= unit - 1) {
                uint8_t g = (uint8_t)__builtin_ctzll(unit), owner = assigned(c, g)->owner;
                if (c->settings->group[g].remote_start && owner != NODE_NONE && peer_present(c, owner) &&
                    hold_on(c, owner, g).state == HOLD_STARTING)
                        return true;
        }
        return false;
}

/* Returns whether the unit may move to its target now. The groups that it must not share the node with, or
 * whose capacity it needs, must have left first. A unit that does not have to leave its node waits until all
 * of its groups can move. */
static bool may_go(const struct cluster *c, const struct placement_query *q, uint64_t unit,
                   const struct placement *p)
{
        if (p->why == PLACEMENT_FAILBACK && starts_remotely(c, unit))
                return false;
        return placement_room(q, unit, govern_groups_on(c, p->to) & ~unit, p->to, NULL) &&
               (must_leave(p->why) || !under_way(c, unit, p->to));
}

static void place_group(struct cluster *c, const struct placement_query *q, uint8_t g,
                        const struct placement *p, bool now)
{
        const struct assignment *a = assigned(c, g);
        bool idle = a->owner == NODE_NONE;
        bool released = !idle && peer_released(c, a->owner, g, a->owner_boot, a->epoch);
        uint8_t to = p->to;

        if ((p->why == PLACEMENT_DISABLED || p->why == PLACEMENT_HALTED) && others_come_first(c, g))
                return;
        if (to != NODE_NONE && to != a->owner && !now) {
                if (!idle && peer_present(c, a->owner) && !must_leave(p->why))
                        return;
                to = NODE_NONE;
        }
        if (p->why == PLACEMENT_WAITS && (idle || released))
                /* No node is ready. Leave the group without an owner, so that the first ready node gets
                 * it. */
                to = NODE_NONE;
        if (idle) {
                /* A node that is still freezing the group may be about to get its epoch back. */
                if (to == NODE_NONE || hold_on(c, to, g).freeze == FREEZE_PENDING ||
                    wait_for_preferred(c, q, p))
                        return;
                /* If no node was ready, the source of a failed switchover may still be running the group. */
                bool waited = c->care[p->lead].able_since.us != INSTANT_LONG_AGO.us;
                if (!waited || !freeze_is_supported(c) || !turn_back(c, g, to))
                        give(c, g, to, p->why);
        } else if (!peer_present(c, a->owner) && !released) {
                if (p->why != PLACEMENT_WANTED && failover_is_delayed(c, g, a->owner))
                        return;
                if (instant_reached(c->now, leases_over(c, a->owner)) && can_owe(a, a->owner))
                        take_from_silent(c, g, to, p->why);
        } else if (to != a->owner) {
                govern_move(c, g, to, p->why);
        } else if (released && !copies_pause(c, g, a)) {
                /* The owner has released the group, for example after its lease expired or after a reboot.
                 * Issue a new epoch. */
                give(c, g, to, p->why);
        }
}

void govern_place(struct cluster *c, uint8_t g, uint8_t to, enum placement_reason why)
{
        struct placement p = {.to = to, .why = why, .lead = g, .unit = 1ULL << g};

        /* Only a group without a node list can be placed without a placement query. */
        assert(c->settings->group[g].node_count == 0);
        place_group(c, NULL, g, &p, true);
}

static bool is_frozen_on(const struct cluster *c, uint64_t unit, uint8_t node)
{
        for (; unit; unit &= unit - 1) {
                struct hold h = hold_on(c, node, (uint8_t)__builtin_ctzll(unit));
                if (freeze_is_reported(&h))
                        return true;
        }
        return false;
}

/* Places the groups of a unit, which either all move or all wait. */
static void place_unit(struct cluster *c, const struct placement_query *q, uint64_t unit,
                       const struct placement *p)
{
        bool now = p->to != NODE_NONE && !is_on(c, unit, p->to) && may_go(c, q, unit, p);

        if (wait_for_able(c, q, p))
                return;
        if (on_failure_holds(c, unit, p->why))
                return;
        /* A move would end the epoch of a frozen group that may be about to be handed back (rule 42). */
        if (p->to != NODE_NONE && is_frozen_on(c, unit, p->to) &&
            (p->why == PLACEMENT_FAILBACK || freeze_awaits_successor(c, p->lead, p->to)))
                return;
        for (; unit; unit &= unit - 1)
                place_group(c, q, (uint8_t)__builtin_ctzll(unit), p, now);
}

const struct assignment *govern_known(struct cluster *c, uint8_t g)
{
        const struct assignment *a = assigned(c, g);

        if (a)
                return a;
        if (c->settings->group[g].initial == CLUSTER_INITIAL_MAINTENANCE &&
            !govern_require_level(c, FEATURE_MAINTENANCE))
                return NULL; /* An older release would start the group. */
        if (detach_blocking_node(c, g) != NODE_NONE)
                return NULL;
        if (make_room(c))
                return edit_group(c, g);
        note(c, NOTE_GROUP_BLOCKED, CODE_STATE_FULL, c->settings->group[g].name,
             "cannot be started, because the maximum number of groups is reached. Groups that were removed from the configuration still count while an offline node might be running them; start the offline nodes, or run 'haven confirm-off NODE' for each node that is off");
        return NULL;
}

static void govern_groups(struct cluster *c)
{
        struct placement_query q;
        struct placement placement[CLUSTER_GROUPS_MAX];
        uint64_t tended = 0;

        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct assignment *a = is_lock(c, g) ? NULL : govern_known(c, g);
                if (a && govern_tend(c, g, a) && detach_blocking_node(c, g) == NODE_NONE)
                        tended |= 1ULL << g;
        }
        placement_ask(c, &q);
        placement_compute(&q, placement);
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                uint64_t unit = placement[g].unit;
                if (__builtin_ctzll(unit) == g && !(unit & ~tended) && !is_suspended(c, g))
                        place_unit(c, &q, unit, &placement[g]);
        }
}

static bool may_govern(const struct cluster *c)
{
        return leads_with_lease(c) && version_equal(c->committed.version, c->state.document.version);
}

/* Returns groups to their owners from before a partition (rule 25) while the newest version is still
 * uncommitted. This cannot wait for the commit. The leader withholds the version from a node that it would
 * wrongly cause to stop a group (consensus/send.c), so the uncorrected version might never be committed. */
static void heal_before_commit(struct cluster *c)
{
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct assignment *a = assigned(c, g);
                if (a && a->debt_count)
                        (void)heal(c, g, a);
        }
}

void govern(struct cluster *c)
{
        if (!leads_with_lease(c))
                return;
        if (!may_govern(c) && !c->edited) {
                if (arbiter_kind(c) == CLUSTER_ARBITER_WEAK)
                        heal_before_commit(c);
                return;
        }
        govern_members(c);
        detach_govern(c);
        fencing_doubt(c);
        fencing_settle(c);
        copies_govern(c);
        /* After an election with a weak arbiter's vote, place nothing until earlier leases have expired. A
         * silent node may have been a leader too, and may have taken over even the groups that are assigned
         * to this node. */
        if (c->alone_elected && instant_before(c->now, c->take_after))
                return;
        bool listens = instant_before(c->now, c->listen_until) && arbiter_may_be_split(c); /* rule 47 */
        if (!c->state.document.maintenance && !listens)
                govern_groups(c);
        locks_govern(c); /* Locks are also granted during maintenance, because programs keep running. */
        if (!c->edited)
                on_failure_resign(c);
}
