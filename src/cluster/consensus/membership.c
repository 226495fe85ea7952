/* Changes of the voters and of the timing, which are part of the replicated state (docs/rules.md, rule
 * 26).
 *
 * A configuration file only proposes values. When the voters are online and have the same file, the leader
 * changes the values in effect to the configured ones. It does so in steps, each of which is safe together
 * with the previous one, because some nodes learn of a step earlier than others.
 *
 * No lease may last longer than any node waits before it takes over (L <= D, less the margins in timing/timing.c).
 * When `dead` increases, all nodes therefore first wait longer, and only then do leases become longer. When
 * `dead` decreases, leases first become shorter, and the nodes shorten their wait only after the last long
 * lease has expired. */
#include "cluster/cluster_internal.h"

#include "base/duration.h"

#include <stdio.h>

#define TELL_AFTER span_s(2)

void membership_apply(struct cluster *c)
{
        const struct document_timing *t = &c->state.document.timing;

        c->timing =
                t->heartbeat.us ? timing_between(t->heartbeat, t->dead, t->lease_dead) : c->settings->timing;
}

static void begin_step(struct cluster *c)
{
        c->timing_version = c->state.document.version;
        c->timing_known = 0;
        c->timing_common = INSTANT_NEVER;
}

void membership_begin(struct cluster *c)
{
        struct document_timing *t = &c->state.document.timing;
        const struct timing *file = &c->settings->timing;

        if (t->heartbeat.us == 0)
                *t = (struct document_timing){file->heartbeat, file->dead, file->dead};
        membership_apply(c);
        c->timing_wanted = INSTANT_LONG_AGO;
        pacing_begin(c);
        begin_step(c);
}

static bool has_it(const struct cluster *c, uint8_t node)
{
        const struct peer_facts *is = &c->peer[node].is;

        /* The version must also be on the node's disk, or the node could restart with the previous timing. */
        return peer_counts(c, node) && version_compare(is->committed, c->timing_version) >= 0 &&
               version_compare(is->newest, c->timing_version) >= 0;
}

/* Returns whether all voters have saved the latest step of the timing change, and know that it is committed.
 * A node's version only gets newer, so a node that was once seen to have the step still counts. */
static bool all_have_it(struct cluster *c)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (is_self(c, i) ? version_compare(c->saved_version, c->timing_version) >= 0 : has_it(c, i))
                        c->timing_known |= 1ULL << i;
        if (voters_all(c) & ~c->timing_known)
                return false;
        c->timing_common = instant_min(c->timing_common, c->now);
        return true;
}

/* Returns why one of `nodes` prevents the leader from applying its configuration, and that node in *ret_node.
 * Returns NULL if none does. */
static const char *objection(const struct cluster *c, uint64_t nodes, uint8_t *ret_node)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                *ret_node = i;
                if (is_self(c, i) || !(nodes & 1ULL << i))
                        continue;
                if (!peer_heard_within(c, i, c->timing.dead))
                        return "is offline";
                if (!peer_counts(c, i))
                        return "has a missing or invalid state file";
                if (c->peer[i].is.config != c->settings->config)
                        return "has a different configuration file or has not reloaded it";
        }
        return NULL;
}

static void tell(struct cluster *c, const struct document_timing *from, const struct document_timing *to,
                 const char *what)
{
        char h[SPAN_TEXT], d[SPAN_TEXT], before[SPAN_TEXT];

        note(c, NOTE_CONFIG, CODE_TIMING_CHANGED, "",
             "%s: heartbeat interval %s, failure timeout %s (the failure timeout was %s)", what,
             duration_exact(to->heartbeat, h), duration_exact(to->dead, d),
             duration_exact(from->dead, before));
}

/* Computes the next step toward the configured or tuned timing. Returns false if no step may be taken now. */
static bool next_step(struct cluster *c, const struct document_timing *now, const struct timing *file,
                      struct document_timing *ret_next)
{
        bool common = all_have_it(c);

        *ret_next = *now;
        if (file->dead.us > now->dead.us) {
                ret_next->dead = file->dead; /* A longer wait is always safe. */
                return true;
        }
        if (file->dead.us != now->lease_dead.us || file->heartbeat.us != now->heartbeat.us) {
                ret_next->lease_dead = file->dead;
                ret_next->heartbeat = file->heartbeat;
                /* Leases may become longer only when all voters use the longer timeout. */
                return common || file->dead.us <= now->lease_dead.us;
        }
        if (file->dead.us == now->dead.us)
                return false;
        ret_next->dead = file->dead;
        /* The timeout may become shorter only when all voters use short leases, and the last long lease has
         * expired. */
        return common && instant_reached(c->now, instant_add(c->timing_common, c->timing.wait));
}

