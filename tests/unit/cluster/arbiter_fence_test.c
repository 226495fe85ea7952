/* The fence arbiter of a pair: when it says yes, and when it has the other powered off. */
#include "cluster/arbiter/fence_arbiter.h"

#include "cluster/arbiter/fence_limit.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static const instant begin = {100000000};

struct bench {
        struct arbiter_fence f;
        struct arbiter_reply a;
        const char *text;
};

static struct bench new_bench(void)
{
        return (struct bench){.f = {.dead = span_ms(500), .head_start = span_s(5)}};
}

static bool ask_of(struct bench *b, enum arbiter_request_type what, struct peer_liveness other, instant now)
{
        const struct arbiter_request q = {.type = what, .term = 7, .newest = {.term = 6, .n = 3}};

        return arbiter_fence_handle_request(&b->f, &q, &other, now, &b->a, &b->text);
}

/* The other was heard by this core, which has listened ever since. */
static struct peer_liveness seen(instant heard)
{
        return (struct peer_liveness){.ever_heard = true, .heard = heard, .silent_from = heard};
}

static bool ask(struct bench *b, enum arbiter_request_type what, instant heard, instant now)
{
        return ask_of(b, what, seen(heard), now);
}

static instant at(int64_t ms)
{
        return instant_add(begin, span_ms(ms));
}

static void leader_fences_after_the_failure_timeout(void **state)
{
        struct bench b = new_bench();

        assert_false(ask(&b, ARBITER_RENEW, begin, at(499)));
        assert_false(b.a.granted);
        assert_int_equal(b.a.stored.term, 0); /* nothing is committed in its place while it may live */
        assert_true(ask(&b, ARBITER_RENEW, begin, at(501)));
        assert_false(b.a.granted);
        assert_false(ask(&b, ARBITER_RENEW, begin, at(600)));
        arbiter_fence_record_result(&b.f, true, at(900), at(1000));
        assert_false(ask(&b, ARBITER_VOTE, begin, at(1100)));
        assert_true(b.a.granted);
        assert_int_equal(b.a.term, 7);
        assert_int_equal(b.a.age.us, span_ms(200).us); /* from when the query left */
        assert_true(version_equal(b.a.stored, (struct version){.term = 6, .n = 3}));
}

static void a_follower_leaves_the_leader_a_head_start(void **state)
{
        struct bench b = new_bench();

        assert_false(ask(&b, ARBITER_PREVOTE, begin, at(600)));
        assert_false(ask(&b, ARBITER_PREVOTE, begin, at(5500)));
        assert_true(ask(&b, ARBITER_PREVOTE, begin, at(5700)));
}

static void heartbeat_clears_the_fenced_state(void **state)
{
        struct bench b = new_bench();

        (void)ask(&b, ARBITER_RENEW, begin, at(600));
        arbiter_fence_record_result(&b.f, true, at(900), at(1000));
        (void)ask(&b, ARBITER_RENEW, at(5000), at(5100));
        assert_false(b.a.granted);
        /* nor when it falls silent again: it must be switched off again */
        assert_true(ask(&b, ARBITER_RENEW, at(5000), at(5600)));
        assert_false(b.a.granted);
}

static void unseen_peer_is_not_fenced(void **state)
{
        const struct peer_liveness never = {.silent_from = begin};
        struct bench b = new_bench();

        assert_false(ask_of(&b, ARBITER_PREVOTE, never, at(60000)));
        assert_false(ask_of(&b, ARBITER_RENEW, never, at(90000)));
        assert_non_null(strstr(b.text, "haven confirm-off"));
        arbiter_fence_confirm_off(&b.f, &never, at(91000));
        (void)ask_of(&b, ARBITER_PREVOTE, never, at(91001));
        assert_true(b.a.granted);
}

/* The core before it heard the other, so it may power it off; but not for a silence in which nobody listened.
 */
static void new_core_waits_a_full_failure_timeout(void **state)
{
        const struct peer_liveness before = {.ever_heard = true, .silent_from = begin};
        struct bench b = new_bench();

        b.f.head_start = SPAN_ZERO;
        for (int64_t ms = 0; ms < 500; ms += 50)
                assert_false(ask_of(&b, ms % 100 ? ARBITER_RENEW : ARBITER_VOTE, before, at(ms)));
        assert_false(b.a.granted);
        assert_true(ask_of(&b, ARBITER_RENEW, before, at(500)));
}

/* Heard long ago, but this node stood still since. */
static void pause_restarts_the_failure_timeout(void **state)
{
        const struct peer_liveness other = {.ever_heard = true, .heard = begin, .silent_from = at(9900)};
        struct bench b = new_bench();

        assert_false(ask_of(&b, ARBITER_RENEW, other, at(10000)));
        assert_true(ask_of(&b, ARBITER_RENEW, other, at(10400)));
}

static void confirm_off_is_refused_for_a_live_peer(void **state)
{
        const struct peer_liveness other = seen(at(100));
        struct bench b = new_bench();

        arbiter_fence_confirm_off(&b.f, &other, at(300));
        (void)ask(&b, ARBITER_VOTE, at(100), at(301));
        assert_false(b.a.granted);
}

static void departed_or_stateless_peer_needs_no_fencing(void **state)
{
        struct bench b = new_bench();

        struct peer_liveness other = seen(begin);

        other.cannot_vote = true;
        assert_false(ask_of(&b, ARBITER_RENEW, other, at(60000)));
        assert_true(b.a.granted);
        assert_int_equal(b.a.age.us, 0);
}

static void failed_fencing_is_tried_three_times(void **state)
{
        struct bench b = new_bench();
        int tries = 0;

        for (int64_t ms = 600; ms < 300000; ms += 100)
                if (ask(&b, ARBITER_RENEW, begin, at(ms))) {
                        tries++;
                        assert_int_equal(arbiter_fence_limit_reached(&b.f, at(ms)), tries == 3);
                        arbiter_fence_record_result(&b.f, false, at(ms), at(ms + 50));
                }
        assert_int_equal(tries, 3);
        assert_non_null(strstr(b.text, "could not be powered off"));
        assert_true(arbiter_fence_limit_reached(&b.f, at(600600)));
        assert_false(ask(&b, ARBITER_RENEW, begin, at(600600)));
        assert_false(arbiter_fence_limit_reached(&b.f, at(600601)));
        assert_true(ask(&b, ARBITER_RENEW, begin, at(600601)));
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(leader_fences_after_the_failure_timeout),
                cmocka_unit_test(a_follower_leaves_the_leader_a_head_start),
                cmocka_unit_test(heartbeat_clears_the_fenced_state),
                cmocka_unit_test(unseen_peer_is_not_fenced),
                cmocka_unit_test(new_core_waits_a_full_failure_timeout),
                cmocka_unit_test(pause_restarts_the_failure_timeout),
                cmocka_unit_test(confirm_off_is_refused_for_a_live_peer),
                cmocka_unit_test(departed_or_stateless_peer_needs_no_fencing),
                cmocka_unit_test(failed_fencing_is_tried_three_times),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
