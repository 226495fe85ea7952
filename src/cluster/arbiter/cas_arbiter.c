/* The encoding of the etcd arbiter's value, and the decisions that a node makes on the arbiter's behalf
 * (cas_arbiter.h). */
#include "cluster/arbiter/cas_arbiter.h"

#include "base/bytes.h"
#include "cluster/timing/timing.h"
#include "cluster/version.h"

#include <assert.h>
#include <string.h>

#define REGISTER_MAGIC   0x48565247u /* "HVRG" */
#define REGISTER_VERSION 1
/* The witness's `life` is constant here, because the key itself shows whether the state was lost. */
#define REGISTER_LIFE 1

/* Minimum time between two moves out of the quiet key by a candidate. A leader that is still running moves
 * the value back at once. */
#define WAKE_PACE span_s(2)

static size_t encode(const struct register_arbiter *r, uint8_t *bytes)
{
        const struct witness_kept *k = &r->witness.kept;
        struct writer w;

        writer_init(&w, bytes, REGISTER_BYTES_MAX);
        put_u32(&w, REGISTER_MAGIC);
        put_u8(&w, REGISTER_VERSION);
        if (!k->voter) /* The stored state was older than what had been reported, and is discarded. */
                return (size_t)(w.at - bytes);
        put_u32(&w, k->term);
        put_u32(&w, k->vote);
        version_put(&w, k->version);
        put_u32(&w, r->next.renewed_of);
        put_u64(&w, r->next.renewal);
        put_u32(&w, (uint32_t)k->document_size);
        put_bytes(&w, k->document, k->document_size);
        assert(!w.failed);
        return (size_t)(w.at - bytes);
}

static bool decode(struct register_arbiter *r, const uint8_t *bytes, size_t n, uint64_t *ret_renewal)
{
        struct witness_kept *k = &r->kept;
        struct reader in;

        reader_init(&in, bytes, n);
        if (get_u32(&in) != REGISTER_MAGIC || get_u8(&in) != REGISTER_VERSION)
                return false;
        memset(k, 0, offsetof(struct witness_kept, document));
        if (reader_left(&in) == 0)
                return true;
        k->term = get_u32(&in);
        k->vote = get_u32(&in);
        k->version = version_get(&in);
        r->renewed_of = get_u32(&in);
        *ret_renewal = get_u64(&in);
        k->document_size = get_u32(&in);
        const uint8_t *document =
                k->document_size <= sizeof(k->document) ? get_bytes(&in, k->document_size) : NULL;
        if (!document || in.failed || reader_left(&in))
                return false;
        memcpy(k->document, document, k->document_size);
        k->voter = true;
        return true;
}

bool register_observed(struct register_arbiter *r, instant now, int64_t revision, bool quiet,
                       const uint8_t *bytes, size_t n)
{
        bool there = revision != 0, was_voter = r->kept.voter;
        uint64_t renewal = 0;

        /* Decode even if the revision is unchanged: a restored backup may have reached the same revision
         * again. */
        if (there && !decode(r, bytes, n, &renewal)) {
                r->seen = false;
                return false;
        }
        if (!there) {
                r->kept = (struct witness_kept){0};
                r->renewed_of = 0;
        }
        if (!r->seen || there != r->there || was_voter != r->kept.voter)
                r->first_seen = now;
        if (!r->seen || there != r->there || renewal != r->renewal)
                r->renewed = now; /* The renewal happened earlier. Dating it now never overstates its age. */
        r->renewal = renewal;
        r->revision = revision;
        r->quiet = there && quiet;
        r->there = there;
        r->seen = true;
        return true;
}

/* Returns a renewal value that the key has never had, not even in a history that a restored backup has
 * undone. */
static uint64_t new_renewal(const struct register_arbiter *r, const struct witness_question *q, instant now)
{
        uint64_t renewal = (uint64_t)now.us ^ q->incarnation.boot * 0x9e3779b97f4a7c15u ^
                           (((uint64_t)q->from << 32 | q->incarnation.core) * 0xbf58476d1ce4e5b9u);

        return renewal != r->renewal ? renewal : renewal + 1;
}

