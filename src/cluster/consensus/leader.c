/* The exchange between the leader and its followers (docs/rules.md, rules 3, 4, 9 and 10). The leader obtains
 * its lease from the acknowledgments of a quorum, grants leases within that lease, and commits the versions
 * that a quorum has stored. A follower acknowledges the leader's messages, and accepts its leases and its
 * replicated state. */
#include "cluster/cluster_internal.h"
#include "cluster/freeze/freeze.h"

#include <assert.h>
#include <string.h>

static span drifted(span s)
{
        return span_us(s.us + s.us * 2 * DRIFT_PERCENT / 100);
}

static void committed(struct cluster *c)
{
        assert(version_compare(c->committed.version, c->state.document.version) <= 0); /* rule 7 */
        document_copy(&c->committed, &c->state.document);
        c->state.committed = c->state.document.version;
        c->commit_after = INSTANT_LONG_AGO; /* Whatever a new leader has inherited is now committed. */
        c->changed = true;
        save(c);
}

/* --- The follower --- */

/* Restores the vote of a node that has lost its state, if the leader allows it (rule 6). */
static void readmit(struct cluster *c, uint8_t from, const struct message *m)
{
        const struct sent *heard = sent_find(&c->peer[from], m->echo.seq);

        /* This node must first wait until everything that it may have promised before losing its state has
         * expired. The length of that wait comes from the replicated state, so the node needs that state
         * first. The leader's permission counts only if it answers a message that this node sent after the
         * wait. Before then, the leader's lease may depend on promises that this node has forgotten. */
        if (c->valid || !m->readmits || c->state.document.version.n == 0 || !heard ||
            instant_before(heard->at, instant_add(c->started, c->timing.wait)))
                return;
        c->valid = true;
        c->state.term = m->term;
        /* This node may already have voted in this term. Record a vote for the leader, so that it casts no
         * further one. */
        c->state.voted_for = from;
        note(c, NOTE_MEMBER, CODE_NODE_READMITTED, node_name(c, c->settings->self),
             "this node can vote again: its right to vote was restored in election term %u by the cluster leader %s",
             m->term, node_name(c, from));
        save(c);
}

/* Extends this node's lease by a grant from the leader. Returns whether the grant was accepted and the lease
 * lasts beyond the next heartbeat. */
static bool take_grant(struct cluster *c, struct peer *leader, const struct grant *g)
{
        const struct sent *s = sent_find(leader, g->seq);

        if (!g->present || !s || !c->valid || unnamed_runs(c) || !self_arranged(c, &c->state.document))
                return false;
        /* Reject the grant until this node has the version that the grant names. That version may have taken
         * a group away from this node (rule 10). */
        if (version_compare(c->state.document.version, g->version) < 0)
                return false;
        c->promise.lease_end =
                instant_max(c->promise.lease_end, instant_add(s->at, span_min(g->length, c->timing.lease)));
        return instant_before(instant_add(s->at, c->timing.heartbeat), c->promise.lease_end);
}

static void answer(struct cluster *c, struct peer *leader, const struct message *m, bool first)
{
        if (!c->valid)
                return;
        c->promise.last_answer = c->now;
        /* Acknowledge a new leader at once. This node's lease may date from the previous haven-core, and
         * could expire before the next heartbeat. */
        if (m->wants_answer || first)
                leader->owes_answer = leader->speak = true;
}

/* Returns whether this node accepts `from` as the leader of the current term. A term has two leaders only
 * after a network partition with a weak arbiter. The higher node index then wins, as in the order of versions
 * (rule 25). */
static bool accept_leader(struct cluster *c, uint8_t from)
{
        if (c->role == ROLE_LEADER) {
                if (from < c->settings->self)
                        return false;
                note(c, NOTE_SPLIT, CODE_SPLIT_HEALED, node_name(c, from),
                     "a network partition has ended, and both sides had a cluster leader (election %u); this node steps down in favor of the other leader",
                     c->state.term);
        }
        if (c->leader != NODE_NONE && c->leader > from && !is_self(c, c->leader))
                return false;
        if (c->role != ROLE_FOLLOWER)
                step_down(c, "another node is the leader");
        if (c->leader != from)
                note(c, NOTE_TRACE, CODE_NONE, node_name(c, from), "is the cluster leader (election %u)",
                     c->state.term);
        c->leader = from;
        return true;
}

