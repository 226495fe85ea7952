/* What is watched, told as stories: things fail and return, time goes on, and this is who hears of it. */
#include "story.h"

#include "base/text.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static void failure_and_recovery_alert_once(void **state)
{
        struct story s;

        begin(&s, HEAD WEB("", "") PAGE);
        is_up(&s, ONE);
        is_up(&s, TWO);
        assert_int_equal(s.next.us, INSTANT_NEVER.us);
        expect(&s, "");
        is_down(&s, ONE);
        is_down(&s, ONE);
        wait_s(&s, 100);
        expect(&s, "exec down " ONE "; ");
        is_up(&s, ONE);
        wait_s(&s, 1000);
        expect(&s, "exec up " ONE "; ");
        assert_int_equal(s.next.us, INSTANT_NEVER.us); /* quiet again */
        end(&s);
}

static void unknown_is_neither_up_nor_down(void **state)
{
        struct story s;

        begin(&s, HEAD WEB("", "") PAGE);
        is(&s, ONE, WATCH_TARGET_UNKNOWN);
        is_up(&s, ONE);
        is(&s, ONE, WATCH_TARGET_UNKNOWN);
        expect(&s, "");
        assert_int_equal(watches_get_target(s.w, 0)->state, WATCH_TARGET_UP);
        is_down(&s, ONE);
        is(&s, ONE, WATCH_TARGET_UNKNOWN);
        expect(&s, "exec down " ONE "; ");
        assert_int_equal(watches_get_target(s.w, 0)->state, WATCH_TARGET_DOWN);
        end(&s);
}

static void service_is_up_only_if_all_checks_are(void **state)
{
        struct story s;

        begin(&s, HEAD "watch web { hosts = h  service s { check http { name = a  url = http://%h/a }"
                       " check http { name = b  url = http://%h/b } } }\n" PAGE);
        watches_record_result(s.w, 0, 0, WATCH_TARGET_UP, 0, "works", &s.time);
        assert_int_equal(watches_get_target(s.w, 0)->state, WATCH_TARGET_UNKNOWN);
        watches_record_result(s.w, 0, 1, WATCH_TARGET_DOWN, 3, "status 503", &s.time);
        assert_int_equal(watches_get_target(s.w, 0)->state, WATCH_TARGET_DOWN);
        watches_record_result(s.w, 0, 0, WATCH_TARGET_UP, 0, "works", &s.time);
        assert_string_equal(watches_get_target(s.w, 0)->text, "status 503");
        watches_record_result(s.w, 0, 1, WATCH_TARGET_UP, 0, "works", &s.time);
        assert_int_equal(watches_get_target(s.w, 0)->state, WATCH_TARGET_UP);
        end(&s);
}

static void alert_waits_for_a_count_or_duration(void **state)
{
        struct story s;

        begin(&s, HEAD WEB("", "") "alert exec { name = five  command = /a  after = 5 }\n"
                                   "alert exec { name = long  command = /b  after = 60s }\n");
        assert_int_equal(watches_max_failures_before_alert(s.w, 0), 5);
        is_up(&s, ONE);
        is_down(&s, ONE); /* after three */
        wait_s(&s, 30);   /* the look under way hangs: however long it takes, it is one */
        is_seen(&s, ONE, WATCH_TARGET_DOWN, 4);
        expect(&s, "");
        is_seen(&s, ONE, WATCH_TARGET_UNKNOWN, -1); /* the checker died; the next one counts from one */
        is_seen(&s, ONE, WATCH_TARGET_UNKNOWN, 1);
        expect(&s, "five down " ONE "; ");
        is_up(&s, ONE);
        expect(&s, "five up " ONE "; ");
        is_down(&s, ONE);
        is_seen(&s, ONE, WATCH_TARGET_DOWN, 0); /* one that works, but not often enough to be up */
        is_seen(&s, ONE, WATCH_TARGET_DOWN, 4);
        assert_false(watches_has_enough_failures_to_alert(s.w, 0));
        expect(&s, "");
        is_seen(&s, ONE, WATCH_TARGET_DOWN, 5);
        assert_true(watches_has_enough_failures_to_alert(s.w, 0));
        expect(&s, "five down " ONE "; ");
        wait_s(&s, 59);
        expect(&s, "");
        wait_s(&s, 1);
        expect(&s, "long down " ONE "; ");
        end(&s);
}