/* Returns whether to move the value out of the quiet key, so that renewals become visible again. A candidate
 * must do so, because it cannot see renewals by reading, and one may have happened just now. A node that no
 * longer needs the arbiter's vote also does so if it made the last renewal or is the leader. That saves the
 * next candidate the delay. */
static bool must_wake(const struct register_arbiter *r, instant now, const struct witness_question *q)
{
        if (!r->quiet)
                return false;
        if (q->ask == ARBITER_WATCH)
                return r->renewed_of == q->from || q->without;
        return q->ask != ARBITER_RENEW && span_between(r->woken, now).us >= WAKE_PACE.us;
}

/* Returns whether a read renews this node's lease. If the value is still as this node wrote it, no other node
 * can have been elected, because that would have changed the value.
 *
 * A restore of etcd from a backup could have undone such a change. This node must therefore have last
 * confirmed the value less than `dead` ago. A leader that was elected within that time has taken over no
 * group yet, and will detect the restore (rule 6). */
static bool goes_on_quietly(const struct register_arbiter *r, instant now, const struct witness_question *q)
{
        return r->quiet && r->renewed_of == q->from && r->renewal == r->ours &&
               span_between(r->confirmed, now).us < q->dead.us;
}

enum register_verdict register_judge(struct register_arbiter *r, instant now, instant asked_at,
                                     const struct witness_question *q, struct witness_answer *ret_answer,
                                     uint8_t *bytes, size_t *ret_n)
{
        struct witness_question asked = *q;
        struct witness *w = &r->witness;

        assert(r->seen);
        witness_init(w, &r->kept, REGISTER_LIFE, r->first_seen);
        w->renewed = r->quiet ? now : r->renewed;
        w->renewed_of = r->renewed_of;
        asked.life = REGISTER_LIFE;
        asked.seq = 1;
        /* An arbiter without state may be readmitted only by a request that was made after a wait of `dead`
         * (rule 6). A real witness proves this with a new `life`. Here the time of the request is known, and
         * is checked directly. */
        w->waited = true;
        asked.without &= span_between(r->first_seen, asked_at).us >= timing_stretched(q->dead).us;
        (void)witness_judge(w, now, &asked, ret_answer);
        bool renewed = ret_answer->yes && q->ask == ARBITER_RENEW;
        if (!renewed)
                r->in_a_row = 0;
        if (!w->dirty && renewed && goes_on_quietly(r, now, q)) {
                r->confirmed = asked_at;
                return REGISTER_ANSWER;
        }
        if (!w->dirty && !renewed && !must_wake(r, now, q))
                return REGISTER_ANSWER;
        r->next.renewed_of = w->renewed_of;
        r->next.renewal = renewed || r->quiet ? new_renewal(r, q, now) : r->renewal;
        r->next.quiet = renewed && r->quiet_after && r->in_a_row >= r->quiet_after;
        r->next.ours = renewed;
        r->next.asked = asked_at;
        *ret_n = encode(r, bytes);
        return r->next.quiet ? REGISTER_SWAP_QUIET : REGISTER_SWAP;
}

void register_swapped(struct register_arbiter *r, instant now, int64_t revision)
{
        if (!r->there || r->kept.voter != r->witness.kept.voter)
                r->first_seen = now;
        if (r->next.renewal != r->renewal || !r->there)
                r->renewed = now;
        if (r->quiet && !r->next.quiet)
                r->woken = now;
        if (r->next.ours) {
                r->in_a_row++;
                r->ours = r->next.renewal;
                r->confirmed = r->next.asked;
        }
        witness_kept_copy(&r->kept, &r->witness.kept);
        r->renewed_of = r->next.renewed_of;
        r->renewal = r->next.renewal;
        r->quiet = r->next.quiet;
        r->revision = revision;
        r->there = true;
}

bool register_unwritten(struct register_arbiter *r, instant now, instant asked_at,
                        const struct witness_question *q, struct witness_answer *answer)
{
        if (q->ask != ARBITER_RENEW || !answer->yes || q->term != r->kept.term || !goes_on_quietly(r, now, q))
                return false;
        r->confirmed = asked_at;
        answer->stored = r->kept.version;
        answer->document = NULL;
        return true;
}
