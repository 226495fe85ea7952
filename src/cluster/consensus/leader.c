/* The exchange between the leader and its followers (docs/internals/rules.md, rules 3, 4, 9 and 10). The
 * leader obtains its lease from the acknowledgments of a quorum, grants leases within that lease, and commits
 * the versions that a quorum has stored. A follower acknowledges the leader's messages, and accepts its
 * leases and its replicated state. */
#include "cluster/cluster_internal.h"
#include "cluster/freeze/freeze.h"
#include "cluster/groups/owner_history.h"

#include <assert.h>
#include <string.h>

static span add_clock_drift(span s)
{
        return span_us(s.us + s.us * 2 * DRIFT_PERCENT / 100);
}

static void mark_committed(struct cluster *c)
{
        /* rule 7: the committed version never decreases */
        assert(version_compare(c->committed.version, c->state.document.version) <= 0);
        document_copy(&c->committed, &c->state.document);
        c->state.committed = c->state.document.version;
        /* Changes inherited from an earlier leader are now committed too, so no later commit needs to be
         * delayed. */
        c->commit_after = INSTANT_LONG_AGO;
        c->changed = true;
        cluster_request_save(c);
}

/* --- The follower --- */

/* Restores the vote of a node that has lost its state, if the leader allows it (rule 6). */
static void regain_vote_after_state_loss(struct cluster *c, uint8_t from, const struct message *m)
{
        const struct sent_message *heard = peer_find_sent_message(&c->peer[from], m->echo.seq);

        /* This node must first wait until all leases have expired that it may have supported before it lost
         * its state. The length of that wait comes from the replicated state, so the node needs that state
         * first. The leader's permission to vote again counts only if it answers a message that this node
         * sent after the wait. Before then, the leader's lease may depend on votes or acknowledgments that
         * this node has forgotten. */
        if (c->valid || !m->readmits || c->state.document.version.n == 0 || !heard ||
            instant_before(heard->at, instant_add(c->started, c->timing.dead_with_drift)))
                return;
        /* A reverted node has kept its old state, which may lack a version that it had helped to commit. */
        if (history_awaits_new_boot(c) || version_compare(c->state.document.version, m->newest) < 0 ||
            version_compare(c->state.document.version, m->committed) < 0)
                return;
        election_regain_vote(c, from);
        cluster_log(
                c, EVENT_MEMBER, CODE_NODE_READMITTED, cluster_node_name(c, c->settings->self),
                "this node can vote again: its right to vote was restored in election term %u by the cluster leader %s",
                m->term, cluster_node_name(c, from));
}

/* Extends this node's lease by a grant from the leader. Returns whether the grant was accepted and the lease
 * lasts beyond the next heartbeat. */
static bool accept_lease_grant(struct cluster *c, struct peer *leader, const struct lease_grant *g)
{
        const struct sent_message *s = peer_find_sent_message(leader, g->seq);

        if (!g->present || !s || !c->valid || unconfigured_is_any_group_running(c) ||
            !membership_own_index_matches(c, &c->state.document))
                return false;
        /* Reject the grant until this node has the version of the replicated state that the grant names. That
         * version may have taken a group away from this node (rule 10). */
        if (version_compare(c->state.document.version, g->version) < 0)
                return false;
        c->shared.lease_end =
                instant_max(c->shared.lease_end, instant_add(s->at, span_min(g->length, c->timing.lease)));
        return instant_before(instant_add(s->at, c->timing.heartbeat), c->shared.lease_end);
}

static void acknowledge_leader(struct cluster *c, struct peer *leader, const struct message *m, bool first)
{
        if (!c->valid)
                return;
        c->shared.last_ack = c->now;
        /* Acknowledge a new leader at once. This node's lease may date from the previous haven-core, and
         * could expire before the next heartbeat. */
        if (m->wants_ack || first)
                leader->ack_pending = leader->send_pending = true;
}

/* Returns whether this node accepts `from` as the leader of the current term. A term has two leaders only
 * after a network partition with a weak arbiter. The higher node index then wins, as it does when two
 * versions of the replicated state are compared (rule 25). */
static bool accept_leader(struct cluster *c, uint8_t from)
{
        if (c->role == ROLE_LEADER) {
                if (from < c->settings->self)
                        return false;
                cluster_log(
                        c, EVENT_SPLIT_BRAIN, CODE_SPLIT_HEALED, cluster_node_name(c, from),
                        "a network partition has ended, and both sides had a cluster leader (election %u); this node steps down in favor of the other leader",
                        c->state.term);
        }
        if (c->leader != NODE_NONE && c->leader > from && !is_self(c, c->leader))
                return false;
        if (c->role != ROLE_FOLLOWER)
                election_step_down(c, "another node is the leader");
        if (c->leader != from)
                cluster_log(c, EVENT_TRACE, CODE_NONE, cluster_node_name(c, from),
                            "is the cluster leader (election %u)", c->state.term);
        c->leader = from;
        return true;
}