/* Logs why a change is deferred, once this has lasted for TELL_AFTER. Nodes are reloaded one after another,
 * so brief differences are normal. */
static void tell_objection(struct cluster *c, const char *why, uint8_t node, const char *what)
{
        if (c->timing_wanted.us == INSTANT_LONG_AGO.us) {
                c->timing_wanted = c->now;
                c->timing_objection = NULL;
        }
        if (!instant_reached(c->now, instant_add(c->timing_wanted, TELL_AFTER)) ||
            (c->timing_objection == why && c->timing_objector == node))
                return;
        note(c, NOTE_CONFIG, CODE_CONFIG_CHANGE_DEFERRED, node_name(c, node),
             "cannot change %s yet, because the node %s; haven makes the change automatically once this is resolved",
             what, why);
        c->timing_objection = why;
        c->timing_objector = node;
}

/* Returns whether automatic tuning wants only a shorter heartbeat interval. That change is safe even while a
 * voter is offline, and an older release that does not retransmit unanswered messages depends on it. */
static bool only_more_often(const struct cluster *c, const struct timing *wanted)
{
        const struct document_timing *now = &c->state.document.timing;

        return pacing_chooses(c) && wanted->dead.us == now->dead.us &&
               wanted->dead.us == now->lease_dead.us && wanted->heartbeat.us < now->heartbeat.us;
}

static void govern_timing(struct cluster *c)
{
        const struct document_timing now = c->state.document.timing;
        struct document_timing next;
        uint8_t node;

        pacing_govern(c);
        const struct timing wanted = timing_wanted(c), *file = &wanted;
        if (file->dead.us == now.dead.us && file->dead.us == now.lease_dead.us &&
            file->heartbeat.us == now.heartbeat.us) {
                c->timing_wanted = INSTANT_LONG_AGO;
                return;
        }
        const char *why = objection(c, voters_all(c), &node);
        if (why && !only_more_often(c, file)) {
                tell_objection(c, why, node, "the heartbeat timing (settings 'heartbeat' and 'dead')");
                return;
        }
        if (!next_step(c, &now, file, &next))
                return;
        document_edit(c)->timing = next;
        membership_apply(c);
        begin_step(c);
        bool last = next.dead.us == file->dead.us && next.lease_dead.us == file->dead.us;
        if (!pacing_chooses(c)) /* pacing_govern() logs a tuned change itself. */
                tell(c, &now, &next,
                     last ? "the new heartbeat timing is in effect"
                          : "the heartbeat timing is changing to the configured values in several steps, and is now");
}

/* --- The voters --- */

static uint64_t bit(uint8_t node)
{
        return 1ULL << node;
}

bool self_arranged(const struct cluster *c, const struct document *d)
{
        uint8_t self = c->settings->self;

        return self >= d->member_count || d->member[self].name == 0 ||
               d->member[self].name == c->settings->node_id[self];
}

void membership_found(struct cluster *c)
{
        struct document *d = &c->state.document;
        struct voters v = voters_of(c); /* Without a replicated state, these are the configured nodes. */

        if (d->version.n == 0) {
                d->members = c->settings->members;
                d->paces = c->settings->pace_unasked;
        }
        if (d->voters == 0)
                d->voters = v.set[0];
        if (d->member_count < c->settings->node_count)
                d->member_count = c->settings->node_count;
        for (uint8_t i = 0; i < d->member_count; i++) {
                if (d->member[i].name != c->settings->node_id[i] && c->settings->initial_standby & bit(i))
                        d->member[i].standby = true;
                d->member[i].name = c->settings->node_id[i];
        }
}

bool names_us(const struct cluster *c, const struct document *d)
{
        for (uint8_t i = 0; i < d->member_count; i++)
                if (d->member[i].name == c->settings->node_id[c->settings->self])
                        return true;
        return false;
}

void membership_join(struct cluster *c, const struct document *d, uint8_t from)
{
        if (!names_us(c, d))
                return;
        note(c, NOTE_MEMBER, CODE_CLUSTER_JOINED, node_name(c, from),
             "%s belongs to an existing cluster whose configuration includes this node, so this node is joining that cluster",
             node_name(c, from));
        document_adopt(c, d, from);
}

