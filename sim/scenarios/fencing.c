/* Scenarios for groups with exclusive data, which only one node may use at a time. When the owner stops
 * responding, a failover requires proof that the owner has stopped: fencing, a watchdog reset or an
 * operator's confirmation (docs/internals/rules.md, rules 14 and 15). */
#include "scenarios/scenario.h"

#include "world/arbiter_model.h"

static const struct assignment *assignment_seen_by(const struct scenario_context *s, uint8_t by,
                                                   uint8_t group)
{
        return document_find_group_const(cluster_document(world_node_cluster(s->w, by)),
                                         world_group_id(group));
}

static void expect_failover_blocked(struct scenario_context *s, uint8_t by)
{
        const struct assignment *a = assignment_seen_by(s, by, 0);

        scenario_expect_holder(s, 0, NODE_NONE);
        scenario_expect(s, a->unconfirmed_count == 1 && a->unconfirmed[0].node == 0,
                        "node 0 is not recorded as the only node that might still run group0");
}

/* Checks that a group with exclusive data does not fail over, because the cluster cannot tell whether the
 * owner has failed or hangs. */
static void test_unconfirmed_failure_blocks(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(200));
        world_power_off(s->w, 0);
        scenario_run_for(s, span_s(30));
        expect_failover_blocked(s, 1);
        scenario_expect_logged(s, world_drain_log(s->w), "haven confirm-off alpha");
        world_power_on(s->w, 0);
        scenario_expect_settled_within(s, span_s(5));
}

static void test_manual_confirm_off(struct scenario_context *s)
{
        world_pause_machine(s->w, 0, span_s(100));
        scenario_run_for(s, span_s(10));
        scenario_expect(s, world_group_holder(s->w, 0) == 0, "the hung node released group0");
        world_power_off(s->w, 0);
        scenario_run_for(s, span_s(1));
        expect_failover_blocked(s, 1);
        scenario_issue_command(s, COMMAND_CONFIRM_OFF, 0, 0, SPAN_ZERO);
        scenario_expect_settled_within(s, span_s(2));
        scenario_expect_other_holder(s, 0, 0);
}

/* Checks that `haven confirm-off` has no effect on a node that still sends heartbeats. */
static void test_confirm_off_of_live_node(struct scenario_context *s)
{
        scenario_issue_command(s, COMMAND_CONFIRM_OFF, 0, 0, SPAN_ZERO);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 0, 0);
        scenario_expect(s, cluster_fence_state(world_node_cluster(s->w, 1), 0) == FENCE_NONE,
                        "node 0 is recorded as fenced although it sends heartbeats");
}

static void test_hung_owner_is_fenced(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(200));
        world_pause_machine(s->w, 0, span_s(100));
        scenario_expect(s, world_group_holder(s->w, 0) == 0, "the hung node released group0");
        scenario_run_for(s, span_ms(2800));
        scenario_expect(s, world_group_holder(s->w, 0) != NODE_NONE && world_group_holder(s->w, 0) != 0,
                        "group0 did not fail over within 2.8 s after its owner hung");
        scenario_expect(s, !world_is_powered(s->w, 0), "the hung owner was not powered off");
        scenario_expect(s, cluster_fence_state(world_node_cluster(s->w, 1), 0) == FENCE_OFF,
                        "node 0 is not recorded as powered off");
        world_power_on(s->w, 0);
        scenario_run_for(s, span_s(2));
        scenario_expect(s, cluster_fence_state(world_node_cluster(s->w, 1), 0) == FENCE_NONE,
                        "node 0 is still recorded as fenced after its reboot");
}

/* Checks that a node that fails repeatedly is not fenced indefinitely. */
static void test_fence_limit(struct scenario_context *s)
{
        /* Either of the other two nodes may be the leader, and each counts its own fencing attempts. */
        for (int i = 0; i < 8 && !s->failure[0]; i++) {
                world_pause_machine(s->w, 0, span_s(100));
                scenario_run_for(s, span_s(4));
                if (world_is_powered(s->w, 0))
                        break;
                world_power_on(s->w, 0);
                scenario_run_for(s, span_s(4));
        }
        scenario_expect(s, world_is_powered(s->w, 0),
                        "node 0 was fenced after every failure despite the limit");
        scenario_expect_logged(s, world_drain_log(s->w), "fencing was attempted 3 times");
        scenario_issue_command(s, COMMAND_FENCE, 0, 0, SPAN_ZERO);
        scenario_run_for(s, span_s(3));
        scenario_expect(s, !world_is_powered(s->w, 0), "the fence command did not power off node 0");
}