static void alert_counts_failures_within_a_window(void **state)
{
        struct story s;

        begin(&s, HEAD WEB("", "") "alert exec { command = /a  after = \"3 in 10m\" }\n");
        assert_int_equal(watches_max_failures_before_alert(s.w, 0), 3);
        is_seen(&s, ONE, WATCH_TARGET_DOWN, 1);
        is_up(&s, ONE);
        wait_s(&s, 500);
        is_seen(&s, ONE, WATCH_TARGET_DOWN, 1);
        is_up(&s, ONE);
        expect(&s, "");
        wait_s(&s, 200); /* the first is too long ago */
        is_seen(&s, ONE, WATCH_TARGET_DOWN, 1);
        expect(&s, "");
        is_up(&s, ONE);
        is_seen(&s, ONE, WATCH_TARGET_DOWN, 1);
        assert_true(watches_has_enough_failures_to_alert(s.w, 0));
        expect(&s, "exec down " ONE "; ");
        end(&s);
}

static void reminders_repeat_until_acknowledged(void **state)
{
        struct story s;

        begin(&s, HEAD WEB("", "") "alert exec { command = /a  every = 10m }\n");
        is_down(&s, ONE);
        expect(&s, "exec down " ONE "; ");
        wait_s(&s, 599);
        expect(&s, "");
        wait_s(&s, 1);
        expect(&s, "exec failing " ONE "; ");
        wait_s(&s, 600);
        expect(&s, "exec failing " ONE "; ");
        mark(&s, SUPPRESSION_ACKNOWLEDGED, ONE, 0);
        expect(&s, "exec acknowledged " ONE "; ");
        wait_s(&s, 6000);
        expect(&s, "");
        is_up(&s, ONE);
        expect(&s, "exec up " ONE "; ");
        end(&s);
}

static void early_acknowledgment_suppresses_the_alert(void **state)
{
        struct story s;

        begin(&s, HEAD WEB("", "") "alert exec { name = first  command = /a }\n"
                                   "alert exec { name = boss  command = /b  unacknowledged = 30m }\n");
        is_down(&s, ONE);
        is_down(&s, TWO);
        expect(&s, "first down " ONE "; first down " TWO "; ");
        wait_s(&s, 1000);
        mark(&s, SUPPRESSION_ACKNOWLEDGED, ONE, 0);
        expect(&s, "first acknowledged " ONE "; ");
        wait_s(&s, 1000);
        expect(&s, "boss down " TWO "; ");
        is_up(&s, ONE);
        is_up(&s, TWO);
        expect(&s, "first up " ONE "; boss up " TWO "; first up " TWO "; ");
        end(&s);
}

static void alert_waits_for_its_period(void **state)
{
        struct story s;

        begin(&s, HEAD WEB("", "period = \"mon-fri 8:00-18:00\"") PAGE);
        s.time.minute = 19 * 60;
        is_down(&s, ONE);
        is_down(&s, TWO);
        wait_s(&s, 10);
        is_up(&s, TWO);
        expect(&s, "");
        s.time.weekday = MONDAY + 1;
        s.time.minute = 8 * 60;
        wait_s(&s, 2);
        expect(&s, "exec down " ONE "; ");
        s.time.minute = 19 * 60;
        is_up(&s, ONE); /* who was told of the failure is told of its end */
        expect(&s, "exec up " ONE "; ");
        end(&s);
}

static void failure_alerts_when_silence_expires(void **state)
{
        struct story s;

        begin(&s, HEAD WEB("", "") PAGE);
        mark(&s, SUPPRESSION_SILENCED, "web", 3600);
        is_down(&s, ONE);
        is_down(&s, TWO);
        wait_s(&s, 1800);
        is_up(&s, TWO);
        wait_s(&s, 1799);
        expect(&s, "");
        wait_s(&s, 2);
        expect(&s, "exec down " ONE "; ");
        end(&s);
}

