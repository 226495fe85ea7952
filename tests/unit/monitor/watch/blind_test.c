/* Nobody can look any more: a plugin that is gone, a certificate that cannot be read. People are told. */
#include "story.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define is_blind(s, name) is(s, name, WATCH_TARGET_UNCHECKABLE)

static void unknown_state_and_its_end_alert_once(void **state)
{
        struct story s;

        begin(&s, HEAD WEB("", "") PAGE "alert exec { name = old  on = {down, up}  command = /old }\n");
        is_up(&s, ONE);
        is_blind(&s, ONE);
        is_blind(&s, ONE);
        wait_s(&s, 100);
        expect(&s, "exec unknown " ONE "; ");
        assert_int_equal(watches_get_target(s.w, 0)->state, WATCH_TARGET_UNCHECKABLE);
        is_up(&s, ONE);
        wait_s(&s, 100);
        expect(&s, "exec up " ONE "; ");
        is_blind(&s, ONE);
        expect(&s, "exec unknown " ONE "; ");
        is_down(&s, ONE);
        expect(&s, "exec down " ONE "; old down " ONE "; ");
        is_blind(&s, ONE); /* what was down stays down until it is seen to be up */
        wait_s(&s, 100);
        expect(&s, "");
        assert_int_equal(watches_get_target(s.w, 0)->state, WATCH_TARGET_DOWN);
        is_up(&s, ONE);
        expect(&s, "exec up " ONE "; old up " ONE "; ");
        end(&s);
}

static void unknown_state_is_suppressed_like_a_failure(void **state)
{
        struct story s;

        begin(&s,
              HEAD WEB("", "") PAGE "alert exec { name = boss  unacknowledged = 10s  command = /boss }\n");
        is_up(&s, ONE);
        is_blind(&s, ONE);
        expect(&s, "exec unknown " ONE "; ");
        mark(&s, SUPPRESSION_ACKNOWLEDGED, ONE, 0);
        expect(&s, "exec acknowledged " ONE "; ");
        wait_s(&s, 100);
        expect(&s, "");
        assert_true(watches_suppression_covers_failure(s.w, watches_get_suppression(s.w, 0)));
        is_up(&s, ONE);
        expect(&s, "exec up " ONE "; ");
        mark(&s, SUPPRESSION_SILENCED, TWO, 60);
        is_blind(&s, TWO);
        wait_s(&s, 59);
        expect(&s, "");
        wait_s(&s, 2);
        expect(&s, "boss unknown " TWO "; exec unknown " TWO "; ");
        end(&s);
}

static void unknown_check_does_not_hide_another(void **state)
{
        static const char text[] = HEAD "watch web { hosts = 10.1.0.1 service http { check tcp { port = 80 } "
                                        "check icmp { } } }\n" PAGE;
        struct story s;

        begin(&s, text);
        watches_record_result(s.w, 0, 0, WATCH_TARGET_UNCHECKABLE, -1, "no plugin", &s.time);
        watches_record_result(s.w, 0, 1, WATCH_TARGET_UP, 0, "answers", &s.time);
        assert_int_equal(watches_get_target(s.w, 0)->state, WATCH_TARGET_UNCHECKABLE);
        assert_string_equal(watches_get_target(s.w, 0)->text, "no plugin");
        watches_record_result(s.w, 0, 1, WATCH_TARGET_DOWN, 3, "silent", &s.time);
        assert_int_equal(watches_get_target(s.w, 0)->state, WATCH_TARGET_DOWN);
        assert_string_equal(watches_get_target(s.w, 0)->text, "silent");
        watches_record_result(s.w, 0, 1, WATCH_TARGET_UP, 0, "answers", &s.time);
        assert_int_equal(watches_get_target(s.w, 0)->state, WATCH_TARGET_UNCHECKABLE);
        watches_record_result(s.w, 0, 0, WATCH_TARGET_UP, 0, "works", &s.time);
        assert_int_equal(watches_get_target(s.w, 0)->state, WATCH_TARGET_UP);
        end(&s);
}

static void unknown_state_survives_a_takeover(void **state)
{
        static const char text[] = HEAD WEB("", "") PAGE;
        struct story a, b;

        begin(&a, text);
        begin(&b, text);
        watches_set_run_locally(b.w, 0, false, &b.time);
        is_blind(&a, ONE);
        is_down(&a, TWO);
        expect(&a, "exec unknown " ONE "; exec down " TWO "; ");
        copy_records(&a, &b);
        assert_int_equal(watches_get_target(b.w, 0)->state, WATCH_TARGET_UNCHECKABLE);
        watches_set_run_locally(b.w, 0, true, &b.time);
        is_blind(&b, ONE);
        is_blind(&b, TWO); /* it was seen to be down, if not from here */
        assert_int_equal(watches_get_target(b.w, 1)->state, WATCH_TARGET_DOWN);
        wait_s(&b, 10);
        expect(&b, "");
        is_down(&b, ONE);
        is_up(&b, TWO);
        expect(&b, "exec down " ONE "; exec up " TWO "; ");
        end(&a);
        end(&b);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(unknown_state_and_its_end_alert_once),
                cmocka_unit_test(unknown_state_is_suppressed_like_a_failure),
                cmocka_unit_test(unknown_check_does_not_hide_another),
                cmocka_unit_test(unknown_state_survives_a_takeover),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
