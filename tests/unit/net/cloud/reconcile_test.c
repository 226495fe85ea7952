/* The schedule of requests to a provider, and the budget that keeps them within its rate limit. */
#include "net/cloud/rate_limit.h"
#include "net/cloud/reconcile.h"

#include "base/text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static struct reconcile_state r;
static struct cloud_budget limits;
static instant now;

static struct reconcile_step next_step(void)
{
        return reconcile_next_step(&r, &limits, now);
}

static int begin(void **state)
{
        now = (instant){span_s(1000).us};
        reconcile_init(&r, span_s(15));
        reconcile_acquire(&r, now, RECONCILE_DISCOVER);
        limits = (struct cloud_budget){0};
        return 0;
}

/* Waits for the next request, which must be `operation`, and answers it. Returns the wait in milliseconds. */
static int64_t answer(enum cloud_operation operation, enum cloud_result result, enum cloud_location place)
{
        struct reconcile_step step = next_step();
        int64_t waited = span_to_ms(span_between(now, step.due));

        assert_int_equal(step.operation, operation);
        now = instant_max(now, step.due);
        reconcile_handle_reply(
                &r, operation, now, now,
                &(struct cloud_reply){.result = result,
                                      .location = place,
                                      .error = "e",
                                      .accepted = operation == CLOUD_ASSIGN && result == CLOUD_OK});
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

/* Answers reads until an assignment is next. Returns the time until that is due, in milliseconds. */
static int64_t read_until_assign(enum cloud_location place)
{
        int64_t waited = 0;

        while (next_step().operation == CLOUD_READ_ASSIGNMENT && waited < 1000000)
                waited += read_as(place);
        return waited + span_to_ms(span_between(now, next_step().due));
}

static void only_a_read_confirms_and_reads_become_rarer(void **state)
{
        static const int64_t gaps[] = {1000, 2000, 4000, 8000, 15000, 15000};

        assert_int_equal(read_as(CLOUD_ASSIGNED_ELSEWHERE), 0);
        assert_int_equal(assign(CLOUD_OK), 0);
        assert_false(r.confirmed);
        assert_true(next_step().urgent);
        read_as(CLOUD_ASSIGNED_HERE);
        assert_true(r.confirmed);
        assert_false(next_step().urgent);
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

static void only_repeated_refusals_count(void **state)
{
        for (int i = 0; i < 100; i++) {
                read_until_assign(CLOUD_ASSIGNED_ELSEWHERE);
                assert_true(assign(i % 2 ? CLOUD_FAILED : CLOUD_REFUSED) <= 8000);
        }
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
        assert_true(next_step().due.us == INSTANT_NEVER.us);
        r.check_requested = true;
        assert_int_equal(answer(CLOUD_CHECK_ASSIGNABLE, CLOUD_OK, CLOUD_UNASSIGNED), 0);
        assert_true(next_step().due.us == INSTANT_NEVER.us);
}

static void a_check_runs_although_the_reads_of_a_start_fail(void **state)
{
        reconcile_acquire(&r, now, RECONCILE_CONTINUE);
        r.check_requested = true;
        answer(CLOUD_READ_ASSIGNMENT, CLOUD_FAILED, CLOUD_LOCATION_UNKNOWN);
        assert_int_equal(answer(CLOUD_CHECK_ASSIGNABLE, CLOUD_FAILED, CLOUD_LOCATION_UNKNOWN), 500);
}

static void takeover_writes_first_and_does_not_wait_for_failing_reads(void **state)
{
        reconcile_acquire(&r, now, RECONCILE_TAKE_OVER);
        assert_true(next_step().first);
        assert_int_equal(assign(CLOUD_FAILED), 0);
        answer(CLOUD_READ_ASSIGNMENT, CLOUD_FAILED, CLOUD_LOCATION_UNKNOWN);
        assert_true(reconcile_usable_at(&r).us == INSTANT_NEVER.us);
        assert_int_equal(assign(CLOUD_OK), 250);
        assert_true(instant_reached(now, reconcile_usable_at(&r)));
        assert_false(r.confirmed);
}

static void last_holder_starts_unless_a_read_contradicts_it(void **state)
{
        reconcile_acquire(&r, now, RECONCILE_RETURN);
        assert_int_equal(span_between(now, reconcile_usable_at(&r)).us, span_s(3).us);
        read_as(CLOUD_ASSIGNED_ELSEWHERE);
        assert_true(reconcile_usable_at(&r).us == INSTANT_NEVER.us);
        reconcile_acquire(&r, now, RECONCILE_RETURN);
        answer(CLOUD_READ_ASSIGNMENT, CLOUD_FAILED, CLOUD_LOCATION_UNKNOWN);
        assert_true(instant_reached(now, reconcile_usable_at(&r)));
        assert_int_equal(assign(CLOUD_OK), 0);
}

static void throttled_read_does_not_pause_writes(void **state)
{
        cloud_budget_pause_after_throttle(&limits, CLOUD_READS, now, span_s(300));
        reconcile_acquire(&r, now, RECONCILE_TAKE_OVER);
        assert_int_equal(assign(CLOUD_FAILED), 0);
        assert_int_equal(assign(CLOUD_OK), 500);
}

/* The API of the example script allows 100 reads and 50 writes per hour. */
static void refused_script_stays_within_hourly_limits(void **state)
{
        instant second_hour = instant_add(now, span_s(3600)), end = instant_add(now, span_s(7200));
        int reads = 0, writes = 0;

        r.slow_api = true;
        r.interval = span_s(600);
        while (instant_before(now, end)) {
                bool is_write = next_step().operation == CLOUD_ASSIGN;
                is_write ? assign(CLOUD_REFUSED) : read_as(CLOUD_ASSIGNED_ELSEWHERE);
                *(is_write ? &writes : &reads) += instant_reached(now, second_hour);
        }
        assert_in_range(writes, 30, 50);
        assert_in_range(reads, 30, 100);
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
                                for (; instant_reached(t, cloud_budget_next_allowed(&budget[n % nodes],
                                                                                    CLOUD_READS, n == nodes));
                                     calls++)
                                        cloud_budget_spend(&budget[n % nodes], t, n == nodes, 1);
                        assert_true(calls <= 3600 + second);
                }
                assert_true(calls > 86400);
        }
}