void follower_on_leader_message(struct cluster *c, uint8_t from, const struct message *m)
{
        struct peer *leader = &c->peer[from];
        bool first = c->leader != from;

        if (!accept_leader(c, from))
                return;
        c->leader_heard = c->now;
        leader->leader_seq = m->seq;
        c->tries = 0;
        if (m->has_document && version_compare(m->document.version, c->state.document.version) > 0)
                document_adopt(c, &m->document, from);
        regain_vote_after_state_loss(c, from, m);
        if (m->committed.n != 0 && version_equal(m->committed, c->state.document.version) &&
            !version_equal(c->committed.version, m->committed))
                mark_committed(c);
        /* This node is up to date if its version is from the leader's own term, because such a version
         * includes everything that was committed earlier. The leader must also report no newer committed
         * version. */
        c->has_newest_state = c->state.document.version.term == m->term &&
                              version_compare(m->committed, c->state.document.version) <= 0;
        /* A lease grant is the leader's reply to this node's last acknowledgment, so stop retransmitting the
         * acknowledgment. A grant that is part of a heartbeat (`wants_ack`) is not such a reply. */
        if (accept_lease_grant(c, leader, &m->grant) && !m->wants_ack)
                peer_record_reply(c, leader, peer_find_sent_message(leader, m->grant.seq));
        acknowledge_leader(c, leader, m, first);
}

/* Returns whether this release supports the feature level of `d` (rule 27). If not, the node does not adopt
 * the version, and therefore accepts no further leases. */
static bool check_feature_level(struct cluster *c, const struct document *d, uint8_t from)
{
        if (d->feature_level <= cluster_supported_feature_level(c))
                return true;
        if (c->unsupported_level != d->feature_level)
                cluster_log(
                        c, EVENT_MEMBER, CODE_UPGRADE_REQUIRED, cluster_node_name(c, from),
                        "the cluster uses feature level %u, but this node supports only level %u of the cluster protocol and cannot take part; upgrade haven on this node",
                        d->feature_level, cluster_supported_feature_level(c));
        c->unsupported_level = d->feature_level;
        return false;
}

/* Returns whether `d` belongs to this cluster, that is, has the same founding nodes. A node that has no
 * replicated state yet accepts one that matches its configuration file or that lists this node. */
static bool belongs_to_this_cluster(const struct cluster *c, const struct document *d)
{
        if (c->state.document.version.n)
                return d->members == c->state.document.members;
        return d->members == c->settings->members || membership_includes_self(c, d);
}

/* Replaces this node's replicated state with the newer version `d`, unless `d` belongs to another cluster or
 * needs a newer release. `from` is the sender, or NODE_NONE for the arbiter. */
void document_adopt(struct cluster *c, const struct document *d, uint8_t from)
{
        if (!belongs_to_this_cluster(c, d) || !check_feature_level(c, d, from))
                return;
        if (membership_own_index_matches(c, d) && d->member[c->settings->self].boot > c->self.boot &&
            c->self.boot != 0)
                history_begin_anew(c, d->member[c->settings->self].boot, "the cluster");
        if (c->weak_commit.n != 0)
                cluster_log(
                        c, EVENT_SPLIT_BRAIN, CODE_SPLIT_HEALED, cluster_node_name(c, from),
                        "a network partition has ended; this node discards its own cluster state (version %u.%u.%u) and adopts the state of the other nodes (version %u.%u.%u)",
                        c->weak_commit.term, c->weak_commit.author, c->weak_commit.n, d->version.term,
                        d->version.author, d->version.n);
        c->weak_commit = (struct version){0};
        struct last_sync_set own[DOCUMENT_GROUPS_MAX] = {0};
        for (uint8_t i = 0; i < d->group_count; i++)
                own[i] = replication_last_known_set(c, &d->group[i]);
        document_copy(&c->state.document, d);
        for (uint8_t i = 0; i < d->group_count; i++)
                c->state.document.group[i].last_known = own[i];
        membership_apply_timing(c);
        cluster_request_save(c);
}

/* --- The leader --- */

/* Returns whether the replicated state records a failover from a node that has not confirmed its stop (rule
 * 1).
 *
 * If such a failover is not known to be committed, it may be the decision of a leader that had already been
 * replaced. That leader's successor may have renewed the old owner's lease. This leader therefore does not
 * commit the failover until the leases of earlier leaders have expired, or until the old owner reports that
 * it has stopped or frozen the group. */
