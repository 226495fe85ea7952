/* The leader's decisions about frozen groups (freeze.h; docs/internals/rules.md, rule 42).
 *
 * A failover does not wait for an owner that has frozen the group. If that owner returns while its successor
 * is still starting the group, the leader hands the group back. A handback is recorded like a switchover from
 * the successor, except that the owner keeps its earlier epoch. */
#include "cluster/freeze/freeze.h"

/* Maximum number of handbacks, in which a failover is canceled and the group returns to the node where it is
 * frozen. Each handback aborts the start on the new owner. Without this limit, a flapping node could prevent
 * the failover indefinitely. The count starts over after HANDBACK_WINDOW without a handback. */
#define HANDBACKS_MAX   3
#define HANDBACK_WINDOW span_s(60)

/* Returns whether the node's last report was sent after the node had saved the leader's latest committed
 * version of the replicated state. */
static bool report_is_current(const struct cluster *c, uint8_t node)
{
        return is_self(c, node) ||
               (peer_is_online(c, node) && version_equal(c->peer[node].status.newest, c->committed.version));
}

void freeze_record_successor(struct cluster *c, uint8_t g, const struct assignment *a, struct epoch former)
{
        c->tracking[g].handback.former = former;
        c->tracking[g].handback.successor = a->epoch;
}

bool freeze_source_is_frozen(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        /* The report must date from after the source learned of the move. The source may have resumed the
         * group after an earlier report. */
        return freeze_allows_handback(c, g) && report_is_current(c, a->from) &&
               peer_holds_epoch(c, a->from, g, a->from_epoch) &&
               cluster_group_report(c, a->from, g).freeze == FREEZE_DONE;
}

bool freeze_former_owner_stays_frozen(const struct cluster *c, uint8_t g,
                                      const struct unconfirmed_stop *former)
{
        /* A node resumes a group only if its newest version assigns the group to it (rule 41). */
        bool knows = is_self(c, former->node) ||
                     (peer_is_online(c, former->node) &&
                      version_equal(c->peer[former->node].status.newest, c->state.document.version));

        return knows && freeze_allows_handback(c, g) && peer_holds_epoch(c, former->node, g, former->epoch) &&
               cluster_group_report(c, former->node, g).freeze == FREEZE_DONE;
}

bool freeze_handback_is_unconfirmed(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        if (!freeze_is_handback(a))
                return false;
        struct group_report owner = cluster_group_report(c, a->owner, g),
                            successor = cluster_group_report(c, a->from, g);
        if (successor.freeze == FREEZE_SUCCESSOR_YIELDED && epoch_equal(successor.sealed, a->from_epoch))
                return false;
        /* The leader's `freeze-timeout` proves nothing, because the owner may have another configuration.
         * Only with a weak arbiter does a group also return without having been frozen (rule 25). */
        bool may_be_frozen =
                c->settings->group[g].freeze_timeout.us || arbiter_active_type(c) != CLUSTER_ARBITER_WEAK;
        return freeze_is_reported(&owner) || (may_be_frozen && !report_is_current(c, a->owner));
}

struct handback_state freeze_inherited_handback(const struct cluster *c, uint8_t g)
{
        const struct assignment *a = group_assignment(c, g);
        struct handback_state h = c->tracking[g].handback;

        /* Discard the record if the group has no owner now. Under another leader, a node may have run the
         * group in the recorded epoch and then stopped it. */
        return a && a->owner != NODE_NONE && epoch_equal(a->epoch, h.successor) ? h
                                                                                : (struct handback_state){0};
}

/* Returns whether the reports prove that, since this node froze the group, no node has held it under any
 * epoch but the present one. A node that had held and released the group in that time would have raised
 * `sealed` in its report. Only a restart of the node could hide that, so restarts are checked too. */
static bool reports_rule_out_interim_owner(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        instant frozen = c->ownership[g].freezing.since;

        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                const struct peer_group_status *is = &c->facts[g][i];
                if (is_self(c, i) || c->settings->vacant & 1ULL << i)
                        continue;
                if (!report_is_current(c, i) || !instant_before(c->peer[i].first_heard, frozen) ||
                    !is->configured || !instant_before(is->sealed_at, frozen) ||
                    (is->report.state != OWNERSHIP_NONE && !epoch_equal(is->report.epoch, a->epoch)))
                        return false;
        }
        return a->owner != NODE_NONE;
}

