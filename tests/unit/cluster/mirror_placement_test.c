/* Tests the decision whether a node may become the primary of a mirror. This node is node 0. */
#include "cluster/replication/mirror_placement.h"
#include "cluster/replication/mirror_timeline.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define FIRST    (1ULL << TIMELINE_RESTART_SHIFT | 7)
#define RESTART  (2ULL << TIMELINE_RESTART_SHIFT | 0xffff)
#define TAKEOVER (1ULL << TIMELINE_TAKEOVER_SHIFT | 1ULL << TIMELINE_RESTART_SHIFT)

static const struct epoch epoch = {.term = 3, .n = 64};
static struct mirror_memory memory;
static struct mirror_facts facts;
static struct mirror_peer *const peer = facts.peer;

static int set_up(void **state)
{
        facts = (struct mirror_facts){
                .now = {.us = span_s(100).us},
                .loss = span_s(5),
                .start_wait = span_s(45),
                .copy = {.content = MIRROR_CONTENT_COPY, .position = {FIRST, 10}},
                .stopped_node = -1,
                .peer_count = 1,
                .peer = {{.node = 1, .report = mirror_report_parse("copy")}, {.node = 2}}};
        mirror_placement_init(&memory, facts.now);
        return 0;
}

static struct mirror_decision after(int seconds)
{
        facts.now = instant_add(facts.now, span_s(seconds));
        return mirror_placement_decide(&memory, &facts);
}

static void report_position(struct mirror_peer *p, uint64_t timeline, uint64_t version, uint64_t opened)
{
        p->offline = false;
        p->report = (struct mirror_report){.content = MIRROR_CONTENT_COPY,
                                           .has_position = true,
                                           .position = {timeline, version},
                                           .opened = opened,
                                           .has_flags = true};
}

static void replicate_from_peer(void)
{
        mirror_placement_set_owner(&memory, 0, 1, epoch, facts.now);
        facts.copy.up_to_date_at = peer->heard = facts.now;
        assert_int_equal(after(0).verdict.obstacle, MIRROR_READY);
}

static void serve_alone(void)
{
        mirror_placement_set_owner(&memory, 0, 0, epoch, facts.now);
        facts.duty = MIRROR_DUTY_SERVING;
        facts.copy.is_primary = true;
        facts.copy.opened = RESTART;
        facts.copy.position = (struct mirror_position){RESTART, 1};
        facts.copy.changed_timeline = FIRST;
        report_position(peer, TAKEOVER, 5, TAKEOVER);
        peer->report.flags = MIRROR_REPORT_FORKED;
        peer->report.base = (struct mirror_position){FIRST, 8};
}

static void test_recorded_reports_are_understood(void **state)
{
        static const char *const samples[] = {"empty",
                                              "found",
                                              "copy",
                                              "copy 65543 10 65543 1",
                                              "copy; 0 3 64 0 0",
                                              "copy 4295032832 5 4295032832 0; 12 3 64 65543 8"};
        char text[MIRROR_REPORT_SIZE];
        struct mirror_report r;

        for (size_t i = 0; i < sizeof(samples) / sizeof(samples[0]); i++) {
                r = mirror_report_parse(samples[i]);
                mirror_report_format(&r, text);
                assert_string_equal(text, samples[i]);
        }
        assert_true(r.has_position && r.opened == TAKEOVER && r.base.timeline == FIRST &&
                    epoch_equal(r.stopped, epoch));
        assert_int_equal(r.flags, MIRROR_REPORT_FORKED | MIRROR_REPORT_CHOSEN);
        assert_false(mirror_report_parse("copy; 0 3 64 0 0").has_position);
        assert_int_equal(mirror_report_parse("other").content, MIRROR_CONTENT_UNKNOWN);
}

static void test_lag_ends_at_the_last_heartbeat(void **state)
{
        replicate_from_peer();
        assert_int_equal(after(59).verdict.obstacle, MIRROR_READY);
        peer->offline = true;
        assert_int_equal(after(1).verdict.obstacle, MIRROR_READY);
}

static void test_lag_ends_when_the_owner_stops_serving(void **state)
{
        replicate_from_peer();
        peer->report.stopped = epoch;
        peer->heard = instant_add(facts.now, span_s(10));
        assert_int_equal(after(10).verdict.obstacle, MIRROR_READY);
        peer->report.stopped.n--;
        assert_int_equal(after(0).verdict.obstacle, MIRROR_LAGS);
}

static void test_former_primary_waits_only_under_a_weak_arbiter(void **state)
{
        facts.copy.opened = FIRST;
        peer->offline = true;
        assert_int_equal(after(0).verdict.obstacle, MIRROR_READY);
        facts.weak_arbiter = true;
        assert_int_equal(after(44).verdict.obstacle, MIRROR_AWAITS_PEER);
        struct mirror_decision d = after(1);
        assert_true(d.verdict.obstacle == MIRROR_READY && d.verdict.alone && d.timeline_floor == 0);
}

static void test_forced_quorum_needs_the_other_copies(void **state)
{
        facts.copy.opened = FIRST;
        facts.in_doubt = peer->offline = true;
        assert_int_equal(after(60).verdict.obstacle, MIRROR_MAY_BE_OUTDATED);
        *peer = (struct mirror_peer){.node = 1, .report.content = MIRROR_CONTENT_EMPTY};
        assert_int_equal(after(60).verdict.obstacle, MIRROR_MAY_BE_OUTDATED);
        report_position(peer, TAKEOVER, 2, TAKEOVER);
        assert_int_equal(after(1).verdict.obstacle, MIRROR_PEER_IS_NEWER);
        report_position(peer, FIRST, 10, 0);
        assert_int_equal(after(1).verdict.obstacle, MIRROR_READY);
        facts.copy.chosen = peer->offline = true;
        assert_int_equal(after(1).verdict.obstacle, MIRROR_READY);
}

