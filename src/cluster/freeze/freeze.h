/* Freezing lets a group survive a short disturbance without a restart (docs/internals/rules.md, rules 40 to
 * 42). A node that loses its lease or its network removes the group's virtual IPs and freezes the group's
 * processes. The node resumes the group under the same epoch if no other node has served the group in the
 * meantime.
 *
 * A frozen group is in the state OWNERSHIP_STARTING, so code that does not know about freezing treats the
 * group as held but not running. These functions are for use in src/cluster only. */
#pragma once

#include "cluster/cluster_internal.h"
#include "cluster/freeze/park.h"

/* Returns whether the report is about a group that is frozen or is being frozen. A parked group, which the
 * node has released but keeps frozen, does not count. */
static inline bool freeze_is_reported(const struct group_report *report)
{
        return report->state >= OWNERSHIP_STARTING &&
               (report->freeze == FREEZE_PENDING || report->freeze == FREEZE_DONE);
}

/* Returns whether the assignment cancels a failover: the group is going back from the node that was taking it
 * over (`from`) to its former owner, under that owner's earlier epoch. */
static inline bool freeze_is_handback(const struct assignment *a)
{
        return a->from != NODE_NONE && a->owner != NODE_NONE && epoch_compare(a->epoch, a->from_epoch) < 0;
}

/* Returns a bit mask of group `g` and of the groups that must run on the same node as `g`. */
static inline uint64_t freeze_colocation_mask(const struct cluster *c, uint8_t g)
{
        return c->settings->group[g].with | 1ULL << g;
}

/* Returns whether the group can go back to the node on which it is frozen after another node has begun to
 * start it. That is impossible with replicated data or files, because the start promotes the other node's
 * copy. Colocated groups go back under new epochs, so all of them must be able to resume under a new epoch
 * (rule 44). */
static inline bool freeze_allows_handback(const struct cluster *c, uint8_t g)
{
        const struct cluster_group *group = &c->settings->group[g];

        if (freeze_colocation_mask(c, g) != 1ULL << g)
                return park_is_possible(c, g);
        return group->freeze_timeout.us && !group->replicated && !group->mirrors;
}

/* --- freeze.c: the groups of this node --- */

/* Freezes the group if possible. Returns false if the caller must stop the group instead. `why` is for the
 * event log. */
bool freeze_begin(struct cluster *c, uint8_t g, const char *why);
/* Like freeze_begin(), for a group that is moving away from this node. The group is frozen only if the move
 * is due to a loss of this node's network. */
bool freeze_begin_for_move(struct cluster *c, uint8_t g);
/* Decides what happens next to a group that is frozen on this node: it is resumed, stopped, parked (released
 * but kept frozen), or left as it is. `a` may be NULL. */
void freeze_update_group(struct cluster *c, uint8_t g, const struct assignment *a);
/* Returns why a group that is frozen on this node must be stopped, regardless of which node it is assigned
 * to. Returns NULL if the group may stay frozen. */
const char *freeze_forced_stop_reason(struct cluster *c, uint8_t g);
/* Returns whether this node may report a departing group as released as soon as its virtual IPs are removed,
 * before its services have stopped. This applies if the group is frozen on the target node, which only has to
 * resume it (rule 45). */
bool freeze_may_release_before_stop(const struct cluster *c, uint8_t g, const struct assignment *a);
/* Updates the group's `struct group_freeze_state`. Called in every step, before the group is started. `a` may
 * be NULL. */
void freeze_track_group(struct cluster *c, uint8_t g, const struct assignment *a);
/* Returns the value for `freeze` in this node's report on the group. */
enum freeze_phase freeze_reported_phase(const struct cluster *c, uint8_t g);
/* Returns whether this node keeps the group although the leader is returning it to the former owner, where it
 * is frozen. This node does so if it has already begun to serve the group. */
bool freeze_refuses_handback(const struct cluster *c, uint8_t g, const struct assignment *a);
/* Returns whether exactly one former owner has not confirmed its stop of the group, and that node is online
 * and reports the group as frozen. */
bool freeze_only_old_owner_is_frozen(const struct cluster *c, uint8_t g, const struct assignment *a);
/* Handles CLUSTER_EV_FROZEN. */
void freeze_handle_event(struct cluster *c, uint8_t g, const struct cluster_event *event);

/* --- handback.c: the leader's decisions --- */

/* Records that the present epoch of `a` directly follows the epoch `former`: no node can have started the
 * group in between. The leader needs this knowledge to return the group to the node that froze it under
 * `former`. */
void freeze_record_successor(struct cluster *c, uint8_t g, const struct assignment *a, struct epoch former);
/* Returns the group's handback state for a newly elected leader. What this node recorded in an earlier term
 * is kept only if the group's assignment has not changed since. */
struct handback_state freeze_inherited_handback(const struct cluster *c, uint8_t g);
/* Returns whether the owner reports that it has ended its epoch without serving the group. `a` must have an
 * owner. */
bool freeze_owner_has_yielded(const struct cluster *c, uint8_t g, const struct assignment *a);
/* Returns whether the source of a move has frozen the group and cannot resume it, so the target may start. */
bool freeze_source_is_frozen(const struct cluster *c, uint8_t g, const struct assignment *a);
/* Returns whether a former owner has the group frozen, and knows from this leader's newest version that it
 * must not resume the group. */
bool freeze_former_owner_stays_frozen(const struct cluster *c, uint8_t g,
                                      const struct unconfirmed_stop *former);
/* Returns whether the leader cannot decide yet whether to return the group to the node `frozen`, where it is
 * frozen. This is the case if the new owner is online but has not reported since the latest change of the
 * replicated state. */
bool freeze_awaits_new_owner_report(const struct cluster *c, uint8_t g, uint8_t frozen);
/* Returns whether the group is going back to the node on which it is frozen, but the node that was taking
 * over (a->from) has not confirmed that it never served the group. The leader must then keep a->from set,
 * which prevents the frozen group from resuming. */
bool freeze_handback_is_unconfirmed(const struct cluster *c, uint8_t g, const struct assignment *a);
/* Cancels a failover, and returns the group to the former owner on which it is frozen, if the new owner has
 * not served it yet (rule 42). Returns whether the group was returned. */
bool freeze_try_return_to_old_owner(struct cluster *c, uint8_t g, const struct assignment *a);

/* --- placement/leader_decisions.c: waiting for an unreachable owner --- */

/* Notices that this node has lost or regained its lease. Called before and after each event. */
void failover_delay_track_lease(struct cluster *c);
/* Returns when the setting `failover-delay` allows the failover from the unreachable `owner`. */
instant failover_delay_end(const struct cluster *c, uint8_t g, uint8_t owner);
