/* Whether a machine is reset when havend is killed depends on the driver. */
#include "state/watchdog.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void close_behavior_is_known_for_each_driver(void **state)
{
        const struct {
                struct watchdog_info info;
                bool no_way_out;
                enum watchdog_close_behavior then;
        } row[] = {
                {{.options = WDIOF_SETTIMEOUT | WDIOF_MAGICCLOSE, .identity = "iTCO_wdt"},
                 false,
                 WATCHDOG_MAGIC_CLOSE},
                {{.options = WDIOF_SETTIMEOUT | WDIOF_MAGICCLOSE, .identity = "iTCO_wdt"},
                 true,
                 WATCHDOG_NOWAYOUT},
                {{.options = WDIOF_SETTIMEOUT, .identity = "of no magic"}, false, WATCHDOG_DISARMS_ON_CLOSE},
                {{.options = WDIOF_SETTIMEOUT, .identity = "of no magic"}, true, WATCHDOG_NOWAYOUT},
                {{.options = 0, .identity = "IPMI"}, false, WATCHDOG_MAGIC_CLOSE},
                {{.options = 0, .identity = "IPMI"}, true, WATCHDOG_NOWAYOUT},
                {{.options = 0, .identity = ""},
                 false,
                 WATCHDOG_DISARMS_ON_CLOSE}, /* nothing is known of it */
        };

        for (size_t i = 0; i < sizeof(row) / sizeof(row[0]); i++)
                assert_int_equal(watchdog_get_close_behavior(&row[i].info, row[i].no_way_out), row[i].then);
}

/* Fed at 0, its last holder killed just before it bites: fed once more. */
static void timeout_allows_for_a_killed_havend(void **state)
{
        assert_int_equal(watchdog_max_reset_delay(10).us, 20000000);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(close_behavior_is_known_for_each_driver),
                cmocka_unit_test(timeout_allows_for_a_killed_havend),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