static bool has_inherited_failover(const struct cluster *c)
{
        const struct document *d = &c->state.document;

        for (uint8_t i = 0; i < d->group_count; i++) {
                const struct assignment *a = &d->group[i];
                int g = cluster_group_index(c, a->group);
                for (uint8_t j = 0; j < a->unconfirmed_count; j++) {
                        const struct unconfirmed_stop *unconfirmed = &a->unconfirmed[j];
                        if (g < 0 || !(peer_has_released(c, unconfirmed->node, (uint8_t)g, unconfirmed->boot,
                                                         unconfirmed->epoch) ||
                                       freeze_former_owner_stays_frozen(c, (uint8_t)g, unconfirmed)))
                                return true;
                }
        }
        return false;
}

void leader_start_term(struct cluster *c)
{
        struct document *d = &c->state.document;

        assert(c->valid); /* rule 6: a node that has lost its state cannot lead */
        /* rule 7: a leader has every committed version */
        assert(version_compare(c->committed.version, d->version) <= 0);
        c->leader = c->settings->self;
        c->elected = c->lease_missed_since = c->now;
        c->leader_lease_end = INSTANT_LONG_AGO;
        c->arbiter.renewed = INSTANT_LONG_AGO;
        c->quorum_logged = true;
        c->commit_after =
                version_equal(c->committed.version, d->version) ? INSTANT_LONG_AGO : c->failover_after;
        if (!c->has_newest_state) {
                replication_clear_sync_sets(c);
                owner_history_forget(c);
        }
        membership_record_members(c);
        /* A node that does not support this level refuses the new version, and so gets no lease (rule 27). */
        if (d->feature_level < FEATURE_BASE)
                d->feature_level = FEATURE_BASE;
        d->version = (struct version){.term = c->state.term, .author = c->settings->self, .n = 1};
        membership_init_timing(c);
        if (c->weakly_elected)
                fencing_assume_silent_nodes_active(c);
        /* The state now counts as the newest. If it might have been outdated, replication_clear_sync_sets()
         * has cleared its lists of synchronous replicas, so that no stale replica is promoted (replication
         * rule K3). */
        c->has_newest_state = true;
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                c->peer[i].acked_send_time = INSTANT_LONG_AGO;
                c->peer[i].grant_pending = false;
                c->peer[i].result = (struct cluster_command_result){0};
                c->peer[i].document_due = c->now;
                c->peer[i].heartbeat_due = c->now;
                c->standby_since[i] = c->now;
                c->node_maintenance_since[i] = c->now;
                /* A node that is recorded as off was powered off no later than now. */
                c->peer[i].fencing.off_at = c->now;
        }
        for (uint8_t g = 0; g < c->settings->group_count; g++)
                c->tracking[g] = (struct group_bookkeeping){.refused_node = NODE_NONE,
                                                            .handback = freeze_inherited_handback(c, g)};
        c->maintenance_since = c->now;
        cluster_log(c, EVENT_LEADER, CODE_LEADER_ELECTED, cluster_node_name(c, c->settings->self),
                    "elected cluster leader (election %u)", c->state.term);
        cluster_request_save(c);
}

void leader_on_message(struct cluster *c, uint8_t from, const struct message *m)
{
        struct peer *p = &c->peer[from];
        const struct sent_message *s = m->ack.present ? peer_find_sent_message(p, m->ack.seq) : nullptr;

        if (peer_is_valid_voter(c, from) &&
            version_compare(p->status.newest, c->state.document.version) > 0) {
                /* A peer can have a newer version than the leader only if both were leaders of the same term
                 * during a network partition. The peer must lead, because it would never adopt this node's
                 * older version. */
                cluster_log(
                        c, EVENT_SPLIT_BRAIN, CODE_SPLIT_HEALED, cluster_node_name(c, from),
                        "reconnected after a network partition and has a newer cluster state, so this node steps down as cluster leader");
                election_step_down(c, "another node has a newer cluster state");
                return;
        }
        /* Rule 4: the acknowledgment must be for this term, for a message sent as the leader of this term,
         * and from a valid voter. */
        if (!s || m->ack.term != c->state.term || s->leader_term != c->state.term ||
            !peer_is_valid_voter(c, from))
                return;
        if (instant_before(p->acked_send_time, s->at)) {
                p->acked_send_time = s->at;
                peer_record_reply(c, p, s);
        }
        p->grant_pending |= m->wants_grant;
}

/* Schedules lease grants for the followers that have acknowledged a heartbeat.
 *
 * A grant cannot outlast the leader's own lease, and that lease is extended only when a quorum has
 * acknowledged the heartbeat. If leases are shorter than two heartbeat intervals, a grant before that moment
 * would expire before the next heartbeat. The followers that acknowledge first then get their grants only
 * when the quorum is complete. */