static void test_reverted_primary_is_compared_with_the_other_copies(void **state)
{
        facts.copy.opened = FIRST;
        facts.copy.unpublished = true;
        report_position(peer, FIRST, 20, 0);
        assert_int_equal(after(0).verdict.obstacle, MIRROR_READY);
        facts.reverted = true;
        assert_int_equal(after(0).verdict.obstacle, MIRROR_PEER_IS_NEWER);
        assert_false(after(0).report.unpublished);
        peer->offline = true;
        assert_int_equal(after(60).verdict.obstacle, MIRROR_MAY_BE_OUTDATED);
        report_position(peer, FIRST, 10, 0);
        assert_int_equal(after(0).verdict.obstacle, MIRROR_READY);
        assert_false(after(0).ends_revert);
        facts.duty = MIRROR_DUTY_PROMOTED;
        assert_true(after(0).ends_revert);
}

static void test_takeover_outranks_any_restart(void **state)
{
        replicate_from_peer();
        assert_true(after(0).timeline_floor > RESTART);
        set_up(state);
        facts.copy.opened = facts.copy.position.timeline = RESTART;
        report_position(peer, TAKEOVER, 1, TAKEOVER);
        assert_int_equal(after(0).verdict.obstacle, MIRROR_PEER_IS_NEWER);
}

static void test_random_bits_decide_nothing(void **state)
{
        facts.copy.opened = FIRST;
        report_position(peer, FIRST + 1, 1, FIRST + 1);
        assert_int_equal(after(0).verdict.obstacle, MIRROR_READY);
}

static void test_primary_yields_until_it_writes(void **state)
{
        serve_alone();
        assert_true(after(0).yields && after(0).less_preferred);
        facts.copy.position.version++;
        assert_false(after(0).yields || after(0).less_preferred);
        peer->report.flags |= MIRROR_REPORT_CHOSEN;
        assert_true(after(0).yields);
}

static void test_primary_that_wrote_before_a_restart_does_not_yield(void **state)
{
        serve_alone();
        facts.copy.changed_timeline = RESTART - 1;
        assert_false(after(0).yields);
}

static void test_newest_forked_node_takes_over_when_invited(void **state)
{
        facts.peer_count = 2;
        facts.copy.position.timeline = TAKEOVER;
        facts.copy.fork_timeline = RESTART;
        mirror_placement_set_owner(&memory, 0, 1, epoch, facts.now);
        report_position(peer, RESTART, 1, RESTART);
        assert_int_equal(after(0).verdict.obstacle, MIRROR_DIVERGED);
        peer->report.flags = MIRROR_REPORT_YIELDS;
        assert_int_equal(after(0).verdict.obstacle, MIRROR_READY);
        report_position(peer + 1, TAKEOVER, 11, TAKEOVER);
        peer[1].report.flags = MIRROR_REPORT_FORKED;
        assert_int_equal(after(0).verdict.obstacle, MIRROR_PEER_IS_NEWER);
}

static void test_files_are_offered_only_to_a_node_that_can_fetch_them(void **state)
{
        facts.copy.opened = FIRST;
        peer->report = mirror_report_parse("copy 65543 9 0 0");
        assert_true(after(0).source < 0 && after(5).source < 0);
        report_position(peer, FIRST, 9, 0);
        assert_true(after(0).source < 0 && after(5).source == 0);
        facts.duty = MIRROR_DUTY_UNMANAGED;
        assert_true(after(0).source < 0);
}

static void test_completed_copy_is_ready_until_another_node_runs_the_group(void **state)
{
        report_position(peer, RESTART, 3, RESTART);
        peer->report.flags = MIRROR_REPORT_SOURCE | MIRROR_REPORT_READY;
        assert_true(after(0).source == 1 && after(0).verdict.obstacle == MIRROR_MAY_BE_OUTDATED);
        facts.copy.position = peer->report.position;
        facts.copy.up_to_date_at = facts.now;
        assert_int_equal(after(0).verdict.obstacle, MIRROR_READY);
        peer->report.flags = 0;
        assert_int_equal(after(1).verdict.obstacle, MIRROR_READY);
        mirror_placement_set_owner(&memory, 0, 1, epoch, facts.now);
        assert_int_equal(after(0).verdict.obstacle, MIRROR_MAY_BE_OUTDATED);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test_setup(test_recorded_reports_are_understood, set_up),
                cmocka_unit_test_setup(test_lag_ends_at_the_last_heartbeat, set_up),
                cmocka_unit_test_setup(test_lag_ends_when_the_owner_stops_serving, set_up),
                cmocka_unit_test_setup(test_former_primary_waits_only_under_a_weak_arbiter, set_up),
                cmocka_unit_test_setup(test_forced_quorum_needs_the_other_copies, set_up),
                cmocka_unit_test_setup(test_reverted_primary_is_compared_with_the_other_copies, set_up),
                cmocka_unit_test_setup(test_takeover_outranks_any_restart, set_up),
                cmocka_unit_test_setup(test_random_bits_decide_nothing, set_up),
                cmocka_unit_test_setup(test_primary_yields_until_it_writes, set_up),
                cmocka_unit_test_setup(test_primary_that_wrote_before_a_restart_does_not_yield, set_up),
                cmocka_unit_test_setup(test_newest_forked_node_takes_over_when_invited, set_up),
                cmocka_unit_test_setup(test_files_are_offered_only_to_a_node_that_can_fetch_them, set_up),
                cmocka_unit_test_setup(test_completed_copy_is_ready_until_another_node_runs_the_group,
                                       set_up),
        };

        return cmocka_run_group_tests(tests, nullptr, nullptr);
}
