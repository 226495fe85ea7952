/* Scenarios in which a prerequisite of a group becomes available after the servers have booted: a network
 * switch, an interface, or an address from DHCP (rule 34). This is not a failure, and needs no operator
 * action. */
#include "scenarios/scenario.h"

#include <string.h>

static void set_all_not_ready(struct scenario_context *s, uint8_t nodes, bool unable)
{
        for (uint8_t i = 0; i < nodes; i++)
                for (uint8_t g = 0; g < 2; g++)
                        world_set_prerequisite_missing(s->w, i, g, unable);
}

/* Simulates a power failure after which all nodes boot before the network switch does. */
static void boot_without_carrier(struct scenario_context *s, uint8_t nodes)
{
        for (uint8_t i = 0; i < nodes; i++)
                world_power_off(s->w, i);
        set_all_not_ready(s, nodes, true);
        scenario_run_for(s, span_s(1));
        (void)world_drain_log(s->w);
        for (uint8_t i = 0; i < nodes; i++) {
                world_power_on(s->w, i);
                scenario_run_for(s, span_ms(world_random(s->w, 300)));
        }
        world_reset_stats(s->w);
}

static void expect_no_failure(struct scenario_context *s, uint8_t nodes)
{
        const char *description = world_drain_log(s->w);

        scenario_expect(s, strstr(description, "group-failed") == nullptr,
                        "a missing prerequisite was logged as a group failure");
        for (uint8_t g = 0; g < 2; g++)
                for (uint8_t i = 0; i < nodes; i++)
                        if (world_is_powered(s->w, i))
                                scenario_expect(s,
                                                document_find_group_const(
                                                        cluster_document(world_node_cluster(s->w, i)),
                                                        world_group_id(g))
                                                                ->failed == 0,
                                                "group%u has a failure record", g);
}

static void restore_carriers(struct scenario_context *s, uint8_t nodes)
{
        uint8_t first = (uint8_t)world_random(s->w, nodes);

        for (uint8_t i = 0; i < nodes; i++) {
                for (uint8_t g = 0; g < 2; g++)
                        world_set_prerequisite_missing(s->w, (uint8_t)((first + i) % nodes), g, false);
                scenario_run_for(s, span_ms(world_random(s->w, 300 / nodes)));
        }
}

static void check_switch_boots_last(struct scenario_context *s, uint8_t nodes)
{
        boot_without_carrier(s, nodes);
        scenario_run_for(s, span_s(3));
        scenario_run_for_fraction_of(s, span_s(60));
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect_holder(s, g, NODE_NONE);
        char text[256];
        uint8_t leader = world_leader(s->w);
        scenario_expect(s,
                        cluster_group_state(world_node_cluster(s->w, leader), 0, (instant){INT64_MAX / 2},
                                            text, sizeof(text)) == GROUP_STOPPED &&
                                strstr(text, "waiting for a network carrier") &&
                                strstr(text, "on this node: no carrier"),
                        "group0 is not reported as waiting for a carrier; its status is: %s", text);
        restore_carriers(s, nodes);
        scenario_expect_settled_within(s, span_s(1));
        scenario_run_for(s, span_s(5));
        for (uint8_t g = 0; g < 2; g++) {
                scenario_expect_holder(s, g, g % nodes);
                scenario_expect(s, world_move_count(s->w, g) == 0,
                                "group%u did not start directly on its preferred node", g);
        }
        expect_no_failure(s, nodes);
}

static void test_late_switch_two_nodes(struct scenario_context *s)
{
        check_switch_boots_last(s, 2);
}

static void test_late_switch_three_nodes(struct scenario_context *s)
{
        check_switch_boots_last(s, 3);
}

static void test_single_node_with_dhcp(struct scenario_context *s)
{
        check_switch_boots_last(s, 1);
}

/* Restores the network during the first election, or before the second node is up. */
static void test_carrier_returns_during_startup(struct scenario_context *s)
{
        boot_without_carrier(s, 2);
        scenario_run_for_fraction_of(s, span_s(3));
        restore_carriers(s, 2);
        scenario_run_for(s, span_s(4));
        scenario_expect_settled_within(s, SPAN_ZERO);
        expect_no_failure(s, 2);
}

static void test_one_interface_is_late(struct scenario_context *s)
{
        boot_without_carrier(s, 3);
        for (uint8_t i = 1; i < 3; i++)
                for (uint8_t g = 0; g < 2; g++)
                        world_set_prerequisite_missing(s->w, i, g, false);
        scenario_expect_settled_within(s, span_s(3));
        scenario_expect_other_holder(s, 0, 0);
        scenario_run_for_fraction_of(s, span_s(20));
        for (uint8_t g = 0; g < 2; g++)
                world_set_prerequisite_missing(s->w, 0, g, false);
        scenario_run_for(s, span_s(6));
        scenario_expect_holder(s, 0, 0); /* by failback */
        scenario_expect(s, world_move_count(s->w, 0) == 2, "group0 moved %u times",
                        world_move_count(s->w, 0));
        scenario_expect(s, world_move_count(s->w, 1) == 0, "group1 moved %u times",
                        world_move_count(s->w, 1));
        expect_no_failure(s, 3);
}

