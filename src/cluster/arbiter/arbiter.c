/* Decides when the arbiter (the quorum tiebreaker of a cluster with an even number of nodes) is needed, and
 * handles weak arbiters.
 *
 * The arbiter's vote is requested only while a voter is missing, and for one failure timeout after that voter
 * has returned (rule 20). A failure of the arbiter alone therefore has no effect. A weak arbiter (ping, none)
 * never outvotes a node whose heartbeats arrive: its vote counts only if exactly half of the nodes remain and
 * all others are silent. A strong arbiter is a voter in its own right; see strong_arbiter.c. */
#include "cluster/cluster_internal.h"
#include "cluster/freeze/freeze.h"
#include "cluster/placement/retry.h"

/* Returns whether the node has been silent for at least `silence`. Time during which this node was paused
 * does not count, because it could not have received heartbeats then. */
static bool is_silent_for(const struct cluster *c, uint8_t node, span silence)
{
        const struct peer *p = &c->peer[node];

        /* A running peer that has no vote, or a peer that has left, counts as silent at once. A peer with a
         * different membership does not, as long as its messages arrive. Otherwise two different
         * configuration files could lead to two owners. */
        if (p->heard.us && (p->status.invalid_voter || p->status.left))
                return true; /* The peer has no vote, so the arbiter cannot outvote it. */
        return span_between(p->silent_from, c->now).us >= silence.us;
}

bool arbiter_weak_vote_counts(const struct cluster *c, uint64_t set, span silence, bool votes)
{
        uint8_t present = (set & 1ULL << c->settings->self) != 0, size = (uint8_t)__builtin_popcountll(set);

        if (arbiter_active_type(c) != CLUSTER_ARBITER_WEAK || size % 2 || c->arbiter_granted.us == 0)
                return false;
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (!is_self(c, i) && set & 1ULL << i && !is_silent_for(c, i, silence) &&
                    !(votes && persistence_peer_forfeits_vote(c, i)))
                        present++;
        if (present * 2 > size)
                return false;
        /* Shortly after havend starts, a node that has heard no peer must not use the arbiter's vote. The
         * peers may only appear silent because this node's network is slow to come up. */
        return c->ever_heard || !c->first_core ||
               instant_reached(c->now, instant_add(c->started, c->settings->start_wait));
}

/* Returns whether a voter is missing, so that the nodes alone cannot renew the leader's lease, win an
 * election or commit a version. */
static bool is_arbiter_needed(const struct cluster *c)
{
        const struct timing *t = &c->timing;
        /* A voter counts as missing after it has been silent for `silence`. A candidate uses the election
         * timeout, because its former leader has already been silent for that long. If the candidate waited
         * longer, the leases of the owners would expire. */
        span silence = c->role == ROLE_CANDIDATE ? t->election : t->arbiter_after;
        uint64_t present = 1ULL << c->settings->self;

        /* A strong arbiter refuses to vote for other nodes shortly after it has renewed the leader's lease.
         * The leader therefore asks early, so that its renewal arrives before another node's vote request. */
        if (arbiter_is_strong(c) && c->role == ROLE_LEADER)
                silence = span_min(span_us(t->heartbeat.us * 3 / 2),
                                   span_add(t->heartbeat, span_us(t->retransmit.us * 3 / 2)));

        if (c->role == ROLE_FOLLOWER)
                return false;
        if (c->role == ROLE_LEADER && arbiter_guards_forced_quorum(c))
                return true;
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (!is_self(c, i) && peer_is_valid_voter(c, i) && peer_heard_within(c, i, silence) &&
                    !persistence_has_write_error(c, i))
                        present |= 1ULL << i;
        return !voters_have_quorum(c, present, false);
}

void arbiter_check_if_needed(struct cluster *c)
{
        if (arbiter_active_type(c) == CLUSTER_ARBITER_ABSENT && !arbiter_guards_forced_quorum(c))
                return;
        if (is_arbiter_needed(c))
                c->arbiter_needed_until = instant_add(c->now, c->timing.dead);
        if (instant_reached(c->now, c->arbiter_needed_until)) {
                c->arbiter_granted = INSTANT_LONG_AGO;
                return;
        }
        if (arbiter_is_consulted(c) || !instant_reached(c->now, c->arbiter_due))
                return;
        c->arbiter_due = instant_add(c->now, c->timing.retransmit);
        c->output->arbiter_request.type = ARBITER_RENEW;
}

/* Returns the time since any other voter was last heard. Until then, that voter may have been the leader,
 * supported by its own weak arbiter. A new leader uses this time as the `age` of the weak arbiter's vote, to
 * compute how long it must wait before a failover (rule 1). */
static span weak_arbiter_vote_age(const struct cluster *c)
{
        span age = SPAN_FOREVER;

        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (!is_self(c, i) && is_voter(c, i))
                        age = span_min(age, span_between(c->peer[i].silent_from, c->now));
        return age;
}