static void schedule_lease_grants(struct cluster *c)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                struct peer *p = &c->peer[i];
                if (!p->grant_pending ||
                    (timing_uses_retransmission(&c->timing) &&
                     !instant_before(instant_add(p->acked_send_time, c->timing.heartbeat),
                                     c->leader_lease_end)))
                        continue;
                p->grant_pending = false;
                p->send_pending = true;
        }
}

instant leader_lease_end_without_arbiter(const struct cluster *c)
{
        return voters_quorum_lease_end(c, false);
}

void leader_on_voters_changed(struct cluster *c)
{
        c->leader_lease_end = instant_min(c->leader_lease_end, voters_quorum_lease_end(c, true));
}

static void renew_lease(struct cluster *c)
{
        c->leader_lease_end = instant_max(c->leader_lease_end, voters_quorum_lease_end(c, true));
        /* Extend the leader's own permission to run groups by at most the normal lease duration, even if a
         * slow arbiter supports the leader for longer. A successor that is elected by nodes, perhaps
         * including this one, waits only for the normal duration before it takes over (rule 22). */
        if (!unconfigured_is_any_group_running(c))
                c->shared.lease_end =
                        instant_max(c->shared.lease_end,
                                    instant_min(c->leader_lease_end, instant_add(c->now, c->timing.lease)));
        if (cluster_is_leader_with_lease(c)) {
                if (!c->quorum_logged)
                        cluster_log(c, EVENT_QUORUM, CODE_QUORUM_RESTORED,
                                    cluster_node_name(c, c->settings->self),
                                    "quorum established (leader election %u)", c->state.term);
                c->quorum_logged = true;
                c->lease_missed_since = c->now;
                return;
        }
        if (c->quorum_logged && c->leader_lease_end.us != 0) {
                cluster_log(
                        c, EVENT_QUORUM_LOST, CODE_QUORUM_LOST, cluster_node_name(c, c->settings->self),
                        "quorum lost (leader election %u): this node could not reach a majority of the voting members in time, so groups cannot run here; 'haven status' shows which members are unreachable",
                        c->state.term);
                c->quorum_logged = false;
        }
        /* Step down if this leader has had no lease for the failure timeout. While a slow arbiter is still
         * responding, the arbiter's longer timeout applies instead. */
        span timeout = c->arbiter.outage_logged ? c->timing.dead : arbiter_failure_timeout(c);
        if (span_between(c->lease_missed_since, c->now).us > timeout.us)
                election_step_down(
                        c,
                        "a majority of the voting members did not respond within the failure timeout"); /* rule 3 */
}

static void commit_if_quorum_stored(struct cluster *c)
{
        struct version v = c->state.document.version;
        uint64_t votes = version_equal(c->saved_version, v) ? 1ULL << c->settings->self : 0;

        bool done = version_equal(c->committed.version, v);
        if (done && c->weak_commit.n == 0)
                return;
        if (!instant_reached(c->now, c->commit_after) && has_inherited_failover(c))
                return;
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (!is_self(c, i) && peer_is_valid_voter(c, i) && peer_heard_within(c, i, c->timing.dead) &&
                    c->peer[i].status.term == c->state.term && version_equal(c->peer[i].status.newest, v))
                        votes |= 1ULL << i;
        if (voters_have_quorum(c, votes, version_equal(c->arbiter.stored, v))) {
                /* A real quorum has stored the version, so it no longer depends on a weak arbiter. */
                c->weak_commit = (struct version){0};
                if (!done)
                        mark_committed(c);
        } else if (!done && voters_have_weak_arbiter_quorum(c, votes, c->timing.arbiter_after)) {
                c->weak_commit = v;
                mark_committed(c);
        }
}

void leader_update(struct cluster *c)
{
        if (c->role != ROLE_LEADER)
                return;
        renew_lease(c);
        if (c->role != ROLE_LEADER)
                return;
        schedule_lease_grants(c);
        commit_if_quorum_stored(c);
}

span leader_grantable_lease_duration(const struct cluster *c, instant now)
{
        /* rule 9: a grant never outlasts the leader's own lease */
        return span_min(c->timing.lease, span_between(now, c->leader_lease_end));
}

instant leader_node_lease_expiry(const struct cluster *c, uint8_t node)
{
        const struct peer *p = &c->peer[node];
        instant over = instant_max(c->failover_after,
                                   instant_add(p->granted_until, add_clock_drift(c->timing.margin)));

        /* With a weak arbiter, the node may have been a leader itself until it fell silent. Also wait for the
         * lease that it could have had from that time. */
        if (arbiter_active_type(c) == CLUSTER_ARBITER_WEAK && p->heard.us && !p->status.left)
                over = instant_max(over, instant_add(p->silent_from, c->timing.dead_with_drift));
        return over;
}
