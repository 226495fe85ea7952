/* Builds outgoing messages, and decides when to send them. Each message carries the complete state of its
 * sender. A message is sent when something has changed or a reply is due, and otherwise once per heartbeat
 * interval.
 *
 * In normal operation, the leader and each follower exchange three messages per interval: the leader's
 * heartbeat, the follower's immediate acknowledgment, and the leader's immediate grant. The acknowledgment
 * serves as the follower's heartbeat, so a follower sends to the leader on its own only if the leader's
 * heartbeat is missing.
 *
 * If leases are shorter than two heartbeat intervals, lost messages are retransmitted (`retransmit` in
 * timing/timing.h). The leader repeats a heartbeat that is not acknowledged, and a follower repeats an
 * acknowledgment that is not followed by a grant. */
#include "cluster/cluster_internal.h"
#include "cluster/freeze/freeze.h"

#include <assert.h>
#include <string.h>

static bool is_follower_of(const struct cluster *c, uint8_t node)
{
        return c->role == ROLE_FOLLOWER && c->leader == node;
}

/* Retransmits a heartbeat or an acknowledgment whose reply is overdue. */
static void retransmit_if_due(struct cluster *c, uint8_t node)
{
        struct peer *p = &c->peer[node];

        if (!instant_reached(c->now, p->retransmit_due))
                return;
        p->retransmit_due = INSTANT_NEVER;
        p->heartbeat_pending |= c->role == ROLE_LEADER;
        if (is_follower_of(c, node))
                p->ack_pending = p->send_pending = true;
}

void cluster_schedule_messages(struct cluster *c)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                struct peer *p = &c->peer[i];
                if (is_self(c, i) || c->settings->vacant & 1ULL << i)
                        continue;
                if (c->edited)
                        p->document_due = INSTANT_LONG_AGO;
                p->heartbeat_pending = c->changed || instant_reached(c->now, p->heartbeat_due);
                retransmit_if_due(c, i);
                if (p->heartbeat_pending || p->send_pending)
                        c->output->send_to |= 1ULL << i;
                p->send_pending = false;
        }
}

instant cluster_next_send_time(const struct cluster *c)
{
        instant due = INSTANT_NEVER;

        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (!is_self(c, i) && !(c->settings->vacant & 1ULL << i))
                        due = instant_min(due,
                                          instant_min(c->peer[i].heartbeat_due, c->peer[i].retransmit_due));
        /* Wake up even without peers, because a single node renews its lease in each step. */
        return instant_min(due, instant_add(c->last_step, c->timing.heartbeat));
}

/* Returns whether the node has recently acknowledged this leader, or has not had time to learn of the
 * election yet. */
static bool has_recent_ack(const struct cluster *c, uint8_t node, instant now)
{
        return span_between(instant_max(c->peer[node].acked_send_time, c->elected), now).us <
               c->timing.dead.us;
}

/* Returns the interval between messages to the node when nothing else triggers one. */
static span send_interval(const struct cluster *c, uint8_t to, instant now)
{
        const struct timing *t = &c->timing;

        if (c->role == ROLE_CANDIDATE)
                return t->retransmit;
        /* A follower waits for longer than one heartbeat interval, unless it has lost its right to vote. The
         * leader's heartbeat then arrives first, and the acknowledgment serves as the follower's
         * heartbeat. */
        if (is_follower_of(c, to))
                return span_min(span_us(t->heartbeat.us * 3 / 2),
                                c->valid ? span_add(t->heartbeat, span_multiply(t->retransmit, 2))
                                         : span_multiply(t->peer_interval, 2));
        if (c->role == ROLE_LEADER && (has_recent_ack(c, to, now) || !peer_heard_within(c, to, t->dead)))
                return t->heartbeat;
        return t->peer_interval;
}

static void schedule_next_heartbeat(struct cluster *c, instant now, uint8_t to)
{
        struct peer *p = &c->peer[to];

        /* A grant or a retransmission does not shift the leader's next heartbeat. All followers thus hear the
         * leader at the same time, and their election timeouts expire together. Otherwise one of them could
         * refuse to vote for the leader's successor. */
        if (c->role == ROLE_LEADER &&
            (!p->heartbeat_pending || (!c->changed && instant_before(now, p->heartbeat_due))))
                return;
        span heartbeat = send_interval(c, to, now);
        p->heartbeat_due = instant_add(p->heartbeat_due, heartbeat);
        if (instant_reached(now, p->heartbeat_due) ||
            instant_before(instant_add(now, heartbeat), p->heartbeat_due))
                p->heartbeat_due = instant_add(now, heartbeat);
}

