/* Scenarios for placement: overlapping moves, groups that must run on the same node, and groups that run on
 * all nodes at once. */
#include "scenarios/scenario.h"

/* Starts the groups again during a slow stop. The node releases the old epoch and begins the new one in a
 * single step, so the leader never sees the group as stopped. */
static void test_start_during_slow_stop(struct scenario_context *s)
{
        world_set_service_faults(s->w, 0, (struct service_faults){.stop_delay = span_s(1)});
        world_set_service_faults(s->w, 1, (struct service_faults){.stop_delay = span_s(1)});
        for (uint8_t g = 0; g < 2; g++)
                scenario_issue_command(s, COMMAND_STOP, g, NODE_NONE, SPAN_ZERO);
        scenario_run_for_fraction_of(s, span_ms(900));
        for (uint8_t g = 0; g < 2; g++)
                scenario_issue_command(s, COMMAND_START, g, NODE_NONE, SPAN_ZERO);
        world_set_service_faults(s->w, 0, (struct service_faults){0});
        world_set_service_faults(s->w, 1, (struct service_faults){0});
        scenario_run_for(s, span_s(3));
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect_holder(s, g, g);
        for (uint8_t g = 0; g < 2; g++)
                scenario_move_group(s, g, 2);
        scenario_run_for(s, span_s(1));
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect_holder(s, g, 2);
}

static void test_stop_with(struct scenario_context *s)
{
        for (uint8_t g = 0; g < 2; g++) {
                scenario_issue_command(s, COMMAND_STOP, g, NODE_NONE, SPAN_ZERO);
                scenario_run_for(s, span_s(1));
                scenario_expect_holder(s, 0, g == 0 ? NODE_NONE : 0);
                scenario_expect_holder(s, 1, NODE_NONE);
                scenario_issue_command(s, COMMAND_START, g, NODE_NONE, SPAN_ZERO);
                scenario_run_for(s, span_s(1));
                scenario_expect_holder(s, 0, 0);
                scenario_expect_holder(s, 1, 0);
        }
}

/* Runs for `length`, and returns for how much of that time group0 and group1 were not on the same node. */
static span measure_time_on_different_nodes(struct scenario_context *s, span length)
{
        int apart = 0;

        for (int64_t ms = 0; ms < length.us / 1000; ms++) {
                scenario_run_for(s, span_ms(1));
                apart += world_group_holder(s->w, 0) != world_group_holder(s->w, 1);
        }
        return span_ms(apart);
}

/* Colocated groups are handed over one by one, so they may be on different nodes for this long. */
#define HANDOVER_TIME_MAX span_ms(300)

/* Moves two colocated groups while one of them is still finishing an earlier move. Neither group may move
 * ahead of the other. */
static void test_colocated_move_awaits_slowest(struct scenario_context *s)
{
        world_set_service_faults(s->w, 0, (struct service_faults){.stop_delay = span_s(3)});
        scenario_issue_command(s, COMMAND_STOP, 0, NODE_NONE, SPAN_ZERO);
        scenario_run_for_fraction_of(s, span_ms(900));
        scenario_issue_command(s, COMMAND_START, 0, NODE_NONE, SPAN_ZERO);
        world_set_service_faults(s->w, 0, (struct service_faults){0});
        scenario_run_for(s, span_ms(200));
        scenario_move_group(s, 1, 1);
        span apart = measure_time_on_different_nodes(s, span_s(6));
        scenario_expect(s, apart.us <= HANDOVER_TIME_MAX.us,
                        "the colocated groups were not on the same node for %.0f ms",
                        (double)apart.us / 1000);
        scenario_expect_holder(s, 0, 1);
        scenario_expect_holder(s, 1, 1);
}

/* Moves two colocated groups to a node that has the capacity for two groups, but is still stopping a third.
 * Neither group may move until there is capacity for both. */
