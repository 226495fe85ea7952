/* Scenarios for safety rules that the random fault schedules do not cover. Violating one of these rules needs
 * several events in a particular order within a few milliseconds (tests/rules/README.md). */
#include "scenarios/scenario.h"

/* Tests rule 1: a vote is on disk before it is sent. The voter's disk is slow, and the voter loses power
 * before the vote is saved. After the reboot, it does not remember the vote when another candidate asks in
 * the same term. */
static void test_power_loss_before_vote_saved(struct scenario_context *s)
{
        scenario_expect(s, world_leader(s->w) == 0, "node 0 is not the leader");
        world_set_disk_fault(s->w, 1, span_ms(400), false);
        world_isolate_node(s->w, 2, true);
        scenario_run_for_fraction_of(s, span_ms(200));
        world_kill_core(s->w, 0, span_ms(1)); /* the new core starts an election at once */
        /* long enough for a heartbeat, which would carry a premature vote */
        scenario_run_for(s, span_ms(180));
        world_power_off(s->w, 1);
        world_cut_links_between(s->w, 0, 1, true);
        world_cut_links_between(s->w, 1, 2, false);
        world_set_disk_fault(s->w, 1, SPAN_ZERO, false);
        scenario_run_for(s, span_ms(5));
        world_power_on(s->w, 1);
        scenario_run_for(s, span_s(3));
        world_isolate_node(s->w, 0, false);
        scenario_expect_settled_within(s, span_s(5));
}

/* Tests rule 1. A node that has just started does not know when it last acknowledged a leader. In its vote,
 * it must assume that it did so right before its start. */
static void test_voter_reboots_and_votes(struct scenario_context *s)
{
        scenario_expect(s, world_leader(s->w) == 0, "node 0 is not the leader");
        scenario_run_for_fraction_of(s, span_ms(100));
        world_cut_links_between(s->w, 0, 2, true);
        scenario_run_for(s, span_ms(260)); /* node 2 requests votes in vain, as node 1 hears the leader */
        world_power_off(s->w, 1);
        scenario_run_for(s, span_ms(2));
        world_cut_links_between(s->w, 0, 1, true);
        world_power_on(s->w, 1);
        scenario_run_for(s, span_s(2));
        scenario_expect_other_holder(s, 0, 0);
        world_isolate_node(s->w, 0, false);
        scenario_expect_settled_within(s, span_s(5));
}

/* Tests rule 5. haven-core restarts with a configuration that lacks a group that the node is running. The
 * group must be released, not forgotten. The random schedule with seed 300 found this case. */
static void test_group_removed_from_config(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(100));
        world_configure_node(s->w, 1, 4, false);
        world_kill_core(s->w, 1, span_ms(20));
        scenario_run_for(s, span_s(1));
        /* the group is configured again; the node must remember that it held it */
        world_configure_node(s->w, 1, 0, true);
        scenario_run_for(s, span_s(3));
        scenario_expect_settled_within(s, span_s(5));
        scenario_expect(s, world_split_brain_time(s->w, 1).us == 0, "group1 ran on two nodes at once");
}

/* Like test_group_removed_from_config(), but the group does not return to the node's configuration. The node
 * must report the release once the supervisor has stopped the group. */
static void test_group_stays_unconfigured(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(100));
        world_configure_node(s->w, 1, 4, false);
        world_kill_core(s->w, 1, span_ms(20));
        scenario_run_for(s, span_s(4));
        uint8_t holder = world_group_holder(s->w, 1);
        scenario_expect(s, holder != NODE_NONE && holder != 1,
                        "group1 did not move from node 1 to another node");
        scenario_expect(s, world_split_brain_time(s->w, 1).us == 0, "group1 ran on two nodes at once");
}

/* Restarts havend with a configuration that lacks the running group. havend cannot stop a group that it does
 * not know, so no other node may start the group. */
static void restart_with_group_unconfigured(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(100));
        world_configure_node(s->w, 1, 4, false);
        world_restart_haven(s->w, 1, span_ms(20));
        scenario_run_for(s, span_s(4));
        scenario_expect(s, world_split_brain_time(s->w, 1).us == 0, "group1 ran on two nodes at once");
}

