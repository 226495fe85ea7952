/* The encoding of the etcd arbiter's value, and the decisions that a node makes on the arbiter's behalf
 * (cas_arbiter.h). */
#include "cluster/arbiter/cas_arbiter.h"

#include "base/bytes.h"
#include "cluster/timing/timing.h"
#include "cluster/version.h"

#include <assert.h>
#include <string.h>

#define CAS_VALUE_MAGIC   0x48565247u /* "HVRG" */
#define CAS_VALUE_VERSION 1
/* A real witness changes its `run_id` to recognize requests from before a restart or a loss of its state. A
 * constant suffices here, because the key in the store shows whether the state was lost. */
#define FIXED_RUN_ID 1

/* Minimum interval at which a candidate moves the value back to the first key, to force the leader to write
 * its lease renewals. A leader that is still running moves the value to the second ("quiet") key again at
 * once. */
#define FORCED_RENEWAL_WRITE_INTERVAL span_s(2)

static size_t encode_arbiter_state(const struct cas_arbiter *cas, uint8_t *bytes)
{
        const struct witness_state *k = &cas->witness.state;
        struct writer w;

        writer_init(&w, bytes, CAS_VALUE_SIZE_MAX);
        writer_put_u32(&w, CAS_VALUE_MAGIC);
        writer_put_u8(&w, CAS_VALUE_VERSION);
        /* Write only the header. The state was discarded, because it was older than a state that the arbiter
         * had reported before. */
        if (!k->voter)
                return (size_t)(w.at - bytes);
        writer_put_u32(&w, k->term);
        writer_put_u32(&w, k->vote);
        version_put(&w, k->version);
        writer_put_u32(&w, cas->next.lease_holder);
        writer_put_u64(&w, cas->next.renewal);
        writer_put_u32(&w, (uint32_t)k->document_size);
        writer_put_bytes(&w, k->document, k->document_size);
        assert(!w.failed);
        return (size_t)(w.at - bytes);
}

static bool decode_arbiter_state(struct cas_arbiter *cas, const uint8_t *bytes, size_t n,
                                 uint64_t *ret_renewal)
{
        struct witness_state *k = &cas->state;
        struct reader in;

        reader_init(&in, bytes, n);
        if (reader_get_u32(&in) != CAS_VALUE_MAGIC || reader_get_u8(&in) != CAS_VALUE_VERSION)
                return false;
        memset(k, 0, offsetof(struct witness_state, document));
        if (reader_remaining(&in) == 0)
                return true;
        k->term = reader_get_u32(&in);
        k->vote = reader_get_u32(&in);
        k->version = version_get(&in);
        cas->lease_holder = reader_get_u32(&in);
        *ret_renewal = reader_get_u64(&in);
        k->document_size = reader_get_u32(&in);
        const uint8_t *document =
                k->document_size <= sizeof(k->document) ? reader_get_bytes(&in, k->document_size) : nullptr;
        if (!document || in.failed || reader_remaining(&in))
                return false;
        memcpy(k->document, document, k->document_size);
        k->voter = true;
        return true;
}

bool cas_arbiter_on_read(struct cas_arbiter *r, instant now, int64_t revision, bool quiet,
                         const uint8_t *bytes, size_t n)
{
        bool there = revision != 0, was_voter = r->state.voter;
        uint64_t renewal = 0;

        /* Decode even if the revision is unchanged: a restored backup may have reached the same revision
         * again. */
        if (there && !decode_arbiter_state(r, bytes, n, &renewal)) {
                r->seen = false;
                return false;
        }
        if (!there) {
                r->state = (struct witness_state){0};
                r->lease_holder = 0;
        }
        if (!r->seen || there != r->key_exists || was_voter != r->state.voter)
                r->first_seen = now;
        if (!r->seen || there != r->key_exists || renewal != r->renewal)
                /* The renewal happened at an unknown earlier time. Using the present time is safe, because
                 * the lease then never appears to expire too early. */
                r->renewed = now;
        r->renewal = renewal;
        r->revision = revision;
        r->quiet = there && quiet;
        r->key_exists = there;
        r->seen = true;
        return true;
}

/* Returns a value for `renewal` that has never been stored in the key, not even by a write that was later
 * undone by restoring the store from a backup. */
static uint64_t new_renewal_token(const struct cas_arbiter *cas, const struct witness_request *request,
                                  instant now)
{
        uint64_t renewal =
                (uint64_t)now.us ^ request->incarnation.boot * 0x9e3779b97f4a7c15u ^
                (((uint64_t)request->from << 32 | request->incarnation.core) * 0xbf58476d1ce4e5b9u);

        return renewal != cas->renewal ? renewal : renewal + 1;
}