static void test_owner_and_switch_lose_power(struct scenario_context *s)
{
        for (uint8_t i = 1; i < 3; i++)
                for (uint8_t g = 0; g < 2; g++)
                        world_set_prerequisite_missing(s->w, i, g, true);
        world_power_off(s->w, 0);
        scenario_run_for(s, span_s(2));
        scenario_run_for_fraction_of(s, span_s(20));
        scenario_expect_holder(s, 0, NODE_NONE);
        restore_carriers(s, 3);
        scenario_expect_settled_within(s, span_s(1));
        expect_no_failure(s, 3);
}

/* Restarts the network switch. The groups must stay where they are, because no node is better and all nodes
 * recover together. */
static void test_network_switch_restarts(struct scenario_context *s)
{
        for (uint8_t g = 0; g < 2; g++)
                for (uint8_t i = 0; i < 3; i++)
                        if (i != world_group_holder(s->w, g))
                                world_set_prerequisite_missing(s->w, i, g, true);
        scenario_run_for(s, span_ms(5));
        set_all_not_ready(s, 3, true);
        world_reset_stats(s->w);
        scenario_run_for_fraction_of(s, span_s(20));
        restore_carriers(s, 3);
        scenario_run_for(s, span_s(5));
        for (uint8_t g = 0; g < 2; g++) {
                scenario_expect_holder(s, g, g);
                scenario_expect(s, world_move_count(s->w, g) == 0, "group%u moved %u times", g,
                                world_move_count(s->w, g));
        }
        expect_no_failure(s, 3);
}

/* Tests one node with a failed health check and another without a carrier. The group must run on the degraded
 * node. */
static void test_prefers_degraded_to_no_carrier(struct scenario_context *s)
{
        uint8_t other = (uint8_t)(s->seed % 2);

        world_set_degraded(s->w, other, 0, true);
        world_set_prerequisite_missing(s->w, !other, 0, true);
        scenario_run_for(s, span_s(1));
        scenario_expect_holder(s, 0, other);
}

/* Tests a switchover whose target has a backlog of mirrored files. The owner serves throughout. The move ends
 * (rule V13), and succeeds if it is repeated once the target has the files. */
static void test_target_has_mirror_backlog(struct scenario_context *s)
{
        uint8_t owner = world_group_holder(s->w, 0), target = scenario_other_node(s, owner);

        world_set_mirror_backlog(s->w, target, 0, true);
        world_reset_stats(s->w);
        scenario_move_group(s, 0, target);
        scenario_run_for(s, span_s(2));
        world_set_prerequisite_missing(s->w, target, 0, true);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 0, owner);
        scenario_expect_max_outage(s, 0, SPAN_ZERO);
        world_set_mirror_backlog(s->w, target, 0, false);
        world_set_prerequisite_missing(s->w, target, 0, false);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 0, owner);
        scenario_move_group(s, 0, target);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 0, target);
}

/* --- Nodes that lack only some of a group's interfaces (rule V4) --- */

/* Expects that the group settles on the node, which is NODE_NONE if it must run nowhere. */
static void expect_served_by(struct scenario_context *s, uint8_t node)
{
        scenario_run_for(s, span_s(3));
        world_reset_stats(s->w);
        scenario_run_for(s, span_s(3));
        scenario_expect(s, world_group_holder(s->w, 0) == node && world_start_count(s->w, 0) == 0,
                        "group0 is on node %u instead of %u, after %u more starts",
                        world_group_holder(s->w, 0), node, world_start_count(s->w, 0));
        scenario_expect(s, node == NODE_NONE || world_time_without_service(s->w, 0).us == 0,
                        "group0 is not served");
}

static void lose_last_complete_node(struct scenario_context *s)
{
        world_set_addresses_missing(s->w, 1, 0, 2, false);
        world_set_addresses_missing(s->w, 2, 0, 1, false);
        expect_served_by(s, 0);
        world_power_off(s->w, 0);
}

static void test_best_partial_node_serves(struct scenario_context *s)
{
        lose_last_complete_node(s);
        expect_served_by(s, 2);
        world_set_addresses_missing(s->w, 1, 0, 1, false);
        expect_served_by(s, 2);
        world_set_prerequisite_missing(s->w, 2, 0, true);
        expect_served_by(s, 1);
        world_set_addresses_missing(s->w, 2, 0, 0, false);
        expect_served_by(s, 2);
        expect_no_failure(s, 3);
}

