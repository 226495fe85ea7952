/* Scenarios for the maintenance of one group, resource or node, and for the setting `initial-state`.
 * Initially, group0 runs on alpha and group1 on beta. */
#include "scenarios/scenario.h"

#include <string.h>

enum { ALPHA, BETA, GAMMA };

/* Issues an operator's command. With half of the seeds, it is issued on a node that is not the leader. */
static void issue_command(struct scenario_context *s, struct cluster_command o)
{
        uint8_t by = world_leader(s->w);

        for (uint8_t i = 0; s->seed % 2 && i < 2; i++)
                if (i != world_leader(s->w) && world_is_powered(s->w, i))
                        by = i;
        o.id = world_random(s->w, 1 << 30) + 1;
        world_issue_command(s->w, by, o);
        scenario_run_for(s, span_ms(300));
}

static void set_group_maintenance(struct scenario_context *s, uint8_t group, bool on, span lasts)
{
        issue_command(s, (struct cluster_command){.type = on ? COMMAND_GROUP_MAINTENANCE_ON
                                                             : COMMAND_GROUP_MAINTENANCE_OFF,
                                                  .group = world_group_id(group),
                                                  .node = NODE_NONE,
                                                  .duration = lasts});
}

static void set_node_maintenance(struct scenario_context *s, uint8_t node, bool on, span lasts)
{
        issue_command(s, (struct cluster_command){.type = on ? COMMAND_NODE_MAINTENANCE_ON
                                                             : COMMAND_NODE_MAINTENANCE_OFF,
                                                  .node = node,
                                                  .duration = lasts});
}

/* Tests a partition in which both sides have a leader, and the maintenance expires on both. */
static void test_expiry_during_partition(struct scenario_context *s)
{
        set_group_maintenance(s, 0, true, span_s(5));
        world_cut_links_between(s->w, ALPHA, BETA, true);
        scenario_run_for(s, span_s(20));
        world_cut_links_between(s->w, ALPHA, BETA, false);
        for (uint8_t i = 0; i < 2; i++)
                if (!world_is_powered(s->w, i))
                        world_power_on(s->w, i);
        scenario_expect_settled_within(s, span_s(20));
        scenario_expect(s, world_split_brain_time(s->w, 0).us == 0, "group0 ran on two nodes");
}

static void expect_reason_code(struct scenario_context *s, uint8_t group, enum reason_code code)
{
        struct state_reason r;

        cluster_group_status(world_node_cluster(s->w, world_leader(s->w)), group, (instant){INT64_MAX / 2},
                             &r);
        scenario_expect(s, r.code == code, "group%u has the code '%s', not '%s'", group,
                        reason_code_name(r.code), reason_code_name(code));
}

static void test_group_is_not_moved(struct scenario_context *s)
{
        set_group_maintenance(s, 0, true, SPAN_ZERO);
        scenario_move_group(s, 0, GAMMA);
        scenario_issue_command(s, COMMAND_STANDBY, 0, ALPHA, span_s(2));
        world_fail_group(s->w, ALPHA, 0);
        world_fail_group(s->w, BETA, 1);
        scenario_run_for(s, span_s(4));
        scenario_expect_holder(s, 0, ALPHA);
        scenario_expect_holder(s, 1, GAMMA);
        set_group_maintenance(s, 0, false, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        scenario_expect_holder(s, 0, BETA);
}

static void test_group_does_not_fail_over(struct scenario_context *s)
{
        set_group_maintenance(s, 0, true, span_s(10));
        world_power_off(s->w, ALPHA);
        scenario_run_for(s, span_s(8));
        scenario_expect_holder(s, 0, NODE_NONE);
        expect_reason_code(s, 0, CODE_RECOVERY_SUSPENDED);
        scenario_expect(s, !strstr(world_drain_log(s->w), " fence alpha"), "alpha was fenced");
        scenario_run_for(s, span_s(8));
        scenario_expect_holder(s, 0, BETA);
        scenario_expect_logged(s, world_drain_log(s->w), "the maintenance period has expired");
}

static void test_group_stops_without_lease(struct scenario_context *s)
{
        set_group_maintenance(s, 0, true, SPAN_ZERO);
        world_isolate_node(s->w, ALPHA, true);
        scenario_run_for(s, span_s(3));
        world_isolate_node(s->w, ALPHA, false);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 0, NODE_NONE);
        expect_reason_code(s, 0, CODE_RECOVERY_SUSPENDED);
        set_group_maintenance(s, 0, false, SPAN_ZERO);
        scenario_expect_settled_within(s, span_s(2));
}

