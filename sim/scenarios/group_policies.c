/* Scenarios for the settings `restart-with`, `instances`, `on-failure` and `on-stop-failure`. Initially,
 * group0 runs on alpha and group1 on beta. */
#include "scenarios/scenario.h"

#include "world/arbiter_model.h"

#include <string.h>

enum { ALPHA, BETA, GAMMA };

/* --- group1 restarts with group0 --- */

static void expect_restarted_once(struct scenario_context *s)
{
        scenario_expect_settled_within(s, span_s(5));
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 1, BETA);
        scenario_expect(s, world_start_count(s->w, 1) == 1, "group1 was started %u times",
                        world_start_count(s->w, 1));
        scenario_expect(s, world_satisfies_constraints(s->w), "group1 was last started before group0");
}

static void test_dependency_moves(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(100));
        scenario_move_group(s, 0, GAMMA);
        for (int i = 0; i < 5000 && world_node_runs_group(s->w, ALPHA, 0); i++)
                scenario_run_for(s, span_us(200));
        scenario_expect(s, !world_node_runs_group(s->w, BETA, 1), "group0 stopped before group1");
        scenario_run_for(s, span_s(1));
        scenario_expect_holder(s, 0, GAMMA);
        expect_restarted_once(s);
}

static void test_dependency_fails_over(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(100));
        world_power_off(s->w, ALPHA);
        scenario_run_for(s, span_s(3));
        expect_restarted_once(s);
}

/* Tests a restart of group0 that is over before beta receives another heartbeat from alpha. */
static void test_restart_between_heartbeats(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(100));
        scenario_cut_one_way(s, ALPHA, BETA, true);
        world_restart_in_place(s->w, ALPHA, 0, span_ms(20));
        scenario_cut_one_way(s, ALPHA, BETA, false);
        scenario_run_for(s, span_s(1));
        expect_restarted_once(s);
}

static void test_dependency_keeps_running(struct scenario_context *s)
{
        for (uint8_t node = 0; node < 3; node++) {
                scenario_run_for_fraction_of(s, span_ms(100));
                world_kill_core(s->w, node, span_ms(20));
                scenario_run_for(s, span_s(2));
        }
        world_set_mirror_backlog(s->w, GAMMA, 0, true);
        scenario_move_group(s, 0, GAMMA);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 0, ALPHA);
        scenario_expect(s, world_start_count(s->w, 1) == 0,
                        "group1 was restarted although group0 kept running");
}

static void test_dependency_split_brain(struct scenario_context *s)
{
        scenario_move_group(s, 1, ALPHA);
        scenario_run_for(s, span_s(1));
        world_isolate_node(s->w, BETA, true);
        scenario_run_for(s, span_s(3));
        scenario_expect(s, world_node_runs_group(s->w, ALPHA, 0) && world_node_runs_group(s->w, BETA, 0),
                        "the partition did not cause the expected split brain");
        world_isolate_node(s->w, BETA, false);
        scenario_expect_settled_within(s, span_s(5));
}

/* --- group2 runs on two of three nodes --- */

static void expect_instances(struct scenario_context *s, unsigned nodes)
{
        scenario_run_for(s, span_s(3));
        for (uint8_t node = 0; node < 3; node++)
                scenario_expect(s, world_node_runs_group(s->w, node, 2) == (bool)(nodes >> node & 1),
                                "group2 is %s on node %u", nodes >> node & 1 ? "missing" : "running", node);
}

static void test_instances_are_replaced(struct scenario_context *s)
{
        expect_instances(s, 1U << GAMMA | 1U << ALPHA);
        world_power_off(s->w, GAMMA);
        expect_instances(s, 1U << ALPHA | 1U << BETA);
        world_power_on(s->w, GAMMA);
        expect_instances(s, 1U << ALPHA | 1U << BETA);
        scenario_issue_command(s, COMMAND_STANDBY, 0, BETA, SPAN_ZERO);
        expect_instances(s, 1U << ALPHA | 1U << GAMMA);
        scenario_issue_command(s, COMMAND_ONLINE, 0, BETA, SPAN_ZERO);
        world_fail_group(s->w, ALPHA, 2);
        expect_instances(s, 1U << BETA | 1U << GAMMA);
        scenario_expect(s, world_start_count(s->w, 2) == 3, "%u instances were started",
                        world_start_count(s->w, 2));
}

static void test_instances_after_partition(struct scenario_context *s)
{
        world_isolate_node(s->w, ALPHA, true);
        expect_instances(s, 7);
        world_isolate_node(s->w, ALPHA, false);
        expect_instances(s, 1U << GAMMA | 1U << ALPHA);
}