void follower_heard_leader(struct cluster *c, uint8_t from, const struct message *m)
{
        struct peer *leader = &c->peer[from];
        bool first = c->leader != from;

        if (!accept_leader(c, from))
                return;
        c->leader_heard = c->now;
        leader->lead_seq = m->seq;
        c->tries = 0;
        if (m->has_document && version_compare(m->document.version, c->state.document.version) > 0)
                document_adopt(c, &m->document, from);
        readmit(c, from, m);
        if (m->committed.n != 0 && version_equal(m->committed, c->state.document.version) &&
            !version_equal(c->committed.version, m->committed))
                committed(c);
        /* This node is up to date if its version is from the leader's own term, because such a version
         * includes everything that was committed earlier. The leader must also report no newer committed
         * version. */
        c->abreast = c->state.document.version.term == m->term &&
                     version_compare(m->committed, c->state.document.version) <= 0;
        /* A grant ends the retransmission of this node's last acknowledgment. A grant that comes with a
         * heartbeat does not, because it is not the reply to that acknowledgment. */
        if (take_grant(c, leader, &m->grant) && !m->wants_answer)
                speak_answered(c, leader, sent_find(leader, m->grant.seq));
        answer(c, leader, m, first);
}

/* Returns whether this release supports the feature level of `d` (rule 27). If not, the node does not adopt
 * the version, and therefore accepts no further leases. */
static bool understood(struct cluster *c, const struct document *d, uint8_t from)
{
        if (d->feature_level <= feature_level(c))
                return true;
        if (c->level_missed != d->feature_level)
                note(c, NOTE_MEMBER, CODE_UPGRADE_REQUIRED, node_name(c, from),
                     "the cluster uses feature level %u, but this node supports only level %u of the cluster protocol and cannot take part; upgrade haven on this node",
                     d->feature_level, feature_level(c));
        c->level_missed = d->feature_level;
        return false;
}

/* Returns whether `d` belongs to this cluster, that is, has the same founding nodes. A node that has no
 * replicated state yet accepts one that matches its configuration file or that lists this node. */
static bool is_ours(const struct cluster *c, const struct document *d)
{
        if (c->state.document.version.n)
                return d->members == c->state.document.members;
        return d->members == c->settings->members || names_us(c, d);
}

/* Replaces this node's replicated state with the newer version `d`, unless `d` belongs to another cluster or
 * needs a newer release. `from` is the sender, or NODE_NONE for the arbiter. */
void document_adopt(struct cluster *c, const struct document *d, uint8_t from)
{
        if (!is_ours(c, d) || !understood(c, d, from))
                return;
        if (self_arranged(c, d) && d->member[c->settings->self].boot > c->self.boot && c->valid) {
                c->valid = false;
                note(c, NOTE_MEMBER, CODE_STATE_OUTDATED, node_name(c, c->settings->self),
                     "this node cannot vote, because its state directory is outdated, possibly restored from a backup (the cluster has seen this node's start counter at %llu, but the directory has only %llu). Stop havend, run 'haven init --force', and start havend",
                     (unsigned long long)d->member[c->settings->self].boot, (unsigned long long)c->self.boot);
        }
        if (c->alone.n != 0)
                note(c, NOTE_SPLIT, CODE_SPLIT_HEALED, node_name(c, from),
                     "a network partition has ended; this node discards its own cluster state (version %u.%u.%u) and adopts the state of the other nodes (version %u.%u.%u)",
                     c->alone.term, c->alone.author, c->alone.n, d->version.term, d->version.author,
                     d->version.n);
        c->alone = (struct version){0};
        document_copy(&c->state.document, d);
        membership_apply(c);
        save(c);
}

/* --- The leader --- */

/* Returns whether the replicated state records a failover from a node that has not confirmed its stop (rule
 * 1).
 *
 * If such a failover is not known to be committed, it may be the decision of a leader that had already been
 * replaced. That leader's successor may have renewed the old owner's lease. This leader therefore does not
 * commit the failover until the leases of earlier leaders have expired, or until the old owner reports that
 * it has stopped the group. */