static void test_havend_stops(struct scenario_context *s)
{
        scenario_move_group(s, 1, ALPHA);
        scenario_run_for(s, span_s(1));
        set_group_maintenance(s, 0, true, SPAN_ZERO);
        world_shut_down_node(s->w, ALPHA);
        scenario_run_for(s, span_s(3));
        scenario_expect(s, !world_is_powered(s->w, ALPHA), "havend has not stopped");
        scenario_expect_holder(s, 0, NODE_NONE);
        scenario_expect_holder(s, 1, BETA);
}

static void test_colocated_group_stays(struct scenario_context *s)
{
        set_group_maintenance(s, 1, true, SPAN_ZERO);
        world_set_degraded(s->w, ALPHA, 0, true);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 0, ALPHA);
        scenario_expect_holder(s, 1, ALPHA);
        set_group_maintenance(s, 1, false, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        scenario_expect_holder(s, 0, BETA);
        scenario_expect_holder(s, 1, BETA);
}

static void test_dependent_restarts_later(struct scenario_context *s)
{
        set_group_maintenance(s, 1, true, SPAN_ZERO);
        scenario_move_group(s, 0, GAMMA);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 0, GAMMA);
        scenario_expect_max_outage(s, 1, SPAN_ZERO);
        set_group_maintenance(s, 1, false, SPAN_ZERO);
        scenario_run_for(s, span_s(2));
        scenario_expect(s, world_start_count(s->w, 1) == 1, "group1 was started %u times",
                        world_start_count(s->w, 1));
}

/* Checks that a group in maintenance is not displaced. group2 runs on gamma, and must not share a node with
 * group0. */
static void test_group_is_not_displaced(struct scenario_context *s)
{
        set_group_maintenance(s, 2, true, SPAN_ZERO);
        scenario_issue_command(s, COMMAND_STANDBY, 0, ALPHA, SPAN_ZERO);
        scenario_issue_command(s, COMMAND_STANDBY, 0, BETA, SPAN_ZERO);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 2, GAMMA);
        scenario_expect_holder(s, 0, NODE_NONE);
        expect_reason_code(s, 0, CODE_NO_CAPACITY);
}

static void test_node_maintenance_blocks_moves(struct scenario_context *s)
{
        set_node_maintenance(s, BETA, true, span_s(10));
        world_fail_group(s->w, BETA, 1);
        world_fail_group(s->w, ALPHA, 0);
        scenario_issue_command(s, COMMAND_STOP, 2, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 0, GAMMA);
        scenario_expect_holder(s, 1, BETA);
        scenario_expect(s, world_node_runs_group(s->w, BETA, 2) && !world_node_runs_group(s->w, ALPHA, 2),
                        "group2 should have stopped on every node except beta");
        scenario_run_for(s, span_s(9));
        scenario_expect_holder(s, 1, GAMMA);
        scenario_expect(s, !world_node_runs_group(s->w, BETA, 2),
                        "group2 was not stopped after the maintenance");
}

static void test_node_is_not_fenced(struct scenario_context *s)
{
        scenario_move_group(s, 0, BETA);
        scenario_run_for(s, span_s(1));
        set_node_maintenance(s, ALPHA, true, SPAN_ZERO);
        world_cut_links_between(s->w, ALPHA, BETA, true);
        scenario_run_for(s, span_s(15));
        scenario_expect(s, world_is_powered(s->w, ALPHA) && world_is_powered(s->w, BETA),
                        "a node was fenced");
        world_cut_links_between(s->w, ALPHA, BETA, false);
        scenario_expect_settled_within(s, span_s(5));
        scenario_expect_holder(s, 0, BETA);
}

static void test_resource_maintenance_no_failback(struct scenario_context *s)
{
        world_power_off(s->w, ALPHA);
        scenario_run_for(s, span_s(2));
        world_power_on(s->w, ALPHA);
        world_set_degraded(s->w, ALPHA, 0, true);
        scenario_run_for(s, span_s(2));
        issue_command(s, (struct cluster_command){.type = COMMAND_GROUP_MAINTENANCE_ON,
                                                  .group = world_group_id(0),
                                                  .node = NODE_NONE,
                                                  .resource = 7});
        world_set_degraded(s->w, ALPHA, 0, false);
        scenario_run_for(s, span_s(5));
        scenario_expect_holder(s, 0, BETA);
        world_power_off(s->w, BETA);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 0, ALPHA);
}