static void disabled_service_alerts_only_when_enabled(void **state)
{
        static const char *const about[] = {"web", "web:http", ONE, "@10.1.0.1"};
        struct story s;

        for (size_t i = 0; i < ARRAY_SIZE(about); i++) {
                begin(&s, HEAD WEB("", "") PAGE);
                assert_true(watches_has_matching_target(s.w, about[i]));
                mark(&s, SUPPRESSION_DISABLED, about[i], 0);
                is_down(&s, ONE);
                wait_s(&s, 100);
                expect(&s, "");
                watches_remove_suppression(s.w, SUPPRESSION_DISABLED, about[i]);
                wait_s(&s, 2);
                expect(&s, "exec down " ONE "; ");
                end(&s);
        }
        begin(&s, HEAD WEB("", "") PAGE);
        assert_false(watches_has_matching_target(s.w, "we"));
        assert_false(watches_has_matching_target(s.w, "web:htt"));
        assert_false(watches_has_matching_target(s.w, "web:http@10.1.0"));
        assert_false(watches_has_matching_target(s.w, "@10.1.0.11"));
        mark(&s, SUPPRESSION_DISABLED, TWO, 0);
        is_down(&s, ONE);
        expect(&s, "exec down " ONE "; ");
        end(&s);
}

static void flapping_alerts_once(void **state)
{
        struct story s;

        begin(&s, HEAD WEB("", "flapping = \"4 in 60s\"") PAGE);
        is_up(&s, ONE);
        for (int i = 0; i < 20; i++) {
                is_down(&s, ONE);
                wait_s(&s, 2);
                is_up(&s, ONE);
                wait_s(&s, 2);
        }
        is_down(&s, ONE);
        expect(&s, "exec down " ONE "; exec up " ONE "; exec down " ONE "; exec flapping " ONE "; ");
        wait_s(&s, 59);
        expect(&s, "");
        is_up(&s, ONE);
        wait_s(&s, 61);
        expect(&s, "exec up " ONE "; ");
        assert_int_equal(s.next.us, INSTANT_NEVER.us);
        end(&s);
}

static void alert_gets_only_its_subjects(void **state)
{
        struct story s;

        begin(&s,
              HEAD ROUTERS WEB("", "") "alert exec { name = net  command = /a  for = routers }\n"
                                       "alert exec { name = app  command = /b  for = web:http  on = up }\n");
        is_down(&s, "routers:ping@10.0.0.254");
        is_down(&s, ONE);
        expect(&s, "net down routers:ping@10.0.0.254; ");
        is_up(&s, ONE);
        expect(&s, "app up " ONE "; ");
        end(&s);
}

/* --- takeovers --- */

static void takeover_repeats_no_alert_and_reports_recovery(void **state)
{
        static const char text[] = HEAD WEB("", "") "alert exec { command = /a  every = 10m }\n";
        struct story a, b;
        int one;

        begin(&a, text);
        begin(&b, text);
        watches_set_run_locally(b.w, 0, false, &b.time);
        b.time.now = (instant){span_s(50).us}; /* another machine's clock */
        b.time.wall_us = a.time.wall_us;
        is_up(&a, TWO);
        is_down(&a, ONE);
        expect(&a, "exec down " ONE "; ");
        wait_s(&a, 400);
        wait_s(&b, 400);
        copy_records(&a, &b);
        one = watches_find_target(b.w, ONE);
        assert_int_equal(watches_get_target(b.w, (size_t)one)->state, WATCH_TARGET_DOWN);
        assert_int_equal(span_between(watches_get_target(b.w, (size_t)one)->since, b.time.now).us,
                         span_s(400).us);
        watches_set_run_locally(b.w, 0, true, &b.time); /* a is dead */
        step(&b);
        assert_int_equal(watches_get_target(b.w, (size_t)watches_find_target(b.w, TWO))->state,
                         WATCH_TARGET_UNKNOWN);
        is(&b, ONE, WATCH_TARGET_UNKNOWN);
        is_down(&b, ONE);
        is_up(&b, TWO);
        wait_s(&b, 199);
        expect(&b, "");
        wait_s(&b, 1);
        expect(&b, "exec failing " ONE "; "); /* ten minutes after it was told elsewhere */
        is_up(&b, ONE);
        expect(&b, "exec up " ONE "; ");
        end(&a);
        end(&b);
}

