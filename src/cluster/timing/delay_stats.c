/* Estimates the worst expected delay from measurements, and derives `heartbeat` and `dead` from it
 * (delay_stats.h). */
#include "cluster/timing/delay_stats.h"

/* The failure timeouts that tuning chooses from, in milliseconds. Round numbers are familiar to operators,
 * and keep the choice from changing with every fluctuation of the network. */
static const uint16_t timeout_steps_ms[] = {30, 40, 60, 80, 100, 150, 170, 200, 300, 500, 700, 1000};

#define TIMEOUT_STEP_COUNT (sizeof(timeout_steps_ms) / sizeof(timeout_steps_ms[0]))

void delay_stats_record(struct delay_stats *stats, uint8_t source, uint8_t node, span late, instant now)
{
        struct delay_source *s = &stats->source[source];

        if (late.us <= s->worst || late.us > UINT32_MAX)
                return;
        s->worst = (uint32_t)late.us;
        s->node = node;
        s->when = now;
}

static void add_sample_to_period(struct delay_source *s, uint32_t at)
{
        struct delay_period *period = &s->period[at];

        period->rounds++;
        period->sum += s->worst;
        period->squares += (uint64_t)s->worst * s->worst;
        if (s->worst > period->worst) {
                period->worst = s->worst;
                period->node = s->node;
                period->when = s->when;
        }
        s->worst = 0;
}

bool delay_stats_end_sample_if_due(struct delay_stats *stats, instant now, span round)
{
        if (stats->round_start.us == INSTANT_LONG_AGO.us)
                stats->round_start = now;
        if (!instant_reached(now, instant_add(stats->round_start, round)))
                return false;
        stats->round_start = now;
        for (unsigned i = 0; i < DELAY_SOURCE_COUNT; i++)
                add_sample_to_period(&stats->source[i], stats->current_period);
        if (stats->source[0].period[stats->current_period].rounds == DELAY_SAMPLES_PER_PERIOD) {
                stats->current_period = (stats->current_period + 1) % DELAY_PERIOD_COUNT;
                for (unsigned i = 0; i < DELAY_SOURCE_COUNT; i++)
                        stats->source[i].period[stats->current_period] = (struct delay_period){0};
        }
        return true;
}

static uint64_t integer_sqrt(uint64_t x)
{
        uint64_t r = x, next = x / 2 + 1;

        while (next < r) {
                r = next;
                next = (r + x / r) / 2;
        }
        return r;
}

/* Returns the statistics of one source of delays over all periods. expected_worst_delay() derives the worst
 * expected delay from them as follows.
 *
 * The worst delays of the ten-second sampling intervals (rounds) are assumed to follow a Gumbel distribution,
 * whose tail resembles that of idle networks and schedulers. Ten years have 3e7 rounds, so once in that time
 * a round's maximum is 13 standard deviations above the mean. If the real tail is heavier, it first shows up
 * as a single outlier. The estimate is therefore at least twice the worst delay that has been seen. */
static struct delay_period merge_delay_periods(const struct delay_source *s, uint32_t at)
{
        struct delay_period all = {.worst = s->worst, .node = s->node, .when = s->when};

        for (unsigned i = 0; i < DELAY_PERIOD_COUNT; i++) {
                const struct delay_period *period = &s->period[i];
                if (i > at && period->rounds == 0)
                        break; /* The later periods are unused too. */
                all.rounds += period->rounds;
                all.sum += period->sum;
                all.squares += period->squares;
                if (period->worst > all.worst) {
                        all.worst = period->worst;
                        all.node = period->node;
                        all.when = period->when;
                }
        }
        return all;
}

static span expected_worst_delay(const struct delay_period *all)
{
        span twice = span_us(2 * (int64_t)all->worst);

        if (all->rounds < TUNING_SAMPLES_MIN)
                return twice;
        uint64_t mean = all->sum / all->rounds, square = all->squares / all->rounds;
        uint64_t deviation = square > mean * mean ? integer_sqrt(square - mean * mean) : 0;
        return span_max(twice, span_us((int64_t)(mean + 13 * deviation)));
}

struct delay_summary delay_stats_summarize(const struct delay_stats *stats)
{
        struct delay_summary v = {.source = DELAY_SOURCE_SELF, .too_few_rounds = true};

        for (uint8_t i = 0; i < DELAY_SOURCE_COUNT; i++) {
                struct delay_period all = merge_delay_periods(&stats->source[i], stats->current_period);
                span needs = expected_worst_delay(&all);
                v.too_few_rounds = all.rounds < TUNING_SAMPLES_MIN;
                if (needs.us <= v.expected_max.us) {
                        v.without_worst = span_max(v.without_worst, needs);
                        continue;
                }
                v.without_worst = v.expected_max;
                v.expected_max = needs;
                v.source = i;
                v.node = all.node;
                v.worst_delay = span_us(all.worst);
                v.when = all.when;
        }
        return v;
}

/* Returns the heartbeat interval for the failure timeout `dead`. Each heartbeat costs CPU time, so the
 * interval is as long as is safe.
 *
 * If `dead` is at least TUNING_TIMEOUT_MIN_AT_10_HZ, a lost message can be retransmitted before the leases
 * expire, and 100 ms suffices. Otherwise the interval is a fifth of `dead`, as in a manual
 * configuration. It is at most 100 ms, and at least the smaller of 20 ms and a quarter of `dead`. */
span tuning_heartbeat_interval(span dead)
{
        if (dead.us >= TUNING_TIMEOUT_MIN_AT_10_HZ.us)
                return span_ms(100);
        span often = span_min(span_ms(20), span_us(dead.us / 4));

        return span_min(span_ms(100), span_max(span_us(dead.us / 5), often));
}

bool tuning_tolerates_delay(const struct timing *t, span late)
{
        span lost = span_min(t->heartbeat, span_multiply(t->retransmit, 2));

        return late.us <= span_sub(t->lease, span_add(t->heartbeat, lost)).us;
}

static bool timeout_tolerates_delay(span dead, span late)
{
        struct timing t = timing_derive(tuning_heartbeat_interval(dead), dead);

        return tuning_tolerates_delay(&t, late);
}

span tuning_shortest_timeout(span needs, span min_timeout, span max_timeout)
{
        for (size_t i = 0; i < TIMEOUT_STEP_COUNT; i++) {
                span dead = span_ms(timeout_steps_ms[i]);
                if (dead.us >= min_timeout.us && dead.us <= max_timeout.us &&
                    timeout_tolerates_delay(dead, span_us(needs.us + needs.us / 4)))
                        return dead;
        }
        return max_timeout;
}

span tuning_next_timeout(span now, span needs, bool stable, span min_timeout, span max_timeout)
{
        if (now.us < min_timeout.us || !timeout_tolerates_delay(now, needs))
                return span_max(now, tuning_shortest_timeout(needs, min_timeout, max_timeout));
        if (!stable)
                return now;
        span enough = tuning_shortest_timeout(needs, min_timeout, max_timeout), shorter = enough;
        if (enough.us >= now.us)
                return now;
        for (size_t i = 0; i < TIMEOUT_STEP_COUNT && span_ms(timeout_steps_ms[i]).us < now.us; i++)
                if (timeout_steps_ms[i] * 1000 <= max_timeout.us)
                        shorter = span_max(shorter, span_ms(timeout_steps_ms[i]));
        return shorter;
}