static void reboot_all_nodes(struct scenario_context *s)
{
        for (uint8_t i = 0; i < 3; i++)
                world_power_off(s->w, i);
        for (uint8_t i = 0; i < 3; i++)
                world_power_on(s->w, i);
        scenario_run_for(s, span_s(5));
}

static void expect_never_started(struct scenario_context *s, enum reason_code code)
{
        reboot_all_nodes(s);
        scenario_expect(s, world_start_count(s->w, 2) == 0 && world_group_holder(s->w, 2) == NODE_NONE,
                        "group2 was started");
        expect_reason_code(s, 2, code);
}

static void test_initial_state_stopped(struct scenario_context *s)
{
        expect_never_started(s, CODE_STOPPED_BY_OPERATOR);
        scenario_issue_command(s, COMMAND_START, 2, NODE_NONE, SPAN_ZERO);
        scenario_expect_settled_within(s, span_s(2));
        reboot_all_nodes(s);
        scenario_expect_settled_within(s, SPAN_ZERO);
}

static void test_initial_state_maintenance(struct scenario_context *s)
{
        expect_never_started(s, CODE_IN_MAINTENANCE);
        set_group_maintenance(s, 2, false, SPAN_ZERO);
        scenario_expect_settled_within(s, span_s(2));
        reboot_all_nodes(s);
        scenario_expect_settled_within(s, SPAN_ZERO);
}

/* Adds group2 to the configuration while only one node is running. That node is elected with a weak arbiter's
 * vote, and adds the group to the replicated state before placing it, because the other node might be running
 * it. The group must still get its configured initial state. */
static void check_group_added_on_lone_node(struct scenario_context *s, enum reason_code code)
{
        for (uint8_t i = 0; i < 2; i++) {
                world_power_off(s->w, i);
                world_configure_node(s->w, i, 0, false);
        }
        world_power_on(s->w, ALPHA);
        scenario_run_for(s, span_s(8));
        world_power_on(s->w, BETA);
        scenario_run_for(s, span_s(8));
        scenario_expect(s, world_start_count(s->w, 2) == 0, "group2 was started");
        expect_reason_code(s, 2, code);
}

static void test_group_added_stopped(struct scenario_context *s)
{
        check_group_added_on_lone_node(s, CODE_STOPPED_BY_OPERATOR);
}

static void test_group_added_in_maintenance(struct scenario_context *s)
{
        check_group_added_on_lone_node(s, CODE_IN_MAINTENANCE);
}

/* Tests rule 13. The first start of a group with `initial-state = maintenance` must wait until the node has
 * saved the end of the maintenance. Otherwise a restarted havend would read that it has never managed the
 * group, and would leave it running. */
static void test_first_start_waits_for_save(struct scenario_context *s)
{
        world_set_disk_fault(s->w, GAMMA, SPAN_ZERO, true);
        set_group_maintenance(s, 2, false, SPAN_ZERO);
        scenario_run_for(s, span_s(3));
        scenario_expect(s, !world_node_runs_group(s->w, GAMMA, 2),
                        "gamma started group2 before it had saved its state");
        world_set_disk_fault(s->w, GAMMA, SPAN_ZERO, false);
        scenario_expect_settled_within(s, span_s(10));
}

static void test_initial_state_standby(struct scenario_context *s)
{
        scenario_expect_holder(s, 0, BETA);
        reboot_all_nodes(s);
        scenario_expect_holder(s, 0, BETA);
        scenario_issue_command(s, COMMAND_ONLINE, 0, ALPHA, SPAN_ZERO);
        scenario_run_for(s, span_s(5));
        scenario_expect_holder(s, 0, ALPHA);
        reboot_all_nodes(s);
        scenario_expect_holder(s, 0, ALPHA);
}

static void test_node_joins_in_standby(struct scenario_context *s)
{
        world_add_node(s->w, 2, 7);
        world_set_node_list(s->w, 0, 7);
        world_set_node_list(s->w, 1, 7);
        scenario_run_for(s, span_s(10));
        scenario_expect(s, world_has_voters(s->w, 7), "the new node does not vote");
        scenario_expect(s, world_move_count(s->w, 2) == 0, "group2 moved to the node in standby");
        scenario_issue_command(s, COMMAND_ONLINE, 0, 2, SPAN_ZERO);
        scenario_run_for(s, span_s(5));
        scenario_expect_holder(s, 2, 2);
}

