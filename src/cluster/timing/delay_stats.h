/* The statistics behind the automatic tuning of `heartbeat` and `dead`. tuning.c connects them to the
 * state machine.
 *
 * A node records the delays of messages on each link, and its own scheduling delays. Only the worst delay of
 * each ten-second sampling interval, called a round, counts. The distribution of these maxima gives an
 * estimate of the delay that occurs less than once in ten years. `dead` is the shortest value for which such
 * a delay lets no lease expire. These functions read no clock and have no state of their own. */
#pragma once

#include "base/instant.h"
#include "cluster/timing/timing.h"

#include <stdint.h>

#define DELAY_LINKS_MAX 8
/* source of delay: the node itself ran late, because it lacked the CPU or was busy */
#define DELAY_SOURCE_SELF    DELAY_LINKS_MAX
#define DELAY_SOURCE_ARBITER (DELAY_LINKS_MAX + 1) /* source of delay: a strong arbiter replied late */
#define DELAY_SOURCE_COUNT   (DELAY_LINKS_MAX + 2)

/* the longest failure timeout that tuning chooses because of measured delays; slow restarts can raise it
 * further (restart_cost.h) */
#define TUNING_TIMEOUT_MAX span_s(1)
/* the shortest failure timeout for which ten heartbeats a second suffice */
#define TUNING_TIMEOUT_MIN_AT_10_HZ span_ms(170)

/* length of one sampling interval (round); only the worst delay in each one is recorded */
#define TUNING_SAMPLE_INTERVAL span_s(10)
/* sampling intervals that must have been measured before the failure timeout may be lowered */
#define TUNING_SAMPLES_MIN 12
/* Number of six-hour periods for which delay statistics are kept. Together they cover eight days, so that
 * they include the load of a weekly backup. */
#define DELAY_PERIOD_COUNT       32
#define DELAY_SAMPLES_PER_PERIOD 2160

/* Delay statistics for one period of six hours, which has DELAY_SAMPLES_PER_PERIOD sampling intervals
 * (rounds). */
struct delay_period {
        uint32_t rounds;
        /* sum, and sum of squares, of the worst delay of each sampling interval, in microseconds */
        uint64_t sum, squares;
        uint32_t worst; /* the worst delay of the period, in microseconds */
        uint8_t node;   /* the node that caused the worst delay */
        instant when;   /* when the worst delay occurred */
};

/* The delays of one source: a link, DELAY_SOURCE_SELF or DELAY_SOURCE_ARBITER. */
struct delay_source {
        uint32_t worst; /* the worst delay of the current sampling interval, in microseconds */
        uint8_t node;
        instant when;
        struct delay_period period[DELAY_PERIOD_COUNT];
};

struct delay_stats {
        instant round_start;     /* start of the current sampling interval; LONG_AGO: none has started */
        uint32_t current_period; /* index of the current period */
        struct delay_source source[DELAY_SOURCE_COUNT];
};

/* A summary of the delays that limit how short one node's timeouts can be. */
struct delay_summary {
        bool too_few_rounds; /* delays have not been measured for long enough to trust a low result */
        span expected_max;   /* the delay that is expected once in ten years */
        span without_worst;  /* the same as `expected_max`, but ignoring the worst source of delay */
        uint8_t source;      /* the source of the worst delays: a link index, or a DELAY_SOURCE_* value */
        uint8_t node;        /* if `source` is a link, the node at its other end */
        span worst_delay;    /* the worst delay of that source */
        instant when;        /* when `worst_delay` occurred; LONG_AGO: no delay has been seen */
};

/* Records a delay of `late` for this source, caused by `node`. */
void delay_stats_record(struct delay_stats *stats, uint8_t source, uint8_t node, span late, instant now);
/* Ends the current sampling interval if it has lasted for `round`, and returns whether it did. Must be called
 * periodically. */
bool delay_stats_end_sample_if_due(struct delay_stats *stats, instant now, span round);
/* Returns the summary of all recorded delays. */
struct delay_summary delay_stats_summarize(const struct delay_stats *stats);

/* Returns the heartbeat interval for a failure timeout. */
span tuning_heartbeat_interval(span dead);
/* Returns whether leases survive a delay of `late` in addition to one lost heartbeat. */
bool tuning_tolerates_delay(const struct timing *t, span late);
/* Returns the shortest failure timeout between `min_timeout` and `max_timeout` with which leases survive a
 * message delay of `needs` plus 25%. Returns `max_timeout` if there is none. */
span tuning_shortest_timeout(span needs, span min_timeout, span max_timeout);
/* Returns the next failure timeout, given the current one (`now`) and the worst expected delay (`needs`). The
 * timeout rises at once as far as necessary. It falls by one step at a time, only if the caller allows that
 * with `stable`, and only if the lower value tolerates `needs` plus 25%. A new value is always between
 * `min_timeout` and `max_timeout`. */
span tuning_next_timeout(span now, span needs, bool stable, span min_timeout, span max_timeout);