/* Tests a command to fence the leader. The leader resigns, and its successor powers it off. */
static void test_leader_fenced_by_command(struct scenario_context *s)
{
        uint8_t leader = world_leader(s->w), other = leader == 0 ? 1 : 0;

        scenario_expect(s, leader != NODE_NONE, "there is no leader");
        if (leader == NODE_NONE)
                return;
        scenario_run_for_fraction_of(s, span_ms(200));
        world_issue_command(s->w, other,
                            (struct cluster_command){.type = COMMAND_FENCE, .id = 1, .node = leader});
        scenario_run_for(s, span_s(6));
        scenario_expect(s, !world_is_powered(s->w, leader), "the former leader is still powered on");
        scenario_expect(s, world_is_powered(s->w, other), "the node that sent the command was powered off");
        scenario_expect(s, cluster_fence_state(world_node_cluster(s->w, other), leader) == FENCE_OFF,
                        "the fencing is not recorded");
        scenario_expect_settled_within(s, span_s(5));
}

/* Checks that the group of a hung owner fails over only when the watchdog has certainly reset that owner. */
static void test_watchdog_resets_hung_owner(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(200));
        world_pause_machine(s->w, 0, span_s(100));
        scenario_run_for(s, span_ms(1900));
        scenario_expect(s, world_group_holder(s->w, 0) == 0,
                        "group0 left its hung owner before the watchdog timeout");
        scenario_run_for(s, span_ms(1300));
        scenario_expect(s, world_group_holder(s->w, 0) != NODE_NONE && world_group_holder(s->w, 0) != 0,
                        "group0 did not fail over after the watchdog reset");
        scenario_expect_settled_within(s, span_s(10));
}

/* Tests rule 15 with a restarted havend whose configuration lacks group1. The previous havend left group1
 * running. The new one knows nothing of the group, and keeps sending keepalives to the watchdog without a
 * lease. The watchdog timeout therefore does not prove that group1 has stopped. */
static void test_watchdog_with_unconfigured_group(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(100));
        world_configure_node(s->w, 1, 4, false);
        world_restart_haven(s->w, 1, span_ms(20));
        scenario_run_for(s, span_s(4));
        world_isolate_node(s->w, 1, true);
        scenario_run_for(s, span_s(10));
        scenario_expect(s, !world_node_runs_group(s->w, 0, 1) && !world_node_runs_group(s->w, 2, 1),
                        "group1 was started on a second node");
        world_isolate_node(s->w, 1, false);
        world_configure_node(s->w, 1, 0, true);
        scenario_expect_settled_within(s, span_s(10));
}

/* Tests a partition of two nodes with a weak arbiter, which lets both sides elect a leader. Each node tries
 * to fence the other, and the node that runs the groups with exclusive data must win. */
static void test_data_holder_wins_fence_race(struct scenario_context *s)
{
        scenario_issue_command(s, COMMAND_MOVE, 1, 0, SPAN_ZERO); /* both groups run on node 0 */
        scenario_run_for(s, span_s(2));
        world_cut_links_between(s->w, 0, 1, true);
        scenario_run_for(s, span_s(4));
        scenario_expect_holder(s, 0, 0);
        scenario_expect(s, world_is_powered(s->w, 0) && !world_is_powered(s->w, 1),
                        "the active node did not win the fence race");
        world_cut_links_between(s->w, 0, 1, false);
        world_power_on(s->w, 1);
        scenario_expect_settled_within(s, span_s(5));
}

/* Checks how long the standby node waits before it fences the hung node that runs the groups with exclusive
 * data. The wait lets the active node win if both nodes try to fence each other, and must be no longer than
 * that requires. */
static void test_delay_before_fencing_holder(struct scenario_context *s)
{
        uint8_t holder = s->seed % 2;

        for (uint8_t g = 0; g < 2; g++)
                scenario_issue_command(s, COMMAND_MOVE, g, holder, SPAN_ZERO);
        scenario_run_for(s, span_s(2));
        scenario_run_for_fraction_of(s, span_ms(100));
        world_pause_machine(s->w, holder, span_s(100));
        /* Wait for one or two fence delays, plus the time that the fence device needs. */
        scenario_run_for(s, holder == 0 ? span_ms(4200) : span_ms(6200));
        scenario_expect_holder(s, 0, !holder);
        scenario_expect_holder(s, 1, !holder);
}

