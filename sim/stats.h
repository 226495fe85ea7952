/* Statistics over many schedules, for the summary that haven-sim prints at the end. */
#pragma once

#include "schedule/schedule.h"

#define TALLY_BINS 8000 /* histogram bins of 1 ms for failover times; longer times go into the last bin */

struct tally {
        uint64_t schedules, failed, admitted, moves, steps, takeovers;
        uint64_t violated[VIOLATION_COUNT];
        double virtual_s;
        int64_t takeover_most_us, admitted_most_us;
        uint32_t said_most;
        uint64_t needless, needless_in;
        double needless_s, dead_s;
        uint32_t took[TALLY_BINS];
};

void tally_add(struct tally *t, const struct schedule_result *r);
void tally_merge(struct tally *t, const struct tally *other);
void tally_print(const struct tally *t, uint64_t first_seed, double wall_s, FILE *out);
/* Prints the needless moves and outages that scheduling delays caused (--jitter). */
void tally_print_jitter(const struct tally *t, FILE *out);
/* Prints the last lines of a trace, up to and including its first violation. */
void tally_print_end_of_story(const char *story, FILE *out);
