/* Scenarios for short faults. They test the setting `failover-delay`, and groups whose processes are frozen
 * and later resumed instead of being restarted (rules 40 to 47). Unless it has replicated data, each group
 * needs 5 s to start. */
#include "scenarios/scenario.h"

#include "disturbance.h"
#include "world/arbiter_model.h"

#include <string.h>

#define WITH_FREEZING   .freeze_timeout = {45000000}
#define WITH_SLOW_START WITH_FREEZING, .start_min = {5000000}

/* Injects a temporary fault into the machines in the mask `nodes`. Expects that the group is not restarted,
 * and that its outage barely exceeds the fault. Group N must be running on node N. */
static void disturb_and_expect_no_restart(struct scenario_context *s, uint8_t group,
                                          enum disturbance_type kind, uint64_t nodes, span length)
{
        struct epoch epoch = world_group_epoch(s->w, group, group);

        scenario_run_for_fraction_of(s, span_ms(100));
        world_reset_stats(s->w);
        disturbance_run(s->w, kind, nodes, length);
        /* A failover is canceled in favor of the frozen owner only a limited number of times per period. Wait
         * until that period is over. */
        scenario_run_for(s, span_s(61));
        scenario_expect(s,
                        world_group_holder(s->w, group) == group &&
                                epoch_equal(world_group_epoch(s->w, group, group), epoch),
                        "group%u was restarted by disturbance %d of nodes %#x for %d ms", group, kind,
                        (unsigned)nodes, (int)span_to_ms(length));
        scenario_expect(
                s,
                world_time_without_service(s->w, group).us <= span_add(length, DISTURBANCE_OUTAGE_MARGIN).us,
                "disturbance %d of nodes %#x for %d ms caused an outage of %d ms", kind, (unsigned)nodes,
                (int)span_to_ms(length), (int)span_to_ms(world_time_without_service(s->w, group)));
}

/* Checks that no type of short fault restarts a group. The seed selects group0, which fails back
 * automatically, or group1, which does not. */
static void test_short_disturbances(struct scenario_context *s)
{
        static const int lengths[] = {300, 1200, 4000};
        uint8_t group = s->seed % 2;
        span length = span_ms(lengths[s->seed % 3]);

        for (enum disturbance_type kind = 0; kind < DISTURBANCE_TYPE_COUNT; kind++) {
                disturb_and_expect_no_restart(s, group, kind, 1ULL << group, length);
                disturb_and_expect_no_restart(s, group, kind, world_all_nodes(s->w), length);
        }
}

static void test_primary_survives_total_outage(struct scenario_context *s)
{
        disturb_and_expect_no_restart(s, 0, DISTURB_PAUSE, world_all_nodes(s->w), span_s(3));
        disturb_and_expect_no_restart(s, 0, DISTURB_BLACKOUT, world_all_nodes(s->w), span_ms(1200));
        disturb_and_expect_no_restart(s, 0, DISTURB_BLACKOUT, world_all_nodes(s->w), span_s(30));
}

/* Isolates the node for the duration `length`, and then reconnects it to its ping targets. The connection to
 * its peer is restored after the additional delay `early`. */
static void reconnect_ping_targets_first(struct scenario_context *s, uint8_t node, span length, span early)
{
        world_isolate_node(s->w, node, true);
        world_hide_from_clients(s->w, node, true);
        world_cut_arbiter_link(s->w, node, true);
        scenario_run_for(s, length);
        world_cut_arbiter_link(s->w, node, false);
        scenario_run_for(s, early);
        world_isolate_node(s->w, node, false);
        world_hide_from_clients(s->w, node, false);
}

/* Checks that a frozen group is resumed even if the leader changes. The isolated node starts an election when
 * it reaches its ping targets again, just before it reaches its peer. */
