/* Accumulates the results of schedules, and prints the summary of a haven-sim run. */
#include "stats.h"

#include <string.h>

#define TRACE_TAIL_LINES 60

void sim_stats_add(struct sim_stats *t, const struct schedule_result *r)
{
        t->schedules++;
        t->failed += r->failed;
        t->tolerated_splits += r->tolerated_split;
        t->moves += r->moves;
        t->steps += r->steps;
        t->virtual_s += (double)r->virtual_us / 1e6;
        for (int v = 0; v < VIOLATION_COUNT; v++)
                t->violated[v] += r->violated[v];
        if (r->tolerated_split_us > t->split_max_us)
                t->split_max_us = r->tolerated_split_us;
        if (r->max_message_rate > t->max_message_rate)
                t->max_message_rate = r->max_message_rate;
        t->needless_moves += r->needless_moves;
        t->affected_schedules += r->needless_moves > 0;
        t->needless_outage_s += (double)r->needless_outage_us / 1e6;
        t->dead_s += (double)r->dead_us / 1e6;
        if (r->failover_us < 0)
                return;
        t->failovers++;
        if (r->failover_us > t->failover_max_us)
                t->failover_max_us = r->failover_us;
        int64_t bin = r->failover_us / 1000;
        t->failover_histogram[bin < FAILOVER_HISTOGRAM_BINS ? bin : FAILOVER_HISTOGRAM_BINS - 1]++;
}

void sim_stats_merge(struct sim_stats *t, const struct sim_stats *other)
{
        t->schedules += other->schedules;
        t->failed += other->failed;
        t->tolerated_splits += other->tolerated_splits;
        t->moves += other->moves;
        t->steps += other->steps;
        t->failovers += other->failovers;
        t->virtual_s += other->virtual_s;
        t->needless_moves += other->needless_moves;
        t->affected_schedules += other->affected_schedules;
        t->needless_outage_s += other->needless_outage_s;
        t->dead_s += other->dead_s;
        for (int v = 0; v < VIOLATION_COUNT; v++)
                t->violated[v] += other->violated[v];
        for (int i = 0; i < FAILOVER_HISTOGRAM_BINS; i++)
                t->failover_histogram[i] += other->failover_histogram[i];
        if (other->failover_max_us > t->failover_max_us)
                t->failover_max_us = other->failover_max_us;
        if (other->split_max_us > t->split_max_us)
                t->split_max_us = other->split_max_us;
        if (other->max_message_rate > t->max_message_rate)
                t->max_message_rate = other->max_message_rate;
}

/* Returns the failover time, in milliseconds, within which the fraction `share` of all failovers
 * completed. */
static int failover_percentile_ms(const struct sim_stats *t, double share)
{
        uint64_t count = 0;

        for (int i = 0; i < FAILOVER_HISTOGRAM_BINS; i++) {
                count += t->failover_histogram[i];
                if (count > 0 && (double)count >= share * (double)t->failovers)
                        return i + 1;
        }
        return 0;
}

void sim_stats_print_jitter(const struct sim_stats *t, FILE *out)
{
        fprintf(out,
                "without faults: %llu changes of holder in %llu schedules, groups without one for %.3f s; "
                "mean final failure timeout %.0f ms\n",
                (unsigned long long)t->needless_moves, (unsigned long long)t->affected_schedules,
                t->needless_outage_s, t->dead_s * 1000 / (double)(t->schedules ? t->schedules : 1));
}

void sim_stats_print(const struct sim_stats *t, uint64_t first_seed, double wall_s, FILE *out)
{
        fprintf(out,
                "from seed %llu: %llu schedules, %.2f virtual hours in %.1f s (%.0f times real time, %.2f "
                "million "
                "steps a second), %llu changes of holder\n",
                (unsigned long long)first_seed, (unsigned long long)t->schedules, t->virtual_s / 3600, wall_s,
                t->virtual_s / wall_s, (double)t->steps / wall_s / 1e6, (unsigned long long)t->moves);
        fprintf(out, "failovers after a single fault: %llu, median %d ms, p99 %d ms, slowest %.1f ms\n",
                (unsigned long long)t->failovers, failover_percentile_ms(t, 0.5),
                failover_percentile_ms(t, 0.99), (double)t->failover_max_us / 1000);
        fprintf(out,
                "at most %u messages to one node in a second; split brain with a weak arbiter in %llu, at "
                "most %.1f s at once\n",
                t->max_message_rate, (unsigned long long)t->tolerated_splits, (double)t->split_max_us / 1e6);
        fprintf(out, "%llu schedules violated:", (unsigned long long)t->failed);
        for (int v = 0; v < VIOLATION_COUNT; v++)
                fprintf(out, "%s %s %llu", v ? "," : "", world_violation_name((enum violation)v),
                        (unsigned long long)t->violated[v]);
        fputs("\n", out);
}

void sim_print_trace_tail(const char *description, FILE *out)
{
        const char *end = strstr(description, "VIOLATION"), *from;
        int lines = 0;

        end = end ? strchr(end, '\n') : NULL;
        end = end ? end : description + strlen(description);
        for (from = end; from > description && lines < TRACE_TAIL_LINES; from--)
                lines += from[-1] == '\n' && from != end;
        fprintf(out, "    ...\n%.*s\n", (int)(end - from), from);
}