static void test_colocated_move_awaits_capacity(struct scenario_context *s)
{
        scenario_expect_holder(s, 2, 2);
        world_set_service_faults(s->w, 2, (struct service_faults){.stop_delay = span_s(3)});
        scenario_issue_command(s, COMMAND_STOP, 2, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_ms(200));
        world_set_service_faults(s->w, 2, (struct service_faults){0});
        for (uint8_t i = 0; i < 2; i++)
                scenario_issue_command(s, COMMAND_STANDBY, 0, i, SPAN_ZERO);
        span apart = measure_time_on_different_nodes(s, span_s(6));
        scenario_expect(s, apart.us <= HANDOVER_TIME_MAX.us,
                        "the colocated groups were not on the same node for %.0f ms",
                        (double)apart.us / 1000);
        scenario_expect_holder(s, 0, 2);
        scenario_expect_holder(s, 1, 2);
}

/* Expects group0 and group2, which are kept apart on two nodes, to exchange their nodes. */
static void expect_exchange(struct scenario_context *s, uint8_t node_of_group0)
{
        scenario_run_for(s, span_s(20));
        scenario_expect_holder(s, 0, !node_of_group0);
        scenario_expect_holder(s, 2, node_of_group0);
}

static void test_room_is_made_for_failed_group(struct scenario_context *s)
{
        uint8_t node = world_group_holder(s->w, 0);

        world_set_service_faults(s->w, node, (struct service_faults){.broken_groups = 1});
        world_fail_group(s->w, node, 0);
        expect_exchange(s, node);
}

static void test_room_is_made_for_waiting_group(struct scenario_context *s)
{
        uint8_t node = world_group_holder(s->w, 0);

        world_set_prerequisite_missing(s->w, node, 0, true);
        expect_exchange(s, node);
}

static void test_room_is_made_for_retry(struct scenario_context *s)
{
        for (uint8_t i = 0; i < 2; i++)
                world_set_service_faults(s->w, i, (struct service_faults){.broken_groups = 1});
        world_fail_group(s->w, world_group_holder(s->w, 0), 0);
        scenario_run_for(s, span_s(20));
        uint8_t idle = !world_group_holder(s->w, 2);
        world_set_prerequisite_missing(s->w, idle, 0, true);
        world_set_service_faults(s->w, !idle, (struct service_faults){0});
        expect_exchange(s, idle);
}

/* --- group2 runs everywhere, or its configuration changes --- */

static void expect_group2_running_on(struct scenario_context *s, bool first, bool second, bool third)
{
        const bool runs[] = {first, second, third};

        for (uint8_t i = 0; i < 3; i++)
                scenario_expect(s, world_node_runs_group(s->w, i, 2) == runs[i], "group2 %s on node %u",
                                runs[i] ? "does not run" : "runs", i);
}