const struct scenario scenarios_maintenance[] = {
        {"maintenance-group",
         "a group in maintenance is not moved, while other groups still fail over",
         {.nodes = 3},
         test_group_is_not_moved},
        {"maintenance-group-node-fails",
         "group maintenance defers fencing and failover after a node failure until it expires",
         {.nodes = 3, .exclusive_data = true, .fence = true},
         test_group_does_not_fail_over},
        {"maintenance-group-lease",
         "a group in maintenance stops when its lease expires, and is not restarted",
         {.nodes = 3},
         test_group_stops_without_lease},
        {"maintenance-group-partition",
         "group maintenance that expires during a partition does not cause split brain",
         {.nodes = 2, .exclusive_data = true, .fence = true},
         test_expiry_during_partition},
        {"maintenance-group-havend-stops",
         "when havend shuts down, a group in maintenance stops and the other groups move",
         {.nodes = 3},
         test_havend_stops},
        {"maintenance-group-with",
         "a group that is colocated with a group in maintenance is not moved",
         {.nodes = 3, .constraints = CONSTRAINT_SAME_NODE},
         test_colocated_group_stays},
        {"maintenance-group-restart-with",
         "the restart of a dependent group is deferred until its maintenance ends",
         {.nodes = 3, .constraints = CONSTRAINT_AFTER | CONSTRAINT_RESTART},
         test_dependent_restarts_later},
        {"maintenance-group-apart",
         "a group in maintenance is not displaced by a group that must run on a different node",
         {.nodes = 3, .groups = 3, .constraints = CONSTRAINT_APART},
         test_group_is_not_displaced},
        {"maintenance-node",
         "a node in maintenance keeps its groups and is assigned no others",
         {.nodes = 3, .groups = 3, .everywhere = true, .failures_persist = true},
         test_node_maintenance_blocks_moves},
        {"maintenance-node-fencing",
         "a node in maintenance is not fenced, and does not fence the active node",
         {.nodes = 2, .exclusive_data = true, .fence = true},
         test_node_is_not_fenced},
        {"maintenance-resource",
         "maintenance of a resource prevents failback of its group, but allows failover",
         {.nodes = 3},
         test_resource_maintenance_no_failback},
        {"initial-state-stopped",
         "'initial-state = stopped' applies until an operator first starts the group",
         {.nodes = 3, .groups = 3, .policy.initial_state = INITIAL_STOPPED},
         test_initial_state_stopped},
        {"initial-state-maintenance",
         "'initial-state = maintenance' applies until an operator first ends the maintenance",
         {.nodes = 3, .groups = 3, .policy.initial_state = INITIAL_MAINTENANCE},
         test_initial_state_maintenance},
        {"initial-state-stopped-single-node",
         "'initial-state = stopped' applies to a group added while only one node is running",
         {.nodes = 2,
          .groups = 3,
          .exclusive_data = true,
          .policy.initial_state = INITIAL_STOPPED,
          .initial_variant = 4},
         test_group_added_stopped},
        {"initial-state-maintenance-single-node",
         "'initial-state = maintenance' applies to a group added while only one node is running",
         {.nodes = 2,
          .groups = 3,
          .exclusive_data = true,
          .policy.initial_state = INITIAL_MAINTENANCE,
          .initial_variant = 4},
         test_group_added_in_maintenance},
        {"initial-state-maintenance-disk",
         "a group's first start waits until the node has saved the end of the initial maintenance",
         {.nodes = 3, .groups = 3, .policy.initial_state = INITIAL_MAINTENANCE},
         test_first_start_waits_for_save},
        {"initial-state-maintenance-everywhere",
         "'initial-state = maintenance' applies to a group that runs on all nodes",
         {.nodes = 3, .groups = 3, .everywhere = true, .policy.initial_state = INITIAL_MAINTENANCE},
         test_initial_state_maintenance},
        {"initial-state-standby",
         "'initial-state = standby' applies until an operator first puts the node online",
         {.nodes = 3, .initial_standby = 1 << ALPHA},
         test_initial_state_standby},
        {"initial-state-standby-added",
         "'initial-state = standby' applies to a node that joins a running cluster",
         {.nodes = 3, .groups = 3, .founders = 3, .initial_standby = 1 << 2},
         test_node_joins_in_standby},
        {0}};