static void failure_count_survives_a_takeover(void **state)
{
        static const char text[] = HEAD WEB("", "") "alert exec { command = /a  after = 7 }\n";
        struct story a, b;

        begin(&a, text);
        begin(&b, text);
        watches_set_run_locally(b.w, 0, false, &b.time);
        is_up(&a, ONE);
        is_down(&a, ONE);
        is_seen(&a, ONE, WATCH_TARGET_DOWN, 5);
        assert_true(watches_test_and_clear_changed(a.w, 0));
        is_seen(&a, ONE, WATCH_TARGET_DOWN, 5);
        assert_false(watches_test_and_clear_changed(a.w, 0));
        copy_records(&a, &b);
        watches_set_run_locally(b.w, 0, true, &b.time);
        is_seen(&b, ONE, WATCH_TARGET_UNKNOWN, 1);
        expect(&b, "");
        is_seen(&b, ONE, WATCH_TARGET_UNKNOWN, 2);
        expect(&b, "exec down " ONE "; ");
        watches_test_and_clear_changed(b.w, 0);
        is_seen(&b, ONE, WATCH_TARGET_DOWN, 3);
        assert_false(watches_test_and_clear_changed(b.w, 0)); /* nobody wants to know how many more */
        watches_set_run_locally(b.w, 0, false, &b.time);
        watch_reset_target_to_up(b.w, 0, &b.time);
        assert_int_equal(watch_target_failure_streak(watches_get_target(b.w, 0)), 0);
        end(&a);
        end(&b);
}

static void flap_detection_survives_a_takeover(void **state)
{
        static const char text[] = HEAD WEB("", "flapping = \"4 in 60s\"") PAGE;
        struct story a, b;

        begin(&a, text);
        begin(&b, text);
        watches_set_run_locally(b.w, 0, false, &b.time);
        is_up(&a, ONE);
        for (int i = 0; i < 3; i++) {
                is(&a, ONE, i % 2 == 0 ? WATCH_TARGET_DOWN : WATCH_TARGET_UP);
                wait_s(&a, 1);
        }
        expect(&a, "exec down " ONE "; exec up " ONE "; exec down " ONE "; ");
        b.time = a.time;
        copy_records(&a, &b);
        watches_set_run_locally(b.w, 0, true, &b.time);
        is_up(&b, ONE); /* the fourth */
        expect(&b, "exec flapping " ONE "; ");
        watches_set_run_locally(a.w, 0, false, &a.time);
        copy_records(&b, &a);
        a.time = b.time;
        watches_set_run_locally(a.w, 0, true, &a.time);
        is_down(&a, ONE);
        wait_s(&a, 30);
        expect(&a, ""); /* it still is */
        is_up(&a, ONE);
        wait_s(&a, 61);
        expect(&a, "exec up " ONE "; ");
        assert_int_equal(watch_encode_target(a.w, 0, (uint8_t[WATCH_RECORD_MAX]){0}), 0);
        end(&a);
        end(&b);
}

/* The record of what was told was lost with its writer: the notice is made again, under the same name. */
static void notification_id_is_equal_on_all_nodes(void **state)
{
        static const char text[] = HEAD WEB("", "") PAGE;
        uint8_t bytes[WATCH_RECORD_MAX];
        struct story a, b;

        begin(&a, text);
        begin(&b, text);
        watches_set_run_locally(b.w, 0, false, &b.time);
        watches_record_result(a.w, 0, 0, WATCH_TARGET_DOWN, 3, "refused", &a.time);
        size_t n = watch_encode_target(a.w, 0, bytes);
        assert_int_equal(watch_apply_target_record(b.w, bytes, n, &b.time), 0);
        step(&a);
        b.time.wall_us += 5000000;
        b.time.now = instant_add(b.time.now, span_s(7));
        watches_set_run_locally(b.w, 0, true, &b.time);
        step(&b);
        assert_string_equal(a.told, b.told);
        assert_string_equal(a.ids, b.ids);
        end(&a);
        end(&b);
}