static void test_group_readded_by_reload(struct scenario_context *s)
{
        restart_with_group_unconfigured(s);
        world_configure_node(s->w, 1, 0, true);
        scenario_run_for(s, span_s(2));
        scenario_expect(s, world_group_holder(s->w, 1) != 1, "node 1 did not release group1");
        scenario_expect_settled_within(s, span_s(5));
}

static void test_group_readded_by_core_restart(struct scenario_context *s)
{
        restart_with_group_unconfigured(s);
        world_configure_node(s->w, 1, 0, false);
        world_kill_core(s->w, 1, span_ms(20));
        scenario_run_for(s, span_s(2));
        scenario_expect(s, world_group_holder(s->w, 1) != 1, "node 1 did not release group1");
        scenario_expect_settled_within(s, span_s(5));
}

/* Partitions two nodes that both know that the group was released, so that each could assign the group to
 * itself. Found by seed 356 with --data. */
static void test_partition_after_data_release(struct scenario_context *s)
{
        scenario_issue_command(s, COMMAND_STOP, 0, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        scenario_expect_holder(s, 0, NODE_NONE);
        scenario_issue_command(s, COMMAND_START, 0, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_us((int64_t)s->seed * 300));
        world_cut_links_between(s->w, 0, 1, true);
        scenario_run_for(s, span_s(4));
        scenario_expect(s, world_split_brain_time(s->w, 0).us == 0,
                        "group0, which has exclusive data, ran on both nodes at once");
        world_cut_links_between(s->w, 0, 1, false);
        scenario_expect_settled_within(s, span_s(5));
}

/* Checks that the remaining time of a standby period carries over to the next leader. */
static void test_standby_survives_leader_change(struct scenario_context *s)
{
        scenario_issue_command(s, COMMAND_STANDBY, 0, 2, span_s(20));
        scenario_run_for(s, span_s(1));
        for (uint8_t i = 0; i < 2; i++) {
                scenario_run_for(s, span_s(8));
                world_power_off(s->w, i);
                scenario_run_for(s, span_s(1));
                world_power_on(s->w, i);
        }
        scenario_run_for(s, span_s(8));
        const struct cluster *cluster = world_node_cluster(s->w, 2);
        scenario_expect(s, !cluster_document(cluster)->member[2].standby,
                        "node 2 is still in standby after its standby period should have ended");
}

const struct scenario scenarios_safety_rules[] = {
        {"vote-lost-with-its-disk",
         "a power loss before a vote is saved does not cause two leaders in one term",
         {.nodes = 3},
         test_power_loss_before_vote_saved},
        {"voter-reboots-and-votes-at-once",
         "a voter that has just rebooted assumes that the old leader's lease is still valid",
         {.nodes = 3, .groups = 3},
         test_voter_reboots_and_votes},
        {"reload-stops-leftover-group",
         "rule 13: a node stops a leftover group when a reload adds it to the configuration",
         {.nodes = 3, .exclusive_data = true},
         test_group_readded_by_reload},
        {"core-restart-stops-leftover-group",
         "rule 13: a node stops a leftover group when haven-core restarts with it configured again",
         {.nodes = 3, .exclusive_data = true},
         test_group_readded_by_core_restart},
        {"group-vanishes-from-the-file",
         "removing a running group from its node's configuration and re-adding it is safe",
         {.nodes = 3},
         test_group_removed_from_config},
        {"group-stays-out-of-the-file",
         "a group removed from its owner's configuration stops and moves to another node",
         {.nodes = 3},
         test_group_stays_unconfigured},
        {"released-data-of-a-split-pair",
         "a partition as a group with exclusive data starts causes no split brain (weak arbiter)",
         {.nodes = 2, .exclusive_data = true},
         test_partition_after_data_release},
        {"standby-outlives-leaders",
         "a leader change does not restart the timer of a time-limited standby",
         {.nodes = 3},
         test_standby_survives_leader_change},
        {0},
};