static bool inherits_a_taking(const struct cluster *c)
{
        const struct document *d = &c->state.document;

        for (uint8_t i = 0; i < d->group_count; i++) {
                const struct assignment *a = &d->group[i];
                int g = group_index(c, a->group);
                for (uint8_t j = 0; j < a->debt_count; j++) {
                        const struct debt *debt = &a->debt[j];
                        if (g < 0 || !peer_released(c, debt->node, (uint8_t)g, debt->boot, debt->epoch))
                                return true;
                }
        }
        return false;
}

void leader_begin(struct cluster *c)
{
        struct document *d = &c->state.document;

        assert(c->valid);                                               /* rule 6 */
        assert(version_compare(c->committed.version, d->version) <= 0); /* rule 7 */
        c->leader = c->settings->self;
        c->elected = c->lease_missed_since = c->now;
        c->lead_lease_end = INSTANT_LONG_AGO;
        c->arbiter.renewed = INSTANT_LONG_AGO;
        c->quorum_told = true;
        c->commit_after = version_equal(c->committed.version, d->version) ? INSTANT_LONG_AGO : c->take_after;
        membership_found(c);
        d->version = (struct version){.term = c->state.term, .author = c->settings->self, .n = 1};
        membership_begin(c);
        if (c->alone_elected)
                fencing_distrust(c);
        if (!c->abreast)
                copies_doubt(c);
        /* The state now counts as the newest, because copies_doubt() has recorded any uncertainty in it
         * (K3). */
        c->abreast = true;
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                c->peer[i].answered = INSTANT_LONG_AGO;
                c->peer[i].owed_grant = false;
                c->peer[i].result = (struct order_result){0};
                c->peer[i].document_due = c->now;
                c->peer[i].beat_due = c->now;
                c->standby_since[i] = c->now;
                c->node_maintenance_since[i] = c->now;
                /* A node that is recorded as off was powered off no later than now. */
                c->peer[i].fencing.off_at = c->now;
        }
        for (uint8_t g = 0; g < c->settings->group_count; g++)
                c->care[g] = (struct care){.refused_node = NODE_NONE, .handback = freeze_inherited(c, g)};
        c->maintenance_since = c->now;
        note(c, NOTE_LEADER, CODE_LEADER_ELECTED, node_name(c, c->settings->self),
             "elected cluster leader (election %u)", c->state.term);
        save(c);
}

void leader_heard(struct cluster *c, uint8_t from, const struct message *m)
{
        struct peer *p = &c->peer[from];
        const struct sent *s = m->answer.present ? sent_find(p, m->answer.seq) : NULL;

        if (peer_counts(c, from) && version_compare(p->is.newest, c->state.document.version) > 0) {
                /* A peer can have a newer version than the leader only if both were leaders of the same term
                 * during a network partition. The peer must lead, because it would never adopt this node's
                 * older version. */
                note(c, NOTE_SPLIT, CODE_SPLIT_HEALED, node_name(c, from),
                     "reconnected after a network partition and has a newer cluster state, so this node steps down as cluster leader");
                step_down(c, "another node has a newer cluster state");
                return;
        }
        /* Rule 4: the acknowledgment must be for this term, for a message sent as the leader of this term,
         * and from a valid voter. */
        if (!s || m->answer.term != c->state.term || s->led_term != c->state.term || !peer_counts(c, from))
                return;
        if (instant_before(p->answered, s->at)) {
                p->answered = s->at;
                speak_answered(c, p, s);
        }
        p->owed_grant |= m->wants_grant;
}

/* Schedules lease grants for the followers that have acknowledged a heartbeat.
 *
 * A grant cannot outlast the leader's own lease, and that lease is extended only when a quorum has
 * acknowledged the heartbeat. If leases are shorter than two heartbeat intervals, a grant before that moment
 * would expire before the next heartbeat. The followers that acknowledge first then get their grants only
 * when the quorum is complete. */
