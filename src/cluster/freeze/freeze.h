/* Freezing lets a group survive a short disturbance without a restart (docs/rules.md, rules 40 to 42). A node
 * that loses its lease or its network removes the group's virtual IPs and freezes the group's processes. The
 * node resumes the group under the same epoch if no other node has served the group in the meantime.
 *
 * A frozen group is in the state OWNERSHIP_STARTING, so code that does not know about freezing treats the
 * group as held but not running. These functions are for use in src/cluster only. */
#pragma once

#include "cluster/cluster_internal.h"
#include "cluster/freeze/park.h"

/* Returns whether the report is about a group that is frozen or is being frozen, and is not parked. */
static inline bool freeze_is_reported(const struct group_report *h)
{
        return h->state >= OWNERSHIP_STARTING && (h->freeze == FREEZE_PENDING || h->freeze == FREEZE_DONE);
}

/* Returns whether the group is going back from a successor (`from`) to the owner of an earlier epoch. */
static inline bool freeze_is_handback(const struct assignment *a)
{
        return a->from != NODE_NONE && a->owner != NODE_NONE && epoch_compare(a->epoch, a->from_epoch) < 0;
}

/* Returns the group and the groups that must run on the same node. */
static inline uint64_t freeze_colocated_groups(const struct cluster *c, uint8_t g)
{
        return c->settings->group[g].with | 1ULL << g;
}

/* Returns whether the group can go back to a frozen owner after another node has begun to start it. That is
 * impossible with replicated data or files, because the start promotes the other node's copy. Groups that run
 * together go back under new epochs (rule 44). */
static inline bool freeze_allows_handback(const struct cluster *c, uint8_t g)
{
        const struct cluster_group *group = &c->settings->group[g];

        if (freeze_colocated_groups(c, g) != 1ULL << g)
                return park_is_possible(c, g);
        return group->freeze_timeout.us && !group->replicated && !group->mirrors;
}

/* --- freeze.c: the groups of this node --- */

/* Returns whether all voters run a release that understands frozen groups. */
bool freeze_is_supported(const struct cluster *c);
/* Freezes the group if possible. Returns false if the caller must stop the group instead. `why` is for the
 * event log. */
bool freeze_begin(struct cluster *c, uint8_t g, const char *why);
/* Like freeze_begin(), for the source of a move. The group is frozen only if the move is due to a loss of
 * this node's network. */
bool freeze_begin_for_move(struct cluster *c, uint8_t g);
/* Resumes, parks or stops a frozen group when the time has come. `a` may be NULL. */
void freeze_update_group(struct cluster *c, uint8_t g, const struct assignment *a);
/* Returns why a frozen or parked group must be stopped whatever its assignment is, or NULL. */
const char *freeze_end_reason(struct cluster *c, uint8_t g);
/* Returns whether this node, as the source of a move, reports the release as soon as the addresses are
 * removed, because the target only has to resume the group (rule 45). */
bool freeze_releases_early(const struct cluster *c, uint8_t g, const struct assignment *a);
/* Updates the group's `struct group_freeze_state`. Called in every step, before the group is started. `a` may
 * be NULL. */
void freeze_track_group(struct cluster *c, uint8_t g, const struct assignment *a);
/* Returns the value for `freeze` in this node's report on the group. */
enum freeze_phase freeze_reported_phase(const struct cluster *c, uint8_t g);
/* Returns whether this node keeps the group during a handback, because it has begun to serve. */
bool freeze_refuses_handback(const struct cluster *c, uint8_t g, const struct assignment *a);
/* Returns whether the group's only debt belongs to an online node that reports the group as frozen. */
bool freeze_covers_unconfirmed_stops(const struct cluster *c, uint8_t g, const struct assignment *a);
/* Handles CLUSTER_EV_FROZEN. */
void freeze_handle_event(struct cluster *c, uint8_t g, const struct cluster_event *event);

/* --- handback.c: the leader's decisions --- */

/* Records that the present epoch of `a` is the first one that can start after the epoch `former`. */
void freeze_record_successor(struct cluster *c, uint8_t g, const struct assignment *a, struct epoch former);
/* Returns what a new leader still knows about the group from an earlier term of its own. */
struct handback_state freeze_inherited_handback(const struct cluster *c, uint8_t g);
/* Returns whether the source of a move has frozen the group and cannot resume it, so the target may start. */
bool freeze_source_is_frozen(const struct cluster *c, uint8_t g, const struct assignment *a);
/* Returns whether the leader cannot decide on a handback to the node `frozen` yet, because the successor is
 * online but has not reported since the latest decision. */
bool freeze_awaits_successor(const struct cluster *c, uint8_t g, uint8_t frozen);
/* Returns whether `from` must stay in the entry, because the frozen owner would otherwise resume the group
 * without proof that the successor has never served it. */
bool freeze_handback_is_unproven(const struct cluster *c, uint8_t g, const struct assignment *a);
/* Gives the group back to a frozen former owner if rule 42 allows it. Returns whether it did. */
bool freeze_hand_back(struct cluster *c, uint8_t g, const struct assignment *a);

/* --- placement/failover_delay.c: waiting for an unreachable owner --- */

/* Notices that this node has lost or regained its lease. Called before and after each event. */
void failover_delay_track_lease(struct cluster *c);
/* Returns when the setting `failover-delay` allows the failover from the unreachable `owner`. */
instant failover_delay_end(const struct cluster *c, uint8_t g, uint8_t owner);
/* Returns whether the leader must still wait for the unreachable `owner` of the group. */
bool failover_is_delayed(const struct cluster *c, uint8_t g, uint8_t owner);