static void reload_keeps_service_states(void **state)
{
        struct story s;
        struct config *fresh;
        struct watches *w;

        begin(&s, HEAD WEB("", "") PAGE);
        is_down(&s, ONE);
        mark(&s, SUPPRESSION_SILENCED, TWO, 60);
        expect(&s, "exec down " ONE "; ");
        fresh = config_parse(HEAD ROUTERS
                             "watch web { hosts = {10.1.0.1} service dns { check tcp { port = 53 } } "
                             "service http { check tcp { port = 80 } } }\n"
                             "alert exec { name = another  command = /x }\n" PAGE,
                             "fresh", on_mistake, nullptr);
        w = watches_new(fresh);
        watches_inherit_state(w, s.w);
        watches_free(s.w);
        config_free(s.config);
        s.w = w;
        s.config = fresh;
        step(&s);
        expect(&s, "another down " ONE "; ");
        assert_int_equal(watches_suppression_count(s.w), 1);
        is_up(&s, ONE);
        expect(&s, "another up " ONE "; exec up " ONE "; ");
        end(&s);
}

static void invalid_record_is_refused(void **state)
{
        uint8_t bytes[WATCH_RECORD_MAX];
        struct watch_suppression m = {.type = SUPPRESSION_SILENCED,
                                      .about = "web",
                                      .who = "me",
                                      .text = "new disk",
                                      .until = INSTANT_NEVER},
                                 read;
        struct story s;
        size_t n;

        begin(&s, HEAD WEB("", "") PAGE);
        is_down(&s, ONE);
        n = watch_encode_target(s.w, 0, bytes);
        assert_true(n > 0);
        assert_int_equal(watch_apply_target_record(s.w, bytes, n, &s.time), -EBUSY);
        watches_set_run_locally(s.w, 0, false, &s.time);
        for (size_t cut = 0; cut < n; cut++) {
                uint8_t *exact = malloc(cut ? cut : 1);

                memcpy(exact, bytes, cut);
                int r = watch_apply_target_record(s.w, exact, cut, &s.time);
                assert_true(r == -EBADMSG || (n - cut) % 17 == 0); /* without an entry it is one, too */
                free(exact);
        }
        assert_int_equal(watch_apply_target_record(s.w, bytes, n, &s.time), 0);
        memset(bytes + n, 7, 17); /* an entry that a later release adds */
        assert_int_equal(watch_apply_target_record(s.w, bytes, n + 17, &s.time), 0);
        assert_true(watches_get_target(s.w, 0)->incident.notify_state[0].notified);
        n = watch_encode_suppression(&m, &s.time, bytes);
        assert_int_equal(watch_decode_suppression(bytes, n, SPAN_ZERO, &s.time, &read), 0);
        assert_string_equal(read.text, "new disk");
        for (size_t cut = 0; cut < n; cut++)
                assert_int_equal(watch_decode_suppression(bytes, cut, SPAN_ZERO, &s.time, &read),
                                 cut == n - 8 ? 0 : -EBADMSG); /* without what is left it is an older one */
        end(&s);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(failure_and_recovery_alert_once),
                cmocka_unit_test(unknown_is_neither_up_nor_down),
                cmocka_unit_test(service_is_up_only_if_all_checks_are),
                cmocka_unit_test(alert_waits_for_a_count_or_duration),
                cmocka_unit_test(alert_counts_failures_within_a_window),
                cmocka_unit_test(reminders_repeat_until_acknowledged),
                cmocka_unit_test(early_acknowledgment_suppresses_the_alert),
                cmocka_unit_test(alert_waits_for_its_period),
                cmocka_unit_test(failure_alerts_when_silence_expires),
                cmocka_unit_test(disabled_service_alerts_only_when_enabled),
                cmocka_unit_test(flapping_alerts_once),
                cmocka_unit_test(alert_gets_only_its_subjects),
                cmocka_unit_test(takeover_repeats_no_alert_and_reports_recovery),
                cmocka_unit_test(failure_count_survives_a_takeover),
                cmocka_unit_test(flap_detection_survives_a_takeover),
                cmocka_unit_test(notification_id_is_equal_on_all_nodes),
                cmocka_unit_test(reload_keeps_service_states),
                cmocka_unit_test(invalid_record_is_refused),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
