/* A recorded sample of an announced problem in the replicated alert state. Every later release must read it. */
#include "monitor/watch/alert_state.h"

#include "../../cluster/sample.h"
#include "base/problem/list.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define SAMPLE   GOLDEN "/board-1-problem.hex"
#define IDENTITY "unit-not-loadable\nweb\nservice nginx\nbeta"

static struct problem announced = {.code = "unit-not-loadable",
                                   .group = "web",
                                   .object = "service nginx",
                                   .node = "beta",
                                   .severity = SEVERITY_REDUNDANCY_LOST,
                                   .confirmed = true,
                                   .disqualifies = true,
                                   .since_us = 1700000000000000,
                                   .cause = "masked",
                                   .remedy = "unmask it"};

static void test_the_recorded_problem_is_read(void **state)
{
        struct alert_state *b = alert_state_new(101, 1);
        struct problem_list list = {0};
        uint8_t sample[256];

        assert_int_equal(alert_state_decode(b, sample, sample_golden(SAMPLE, sample, sizeof(sample))), 0);
        assert_int_equal(alert_state_count(b, ALERT_RECORD_PROBLEM), 1);
        const struct alert_record *r = alert_state_get(b, alert_state_key(ALERT_RECORD_PROBLEM, IDENTITY));
        assert_non_null(r);
        assert_int_equal(problem_list_decode(&list, r->bytes, r->size), 0);
        assert_int_equal(list.count, 1);
        assert_int_equal(problem_compare(&list.item[0], &announced), 0);
        assert_int_equal(list.item[0].severity, announced.severity);
        assert_int_equal(list.item[0].since_us, announced.since_us);
        assert_string_equal(list.item[0].cause, announced.cause);
        problem_list_free(&list);
        alert_state_free(b);
}

static void test_a_problem_is_written_as_recorded(void **state)
{
        struct alert_state *b = alert_state_new(100, 1);
        uint8_t sample[256], *value, *file;
        size_t value_n, file_n;

        assert_int_equal(
                problem_list_encode(&(struct problem_list){.count = 1, .item = &announced}, &value, &value_n),
                0);
        assert_int_equal(alert_state_put(b, alert_state_key(ALERT_RECORD_PROBLEM, IDENTITY),
                                         ALERT_RECORD_PROBLEM, value, value_n, 1700000005),
                         0);
        assert_int_equal(alert_state_encode(b, &file, &file_n), 0);
        assert_int_equal(file_n, sample_golden(SAMPLE, sample, sizeof(sample)));
        assert_memory_equal(file, sample, file_n);
        free(value);
        free(file);
        alert_state_free(b);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(test_the_recorded_problem_is_read),
                cmocka_unit_test(test_a_problem_is_written_as_recorded),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
