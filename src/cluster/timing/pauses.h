/* The history of pauses and heartbeat gaps that are too long for the delay statistics of delay_stats.h. For
 * use in src/cluster only. */
#pragma once

#include "cluster/timing/restart_cost.h"

#define LONG_TIMEOUT_COUNT                                                                                   \
        7 /* the number of failure timeouts from 1 s to RESTART_FAILURE_TIMEOUT_MAX that tuning can choose */

struct interruption {
        instant end; /* LONG_AGO: the entry is unused */
        span length;
};

struct pause_history {
        struct interruption own[PAUSES_REPEAT_THRESHOLD]; /* the latest pauses of this node, newest first */
        /* For each of the long timeouts, the latest two heartbeat gaps that needed it, newest first. */
        struct interruption gap[LONG_TIMEOUT_COUNT][2];
        instant gap_end; /* the end of the latest recorded gap */
};

/* Returns the longest of the long timeouts that is at most `most`, or 0. */
span pauses_timeout_at_most(span most);
/* Returns the shortest of the long timeouts that tolerates `gap` plus 25%, or 0. */
span pauses_timeout_for_gap(span gap);

/* These record an interruption that ends at `now`. One that overlaps the previous one is ignored, because a
 * single disturbance is seen once for each peer. */
void pauses_record_own(struct pause_history *p, span length, instant now);
void pauses_record_gap(struct pause_history *p, span length, instant now);
/* Returns the second longest gap of the last eight days, or 0. Gaps that need a timeout above `most` are left
 * out, so that long outages do not hide repeated short ones. */
span pauses_repeated_gap(const struct pause_history *p, span most, instant now);