static void test_election_on_reconnect(struct scenario_context *s)
{
        for (int round = 0; round < 3; round++) {
                uint8_t node = !world_leader(s->w);
                span began = world_now(s->w), early = span_ms(world_random(s->w, 800));
                world_set_disk_fault(s->w, node, span_ms(100), false); /* prolongs the election */
                reconnect_ping_targets_first(s, node, span_s(2), early);
                for (int ms = 0; ms < 100 && world_leader(s->w) != NODE_NONE; ms++)
                        scenario_run_for(s, span_ms(1));
                /* A second outage during the election lets the former leader win. */
                if (s->seed % 2 && world_leader(s->w) == NODE_NONE)
                        reconnect_ping_targets_first(s, node, span_s(1), SPAN_ZERO);
                world_set_disk_fault(s->w, node, SPAN_ZERO, false);
                scenario_run_for(s, span_s(20));
                scenario_expect_holder(s, node, node);
                scenario_expect(s, world_nodes_that_served(s->w, node) == 1ULL << node, "group%u failed over",
                                node);
                scenario_expect(s, world_group_started_at(s->w, node, node).us < began.us,
                                "group%u was restarted", node);
        }
}

/* Lets a node with a frozen group become the leader while the other node is starting that group. The other
 * node has already served clients in an earlier run, so the failover must not be canceled. */
