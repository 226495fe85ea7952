/* Builds outgoing messages, and decides when to send them. Each message carries the complete state of its
 * sender. A message is sent when something has changed or a reply is due, and otherwise once per heartbeat
 * interval.
 *
 * In normal operation, the leader and each follower exchange three messages per interval: the leader's
 * heartbeat, the follower's immediate acknowledgment, and the leader's immediate grant. The acknowledgment
 * serves as the follower's heartbeat, so a follower sends to the leader on its own only if the leader's
 * heartbeat is missing.
 *
 * If leases are shorter than two heartbeat intervals, lost messages are retransmitted (`again` in timing/timing.h).
 * The leader repeats a heartbeat that is not acknowledged, and a follower repeats an acknowledgment that is
 * not followed by a grant. */
#include "cluster/cluster_internal.h"
#include "cluster/freeze/freeze.h"

#include <assert.h>
#include <string.h>

static bool follows(const struct cluster *c, uint8_t node)
{
        return c->role == ROLE_FOLLOWER && c->leader == node;
}

/* Retransmits a heartbeat or an acknowledgment whose reply is overdue. */
static void repeat(struct cluster *c, uint8_t node)
{
        struct peer *p = &c->peer[node];

        if (!instant_reached(c->now, p->again_due))
                return;
        p->again_due = INSTANT_NEVER;
        p->beat |= c->role == ROLE_LEADER;
        if (follows(c, node))
                p->owes_answer = p->speak = true;
}

void speak_settle(struct cluster *c)
{
        for (uint8_t i = 0; i < c->settings->node_count; i++) {
                struct peer *p = &c->peer[i];
                if (is_self(c, i) || c->settings->vacant & 1ULL << i)
                        continue;
                if (c->edited)
                        p->document_due = INSTANT_LONG_AGO;
                p->beat = c->changed || instant_reached(c->now, p->beat_due);
                repeat(c, i);
                if (p->beat || p->speak)
                        c->todo->speak_to |= 1ULL << i;
                p->speak = false;
        }
}

instant speak_due(const struct cluster *c)
{
        instant due = INSTANT_NEVER;

        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (!is_self(c, i) && !(c->settings->vacant & 1ULL << i))
                        due = instant_min(due, instant_min(c->peer[i].beat_due, c->peer[i].again_due));
        /* Wake up even without peers, because a single node renews its lease in each step. */
        return instant_min(due, instant_add(c->stepped, c->timing.heartbeat));
}

/* Returns whether the node has recently acknowledged this leader, or has not had time to learn of the
 * election yet. */
static bool answers(const struct cluster *c, uint8_t node, instant now)
{
        return span_between(instant_max(c->peer[node].answered, c->elected), now).us < c->timing.dead.us;
}

/* Returns the interval between messages to the node when nothing else triggers one. */
static span pace_to(const struct cluster *c, uint8_t to, instant now)
{
        const struct timing *t = &c->timing;

        if (c->role == ROLE_CANDIDATE)
                return t->again;
        /* A valid voter waits for longer than one interval, so that the leader's heartbeat comes first. */
        if (follows(c, to))
                return span_min(span_us(t->heartbeat.us * 3 / 2),
                                c->valid ? span_add(t->heartbeat, span_times(t->again, 2))
                                         : span_times(t->apart, 2));
        if (c->role == ROLE_LEADER && (answers(c, to, now) || !peer_heard_within(c, to, t->dead)))
                return t->heartbeat;
        return t->apart;
}

static void next_beat(struct cluster *c, instant now, uint8_t to)
{
        struct peer *p = &c->peer[to];

        /* A grant or a retransmission does not shift the leader's next heartbeat. All followers thus hear the
         * leader at the same time, and their election timeouts expire together. Otherwise one of them could
         * refuse to vote for the leader's successor. */
        if (c->role == ROLE_LEADER && (!p->beat || (!c->changed && instant_before(now, p->beat_due))))
                return;
        span heartbeat = pace_to(c, to, now);
        p->beat_due = instant_add(p->beat_due, heartbeat);
        if (instant_reached(now, p->beat_due) || instant_before(instant_add(now, heartbeat), p->beat_due))
                p->beat_due = instant_add(now, heartbeat);
}