/* Finds the former owner that immediately precedes the present assignment. Returns false if there is none, or
 * if this leader cannot tell. */
static bool find_directly_preceding_owner(const struct cluster *c, uint8_t g, const struct assignment *a,
                                          struct unconfirmed_stop *ret_former)
{
        const struct handback_state *h = &c->tracking[g].handback;

        if (a->from != NODE_NONE) {
                *ret_former = (struct unconfirmed_stop){.node = a->from, .epoch = a->from_epoch};
                return epoch_compare(a->from_epoch, a->epoch) <= 0;
        }
        for (uint8_t i = 0; i < a->unconfirmed_count; i++) {
                *ret_former = a->unconfirmed[i];
                if (epoch_equal(h->former, ret_former->epoch) && epoch_equal(h->successor, a->epoch))
                        return true;
                if (is_self(c, ret_former->node) && reports_rule_out_interim_owner(c, g, a))
                        return true;
        }
        return false;
}

bool freeze_owner_has_yielded(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        struct group_report h = cluster_group_report(c, a->owner, g);

        return h.freeze == FREEZE_SUCCESSOR_YIELDED && epoch_equal(h.sealed, a->epoch);
}

/* Returns whether the present owner, if there is one, has not finished its start. */
static bool can_cancel_new_owner_start(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        if (a->owner == NODE_NONE)
                return true;
        if (report_is_current(c, a->owner) && freeze_owner_has_yielded(c, g, a))
                return true;
        struct group_report h = cluster_group_report(c, a->owner, g);
        if (park_is_reported(&h))
                return false; /* A parked group resumes as quickly as a frozen one. */
        return report_is_current(c, a->owner) && h.state <= OWNERSHIP_STARTING && !freeze_is_reported(&h) &&
               epoch_compare(h.sealed, a->epoch) < 0;
}

bool freeze_awaits_new_owner_report(const struct cluster *c, uint8_t g, uint8_t frozen)
{
        uint8_t successor = group_assignment(c, g)->owner;

        return successor != NODE_NONE && successor != frozen && peer_is_online(c, successor) &&
               !report_is_current(c, successor);
}

/* Returns whether placement would leave the group on the node. */
static bool group_may_stay_on_node(const struct cluster *c, uint8_t g, const struct assignment *a,
                                   uint8_t node)
{
        struct placement_query q;
        uint64_t unit = freeze_colocation_mask(c, g);

        placement_build_query(c, &q);
        enum eligibility place = placement_eligibility_for_groups(&q, unit, node);
        /* If the successor has lost its network too, a shared switch has probably failed. */
        enum eligibility successor = a->owner == NODE_NONE
                                             ? ELIGIBILITY_OFFLINE
                                             : placement_eligibility_for_groups(&q, unit, a->owner);
        bool both_wait = eligibility_lacks_prerequisite(place) &&
                         (successor == ELIGIBILITY_NOT_READY || successor == place);

        if ((place != ELIGIBILITY_OK && !both_wait) ||
            (a->move_target != NODE_NONE && a->move_target != node) ||
            placement_stopped_groups(c->settings, &c->state.document) & unit)
                return false;
        return placement_groups_fit_on_node(&q, unit, leader_groups_on_node(c, node) & ~unit, node, nullptr);
}

/* Counts one handback. Returns false if the limit has been reached. */
static bool count_handback(struct handback_state *h, instant now)
{
        if (instant_reached(now, instant_add(h->last, HANDBACK_WINDOW)))
                h->count = 0;
        if (h->count == HANDBACKS_MAX)
                return false;
        h->count++;
        h->last = now;
        return true;
}

/* Returns whether a group that `g` names in `restart-with` has failed over too, and has not returned to its
 * former node. The frozen group `g` would then have to restart anyway, so canceling its failover would gain
 * nothing. */
