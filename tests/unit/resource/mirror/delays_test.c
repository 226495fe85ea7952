/* The delays of verifications and restores that haven-mirror(5) promises. */
#include "scene.h"

#include "mirror/integrity/checker.h"
#include "mirror/trash/pause.c" /* NOLINT(bugprone-suspicious-include) */

#define WEEK_S (7 * 86400LL)

static void verifications_start_after_ten_minutes_and_then_at_their_interval(void **state)
{
        struct scrub_progress progress = {.created = 1800000000};

        assert_false(scrub_is_due(&progress, WEEK_S, progress.created + 599));
        assert_true(scrub_is_due(&progress, WEEK_S, progress.created + 600));
        progress.began = progress.created + 600;
        progress.ended = progress.began + 3600;
        assert_false(scrub_is_due(&progress, WEEK_S, progress.began + WEEK_S - 1));
        assert_true(scrub_is_due(&progress, WEEK_S, progress.began + WEEK_S));
}

/* An odd request keeps the services stopped. */
static void services_start_again_when_a_restore_stalls_for_a_minute(void **state)
{
        request = 1;
        for (int i = 0; i < 2; i++) {
                pause_record_progress();
                advance_clocks(55);
                assert_int_equal(pause_get_request(), 1);
        }
        advance_clocks(6);
        assert_int_equal(pause_get_request(), 2);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(verifications_start_after_ten_minutes_and_then_at_their_interval),
                cmocka_unit_test(services_start_again_when_a_restore_stalls_for_a_minute),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
