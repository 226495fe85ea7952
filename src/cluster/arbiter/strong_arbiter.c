/* Decides when requests are sent to a strong arbiter, and processes its replies. A strong arbiter is one more
 * voter that never becomes the leader (docs/internals/rules.md, rules 1, 4, 6, 7 and 20). arbiter.h defines
 * the requests and what each reply guarantees. */
#include "cluster/cluster_internal.h"

span arbiter_failure_timeout(const struct cluster *c)
{
        return arbiter_is_consulted(c) ? span_max(c->timing.dead, c->settings->arbiter_dead) : c->timing.dead;
}

span arbiter_lease_duration(const struct cluster *c)
{
        return arbiter_is_strong(c) ? timing_arbiter_lease(&c->timing, c->settings->arbiter_dead)
                                    : c->timing.lease;
}

/* --- Requests --- */

/* Returns the interval of the ARBITER_PROBE requests, which check in normal operation that the arbiter is
 * reachable and has not lost its state. */
static span probe_interval(const struct cluster *c)
{
        return span_max(span_s(1), span_multiply(c->timing.heartbeat, 2));
}

static enum arbiter_request_type choose_request_type(const struct cluster *c)
{
        if (instant_reached(c->now, c->arbiter_needed_until))
                return ARBITER_PROBE;
        if (c->campaign == BALLOT_PREVOTE)
                return ARBITER_PREVOTE;
        if (c->campaign == BALLOT_VOTE)
                return ARBITER_VOTE;
        return c->role == ROLE_LEADER ? ARBITER_RENEW : ARBITER_PROBE;
}

static bool has_arbiter_already_voted(const struct cluster *c, enum arbiter_request_type ask)
{
        return (ask == ARBITER_PREVOTE && c->arbiter.prevoted) || (ask == ARBITER_VOTE && c->arbiter.voted);
}

void arbiter_prepare_request(struct cluster *c)
{
        struct arbiter_request *q = &c->output->arbiter_request;
        const struct document *d = &c->state.document;

        if (!arbiter_is_consulted(c) || c->left || persistence_must_withhold_term(c))
                return;
        enum arbiter_request_type ask = choose_request_type(c);
        if (ask == ARBITER_PROBE && instant_reached(c->now, c->arbiter_needed_until))
                c->arbiter.vote_logged = false;
        uint32_t term = c->state.term + (ask == ARBITER_PREVOTE);
        bool without = c->role == ROLE_LEADER && instant_before(c->now, leader_lease_end_without_arbiter(c));
        bool keep = (ask == ARBITER_RENEW || (without && c->arbiter.state_lost)) &&
                    !version_equal(c->arbiter.stored, d->version);
        struct version to_keep = keep ? d->version : (struct version){0};
        bool changed =
                ask != ARBITER_PROBE && (ask != c->arbiter.request_type || term != c->arbiter.request_term ||
                                         (keep && !version_equal(to_keep, c->arbiter.request_version)));

        if ((!changed && !instant_reached(c->now, c->arbiter_due)) || has_arbiter_already_voted(c, ask))
                return;
        *q = (struct arbiter_request){.type = ask,
                                      .term = term,
                                      .newest = c->saved_version,
                                      .may_readmit = without,
                                      .document = keep ? d : nullptr,
                                      .watermark = c->state.arbiter_watermark,
                                      .mark = history_mark_for_arbiter(c),
                                      .election = c->timing.election,
                                      .dead = c->timing.dead,
                                      .promise_duration = arbiter_failure_timeout(c)};
        c->arbiter.request_type = ask;
        c->arbiter.request_term = term;
        c->arbiter.request_version = to_keep;
        c->arbiter_due = instant_add(c->now, ask == ARBITER_PROBE ? probe_interval(c) : c->timing.retransmit);
}

/* --- Replies --- */

/* Logs that the arbiter does not respond, once per outage, so that the event log shows when it was
 * unreachable. */
static void log_arbiter_unreachable(struct cluster *c, const char *text)
{
        span maximum = span_max(span_multiply(probe_interval(c), 2), arbiter_failure_timeout(c));

        if (c->arbiter.outage_logged ||
            span_between(instant_max(c->arbiter.answered, c->started), c->now).us < maximum.us)
                return;
        c->arbiter.outage_logged = true;
        cluster_log(
                c, EVENT_QUORUM, CODE_ARBITER_UNREACHABLE, "",
                "the arbiter does not respond%s%s; groups keep running as long as more than half of the nodes are online and connected",
                text ? ": " : "", text ? text : "");
}

