/* Leader election: terms, candidacies and votes (docs/internals/rules.md, rules 1-8). The protocol follows
 * Raft, with pre-votes (sections 5.2 and 9.6).
 *
 * A leader is elected quickly, but waits before it takes groups from silent nodes. A voter refuses to vote
 * only within the election timeout (E) after a message from its leader. Each vote states how long ago the
 * voter last acknowledged a leader. The new leader takes no group from a silent node until every lease that
 * these acknowledgments could support has expired. */
#include "cluster/cluster_internal.h"

#include <assert.h>

/* By how much a node raises the term if it has the newest replicated state and holds an election without its
 * peer. next_term() explains why. */
#define SOLO_ELECTION_TERM_INCREMENT 16
/* interval between attempts to replace a leader that cannot write its state */
#define REELECTION_INTERVAL span_s(2)
/* A network link counts for this long after the failure timeout, so that a short outage changes no leader. */
#define NETWORK_GRACE_TIME span_s(2)

/* Returns whether another node is the leader and was heard within the election timeout. */
static bool has_active_leader(const struct cluster *c)
{
        return c->leader != NODE_NONE && !is_self(c, c->leader) &&
               span_between(c->leader_heard, c->now).us < c->timing.election.us;
}

/* Returns whether the peer has been heard lately on a link other than a serial cable or a disk. */
static bool is_on_network(const struct cluster *c, uint8_t node)
{
        for (uint8_t l = 0; l < c->settings->link_count; l++) {
                instant heard = c->peer[node].link[l].heard;
                if (!(c->settings->slow_links & 1U << l) && heard.us &&
                    span_between(heard, c->now).us < span_add(c->timing.dead, NETWORK_GRACE_TIME).us)
                        return true;
        }
        return false;
}

/* Returns whether only slow links reach the leader, while the network connects a majority of the nodes. */
static bool is_leader_off_network(const struct cluster *c)
{
        uint64_t nodes = 1ULL << c->settings->self;

        if (!c->settings->slow_links || is_on_network(c, c->leader))
                return false;
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (!is_self(c, i) && is_on_network(c, i) && peer_is_online(c, i))
                        nodes |= 1ULL << i;
        return voters_have_quorum(c, nodes, false);
}

/* Returns when this node may try to replace a leader that is unfit (rule 33), or INSTANT_NEVER. */
static instant reelection_deadline(const struct cluster *c)
{
        if (c->leader == NODE_NONE || is_self(c, c->leader) ||
            !(persistence_peer_forfeits_vote(c, c->leader) || is_leader_off_network(c)))
                return INSTANT_NEVER;
        return c->replace_leader_due;
}

static span time_since_last_ack(const struct cluster *c)
{
        return span_max(SPAN_ZERO, span_between(c->shared.last_ack, c->now));
}

static void set_role(struct cluster *c, enum election_role role)
{
        c->role = role;
        c->changed = true;
}

static void campaign_stop(struct cluster *c)
{
        c->campaign = BALLOT_NONE;
        c->prevoted = c->voted = false;
        for (uint8_t i = 0; i < c->settings->node_count; i++)
                c->peer[i].prevoted = c->peer[i].voted = false;
        c->arbiter.prevoted = c->arbiter.voted = false;
}

/* Schedules the next candidacy. Candidates are staggered by node index, so that the first one usually wins.
 * The stagger grows with each failed attempt, and starts over after four. */
static void campaign_schedule(struct cluster *c, instant from)
{
        const struct timing *t = &c->timing;
        span rank = span_multiply(t->stagger, c->settings->self * (1 + c->tries % 4));

        c->campaign_due = instant_add(from, span_add(t->election, rank));
}

void election_step_down(struct cluster *c, const char *why)
{
        if (c->role == ROLE_LEADER) {
                /* Votes report when this node last supported a leader. A leader supports itself and grants
                 * leases until it steps down, so record the present time (rule 2). */
                c->shared.last_ack = c->now;
                cluster_log(c, EVENT_LEADER, CODE_LEADER_STEPPED_DOWN,
                            cluster_node_name(c, c->settings->self),
                            "stepped down as cluster leader (election %u): %s", c->state.term, why);
        }
        campaign_stop(c);
        c->leader_lease_end = INSTANT_LONG_AGO;
        if (is_self(c, c->leader))
                c->leader = NODE_NONE;
        set_role(c, ROLE_FOLLOWER);
        campaign_schedule(c, c->now);
}

