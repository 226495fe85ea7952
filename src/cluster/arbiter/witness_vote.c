/* The voting rules of a witness (witness_vote.h). The etcd arbiter (cas_arbiter.c) uses them too. */
#include "cluster/arbiter/witness_vote.h"

#include "base/text.h"
#include "cluster/timing/timing.h"

#include <assert.h>
#include <string.h>

struct witness_request witness_from_arbiter_request(const struct arbiter_request *request, const char *name,
                                                    struct incarnation self,
                                                    uint8_t bytes[static DOCUMENT_BYTES_MAX])
{
        struct witness_request w = {.from = text_hash(name),
                                    .incarnation = self,
                                    .type = request->type,
                                    .term = request->term,
                                    .newest = request->newest,
                                    .may_readmit = request->may_readmit,
                                    .election = request->election,
                                    .dead = request->dead,
                                    .watermark = request->watermark,
                                    .has_mark = true,
                                    .mark = request->mark};

        if (!request->document)
                return w;
        int n = document_encode(request->document, bytes, DOCUMENT_BYTES_MAX);
        assert(n > 0);
        w.version = request->document->version;
        w.document_size = (size_t)n;
        w.document = bytes;
        return w;
}

struct arbiter_reply witness_to_arbiter_reply(const struct witness_reply *a, struct document *document)
{
        struct arbiter_reply reply = {.type = a->type,
                                      .term = a->term,
                                      .granted = a->granted,
                                      .state_lost = a->state_lost,
                                      .state_outdated = a->state_outdated,
                                      .has_mark = a->has_mark,
                                      .mark = a->mark,
                                      .highest_term = a->highest_term,
                                      .age = a->age,
                                      .stored = a->stored};

        if (a->document && document_decode(a->document, a->document_size, document) == 0)
                reply.document = document;
        return reply;
}

void witness_state_copy(struct witness_state *to, const struct witness_state *from)
{
        memcpy(to, from, offsetof(struct witness_state, document) + from->document_size);
}

void witness_init(struct witness *w, const struct witness_state *stored, uint64_t incarnation, instant now)
{
        assert(incarnation != 0);
        memset(w, 0, offsetof(struct witness, state.document));
        if (stored->voter)
                witness_state_copy(&w->state, stored);
        w->run_id = incarnation;
        w->started = now;
}

static struct witness_requester *find_or_add_requester(struct witness *w, uint32_t node)
{
        struct witness_requester *a = w->requester;

        for (size_t i = 0; i < WITNESS_REQUESTERS_MAX; i++)
                if (w->requester[i].node == node)
                        return &w->requester[i];
        for (size_t i = 1; i < WITNESS_REQUESTERS_MAX; i++)
                if (instant_before(w->requester[i].at, a->at))
                        a = &w->requester[i];
        *a = (struct witness_requester){.node = node};
        return a;
}

/* Returns whether the request is no newer than the node's last one, as is the case for a replayed request. */
static bool is_stale_request(const struct witness_requester *a, const struct witness_request *request)
{
        int order = incarnation_compare(request->incarnation, a->incarnation);

        return order < 0 || (order == 0 && request->seq <= a->seq);
}

void witness_restore_mark(struct witness *w, uint32_t node, struct history_mark mark)
{
        struct witness_requester *a = find_or_add_requester(w, node);

        a->mark = mark;
        a->at = w->started;
}

/* Returns whether the request comes from the machine that the witness knows under that name (rule 55). A new lineage
 * takes its place only when the former one has stopped asking, because a clone may run beside the original. */
static bool admit_requester(const struct witness *w, instant now, struct witness_requester *a,
                            const struct witness_request *q)
{
        /* A running node asks at least once per second, or once per failure timeout if that is longer. */
        span silence = span_multiply(span_max(span_s(1), q->dead), 2);

        if (!q->has_mark || history_mark_is_none(a->mark))
                return true;
        if (q->mark.lineage <= a->mark.lineage)
                return history_mark_compare(q->mark, a->mark) >= 0;
        if (q->run_id != w->run_id || span_between(a->at, now).us < silence.us)
                return false;
        *a = (struct witness_requester){.node = a->node};
        return true;
}

static void store_document_if_newer(struct witness *w, const struct witness_request *request)
{
        if (request->version.n == 0 || version_compare(request->version, w->state.version) <= 0)
                return;
        assert(request->document_size <= sizeof(w->state.document));
        memcpy(w->state.document, request->document, request->document_size);
        w->state.document_size = request->document_size;
        w->state.version = request->version;
        w->dirty = true;
}

static void enter_term(struct witness *w, uint32_t term, uint32_t vote)
{
        w->state.term = term;
        w->state.vote = vote;
        w->dirty = true;
}

/* Detects a state that was restored from an old copy (rule 6). The witness reports only what is on its disk,
 * so a state that is older than an earlier report is outdated, and is discarded. That change is saved too, so
 * that the next start does not find the old copy again. */
static void discard_outdated_state(struct witness *w, instant now, const struct witness_request *request)
{
        if (!w->state.voter || (request->watermark.term <= w->state.term &&
                                version_compare(request->watermark.version, w->state.version) <= 0))
                return;
        w->state = (struct witness_state){0};
        w->state_outdated = w->dirty = true;
        w->waited = false;
        w->started = now;
        w->renewed = INSTANT_LONG_AGO;
}