static void pay_grants(struct cluster *c)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                struct peer *p = &c->peer[i];
                if (!p->owed_grant ||
                    (timing_asks(&c->timing) &&
                     !instant_before(instant_add(p->answered, c->timing.heartbeat), c->lead_lease_end)))
                        continue;
                p->owed_grant = false;
                p->speak = true;
        }
}

instant lease_without_arbiter(const struct cluster *c)
{
        return quorum_supports_until(c, false);
}

void leader_by_new_voters(struct cluster *c)
{
        c->lead_lease_end = instant_min(c->lead_lease_end, quorum_supports_until(c, true));
}

static void renew_lease(struct cluster *c)
{
        c->lead_lease_end = instant_max(c->lead_lease_end, quorum_supports_until(c, true));
        /* Extend the leader's own permission to run groups by at most the normal lease duration, even if a
         * slow arbiter supports the leader for longer. A successor that is elected by nodes, perhaps
         * including this one, waits only for the normal duration before it takes over (rule 22). */
        if (!unnamed_runs(c))
                c->promise.lease_end =
                        instant_max(c->promise.lease_end,
                                    instant_min(c->lead_lease_end, instant_add(c->now, c->timing.lease)));
        if (leads_with_lease(c)) {
                if (!c->quorum_told)
                        note(c, NOTE_QUORUM, CODE_QUORUM_RESTORED, node_name(c, c->settings->self),
                             "quorum established (leader election %u)", c->state.term);
                c->quorum_told = true;
                c->lease_missed_since = c->now;
                return;
        }
        if (c->quorum_told && c->lead_lease_end.us != 0) {
                note(c, NOTE_QUORUM_LOST, CODE_QUORUM_LOST, node_name(c, c->settings->self),
                     "quorum lost (leader election %u): this node could not reach a majority of the voting members in time, so groups cannot run here; 'haven status' shows which members are unreachable",
                     c->state.term);
                c->quorum_told = false;
        }
        /* Step down after the failure timeout without a lease. While a slow arbiter is still responding, its
         * own, longer timeout applies. */
        span patience = c->arbiter.silent_told ? c->timing.dead : arbiter_dead(c);
        if (span_between(c->lease_missed_since, c->now).us > patience.us)
                step_down(
                        c,
                        "a majority of the voting members did not respond within the failure timeout"); /* rule 3 */
}

static void count_commit(struct cluster *c)
{
        struct version v = c->state.document.version;
        uint64_t votes = version_equal(c->saved_version, v) ? 1ULL << c->settings->self : 0;

        bool done = version_equal(c->committed.version, v);
        if (done && c->alone.n == 0)
                return;
        if (!instant_reached(c->now, c->commit_after) && inherits_a_taking(c))
                return;
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (!is_self(c, i) && peer_counts(c, i) && peer_heard_within(c, i, c->timing.dead) &&
                    c->peer[i].is.term == c->state.term && version_equal(c->peer[i].is.newest, v))
                        votes |= 1ULL << i;
        if (votes_suffice(c, votes, version_equal(c->arbiter.stored, v))) {
                /* A real quorum has stored the version, so it no longer depends on a weak arbiter. */
                c->alone = (struct version){0};
                if (!done)
                        committed(c);
        } else if (!done && votes_suffice_with_weak(c, votes, c->timing.arbiter_after)) {
                c->alone = v;
                committed(c);
        }
}

void leader_settle(struct cluster *c)
{
        if (c->role != ROLE_LEADER)
                return;
        renew_lease(c);
        if (c->role != ROLE_LEADER)
                return;
        pay_grants(c);
        count_commit(c);
}

span grant_length(const struct cluster *c, instant now)
{
        return span_min(c->timing.lease, span_between(now, c->lead_lease_end)); /* rule 9 */
}

instant leases_over(const struct cluster *c, uint8_t node)
{
        const struct peer *p = &c->peer[node];
        instant over = instant_max(c->take_after, instant_add(p->granted_until, drifted(c->timing.margin)));

        /* With a weak arbiter, the node may have been a leader itself until it fell silent. Also wait for the
         * lease that it could have had from that time. */
        if (arbiter_kind(c) == CLUSTER_ARBITER_WEAK && p->heard.us && !p->is.left)
                over = instant_max(over, instant_add(p->silent_from, c->timing.wait));
        return over;
}
