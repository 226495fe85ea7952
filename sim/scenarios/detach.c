/* Scenarios in which havend exits while the node's groups keep running (rule 39). At first, group0 runs on
 * alpha and group1 on beta. */
#include "scenarios/scenario.h"

#include "world/arbiter_model.h"

#include "cluster/groups/detach.h"

#include <string.h>

enum { ALPHA, BETA, GAMMA };

static void detach_node(struct scenario_context *s, uint8_t node)
{
        scenario_run_for_fraction_of(s, span_ms(100));
        world_detach_node(s->w, node);
        scenario_run_for(s, span_s(1));
        scenario_expect(s, world_is_detached(s->w, node), "node %u has not detached", node);
}

static void expect_detach_refused(struct scenario_context *s, uint8_t node, span within, const char *text)
{
        world_detach_node(s->w, node);
        scenario_run_for(s, within);
        const struct cluster *cluster = world_node_cluster(s->w, node);
        scenario_expect(s, cluster && cluster_detach_progress(cluster)->state == DETACH_NONE,
                        "node %u did not refuse to detach", node);
        if (cluster)
                scenario_expect_logged(s, cluster_detach_progress(cluster)->refusal, text);
}

static void expect_groups_uninterrupted(struct scenario_context *s)
{
        for (uint8_t g = 0; g < 2; g++) {
                scenario_expect_holder(s, g, g);
                scenario_expect(s,
                                world_start_count(s->w, g) == 0 &&
                                        world_time_without_holder(s->w, g).us == 0 &&
                                        world_time_without_lease(s->w, g).us == 0,
                                "group%u was interrupted", g);
        }
}

static void expect_failover_works(struct scenario_context *s)
{
        world_isolate_node(s->w, ALPHA, true);
        scenario_run_for(s, span_s(8));
        scenario_expect_holder(s, 0, BETA);
}

/* Detaches both nodes in turn, so that one of them is the leader when it detaches. */
static void test_detach_each_node(struct scenario_context *s)
{
        struct state_reason r;

        for (uint8_t node = ALPHA; node <= (uint8_t)BETA; node++) {
                detach_node(s, node);
                scenario_run_for(s, span_s(10));
                enum group_state state = cluster_group_status(world_node_cluster(s->w, !node), node,
                                                              (instant){INT64_MAX / 2}, &r);
                scenario_expect(s, state == GROUP_UNKNOWN && r.code == CODE_NODE_DETACHED,
                                "group%u is %s; expected unknown because its node is detached", node,
                                cluster_group_state_name(state));
                world_attach_node(s->w, node);
                scenario_run_for(s, span_s(2));
        }
        expect_groups_uninterrupted(s);
}

static void test_failover_after_reattach(struct scenario_context *s)
{
        test_detach_each_node(s);
        scenario_expect(s, world_start_count(s->w, 2) == 0, "an instance of group2 was restarted");
        expect_failover_works(s);
}

static void test_reattach_during_partition(struct scenario_context *s)
{
        detach_node(s, ALPHA);
        world_isolate_node(s->w, ALPHA, true);
        world_attach_node(s->w, ALPHA);
        scenario_run_for(s, span_s(10));
        world_kill_core(s->w, ALPHA, span_s(1));
        scenario_run_for(s, span_s(10));
        world_isolate_node(s->w, ALPHA, false);
        scenario_run_for(s, span_s(3));
        expect_groups_uninterrupted(s);
}

static void test_peer_restarts_alone(struct scenario_context *s)
{
        detach_node(s, ALPHA);
        world_power_off(s->w, BETA);
        world_power_on(s->w, BETA);
        scenario_run_for(s, span_s(15));
        scenario_expect(s, !world_node_runs_group(s->w, BETA, 0) && world_is_detached(s->w, ALPHA),
                        "beta took over group0, or alpha is no longer detached");
        world_attach_node(s->w, ALPHA);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 0, ALPHA);
        scenario_expect(s, world_start_count(s->w, 0) == 0, "group0 was restarted");
}

