/* Scenarios for operator commands, failures of groups, and limits on the number of moves. */
#include "scenarios/scenario.h"

/* Tests a switchover. The target first starts those resources that may run on two nodes at once (the warm
 * part). The outage therefore lasts only for one stop and one message. */
static void test_switchover(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(100));
        scenario_move_group(s, 0, 1);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 0, 1);
        scenario_expect(s, world_move_count(s->w, 0) == 1, "group0 moved %u times",
                        world_move_count(s->w, 0));
        scenario_expect_max_outage(s, 0, span_ms(4));
        scenario_expect_logged(s, world_drain_log(s->w), "assigned to beta: moved there by an operator");
}

static void test_clean_shutdown(struct scenario_context *s)
{
        uint8_t who = (uint8_t)(s->seed % 2);

        scenario_run_for_fraction_of(s, span_ms(100));
        world_shut_down_node(s->w, who);
        scenario_run_for(s, span_s(3));
        scenario_expect(s, !world_is_powered(s->w, who), "the node has not shut down");
        for (uint8_t g = 0; g < 2; g++) {
                scenario_expect_other_holder(s, g, who);
                scenario_expect_max_outage(s, g, g == who ? span_ms(8) : SPAN_ZERO);
        }
        scenario_expect_logged(s, world_drain_log(s->w), "stopped all groups and left the cluster");
}

static void test_failback(struct scenario_context *s)
{
        world_power_off(s->w, 0);
        scenario_run_for(s, span_s(3));
        world_power_on(s->w, 0);
        scenario_run_for(s, span_s(5));
        scenario_expect_holder(s, 0, 0);
        scenario_expect(s, world_move_count(s->w, 0) == 2, "group0 moved %u times",
                        world_move_count(s->w, 0));
        world_power_off(s->w, 1);
        scenario_run_for(s, span_s(3));
        world_power_on(s->w, 1);
        scenario_run_for(s, span_s(5));
        /* failback = manual: the group stays */
        scenario_expect_holder(s, 1, world_group_holder(s->w, 1) == 2 ? 2 : 0);
        scenario_expect(s, world_move_count(s->w, 1) == 1, "group1 moved %u times",
                        world_move_count(s->w, 1));
}

/* Checks that an unassigned group waits for its preferred node, which boots last. The leader must keep
 * waiting after that node's first message, until messages are known to pass in both directions. group1 has no
 * automatic failback, so a wrong placement would be permanent. */
static void test_preferred_node_boots_last(struct scenario_context *s)
{
        scenario_issue_command(s, COMMAND_STOP, 1, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        for (uint8_t i = 0; i < 3; i++)
                world_power_off(s->w, i);
        world_power_on(s->w, 0);
        world_power_on(s->w, 2);
        for (int i = 0; i < 1000 && world_leader(s->w) == NODE_NONE; i++)
                scenario_run_for(s, span_ms(10));
        scenario_issue_command(s, COMMAND_START, 1, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_ms(50));
        scenario_run_for_fraction_of(s, span_ms(100));
        scenario_expect_holder(s, 1, NODE_NONE);
        world_power_on(s->w, 1);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 1, 1);
}

/* Tests invariant I5, which limits how often a group moves. The preferred node fails repeatedly, and the
 * delay before the failback grows each time. */
static void test_flapping_node(struct scenario_context *s)
{
        for (int i = 0; i < 40; i++) {
                world_power_off(s->w, 0);
                scenario_run_for(s, span_s(1));
                world_power_on(s->w, 0);
                scenario_run_for(s, span_s(4));
        }
        scenario_expect(s, world_move_count(s->w, 0) <= 8, "group0 moved %u times in 40 flaps",
                        world_move_count(s->w, 0));
        scenario_expect(s, world_move_count(s->w, 1) == 0, "group1 moved although its node did not fail");
        scenario_expect_settled_within(s, SPAN_ZERO);
}

static void test_flapping_link(struct scenario_context *s)
{
        for (int i = 0; i < 40; i++) {
                world_isolate_node(s->w, 0, true);
                scenario_run_for(s, span_s(1));
                world_isolate_node(s->w, 0, false);
                scenario_run_for(s, span_s(4));
        }
        scenario_expect(s, world_move_count(s->w, 0) <= 8, "group0 moved %u times in 40 flaps",
                        world_move_count(s->w, 0));
        scenario_expect(s, world_move_count(s->w, 1) == 0, "group1 moved although its node did not fail");
}

