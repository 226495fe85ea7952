/* Decides when requests are sent to a strong arbiter, and processes its replies. A strong arbiter is one more
 * voter that never becomes the leader (docs/rules.md, rules 1, 4, 6, 7 and 20). arbiter.h defines the
 * requests and what each reply guarantees. */
#include "cluster/cluster_internal.h"

#include <stdio.h>

static const char *const ask_names[] = {"nothing", "watch", "prevote", "vote", "renew"};

const char *arbiter_ask_name(enum arbiter_ask ask)
{
        return ask_names[ask];
}

span arbiter_dead(const struct cluster *c)
{
        return arbiter_is_strong(c) ? span_max(c->timing.dead, c->settings->arbiter_dead) : c->timing.dead;
}

span arbiter_lease(const struct cluster *c)
{
        return arbiter_is_strong(c) ? timing_arbiter_lease(&c->timing, c->settings->arbiter_dead)
                                    : c->timing.lease;
}

/* --- Requests --- */

/* Returns the interval of the WATCH requests, which check in normal operation that the arbiter is reachable
 * and has not lost its state. */
static span watch_pace(const struct cluster *c)
{
        return span_max(span_s(1), span_times(c->timing.heartbeat, 2));
}

static enum arbiter_ask what_to_ask(const struct cluster *c)
{
        if (instant_reached(c->now, c->arbiter_needed_until))
                return ARBITER_WATCH;
        if (c->campaign == BALLOT_PREVOTE)
                return ARBITER_PREVOTE;
        if (c->campaign == BALLOT_VOTE)
                return ARBITER_VOTE;
        return c->role == ROLE_LEADER ? ARBITER_RENEW : ARBITER_WATCH;
}

static bool given_already(const struct cluster *c, enum arbiter_ask ask)
{
        return (ask == ARBITER_PREVOTE && c->arbiter.prevoted) || (ask == ARBITER_VOTE && c->arbiter.voted);
}

void arbiter_settle(struct cluster *c)
{
        struct arbiter_question *q = &c->todo->question;
        const struct document *d = &c->state.document;

        if (!arbiter_is_strong(c) || c->left || term_is_unsaid(c))
                return;
        enum arbiter_ask ask = what_to_ask(c);
        if (ask == ARBITER_WATCH && instant_reached(c->now, c->arbiter_needed_until))
                c->arbiter.vote_told = false;
        uint32_t term = c->state.term + (ask == ARBITER_PREVOTE);
        bool without = c->role == ROLE_LEADER && instant_before(c->now, lease_without_arbiter(c));
        bool keep = (ask == ARBITER_RENEW || (without && c->arbiter.lost)) &&
                    !version_equal(c->arbiter.stored, d->version);
        struct version to_keep = keep ? d->version : (struct version){0};
        bool news = ask != ARBITER_WATCH && (ask != c->arbiter.asked || term != c->arbiter.asked_term ||
                                             (keep && !version_equal(to_keep, c->arbiter.asked_to_keep)));

        if ((!news && !instant_reached(c->now, c->arbiter_due)) || given_already(c, ask))
                return;
        *q = (struct arbiter_question){.ask = ask,
                                       .term = term,
                                       .newest = c->saved_version,
                                       .without = without,
                                       .document = keep ? d : NULL,
                                       .told = c->state.told,
                                       .election = c->timing.election,
                                       .dead = c->timing.dead,
                                       .promise = arbiter_dead(c)};
        c->arbiter.asked = ask;
        c->arbiter.asked_term = term;
        c->arbiter.asked_to_keep = to_keep;
        c->arbiter_due = instant_add(c->now, ask == ARBITER_WATCH ? watch_pace(c) : c->timing.again);
}

/* --- Replies --- */

/* Logs that the arbiter does not respond, once per outage, so that the event log shows when it was
 * unreachable. */
static void tell_silence(struct cluster *c, const char *text)
{
        span most = span_max(span_times(watch_pace(c), 2), arbiter_dead(c));

        if (c->arbiter.silent_told ||
            span_between(instant_max(c->arbiter.answered, c->started), c->now).us < most.us)
                return;
        c->arbiter.silent_told = true;
        note(c, NOTE_QUORUM, CODE_ARBITER_UNREACHABLE, "",
             "the arbiter (quorum tiebreaker) does not respond%s%s; groups keep running as long as more than half of the nodes are online and connected",
             text ? ": " : "", text ? text : "");
}

