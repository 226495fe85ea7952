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
                        "node %u has not refused", node);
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
                scenario_expect(s, state == GROUP_UNKNOWN && r.code == CODE_NODE_DETACHED, "group%u is %s",
                                node, cluster_group_state_name(state));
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
                        "beta has taken group0");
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
        scenario_expect(s, !world_node_runs_group(s->w, BETA, 0), "beta has taken group0");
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
        scenario_expect(s, state == GROUP_BLOCKED && r.code == CODE_NODE_DETACHED, "the group is %s: %s",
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
        world_use_old_release(s->w, GAMMA);
        world_power_on(s->w, GAMMA);
        scenario_run_for(s, span_s(2));
        expect_detach_refused(s, ALPHA, SPAN_ZERO, "gamma runs an earlier release");
        scenario_expect(s, world_feature_level(s->w) == 1, "the feature level was raised");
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
         "nothing stops, and failover works afterwards",
         {.nodes = 3, .groups = 3, .everywhere = true},
         test_failover_after_reattach},
        {"detach-weak-arbiter",
         "nothing stops or is fenced",
         {.nodes = 2, .exclusive_data = true, .fence = true},
         test_detach_each_node},
        {"detach-witness",
         "the watchdog's time proves nothing",
         {.nodes = 2, .exclusive_data = true, .arbiter = &arbiter_witness, .watchdog = {2000000}},
         test_detach_each_node},
        {"detach-fence-arbiter",
         "refused, because a new core on the peer would fence the node",
         {.nodes = 2, .exclusive_data = true, .fence = true, .arbiter = &arbiter_fence},
         test_no_detach_with_fence_arbiter},
        {"detach-partition",
         "the groups keep running without a quorum",
         {.nodes = 3, .exclusive_data = true, .fence = true},
         test_reattach_during_partition},
        {"detach-peer-restarts",
         "a weak arbiter does not free the groups",
         {.nodes = 2},
         test_peer_restarts_alone},
        {"detach-not-fenced",
         "not even if it is heard one way",
         {.nodes = 2, .exclusive_data = true, .fence = true},
         test_detached_node_is_not_fenced},
        {"detach-reboot",
         "the groups start again when the node is back",
         {.nodes = 3},
         test_detached_node_reboots},
        {"detach-confirm-off",
         "frees the groups",
         {.nodes = 3, .exclusive_data = true},
         test_confirm_off_allows_failover},
        {"detach-fence",
         "frees the groups",
         {.nodes = 3, .exclusive_data = true, .fence = true},
         test_manual_fence_allows_failover},
        {"detach-commands",
         "take effect when the node is back",
         {.nodes = 3},
         test_commands_wait_for_reattach},
        {"detach-then-stop",
         "an ordinary stop still moves the groups",
         {.nodes = 3},
         test_shutdown_after_reattach},
        {"detach-stop-returning",
         "a stop before the first lease moves the groups too",
         {.nodes = 3},
         test_shutdown_during_reattach},
        {"detach-stop-returning-pair",
         "likewise with a weak arbiter",
         {.nodes = 2},
         test_shutdown_during_reattach},
        {"detach-stop-isolated",
         "the wait for the leader is limited",
         {.nodes = 3},
         test_shutdown_in_isolated_reattach},
        {"detach-renamed",
         "a group does not start again under another name",
         {.nodes = 2, .exclusive_data = true, .arbiter = &arbiter_witness},
         test_group_renamed_on_peer},
        {"detach-renamed-weak-arbiter",
         "not even if fencing has recorded the new name",
         {.nodes = 2, .exclusive_data = true, .fence = true},
         test_group_renamed_on_peer},
        {"detach-after",
         "a group on the node counts as started for its dependents",
         {.nodes = 3, .constraints = CONSTRAINT_AFTER},
         test_dependent_group_can_move},
        {"detach-restart-with",
         "likewise with restart-with",
         {.nodes = 3, .constraints = CONSTRAINT_AFTER | CONSTRAINT_RESTART},
         test_dependent_group_can_move},
        {"detach-refused",
         "while a node is offline or runs an earlier release",
         {.nodes = 3},
         test_detach_refusals},
        {"detach-unsaved",
         "refused unless every node has saved the mark",
         {.nodes = 3},
         test_detach_needs_all_nodes_to_save},
        {"detach-without-arbiter",
         "refused if the quorum depends on the node",
         {.nodes = 2, .arbiter = &arbiter_witness},
         test_no_detach_without_arbiter},
        {0}};