void election_raise_term(struct cluster *c, uint32_t term)
{
        if (c->role != ROLE_FOLLOWER)
                election_step_down(c, "another node has started a new leader election");
        assert(term > c->state.term); /* rule 4 */
        if (term - c->state.term >= FORCED_TERM_INCREMENT)
                forced_quorum_end_assignments(c);
        c->state.term = term;
        c->state.voted_for = NODE_NONE;
        c->leader = NODE_NONE;
        c->resigned = false;
        cluster_request_save(c);
}

void election_regain_vote(struct cluster *c, uint8_t node)
{
        c->valid = c->changed = true;
        c->state.history.reverted = false;
        c->state.voted_for = node;
        cluster_request_save(c);
}

/* Steps down and starts a new election at once. A leader does this when it cannot renew its lease in the
 * current term, so that it gets a higher term before the existing leases expire. */
void election_restart(struct cluster *c, const char *why)
{
        if (c->role != ROLE_LEADER)
                return;
        election_step_down(c, why);
        c->campaign_due = c->now;
}

/* Resumes a term that the previous haven-core had reached but not saved to disk (rule 5). That haven-core
 * sent no vote in the term, because a vote is sent only when it is on disk. It may, however, have sealed
 * epochs of that term, that is, promised never to start a group under those epochs or lower ones. If this
 * node returned to an older term, all new assignments would have lower epochs, and this node would refuse to
 * start them. */
void election_resume_term(struct cluster *c, uint32_t term)
{
        if (c->valid && term > c->state.term)
                election_raise_term(c, term);
}

/* Returns whether the candidate's replicated state is at least as new as this node's (rule 7). If it is
 * older, send.c sees this from the candidate's `newest`, and sends it the newer version. */
static bool is_candidate_up_to_date(const struct cluster *c, const struct message *m)
{
        return version_compare(m->newest, c->state.document.version) >= 0;
}

/* Returns whether an active leader keeps this node from voting (rules 1 and 2). A request from the leader
 * itself is allowed, because it means that the leader has resigned or that its haven-core has restarted. A
 * follower may also vote against a leader that is unfit (rule 33). */
static bool leader_prevents_vote(const struct cluster *c, uint8_t candidate)
{
        return cluster_is_leader_with_lease(c) ||
               (has_active_leader(c) && c->leader != candidate &&
                !persistence_has_write_error(c, c->leader) &&
                !(is_leader_off_network(c) && is_on_network(c, candidate)));
}

/* Repeats a granted vote or pre-vote at once, if the timing enables retransmission. The candidate has
 * repeated its request, so the reply was lost, and the election must finish before the nodes that run groups
 * lose their leases. Only followers do this, because their messages do not trigger further replies. */
static void resend_granted_vote(struct cluster *c, uint8_t from)
{
        c->peer[from].send_pending |= timing_uses_retransmission(&c->timing) && c->role == ROLE_FOLLOWER;
}

/* Answers a pre-vote request. Every message of a candidate contains the request. The reply is sent at once if
 * it has changed, and otherwise with each heartbeat. Two candidates that answered every request at once would
 * answer each other forever. */
static void handle_prevote_request(struct cluster *c, uint8_t from, const struct message *m)
{
        struct peer *p = &c->peer[from];
        bool given = c->valid && !c->persistence.error && m->ballot.term > c->state.term &&
                     is_candidate_up_to_date(c, m) && !leader_prevents_vote(c, from);

        p->send_pending |= given != p->prevote_given || m->ballot.term != p->prevote_term;
        /* A candidacy against an unfit leader ends with that leader's next message. */
        p->send_pending |=
                given && (c->role == ROLE_CANDIDATE ? c->replacing_leader && from < c->settings->self
                                                    : has_active_leader(c) && c->leader != from);
        if (given)
                resend_granted_vote(c, from);
        p->prevote_term = m->ballot.term;
        p->prevote_given = given;
}

static void handle_vote_request(struct cluster *c, uint8_t from, const struct message *m)
{
        if (m->ballot.term == c->saved_term && c->saved_vote == from)
                resend_granted_vote(c, from);
        if (!c->valid || m->ballot.term != c->state.term || c->state.voted_for != NODE_NONE)
                return;
        if (!is_candidate_up_to_date(c, m)) {
                c->peer[from].send_pending |= instant_reached(c->now, c->peer[from].document_due);
                return;
        }
        if (leader_prevents_vote(c, from) || c->role == ROLE_LEADER)
                return;
        cluster_log(c, EVENT_TRACE, CODE_NONE, cluster_node_name(c, from),
                    "received this node's vote in leader election %u", m->ballot.term);
        assert(c->state.voted_for == NODE_NONE); /* rule 1: one vote per term */
        c->state.voted_for = from;
        if (c->role == ROLE_CANDIDATE)
                election_step_down(c, "this node voted for another candidate");
        campaign_schedule(c, c->now);
        cluster_request_save(c); /* The vote is sent only when it is on disk. */
}

