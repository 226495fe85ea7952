/* Tests the units of the clock readings. */
#include "base/clock.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void units_agree(void **state)
{
        int64_t before = clock_now_ns(CLOCK_MONOTONIC);
        int64_t us = clock_now_us(CLOCK_MONOTONIC), ms = clock_now_ms(CLOCK_MONOTONIC);
        int64_t after = clock_now_ns(CLOCK_MONOTONIC);

        assert_true(before / 1000 <= us && us <= after / 1000);
        assert_true(before / 1000000 <= ms && ms <= after / 1000000);
}

static void reads_the_given_clock(void **state)
{
        time_t before = time(nullptr);
        int64_t seconds = clock_now_ms(CLOCK_REALTIME) / 1000;

        /* time() may lag behind CLOCK_REALTIME by a tick. */
        assert_true(before <= seconds && seconds <= time(nullptr) + 1);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(units_agree),
                cmocka_unit_test(reads_the_given_clock),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