static void test_stale_frozen_owner_is_elected(struct scenario_context *s)
{
        world_isolate_node(s->w, 1, true);
        world_cut_arbiter_link(s->w, 1, true);
        scenario_run_for(s, span_s(7));
        scenario_issue_command(s, COMMAND_STOP, 1, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        scenario_issue_command(s, COMMAND_START, 1, NODE_NONE, SPAN_ZERO);
        world_set_disk_fault(s->w, 1, span_ms(100), false);
        reconnect_ping_targets_first(s, 1, span_s(1), span_ms(world_random(s->w, 800)));
        scenario_run_for(s, span_s(2));
        scenario_expect(s, !strstr(world_drain_log(s->w), "failover is canceled"),
                        "the failover was canceled although another node had served clients");
}

/* The gateway answers before the peer, which has served the group. The peer may also have stopped the group
 * again, have rebooted, or stay off. */
static void test_served_group_restarts_after_ping(struct scenario_context *s)
{
        span began = world_now(s->w);
        uint32_t variant = world_random(s->w, 4);

        world_isolate_node(s->w, 0, true);
        world_cut_arbiter_link(s->w, 0, true);
        scenario_run_for(s, span_s(7));
        scenario_expect_holder(s, 0, 1);
        if (variant == 1)
                scenario_issue_command(s, COMMAND_STANDBY, 0, 1, SPAN_ZERO);
        if (variant >= 2)
                world_power_off(s->w, 1);
        if (variant == 2)
                world_power_on(s->w, 1);
        reconnect_ping_targets_first(s, 0, span_s(1), span_ms(world_random(s->w, 2500)));
        scenario_run_for(s, span_s(20));
        scenario_expect_holder(s, 0, 0);
        scenario_expect(s, world_group_started_at(s->w, 0, 0).us > began.us, "group0 was not restarted");
}

static void test_returning_node_keeps_leader(struct scenario_context *s)
{
        uint8_t leader = world_leader(s->w);

        reconnect_ping_targets_first(s, !leader, span_ms(10000 + world_random(s->w, 600)), span_ms(100));
        scenario_run_for(s, span_s(1));
        scenario_expect(s, world_leader(s->w) == leader, "the returning node has deposed the leader");
}

/* A failed network switch recovers after the leases have expired, but before the nodes declare each other
 * offline. The leader reaches its ping targets first, and commits a move of its group because it had lost the
 * carrier. The group must still be resumed in place. */
static void test_switch_returns_before_timeout(struct scenario_context *s)
{
        uint8_t leader = world_leader(s->w);
        span began = world_now(s->w);

        scenario_run_for_fraction_of(s, span_ms(100));
        disturbance_run(s->w, DISTURB_CABLES, world_all_nodes(s->w), span_ms(2500 + world_random(s->w, 200)));
        world_set_prerequisite_missing(s->w, !leader, leader, true);
        world_isolate_node(s->w, leader, true);
        scenario_run_for_fraction_of(s, span_ms(150));
        world_isolate_node(s->w, leader, false);
        scenario_run_for_fraction_of(s, span_ms(150));
        world_set_prerequisite_missing(s->w, !leader, leader, false);
        scenario_run_for(s, span_s(20));
        scenario_expect_holder(s, leader, leader);
        scenario_expect(s, world_group_started_at(s->w, leader, leader).us < began.us,
                        "group%u was restarted", leader);
}

/* The node with the frozen group returns just as the failover target finishes starting the group. Either node
 * may keep the group, but the group must not be started a second time. */
static void return_as_start_finishes(struct scenario_context *s, span length)
{
        disturbance_run(s->w, DISTURB_CARRIER, 1U << 1, length);
        scenario_run_for(s, span_s(10));
        scenario_expect(s, world_start_count(s->w, 1) == 1, "group1 was started %u times; expected 1",
                        world_start_count(s->w, 1));
        scenario_expect(s, world_time_without_service(s->w, 1).us < 5500000,
                        "the outage was longer than a failover");
        scenario_expect(s, !world_is_frozen(s->w, 1, 1), "the group is still frozen");
}

static void test_owner_returns_as_start_finishes(struct scenario_context *s)
{
        return_as_start_finishes(s, span_us(5000000 + (int64_t)s->seed * 1500));
}

/* The failover target's reports are delayed. For several seeds, the leader therefore orders a handback after
 * the target has begun to serve clients. */
static void test_handback_reaches_target_late(struct scenario_context *s)
{
        world_set_link_delay(s->w, 2, 0, span_ms(40));
        world_set_link_delay(s->w, 2, 1, span_ms(40));
        return_as_start_finishes(s, span_ms(5000 + (int64_t)s->seed * 6));
}

/* The links of a node lose their carrier one after the other. The group begins to move over the remaining
 * link, and the seed selects how far the move gets. If the node is the leader, its successor must cancel a
 * move that it did not decide. */
static void test_links_fail_in_turn(struct scenario_context *s)
{
        static const int lengths[] = {300, 1200, 3000};
        span lead = span_ms(2 * (int64_t)s->seed);

        for (size_t i = 0; i < 3; i++) {
                uint8_t node = world_leader(s->w) % 2;
                int length = lengths[(s->seed + i) % 3]; /* Only the first loss does not count as flapping. */

                scenario_run_for_fraction_of(s, span_ms(100));
                world_reset_stats(s->w);
                world_set_prerequisite_missing(s->w, node, node, true);
                scenario_run_for(s, lead);
                disturbance_run(s->w, DISTURB_CABLES, 1U << node, span_ms(length));
                scenario_run_for(s, span_s(10));
                span outage = world_time_without_service(s->w, node);
                scenario_expect(s, outage.us <= lead.us + span_ms(length).us + DISTURBANCE_OUTAGE_MARGIN.us,
                                "a carrier loss of %d ms caused an outage of %d ms", length,
                                (int)span_to_ms(outage));
                scenario_expect_holder(s, node, node);
        }
}

/* The successor loses its lease during the start, and begins again under a new epoch. */
static void test_successor_starts_twice(struct scenario_context *s)
{
        struct epoch epoch = world_group_epoch(s->w, 1, 1);

        world_set_prerequisite_missing(s->w, 1, 1, true);
        scenario_run_for(s, span_s(1));
        disturbance_run(s->w, DISTURB_BLACKOUT, 1U << 1, span_s(1));
        scenario_run_for(s, span_s(1));
        world_set_prerequisite_missing(s->w, 1, 1, false);
        scenario_run_for(s, span_s(10));
        scenario_expect_holder(s, 1, 1);
        scenario_expect(s, epoch_equal(world_group_epoch(s->w, 1, 1), epoch), "group1 was restarted");
}

/* The frozen group's node returns after a second node has served clients, and while a third is starting the
 * group. The frozen processes are outdated and must not be resumed. */
static void test_no_resume_after_successor_served(struct scenario_context *s)
{
        world_isolate_node(s->w, 1, true);
        scenario_run_for(s, span_s(7));
        world_set_degraded(s->w, 2, 1, true);
        scenario_run_for(s, span_s(1));
        world_isolate_node(s->w, 1, false);
        scenario_run_for(s, span_s(10));
        scenario_expect_holder(s, 1, 0);
        scenario_expect(s, !world_is_frozen(s->w, 1, 1), "the group is still frozen");
}

static void test_freeze_timeout_stops_group(struct scenario_context *s)
{
        world_isolate_node(s->w, 0, true);
        scenario_run_for(s, span_s(44));
        scenario_expect(s, world_is_frozen(s->w, 0, 0), "group0 is not frozen on node 0");
        scenario_expect_holder(s, 0, 1);
        scenario_run_for(s, span_s(3));
        scenario_expect(s, !world_is_frozen(s->w, 0, 0), "the group is still frozen");
}

static void test_flapping_node_fails_over(struct scenario_context *s)
{
        for (int i = 0; i < 6; i++) {
                disturbance_run(s->w, DISTURB_CARRIER, 1U << 1, span_s(3));
                scenario_run_for(s, span_ms(500));
        }
        scenario_expect_holder(s, 1, 2);
}

static void test_failover_delay_keeps_primary(struct scenario_context *s)
{
        disturb_and_expect_no_restart(s, 0, DISTURB_PAUSE, 1, span_s(8));
        world_power_off(s->w, 0);
        scenario_run_for(s, span_s(9));
        scenario_expect_holder(s, 0, NODE_NONE);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 0, 1);
}