void election_delay_failovers(struct cluster *c, span left)
{
        c->failover_after = instant_max(
                c->failover_after, instant_add(c->now, span_us(left.us + left.us * 2 * DRIFT_PERCENT / 100)));
}

void election_wait_for_old_leases(struct cluster *c, span age)
{
        election_delay_failovers(c, span_max(SPAN_ZERO, span_sub(c->timing.dead, age)));
}

static void record_vote_reply(struct cluster *c, uint8_t from, const struct message *m)
{
        struct peer *p = &c->peer[from];

        if (!m->ballot.granted || m->ballot.type != c->campaign || !peer_is_valid_voter(c, from))
                return;
        if (c->campaign == BALLOT_PREVOTE && m->ballot.term == c->state.term + 1)
                p->prevoted = true;
        if (c->campaign == BALLOT_VOTE && m->ballot.term == c->state.term && !p->voted) {
                p->voted = true;
                election_wait_for_old_leases(c, m->ballot.age);
        }
}

void election_on_message(struct cluster *c, uint8_t from, const struct message *m)
{
        if (from == c->leader && (m->resigned || m->left)) {
                cluster_log(
                        c, EVENT_LEADER, CODE_LEADER_RESIGNED, cluster_node_name(c, from),
                        "resigned as cluster leader (election %u); the remaining nodes elect a new leader",
                        m->term);
                c->leader = NODE_NONE;
                c->campaign_due = instant_add(c->now, span_multiply(c->timing.stagger, c->settings->self));
        }
        /* Withdraw a granted pre-vote when a leader is active again. The pre-vote is repeated with each
         * heartbeat, so the candidate could otherwise use it to depose that leader at any later time. */
        if (c->peer[from].prevote_given && leader_prevents_vote(c, from))
                c->peer[from].prevote_given = false;
        if (m->ballot.type == BALLOT_NONE)
                return;
        if (m->ballot.reply)
                record_vote_reply(c, from, m);
        else if (m->invalid_voter)
                return;
        else if (m->ballot.type == BALLOT_PREVOTE)
                handle_prevote_request(c, from, m);
        else
                handle_vote_request(c, from, m);
}

static void campaign_begin(struct cluster *c)
{
        const struct timing *t = &c->timing;

        campaign_stop(c);
        c->resigned = false;
        c->campaign = BALLOT_PREVOTE;
        c->campaign_began = c->now;
        c->campaign_end = instant_add(c->now, span_multiply(t->peer_interval, 3));
        c->leader = NODE_NONE;
        c->prevoted = true;
        c->arbiter_due = c->now;
        set_role(c, ROLE_CANDIDATE);
        arbiter_check_if_needed(c);
}

/* Returns a bit mask of the peers that have granted this node their vote (if `real` is set) or their pre-vote
 * (otherwise). */
static uint64_t supporting_peers(const struct cluster *c, bool real)
{
        uint64_t nodes = 0;

        for (uint8_t i = 0; i < c->settings->node_count; i++)
                if (!is_self(c, i) && (real ? c->peer[i].voted : c->peer[i].prevoted))
                        nodes |= 1ULL << i;
        return nodes;
}

static bool has_quorum_without_arbiter(const struct cluster *c, bool real)
{
        return voters_have_quorum(c, supporting_peers(c, real) | 1ULL << c->settings->self, false);
}

/* Returns the term for this node's candidacy, which is normally the next one (but see replication rule K3).
 *
 * The fence arbiter stores no replicated state, so it may also elect a node that returns alone with an
 * outdated version. When the two nodes reconnect, the version with the higher term is kept. A node that knows
 * that it has the newest version, and continues without its peer, therefore skips several terms, so that its
 * version wins. */
static uint32_t next_term(const struct cluster *c)
{
        bool alone = c->settings->arbiter_stateless && c->has_newest_state &&
                     !has_quorum_without_arbiter(c, false);

        return c->state.term + (alone ? SOLO_ELECTION_TERM_INCREMENT : 1);
}

