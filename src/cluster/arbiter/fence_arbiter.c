/* The fence arbiter: decides when to power off the peer, and when its vote passes to this node. */
#include "cluster/arbiter/fence_arbiter.h"

#include "cluster/arbiter/fence_limit.h"

/* automatic attempts per POWER_OFF_ATTEMPTS_WINDOW, so that futile fencing ends */
#define POWER_OFF_ATTEMPTS_MAX    3
#define POWER_OFF_ATTEMPTS_WINDOW span_s(600)
#define POWER_OFF_RETRY_DELAY     span_s(10)

static bool is_peer_off(const struct arbiter_fence *f, instant heard)
{
        return f->off_at.us != 0 && instant_before(heard, f->off_at);
}

bool arbiter_fence_limit_reached(const struct arbiter_fence *f, instant now)
{
        return f->tries >= POWER_OFF_ATTEMPTS_MAX &&
               span_between(f->first_try, now).us <= POWER_OFF_ATTEMPTS_WINDOW.us;
}

static bool has_fence_attempts_left(struct arbiter_fence *f, instant now)
{
        if (f->tries == 0 || span_between(f->first_try, now).us > POWER_OFF_ATTEMPTS_WINDOW.us) {
                f->tries = 0;
                f->first_try = now;
        }
        return f->tries < POWER_OFF_ATTEMPTS_MAX;
}

/* Returns whether the peer must be powered off now. If not, *ret_why gives the reason. */
static bool should_fence_peer(struct arbiter_fence *f, const struct peer_liveness *other, instant now,
                              const char **ret_why)
{
        *ret_why = "is being powered off";
        if (f->running)
                return false;
        *ret_why =
                "has not been seen since havend started on this node; if that node is powered off, run 'haven confirm-off' for it";
        if (!other->ever_heard)
                return false;
        *ret_why = "is not considered failed yet, because the failure timeout has not elapsed";
        if (span_between(other->silent_from, now).us < f->dead.us) {
                f->due = INSTANT_LONG_AGO;
                return false;
        }
        if (f->due.us == 0)
                f->due = instant_add(now, f->was_leader ? SPAN_ZERO : f->head_start);
        *ret_why = "is unreachable and will be powered off";
        if (!instant_reached(now, f->due))
                return false;
        *ret_why = "could not be powered off; power it off manually, then run 'haven "
                   "confirm-off' for it";
        return has_fence_attempts_left(f, now);
}

bool arbiter_fence_handle_request(struct arbiter_fence *f, const struct arbiter_request *q,
                                  const struct peer_liveness *other, instant now,
                                  struct arbiter_reply *ret_answer, const char **ret_text)
{
        bool off = is_peer_off(f, other->heard), begin = false;

        *ret_text = off ? "is off" : "has left the cluster or cannot vote";
        if (q->type == ARBITER_PROBE) {
                f->was_leader = false;
                *ret_text = "is reachable and casts its own vote";
        } else {
                f->was_leader |= q->type == ARBITER_RENEW;
                begin = !off && !other->cannot_vote && should_fence_peer(f, other, now, ret_text);
        }
        if (begin) {
                f->tries++;
                f->running = true;
                *ret_text = "is being powered off";
        }
        /* A peer that is running and can vote stores the replicated state itself. The arbiter reports a
         * version as stored only while it votes in place of the peer. */
        bool absent = off || other->cannot_vote;
        *ret_answer = (struct arbiter_reply){.type = q->type,
                                             .term = q->term,
                                             .granted = absent || q->type == ARBITER_PROBE,
                                             .age = off ? span_between(f->off_at, now) : SPAN_ZERO,
                                             .stored = absent ? q->newest : (struct version){0}};
        return begin;
}

void arbiter_fence_record_result(struct arbiter_fence *f, bool off, instant asked, instant now)
{
        f->running = false;
        f->due = off ? INSTANT_LONG_AGO : instant_add(now, POWER_OFF_RETRY_DELAY);
        if (off)
                f->off_at = asked;
}

void arbiter_fence_confirm_off(struct arbiter_fence *f, const struct peer_liveness *other, instant now)
{
        if (span_between(other->silent_from, now).us >= f->dead.us)
                f->off_at = now;
}
