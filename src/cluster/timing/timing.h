/* The durations of the cluster protocol, all derived from two settings: the heartbeat interval (`heartbeat`,
 * H) and the failure timeout (`dead`, D).
 *
 * The durations must satisfy the inequalities in docs/internals/safety.md ("Durations"), which timing_check()
 * implements. Clock readings of different nodes are never compared. Only the rates of the clocks matter, and
 * each may be wrong by at most DRIFT_PERCENT. */
#pragma once

#include "base/instant.h"

/* The maximum error of a clock's rate, called rho. Crystal oscillators are a hundred times better, but the
 * clocks of virtual machines are not. */
#define DRIFT_PERCENT 1

struct timing {
        span heartbeat;  /* H: heartbeat interval */
        span dead;       /* D: failure timeout, after which all leases of a silent node have expired */
        span lease;      /* L: lease duration, measured from when the lease was requested */
        span margin;     /* M: time for releasing all resources after the lease has expired */
        span election;   /* E: how long a leader must be silent before another may be elected */
        span stagger;    /* S: delay between candidates with consecutive node indices */
        span retransmit; /* R: retransmission interval; equal to H if there is no retransmission */
        /* Interval between messages to a peer with which this node exchanges no acknowledgments, such as
         * between two followers. */
        span peer_interval;
        span arbiter_after;   /* how long a voter must be silent before the arbiter votes in its place */
        span dead_with_drift; /* D plus the allowance for clock drift */
        span failback_settle; /* how long a node must have been healthy before groups return to it */
};

/* Derives all durations from `heartbeat` and `dead`. If `dead` is so short that a lease lasts for less than
 * two heartbeat intervals, the result enables retransmission of lost messages. */
struct timing timing_derive(span heartbeat, span dead);

/* Returns the timing during a change of the failure timeout. Leases are derived from `lease_dead`, which is
 * at most `dead`, and all waits for leases to expire are derived from `dead`. */
struct timing timing_derive_transitional(span heartbeat, span dead, span lease_dead);
/* Returns whether the resulting timing passes timing_check(), and `dead` is at most an hour. */
bool timing_is_feasible(span heartbeat, span dead, span lease_dead);

/* Returns the duration of a lease that the arbiter has renewed, which is at least the normal lease duration.
 * A slow arbiter, such as a disk whose paths can fail over, has its own failure timeout `arbiter_dead`; 0
 * means that it has none. */
span timing_arbiter_lease(const struct timing *t, span arbiter_dead);

/* Returns x(1+rho)/(1-rho), where rho is the maximum clock drift. When this much time has passed on one
 * clock, at least `x` has passed on every other clock. */
span timing_add_drift(span x);

/* Returns whether nodes retransmit unanswered messages before the next heartbeat is due. */
bool timing_uses_retransmission(const struct timing *t);
/* Returns whether the inequalities in docs/internals/safety.md hold. */
bool timing_check(const struct timing *t);