static void assign_sequence_number(struct cluster *c, instant now, uint8_t to, struct message *m)
{
        struct peer *p = &c->peer[to];

        m->seq = p->next_seq++;
        p->sent[m->seq % SENT_HISTORY_SIZE] = (struct sent_message){
                .seq = m->seq, .at = now, .leader_term = c->role == ROLE_LEADER ? c->state.term : 0};
}

static void fill_ballot(struct cluster *c, instant now, uint8_t to, struct ballot *b)
{
        const struct peer *p = &c->peer[to];
        bool reply_prevote = p->prevote_given && p->prevote_term > c->state.term;
        bool asked = c->campaign == BALLOT_PREVOTE ? p->prevoted : p->voted;

        if (persistence_must_withhold_term(c))
                return;
        if (c->campaign != BALLOT_NONE && !asked && !(reply_prevote && to < c->settings->self)) {
                b->type = c->campaign;
                b->term = c->state.term + (c->campaign == BALLOT_PREVOTE);
        } else if (reply_prevote) {
                *b = (struct ballot){
                        .type = BALLOT_PREVOTE, .term = p->prevote_term, .reply = true, .granted = true};
        } else if (c->state.voted_for == to && c->saved_vote == to && c->saved_term == c->state.term &&
                   c->valid && c->leader != to) {
                *b = (struct ballot){
                        .type = BALLOT_VOTE, .term = c->state.term, .reply = true, .granted = true};
                b->age = span_max(SPAN_ZERO, span_between(c->shared.last_ack, now));
        }
}

static void fill_lease_grant(struct cluster *c, instant now, uint8_t to, struct lease_grant *g)
{
        struct peer *p = &c->peer[to];
        span length = leader_grantable_lease_duration(c, now);

        /* rule 9: a grant never outlasts the leader's own lease */
        assert(length.us <= span_between(now, c->leader_lease_end).us);
        if (c->role != ROLE_LEADER || length.us <= 0 || p->acked_send_time.us == 0 ||
            !peer_is_valid_voter(c, to) || p->status.term != c->state.term)
                return;
        /* The grant names the newest version, even if it is not committed (rule 10). That version may have
         * taken a group from the peer, on the assumption that all of the peer's leases had expired. The peer
         * must therefore not get a new lease until it has that version. */
        *g = (struct lease_grant){.present = true,
                                  .seq = p->proven_seq,
                                  .length = length,
                                  .version = c->state.document.version};
        /* Record when this lease ends at the latest. The peer measures the lease from when it sent its last
         * message, which was before that message arrived here (`heard`). Further heartbeats to a silent node
         * therefore do not extend its lease. */
        p->granted_until =
                instant_max(p->granted_until,
                            instant_add(p->heard, span_us(length.us + length.us * 2 * DRIFT_PERCENT / 100)));
}

/* Returns whether the replicated state must be withheld from the node. After a network partition with a weak
 * arbiter, the node may still run a group that the leader has taken from it. resolve_split_brain() in
 * placement/assignment.c is about to return that group to the node, and the current version would make the
 * node stop it. */
static bool must_withhold_replicated_state(const struct cluster *c, uint8_t to)
{
        if (arbiter_active_type(c) != CLUSTER_ARBITER_WEAK)
                return false;
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct assignment *a = group_assignment(c, g);
                for (uint8_t i = 0; a && i < a->unconfirmed_count; i++)
                        if (a->unconfirmed[i].node == to && eligibility_of_node(c, g, to) == ELIGIBILITY_OK &&
                            peer_holds_epoch(c, to, g, a->unconfirmed[i].epoch) &&
                            !freeze_is_reported(peer_group_report(c, to, g)))
                                return true;
        }
        return false;
}

static bool is_replicated_state_due(const struct cluster *c, instant now, uint8_t to)
{
        const struct peer *p = &c->peer[to];
        bool led = c->leader != NODE_NONE && span_between(c->leader_heard, now).us < c->timing.election.us;
        bool candidate = p->status.term >= c->state.term && !led;

        if (c->role != ROLE_LEADER && !candidate)
                return false;
        if (!peer_heard_within(c, to, c->timing.dead) || c->state.document.version.n == 0 ||
            version_compare(p->status.newest, c->state.document.version) >= 0)
                return false;
        return instant_reached(now, p->document_due) && !must_withhold_replicated_state(c, to);
}

static void attach_replicated_state(struct cluster *c, instant now, uint8_t to, struct message *m)
{
        struct peer *p = &c->peer[to];

        if (!is_replicated_state_due(c, now, to) && !forced_quorum_must_send_state(c, to, now))
                return;
        m->has_document = true;
        document_copy(&m->document, &c->state.document);
        p->document_due =
                instant_add(now, span_min(span_us(c->timing.heartbeat.us / 2), c->timing.retransmit));
}

