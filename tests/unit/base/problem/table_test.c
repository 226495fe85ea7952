/* Problems appear, are confirmed and end; readiness checks are scheduled and their results age. */
#include "base/problem/readiness.h"
#include "base/problem/table.h"
#include "base/text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static const struct problem_type slow = {
        .code = "slow", .severity = SEVERITY_REDUNDANCY_LOST, .delay_s = 5, .remedy = "wait"};
static const struct problem_type minor = {.code = "minor", .severity = SEVERITY_WARNING, .remedy = ""};
static const struct problem_type slow_minor = {
        .code = "slow-minor", .severity = SEVERITY_WARNING, .delay_s = 5, .remedy = ""};
static const struct problem_type broken = {
        .code = "broken", .severity = SEVERITY_SERVICE_DOWN, .remedy = "fix it"};

static struct problem_sink to;
static struct problem_list report;

static int set_up(void **state)
{
        to = (struct problem_sink){.table = problem_table_new(),
                                   .group = "",
                                   .object = "node a",
                                   .node = "a",
                                   .now = {1000000},
                                   .wall_us = 7};
        return to.table == nullptr;
}

static int tear_down(void **state)
{
        problem_table_free(to.table);
        problem_list_free(&report);
        return 0;
}

/* Ends the pass, and sets the time of the next one. */
static void finish(int seconds)
{
        assert_int_equal(problem_table_end_pass(&to, &report), 0);
        to.now = instant_add(to.now, span_s(seconds));
        to.wall_us += span_s(seconds).us;
}

static void test_a_condition_is_confirmed_after_its_delay_and_ends_when_it_is_not_raised(void **state)
{
        problem_raise(&to, &slow, "first");
        problem_raise(&to, &slow_minor, "hidden");
        finish(5);
        assert_int_equal(report.count, 1);
        assert_false(report.item[0].confirmed);

        problem_set_remedy(problem_raise(&to, &slow, "two\nlines"), "run %s", "this");
        problem_set_remedy(problem_raise(&to, &slow, "ignored"), "ignored");
        finish(1);
        assert_true(report.item[0].confirmed);
        assert_int_equal(report.item[0].since_us, 7);
        assert_string_equal(report.item[0].cause, "two lines");
        assert_string_equal(report.item[0].remedy, "run this");

        finish(1);
        assert_int_equal(report.count, 0);
        problem_raise(&to, &slow, "again");
        finish(1);
        assert_false(report.item[0].confirmed);
}

static void test_a_full_table_keeps_the_most_severe_problems_and_counts_the_rest(void **state)
{
        for (int pass = 0; pass < 3; pass++) {
                for (int i = 0; i < 200; i++) {
                        char object[16];
                        struct problem_sink about = to;
                        about.object = object;
                        text_format(object, sizeof(object), "disk %d", i);
                        problem_raise(&about, &minor, "cause");
                }
                problem_raise(&to, &broken, "cause");
                finish(1);
                assert_int_equal(report.count, PROBLEM_REPORT_ENTRIES_MAX);
                assert_string_equal(report.item[PROBLEM_REPORT_ENTRIES_MAX - 1].code, "problems-omitted");
                assert_non_null(strstr(report.item[PROBLEM_REPORT_ENTRIES_MAX - 1].cause, "; 74 are"));
                problem_list_sort_by_priority(&report);
                assert_string_equal(report.item[0].code, "broken");
        }
}

static void report_check(const struct readiness_check *c, int seconds, const char *code, bool confirmed)
{
        readiness_report(c, &to);
        finish(seconds);
        assert_int_equal(report.count, code != nullptr);
        if (!code)
                return;
        assert_string_equal(report.item[0].code, code);
        assert_int_equal(report.item[0].confirmed, confirmed);
}

