/* The schedule of requests to a provider, and the budget that keeps them within its rate limit. */
#include "net/cloud/rate_limit.h"
#include "net/cloud/reconcile.h"

#include "base/text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static struct reconcile_state r;
static instant now;

static int begin(void **state)
{
        now = (instant){span_s(1000).us};
        reconcile_init(&r, span_s(15));
        reconcile_acquire(&r, now);
        return 0;
}

/* Waits for the next request, which must be `operation`, and answers it. Returns the wait in milliseconds. */
static int64_t answer(enum cloud_operation operation, enum cloud_result result, enum cloud_location place)
{
        struct reconcile_step step = reconcile_next_step(&r);
        int64_t waited = span_to_ms(span_between(now, step.due));

        assert_int_equal(step.operation, operation);
        now = instant_max(now, step.due);
        reconcile_handle_reply(&r, operation, now, now,
                               &(struct cloud_reply){.result = result, .location = place, .error = "e"});
        return waited;
}

static int64_t read_as(enum cloud_location place)
{
        return answer(CLOUD_READ_ASSIGNMENT, CLOUD_OK, place);
}

static int64_t assign(enum cloud_result result)
{
        return answer(CLOUD_ASSIGN, result, CLOUD_LOCATION_UNKNOWN);
}

/* Answers reads until an assignment is due. Returns the time in milliseconds. */
static int64_t read_until_assign(enum cloud_location place)
{
        int64_t waited = 0;

        while (reconcile_next_step(&r).operation == CLOUD_READ_ASSIGNMENT && waited < 1000000)
                waited += read_as(place);
        return waited;
}

static void only_a_read_confirms_and_reads_become_rarer(void **state)
{
        static const int64_t gaps[] = {1000, 2000, 4000, 8000, 15000, 15000};

        assert_int_equal(read_as(CLOUD_ASSIGNED_ELSEWHERE), 0);
        assert_int_equal(assign(CLOUD_OK), 0);
        assert_false(r.confirmed);
        assert_true(reconcile_next_step(&r).urgent);
        read_as(CLOUD_ASSIGNED_HERE);
        assert_true(r.confirmed);
        assert_false(reconcile_next_step(&r).urgent);
        for (size_t i = 0; i < ARRAY_SIZE(gaps); i++)
                assert_int_equal(read_as(CLOUD_ASSIGNED_HERE), gaps[i]);
        reconcile_force_recheck(&r, now);
        assert_int_equal(read_as(CLOUD_ASSIGNED_HERE), 0);
        assert_int_equal(read_as(CLOUD_ASSIGNED_ELSEWHERE), 1000);
        assert_int_equal(assign(CLOUD_OK), 0);
}

static void a_read_that_began_before_the_start_confirms_nothing(void **state)
{
        reconcile_handle_reply(&r, CLOUD_CHECK_ASSIGNABLE, instant_sub(now, span_ms(1)), now,
                               &(struct cloud_reply){.location = CLOUD_ASSIGNED_HERE});
        assert_false(r.confirmed);
        assert_int_equal(read_as(CLOUD_ASSIGNED_HERE), 0);
}

static void an_assignment_is_repeated_only_after_it_had_time(void **state)
{
        read_as(CLOUD_ASSIGNED_ELSEWHERE);
        assign(CLOUD_OK);
        assert_in_range(read_until_assign(CLOUD_ASSIGNED_ELSEWHERE), 5000, 6500);
        assign(CLOUD_OK);
        assert_in_range(read_until_assign(CLOUD_ASSIGNED_ELSEWHERE), 10000, 13000);
        assign(CLOUD_OK);
        assert_in_range(read_until_assign(CLOUD_ASSIGNMENT_PENDING), 60000, 65000);
}

static void the_second_step_follows_the_first_at_once(void **state)
{
        read_as(CLOUD_ASSIGNED_ELSEWHERE);
        assign(CLOUD_OK);
        read_as(CLOUD_UNASSIGNED);
        assert_int_equal(assign(CLOUD_OK), 0);
        assert_true(read_until_assign(CLOUD_UNASSIGNED) >= 10000);
}