static void number(struct cluster *c, instant now, uint8_t to, struct message *m)
{
        struct peer *p = &c->peer[to];

        m->seq = p->next_seq++;
        p->sent[m->seq % SENT_MAX] = (struct sent){
                .seq = m->seq, .at = now, .led_term = c->role == ROLE_LEADER ? c->state.term : 0};
}

static void say_ballot(struct cluster *c, instant now, uint8_t to, struct ballot *b)
{
        const struct peer *p = &c->peer[to];
        bool reply_prevote = p->prevote_given && p->prevote_term > c->state.term;
        bool asked = c->campaign == BALLOT_PREVOTE ? p->prevoted : p->voted;

        if (term_is_unsaid(c))
                return;
        if (c->campaign != BALLOT_NONE && !asked && !(reply_prevote && to < c->settings->self)) {
                b->kind = c->campaign;
                b->term = c->state.term + (c->campaign == BALLOT_PREVOTE);
        } else if (reply_prevote) {
                *b = (struct ballot){
                        .kind = BALLOT_PREVOTE, .term = p->prevote_term, .reply = true, .granted = true};
        } else if (c->state.voted_for == to && c->saved_vote == to && c->saved_term == c->state.term &&
                   c->valid && c->leader != to) {
                *b = (struct ballot){
                        .kind = BALLOT_VOTE, .term = c->state.term, .reply = true, .granted = true};
                b->age = span_max(SPAN_ZERO, span_between(c->promise.last_answer, now));
        }
}

