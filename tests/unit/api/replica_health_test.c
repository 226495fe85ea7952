/* The answers of haven-web to /group/NAME/replica. */
#include "tools/web/health.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define UNKNOWN (-1)

/* The status of a synchronous replica that has a quorum. */
static unsigned answer(json_int_t lag_us, const char *limit)
{
        json_t *view =
                json_pack("{s:s, s:s, s:{s:b}, s:[{s:s, s:[{s:s, s:s, s:b, s:s, s:i, s:o*}]}]}", "self",
                          "beta", "health", "ok", "quorum", "held", 1, "groups", "name", "db", "copies",
                          "node", "beta", "role", "follows", "counts", 1, "unit", "transactions", "behind", 7,
                          "lag_us", lag_us == UNKNOWN ? nullptr : json_integer(lag_us));

        assert_non_null(view);
        unsigned status = web_replica_health(view, "db", limit).status;
        json_decref(view);
        return status;
}

static void test_a_missing_lag_is_refused(void **state)
{
        assert_int_equal(answer(UNKNOWN, "1h"), 503);
        assert_int_equal(answer(UNKNOWN, nullptr), 503);
}

static void test_the_limits_are_inclusive(void **state)
{
        assert_int_equal(answer(30000000, nullptr), 200);
        assert_int_equal(answer(30000001, nullptr), 503);
        assert_int_equal(answer(5000000, "5s"), 200);
        assert_int_equal(answer(5000001, "5s"), 503);
        assert_int_equal(answer(0, "7"), 200);
        assert_int_equal(answer(0, "6"), 503);
        assert_int_equal(answer(0, "16MB"), 400);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_a_missing_lag_is_refused),
                cmocka_unit_test(test_the_limits_are_inclusive),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
