/* Statistics over many schedules, for the summary that haven-sim prints at the end. */
#pragma once

#include "schedule/schedule.h"

/* histogram bins of 1 ms for failover times; longer times go into the last bin */
#define FAILOVER_HISTOGRAM_BINS 8000

struct sim_stats {
        uint64_t schedules, failed, tolerated_splits, moves, steps, failovers;
        uint64_t violated[VIOLATION_COUNT];
        double virtual_s;
        int64_t failover_max_us, split_max_us;
        uint32_t max_message_rate;
        uint64_t needless_moves, affected_schedules;
        double needless_outage_s, dead_s;
        uint32_t failover_histogram[FAILOVER_HISTOGRAM_BINS];
};

void sim_stats_add(struct sim_stats *stats, const struct schedule_result *r);
void sim_stats_merge(struct sim_stats *stats, const struct sim_stats *other);
void sim_stats_print(const struct sim_stats *stats, uint64_t first_seed, double wall_s, FILE *out);
/* Prints the unnecessary failovers and outages that occurred only because processes woke up late
 * (--jitter). */
void sim_stats_print_jitter(const struct sim_stats *stats, FILE *out);
/* Prints the last lines of a trace, up to and including its first violation. */
void sim_print_trace_tail(const char *description, FILE *out);