static void campaign_request_votes(struct cluster *c)
{
        c->state.term = next_term(c);
        c->campaign = BALLOT_VOTE;
        c->campaign_end = instant_add(c->now, span_multiply(c->timing.peer_interval, 3));
        c->state.voted_for = c->settings->self;
        c->failover_after = INSTANT_LONG_AGO;
        c->changed = true;
        cluster_request_save(c);
        cluster_log(
                c, EVENT_TRACE, CODE_NONE, cluster_node_name(c, c->settings->self),
                "starting leader election %u with this node as the candidate, because a majority of the nodes is ready to vote for it",
                c->state.term);
}

static bool has_election_quorum(struct cluster *c, bool own, bool real)
{
        uint64_t nodes = supporting_peers(c, real) | (own ? 1ULL << c->settings->self : 0);
        bool arbiter = real ? c->arbiter.voted : c->arbiter.prevoted;

        /* A node without a replicated state takes the voters from its configuration file, and other nodes may
         * have different files. A strong arbiter's vote therefore does not count in the first election of a
         * cluster, which needs a majority of the nodes (rule 20). */
        if (voters_have_quorum(c, nodes, arbiter && c->state.document.voters != 0))
                return true;
        if (instant_before(c->now, c->listen_until))
                return false;
        return !instant_before(c->arbiter_granted, c->campaign_began) &&
               voters_have_weak_arbiter_quorum(c, nodes, c->timing.election);
}

static void campaign_count_votes(struct cluster *c)
{
        if (c->campaign == BALLOT_PREVOTE && has_election_quorum(c, c->prevoted, false))
                campaign_request_votes(c);
        if (c->campaign != BALLOT_VOTE)
                return;
        if (c->saved_term == c->state.term && c->saved_vote == c->settings->self)
                c->voted = true;
        if (!c->voted || !cluster_node_indices_match(c) || !has_election_quorum(c, true, true))
                return;
        election_wait_for_old_leases(c, time_since_last_ack(c));
        c->weakly_elected =
                arbiter_active_type(c) == CLUSTER_ARBITER_WEAK && !has_quorum_without_arbiter(c, true);
        c->has_newest_state |= !c->settings->arbiter_stateless || has_quorum_without_arbiter(c, true);
        if (c->arbiter_granted.us != 0 && !instant_before(c->arbiter_granted, c->campaign_began))
                election_wait_for_old_leases(c, c->arbiter_age);
        campaign_stop(c);
        c->tries = 0;
        set_role(c, ROLE_LEADER);
        leader_start_term(c);
}

/* Returns when the candidacy is abandoned. An arbiter that is slower than the nodes gets additional time if
 * its vote would complete the quorum. */
static instant campaign_deadline(const struct cluster *c)
{
        bool real = c->campaign == BALLOT_VOTE;
        span more = span_sub(arbiter_failure_timeout(c), c->timing.dead);

        if (more.us == 0 || c->arbiter.outage_logged ||
            !voters_have_quorum(c, supporting_peers(c, real) | 1ULL << c->settings->self, true))
                return c->campaign_end;
        return instant_add(c->campaign_end, more);
}

instant election_deadline(const struct cluster *c)
{
        if (c->role == ROLE_FOLLOWER)
                return c->valid && !c->leaving && !c->persistence.error && is_voter(c, c->settings->self) &&
                                       cluster_node_indices_match(c)
                               ? instant_min(c->campaign_due, reelection_deadline(c))
                               : INSTANT_NEVER;
        return c->role == ROLE_CANDIDATE ? campaign_deadline(c) : INSTANT_NEVER;
}

void election_update(struct cluster *c)
{
        if (c->role == ROLE_FOLLOWER) {
                if (has_active_leader(c))
                        campaign_schedule(c, c->leader_heard);
                if (!instant_reached(c->now, election_deadline(c)))
                        return;
                c->replacing_leader = instant_reached(c->now, reelection_deadline(c));
                c->replace_leader_due =
                        instant_add(c->now, span_add(REELECTION_INTERVAL,
                                                     span_multiply(c->timing.stagger, c->settings->self)));
                campaign_begin(c);
        }
        if (c->role != ROLE_CANDIDATE)
                return;
        campaign_count_votes(c);
        if (c->role == ROLE_CANDIDATE && instant_reached(c->now, campaign_deadline(c))) {
                c->tries++;
                election_step_down(c, "no quorum");
        }
}