static void throttling_pauses_requests(void **state)
{
        struct cloud_budget b = {0};

        cloud_budget_set_limits(&b, PROVIDER_HETZNER_ALIAS, 2);
        assert_int_equal(cloud_budget_min_poll_interval(&b, 10).us, span_s(80).us);
        cloud_budget_pause_after_throttle(&b, CLOUD_READS, now, span_s(7));
        assert_int_equal(span_between(now, cloud_budget_next_allowed(&b, CLOUD_READS, true)).us,
                         span_s(7).us);
        for (int i = 0; i < 100; i++)
                cloud_budget_pause_after_throttle(&b, CLOUD_READS, now, SPAN_ZERO);
        assert_int_equal(span_between(now, cloud_budget_next_allowed(&b, CLOUD_READS, false)).us,
                         span_s(16).us);
        cloud_budget_pause_after_throttle(&b, CLOUD_READS, now, span_s(86400));
        assert_int_equal(span_between(now, cloud_budget_next_allowed(&b, CLOUD_READS, true)).us,
                         span_s(300).us);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup(only_a_read_confirms_and_reads_become_rarer, begin),
                cmocka_unit_test_setup(a_read_that_began_before_the_start_confirms_nothing, begin),
                cmocka_unit_test_setup(an_assignment_is_repeated_only_after_it_had_time, begin),
                cmocka_unit_test_setup(the_second_step_follows_the_first_at_once, begin),
                cmocka_unit_test_setup(only_repeated_refusals_count, begin),
                cmocka_unit_test_setup(nothing_is_assigned_after_a_stop_or_in_maintenance, begin),
                cmocka_unit_test_setup(a_check_runs_although_the_reads_of_a_start_fail, begin),
                cmocka_unit_test_setup(takeover_writes_first_and_does_not_wait_for_failing_reads, begin),
                cmocka_unit_test_setup(last_holder_starts_unless_a_read_contradicts_it, begin),
                cmocka_unit_test_setup(throttled_read_does_not_pause_writes, begin),
                cmocka_unit_test_setup(refused_script_stays_within_hourly_limits, begin),
                cmocka_unit_test_setup(the_budgets_of_all_nodes_stay_within_the_limit, begin),
                cmocka_unit_test_setup(throttling_pauses_requests, begin),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