/* --- group0 fails --- */

static void fail_group_on_node(struct scenario_context *s, uint8_t node)
{
        scenario_move_group(s, 0, node);
        scenario_run_for(s, span_s(1));
        world_reset_stats(s->w);
        (void)world_drain_log(s->w);
        scenario_run_for_fraction_of(s, span_ms(100));
        world_fail_group(s->w, node, 0);
        scenario_run_for(s, span_s(3));
}

static void test_on_failure_stop(struct scenario_context *s)
{
        fail_group_on_node(s, ALPHA);
        scenario_expect_holder(s, 0, NODE_NONE);
        scenario_issue_command(s, COMMAND_CLEAR, 0, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        scenario_expect_holder(s, 0, ALPHA);
}

static void test_on_failure_block(struct scenario_context *s)
{
        world_power_off(s->w, ALPHA);
        scenario_run_for(s, span_s(2));
        world_fail_group(s->w, BETA, 0);
        world_reset_stats(s->w);
        world_power_on(s->w, ALPHA);
        scenario_run_for(s, span_s(10));
        scenario_expect_holder(s, 0, BETA); /* no failback */
        scenario_expect(s, world_start_count(s->w, 0) == 0, "the blocked group was started");
        scenario_issue_command(s, COMMAND_CLEAR, 0, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 0, ALPHA);
        fail_group_on_node(s, ALPHA);
        scenario_issue_command(s, COMMAND_CLEAR, 0, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        scenario_expect(s, world_group_holder(s->w, 0) == ALPHA && world_start_count(s->w, 0) == 1,
                        "the clear command did not restart group0 exactly once on alpha");
        fail_group_on_node(s, ALPHA);
        world_power_off(s->w, ALPHA);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 0, BETA);
}

static void test_on_failure_standby(struct scenario_context *s)
{
        fail_group_on_node(s, BETA);
        scenario_expect(s, !world_node_runs_group(s->w, BETA, 0) && !world_node_runs_group(s->w, BETA, 1),
                        "beta still runs a group");
        fail_group_on_node(s, ALPHA);
        scenario_expect_holder(s, 1, GAMMA);
        fail_group_on_node(s, GAMMA);
        scenario_expect_holder(s, 1, GAMMA); /* the last node stays online */
}

static void expect_fenced(struct scenario_context *s, uint8_t node)
{
        scenario_expect(s, !world_is_powered(s->w, node), "node %u was not powered off", node);
        scenario_expect(s, world_group_holder(s->w, 0) != NODE_NONE, "group0 did not fail over");
}

/* Tests `on-failure = fence`. The seed decides whether the failing node is the leader. */
static void test_on_failure_fence(struct scenario_context *s)
{
        uint8_t node = (uint8_t)(s->seed % 2);

        fail_group_on_node(s, node);
        scenario_run_for(s, span_s(15));
        expect_fenced(s, node);
        scenario_expect(s, !strstr(world_drain_log(s->w), "group-stopped group0"),
                        "group0 was stopped before the node was fenced");
}

static void test_group_moves_if_cannot_fence(struct scenario_context *s)
{
        fail_group_on_node(s, BETA);
        scenario_run_for(s, span_s(15));
        scenario_expect_holder(s, 0, ALPHA);
}

static void test_fencing_would_lose_quorum(struct scenario_context *s)
{
        world_power_off(s->w, GAMMA);
        scenario_run_for(s, span_s(3));
        test_group_moves_if_cannot_fence(s);
        scenario_expect(s, world_is_powered(s->w, BETA), "beta was fenced although the quorum depends on it");
}

static void test_no_fencing_without_witness(struct scenario_context *s)
{
        world_cut_arbiter_link(s->w, ALPHA, true);
        world_cut_arbiter_link(s->w, BETA, true);
        scenario_run_for(s, span_s(60));
        test_group_moves_if_cannot_fence(s);
        scenario_expect(s, world_is_powered(s->w, BETA), "beta was fenced although the quorum depends on it");
}

static void test_on_stop_failure_fence(struct scenario_context *s)
{
        uint8_t node = (uint8_t)(s->seed % 2);

        scenario_move_group(s, 0, node);
        scenario_run_for(s, span_s(1));
        world_set_service_faults(s->w, node, (struct service_faults){.stop_fails = 1});
        scenario_move_group(s, 0, scenario_other_node(s, node));
        scenario_run_for(s, span_s(15));
        expect_fenced(s, node);
}

#define RESTART_WITH_CONFIG {.nodes = 3, .constraints = CONSTRAINT_AFTER | CONSTRAINT_RESTART}
#define TWO_INSTANCES_CONFIG                                                                                 \
        {.nodes = 3, .groups = 3, .everywhere = true, .policy.instances = 2, .failures_persist = true}
#define ON_FAILURE_CONFIG(what, ...)                                                                         \
        {.failures_persist = true, .policy.on_failure = ON_FAILURE_##what, __VA_ARGS__}

const struct scenario scenarios_group_policies[] = {
        {"restart-with-switchover",
         "a group with 'restart-with' stops before its dependency moves, and starts afterwards",
         RESTART_WITH_CONFIG, test_dependency_moves},
        {"restart-with-failover", "a group with 'restart-with' restarts once when its dependency fails over",
         RESTART_WITH_CONFIG, test_dependency_fails_over},
        {"restart-with-short-restart",
         "a group with 'restart-with' restarts even if its dependency restarts between heartbeats",
         RESTART_WITH_CONFIG, test_restart_between_heartbeats},
        {"restart-with-no-restart",
         "haven-core restarts and a postponed switchover do not trigger 'restart-with'", RESTART_WITH_CONFIG,
         test_dependency_keeps_running},
        {"restart-with-split-brain",
         "a group with 'restart-with' does not block its dependency's recovery from split brain",
         {.nodes = 2, .constraints = CONSTRAINT_AFTER | CONSTRAINT_RESTART},
         test_dependency_split_brain},
        {"instances-are-replaced",
         "an instance is replaced if it fails, or if its node loses power or enters standby",
         TWO_INSTANCES_CONFIG, test_instances_are_replaced},
        {"instances-partition", "an extra instance started during a partition stops when the partition ends",
         TWO_INSTANCES_CONFIG, test_instances_after_partition},
        {"on-failure-stop", "'on-failure = stop' keeps a failed group stopped until the failure is cleared",
         ON_FAILURE_CONFIG(STOP, .nodes = 3), test_on_failure_stop},
        {"on-failure-block",
         "'on-failure = block' leaves a group in place until it is cleared or its node fails",
         ON_FAILURE_CONFIG(BLOCK, .nodes = 3), test_on_failure_block},
        {"on-failure-standby",
         "'on-failure = standby' puts the node in standby, unless it is the last online node",
         ON_FAILURE_CONFIG(STANDBY, .nodes = 3), test_on_failure_standby},
        {"on-failure-fence",
         "'on-failure = fence' fences the failed group's node, whether or not it is the leader",
         ON_FAILURE_CONFIG(FENCE, .nodes = 3, .fence = true), test_on_failure_fence},
        {"on-failure-fence-pair", "with a witness, 'on-failure = fence' fences the failed group's node",
         ON_FAILURE_CONFIG(FENCE, .nodes = 2, .fence = true, .arbiter = &arbiter_witness),
         test_on_failure_fence},
        {"on-failure-fence-arbiter",
         "with the fence arbiter, 'on-failure = fence' fences the failed group's node",
         ON_FAILURE_CONFIG(FENCE, .nodes = 2, .fence = true, .arbiter = &arbiter_fence),
         test_on_failure_fence},
        {"on-failure-fence-fails", "'on-failure = fence' moves the group if fencing fails",
         ON_FAILURE_CONFIG(FENCE, .nodes = 3, .fence = true, .fence_fails = 1),
         test_group_moves_if_cannot_fence},
        {"on-failure-fence-keeps-quorum",
         "'on-failure = fence' moves the group without fencing if the quorum depends on its node",
         ON_FAILURE_CONFIG(FENCE, .nodes = 3, .fence = true), test_fencing_would_lose_quorum},
        {"on-failure-fence-witness-down",
         "'on-failure = fence' moves the group without fencing if the witness is unreachable",
         ON_FAILURE_CONFIG(FENCE, .nodes = 2, .fence = true, .arbiter = &arbiter_witness),
         test_no_fencing_without_witness},
        {"on-stop-failure-fence",
         "'on-stop-failure = fence' fences a node that cannot stop a group, even the leader",
         {.nodes = 3, .exclusive_data = true, .fence = true, .policy.on_stop_failure = STOP_FAILURE_FENCE},
         test_on_stop_failure_fence},
        {"on-stop-failure-fence-pair",
         "with the fence arbiter, 'on-stop-failure = fence' fences a node that cannot stop a group",
         {.nodes = 2,
          .exclusive_data = true,
          .fence = true,
          .policy.on_stop_failure = STOP_FAILURE_FENCE,
          .arbiter = &arbiter_fence},
         test_on_stop_failure_fence},
        {0}};