static void log_arbiter_reply(struct cluster *c, const struct arbiter_reply *a, const char *text)
{
        bool asked_much = a->type != ARBITER_PROBE && a->type != ARBITER_PREVOTE;
        /* If the only link is slow, the leader requests the vote again after each heartbeat. */
        bool is_repeated =
                a->term == c->arbiter.decided_term && instant_before(c->now, c->arbiter.quiet_until);

        if (c->arbiter.outage_logged)
                cluster_log(c, EVENT_QUORUM, CODE_ARBITER_REACHABLE, "", "the arbiter responds again");
        if (a->state_lost && !c->arbiter.state_lost)
                cluster_log(
                        c, EVENT_QUORUM,
                        a->state_outdated ? CODE_ARBITER_STATE_OUTDATED : CODE_ARBITER_STATE_LOST, "",
                        "%s, so the arbiter cannot vote for now; haven repairs this automatically as soon as more than half of the nodes are online and connected",
                        a->state_outdated
                                ? "the saved state of the arbiter is out of date, possibly because it was restored from a backup"
                                : "the arbiter has lost its state");
        else if (!a->state_lost && c->arbiter.state_lost)
                cluster_log(c, EVENT_QUORUM, CODE_ARBITER_READMITTED, "",
                            "the arbiter can vote again, because haven has repaired its saved state");
        if (asked_much && (a->granted == c->arbiter_refused || (!c->arbiter.vote_logged && !is_repeated)))
                cluster_log(c, EVENT_QUORUM,
                            a->granted ? CODE_ARBITER_VOTE_GRANTED : CODE_ARBITER_VOTE_DENIED, "",
                            "the arbiter %s in leader election %u%s%s",
                            a->granted ? "votes for this node" : "does not vote for this node", a->term,
                            text ? ": " : "", text ? text : "");
        if (asked_much) {
                c->arbiter_refused = !a->granted;
                c->arbiter.decided_term = a->term;
                c->arbiter.quiet_until = instant_add(c->now, span_s(10));
        }
        c->arbiter.vote_logged |= asked_much;
        c->arbiter.outage_logged = false;
        c->arbiter.state_outdated = a->state_lost && (a->state_outdated || c->arbiter.state_outdated);
        c->arbiter.state_lost = a->state_lost;
}

/* Saves the highest term and version that the arbiter has reported, so that a restore of the arbiter from an
 * old copy can be detected (rule 6). The record is reset when the arbiter itself reports that it has no
 * state. */
static void record_highest_arbiter_state(struct cluster *c, const struct arbiter_reply *a)
{
        struct arbiter_watermark *watermark = &c->state.arbiter_watermark, was = *watermark;

        if (a->state_lost)
                *watermark = (struct arbiter_watermark){0};
        else if (a->highest_term > watermark->term)
                watermark->term = a->highest_term;
        if (!a->state_lost && a->highest_term && version_compare(a->stored, watermark->version) > 0)
                watermark->version = a->stored;
        if (watermark->term != was.term || !version_equal(watermark->version, was.version))
                cluster_request_save(c);
}

static void record_arbiter_vote(struct cluster *c, const struct arbiter_reply *a, instant asked)
{
        if (instant_before(asked, c->campaign_began))
                return;
        if (a->type == ARBITER_PREVOTE && c->campaign == BALLOT_PREVOTE && a->term == c->state.term + 1)
                c->arbiter.prevoted = true;
        if (a->type == ARBITER_VOTE && c->campaign == BALLOT_VOTE && a->term == c->state.term &&
            !c->arbiter.voted) {
                c->arbiter.voted = true;
                election_wait_for_old_leases(c, a->age);
                election_delay_failovers(c, a->lease_remaining);
        }
}

/* Returns whether the fence arbiter reports that the peer was powered off during this leader's term. */
static bool was_peer_fenced_in_term(const struct cluster *c, const struct arbiter_reply *a, instant asked)
{
        return c->settings->arbiter_stateless && a->granted && a->age.us > 0 &&
               a->age.us < span_between(c->elected, asked).us;
}

void arbiter_strong_on_reply(struct cluster *c, const struct cluster_event *event)
{
        const struct arbiter_reply *a = event->arbiter;

        if (!a) {
                log_arbiter_unreachable(c, event->text);
                return;
        }
        history_check_arbiter_reply(c, a);
        /* Ignore the reply if the request is older than the arbiter's failure timeout. Whatever the arbiter
         * promised in that reply has expired. */
        if (span_between(event->requested_at, c->now).us >= arbiter_failure_timeout(c).us)
                return;
        tuning_on_arbiter_reply(c, event->requested_at);
        c->arbiter.answered = c->now;
        log_arbiter_reply(c, a, event->text);
        record_highest_arbiter_state(c, a);
        c->arbiter.stored = a->stored;
        if (a->state_lost)
                c->arbiter.stored = (struct version){0};
        bool has_state = c->valid || c->state.history.reverted;
        if (a->highest_term > c->state.term && has_state)
                election_raise_term(c, a->highest_term);
        /* Adopt the arbiter's replicated state if it is newer than this node's (rule 7). A leader does not
         * adopt it, because the leader's own version is the newest of its term. */
        if (a->document && c->role != ROLE_LEADER && has_state &&
            version_compare(a->document->version, c->state.document.version) > 0)
                document_adopt(c, a->document, NODE_NONE);
        if (a->vote_conflict && a->type == ARBITER_RENEW && a->term == c->state.term)
                election_restart(c, "the arbiter voted for another node in this leader election");
        /* The leader needs the high term of an election without its peer (replication rule K3). */
        if (a->type == ARBITER_RENEW && was_peer_fenced_in_term(c, a, event->requested_at))
                election_restart(c, "the other node is off, so this node continues alone in a new election");
        if (!a->granted || a->state_lost)
                return;
        record_arbiter_vote(c, a, event->requested_at);
        if (a->type == ARBITER_RENEW && c->role == ROLE_LEADER && a->term == c->state.term) {
                arbiter_postpone_request(c, event->requested_at);
                c->arbiter.renewed = instant_max(c->arbiter.renewed, event->requested_at);
        }
}