static void test_group_fails_on_every_node(struct scenario_context *s)
{
        for (int i = 0; i < 3; i++) {
                uint8_t holder = world_group_holder(s->w, 0);
                if (holder != NODE_NONE)
                        world_fail_group(s->w, holder, 0);
                scenario_run_for(s, span_s(1));
        }
        scenario_expect_holder(s, 0, NODE_NONE);
        char text[256];
        uint8_t leader = world_leader(s->w);
        scenario_expect(s,
                        cluster_group_state(world_node_cluster(s->w, leader), 0, (instant){INT64_MAX / 2},
                                            text, sizeof(text)) == GROUP_FAILED,
                        "group0 is not reported as failed; its status is: %s", text);
        uint32_t moves = world_move_count(s->w, 0);
        scenario_run_for(s, span_s(20));
        scenario_expect(s, world_move_count(s->w, 0) == moves,
                        "group0 moved after it had failed on every node");
        scenario_issue_command(s, COMMAND_CLEAR, 0, NODE_NONE, SPAN_ZERO);
        scenario_expect_settled_within(s, span_s(1));
        scenario_expect_holder(s, 0, 0);
        scenario_expect_logged(s, world_drain_log(s->w), "until you run 'haven clear group0'");
}

static void test_group_leaves_degraded_node(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(100));
        world_set_degraded(s->w, 0, 0, true);
        scenario_run_for(s, span_ms(60));
        scenario_expect(s, world_group_holder(s->w, 0) != 0 && world_group_holder(s->w, 0) != NODE_NONE,
                        "group0 did not move from the degraded node within 60 ms");
        scenario_expect_max_outage(s, 0, span_ms(4));
        world_set_degraded(s->w, 0, 0, false);
        scenario_run_for(s, span_s(5));
        scenario_expect_holder(s, 0, 0);
}

/* Checks that a group still runs if it is degraded on every node, and that it does not move back and
 * forth. */
static void test_all_nodes_degraded(struct scenario_context *s)
{
        for (uint8_t i = 0; i < 3; i++)
                world_set_degraded(s->w, i, 1, true);
        scenario_run_for(s, span_s(5));
        scenario_expect(s, world_group_holder(s->w, 1) != NODE_NONE, "group1 is not running on any node");
        scenario_expect(s, world_move_count(s->w, 1) <= 2, "group1 moved %u times",
                        world_move_count(s->w, 1));
}

static void test_stop_and_start(struct scenario_context *s)
{
        scenario_issue_command(s, COMMAND_STOP, 0, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_ms(500));
        scenario_expect_holder(s, 0, NODE_NONE);
        world_power_off(s->w, 0); /* the other nodes remember the stop command */
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 0, NODE_NONE);
        world_power_on(s->w, 0);
        scenario_run_for(s, span_s(1));
        scenario_issue_command(s, COMMAND_START, 0, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        scenario_expect(s, world_group_holder(s->w, 0) != NODE_NONE, "group0 was not started");
}

static void test_standby_expires(struct scenario_context *s)
{
        scenario_issue_command(s, COMMAND_STANDBY, 0, 0, span_s(10));
        scenario_run_for(s, span_s(1));
        scenario_expect(s, world_group_holder(s->w, 0) != 0 && world_group_holder(s->w, 0) != NODE_NONE,
                        "the group did not move from the node in standby");
        scenario_expect_max_outage(s, 0, span_ms(8));
        scenario_run_for(s, span_s(8));
        scenario_expect(s, world_group_holder(s->w, 0) != 0, "standby ended early");
        scenario_run_for(s, span_s(5));
        scenario_expect_holder(s, 0, 0);
        scenario_expect_logged(s, world_drain_log(s->w), "the standby period has expired");
        scenario_issue_command(s, COMMAND_STANDBY, 0, 1, SPAN_ZERO);
        scenario_run_for(s, span_s(30));
        scenario_expect_other_holder(s, 1, 1);
        scenario_issue_command(s, COMMAND_ONLINE, 0, 1, SPAN_ZERO);
        scenario_move_group(s, 1, 1);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 1, 1);
}

static void test_cluster_maintenance(struct scenario_context *s)
{
        scenario_issue_command(s, COMMAND_MAINTENANCE_ON, 0, NODE_NONE, span_s(10));
        scenario_run_for(s, span_ms(200));
        world_fail_group(s->w, 0, 0);
        world_set_degraded(s->w, 1, 1, true);
        scenario_run_for(s, span_s(5));
        scenario_expect_holder(s, 0, 0); /* the group has failed, but is not recovered */
        scenario_expect_holder(s, 1, 1);
        scenario_run_for(s, span_s(6));
        scenario_expect_other_holder(s, 0, 0);
        scenario_expect_other_holder(s, 1, 1);
        scenario_expect_logged(s, world_drain_log(s->w), "maintenance mode has expired");
}