static bool restart_dependency_has_moved(const struct cluster *c, uint8_t g, const struct assignment *a)
{
        for (uint64_t left = c->settings->group[g].restart_with & ~freeze_colocation_mask(c, g); left;
             left &= left - 1) {
                uint8_t provider = (uint8_t)__builtin_ctzll(left);
                const struct assignment *p = group_assignment(c, provider);
                if (!c->settings->group[provider].everywhere &&
                    (!p || epoch_compare(p->epoch, a->epoch) >= 0))
                        return true;
        }
        return false;
}

/* Returns whether the node can resume `g` and all groups that are colocated with it, and none of them is in a
 * switchover. */
static bool can_resume_colocated_groups(const struct cluster *c, uint8_t g, uint8_t node)
{
        for (uint64_t unit = freeze_colocation_mask(c, g); unit; unit &= unit - 1) {
                uint8_t member = (uint8_t)__builtin_ctzll(unit);
                const struct assignment *a = group_assignment(c, member);
                if (!a || a->owner == NODE_NONE || a->owner == node || a->from != NODE_NONE ||
                    maintenance_is_suspended(c, member) ||
                    cluster_group_report(c, node, member).freeze != FREEZE_DONE)
                        return false;
        }
        return true;
}

/* Assigns the group again to the former owner on which it is frozen, under the epoch in which it ran there
 * (rule 42). */
static void reassign_to_frozen_owner(struct cluster *c, uint8_t g, const struct assignment *a,
                                     struct unconfirmed_stop former)
{
        struct assignment *edit = document_find_group(document_edit(c), a->group);
        for (uint8_t i = edit->unconfirmed_count; i-- > 0;)
                if (edit->unconfirmed[i].node == former.node &&
                    epoch_equal(edit->unconfirmed[i].epoch, former.epoch))
                        edit->unconfirmed[i] = edit->unconfirmed[--edit->unconfirmed_count];
        edit->from = edit->owner;
        edit->from_epoch = edit->epoch;
        edit->owner = former.node;
        edit->owner_boot = cluster_node_boot_count(c, former.node);
        edit->epoch = former.epoch;
        freeze_record_successor(c, g, edit, (struct epoch){0});
}

/* Returns whether the group's data is unchanged since the former owner froze the group. This is the case if
 * the group has had no other owner, and no operator has chosen another copy of the data. */
static bool is_data_unchanged(const struct assignment *a)
{
        return a->owner == NODE_NONE && a->from == NODE_NONE && a->initial_data == INITIAL_DATA_MARKED;
}

bool freeze_try_return_to_old_owner(struct cluster *c, uint8_t g, const struct assignment *a)
{
        struct unconfirmed_stop former;
        bool together = freeze_colocation_mask(c, g) != 1ULL << g && a->owner != NODE_NONE;

        if (!c->settings->group[g].freeze_timeout.us || !find_directly_preceding_owner(c, g, a, &former) ||
            former.node == a->owner || !peer_holds_epoch(c, former.node, g, former.epoch) ||
            cluster_group_report(c, former.node, g).freeze != FREEZE_DONE)
                return false;
        if (!is_data_unchanged(a) && (!freeze_allows_handback(c, g) || restart_dependency_has_moved(c, g, a)))
                return false;
        if (!can_cancel_new_owner_start(c, g, a) || !group_may_stay_on_node(c, g, a, former.node) ||
            (together && !can_resume_colocated_groups(c, g, former.node)))
                return false;
        if (a->owner != NODE_NONE && !count_handback(&c->tracking[g].handback, c->now))
                return false;
        for (uint64_t unit = together ? freeze_colocation_mask(c, g) : 0; unit; unit &= unit - 1)
                leader_begin_switchover(c, (uint8_t)__builtin_ctzll(unit), former.node,
                                        PLACEMENT_RESUME_FROZEN);
        if (!together)
                reassign_to_frozen_owner(c, g, a, former);
        cluster_log(
                c, EVENT_GROUP_MOVED, CODE_FAILOVER_CANCELED, c->settings->group[g].name,
                "the failover is canceled, because %s can resume the frozen group sooner than another node can start it",
                cluster_node_name(c, former.node));
        return true;
}