/* Ends the wait of a witness that has lost its state, after which a leader may restore its right to vote
 * (rule 6).
 *
 * The witness may have forgotten a vote with which another leader was elected. The lease of the previous
 * leader can remain valid for up to one failure timeout after that vote, and that leader must not readmit the
 * witness. Only requests that were sent after the wait therefore count. The witness changes `run_id` here, so
 * that it can recognize those requests. */
static void finish_wait_after_state_loss(struct witness *w, instant now, const struct witness_request *q)
{
        span silence = span_us(q->dead.us + q->dead.us * 2 * DRIFT_PERCENT / 100);

        if (w->state.voter || w->waited || span_between(w->started, now).us < silence.us)
                return;
        w->waited = true;
        if (++w->run_id == 0)
                w->run_id = 1;
}

/* Lets a witness that has lost its state vote again. The request must come from a leader whose lease does not
 * depend on the witness. This is safe because the quorum behind that lease knows everything that the witness
 * had voted for or stored. */
static void regain_vote_after_state_loss(struct witness *w, const struct witness_request *q)
{
        if (w->state.voter || !w->waited || !q->may_readmit || q->version.n == 0)
                return;
        w->state.voter = true;
        w->state_outdated = false;
        enter_term(w, q->term, q->from);
        store_document_if_newer(w, q);
}

/* Returns whether another node's lease may have been renewed within the election timeout. A witness that has
 * just started may have been renewing a lease until it stopped, and that leader needs time to ask again. */
static bool has_active_leader(const struct witness *w, instant now, const struct witness_request *request)
{
        instant renewed = instant_max(w->started, w->renewed);

        return w->lease_holder != request->from && span_between(renewed, now).us < request->election.us;
}

static bool would_vote(const struct witness *w, instant now, const struct witness_request *q)
{
        const struct witness_state *k = &w->state;

        if (q->term < k->term || (q->term == k->term && k->vote != 0 && k->vote != q->from))
                return false;
        return !has_active_leader(w, now, q) && version_compare(q->newest, k->version) >= 0;
}

static bool try_grant_vote(struct witness *w, instant now, const struct witness_request *request)
{
        if (!would_vote(w, now, request))
                return false;
        if (request->term != w->state.term || request->from != w->state.vote)
                enter_term(w, request->term, request->from);
        return true;
}

static bool try_renew_lease(struct witness *w, instant now, const struct witness_request *q)
{
        if (q->term < w->state.term)
                return false;
        if (q->term > w->state.term)
                enter_term(w, q->term, q->from);
        store_document_if_newer(w, q);
        w->renewed = now;
        w->lease_holder = q->from;
        return true;
}

static bool try_grant_request(struct witness *w, instant now, const struct witness_request *request)
{
        switch (request->type) {
        case ARBITER_NO_REQUEST: return false;
        case ARBITER_PROBE: return true;
        case ARBITER_PREVOTE: return would_vote(w, now, request);
        case ARBITER_VOTE: return try_grant_vote(w, now, request);
        case ARBITER_RENEW: return try_renew_lease(w, now, request);
        }
        return false;
}

enum witness_action witness_grant_or_deny(struct witness *w, instant now, const struct witness_request *q,
                                          struct witness_reply *ret_answer)
{
        struct witness_reply *a = ret_answer;

        assert(q->from != 0);
        struct witness_requester *requester = find_or_add_requester(w, q->from);
        bool is_admitted = admit_requester(w, now, requester, q);
        if (is_admitted) {
                if (is_stale_request(requester, q))
                        return WITNESS_IGNORE_STALE;
                requester->incarnation = q->incarnation;
                requester->seq = q->seq;
                requester->at = now;
        }
        finish_wait_after_state_loss(w, now, q);
        *a = (struct witness_reply){.to = q->from,
                                    .incarnation = q->incarnation,
                                    .seq = q->seq,
                                    .type = q->type,
                                    .term = q->term,
                                    .run_id = w->run_id,
                                    .retry = q->run_id != w->run_id};
        /* A request with an outdated `run_id` may be a replay, and is not processed. The answer contains the
         * current `run_id`, so that the node can repeat the request with it. */
        if (!a->retry && is_admitted) {
                /* An earlier release erases the mark, because it also drops the node's own history. */
                requester->mark = q->mark;
                discard_outdated_state(w, now, q);
                regain_vote_after_state_loss(w, q);
                a->granted = w->state.voter && try_grant_request(w, now, q);
                /* For a vote, `age` is the time since the witness last renewed a lease, or since it started.
                 * For a granted renewal, `age` is zero. */
                a->age = span_between(instant_max(w->started, w->renewed), now);
        }
        a->has_mark = q->has_mark;
        a->mark = requester->mark;
        a->state_lost = !w->state.voter;
        a->state_outdated = w->state_outdated;
        a->highest_term = w->state.term;
        a->stored = w->state.version;
        if (!a->retry && version_compare(w->state.version, q->newest) > 0) {
                a->document = w->state.document;
                a->document_size = w->state.document_size;
        }
        return WITNESS_SEND_REPLY;
}
