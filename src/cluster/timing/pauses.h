/* The history of pauses and heartbeat gaps that are too long for the delay statistics of delay_stats.h. For
 * use in src/cluster only. */
#pragma once

#include "cluster/timing/restart_cost.h"

/* the number of failure timeouts from 1 s to RESTART_FAILURE_TIMEOUT_MAX that tuning can choose */
#define LONG_TIMEOUT_STEP_COUNT 7

struct pause_history {
        struct interruption own[PAUSES_REPEAT_THRESHOLD]; /* the latest pauses of this node, newest first */
        /* For each failure timeout in timeouts_ms[] (pauses.c), the latest two heartbeat gaps for which it is
         * the shortest sufficient timeout, newest first. */
        struct interruption gap[LONG_TIMEOUT_STEP_COUNT][2];
        instant gap_end; /* the end of the latest recorded gap */
};

/* Rounds `maximum` down to one of the failure timeouts from 1 s to 10 s that tuning can choose. Returns 0 if
 * `maximum` is less than 1 s. */
span pauses_round_down_timeout(span maximum);
/* Returns the shortest failure timeout, of those from 1 s to 10 s that tuning can choose, that tolerates a
 * heartbeat gap of `gap` plus 25%. Returns 0 if none does. */
span pauses_timeout_for_gap(span gap);

/* These functions record a pause of this node, or a gap in a peer's heartbeats, that ends at `now`. An
 * interruption that overlaps the previous one is ignored, because a single disturbance is seen once for each
 * peer. */
void pauses_record_local_pause(struct pause_history *p, span length, instant now);
void pauses_record_heartbeat_gap(struct pause_history *p, span length, instant now);
/* Returns the second longest heartbeat gap of the last eight days, which is the longest length that was
 * reached repeatedly, or 0. Gaps that need a timeout above `maximum` are left out, so that long outages do
 * not hide repeated short ones. */
span pauses_repeated_gap(const struct pause_history *p, span maximum, instant now);