/* Checks that a command on a node other than the leader is carried out exactly once. */
static void test_command_on_follower(struct scenario_context *s)
{
        uint8_t elsewhere = scenario_other_node(s, world_leader(s->w));

        world_issue_command(s->w, elsewhere,
                            (struct cluster_command){
                                    .type = COMMAND_MOVE, .id = 7, .group = world_group_id(0), .node = 1});
        scenario_run_for(s, span_s(4));
        scenario_expect_holder(s, 0, 1);
        scenario_expect(s, world_move_count(s->w, 0) == 1, "group0 moved %u times",
                        world_move_count(s->w, 0));
}

/* Powers off the target in the middle of a switchover. */
static void test_switchover_target_fails(struct scenario_context *s)
{
        scenario_move_group(s, 0, 1);
        scenario_run_for_fraction_of(s, span_ms(300));
        world_power_off(s->w, 1);
        scenario_run_for(s, span_s(3));
        scenario_expect_settled_within(s, SPAN_ZERO);
        /* The limit is the failure timeout, plus the time to start all resources of the group. */
        scenario_expect_max_outage(s, 0, span_ms(510 + 400));
}

const struct scenario scenarios_operations[] = {
        {"planned-move-overlaps",
         "a switchover prepares the target first, so the outage lasts at most 4 ms",
         {.nodes = 3, .start_max = {500000}},
         test_switchover},
        {"planned-move-overlaps-in-a-pair",
         "a switchover in a two-node cluster causes an outage of at most 4 ms",
         {.nodes = 2, .start_max = {500000}},
         test_switchover},
        {"leave-moves-first",
         "a node switches its groups over to other nodes before it shuts down",
         {.nodes = 3},
         test_clean_shutdown},
        {"leave-moves-first-in-a-pair",
         "a node of a two-node cluster switches its groups over before it shuts down",
         {.nodes = 2},
         test_clean_shutdown},
        {"failback-after-return",
         "a group returns to its recovered preferred node only if failback is automatic",
         {.nodes = 3},
         test_failback},
        {"preferred-node-starts-last",
         "an unassigned group waits for its preferred node, which boots last",
         {.nodes = 3},
         test_preferred_node_boots_last},
        {"flapping-node-moves-are-bounded",
         "invariant I5: a node that fails repeatedly causes a limited number of moves",
         {.nodes = 3},
         test_flapping_node},
        {"flapping-node-of-a-pair-moves-are-bounded",
         "invariant I5: repeated failures of one of two nodes cause a limited number of moves",
         {.nodes = 2},
         test_flapping_node},
        {"flapping-link-moves-are-bounded",
         "invariant I5: links that fail repeatedly cause a limited number of moves",
         {.nodes = 3},
         test_flapping_link},
        {"group-fails-everywhere-then-clear",
         "a group that has failed on every node stays stopped until 'haven clear' is run",
         {.nodes = 3, .failures_persist = true, .policy.gives_up = true},
         test_group_fails_on_every_node},
        {"degraded-node-is-left-at-once",
         "a group leaves a degraded node without waiting for the failure timeout",
         {.nodes = 3},
         test_group_leaves_degraded_node},
        {"group-runs-if-all-nodes-are-degraded",
         "a group that is degraded on every node still runs, and moves at most twice",
         {.nodes = 3},
         test_all_nodes_degraded},
        {"stop-command-survives-failure",
         "a stopped group stays stopped after a node failure, until an operator starts it",
         {.nodes = 3},
         test_stop_and_start},
        {"timed-standby-expires",
         "standby mode ends automatically only if the command specified a duration",
         {.nodes = 3},
         test_standby_expires},
        {"timed-maintenance-expires",
         "cluster maintenance suspends the recovery of groups until the maintenance expires",
         {.nodes = 3},
         test_cluster_maintenance},
        {"forwarded-command-runs-once",
         "a move command issued on a node other than the leader moves the group exactly once",
         {.nodes = 3},
         test_command_on_follower},
        {"target-dies-during-a-move",
         "a group recovers when the target node fails during a switchover",
         {.nodes = 3, .start_max = {200000}},
         test_switchover_target_fails},
        {0},
};
