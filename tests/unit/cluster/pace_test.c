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
static void rounds(struct pace *p, instant *now, unsigned count, span usual)
{
        for (unsigned i = 0; i < count; i++) {
                pace_late(p, 0, 1, span_us(usual.us * (8 + i % 5) / 10), *now);
                *now = instant_add(*now, PACE_ROUND);
                assert_true(pace_pass(p, *now, PACE_ROUND));
        }
}

static struct pace *begin(instant *now)
{
        struct pace *p = calloc(1, sizeof(*p));

        assert_non_null(p);
        *now = (instant){1000000};
        assert_false(pace_pass(p, *now, PACE_ROUND));
        return p;
}

static int64_t dead_ms(const struct pace *p)
{
        return span_to_ms(pace_shortest(pace_look(p).needs, LEAST, PACE_MOST, true));
}

static void every_choice_is_possible(void **state)
{
        for (int64_t late = 0; late <= 4000; late++) {
                bool repeats = late % 2;
                span dead = pace_shortest(span_ms(late / 2), LEAST, PACE_MOST, repeats);
                struct timing t = timing_derive(pace_heartbeat(dead, repeats), dead);
                assert_true(timing_possible(t.heartbeat, dead, dead));
                assert_true(pace_bears(&t, span_ms(late / 2)) || dead.us == PACE_MOST.us);
                assert_true(dead.us >= LEAST.us);
                assert_true(repeats ||
                            !timing_asks(&t)); /* else an earlier release cannot read the document */
        }
}

static void too_little_calm_says_nothing(void **state)
{
        instant now;
        struct pace *p = begin(&now);

        rounds(p, &now, PACE_ENOUGH - 1, span_ms(1));
        assert_true(pace_look(p).young);
        rounds(p, &now, 1, span_ms(1));
        assert_false(pace_look(p).young);
        free(p);
}

static void the_quieter_it_is_the_shorter(void **state)
{
        static const int64_t usual[] = {1, 10, 30, 100};
        int64_t before = 0;

        for (size_t i = 0; i < sizeof(usual) / sizeof(usual[0]); i++) {
                instant now;
                struct pace *p = begin(&now);
                rounds(p, &now, 60, span_ms(usual[i]));
                assert_true(dead_ms(p) > before);
                before = dead_ms(p);
                free(p);
        }
        assert_int_equal(before, 700);
}

static void what_came_late_once_counts_at_once_and_for_a_week(void **state)
{
        instant now;
        struct pace *p = begin(&now);

        rounds(p, &now, 60, span_ms(1));
        int64_t calm = dead_ms(p);
        assert_true(calm <= 40);
        pace_late(p, 3, 2, span_ms(61), now);
        struct pace_view v = pace_look(p); /* in the midst of a round */
        assert_int_equal(v.source, 3);
        assert_int_equal(v.node, 2);
        assert_int_equal(v.late.us, 61000);
        assert_int_equal(v.when.us, now.us);
        assert_true(v.needs.us >= 2 * v.late.us);
        assert_true(v.without.us < v.late.us);
        rounds(p, &now, 7 * 4 * PACE_SPELL, span_ms(1)); /* a week */
        assert_true(dead_ms(p) > 61 && pace_look(p).late.us == 61000);
        rounds(p, &now, 2 * 4 * PACE_SPELL, span_ms(1));
        assert_int_equal(dead_ms(p), calm);
        free(p);
}

static void down_step_by_step_and_up_at_once(void **state)
{
        static const int64_t down[] = {300, 200, 170, 150, 100, 80, 60, 40, 30, 30};
        span now = span_ms(500);

        for (size_t i = 0; i < sizeof(down) / sizeof(down[0]); i++) {
                assert_int_equal(pace_choose(now, span_ms(2), false, LEAST, PACE_MOST, true).us, now.us);
                now = pace_choose(now, span_ms(2), true, LEAST, PACE_MOST, true);
                assert_int_equal(span_to_ms(now), down[i]);
        }
        assert_int_equal(span_to_ms(pace_choose(now, span_ms(120), false, LEAST, PACE_MOST, true)), 500);
        assert_int_equal(span_to_ms(pace_choose(now, span_s(9), false, LEAST, PACE_MOST, true)), 1000);
}

static void it_does_not_leave_its_bounds(void **state)
{
        assert_int_equal(
                span_to_ms(pace_choose(span_ms(100), span_ms(1), false, span_ms(500), PACE_MOST, true)), 500);
        assert_int_equal(
                span_to_ms(pace_choose(span_ms(500), span_ms(1), true, span_ms(500), PACE_MOST, true)), 500);
        /* a file named more: in one step to what may be chosen, and no longer because it is late */
        assert_int_equal(span_to_ms(pace_choose(span_s(5), span_ms(1), true, LEAST, PACE_MOST, true)), 1000);
        assert_int_equal(span_to_ms(pace_choose(span_s(5), span_s(9), true, LEAST, PACE_MOST, true)), 5000);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(every_choice_is_possible),
                cmocka_unit_test(too_little_calm_says_nothing),
                cmocka_unit_test(the_quieter_it_is_the_shorter),
                cmocka_unit_test(what_came_late_once_counts_at_once_and_for_a_week),
                cmocka_unit_test(down_step_by_step_and_up_at_once),
                cmocka_unit_test(it_does_not_leave_its_bounds),
        };

        return cmocka_run_group_tests_name("pace", tests, NULL, NULL);
}