static void tell_answer(struct cluster *c, const struct arbiter_answer *a, const char *text)
{
        bool asked_much = a->ask != ARBITER_WATCH && a->ask != ARBITER_PREVOTE;

        if (c->arbiter.silent_told)
                note(c, NOTE_QUORUM, CODE_ARBITER_REACHABLE, "", "the arbiter responds again");
        if (a->lost && !c->arbiter.lost)
                note(c, NOTE_QUORUM, a->older ? CODE_ARBITER_STATE_OUTDATED : CODE_ARBITER_STATE_LOST, "",
                     "%s, so the arbiter cannot vote for now; haven repairs this automatically as soon as more than half of the nodes are online and connected",
                     a->older
                             ? "the saved state of the arbiter (quorum tiebreaker) is out of date, possibly because it was restored from a backup"
                             : "the arbiter (quorum tiebreaker) has lost its state");
        else if (!a->lost && c->arbiter.lost)
                note(c, NOTE_QUORUM, CODE_ARBITER_READMITTED, "",
                     "the arbiter (quorum tiebreaker) can vote again, because haven has repaired its saved state");
        if (asked_much && (!c->arbiter.vote_told || a->yes == c->arbiter_refused))
                note(c, NOTE_QUORUM, a->yes ? CODE_ARBITER_VOTE_GRANTED : CODE_ARBITER_VOTE_DENIED, "",
                     "the arbiter (quorum tiebreaker) %s in leader election %u%s%s",
                     a->yes ? "votes for this node" : "does not vote for this node", a->term,
                     text ? ": " : "", text ? text : "");
        if (asked_much)
                c->arbiter_refused = !a->yes;
        c->arbiter.vote_told |= asked_much;
        c->arbiter.silent_told = false;
        c->arbiter.older = a->lost && (a->older || c->arbiter.older);
        c->arbiter.lost = a->lost;
}

/* Saves the highest term and version that the arbiter has reported, so that a restore of the arbiter from an
 * old copy can be detected (rule 6). The record is reset when the arbiter itself reports that it has no
 * state. */
static void remember(struct cluster *c, const struct arbiter_answer *a)
{
        struct arbiter_memory *told = &c->state.told, was = *told;

        if (a->lost)
                *told = (struct arbiter_memory){0};
        else if (a->known > told->term)
                told->term = a->known;
        if (!a->lost && a->known && version_compare(a->stored, told->version) > 0)
                told->version = a->stored;
        if (told->term != was.term || !version_equal(told->version, was.version))
                save(c);
}

static void take_vote(struct cluster *c, const struct arbiter_answer *a, instant asked)
{
        if (instant_before(asked, c->campaign_began))
                return;
        if (a->ask == ARBITER_PREVOTE && c->campaign == BALLOT_PREVOTE && a->term == c->state.term + 1)
                c->arbiter.prevoted = true;
        if (a->ask == ARBITER_VOTE && c->campaign == BALLOT_VOTE && a->term == c->state.term &&
            !c->arbiter.voted) {
                c->arbiter.voted = true;
                raise_take_after(c, a->age);
                raise_take_after_left(c, a->left);
        }
}

void arbiter_strong_answered(struct cluster *c, const struct cluster_event *event)
{
        const struct arbiter_answer *a = event->arbiter;

        if (!a) {
                tell_silence(c, event->text);
                return;
        }
        /* Ignore the reply if the request is older than the arbiter's failure timeout. Whatever the arbiter
         * promised in that reply has expired. */
        if (span_between(event->asked, c->now).us >= arbiter_dead(c).us)
                return;
        pacing_arbiter(c, event->asked);
        c->arbiter.answered = c->now;
        tell_answer(c, a, event->text);
        remember(c, a);
        c->arbiter.stored = a->stored;
        if (a->lost)
                c->arbiter.stored = (struct version){0};
        if (a->known > c->state.term && c->valid)
                term_raise(c, a->known);
        /* Adopt the arbiter's replicated state if it is newer than this node's (rule 7). A leader does not
         * adopt it, because the leader's own version is the newest of its term. */
        if (a->document && c->role != ROLE_LEADER && c->valid &&
            version_compare(a->document->version, c->state.document.version) > 0)
                document_adopt(c, a->document, NODE_NONE);
        if (a->defeated && a->ask == ARBITER_RENEW && a->term == c->state.term)
                stand_again(c, "the arbiter voted for another node in this leader election");
        if (!a->yes || a->lost)
                return;
        take_vote(c, a, event->asked);
        if (a->ask == ARBITER_RENEW && c->role == ROLE_LEADER && a->term == c->state.term) {
                arbiter_rests(c, event->asked);
                c->arbiter.renewed = instant_max(c->arbiter.renewed, event->asked);
        }
}