static void test_everywhere_runs_without_quorum(struct scenario_context *s)
{
        expect_group2_running_on(s, true, true, true);
        for (uint8_t i = 0; i < 3; i++)
                world_isolate_node(s->w, i, true);
        scenario_run_for(s, span_s(3));
        expect_group2_running_on(s, true, true, true);
        world_kill_core(s->w, 1, span_ms(20));
        world_power_off(s->w, 2);
        scenario_run_for(s, span_s(1));
        world_power_on(s->w, 2);
        scenario_run_for(s, span_s(1));
        expect_group2_running_on(s, true, true, true); /* each node acts alone, on its last known state */
        for (uint8_t i = 0; i < 3; i++)
                world_isolate_node(s->w, i, false);
        scenario_expect_settled_within(s, span_s(5));
        scenario_issue_command(s, COMMAND_STANDBY, 0, 1, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        expect_group2_running_on(s, true, false, true);
        scenario_issue_command(s, COMMAND_STOP, 2, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        expect_group2_running_on(s, false, false, false);
}

static void test_everywhere_node_list_shrinks(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(100));
        world_configure_node(s->w, 2, 2, true);
        scenario_run_for(s, span_s(1));
        expect_group2_running_on(s, true, true, false);
        world_configure_node(s->w, 2, 0, true);
        scenario_expect_settled_within(s, span_s(2));
        expect_group2_running_on(s, true, true, true);
}

/* Removes a group that runs on all nodes (`everywhere`) from the configuration, and then kills the core. The
 * new core must keep managing the group, because nothing else would ever stop it. */
static void test_everywhere_removed_from_config(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(100));
        world_configure_node(s->w, 1, 4, true);
        scenario_expect(s, world_has_pending_config(s->w, 1),
                        "a configuration that removes a running group was accepted");
        world_kill_core(s->w, 1, span_ms(20));
        scenario_run_for(s, span_s(1));
        expect_group2_running_on(s, true, true, true);
        scenario_issue_command(s, COMMAND_STOP, 2, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        expect_group2_running_on(s, false, false, false);
        world_configure_node(s->w, 1, 4, true);
        scenario_expect(s, !world_has_pending_config(s->w, 1),
                        "a configuration that removes a stopped group was rejected");
}

/* Changes a group that runs on all nodes (`everywhere`) into one with a single owner. An isolated node keeps
 * running the group under its old configuration and state, so no other node may start it as the single
 * owner. */
static void test_everywhere_to_single_owner(struct scenario_context *s)
{
        world_isolate_node(s->w, 2, true);
        scenario_run_for_fraction_of(s, span_s(1));
        scenario_issue_command(s, COMMAND_STOP, 2, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        for (uint8_t i = 0; i < 2; i++)
                world_configure_node(s->w, i, VARIANT_INVERT_RUN_ON_ALL_NODES, true);
        scenario_issue_command(s, COMMAND_START, 2, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_s(3));
        expect_group2_running_on(s, false, false, true);
        world_power_off(s->w, 2); /* after a boot, the node would start the group from its saved state */
        scenario_run_for(s, span_s(3));
        expect_group2_running_on(s, false, false, false);
        world_power_on(s->w, 2);
        scenario_run_for(s, span_s(1));
        expect_group2_running_on(s, false, false, true);
        world_isolate_node(s->w, 2, false);
        /* The preferred node refuses to become the owner, because its configuration still says
         * `everywhere`. */
        scenario_run_for(s, span_s(4));
        expect_group2_running_on(s, true, false, false);
        world_configure_node(s->w, 2, VARIANT_INVERT_RUN_ON_ALL_NODES, true);
        scenario_expect_settled_within(s, span_s(1));
        /* The refusal was recorded as a failure on node 2. Wait until that record expires. */
        scenario_run_for(s, span_s(9));
        expect_group2_running_on(s, false, false, true);
}

/* Like test_everywhere_to_single_owner(), but the isolated node is also removed from the cluster without
 * learning of it. The group stays blocked until an operator confirms that the node is off. */
static void test_to_single_owner_with_node_removal(struct scenario_context *s)
{
        world_isolate_node(s->w, 2, true);
        scenario_run_for_fraction_of(s, span_s(1));
        scenario_issue_command(s, COMMAND_STOP, 2, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        for (uint8_t i = 0; i < 2; i++) {
                world_set_node_list(s->w, i, 3);
                world_configure_node(s->w, i, VARIANT_INVERT_RUN_ON_ALL_NODES, true);
        }
        scenario_run_for(s, span_s(1));
        scenario_issue_command(s, COMMAND_START, 2, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_s(3));
        scenario_expect(s, world_has_voters(s->w, 3), "the removed node is still a voter");
        expect_group2_running_on(s, false, false, true);
        world_power_off(s->w, 2);
        scenario_issue_command(s, COMMAND_CONFIRM_OFF, 2, 2, SPAN_ZERO);
        scenario_run_for(s, span_s(2));
        expect_group2_running_on(s, true, false, false);
}

/* Changes a group with a single owner into one that runs on all nodes (`everywhere`). The owner is cut off
 * and might still hold the group, so no node may start it until the owner is reachable again. */
static void test_single_owner_to_everywhere(struct scenario_context *s)
{
        world_isolate_node(s->w, 2, true);
        scenario_run_for_fraction_of(s, span_ms(300)); /* reload before the group has failed over */
        for (uint8_t i = 0; i < 2; i++)
                world_configure_node(s->w, i, VARIANT_INVERT_RUN_ON_ALL_NODES, true);
        scenario_run_for(s, span_s(3));
        expect_group2_running_on(s, false, false, false);
        world_isolate_node(s->w, 2, false);
        scenario_run_for(s, span_s(1));
        expect_group2_running_on(s, true, true, false);
        world_configure_node(s->w, 2, VARIANT_INVERT_RUN_ON_ALL_NODES, true);
        scenario_expect_settled_within(s, span_s(2));
        expect_group2_running_on(s, true, true, true);
}

/* Changes the group to `everywhere` on a node that is being prepared as the target of a switchover. */
static void test_to_everywhere_during_switchover(struct scenario_context *s)
{
        world_set_service_faults(s->w, 2, (struct service_faults){.stop_delay = span_s(1)});
        scenario_move_group(s, 2, 0);
        scenario_run_for_fraction_of(s, span_ms(500));
        scenario_run_for(s, span_ms(50));
        world_configure_node(s->w, 0, VARIANT_INVERT_RUN_ON_ALL_NODES, false);
        world_kill_core(s->w, 0, span_ms(20));
        scenario_run_for(s, span_ms(300));
        for (uint8_t i = 1; i < 3; i++) {
                world_configure_node(s->w, i, VARIANT_INVERT_RUN_ON_ALL_NODES, false);
                world_kill_core(s->w, i, span_ms(20));
        }
        world_set_service_faults(s->w, 2, (struct service_faults){0});
        scenario_run_for(s, span_s(4));
        scenario_expect_settled_within(s, span_s(2));
        expect_group2_running_on(s, true, true, true);
}

/* Starts the groups again while they are still stopping. The leader loses its quorum before it can record the
 * end of the stop. When the quorum returns, the leader is the new owner of group1, and also the old owner
 * that must release it. In addition, group1 must wait for group0 to start. These waits must not deadlock. */
static void test_no_deadlock_on_own_release(struct scenario_context *s)
{
        scenario_expect_holder(s, 1, 0);
        world_set_service_faults(
                s->w, 0, (struct service_faults){.stop_delay = span_s(2), .start_delay = span_ms(300)});
        scenario_issue_command(s, COMMAND_STOP, 0, NODE_NONE, SPAN_ZERO);
        scenario_issue_command(s, COMMAND_STOP, 1, NODE_NONE, SPAN_ZERO);
        scenario_run_for_fraction_of(s, span_ms(200));
        scenario_issue_command(s, COMMAND_START, 1, NODE_NONE, SPAN_ZERO);
        scenario_issue_command(s, COMMAND_START, 0, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_ms(200));
        world_power_off(s->w, 1);
        world_power_off(s->w, 2);
        scenario_run_for(s, span_s(6));
        world_power_on(s->w, 1);
        world_power_on(s->w, 2);
        world_set_service_faults(s->w, 0, (struct service_faults){.start_delay = span_ms(300)});
        scenario_run_for(s, span_s(3));
        scenario_expect_settled_within(s, span_s(5));
}

/* Runs for half a second, and adds the number of times that group0 changed its holder to *moves. *at tracks
 * the last holder. */
static void count_moves(struct scenario_context *s, uint8_t *at, int *moves)
{
        for (int i = 0; i < 10; i++) {
                scenario_run_for(s, span_ms(50));
                uint8_t holder = world_group_holder(s->w, 0);
                *moves += holder != NODE_NONE && holder != *at;
                *at = holder == NODE_NONE ? *at : holder;
        }
}

static void test_flapping_penalty(struct scenario_context *s)
{
        uint8_t home = world_group_holder(s->w, 0), at = home;
        int moves = 0;

        for (int i = 0; i < 10; i++) {
                world_set_penalty(s->w, home, 10);
                count_moves(s, &at, &moves);
                scenario_expect_holder(s, 0, scenario_other_node(s, home));
                world_set_penalty(s->w, home, 0);
                count_moves(s, &at, &moves);
        }
        scenario_run_for(s, span_s(2));
        count_moves(s, &at, &moves);
        scenario_expect(s, moves == 2, "group0 moved %d times, not twice", moves);
        scenario_expect_holder(s, 0, home);
}

/* The preferred node returns while another node is starting the group and is waiting for a cloud provider's
 * API. The failback must not interrupt that start. */
static void test_failback_awaits_cloud_start(struct scenario_context *s)
{
        world_set_service_faults(s->w, 1, (struct service_faults){.start_delay = span_s(20)});
        world_power_off(s->w, 0);
        scenario_run_for(s, span_s(3));
        world_power_on(s->w, 0);
        struct epoch before = world_group_epoch(s->w, 0, 0);
        scenario_run_for(s, span_s(15));
        scenario_expect(s, epoch_equal(world_group_epoch(s->w, 0, 0), before),
                        "the failback began during the start");
        scenario_run_for(s, span_s(10));
        scenario_expect_holder(s, 0, 0);
}

/* The provider's API is down, and group0 is stuck in its start on node 1 while node 0, which still gets the
 * traffic, has returned. All nodes but node 1 are degraded. */
static void strand_group_away_from_holder(struct scenario_context *s)
{
        for (uint8_t node = 1; node < 3; node++)
                world_set_service_faults(s->w, node, (struct service_faults){.start_delay = span_s(60)});
        world_set_degraded(s->w, 2, 0, true);
        world_power_off(s->w, 0);
        world_set_degraded(s->w, 0, 0, true);
        scenario_run_for(s, span_s(3));
        world_power_on(s->w, 0);
        scenario_run_for(s, span_s(3));
        world_report_provider_holder(s->w, 0, 0);
        scenario_run_for(s, span_s(5));
}

static void test_returns_to_provider_holder(struct scenario_context *s)
{
        strand_group_away_from_holder(s);
        world_set_service_faults(s->w, 1, (struct service_faults){0});
        world_set_degraded(s->w, 1, 0, true);
        scenario_run_for(s, span_s(5));
        scenario_expect_holder(s, 0, 0);

        /* An outdated report does not move a group that has started. */
        world_report_provider_holder(s->w, 0, 1);
        scenario_run_for(s, span_s(10));
        scenario_expect_holder(s, 0, 0);
}

static void test_move_to_provider_holder(struct scenario_context *s)
{
        strand_group_away_from_holder(s);
        struct epoch before = world_group_epoch(s->w, 0, 0);
        scenario_move_group(s, 0, 2);
        scenario_run_for(s, span_s(1));
        scenario_expect(s, epoch_equal(world_group_epoch(s->w, 0, 0), before),
                        "group0 moved to a degraded node");
        scenario_move_group(s, 0, 0);
        scenario_run_for(s, span_s(1));
        scenario_expect(s, !epoch_equal(world_group_epoch(s->w, 0, 0), before), "the move was refused");
}

static void test_moved_group_leaves_degraded_holder(struct scenario_context *s)
{
        scenario_move_group(s, 0, 1);
        world_report_provider_holder(s->w, 0, 1);
        scenario_run_for(s, span_s(5));
        scenario_expect_holder(s, 0, 1);
        world_reset_stats(s->w);
        world_set_service_faults(s->w, 0, (struct service_faults){.start_delay = span_s(3)});
        world_set_degraded(s->w, 1, 0, true);
        scenario_run_for(s, span_s(10));
        scenario_expect_holder(s, 0, 0);
        scenario_expect(s, world_start_count(s->w, 0) == 1, "group0 was started %u times",
                        world_start_count(s->w, 0));
}

const struct scenario scenarios_placement[] = {
        {"moved-group-leaves-degraded-holder",
         "an earlier move does not bring a group back to a degraded node that still has its cloud addresses",
         {.nodes = 3, .remote_start = true},
         test_moved_group_leaves_degraded_holder},
        {"move-to-provider-holder",
         "a group can be moved to a degraded node only if a cloud provider routes its addresses there",
         {.nodes = 3, .remote_start = true},
         test_move_to_provider_holder},
        {"returns-to-provider-holder",
         "among degraded nodes, a group prefers the one to which a cloud provider still routes its addresses",
         {.nodes = 3, .remote_start = true},
         test_returns_to_provider_holder},
        {"failback-waits-for-a-remote-start",
         "a failback does not interrupt a start that has sent requests to a cloud provider",
         {.nodes = 3, .remote_start = true},
         test_failback_awaits_cloud_start},
        {"dependent-on-same-node-does-not-deadlock",
         "a node that is both the old and the new owner of a dependent group does not deadlock",
         {.nodes = 3, .constraints = CONSTRAINT_SAME_NODE | CONSTRAINT_AFTER},
         test_no_deadlock_on_own_release},
        {"started-again-while-it-stops",
         "a group that is started during a slow stop runs again and can still be moved",
         {.nodes = 3},
         test_start_during_slow_stop},
        {"stop-with",
         "a group stops and starts with the group in its 'stop-with', but not the reverse",
         {.nodes = 3, .constraints = CONSTRAINT_SAME_NODE | CONSTRAINT_STOP},
         test_stop_with},
        {"colocated-move-waits-for-all",
         "colocated groups move only when all of them are ready to move",
         {.nodes = 3, .constraints = CONSTRAINT_SAME_NODE | CONSTRAINT_CAPACITY},
         test_colocated_move_awaits_slowest},
        {"colocated-move-needs-capacity-for-all",
         "colocated groups move only when the target has the capacity for all of them",
         {.nodes = 3, .groups = 3, .constraints = CONSTRAINT_SAME_NODE | CONSTRAINT_CAPACITY},
         test_colocated_move_awaits_capacity},
        {"room-is-made-for-failed-group",
         "two groups that are kept apart exchange their nodes if one has failed on its node",
         {.nodes = 2, .groups = 3, .constraints = CONSTRAINT_APART},
         test_room_is_made_for_failed_group},
        {"room-is-made-for-waiting-group",
         "two groups that are kept apart exchange their nodes if one node is not ready for its group",
         {.nodes = 2, .groups = 3, .replicated = 1, .constraints = CONSTRAINT_APART},
         test_room_is_made_for_waiting_group},
        {"room-is-made-for-retry",
         "a group that has failed on both nodes gets the occupied one if the idle one is not ready for it",
         {.nodes = 2, .groups = 3, .constraints = CONSTRAINT_APART, .failures_persist = true},
         test_room_is_made_for_retry},
        {"everywhere-runs-without-quorum",
         "an 'everywhere' group runs without a quorum, and obeys standby and stop commands",
         {.nodes = 3, .groups = 3, .everywhere = true},
         test_everywhere_runs_without_quorum},
        {"everywhere-leaves-a-list",
         "an 'everywhere' group stops on a node that is removed from the group's node list",
         {.nodes = 3, .groups = 3, .everywhere = true},
         test_everywhere_node_list_shrinks},
        {"everywhere-vanishes-from-a-file",
         "a reload that removes an 'everywhere' group is rejected while the group is running",
         {.nodes = 3, .groups = 3, .everywhere = true},
         test_everywhere_removed_from_config},
        {"everywhere-becomes-one",
         "a change from 'everywhere' to one owner waits for an isolated node to stop the group",
         {.nodes = 3, .groups = 3, .everywhere = true},
         test_everywhere_to_single_owner},
        {"everywhere-becomes-one-as-a-node-goes",
         "a change from 'everywhere' to one owner waits until a removed node is confirmed off",
         {.nodes = 3, .groups = 3, .everywhere = true},
         test_to_single_owner_with_node_removal},
        {"one-becomes-everywhere",
         "a group that is changed to 'everywhere' does not start while its owner is unreachable",
         {.nodes = 3, .groups = 3},
         test_single_owner_to_everywhere},
        {"everywhere-during-switchover-starts-on-all",
         "a group that is changed to 'everywhere' during a switchover starts on all nodes",
         {.nodes = 3, .groups = 3},
         test_to_everywhere_during_switchover},
        {"flapping-penalty-moves-once",
         "a flapping health check penalty moves a group once, and back when the check is stable",
         {.nodes = 2},
         test_flapping_penalty},
        {0},
};