static void test_a_failure_is_confirmed_by_a_second_probe(void **state)
{
        struct readiness_check c = {
                .subject = "the disk", .interval = span_s(20), .retry_interval = span_s(10)};

        assert_true(readiness_begin_if_due(&c, &to));
        assert_false(readiness_begin_if_due(&c, &to));
        report_check(&c, 1, "readiness-unknown", false);
        readiness_record_failure(&c, to.now, &broken, "cause");
        report_check(&c, 2, "broken", false);
        assert_true(readiness_begin_if_due(&c, &to));
        readiness_record_failure(&c, to.now, &broken, "cause");
        report_check(&c, 9, "broken", true);
        assert_false(readiness_begin_if_due(&c, &to));
        report_check(&c, 1, "broken", true);
        assert_true(readiness_begin_if_due(&c, &to));
        readiness_record_success(&c, to.now);
        report_check(&c, 19, nullptr, false);
        assert_false(readiness_begin_if_due(&c, &to));
        to.recheck_generation++;
        assert_true(readiness_begin_if_due(&c, &to));
}

static void test_an_old_result_becomes_unknown(void **state)
{
        struct readiness_check hung = {.subject = "the disk", .interval = span_s(20)}, skipped = hung;

        assert_true(readiness_begin_if_due(&hung, &to));
        readiness_record_success(&hung, to.now);
        readiness_record_success(&skipped, to.now);
        finish(20);
        assert_true(readiness_begin_if_due(&hung, &to));
        report_check(&hung, 10, nullptr, false);
        report_check(&hung, 20, "readiness-unknown", false);
        report_check(&hung, 0, "readiness-unknown", true);
        report_check(&skipped, 0, "readiness-unknown", true);
        readiness_reset(&hung);
        assert_true(readiness_begin_if_due(&hung, &to));
}

static void test_a_slow_failure_needs_no_second_probe(void **state)
{
        struct readiness_check c = {
                .subject = "the disk", .interval = span_s(20), .conclusive_after = span_s(8)};

        assert_true(readiness_begin_if_due(&c, &to));
        finish(7);
        readiness_record_failure(&c, to.now, &broken, "cause");
        report_check(&c, 0, "broken", false);
        readiness_reset(&c);
        assert_true(readiness_begin_if_due(&c, &to));
        finish(8);
        readiness_record_failure(&c, to.now, &broken, "cause");
        report_check(&c, 0, "broken", true);
}

static void test_a_probe_is_not_late_within_its_usual_time(void **state)
{
        struct readiness_check c = {
                .subject = "the agent", .interval = span_s(20), .expected_duration = span_s(50)};

        readiness_record_success(&c, to.now);
        finish(20);
        assert_true(readiness_begin_if_due(&c, &to));
        finish(59);
        report_check(&c, 21, nullptr, false);
        report_check(&c, 0, "readiness-unknown", true);
}

static void test_subject_relates_the_node_to_the_object(void **state)
{
        struct problem fence = {.code = "fence-device-failed", .object = "fence ipmi", .node = "beta"};
        struct problem query = {.code = "readiness-unknown", .object = "fence ipmi", .node = "alpha"};
        struct problem ping = {
                .code = "ping-target-unreachable", .object = "ping-target 10.0.0.1", .node = "beta"};
        char text[PROBLEM_SUBJECT_SIZE];

        (void)state;
        assert_string_equal(problem_format_subject(&fence, text), "fence ipmi (used to fence beta)");
        assert_string_equal(problem_format_subject(&query, text), "fence ipmi on alpha");
        assert_string_equal(problem_format_subject(&ping, text), "ping-target 10.0.0.1 as seen by beta");
}

static void test_accept_selects_by_code_and_object(void **state)
{
        char *const accepted[] = {(char *)"minor", (char *)"file-differs /etc/ssl/*", nullptr};

        assert_true(problem_is_accepted(accepted, "minor", "node a"));
        assert_true(problem_is_accepted(accepted, "file-differs", "file /etc/ssl/private/a.key"));
        assert_false(problem_is_accepted(accepted, "file-differs", "file /etc/hosts"));
        assert_false(problem_is_accepted(accepted, "min", "node a"));
        assert_false(problem_is_accepted(nullptr, "minor", "node a"));
}