/* Tests rule 23. A node must not fence a peer from which it has received nothing since the boot. This must
 * remain true after a restart of haven-core. */
static void test_core_killed_before_peer_contact(struct scenario_context *s)
{
        world_isolate_node(s->w, 1, true);
        scenario_run_for(s, span_s(5));
        scenario_expect(s, !world_is_powered(s->w, 1), "the leader did not fence the isolated node");
        world_power_on(s->w, 1);
        scenario_run_for(s, span_s(1));
        scenario_run_for_fraction_of(s, span_ms(100));
        world_kill_core(s->w, 1, span_ms(20));
        scenario_run_for(s, span_s(10));
        scenario_expect(s, world_is_powered(s->w, 0),
                        "node 1 fenced the owner without having received a message from it since boot");
        scenario_expect_holder(s, 0, 0);
}

static void test_switchover_waits_for_unfencing(struct scenario_context *s)
{
        world_set_storage_access(s->w, 1, false);
        scenario_issue_command(s, COMMAND_MOVE, 0, 1, SPAN_ZERO);
        scenario_run_for(s, span_s(5));
        scenario_expect_holder(s, 0, 0);
        world_set_storage_access(s->w, 1, true);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 0, 1);
}

/* Tests a node whose unfencing ends only after the cluster has reassigned the node's group to another
 * node. */
static void test_late_unfencing_starts_nothing(struct scenario_context *s)
{
        scenario_issue_command(s, COMMAND_STOP, 0, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_s(2));
        world_set_storage_access(s->w, 0, false);
        scenario_issue_command(s, COMMAND_START, 0, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_s(2));
        scenario_expect(s, assignment_seen_by(s, 1, 0)->owner == 0, "the group is not assigned to node 0");
        scenario_expect_holder(s, 0, NODE_NONE);
        world_isolate_node(s->w, 0, true);
        scenario_run_for(s, span_s(3));
        scenario_issue_command(s, COMMAND_CONFIRM_OFF, 0, 0, SPAN_ZERO);
        scenario_run_for(s, span_s(3));
        uint8_t holder = world_group_holder(s->w, 0);
        scenario_expect(s, holder != 0, "the node that was not unfenced holds the group");
        world_set_storage_access(s->w, 0, true);
        scenario_run_for(s, span_s(5));
        scenario_expect_holder(s, 0, holder);
}

static void test_switchover_target_lacks_storage(struct scenario_context *s)
{
        world_set_storage_access(s->w, 1, false);
        scenario_move_group(s, 0, 1);
        scenario_run_for(s, span_s(1));
        world_set_prerequisite_missing(s->w, 1, 0, true);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 0, 0);
        scenario_expect(
                s, assignment_seen_by(s, 0, 0)->owner == 0 && assignment_seen_by(s, 0, 0)->from == NODE_NONE,
                "the switchover is pending");
}

/* Checks that a node starts no group with exclusive data while it is still recorded as fenced, even if it has
 * regained its storage. If the node failed afterwards, that record would wrongly count as proof that it has
 * stopped. */
static void test_no_start_while_marked_fenced(struct scenario_context *s)
{
        world_isolate_node(s->w, 0, true);
        scenario_run_for(s, span_s(3));
        scenario_issue_command(s, COMMAND_CONFIRM_OFF, 0, 0, SPAN_ZERO);
        scenario_run_for(s, span_ms(20));
        world_isolate_node(s->w, 0, false);
        for (int i = 0; i < 150 && world_group_holder(s->w, 0) != 0; i++) {
                scenario_move_group(s, 0, 0);
                scenario_run_for(s, span_ms(20));
        }
        scenario_expect_holder(s, 0, 0);
        scenario_expect(s, cluster_fence_state(world_node_cluster(s->w, 0), 0) == FENCE_NONE,
                        "the owner is recorded as fenced");
}

/* Cuts off the leader before it has noticed that the fenced node is back. */
static void test_fenced_node_becomes_leader(struct scenario_context *s)
{
        world_isolate_node(s->w, 0, true);
        scenario_run_for(s, span_s(3));
        uint8_t leader = world_leader(s->w);
        scenario_issue_command(s, COMMAND_CONFIRM_OFF, 0, 0, SPAN_ZERO);
        scenario_run_for(s, span_ms(20));
        world_isolate_node(s->w, 0, false);
        scenario_run_for(s, span_ms(300));
        world_isolate_node(s->w, leader, true);
        scenario_run_for(s, span_s(5));
        scenario_expect(s, cluster_fence_state(world_node_cluster(s->w, 0), 0) == FENCE_NONE,
                        "the node is still recorded as fenced");
}

