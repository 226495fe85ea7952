/* The percentages of the disk check. */
#include "monitor/check/helpers/percent.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void test_small_counts(void **state)
{
        for (unsigned long long whole = 1; whole < 300; whole++)
                for (unsigned long long part = 0; part < 400; part++)
                        assert_int_equal(compute_percent(part, whole), part * 100 / whole);
        assert_int_equal(compute_percent(0, 0), 100);
}

static void test_counts_whose_product_overflows(void **state)
{
        const unsigned long long hundredth = ULLONG_MAX / 100;

        for (unsigned long long i = 1; i <= 100; i++) {
                assert_int_equal(compute_percent(i * hundredth, 100 * hundredth), i);
                assert_int_equal(compute_percent(i * hundredth - 1, 100 * hundredth), i - 1);
        }
        assert_int_equal(compute_percent(ULLONG_MAX, ULLONG_MAX), 100);
        assert_int_equal(compute_percent(ULLONG_MAX - 1, ULLONG_MAX), 99);
        assert_int_equal(compute_percent(ULLONG_MAX / 2, ULLONG_MAX), 49);
        assert_int_equal(compute_percent(ULLONG_MAX - 1, 100), ULLONG_MAX - 1);
        assert_int_equal(compute_percent(ULLONG_MAX, 99), ULLONG_MAX);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_small_counts),
                cmocka_unit_test(test_counts_whose_product_overflows),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