static void test_detached_node_is_not_fenced(struct scenario_context *s)
{
        detach_node(s, ALPHA);
        world_kill_core(s->w, BETA, span_ms(10));
        scenario_run_for(s, span_ms(50));
        world_isolate_node(s->w, ALPHA, true);
        world_attach_node(s->w, ALPHA);
        scenario_run_for(s, span_ms(1500));
        scenario_cut_one_way(s, ALPHA, BETA, false);
        scenario_run_for(s, span_s(15));
        scenario_expect(s, world_is_powered(s->w, ALPHA), "alpha was fenced");
}

static void test_detached_node_reboots(struct scenario_context *s)
{
        detach_node(s, ALPHA);
        world_power_off(s->w, ALPHA);
        scenario_run_for(s, span_s(10));
        scenario_expect_holder(s, 0, NODE_NONE);
        world_power_on(s->w, ALPHA);
        scenario_expect_settled_within(s, span_s(3));
        scenario_run_for(s, span_s(5));
        expect_failover_works(s);
}

static void expect_failover_after_command(struct scenario_context *s, enum cluster_command_type kind)
{
        scenario_run_for(s, span_s(10));
        scenario_expect(s, !world_node_runs_group(s->w, BETA, 0),
                        "beta took over group0 before the operator's command");
        scenario_issue_command(s, kind, 0, ALPHA, SPAN_ZERO);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 0, BETA);
}

static void test_confirm_off_allows_failover(struct scenario_context *s)
{
        detach_node(s, ALPHA);
        world_power_off(s->w, ALPHA);
        expect_failover_after_command(s, COMMAND_CONFIRM_OFF);
}

static void test_manual_fence_allows_failover(struct scenario_context *s)
{
        detach_node(s, ALPHA);
        expect_failover_after_command(s, COMMAND_FENCE);
}

static void test_commands_wait_for_reattach(struct scenario_context *s)
{
        detach_node(s, ALPHA);
        scenario_move_group(s, 0, GAMMA);
        scenario_issue_command(s, COMMAND_NODE_MAINTENANCE_OFF, 0, ALPHA, SPAN_ZERO);
        scenario_issue_command(s, COMMAND_STANDBY, 0, ALPHA, SPAN_ZERO);
        scenario_run_for(s, span_s(3));
        expect_groups_uninterrupted(s);
        expect_detach_refused(s, BETA, SPAN_ZERO, "alpha is detached");
        world_attach_node(s->w, ALPHA);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 0, BETA);
}

static void test_shutdown_after_reattach(struct scenario_context *s)
{
        detach_node(s, ALPHA);
        world_attach_node(s->w, ALPHA);
        for (int i = 0;
             i < 10000 && cluster_detach_progress(world_node_cluster(s->w, ALPHA))->state != DETACH_NONE; i++)
                scenario_run_for(s, span_us(100));
        world_shut_down_node(s->w, ALPHA);
        scenario_run_for(s, span_s(3));
        scenario_expect(s, !world_is_powered(s->w, ALPHA), "havend has not stopped");
        scenario_expect_holder(s, 0, BETA);
}

static void test_shutdown_during_reattach(struct scenario_context *s)
{
        detach_node(s, ALPHA);
        world_isolate_node(s->w, ALPHA, true);
        world_attach_node(s->w, ALPHA);
        world_shut_down_node(s->w, ALPHA);
        scenario_run_for_fraction_of(s, span_s(2));
        world_isolate_node(s->w, ALPHA, false);
        scenario_run_for(s, span_s(3));
        scenario_expect(s, !world_is_powered(s->w, ALPHA), "havend has not stopped");
        scenario_expect_holder(s, 0, BETA);
}

static void test_shutdown_in_isolated_reattach(struct scenario_context *s)
{
        detach_node(s, ALPHA);
        world_isolate_node(s->w, ALPHA, true);
        world_attach_node(s->w, ALPHA);
        world_shut_down_node(s->w, ALPHA);
        scenario_run_for(s, span_s(7));
        scenario_expect(s, !world_is_powered(s->w, ALPHA), "havend has not stopped");
        expect_failover_after_command(s, COMMAND_CONFIRM_OFF);
}

