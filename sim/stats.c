/* Accumulates the results of schedules, and prints the summary of a haven-sim run. */
#include "stats.h"

#include <string.h>

#define TRACE_TAIL_LINES 60

void sim_stats_add(struct sim_stats *stats, const struct schedule_result *r)
{
        stats->schedules++;
        stats->failed += r->failed;
        stats->tolerated_splits += r->tolerated_split;
        stats->moves += r->moves;
        stats->steps += r->steps;
        stats->virtual_s += (double)r->virtual_us / 1e6;
        for (int v = 0; v < VIOLATION_COUNT; v++)
                stats->violated[v] += r->violated[v];
        if (r->tolerated_split_us > stats->split_max_us)
                stats->split_max_us = r->tolerated_split_us;
        if (r->max_message_rate > stats->max_message_rate)
                stats->max_message_rate = r->max_message_rate;
        stats->needless_moves += r->needless_moves;
        stats->affected_schedules += r->needless_moves > 0;
        stats->needless_outage_s += (double)r->needless_outage_us / 1e6;
        stats->dead_s += (double)r->dead_us / 1e6;
        if (r->failover_us < 0)
                return;
        stats->failovers++;
        if (r->failover_us > stats->failover_max_us)
                stats->failover_max_us = r->failover_us;
        int64_t bin = r->failover_us / 1000;
        stats->failover_histogram[bin < FAILOVER_HISTOGRAM_BINS ? bin : FAILOVER_HISTOGRAM_BINS - 1]++;
}

void sim_stats_merge(struct sim_stats *stats, const struct sim_stats *other)
{
        stats->schedules += other->schedules;
        stats->failed += other->failed;
        stats->tolerated_splits += other->tolerated_splits;
        stats->moves += other->moves;
        stats->steps += other->steps;
        stats->failovers += other->failovers;
        stats->virtual_s += other->virtual_s;
        stats->needless_moves += other->needless_moves;
        stats->affected_schedules += other->affected_schedules;
        stats->needless_outage_s += other->needless_outage_s;
        stats->dead_s += other->dead_s;
        for (int v = 0; v < VIOLATION_COUNT; v++)
                stats->violated[v] += other->violated[v];
        for (int i = 0; i < FAILOVER_HISTOGRAM_BINS; i++)
                stats->failover_histogram[i] += other->failover_histogram[i];
        if (other->failover_max_us > stats->failover_max_us)
                stats->failover_max_us = other->failover_max_us;
        if (other->split_max_us > stats->split_max_us)
                stats->split_max_us = other->split_max_us;
        if (other->max_message_rate > stats->max_message_rate)
                stats->max_message_rate = other->max_message_rate;
}

/* Returns the failover time, in milliseconds, within which the fraction `share` of all failovers
 * completed. */
static int failover_percentile_ms(const struct sim_stats *stats, double share)
{
        uint64_t count = 0;

        for (int i = 0; i < FAILOVER_HISTOGRAM_BINS; i++) {
                count += stats->failover_histogram[i];
                if (count > 0 && (double)count >= share * (double)stats->failovers)
                        return i + 1;
        }
        return 0;
}

void sim_stats_print_jitter(const struct sim_stats *stats, FILE *out)
{
        fprintf(out,
                "without faults: %llu changes of holder in %llu schedules, groups without one for %.3f s; "
                "mean final failure timeout %.0f ms\n",
                (unsigned long long)stats->needless_moves, (unsigned long long)stats->affected_schedules,
                stats->needless_outage_s,
                stats->dead_s * 1000 / (double)(stats->schedules ? stats->schedules : 1));
}

void sim_stats_print(const struct sim_stats *stats, uint64_t first_seed, double wall_s, FILE *out)
{
        fprintf(out,
                "from seed %llu: %llu schedules, %.2f virtual hours in %.1f s (%.0f times real time, %.2f "
                "million "
                "steps a second), %llu changes of holder\n",
                (unsigned long long)first_seed, (unsigned long long)stats->schedules, stats->virtual_s / 3600,
                wall_s, stats->virtual_s / wall_s, (double)stats->steps / wall_s / 1e6,
                (unsigned long long)stats->moves);
        fprintf(out, "failovers after a single fault: %llu, median %d ms, p99 %d ms, slowest %.1f ms\n",
                (unsigned long long)stats->failovers, failover_percentile_ms(stats, 0.5),
                failover_percentile_ms(stats, 0.99), (double)stats->failover_max_us / 1000);
        fprintf(out,
                "at most %u messages to one node in a second; split brain with a weak arbiter in %llu, at "
                "most %.1f s at once\n",
                stats->max_message_rate, (unsigned long long)stats->tolerated_splits,
                (double)stats->split_max_us / 1e6);
        fprintf(out, "%llu schedules violated:", (unsigned long long)stats->failed);
        for (int v = 0; v < VIOLATION_COUNT; v++)
                fprintf(out, "%s %s %llu", v ? "," : "", world_violation_name((enum violation)v),
                        (unsigned long long)stats->violated[v]);
        fputs("\n", out);
}

void sim_print_trace_tail(const char *description, FILE *out)
{
        const char *end = strstr(description, "VIOLATION"), *from;
        int lines = 0;

        end = end ? strchr(end, '\n') : nullptr;
        end = end ? end : description + strlen(description);
        for (from = end; from > description && lines < TRACE_TAIL_LINES; from--)
                lines += from[-1] == '\n' && from != end;
        fprintf(out, "    ...\n%.*s\n", (int)(end - from), from);
}