/* Returns whether to move the value from the second ("quiet") key back to the first key, where each lease
 * renewal is a write that other nodes can see. A candidate must do so, because it otherwise cannot tell when
 * the leader last renewed. A node that no longer needs the arbiter's vote also does so if it made the last
 * renewal or is the leader, so that the next candidate is not delayed by the move. */
static bool must_make_renewals_visible(const struct cas_arbiter *cas, instant now,
                                       const struct witness_request *request)
{
        if (!cas->quiet)
                return false;
        if (request->type == ARBITER_PROBE)
                return cas->lease_holder == request->from || request->may_readmit;
        return request->type != ARBITER_RENEW &&
               span_between(cas->woken, now).us >= FORCED_RENEWAL_WRITE_INTERVAL.us;
}

/* Returns whether a read renews this node's lease. If the value is still as this node wrote it, no other node
 * can have been elected, because that would have changed the value.
 *
 * A restore of etcd from a backup could have undone such a change. This node must therefore have last
 * confirmed the value within the failure timeout (`dead`). A leader that was elected within that time has
 * taken over no group yet, and will detect the restore (rule 6). */
static bool can_renew_by_reading(const struct cas_arbiter *cas, instant now,
                                 const struct witness_request *request)
{
        return cas->quiet && cas->lease_holder == request->from && cas->renewal == cas->ours &&
               span_between(cas->confirmed, now).us < request->dead.us;
}

enum cas_action cas_arbiter_grant_or_deny(struct cas_arbiter *r, instant now, instant asked_at,
                                          const struct witness_request *q, struct witness_reply *ret_answer,
                                          uint8_t *bytes, size_t *ret_n)
{
        struct witness_request asked = *q;
        struct witness *w = &r->witness;

        assert(r->seen);
        witness_init(w, &r->state, FIXED_RUN_ID, r->first_seen);
        w->renewed = r->quiet ? now : r->renewed;
        w->lease_holder = r->lease_holder;
        asked.run_id = FIXED_RUN_ID;
        asked.seq = 1;
        asked.has_mark = false; /* The store does not remember marks. */
        /* An arbiter that has lost its state regains its vote only by a request made at least one failure
         * timeout after the loss was noticed (rule 6). A real witness recognizes such requests by a new
         * `run_id`. Here the time of the request is known, and is checked directly. */
        w->waited = true;
        asked.may_readmit &= span_between(r->first_seen, asked_at).us >= timing_add_drift(q->dead).us;
        (void)witness_grant_or_deny(w, now, &asked, ret_answer);
        bool renewed = ret_answer->granted && q->type == ARBITER_RENEW;
        if (!renewed)
                r->consecutive_renewals = 0;
        if (!w->dirty && renewed && can_renew_by_reading(r, now, q)) {
                r->confirmed = asked_at;
                return CAS_ACTION_REPLY;
        }
        if (!w->dirty && !renewed && !must_make_renewals_visible(r, now, q))
                return CAS_ACTION_REPLY;
        r->next.lease_holder = w->lease_holder;
        r->next.renewal = renewed || r->quiet ? new_renewal_token(r, q, now) : r->renewal;
        r->next.quiet = renewed && r->quiet_after && r->consecutive_renewals >= r->quiet_after;
        r->next.ours = renewed;
        r->next.requested_at = asked_at;
        *ret_n = encode_arbiter_state(r, bytes);
        return r->next.quiet ? CAS_ACTION_SWAP_QUIET : CAS_ACTION_SWAP;
}

void cas_arbiter_on_swapped(struct cas_arbiter *cas, instant now, int64_t revision)
{
        if (!cas->key_exists || cas->state.voter != cas->witness.state.voter)
                cas->first_seen = now;
        if (cas->next.renewal != cas->renewal || !cas->key_exists)
                cas->renewed = now;
        if (cas->quiet && !cas->next.quiet)
                cas->woken = now;
        if (cas->next.ours) {
                cas->consecutive_renewals++;
                cas->ours = cas->next.renewal;
                cas->confirmed = cas->next.requested_at;
        }
        witness_state_copy(&cas->state, &cas->witness.state);
        cas->lease_holder = cas->next.lease_holder;
        cas->renewal = cas->next.renewal;
        cas->quiet = cas->next.quiet;
        cas->revision = revision;
        cas->key_exists = true;
}

bool cas_arbiter_on_swap_failed(struct cas_arbiter *cas, instant now, instant asked_at,
                                const struct witness_request *request, struct witness_reply *answer)
{
        if (request->type != ARBITER_RENEW || !answer->granted || request->term != cas->state.term ||
            !can_renew_by_reading(cas, now, request))
                return false;
        cas->confirmed = asked_at;
        answer->stored = cas->state.version;
        answer->document = nullptr;
        return true;
}