static void restart_beta_with_config(struct scenario_context *s, uint32_t file)
{
        world_configure_node(s->w, BETA, file, false);
        world_kill_core(s->w, BETA, span_ms(10));
        scenario_run_for(s, span_s(10));
}

static void test_group_renamed_on_peer(struct scenario_context *s)
{
        struct state_reason r;

        detach_node(s, ALPHA);
        restart_beta_with_config(s, VARIANT_GROUP_RENAMED);
        scenario_expect(s, !world_node_runs_group(s->w, BETA, 0), "beta runs group0 under its new name");
        enum group_state state =
                cluster_group_status(world_node_cluster(s->w, BETA), 0, (instant){INT64_MAX / 2}, &r);
        scenario_expect(s, state == GROUP_BLOCKED && r.code == CODE_NODE_DETACHED,
                        "group0 is %s (%s); expected blocked because its node is detached",
                        cluster_group_state_name(state), r.text);
        scenario_expect_logged(s, r.text, "missing from the configuration");
        world_attach_node(s->w, ALPHA);
        scenario_run_for(s, span_s(5));
        scenario_expect(s, !world_node_runs_group(s->w, BETA, 0),
                        "beta runs group0 under its new name after alpha's return");
        world_configure_node(s->w, BETA, 0, true);
        scenario_run_for(s, span_s(3));
        scenario_expect(s, !cluster_document(world_node_cluster(s->w, BETA))->member[ALPHA].detached,
                        "alpha is still detached");
        scenario_expect_holder(s, 0, ALPHA);
        scenario_expect(s, world_start_count(s->w, 0) == 0, "group0 was restarted");
}

static void test_dependent_group_can_move(struct scenario_context *s)
{
        detach_node(s, ALPHA);
        scenario_move_group(s, 1, GAMMA);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 1, GAMMA);
        world_fail_group(s->w, GAMMA, 1);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 1, BETA);
        uint32_t starts = world_start_count(s->w, 1);
        world_attach_node(s->w, ALPHA);
        scenario_run_for(s, span_s(3));
        scenario_expect(s, world_start_count(s->w, 0) == 0 && world_start_count(s->w, 1) == starts,
                        "a group was restarted");
}

static void test_detach_refusals(struct scenario_context *s)
{
        world_power_off(s->w, GAMMA);
        scenario_run_for(s, span_s(2));
        expect_detach_refused(s, ALPHA, SPAN_ZERO, "gamma is offline");
        expect_groups_uninterrupted(s);
}

static void test_detach_needs_all_nodes_to_save(struct scenario_context *s)
{
        world_set_disk_fault(s->w, world_leader(s->w) == GAMMA ? BETA : GAMMA, span_s(7), false);
        expect_detach_refused(s, ALPHA, span_s(6), "not every node has saved the request");
        for (uint8_t i = BETA; i <= (uint8_t)GAMMA; i++)
                world_set_disk_fault(s->w, i, SPAN_ZERO, false);
        scenario_run_for(s, span_s(10));
        expect_groups_uninterrupted(s);
        expect_failover_works(s);
}

static void test_no_detach_without_arbiter(struct scenario_context *s)
{
        for (uint8_t i = ALPHA; i <= (uint8_t)BETA; i++)
                world_cut_arbiter_link(s->w, i, true);
        scenario_run_for(s, span_s(5));
        expect_detach_refused(s, ALPHA, SPAN_ZERO, "would lose the quorum");
}

static void test_no_detach_with_fence_arbiter(struct scenario_context *s)
{
        expect_detach_refused(s, ALPHA, span_s(1), "with 'arbiter fence'");
        expect_groups_uninterrupted(s);
}

