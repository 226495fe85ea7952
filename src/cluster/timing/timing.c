/* Derives and validates the durations of the cluster protocol (timing.h). */
#include "cluster/timing/timing.h"

/* The shortest retransmission interval. A shorter one could expire during an ordinary network or scheduling
 * delay. */
#define RETRANSMIT_INTERVAL_MIN span_ms(5)

/* Returns x / (1 + rho), where rho is the maximum clock drift. At least this much real time has passed when a
 * fast clock has counted `x`. */
static span subtract_drift(span x)
{
        return span_us(x.us * 100 / (100 + DRIFT_PERCENT));
}

/* Rounds up, so that waiting this long on the fastest clock is at least `x` on the slowest. */
span timing_add_drift(span x)
{
        return span_us((x.us * (100 + DRIFT_PERCENT) + 99 - DRIFT_PERCENT) / (100 - DRIFT_PERCENT));
}

/* Returns the longest lease that, together with the margin, ends before any node's failure timeout does,
 * despite clock drift. It solves L / (1 - rho) + M <= D / (1 + rho) for the lease L, with the margin M, the
 * failure timeout D and the maximum drift rho. */
static span longest_safe_lease(span dead, span margin)
{
        return span_us(span_sub(subtract_drift(dead), margin).us * (100 - DRIFT_PERCENT) / 100);
}

/* Adjusts the timing for leases that are shorter than two heartbeat intervals. When a heartbeat goes
 * unanswered, the time until the leases end is used first to retransmit the heartbeat. The remaining time is
 * for asking the arbiter or for electing another leader. */
static void enable_retransmission(struct timing *t)
{
        span rest = span_sub(t->lease, t->heartbeat);

        t->retransmit = span_us(rest.us / 6);
        t->arbiter_after = span_add(t->heartbeat, span_multiply(t->retransmit, 2));
        t->election = span_us(t->heartbeat.us + t->retransmit.us * 5 / 2);
        t->stagger = span_us(t->retransmit.us / 2);
        t->peer_interval = span_us(t->dead.us / 4);
}

struct timing timing_derive(span heartbeat, span dead)
{
        struct timing t = {
                .heartbeat = heartbeat, .dead = dead, .retransmit = heartbeat, .peer_interval = heartbeat};

        t.margin = span_us(dead.us / 10);
        t.lease = longest_safe_lease(dead, t.margin);
        /* The election timeout is 2.2 heartbeat intervals. It is shorter if a new leader could otherwise not
         * renew the leases before they expire. */
        t.election =
                span_min(span_us(heartbeat.us * 22 / 10), span_sub(t.lease, span_us(heartbeat.us * 6 / 10)));
        t.stagger = span_us(heartbeat.us / 5);
        /* The arbiter is asked after 2.5 heartbeat intervals. It is asked earlier if a reply that takes one
         * interval would otherwise come too late to renew the lease. */
        t.arbiter_after = span_min(span_us(heartbeat.us * 5 / 2), span_sub(t.lease, heartbeat));
        if (t.lease.us < heartbeat.us * 2)
                enable_retransmission(&t);
        t.dead_with_drift = timing_add_drift(dead);
        t.failback_settle = span_max(span_s(1), span_multiply(dead, 2));
        return t;
}

span timing_arbiter_lease(const struct timing *t, span arbiter_dead)
{
        return span_max(t->lease, longest_safe_lease(arbiter_dead, t->margin));
}

bool timing_uses_retransmission(const struct timing *t)
{
        return t->retransmit.us < t->heartbeat.us;
}

bool timing_check(const struct timing *t)
{
        span lease_true = span_us(t->lease.us * 100 / (100 - DRIFT_PERCENT));
        /* The time that an election needs, and the time that the arbiter needs to reply. */
        span elects = span_us(timing_uses_retransmission(t) ? t->retransmit.us * 3 : t->heartbeat.us / 2);
        span answers = timing_uses_retransmission(t) ? span_multiply(t->retransmit, 3) : t->heartbeat;

        /* a lease ends before a failover begins */
        return t->heartbeat.us > 0 && span_add(lease_true, t->margin).us <= subtract_drift(t->dead).us &&
               t->retransmit.us >= RETRANSMIT_INTERVAL_MIN.us &&
               t->lease.us >= t->heartbeat.us + t->retransmit.us && /* a lease survives one lost message */
               t->election.us + elects.us <= t->lease.us &&     /* groups survive the failure of the leader */
               t->arbiter_after.us + answers.us <= t->lease.us; /* the arbiter replies in time */
}

struct timing timing_derive_transitional(span heartbeat, span dead, span lease_dead)
{
        struct timing t = timing_derive(heartbeat, lease_dead), waiting = timing_derive(heartbeat, dead);

        t.dead = dead;
        t.dead_with_drift = waiting.dead_with_drift;
        t.failback_settle = waiting.failback_settle;
        return t;
}

bool timing_is_feasible(span heartbeat, span dead, span lease_dead)
{
        if (heartbeat.us <= 0 || heartbeat.us > dead.us || dead.us > span_s(3600).us ||
            lease_dead.us > dead.us)
                return false;
        struct timing t = timing_derive_transitional(heartbeat, dead, lease_dead);
        return timing_check(&t);
}