static void test_obstacles_rank_partial_nodes(struct scenario_context *s)
{
        world_set_obstacle(s->w, 2, 0, OBSTACLE_NO_ROUTE, true);
        world_set_obstacle(s->w, 1, 0, OBSTACLE_UPGRADED, true);
        lose_last_complete_node(s);
        expect_served_by(s, 1);
}

static void test_worst_obstacle_decides(struct scenario_context *s)
{
        world_set_obstacle(s->w, 1, 0, OBSTACLE_NODE_CHECK, true);
        expect_served_by(s, 0);
        world_set_obstacle(s->w, 0, 0, OBSTACLE_TOLERATED_CHECK, true);
        expect_served_by(s, 0);
        world_set_obstacle(s->w, 0, 0, OBSTACLE_CUT_OFF, true);
        expect_served_by(s, 1);
}

static void test_partial_replica_is_promoted(struct scenario_context *s)
{
        lose_last_complete_node(s);
        expect_served_by(s, 2);
        world_power_on(s->w, 0);
        scenario_run_for(s, span_s(10));
        expect_served_by(s, 0);
}

static void test_returning_switch_moves_nothing(struct scenario_context *s)
{
        uint8_t first = (uint8_t)(s->seed % 3);

        for (uint8_t i = 3; i-- > 0;) {
                world_set_addresses_missing(s->w, i, 0, 1, false);
                scenario_run_for(s, span_ms(100));
        }
        world_reset_stats(s->w);
        scenario_run_for(s, span_s(3));
        for (uint8_t i = 0; i < 3; i++) {
                world_set_addresses_missing(s->w, (first + i) % 3, 0, 0, false);
                scenario_run_for(s, span_ms(100));
        }
        scenario_run_for(s, span_s(3));
        scenario_expect(s, world_start_count(s->w, 0) == 0, "group0 was moved or restarted");
}

static void test_cut_off_partial_node_waits(struct scenario_context *s)
{
        world_set_addresses_missing(s->w, 1, 0, 1, true);
        world_power_off(s->w, 0);
        expect_served_by(s, NODE_NONE);
        world_set_addresses_missing(s->w, 1, 0, 1, false);
        expect_served_by(s, 1);
}

const struct scenario scenarios_prerequisites[] = {
        {"late-carrier-fails-nothing-pair",
         "groups wait without failing when two nodes boot before the network switch",
         {.nodes = 2},
         test_late_switch_two_nodes},
        {"late-carrier-fails-nothing",
         "groups wait without failing when three nodes boot before the network switch",
         {.nodes = 3},
         test_late_switch_three_nodes},
        {"late-network-fails-nothing-single-node",
         "groups on a single node wait without failing until the network is available",
         {.nodes = 1},
         test_single_node_with_dhcp},
        {"carrier-during-startup-fails-nothing",
         "groups start without failing when the network carrier appears during cluster startup",
         {.nodes = 2},
         test_carrier_returns_during_startup},
        {"interface-comes-late-on-one",
         "a group runs on another node until the interface of its preferred node is available",
         {.nodes = 3},
         test_one_interface_is_late},
        {"failover-waits-only-for-switch",
         "after the owner and the network switch lose power, failover waits only for the switch",
         {.nodes = 3},
         test_owner_and_switch_lose_power},
        {"switch-restart-moves-nothing",
         "a restart of the network switch does not move any group",
         {.nodes = 3},
         test_network_switch_restarts},
        {"degraded-node-outranks-unready-node",
         "a group prefers a degraded node to a node without a network carrier",
         {.nodes = 2},
         test_prefers_degraded_to_no_carrier},
        {"switchover-target-has-a-backlog",
         "the owner keeps a group until the switchover target has received all mirrored files",
         {.nodes = 2},
         test_target_has_mirror_backlog},
        {"partial-best-node",
         "if no node has all interfaces, the one that lacks the fewest serves the group",
         {.nodes = 3},
         test_best_partial_node_serves},
        {"partial-obstacles",
         "among nodes that lack interfaces, one without a default route ranks last",
         {.nodes = 3},
         test_obstacles_rank_partial_nodes},
        {"worst-obstacle",
         "a node that is cut off from its clients yields to a degraded one",
         {.nodes = 2},
         test_worst_obstacle_decides},
        {"partial-database",
         "a replica that lacks an interface is promoted, until a complete node returns",
         {.nodes = 3, .replicated = 1},
         test_partial_replica_is_promoted},
        {"partial-shared-switch",
         "a group stays on its node when one network returns on all nodes",
         {.nodes = 3},
         test_returning_switch_moves_nothing},
        {"partial-cut-off",
         "with a weak arbiter, a node without heartbeat links does not serve a part of a group",
         {.nodes = 2},
         test_cut_off_partial_node_waits},
        {0},
};