const struct scenario scenarios_detach[] = {
        {"detach",
         "detaching and reattaching a node interrupts no group, and failover works afterwards",
         {.nodes = 3, .groups = 3, .everywhere = true},
         test_failover_after_reattach},
        {"detach-weak-arbiter",
         "with a weak arbiter and fencing, detaching a node interrupts no group",
         {.nodes = 2, .exclusive_data = true, .fence = true},
         test_detach_each_node},
        {"detach-witness",
         "the groups of a detached node do not fail over when its watchdog timeout has passed",
         {.nodes = 2, .exclusive_data = true, .arbiter = &arbiter_witness, .watchdog = {2000000}},
         test_detach_each_node},
        {"detach-fence-arbiter",
         "a request to detach is refused if fencing is the arbiter",
         {.nodes = 2, .exclusive_data = true, .fence = true, .arbiter = &arbiter_fence},
         test_no_detach_with_fence_arbiter},
        {"detach-partition",
         "a node that reattaches during a partition keeps its groups running without a quorum",
         {.nodes = 3, .exclusive_data = true, .fence = true},
         test_reattach_during_partition},
        {"detach-peer-restarts",
         "with a weak arbiter, a rebooted peer does not take over the groups of a detached node",
         {.nodes = 2},
         test_peer_restarts_alone},
        {"detach-not-fenced",
         "a reattaching node is not fenced if it can send messages but not receive them",
         {.nodes = 2, .exclusive_data = true, .fence = true},
         test_detached_node_is_not_fenced},
        {"detach-reboot",
         "the groups of a detached node that loses power stay stopped until the node has rebooted",
         {.nodes = 3},
         test_detached_node_reboots},
        {"detach-confirm-off",
         "'haven confirm-off' lets the groups of a detached node fail over",
         {.nodes = 3, .exclusive_data = true},
         test_confirm_off_allows_failover},
        {"detach-fence",
         "fencing a detached node by command lets its groups fail over",
         {.nodes = 3, .exclusive_data = true, .fence = true},
         test_manual_fence_allows_failover},
        {"detach-commands",
         "a standby command for a detached node takes effect only after the node reattaches",
         {.nodes = 3},
         test_commands_wait_for_reattach},
        {"detach-then-stop",
         "a node's groups move if the node shuts down just after reattaching",
         {.nodes = 3},
         test_shutdown_after_reattach},
        {"detach-stop-returning",
         "a reattaching node's groups move if the node shuts down before it has a lease",
         {.nodes = 3},
         test_shutdown_during_reattach},
        {"detach-stop-returning-pair",
         "with a weak arbiter, a node's groups move if the node shuts down while reattaching",
         {.nodes = 2},
         test_shutdown_during_reattach},
        {"detach-stop-isolated",
         "a reattaching node completes its shutdown even if it cannot reach the leader",
         {.nodes = 3},
         test_shutdown_in_isolated_reattach},
        {"detach-renamed",
         "a detached node's group does not start on a peer on which the group was renamed",
         {.nodes = 2, .exclusive_data = true, .arbiter = &arbiter_witness},
         test_group_renamed_on_peer},
        {"detach-renamed-weak-arbiter",
         "with a weak arbiter and fencing, a detached node's group does not start under a new name",
         {.nodes = 2, .exclusive_data = true, .fence = true},
         test_group_renamed_on_peer},
        {"detach-after",
         "a group can move while the group that it starts after runs on a detached node",
         {.nodes = 3, .constraints = CONSTRAINT_AFTER},
         test_dependent_group_can_move},
        {"detach-restart-with",
         "a group can move while its 'restart-with' dependency runs on a detached node",
         {.nodes = 3, .constraints = CONSTRAINT_AFTER | CONSTRAINT_RESTART},
         test_dependent_group_can_move},
        {"detach-refused",
         "a request to detach is refused while another node is offline",
         {.nodes = 3},
         test_detach_refusals},
        {"detach-unsaved",
         "a request to detach is refused unless every node has saved it to disk",
         {.nodes = 3},
         test_detach_needs_all_nodes_to_save},
        {"detach-without-arbiter",
         "a request to detach is refused if the cluster would lose its quorum",
         {.nodes = 2, .arbiter = &arbiter_witness},
         test_no_detach_without_arbiter},
        {0}};