/* The primary fails just after its frozen processes were resumed. Its replicas must still be synchronous. */
static void test_primary_keeps_its_replicas(struct scenario_context *s)
{
        disturbance_run(s->w, DISTURB_BLACKOUT, 1, span_s(3));
        scenario_run_for_fraction_of(s, span_ms(200));
        world_power_off(s->w, 0);
        scenario_run_for(s, span_s(12));
        scenario_expect(s, world_group_holder(s->w, 0) != NODE_NONE, "no replica was promoted");
}

/* With `restart-with`, group0 stops only after its dependent, group1, has stopped. Checks that a frozen
 * group1 does not block the failover of both groups. */
static void test_dependent_allows_failover(struct scenario_context *s)
{
        scenario_move_group(s, 1, 0);
        scenario_run_for(s, span_s(2));
        scenario_issue_command(s, COMMAND_CLEAR, 1, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        world_set_prerequisite_missing(s->w, 0, 0, true);
        world_set_prerequisite_missing(s->w, 0, 1, true);
        scenario_run_for(s, span_s(1));
        scenario_expect_holder(s, 0, 1);
        scenario_expect_holder(s, 1, 1);
}

/* Expects that the group runs on the node, that it was last started there before the time `since`, and that
 * its outage lasted no longer than `maximum`. */
static void expect_resumed(struct scenario_context *s, uint8_t group, uint8_t node, span since, span maximum)
{
        scenario_expect_holder(s, group, node);
        scenario_expect(s, world_group_started_at(s->w, node, group).us < since.us, "group%u was restarted",
                        group);
        scenario_expect(s, world_time_without_service(s->w, group).us <= maximum.us,
                        "group%u had an outage of %d ms; the limit is %d ms", group,
                        (int)span_to_ms(world_time_without_service(s->w, group)), (int)span_to_ms(maximum));
}

static void make_stops_slow(struct scenario_context *s)
{
        for (uint8_t i = 0; i < 2; i++)
                world_set_service_faults(s->w, i, (struct service_faults){.stop_delay = span_s(3)});
}

/* Checks that a failback resumes the frozen processes, without waiting for the slow stop on the other node.
 * The total outage is therefore little more than the 5.5 s of the failover. */
static void test_failback_resumes_group(struct scenario_context *s)
{
        span began = world_now(s->w);

        make_stops_slow(s);
        scenario_run_for_fraction_of(s, span_ms(100));
        disturbance_run(s->w, s->seed % DISTURBANCE_TYPE_COUNT, 1, span_s(30));
        scenario_run_for(s, span_s(10));
        expect_resumed(s, 0, 0, began, span_ms(5800));
}

static void test_failback_restarts_group(struct scenario_context *s)
{
        span began = world_now(s->w);

        disturbance_run(s->w, s->seed % DISTURBANCE_TYPE_COUNT, 1, span_s(10));
        scenario_run_for(s, span_s(20));
        scenario_expect_holder(s, 0, 0);
        scenario_expect(s, world_group_started_at(s->w, 0, 0).us > began.us,
                        "group0 was not restarted by the failback");
}

/* After a failover, the old node keeps the group frozen for a later failback. Checks that the node stops the
 * group if an operator prevents the failback, or if the freeze timeout expires. */
static void test_frozen_group_without_failback(struct scenario_context *s)
{
        world_set_prerequisite_missing(s->w, 0, 0, true);
        scenario_run_for(s, span_s(8));
        scenario_expect(s, world_is_frozen(s->w, 0, 0), "group0 is not frozen on node 0");
        scenario_expect_holder(s, 0, 1);
        switch (s->seed % 5) {
        case 0: scenario_issue_command(s, COMMAND_STOP, 0, NODE_NONE, SPAN_ZERO); break;
        case 1: scenario_issue_command(s, COMMAND_STANDBY, 0, 0, SPAN_ZERO); break;
        case 2: scenario_move_group(s, 0, 1); break;
        case 3: world_shut_down_node(s->w, 0); break;
        default: scenario_run_for(s, span_s(38)); break;
        }
        scenario_run_for(s, span_s(1));
        scenario_expect(s, !world_is_frozen(s->w, 0, 0), "the group is still frozen");
}

static void test_successor_stops_slowly(struct scenario_context *s)
{
        make_stops_slow(s);
        disturb_and_expect_no_restart(s, 0, s->seed % DISTURBANCE_TYPE_COUNT, 1, span_s(2));
}

/* Checks that two colocated groups on node 0 are resumed together. With the 7 s fault, the failover target
 * has time to start group0, but not group1. */
static void test_colocated_groups_survive(struct scenario_context *s)
{
        span began = world_now(s->w), length = span_ms(s->seed % 3 ? 1200 : 7000);

        disturbance_run(s->w, s->seed % DISTURBANCE_TYPE_COUNT, 1, length);
        scenario_run_for(s, span_s(20));
        for (uint8_t g = 0; g < 2; g++)
                expect_resumed(s, g, 0, began, span_add(length, DISTURBANCE_OUTAGE_MARGIN));
}

/* Checks that group1, which has `restart-with` on group0, is not restarted by a short fault. The fault first
 * affects only group1, and then both groups. */
static void test_dependent_group_is_resumed(struct scenario_context *s)
{
        disturb_and_expect_no_restart(s, 1, s->seed % DISTURBANCE_TYPE_COUNT, 2, span_s(2));
        scenario_move_group(s, 1, 0);
        scenario_run_for(s, span_s(7));
        span began = world_now(s->w);
        world_reset_stats(s->w);
        scenario_issue_command(s, COMMAND_CLEAR, 1, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        disturbance_run(s->w, s->seed % DISTURBANCE_TYPE_COUNT, 1, span_s(2));
        scenario_run_for(s, span_s(20));
        for (uint8_t g = 0; g < 2; g++)
                expect_resumed(s, g, 0, began, span_ms(2500));
}

/* Moves group0 while group1, which has `restart-with` on group0, is frozen. group1 must be restarted instead
 * of resumed. */
static void test_dependent_restarts(struct scenario_context *s)
{
        span began = world_now(s->w);

        world_isolate_node(s->w, 1, true);
        scenario_run_for(s, span_s(1));
        scenario_move_group(s, 0, 2);
        scenario_run_for(s, span_s(6));
        world_isolate_node(s->w, 1, false);
        scenario_run_for(s, span_s(15));
        scenario_expect(s, world_group_started_at(s->w, world_group_holder(s->w, 1), 1).us > began.us,
                        "group1 was not restarted after group0 moved");
        scenario_expect(s, !strstr(world_drain_log(s->w), "resumed on"),
                        "a frozen group was resumed before it was restarted");
}

/* Checks that a frozen primary is resumed if no replica is synchronous. No node can take over, so the group
 * has no owner during the fault. */
static void test_primary_without_successor(struct scenario_context *s)
{
        world_cut_replication(s->w, 0, 1, true);
        scenario_run_for(s, span_s(2));
        disturb_and_expect_no_restart(s, 0, s->seed % 2 ? DISTURB_PAUSE : DISTURB_BLACKOUT, 1, span_s(5));
}

/* The primary returns after the replica was promoted, but before the rest of the group has started there. */
static void test_promotion_is_final(struct scenario_context *s)
{
        world_set_service_faults(s->w, 1, (struct service_faults){.start_delay = span_s(5)});
        int blackout_ms = 500 + 10 * (int)s->seed;
        disturbance_run(s->w, DISTURB_BLACKOUT, 1, span_ms(blackout_ms));
        bool chosen = world_node_runs_group(s->w, 1, 0);
        scenario_expect(s, chosen || blackout_ms < 700, "the failover has not begun after %d ms",
                        blackout_ms);
        scenario_run_for(s, span_s(7));
        scenario_expect(s, !chosen || world_nodes_that_served(s->w, 0) & 2, "the failover was canceled");
        scenario_expect(s, !chosen || !world_is_frozen(s->w, 0, 0), "the group is still frozen");
}

static void test_resume_with_fence_arbiter(struct scenario_context *s)
{
        disturb_and_expect_no_restart(s, 0, DISTURB_PAUSE, world_all_nodes(s->w), span_s(3));
        disturb_and_expect_no_restart(s, 0, DISTURB_CARRIER, 1, span_s(3));
        disturb_and_expect_no_restart(s, 0, DISTURB_CARRIER, world_all_nodes(s->w), span_s(3));
        /* The node that wins the fence race resumes its group. */
        uint8_t leader = world_leader(s->w);
        span began = world_now(s->w);
        world_reset_stats(s->w);
        disturbance_run(s->w, DISTURB_BLACKOUT, world_all_nodes(s->w), span_s(3));
        scenario_run_for(s, span_s(10));
        expect_resumed(s, leader, leader, began, span_ms(3500));
}

/* The preferred node loses its carrier every 6 s, and each loss increases the failback delay. After the
 * fourth loss, the delay exceeds that interval, so the group stops moving back. */
static void test_flapping_delays_failback(struct scenario_context *s)
{
        for (int i = 0; i < 20; i++) {
                disturbance_run(s->w, DISTURB_CARRIER, 1, span_s(1));
                scenario_run_for(s, span_s(5));
        }
        scenario_expect(s, world_move_count(s->w, 0) == 7, "group0 moved %u times; expected 7",
                        world_move_count(s->w, 0));
        scenario_run_for(s, span_s(5));
        scenario_expect_holder(s, 0, 0);
}

static void test_operator_ends_failover_delay(struct scenario_context *s)
{
        world_power_off(s->w, 0);
        scenario_run_for(s, span_s(2));
        if (s->seed % 2)
                scenario_move_group(s, 0, NODE_NONE);
        else
                scenario_issue_command(s, COMMAND_CONFIRM_OFF, 0, 0, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        scenario_expect_holder(s, 0, 1);
}

const struct scenario scenarios_freeze[] = {
        {"freeze-three-nodes",
         "with three nodes, a short fault does not restart a group",
         {.nodes = 3, WITH_SLOW_START},
         test_short_disturbances},
        {"freeze-weak-arbiter",
         "with a weak arbiter, a short fault does not restart a group",
         {.nodes = 2, WITH_SLOW_START},
         test_short_disturbances},
        {"freeze-ping",
         "a short fault does not restart a group, even if it also cuts off the ping targets",
         {.nodes = 2, .arbiter = &arbiter_ping, WITH_SLOW_START},
         test_short_disturbances},
        {"freeze-witness",
         "with a witness, a short fault does not restart a group",
         {.nodes = 2, .arbiter = &arbiter_witness, WITH_SLOW_START},
         test_short_disturbances},
        {"freeze-disk",
         "with an arbiter disk, a short fault does not restart a group",
         {.nodes = 2, .arbiter = &arbiter_disk, WITH_SLOW_START},
         test_short_disturbances},
        {"freeze-etcd",
         "with etcd, a short fault does not restart a group",
         {.nodes = 2, .arbiter = &arbiter_etcd, WITH_SLOW_START},
         test_short_disturbances},
        {"freeze-new-leader",
         "a frozen group is resumed even if its node starts an election when it reconnects",
         {.nodes = 2, .arbiter = &arbiter_ping, WITH_SLOW_START},
         test_election_on_reconnect},
        {"freeze-new-leader-outdated",
         "a new leader does not take its frozen group back after another node has served it",
         {.nodes = 2, .arbiter = &arbiter_ping, WITH_SLOW_START},
         test_stale_frozen_owner_is_elected},
        {"freeze-ping-outdated",
         "a service that the peer has served is restarted, even if the ping targets answer first",
         {.nodes = 2, .arbiter = &arbiter_ping, WITH_SLOW_START, .uses_epoch = true},
         test_served_group_restarts_after_ping},
        {"freeze-ping-unresumable",
         "with the ping arbiter, a short fault does not restart a service that is not resumable",
         {.nodes = 2, .arbiter = &arbiter_ping, WITH_SLOW_START, .uses_epoch = true},
         test_short_disturbances},
        {"freeze-listens",
         "a node that returns from isolation does not replace the current leader",
         {.nodes = 2, .arbiter = &arbiter_ping, WITH_SLOW_START},
         test_returning_node_keeps_leader},
        {"freeze-switch",
         "a frozen group is resumed if the network switch recovers before the failure timeout",
         {.nodes = 2, .arbiter = &arbiter_ping, .dead = {3000000}, WITH_SLOW_START, .uses_epoch = true},
         test_switch_returns_before_timeout},
        {"freeze-primary",
         "a temporary fault on all nodes does not restart the primary",
         {.nodes = 3, .replicated = 1, WITH_FREEZING},
         test_primary_survives_total_outage},
        {"freeze-primary-witness",
         "with a witness, a temporary fault on all nodes does not restart the primary",
         {.nodes = 2, .arbiter = &arbiter_witness, .replicated = 1, WITH_FREEZING},
         test_primary_survives_total_outage},
        {"freeze-race",
         "a group starts only once if its old owner returns just as the failover completes",
         {.nodes = 3, WITH_SLOW_START},
         test_owner_returns_as_start_finishes},
        {"freeze-race-slow-link",
         "a group starts only once if the cancellation of its failover reaches the target too late",
         {.nodes = 3, WITH_SLOW_START},
         test_handback_reaches_target_late},
        {"freeze-links-in-turn",
         "with the ping arbiter, a move is canceled if the owner's links briefly fail in turn",
         {.nodes = 2, .arbiter = &arbiter_ping, WITH_SLOW_START},
         test_links_fail_in_turn},
        {"freeze-links-in-turn-witness",
         "with a witness, a move is canceled if the owner's links briefly fail in turn",
         {.nodes = 2, .arbiter = &arbiter_witness, WITH_SLOW_START},
         test_links_fail_in_turn},
        {"freeze-links-in-turn-three-nodes",
         "with three nodes, a move is canceled if the owner's links briefly fail in turn",
         {.nodes = 3, WITH_SLOW_START},
         test_links_fail_in_turn},
        {"freeze-links-in-turn-no-quorum",
         "a frozen group is resumed even if the failover target lost its lease during the start",
         {.nodes = 2, .arbiter = &arbiter_majority, WITH_SLOW_START},
         test_links_fail_in_turn},
        {"freeze-second-epoch",
         "a frozen group is resumed even if the failover target retried the start in a new epoch",
         {.nodes = 2, .arbiter = &arbiter_majority, WITH_SLOW_START},
         test_successor_starts_twice},
        {"freeze-outdated",
         "a group does not resume after another node has served it",
         {.nodes = 3, WITH_SLOW_START},
         test_no_resume_after_successor_served},
        {"freeze-timeout",
         "a group does not stay frozen indefinitely",
         {.nodes = 3, WITH_SLOW_START},
         test_freeze_timeout_stops_group},
        {"freeze-flapping",
         "a flapping node cannot prevent the failover",
         {.nodes = 3, WITH_SLOW_START},
         test_flapping_node_fails_over},
        {"freeze-keeps-replicas",
         "a frozen primary does not drop its replicas",
         {.nodes = 2,
          .arbiter = &arbiter_witness,
          .replicated = 1,
          WITH_FREEZING,
          .policy.failover_delay = {10000000}},
         test_primary_keeps_its_replicas},
        {"freeze-restart-with",
         "a frozen group with 'restart-with' does not delay the failover of its dependency",
         {.nodes = 3, .constraints = CONSTRAINT_AFTER | CONSTRAINT_RESTART, WITH_FREEZING},
         test_dependent_allows_failover},
        {"freeze-failback",
         "a failback resumes the frozen group",
         {.nodes = 3, WITH_SLOW_START},
         test_failback_resumes_group},
        {"freeze-failback-witness",
         "with a witness, a failback resumes the frozen group",
         {.nodes = 2, .arbiter = &arbiter_witness, WITH_SLOW_START},
         test_failback_resumes_group},
        {"freeze-failback-token",
         "a failback restarts a process that has a fencing token",
         {.nodes = 3, WITH_SLOW_START, .uses_epoch = true},
         test_failback_restarts_group},
        {"freeze-failback-primary",
         "a failback restarts a former primary",
         {.nodes = 3, .replicated = 1, WITH_FREEZING},
         test_failback_restarts_group},
        {"freeze-no-failback",
         "a group that will not move back does not stay frozen",
         {.nodes = 3, WITH_SLOW_START},
         test_frozen_group_without_failback},
        {"freeze-slow-stop",
         "a frozen group is resumed without waiting for services to stop on the failover target",
         {.nodes = 3, WITH_SLOW_START},
         test_successor_stops_slowly},
        {"freeze-with",
         "groups that run together are resumed together, even without failback",
         {.nodes = 3,
          .constraints = CONSTRAINT_SAME_NODE | CONSTRAINT_AFTER | CONSTRAINT_RESTART,
          .initial_variant = 1,
          WITH_SLOW_START},
         test_colocated_groups_survive},
        {"freeze-dependent",
         "a group with 'restart-with' is resumed if its dependency has not restarted",
         {.nodes = 3, .constraints = CONSTRAINT_AFTER | CONSTRAINT_RESTART, WITH_SLOW_START},
         test_dependent_group_is_resumed},
        {"freeze-dependent-restarts",
         "a group with 'restart-with' is not resumed after its dependency has restarted",
         {.nodes = 3,
          .constraints = CONSTRAINT_AFTER | CONSTRAINT_RESTART,
          WITH_SLOW_START,
          .policy.failover_delay = {20000000}},
         test_dependent_restarts},
        {"freeze-only-primary",
         "a primary that no node could replace is resumed",
         {.nodes = 2, .arbiter = &arbiter_witness, .replicated = 1, WITH_FREEZING},
         test_primary_without_successor},
        {"freeze-promoted",
         "a database failover is not canceled once the replica has been promoted",
         {.nodes = 3, .replicated = 1, .initial_variant = 1, WITH_FREEZING},
         test_promotion_is_final},
        {"freeze-fence-arbiter",
         "with the fence arbiter, a node that is not powered off resumes its groups",
         {.nodes = 2, .arbiter = &arbiter_fence, .fence = true, WITH_SLOW_START},
         test_resume_with_fence_arbiter},
        {"failback-flapping",
         "the failback to a node that keeps losing its carrier is delayed more and more",
         {.nodes = 3},
         test_flapping_delays_failback},
        {"failover-delay",
         "an unresponsive primary fails over only after 'failover-delay' has passed",
         {.nodes = 3, .replicated = 1, WITH_FREEZING, .policy.failover_delay = {10000000}},
         test_failover_delay_keeps_primary},
        {"failover-delay-command",
         "'haven move' or 'haven confirm-off' ends the failover delay early",
         {.nodes = 3, .policy.failover_delay = {10000000}},
         test_operator_ends_failover_delay},
        {0}};
