/* How `dead` follows from how late things came. */
#include "cluster/timing/delay_stats.h"

#include "cluster/timing/timing.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#define LEAST span_ms(30)

/* Rounds of calm in which nothing was later than `usual`, more or less. */
static void rounds(struct delay_stats *p, instant *now, unsigned count, span usual)
{
        for (unsigned i = 0; i < count; i++) {
                delay_stats_record(p, 0, 1, span_us(usual.us * (8 + i % 5) / 10), *now);
                *now = instant_add(*now, TUNING_SAMPLE_INTERVAL);
                assert_true(delay_stats_end_sample_if_due(p, *now, TUNING_SAMPLE_INTERVAL));
        }
}

static struct delay_stats *begin(instant *now)
{
        struct delay_stats *p = calloc(1, sizeof(*p));

        assert_non_null(p);
        *now = (instant){1000000};
        assert_false(delay_stats_end_sample_if_due(p, *now, TUNING_SAMPLE_INTERVAL));
        return p;
}

static int64_t dead_ms(const struct delay_stats *p)
{
        return span_to_ms(
                tuning_shortest_timeout(delay_stats_summarize(p).expected_max, LEAST, TUNING_TIMEOUT_MAX));
}

static void every_tuned_timing_is_valid(void **state)
{
        for (int64_t late = 0; late <= 4000; late++) {
                span dead = tuning_shortest_timeout(span_ms(late / 2), LEAST, TUNING_TIMEOUT_MAX);
                struct timing t = timing_derive(tuning_heartbeat_interval(dead), dead);
                assert_true(timing_is_feasible(t.heartbeat, dead, dead));
                assert_true(tuning_tolerates_delay(&t, span_ms(late / 2)) ||
                            dead.us == TUNING_TIMEOUT_MAX.us);
                assert_true(dead.us >= LEAST.us);
        }
}

static void too_few_samples_give_no_estimate(void **state)
{
        instant now;
        struct delay_stats *p = begin(&now);

        rounds(p, &now, TUNING_SAMPLES_MIN - 1, span_ms(1));
        assert_true(delay_stats_summarize(p).too_few_rounds);
        rounds(p, &now, 1, span_ms(1));
        assert_false(delay_stats_summarize(p).too_few_rounds);
        free(p);
}

static void smaller_delays_shorten_the_timeout(void **state)
{
        static const int64_t usual[] = {1, 10, 30, 100};
        int64_t before = 0;

        for (size_t i = 0; i < sizeof(usual) / sizeof(usual[0]); i++) {
                instant now;
                struct delay_stats *p = begin(&now);
                rounds(p, &now, 60, span_ms(usual[i]));
                assert_true(dead_ms(p) > before);
                before = dead_ms(p);
                free(p);
        }
        assert_int_equal(before, 700);
}

static void single_delay_counts_for_a_week(void **state)
{
        instant now;
        struct delay_stats *p = begin(&now);

        rounds(p, &now, 60, span_ms(1));
        int64_t calm = dead_ms(p);
        assert_true(calm <= 40);
        delay_stats_record(p, 3, 2, span_ms(61), now);
        struct delay_summary v = delay_stats_summarize(p); /* in the midst of a round */
        assert_int_equal(v.source, 3);
        assert_int_equal(v.node, 2);
        assert_int_equal(v.worst_delay.us, 61000);
        assert_int_equal(v.when.us, now.us);
        assert_true(v.expected_max.us >= 2 * v.worst_delay.us);
        assert_true(v.without_worst.us < v.worst_delay.us);
        rounds(p, &now, 7 * 4 * DELAY_SAMPLES_PER_PERIOD, span_ms(1)); /* a week */
        assert_true(dead_ms(p) > 61 && delay_stats_summarize(p).worst_delay.us == 61000);
        rounds(p, &now, 2 * 4 * DELAY_SAMPLES_PER_PERIOD, span_ms(1));
        assert_int_equal(dead_ms(p), calm);
        free(p);
}

static void timeout_falls_gradually_and_rises_at_once(void **state)
{
        static const int64_t down[] = {300, 200, 170, 150, 100, 80, 60, 40, 30, 30};
        span now = span_ms(500);

        for (size_t i = 0; i < sizeof(down) / sizeof(down[0]); i++) {
                assert_int_equal(tuning_next_timeout(now, span_ms(2), false, LEAST, TUNING_TIMEOUT_MAX).us,
                                 now.us);
                now = tuning_next_timeout(now, span_ms(2), true, LEAST, TUNING_TIMEOUT_MAX);
                assert_int_equal(span_to_ms(now), down[i]);
        }
        assert_int_equal(span_to_ms(tuning_next_timeout(now, span_ms(120), false, LEAST, TUNING_TIMEOUT_MAX)),
                         500);
        assert_int_equal(span_to_ms(tuning_next_timeout(now, span_s(9), false, LEAST, TUNING_TIMEOUT_MAX)),
                         1000);
}

static void timeout_stays_within_its_bounds(void **state)
{
        assert_int_equal(span_to_ms(tuning_next_timeout(span_ms(100), span_ms(1), false, span_ms(500),
                                                        TUNING_TIMEOUT_MAX)),
                         500);
        assert_int_equal(span_to_ms(tuning_next_timeout(span_ms(500), span_ms(1), true, span_ms(500),
                                                        TUNING_TIMEOUT_MAX)),
                         500);
        /* a file named more: in one step to what may be chosen, and no longer because it is late */
        assert_int_equal(
                span_to_ms(tuning_next_timeout(span_s(5), span_ms(1), true, LEAST, TUNING_TIMEOUT_MAX)),
                1000);
        assert_int_equal(
                span_to_ms(tuning_next_timeout(span_s(5), span_s(9), true, LEAST, TUNING_TIMEOUT_MAX)), 5000);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(every_tuned_timing_is_valid),
                cmocka_unit_test(too_few_samples_give_no_estimate),
                cmocka_unit_test(smaller_delays_shorten_the_timeout),
                cmocka_unit_test(single_delay_counts_for_a_week),
                cmocka_unit_test(timeout_falls_gradually_and_rises_at_once),
                cmocka_unit_test(timeout_stays_within_its_bounds),
        };

        return cmocka_run_group_tests_name("pace", tests, nullptr, nullptr);
}