const struct scenario scenarios_fencing[] = {
        {"unconfirmed-failure-blocks-failover",
         "an unconfirmed node failure blocks failover, and the log suggests 'haven confirm-off'",
         {.nodes = 3, .exclusive_data = true},
         test_unconfirmed_failure_blocks},
        {"confirm-off-permits-failover",
         "'haven confirm-off' lets a blocked group with exclusive data fail over",
         {.nodes = 3, .exclusive_data = true},
         test_manual_confirm_off},
        {"confirm-off-ignores-live-node",
         "'haven confirm-off' has no effect on a node that still sends heartbeats",
         {.nodes = 3, .exclusive_data = true},
         test_confirm_off_of_live_node},
        {"fencing-permits-failover",
         "a group with exclusive data fails over after its hung owner is fenced",
         {.nodes = 3, .exclusive_data = true, .fence = true},
         test_hung_owner_is_fenced},
        {"fencing-has-a-limit",
         "automatic fencing of a repeatedly failing node stops, but manual fencing still works",
         {.nodes = 3, .exclusive_data = true, .fence = true},
         test_fence_limit},
        {"leader-fenced-by-command",
         "a command to fence the leader makes it resign, and the next leader fences it",
         {.nodes = 3, .exclusive_data = true, .fence = true},
         test_leader_fenced_by_command},
        {"leader-of-a-pair-fenced-by-command",
         "with a weak arbiter, a command to fence the leader powers off only the leader",
         {.nodes = 2, .exclusive_data = true, .fence = true},
         test_leader_fenced_by_command},
        {"leader-fenced-by-command-with-arbiter-fence",
         "with the fence arbiter, a command to fence the leader powers off only the leader",
         {.nodes = 2, .arbiter = &arbiter_fence, .fence = true},
         test_leader_fenced_by_command},
        {"watchdog-permits-failover",
         "a group with exclusive data fails over once the watchdog must have reset its hung owner",
         {.nodes = 3, .exclusive_data = true, .watchdog = {2000000}},
         test_watchdog_resets_hung_owner},
        {"watchdog-of-a-havend-without-the-group",
         "a watchdog timeout does not permit failover of a group unknown to the restarted havend",
         {.nodes = 3, .exclusive_data = true, .watchdog = {2000000}},
         test_watchdog_with_unconfigured_group},
        {"active-node-wins-fence-race",
         "in a two-node partition, the node that runs the exclusive data groups wins the fence race",
         {.nodes = 2, .exclusive_data = true, .fence = true},
         test_data_holder_wins_fence_race},
        {"standby-fences-hung-owner",
         "the standby node fences the hung active node after at most two fence delays",
         {.nodes = 2, .exclusive_data = true, .fence = true},
         test_delay_before_fencing_holder},
        {"new-core-does-not-fence-unseen-peer",
         "a restarted haven-core does not fence a peer that has been unreachable since boot",
         {.nodes = 2, .arbiter = &arbiter_fence, .fence = true},
         test_core_killed_before_peer_contact},
        {"switchover-waits-for-unfencing",
         "the owner keeps the group until the target has access to the storage",
         {.nodes = 3, .exclusive_data = true, .unfence = true},
         test_switchover_waits_for_unfencing},
        {"late-unfencing-starts-nothing",
         "an assignment that was withdrawn during the unfencing is not carried out",
         {.nodes = 3, .exclusive_data = true, .unfence = true},
         test_late_unfencing_starts_nothing},
        {"switchover-to-a-node-without-storage",
         "a switchover to a node without storage access is canceled, and the owner keeps the group",
         {.nodes = 3, .exclusive_data = true, .unfence = true},
         test_switchover_target_lacks_storage},
        {"unfenced-node-waits-for-its-record",
         "a node starts no group with data while it is recorded as fenced",
         {.nodes = 3, .exclusive_data = true, .unfence = true},
         test_no_start_while_marked_fenced},
        {"fenced-node-becomes-leader",
         "the leader removes the record of its own fencing",
         {.nodes = 3, .exclusive_data = true, .unfence = true},
         test_fenced_node_becomes_leader},
        {0},
};