/* Returns the prospective voters in `nodes` that are online and up to date. `nodes` may include this node,
 * because a node can be the leader without having a vote: it may have been elected during the change that
 * removed its vote. */
static uint64_t ready(const struct cluster *c, uint64_t nodes)
{
        uint64_t found = 0;

        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (nodes & bit(i) &&
                    (is_self(c, i) || (peer_heard_within(c, i, c->timing.dead) && peer_counts(c, i) &&
                                       c->peer[i].is.config == c->settings->config &&
                                       version_equal(c->peer[i].is.newest, c->state.document.version) &&
                                       version_equal(c->peer[i].is.committed, c->committed.version))))
                        found |= bit(i);
        return found;
}

/* Returns whether no group is assigned to any of `nodes`, or is moving away from them. Debts may remain. */
static bool relieved(const struct cluster *c, uint64_t nodes)
{
        const struct document *d = &c->state.document;

        for (uint8_t g = 0; g < d->group_count; g++)
                if ((d->group[g].owner != NODE_NONE && nodes & bit(d->group[g].owner)) ||
                    (d->group[g].from != NODE_NONE && nodes & bit(d->group[g].from)))
                        return false;
        return true;
}

static void tell_voters(struct cluster *c, uint64_t nodes, enum code code, const char *what)
{
        for (; nodes; nodes &= nodes - 1)
                note(c, NOTE_MEMBER, code, node_name(c, (uint8_t)__builtin_ctzll(nodes)), "%s", what);
}

/* Completes a change of the voters. Both majorities have stored the change, so from now on only the new
 * voters count. */
static void end_change(struct cluster *c)
{
        struct document *d = document_edit(c);

        tell_voters(c, d->voters & ~d->before, CODE_VOTER_ADDED, "is now a voting member");
        tell_voters(c, d->before & ~d->voters, CODE_VOTER_REMOVED,
                    "was removed from the cluster and no longer votes");
        if (c->alone.n != 0)
                fencing_distrust_former(c, d->before);
        d->before = 0;
        leader_by_new_voters(c);
}

/* Returns whether an old voter is online but lacks the membership change, which was committed with a weak
 * arbiter's vote in place of its own. The leader then delays the second step of the change, because that
 * voter will soon either receive the change or go offline. */
static bool change_is_unheard(const struct cluster *c)
{
        for (uint8_t i = 0; c->alone.n != 0 && i < c->settings->node_count; i++)
                if (c->state.document.before & bit(i) && !is_self(c, i) && peer_present(c, i) &&
                    !version_equal(c->peer[i].is.newest, c->committed.version))
                        return true;
        return false;
}

/* Takes the next step in changing the voters. Returns false if the voters need no change. */
static bool govern_voters(struct cluster *c)
{
        uint64_t voters = c->state.document.voters, file = voters_named(c);
        uint64_t gone = voters & ~file, coming = file & ~voters;
        const char *why;
        uint8_t node;

        if (c->state.document.before) {
                if (!change_is_unheard(c))
                        end_change(c);
                return true;
        }
        if (!gone && !coming)
                return false;
        why = objection(c, voters & file, &node);
        coming = ready(c, coming);
        uint64_t after = (voters & ~gone) | coming;
        if (!why && __builtin_popcountll(after) < 2) {
                why = "would be the only voting member left, and at least two are required";
                node = c->settings->self;
        }
        if (why) {
                tell_objection(c, why, node, "the list of voting members");
                return true;
        }
        if (after == voters || !relieved(c, gone))
                return true;
        struct document *d = document_edit(c);
        d->before = voters;
        d->voters = after;
        leader_by_new_voters(c);
        return true;
}

void membership_govern(struct cluster *c)
{
        /* The voters change before the timing, so only one deferred change is logged at a time. */
        if (!govern_voters(c) && !c->edited)
                govern_timing(c);
}

/* Requests a restart of haven-core if the replicated state has new or renumbered nodes. All followers learn
 * of a new node at the same time, so they restart one after another to preserve the leader's quorum. */
void membership_settle(struct cluster *c)
{
        if (arranged(c)) {
                c->rearrange_due = INSTANT_LONG_AGO;
                return;
        }
        if (c->rearrange_due.us == INSTANT_LONG_AGO.us)
                c->rearrange_due = instant_add(
                        c->now, span_times(c->timing.dead,
                                           self_arranged(c, &c->state.document) ? c->settings->self : 0));
        c->todo->rearrange = version_equal(c->saved_version, c->state.document.version) &&
                             c->saved_serial == c->save_serial && instant_reached(c->now, c->rearrange_due);
}
