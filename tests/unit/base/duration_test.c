/* Durations in messages, at the boundaries of each unit. */
#include "base/duration.h"
#include "base/text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void durations_use_at_most_two_units_and_round_down(void **state)
{
        static const struct {
                int64_t us;
                const char *text;
        } cases[] = {
                {INT64_MIN, "0 s"},
                {0, "0 s"},
                {1, "1 us"},
                {999, "999 us"},
                {1000, "1 ms"},
                {1290, "1.2 ms"},
                {10500, "10 ms"},
                {340000, "340 ms"},
                {999999, "999 ms"},
                {1000000, "1 s"},
                {2500000, "2.5 s"},
                {9999999, "9.9 s"},
                {22400000, "22 s"},
                {59999999, "59 s"},
                {60000000, "1 min"},
                {156480000, "2 min 36 s"},
                {3599999999, "59 min 59 s"},
                {3600000000, "1 h"},
                {11159000000, "3 h 5 min"},
                {86399999999, "23 h 59 min"},
                {86400000000, "1 day"},
                {90000000000, "1 day 1 h"},
                {187200000000, "2 days 4 h"},
                {INT64_MAX, "106751991 days 4 h"},
        };
        char text[DURATION_TEXT_SIZE];

        for (size_t i = 0; i < ARRAY_SIZE(cases); i++)
                assert_string_equal(duration_format(span_us(cases[i].us), text), cases[i].text);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(durations_use_at_most_two_units_and_round_down),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
