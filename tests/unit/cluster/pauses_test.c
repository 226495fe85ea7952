/* The history of heartbeat gaps and pauses: what counts as repeated, and when it is forgotten. */
#include "cluster/cluster_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

static instant hour(int n)
{
        return instant_add(INSTANT_LONG_AGO, span_s(3600LL * n));
}

static int64_t repeated_ms(const struct pause_history *p, int most_s, int at_hour)
{
        return span_to_ms(pauses_repeated_gap(p, span_s(most_s), hour(at_hour)));
}

static void each_timeout_is_valid_and_tolerates_its_gaps(void **state)
{
        for (span gap = span_ms(500); gap.us <= span_s(12).us; gap.us += 50000) {
                span dead = pauses_timeout_for_gap(gap), heartbeat = tuning_heartbeat_interval(dead);
                assert_true(dead.us > 0 || gap.us > span_s(6).us);
                if (dead.us == 0)
                        continue;
                struct timing t = timing_derive(heartbeat, dead);
                assert_true(timing_is_feasible(heartbeat, dead, dead) && tuning_tolerates_delay(&t, gap));
        }
        assert_int_equal(pauses_round_down_timeout(span_ms(999)).us, 0);
        assert_int_equal(pauses_round_down_timeout(span_us(RESTART_SLOW_THRESHOLD.us / 2)).us, span_s(1).us);
        assert_int_equal(pauses_round_down_timeout(span_s(3600)).us, RESTART_FAILURE_TIMEOUT_MAX.us);
}

static void a_gap_counts_from_its_second_occurrence_for_eight_days(void **state)
{
        struct pause_history p = {0};

        pauses_record_heartbeat_gap(&p, span_ms(3000), hour(1));
        /* Another peer's view of the same disturbance. */
        pauses_record_heartbeat_gap(&p, span_ms(3050), instant_add(hour(1), span_ms(50)));
        assert_int_equal(repeated_ms(&p, 10, 2), 0);
        pauses_record_heartbeat_gap(&p, span_ms(2000), hour(25));
        assert_int_equal(repeated_ms(&p, 10, 26), 2000);
        assert_int_equal(repeated_ms(&p, 10, 8 * 24), 2000);
        assert_int_equal(repeated_ms(&p, 10, 8 * 24 + 2), 0);
}

static void other_gaps_do_not_hide_the_repeated_one(void **state)
{
        struct pause_history p = {0};

        for (int i = 1; i < 100; i++)
                pauses_record_heartbeat_gap(&p,
                                            span_ms(i <= 2       ? 3000
                                                    : i % 3 == 0 ? 600
                                                    : i % 3 == 1 ? 6000
                                                                 : 30000),
                                            hour(i));
        assert_int_equal(repeated_ms(&p, 5, 100), 3000);
        assert_int_equal(repeated_ms(&p, 60, 100), 6000);
}

static void the_pause_warning_decays(void **state)
{
        struct cluster *c = calloc(1, sizeof(*c));

        assert_non_null(c);
        pauses_record_local_pause(&c->restarts.pauses, span_s(4), hour(1));
        pauses_record_local_pause(&c->restarts.pauses, span_s(4),
                                  hour(1)); /* the same pause, seen in the next step */
        pauses_record_local_pause(&c->restarts.pauses, span_s(2), hour(5));
        assert_int_equal(cluster_repeated_pause(c, hour(6)).us, 0);
        pauses_record_local_pause(&c->restarts.pauses, span_s(1), hour(9));
        assert_int_equal(cluster_repeated_pause(c, hour(24)).us, span_s(4).us);
        assert_int_equal(cluster_repeated_pause(c, hour(25)).us, 0);
        pauses_record_local_pause(&c->restarts.pauses, span_s(1), hour(26));
        assert_int_equal(cluster_repeated_pause(c, hour(27)).us, span_s(2).us);
        free(c);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(each_timeout_is_valid_and_tolerates_its_gaps),
                cmocka_unit_test(a_gap_counts_from_its_second_occurrence_for_eight_days),
                cmocka_unit_test(other_gaps_do_not_hide_the_repeated_one),
                cmocka_unit_test(the_pause_warning_decays),
        };

        return cmocka_run_group_tests_name("pauses", tests, nullptr, nullptr);
}