static void only_repeated_refusals_are_final(void **state)
{
        for (int i = 0; i < 100; i++)
                assert_true(answer(CLOUD_READ_ASSIGNMENT, i % 2 ? CLOUD_FAILED : CLOUD_REFUSED,
                                   CLOUD_LOCATION_UNKNOWN) <= 8000);
        for (int i = 0; i < 4; i++) {
                assert_false(reconcile_has_too_many_refusals(&r));
                read_until_assign(CLOUD_ASSIGNED_ELSEWHERE);
                assign(CLOUD_REFUSED);
        }
        assert_true(reconcile_has_too_many_refusals(&r));
        assert_string_equal(reconcile_error(&r), "e");
}

static void nothing_is_assigned_after_a_stop_or_in_maintenance(void **state)
{
        read_as(CLOUD_ASSIGNED_ELSEWHERE);
        r.passive = true;
        read_as(CLOUD_ASSIGNED_ELSEWHERE);
        assert_int_equal(read_as(CLOUD_ASSIGNED_ELSEWHERE), 15000);
        r.passive = false;
        read_as(CLOUD_ASSIGNED_ELSEWHERE);
        reconcile_release(&r);
        assert_true(reconcile_next_step(&r).due.us == INSTANT_NEVER.us);
        r.check_requested = true;
        assert_int_equal(answer(CLOUD_CHECK_ASSIGNABLE, CLOUD_OK, CLOUD_UNASSIGNED), 0);
        assert_true(reconcile_next_step(&r).due.us == INSTANT_NEVER.us);
}

static void a_check_runs_although_the_reads_of_a_start_fail(void **state)
{
        r.check_requested = true;
        answer(CLOUD_READ_ASSIGNMENT, CLOUD_FAILED, CLOUD_LOCATION_UNKNOWN);
        assert_int_equal(answer(CLOUD_CHECK_ASSIGNABLE, CLOUD_FAILED, CLOUD_LOCATION_UNKNOWN), 500);
}

/* For a day, every node sends as many periodic calls as its budget allows, and one node sends urgent ones too. */
static void the_budgets_of_all_nodes_stay_within_the_limit(void **state)
{
        for (size_t nodes = 1; nodes <= 16; nodes *= 2) {
                struct cloud_budget budget[16] = {0};
                int64_t calls = 0;
                for (size_t n = 0; n < nodes; n++)
                        cloud_budget_set_limits(&budget[n], PROVIDER_HETZNER_FLOATING, nodes);
                for (int64_t second = 0; second < 86400; second++) {
                        instant t = instant_add(now, span_s(second));
                        for (size_t n = 0; n <= nodes; n++)
                                for (; instant_reached(
                                             t, cloud_budget_next_allowed(&budget[n % nodes], n == nodes));
                                     calls++)
                                        cloud_budget_spend(&budget[n % nodes], t, n == nodes, 1);
                        assert_true(calls <= 3600 + second);
                }
                assert_true(calls > 86400);
        }
}

static void throttling_pauses_all_requests(void **state)
{
        struct cloud_budget b = {0};

        cloud_budget_set_limits(&b, PROVIDER_HETZNER_ALIAS, 2);
        assert_int_equal(cloud_budget_min_poll_interval(&b, 10).us, span_s(80).us);
        cloud_budget_pause_after_throttle(&b, now, span_s(7));
        assert_int_equal(span_between(now, cloud_budget_next_allowed(&b, true)).us, span_s(7).us);
        for (int i = 0; i < 100; i++)
                cloud_budget_pause_after_throttle(&b, now, SPAN_ZERO);
        assert_int_equal(span_between(now, cloud_budget_next_allowed(&b, false)).us, span_s(16).us);
        cloud_budget_pause_after_throttle(&b, now, span_s(86400));
        assert_int_equal(span_between(now, cloud_budget_next_allowed(&b, true)).us, span_s(300).us);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup(only_a_read_confirms_and_reads_become_rarer, begin),
                cmocka_unit_test_setup(a_read_that_began_before_the_start_confirms_nothing, begin),
                cmocka_unit_test_setup(an_assignment_is_repeated_only_after_it_had_time, begin),
                cmocka_unit_test_setup(the_second_step_follows_the_first_at_once, begin),
                cmocka_unit_test_setup(only_repeated_refusals_are_final, begin),
                cmocka_unit_test_setup(nothing_is_assigned_after_a_stop_or_in_maintenance, begin),
                cmocka_unit_test_setup(a_check_runs_although_the_reads_of_a_start_fail, begin),
                cmocka_unit_test_setup(the_budgets_of_all_nodes_stay_within_the_limit, begin),
                cmocka_unit_test_setup(throttling_pauses_all_requests, begin),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