static void test_accept_hides_only_warnings(void **state)
{
        to.accepted = (char *[]){(char *)"minor", (char *)"broken", nullptr};
        problem_raise(&to, &minor, "a");
        problem_raise(&to, &broken, "b");
        assert_int_equal(problem_table_end_pass(&to, &report), 0);
        assert_int_equal(report.count, 1);
        assert_string_equal(report.item[0].code, "broken");
}

static void test_consequences_are_linked_to_their_root_cause(void **state)
{
        struct problem items[] = {
                {"group-not-running", "web", "group web", "", .confirmed = true},
                {"group-not-running", "mail", "group mail", "", .confirmed = true},
                {"group-blocked", "db", "group db", "", .confirmed = true},
                {"unit-not-loadable", "web", "service x", "a", .confirmed = true, .disqualifies = true},
                {"unit-not-loadable", "web", "service x", "b", .confirmed = true, .disqualifies = true},
                {"resource-failed", "web", "service x", "b", .confirmed = true},
                {"resource-failed", "web", "service x", "c", .confirmed = true},
                {"port-in-use", "mail", "service y", "a", .disqualifies = true},
        };
        const int expected[] = {4, 0, 0, 0, 4, 4, 0, 0};

        text_copy(items[6].cause, sizeof(items[6].cause), "another error");
        problem_list_link_causes(&(struct problem_list){.count = ARRAY_SIZE(items), .item = items});
        for (size_t i = 0; i < ARRAY_SIZE(items); i++)
                assert_int_equal(items[i].caused_by, expected[i]);
}

static void test_every_code_has_its_type(void **state)
{
        for (const struct problem_type *const *type = problem_types; *type; type++)
                assert_ptr_equal(problem_type_of((*type)->code), *type);
        assert_int_equal(problem_type_of("of-a-later-release")->incident, INCIDENT_SEPARATE);
}

static void test_the_command_at_the_end_of_a_long_text_is_kept(void **state)
{
        for (int length = 200; length < 2000; length++) {
                problem_set_remedy(problem_raise(&to, &broken,
                                                 "disk %0*d. Then run 'drbdadm invalidate web' here", length,
                                                 0),
                                   "see 'ls %0*d'; run 'haven clear web'", length, 0);
                finish(1);
                const struct problem *p = &report.item[0];
                assert_memory_equal(p->cause, "disk 000", 8);
                assert_non_null(strstr(p->cause, " Then run 'drbdadm invalidate web' here"));
                assert_true(length > 500 || !strstr(p->cause, "[...]"));
                assert_true(strstr(p->remedy, "0'; run 'haven clear web'") ||
                            strcmp(p->remedy, "see [...] run 'haven clear web'") == 0);
        }
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup_teardown(test_the_command_at_the_end_of_a_long_text_is_kept, set_up,
                                                tear_down),
                cmocka_unit_test_setup_teardown(
                        test_a_condition_is_confirmed_after_its_delay_and_ends_when_it_is_not_raised, set_up,
                        tear_down),
                cmocka_unit_test_setup_teardown(
                        test_a_full_table_keeps_the_most_severe_problems_and_counts_the_rest, set_up,
                        tear_down),
                cmocka_unit_test_setup_teardown(test_a_failure_is_confirmed_by_a_second_probe, set_up,
                                                tear_down),
                cmocka_unit_test_setup_teardown(test_an_old_result_becomes_unknown, set_up, tear_down),
                cmocka_unit_test_setup_teardown(test_a_slow_failure_needs_no_second_probe, set_up, tear_down),
                cmocka_unit_test_setup_teardown(test_a_probe_is_not_late_within_its_usual_time, set_up,
                                                tear_down),
                cmocka_unit_test(test_accept_selects_by_code_and_object),
                cmocka_unit_test_setup_teardown(test_accept_hides_only_warnings, set_up, tear_down),
                cmocka_unit_test(test_consequences_are_linked_to_their_root_cause),
                cmocka_unit_test(test_every_code_has_its_type),
                cmocka_unit_test(test_subject_relates_the_node_to_the_object),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