void arbiter_postpone_request(struct cluster *c, instant asked)
{
        c->arbiter_due = instant_max(c->arbiter_due, instant_add(asked, c->timing.peer_interval));
}

void arbiter_wait_for_peer_heartbeats(struct cluster *c)
{
        if (arbiter_active_type(c) != CLUSTER_ARBITER_WEAK)
                return;
        c->listen_until = instant_add(c->now, c->timing.election);
        c->campaign_end = instant_max(c->campaign_end, instant_add(c->listen_until, c->timing.peer_interval));
}

bool arbiter_is_split_brain_possible(const struct cluster *c)
{
        for (uint8_t i = 0; arbiter_active_type(c) == CLUSTER_ARBITER_WEAK && i < c->settings->node_count;
             i++)
                if (is_voter(c, i) && !peer_is_online(c, i))
                        return true;
        return false;
}

/* A node whose network has just returned can reach its ping targets before the next heartbeat of its peer
 * arrives. An election at that moment would depose a working leader, so the node first waits for heartbeats
 * (rule 47). */
static void wait_for_peers_after_isolation(struct cluster *c)
{
        bool heard_since = weak_arbiter_vote_age(c).us < span_between(c->arbiter_denied, c->now).us;

        if (c->arbiter_refused && !heard_since && !cluster_has_lease(c, c->now))
                arbiter_wait_for_peer_heartbeats(c);
}

void arbiter_on_reply(struct cluster *c, const struct cluster_event *event)
{
        if (arbiter_is_consulted(c)) {
                arbiter_strong_on_reply(c, event);
                return;
        }
        if (event->yes) {
                arbiter_postpone_request(c, event->requested_at);
                c->arbiter_granted = instant_max(c->arbiter_granted, event->requested_at);
                c->arbiter_age = weak_arbiter_vote_age(c);
                wait_for_peers_after_isolation(c);
        } else {
                c->arbiter_denied = c->now;
        }
        if (event->yes == c->arbiter_refused)
                cluster_log(c, EVENT_QUORUM,
                            event->yes ? CODE_ARBITER_VOTE_GRANTED : CODE_ARBITER_VOTE_DENIED, "", "%s%s%s",
                            event->yes ? "the arbiter votes for this node"
                                       : "the arbiter does not vote for this node",
                            event->text ? ": " : "", event->text ? event->text : "");
        c->arbiter_refused = !event->yes;
}

/* Changes the arbiter of a running cluster (docs/internals/rules.md, rule 49).
 *
 * Two arbiters could each elect a leader, so their votes must never count at the same time. Before any
 * configuration file changes, the leader records the arbiter in the replicated state. From then on, a node counts
 * an arbiter's vote only while its file and its replicated state name the same one. When all files name another,
 * the leader first withdraws the old arbiter's vote. It gives the vote to the new one only after every voter has
 * saved the withdrawal. In between, a quorum is a majority of the nodes, which overlaps both other quorums. */

/* How long a request to record the arbiter stays valid. */
#define REQUEST_LIFETIME span_s(2)

bool cluster_is_changing_arbiter(const struct cluster *c)
{
        const struct document_arbiter *a = &c->state.document.arbiter;

        return a->state == DOCUMENT_ARBITER_WITHDRAWN ||
               (a->state == DOCUMENT_ARBITER_VOTES && a->id != c->settings->arbiter_id);
}

bool cluster_record_arbiter(struct cluster *c, instant now)
{
        const struct document *d = &c->state.document;

        c->record_arbiter_until = instant_add(now, REQUEST_LIFETIME);
        return d->arbiter.state != DOCUMENT_ARBITER_UNRECORDED &&
               version_equal(c->committed.version, d->version) && version_equal(c->saved_version, d->version);
}

void arbiter_record_if_requested(struct cluster *c)
{
        if (c->state.document.arbiter.state != DOCUMENT_ARBITER_UNRECORDED ||
            instant_reached(c->now, c->record_arbiter_until))
                return;
        document_edit(c)->arbiter = (struct document_arbiter){.state = DOCUMENT_ARBITER_VOTES,
                                                              .id = c->settings->arbiter_id,
                                                              .first_id = c->settings->arbiter_id};
}

bool arbiter_take_change_step(struct cluster *c, bool all_voters_saved_last_step)
{
        if (c->state.document.arbiter.state == DOCUMENT_ARBITER_VOTES) {
                document_edit(c)->arbiter.state = DOCUMENT_ARBITER_WITHDRAWN;
                return true;
        }
        if (!all_voters_saved_last_step)
                return false;
        struct document_arbiter *a = &document_edit(c)->arbiter;
        a->state = DOCUMENT_ARBITER_VOTES;
        a->id = c->settings->arbiter_id;
        cluster_log(c, EVENT_CONFIG, CODE_ARBITER_CHANGED, "", "the change of the arbiter is complete");
        return true;
}