static void say_grant(struct cluster *c, instant now, uint8_t to, struct grant *g)
{
        struct peer *p = &c->peer[to];
        span length = grant_length(c, now);

        assert(length.us <= span_between(now, c->lead_lease_end).us); /* rule 9 */
        if (c->role != ROLE_LEADER || length.us <= 0 || p->answered.us == 0 || !peer_counts(c, to) ||
            p->is.term != c->state.term)
                return;
        /* The grant names the newest version, even if it is not committed (rule 10). That version may have
         * taken a group from the peer, on the assumption that all of the peer's leases had expired. The peer
         * must therefore not get a new lease until it has that version. */
        *g = (struct grant){.present = true,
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
 * arbiter, the node may still run a group for which it has a debt. heal() in placement/leader_decisions.c is about to return that
 * group to the node, and the current version would make the node stop it. */
static bool document_would_harm(const struct cluster *c, uint8_t to)
{
        if (arbiter_kind(c) != CLUSTER_ARBITER_WEAK)
                return false;
        for (uint8_t g = 0; g < c->settings->group_count; g++) {
                const struct assignment *a = assigned(c, g);
                for (uint8_t i = 0; a && i < a->debt_count; i++)
                        if (a->debt[i].node == to && fitness(c, g, to) == PLACE_FIT &&
                            peer_holds(c, to, g, a->debt[i].epoch) && !freeze_is_reported(hold_of(c, to, g)))
                                return true;
        }
        return false;
}

static void say_document(struct cluster *c, instant now, uint8_t to, struct message *m)
{
        struct peer *p = &c->peer[to];
        bool led = c->leader != NODE_NONE && span_between(c->leader_heard, now).us < c->timing.election.us;
        bool candidate = p->is.term >= c->state.term && !led;

        if (c->role != ROLE_LEADER && !candidate)
                return;
        if (!peer_heard_within(c, to, c->timing.dead) || c->state.document.version.n == 0 ||
            version_compare(p->is.newest, c->state.document.version) >= 0)
                return;
        if (instant_before(now, p->document_due) || document_would_harm(c, to))
                return;
        m->has_document = true;
        document_copy(&m->document, &c->state.document);
        p->document_due = instant_add(now, span_min(span_us(c->timing.heartbeat.us / 2), c->timing.again));
}

static void say_order(struct cluster *c, uint8_t to, struct message *m)
{
        struct peer *p = &c->peer[to];

        bool known = c->order_count && (c->order[0].kind != ORDER_ACCEPT || copies_in_force(c));

        if (known && order_is_scoped_maintenance(c->order[0].kind))
                known = p->is.feature_level >= FEATURE_MAINTENANCE;
        if (known && follows(c, to) && arranged(c))
                m->order = c->order[0];
        if (c->role == ROLE_LEADER && p->result.id &&
            version_compare(c->committed.version, p->result_due) >= 0)
                m->result = p->result;
}

static void say_self(const struct cluster *c, instant now, uint8_t to, struct message *m)
{
        const struct peer *p = &c->peer[to];

        m->from = c->settings->self;
        m->to = to;
        m->from_id = c->settings->node_id[m->from];
        m->to_id = c->settings->node_id[to];
        m->incarnation = c->self;
        m->members = members(c);
        m->config = c->settings->config;
        m->feature_level = feature_level(c);
        m->invalid_voter = !c->valid;
        m->leaving = c->leaving;
        m->resigned = c->resigned;
        m->left = c->left;
        m->detached = c->detach.state != DETACH_NONE;
        m->leads = c->role == ROLE_LEADER;
        m->watchdog = c->watchdog;
        m->disk_error = c->memory.error;
        m->penalty = c->penalty;
        m->term = term_is_unsaid(c) ? c->saved_term : c->state.term;
        m->leader = c->leader;
        m->newest = c->saved_version;
        m->committed = c->committed.version;
        m->echo = (struct echo){.of = p->incarnation, .seq = p->heard_seq};
        for (uint8_t l = 0; l < c->settings->link_count; l++)
                if (p->link[l].heard.us && span_between(p->link[l].heard, now).us < c->timing.dead.us)
                        m->hears |= (uint8_t)(1U << l);
        m->hold_count = c->settings->group_count;
        for (uint8_t g = 0; g < m->hold_count; g++) {
                m->hold[g] = tenure_hold(c, g);
                m->unable |= (uint64_t)c->tenure[g].unable << g;
        }
        unnamed_say(c, m);
        lock_say(c, m);
        for (uint8_t g = 0; g < c->settings->group_count; g++)
                if (has_copies(c, g))
                        m->copy[m->copy_count++] = copies_say(c, g);
}

void speak_answered(const struct cluster *c, struct peer *p, const struct sent *s)
{
        p->again_due = INSTANT_NEVER;
        if (s)
                p->way = span_between(s->at, c->now);
}

/* Schedules a retransmission in case the message gets no reply, if the timing enables retransmission. A
 * leader stops retransmitting when the peer has not acknowledged anything for the failure timeout. A follower
 * stops when its own lease has expired. */
static void expect_answer(struct cluster *c, instant now, uint8_t to, const struct message *m)
{
        struct peer *p = &c->peer[to];
        bool hopes = m->wants_answer ? answers(c, to, now) : instant_before(now, c->promise.lease_end);

        if (!m->wants_answer && !m->wants_grant)
                return;
        p->again_due = INSTANT_NEVER;
        if (timing_asks(&c->timing) && hopes)
                p->again_due = instant_add(now, span_max(c->timing.again, span_times(p->way, 2)));
}

void cluster_speak(struct cluster *c, instant now, uint8_t to, struct message *ret_message)
{
        struct message *m = ret_message;
        struct peer *p = &c->peer[to];

        assert(to < c->settings->node_count && !is_self(c, to));
        memset(m, 0, offsetof(struct message, hold));
        say_self(c, now, to, m);
        number(c, now, to, m);
        say_ballot(c, now, to, &m->ballot);
        m->wants_answer = m->leads && p->beat;
        if (follows(c, to) && c->valid && p->lead_seq) {
                m->answer = (struct answer){.present = true, .term = c->state.term, .seq = p->lead_seq};
                m->wants_grant = p->owes_answer;
        }
        p->owes_answer = false;
        expect_answer(c, now, to, m);
        say_grant(c, now, to, &m->grant);
        m->readmits = m->leads && !peer_counts(c, to) && instant_before(now, c->lead_lease_end);
        pacing_say(c, now, to, &m->pace);
        restart_cost_say(c, now, to, &m->restart);
        say_order(c, to, m);
        say_document(c, now, to, m);
        next_beat(c, now, to);
}
