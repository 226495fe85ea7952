/* Checks without a `timeout` setting against slow, hung and stuck servers, and the time limit of maintenance.
 * Arguments: haven-checker, python3 and hostile.py. */
#include "hostile.h"
#include "stage.h"

#include "monitor/check/checker_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static const char *checker_path;
static struct stage stage;

static void start_with_defaults(uint32_t id, struct config_check check)
{
        check.interval = check.quick = check.timeout = span_s(1);
        check.fall = 3;
        check.patient = true;
        assert_int_equal(checker_start_check(stage.checker, id, &check), 0);
}

static bool has_condition(const struct stage *s, int arg)
{
        return s->results[arg & 0x3f] > 0 &&
               s->last[arg & 0x3f].condition == (enum check_condition)(arg >> 6);
}

static void until_condition(uint32_t id, enum check_condition condition)
{
        stage_until(&stage, has_condition, (int)id | (int)condition << 6, "the condition");
}

static struct config_check page(const char *server)
{
        return http_check("127.0.0.1", hostile_port(server), "/");
}

static struct config_check page_by_libcurl(const char *server)
{
        return http_check("localhost", hostile_port(server), "/");
}

static void test_late_responses_pass_as_slow(void **state)
{
        struct config_check checks[] = {tcp_check(hostile_port("slow_mail")),
                                        any_check(CHECK_SMTP),
                                        any_check(CHECK_DNS),
                                        any_check(CHECK_COMMAND),
                                        page("slow_page"),
                                        page_by_libcurl("slow_page")};
        const uint32_t count = sizeof(checks) / sizeof(checks[0]);

        checks[0].tcp.expect = stage_text("^220");
        checks[1].port = (uint16_t)hostile_port("slow_mail");
        checks[2].port = (uint16_t)hostile_port("names");
        checks[2].dns.name = stage_text("delayed.example");
        checks[3].command.argv = (char *[]){stage_text("/bin/sleep"), stage_text("2"), nullptr};
        for (uint32_t id = 0; id < count; id++)
                start_with_defaults(id, checks[id]);
        for (uint32_t id = 0; id < count; id++) {
                until_condition(id, CONDITION_SLOW);
                assert_int_equal(stage.last[id].state, CHECK_STATE_UP);
        }
}

static void test_hung_server_stalls_and_is_down_after_one_wait(void **state)
{
        struct config_check command = any_check(CHECK_COMMAND);

        command.command.argv = (char *[]){stage_text("/bin/sleep"), stage_text("60"), nullptr};
        start_with_defaults(0, page("silent"));
        start_with_defaults(1, command);
        until_condition(0, CONDITION_OVERDUE);
        until_condition(0, CONDITION_STALLED);
        assert_int_equal(stage.last[0].failures, 0);
        stage_until_reason(&stage, 0, REASON_RESPONSE_TIMEOUT);
        assert_int_equal(stage.last[0].state, CHECK_STATE_DOWN);
        assert_true(stage.last[0].duration.us > span_ms(9900).us);
        /* A command never runs twice at once, so a short probe confirms its timeout. */
        stage_until_state(&stage, 1, CHECK_STATE_DOWN);
        assert_true(stage.last[1].duration.us < CHECK_PATIENCE.us / 2);
}

static void test_one_stuck_request_is_no_failure(void **state)
{
        start_with_defaults(0, page("stuck_once"));
        stage_until_state(&stage, 0, CHECK_STATE_UP);
        instant up = stage.last[0].since;
        until_condition(0, CONDITION_OVERDUE);
        until_condition(0, CONDITION_NORMAL);
        assert_int_equal(stage.last[0].since.us, up.us);
}

static void test_maintenance_needs_retry_after(void **state)
{
        start_with_defaults(0, page("maintenance"));
        start_with_defaults(1, page_by_libcurl("maintenance"));
        start_with_defaults(2, page("status"));
        start_with_defaults(3, page_by_libcurl("status"));
        for (uint32_t id = 0; id < 4; id++) {
                stage_until_state(&stage, id, CHECK_STATE_DOWN);
                assert_int_equal(stage.last[id].detail, 503);
                assert_int_equal(stage.last[id].condition, id < 2 ? CONDITION_MAINTENANCE : CONDITION_NORMAL);
        }
}

static void test_maintenance_ends_after_ten_minutes(void **state)
{
        instant since = instant_sub(instant_now(), span_s(598));

        if (since.us < 0)
                skip(); /* The machine has just booted. */
        start_with_defaults(0, page("maintenance"));
        struct checker_entry *entry = check_map_find(&stage.checker->checks, 0);
        entry->health = (struct check_health){.state = CHECK_STATE_DOWN, .since = since};
        entry->outcome.condition = CONDITION_MAINTENANCE;
        until_condition(0, CONDITION_NORMAL);
        assert_int_equal(stage.last[0].state, CHECK_STATE_DOWN);
        assert_true(span_between(since, stage.last[0].probed_at).us >= span_s(600).us);
}

static int begin(void **state)
{
        stage_open(&stage, checker_path);
        return 0;
}

static int end(void **state)
{
        stage_close(&stage);
        return 0;
}

int main(int argc, char **argv)
{
#define STAGED(name) cmocka_unit_test_setup_teardown(name, begin, end)
        const struct CMUnitTest tests[] = {
                STAGED(test_late_responses_pass_as_slow),
                STAGED(test_hung_server_stalls_and_is_down_after_one_wait),
                STAGED(test_one_stuck_request_is_no_failure),
                STAGED(test_maintenance_needs_retry_after),
                STAGED(test_maintenance_ends_after_ten_minutes),
        };

        if (argc != 4)
                return 2;
        checker_path = argv[1];
        hostile_python = argv[2];
        hostile_script = argv[3];
        return cmocka_run_group_tests(tests, hostile_start, hostile_stop);
}