static void attach_command_or_result(struct cluster *c, uint8_t to, struct message *m)
{
        struct peer *p = &c->peer[to];

        if (command_is_ready(c) && is_follower_of(c, to) && cluster_node_indices_match(c))
                m->command = c->command[0];
        if (c->role == ROLE_LEADER && p->result.id &&
            version_compare(c->committed.version, p->result_due) >= 0)
                m->result = p->result;
}

static void fill_sender_status(const struct cluster *c, instant now, uint8_t to, struct message *m)
{
        const struct peer *p = &c->peer[to];

        m->from = c->settings->self;
        m->to = to;
        m->from_id = c->settings->node_id[m->from];
        m->to_id = c->settings->node_id[to];
        m->incarnation = c->self;
        m->members = cluster_membership_digest(c);
        m->config = c->settings->config;
        m->feature_level = cluster_supported_feature_level(c);
        m->invalid_voter = !c->valid;
        m->history = history_build_report(c, to);
        m->leaving = c->leaving;
        m->resigned = c->resigned;
        m->left = c->left;
        m->detached = c->detach.state != DETACH_NONE;
        m->is_leader = c->role == ROLE_LEADER;
        m->watchdog = c->watchdog;
        m->disk_error = c->persistence.error;
        m->penalty = c->penalty;
        m->term = persistence_must_withhold_term(c) ? c->saved_term : c->state.term;
        m->leader = c->leader;
        m->newest = c->saved_version;
        m->committed = c->committed.version;
        m->echo = (struct message_echo){.incarnation = p->incarnation, .seq = p->heard_seq};
        for (uint8_t l = 0; l < c->settings->link_count; l++)
                if (p->link[l].heard.us && span_between(p->link[l].heard, now).us < c->timing.dead.us)
                        m->working_links |= (uint8_t)(1U << l);
        m->group_count = c->settings->group_count;
        for (uint8_t g = 0; g < m->group_count; g++) {
                m->group[g] = ownership_build_report(c, g);
                m->not_ready |= (uint64_t)c->ownership[g].not_ready << g;
        }
        unconfigured_fill_message(c, m);
        lock_add_request_to_message(c, m);
        for (uint8_t g = 0; g < c->settings->group_count; g++)
                if (is_replicated(c, g))
                        m->replica[m->replica_count++] = replication_build_report(c, g);
}

void peer_record_reply(const struct cluster *c, struct peer *p, const struct sent_message *s)
{
        p->retransmit_due = INSTANT_NEVER;
        if (s)
                p->round_trip = span_between(s->at, c->now);
}

/* Schedules a retransmission in case the message gets no reply, if the timing enables retransmission. A
 * leader stops retransmitting when the peer has not acknowledged anything for the failure timeout. A follower
 * stops when its own lease has expired. */
static void schedule_retransmission(struct cluster *c, instant now, uint8_t to, const struct message *m)
{
        struct peer *p = &c->peer[to];
        bool expects_reply =
                m->wants_ack ? has_recent_ack(c, to, now) : instant_before(now, c->shared.lease_end);

        if (!m->wants_ack && !m->wants_grant)
                return;
        p->retransmit_due = INSTANT_NEVER;
        if (timing_uses_retransmission(&c->timing) && expects_reply)
                p->retransmit_due =
                        instant_add(now, span_max(c->timing.retransmit, span_multiply(p->round_trip, 2)));
}

void cluster_build_message(struct cluster *c, instant now, uint8_t to, struct message *ret_message)
{
        struct message *m = ret_message;
        struct peer *p = &c->peer[to];

        assert(to < c->settings->node_count && !is_self(c, to));
        memset(m, 0, offsetof(struct message, group));
        fill_sender_status(c, now, to, m);
        assign_sequence_number(c, now, to, m);
        fill_ballot(c, now, to, &m->ballot);
        m->wants_ack = m->is_leader && p->heartbeat_pending;
        if (is_follower_of(c, to) && c->valid && p->leader_seq) {
                m->ack = (struct heartbeat_ack){.present = true, .term = c->state.term, .seq = p->leader_seq};
                m->wants_grant = p->ack_pending;
        }
        p->ack_pending = false;
        schedule_retransmission(c, now, to, m);
        fill_lease_grant(c, now, to, &m->grant);
        m->readmits = m->is_leader && !peer_is_valid_voter(c, to) && instant_before(now, c->leader_lease_end);
        tuning_fill_report(c, now, to, &m->delays);
        restart_cost_fill_report(c, now, to, &m->restart);
        attach_command_or_result(c, to, m);
        attach_replicated_state(c, now, to, m);
        schedule_next_heartbeat(c, now, to);
}
