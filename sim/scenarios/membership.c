/* Scenarios that change the timing, the members or the haven release of a running cluster
 * (docs/internals/rules.md, rules 26 and 27). */
#include "scenarios/scenario.h"

#include "world/arbiter_model.h"

#include <string.h>

static void reload_config_on_all_nodes(struct scenario_context *s, uint8_t nodes, uint32_t file)
{
        for (uint8_t i = 0; i < nodes; i++)
                world_configure_node(s->w, i, file, true);
}

static void expect_timing(struct scenario_context *s, uint32_t file)
{
        scenario_expect(s, world_is_timing_in_effect(s->w, file),
                        "the timing of configuration variant %u is not in effect on all nodes", file);
}

static void expect_groups_undisturbed(struct scenario_context *s)
{
        for (uint8_t g = 0; g < 2; g++) {
                scenario_expect(s, world_move_count(s->w, g) == 0, "group%u moved %u times", g,
                                world_move_count(s->w, g));
                scenario_expect_max_outage(s, g, SPAN_ZERO);
        }
}

static void test_timing_changed_and_reverted(struct scenario_context *s)
{
        static const uint32_t files[] = {VARIANT_LONG_TIMEOUT, 0,
                                         VARIANT_FAST_TIMING,  VARIANT_LONG_TIMEOUT | VARIANT_FAST_TIMING,
                                         VARIANT_FAST_TIMING,  0};

        for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
                scenario_run_for_fraction_of(s, span_ms(100));
                reload_config_on_all_nodes(s, 3, files[i]);
                scenario_run_for(s, span_s(8));
                expect_timing(s, files[i]);
        }
        expect_groups_undisturbed(s);
}

/* Cuts off the owner during a change of the heartbeat timing. The owner's lease uses the old timing, while
 * the node that takes over uses the new one. */
static void isolate_owner_in_timing_change(struct scenario_context *s, uint32_t before, uint32_t after)
{
        reload_config_on_all_nodes(s, 3, before);
        scenario_run_for(s, span_s(8));
        expect_timing(s, before);
        reload_config_on_all_nodes(s, 3, after);
        scenario_run_for_fraction_of(s, span_ms(3000));
        world_isolate_node(s->w, 0, true);
        scenario_run_for(s, span_s(5));
        scenario_expect_other_holder(s, 0, 0);
        world_isolate_node(s->w, 0, false);
        scenario_run_for(s, span_s(20));
        scenario_expect_settled_within(s, span_s(10));
        expect_timing(s, after);
}

static void test_isolated_while_lowering_timeout(struct scenario_context *s)
{
        isolate_owner_in_timing_change(s, VARIANT_LONG_TIMEOUT, 0);
}

static void test_isolated_while_raising_timeout(struct scenario_context *s)
{
        isolate_owner_in_timing_change(s, 0, VARIANT_LONG_TIMEOUT);
}

/* Cuts the leader's outgoing links just before it raises the failure timeout. The leader still receives from
 * the other nodes, but must not rely on a change that they never got. */
static void test_leader_muted_as_timeout_rises(struct scenario_context *s)
{
        uint8_t leader = world_leader(s->w);

        for (uint8_t i = 0; i < 3; i++)
                if (i != leader)
                        world_configure_node(s->w, i, VARIANT_LONG_TIMEOUT, true);
        scenario_run_for(s, span_ms(300));
        scenario_run_for_fraction_of(s, span_ms(100));
        for (uint8_t i = 0; i < 3; i++)
                for (uint8_t l = 0; l < 2; l++)
                        if (i != leader)
                                world_cut_link(s->w, leader, i, l, true);
        world_configure_node(s->w, leader, VARIANT_LONG_TIMEOUT, true);
        scenario_run_for(s, span_s(5));
        scenario_expect(s, world_leader(s->w) != leader && world_leader(s->w) != NODE_NONE,
                        "the leader that cannot send was not replaced");
        world_isolate_node(s->w, leader, false);
        scenario_run_for(s, span_s(15));
        scenario_expect_settled_within(s, span_s(10));
        expect_timing(s, VARIANT_LONG_TIMEOUT);
}

/* Powers off the leader while the failure timeout is being lowered. The next leader must again wait for the
 * old, longer leases to expire before it completes the change. */
static void test_leader_fails_as_timeout_falls(struct scenario_context *s)
{
        reload_config_on_all_nodes(s, 3, VARIANT_LONG_TIMEOUT);
        scenario_run_for(s, span_s(8));
        reload_config_on_all_nodes(s, 3, 0);
        scenario_run_for_fraction_of(s, span_ms(3000));
        uint8_t leader = world_leader(s->w);
        if (leader == NODE_NONE)
                leader = 0;
        world_power_off(s->w, leader);
        scenario_run_for(s, span_s(5));
        scenario_expect_settled_within(s, span_s(5));
        world_configure_node(s->w, leader, 0, false);
        world_power_on(s->w, leader);
        scenario_run_for(s, span_s(20));
        expect_timing(s, 0);
        scenario_expect_settled_within(s, span_s(10));
}

static void test_timing_change_awaits_all_nodes(struct scenario_context *s)
{
        world_power_off(s->w, 2);
        scenario_run_for(s, span_s(3));
        world_configure_node(s->w, 0, VARIANT_LONG_TIMEOUT, true);
        world_configure_node(s->w, 1, VARIANT_LONG_TIMEOUT, true);
        scenario_run_for(s, span_s(3));
        expect_timing(s, 0);
        scenario_expect_logged(
                s, world_drain_log(s->w),
                "gamma: cannot change the heartbeat timing (settings 'heartbeat' and 'dead') yet, because the node is offline");
        world_power_on(s->w, 2); /* the node still has the old configuration */
        scenario_run_for(s, span_s(5));
        expect_timing(s, 0);
        world_configure_node(s->w, 2, VARIANT_LONG_TIMEOUT, true);
        scenario_run_for(s, span_s(8));
        expect_timing(s, VARIANT_LONG_TIMEOUT);
}

/* Tests a node that has lost its state file. Before it votes again, it must wait until any lease that it
 * supported earlier has expired. That wait must use the failure timeout in the replicated state, not the
 * shorter one in the node's own configuration. */
static void test_readmission_uses_cluster_timeout(struct scenario_context *s)
{
        reload_config_on_all_nodes(s, 3, VARIANT_LONG_TIMEOUT);
        scenario_run_for(s, span_s(8));
        world_power_off(s->w, 2);
        world_delete_state_file(s->w, 2);
        world_configure_node(s->w, 2, VARIANT_FAST_TIMING, false);
        scenario_run_for_fraction_of(s, span_ms(300));
        (void)world_drain_log(s->w);
        world_power_on(s->w, 2);
        scenario_run_for(s, span_ms(1900));
        scenario_expect(s, !strstr(world_drain_log(s->w), "right to vote was restored"),
                        "the node was readmitted before the cluster's failure timeout had passed");
        scenario_run_for(s, span_s(2));
        scenario_expect_logged(s, world_drain_log(s->w), "right to vote was restored in election term");
}

static void run_rolling_upgrade(struct scenario_context *s, uint8_t nodes)
{
        uint8_t last = world_leader(s->w);

        scenario_expect(s, world_feature_level(s->w) == FEATURE_NEWEST, "the initial feature level is %u",
                        world_feature_level(s->w));
        for (uint8_t i = 0; i < nodes; i++) {
                if (i == last)
                        continue;
                scenario_run_for_fraction_of(s, span_ms(300));
                world_restart_with_release(s->w, i, 1);
                scenario_run_for(s, span_s(1));
        }
        scenario_expect(s, world_feature_level(s->w) == FEATURE_NEWEST,
                        "the feature level was raised before all nodes were upgraded");
        world_restart_with_release(s->w, last, 1); /* upgrades the leader last */
        scenario_run_for(s, span_s(2));
        scenario_expect(s, world_feature_level(s->w) == FEATURE_NEWEST + 1,
                        "the feature level was not raised after all nodes were upgraded");
        expect_groups_undisturbed(s);
}

static void test_rolling_upgrade_three_nodes(struct scenario_context *s)
{
        run_rolling_upgrade(s, 3);
}

static void test_rolling_upgrade_two_nodes(struct scenario_context *s)
{
        run_rolling_upgrade(s, 2);
}

/* --- Membership changes --- */

static void expect_voters(struct scenario_context *s, uint64_t nodes)
{
        scenario_expect(s, world_has_voters(s->w, nodes), "the voters do not match the node mask %llx",
                        (unsigned long long)nodes);
}

static void test_add_third_node(struct scenario_context *s)
{
        world_add_node(s->w, 2, 7);
        world_set_node_list(s->w, 0, 7);
        scenario_run_for_fraction_of(s, span_ms(300));
        world_set_node_list(s->w, 1, 7);
        scenario_run_for(s, span_s(4));
        expect_voters(s, 7);
        expect_groups_undisturbed(s);
        scenario_expect_logged(s, world_drain_log(s->w), "is now a voting member");
        world_power_off(s->w, world_group_holder(s->w, 0)); /* the failover needs the new node's vote */
        scenario_run_for(s, span_s(3));
        scenario_expect_settled_within(s, span_s(3));
}

/* Cuts off one node while a third node is added. The old majority (one node and the arbiter) and the new
 * majority (two nodes) must never both be able to act. */
static void test_partition_while_adding_node(struct scenario_context *s)
{
        world_add_node(s->w, 2, 7);
        world_set_node_list(s->w, 0, 7);
        world_set_node_list(s->w, 1, 7);
        scenario_run_for_fraction_of(s, span_ms(1500));
        uint8_t leader = world_leader(s->w);
        uint8_t alone = leader == 0 ? 1 : 0;
        for (uint8_t l = 0; l < 2; l++)
                for (uint8_t i = 0; i < 3; i++)
                        if (i != alone) {
                                world_cut_link(s->w, i, alone, l, true);
                                world_cut_link(s->w, alone, i, l, true);
                        }
        scenario_run_for(s, span_s(6));
        world_isolate_node(s->w, alone, false);
        scenario_run_for(s, span_s(6));
        scenario_expect_settled_within(s, span_s(10));
        expect_voters(s, 7);
}

/* Adds a third node while the leader has a long lease from a slow arbiter disk. Three nodes use no arbiter,
 * and wait only for the normal timeout before a failover. The leader must therefore shorten its lease. */
static void test_add_node_with_slow_disk(struct scenario_context *s)
{
        uint8_t leader = world_leader(s->w), other = scenario_other_node(s, leader);

        world_isolate_node(s->w, other, true);
        scenario_run_for_fraction_of(s, span_ms(1200));
        world_isolate_node(s->w, other, false);
        world_add_node(s->w, 2, 7);
        world_set_node_list(s->w, other, 7);
        scenario_run_for(s, span_ms(100));
        world_set_node_list(s->w, leader, 7);
        for (uint32_t i = 0; i < 200 && !world_has_voters(s->w, 7); i++)
                scenario_run_for(s, span_ms(10));
        expect_voters(s, 7);
        world_isolate_node(s->w, world_leader(s->w), true);
        scenario_run_for(s, span_s(4));
}

/* Tests a partition while two nodes are added. The new nodes have their own sectors on the arbiter disk,
 * which the existing nodes read along with the others. */
static void test_partition_while_adding_two(struct scenario_context *s)
{
        for (uint8_t i = 2; i < 4; i++)
                world_add_node(s->w, i, 15);
        world_set_node_list(s->w, 0, 15);
        world_set_node_list(s->w, 1, 15);
        scenario_run_for_fraction_of(s, span_ms(2500));
        uint8_t leader = world_leader(s->w);
        world_isolate_node(s->w, leader == 0 ? 1 : 0, true);
        scenario_run_for(s, span_s(3));
        world_cut_links_between(s->w, 2, 3, true); /* also separates the two new nodes */
        scenario_run_for(s, span_s(6));
        world_cut_links_between(s->w, 2, 3, false);
        world_isolate_node(s->w, leader == 0 ? 1 : 0, false);
        scenario_run_for(s, span_s(6));
        scenario_expect_settled_within(s, span_s(10));
        expect_voters(s, 15);
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect(s, world_split_brain_time(s->w, g).us == 0,
                                "group%u ran on two nodes at once", g);
}

/* Removes one node permanently, and adds another in its place. */
static void test_replace_node_with_disk_arbiter(struct scenario_context *s)
{
        world_shut_down_node(s->w, 1);
        scenario_run_for(s, span_s(2));
        world_power_off(s->w, 1);
        world_add_node(s->w, 2, 5);
        world_set_node_list(s->w, 0, 5);
        scenario_run_for(s, span_s(5));
        expect_voters(s, 5);
        world_reset_stats(s->w);
        scenario_run_for_fraction_of(s, span_ms(500));
        world_isolate_node(s->w, 0, true);
        scenario_run_for(s, span_s(4));
        for (uint8_t g = 0; g < 2; g++) {
                scenario_expect(s, world_group_holder(s->w, g) != NODE_NONE,
                                "group%u is not running on any node", g);
                scenario_expect(s, world_split_brain_time(s->w, g).us == 0,
                                "group%u ran on two nodes at once", g);
        }
        world_isolate_node(s->w, 0, false);
        scenario_run_for(s, span_s(6));
        scenario_expect_settled_within(s, span_s(10));
}

static void test_remove_leader(struct scenario_context *s)
{
        uint8_t leader = world_leader(s->w);
        uint64_t rest = 15 & ~(1ULL << leader);

        world_shut_down_node(s->w, leader);
        scenario_run_for(s, span_s(2));
        for (uint8_t i = 0; i < 4; i++)
                if (i != leader)
                        world_set_node_list(s->w, i, rest);
        scenario_run_for(s, span_s(4));
        expect_voters(s, rest);
        world_reset_stats(s->w);
        world_power_on(s->w, leader); /* the node's old configuration still lists four nodes */
        scenario_run_for(s, span_s(10));
        expect_groups_undisturbed(s);
        expect_voters(s, rest);
}

static void test_no_removal_while_node_offline(struct scenario_context *s)
{
        world_power_off(s->w, 3);
        world_power_off(s->w, 4);
        scenario_run_for(s, span_s(3));
        for (uint8_t i = 0; i < 3; i++)
                world_set_node_list(s->w, i, 15);
        scenario_run_for(s, span_s(5));
        expect_voters(s, 31);
        scenario_expect_logged(
                s, world_drain_log(s->w),
                "delta: cannot change the list of voting members yet, because the node is offline");
        world_set_node_list(s->w, 3, 15);
        world_power_on(s->w, 3);
        scenario_run_for(s, span_s(6));
        expect_voters(s, 15);
        scenario_expect_settled_within(s, span_s(5));
}

static void test_conflicting_configurations(struct scenario_context *s)
{
        world_add_node(s->w, 2, 7);
        world_add_node(s->w, 3, 11);
        world_set_node_list(s->w, 0, 7);
        world_set_node_list(s->w, 1, 11);
        scenario_run_for(s, span_s(6));
        expect_voters(s, 3);
        scenario_expect_logged(s, world_drain_log(s->w), "a different configuration file");
        for (uint8_t i = 0; i < 4; i++)
                world_set_node_list(s->w, i, 15);
        scenario_run_for(s, span_s(8));
        expect_voters(s, 15);
        scenario_expect_settled_within(s, span_s(5));
}

/* Replaces a destroyed machine with a new one that has the same name. */
static void test_replace_node_with_same_name(struct scenario_context *s)
{
        world_power_off(s->w, 2);
        scenario_run_for(s, span_s(3));
        world_delete_state_file(s->w, 2);
        world_power_on(s->w, 2);
        scenario_run_for(s, span_s(5));
        scenario_expect_logged(s, world_drain_log(s->w), "right to vote was restored in election term");
        expect_voters(s, 7);
        scenario_expect_settled_within(s, span_s(5));
}

const struct scenario scenarios_membership[] = {
        {"third-node-added",
         "rule 26: a third node becomes a voter without interrupting or moving any group",
         {.nodes = 3, .founders = 3},
         test_add_third_node},
        {"cut-off-as-a-third-node-is-added",
         "rule 26: a partition while a third node is added does not create two quorums",
         {.nodes = 3, .founders = 3, .arbiter = &arbiter_witness},
         test_partition_while_adding_node},
        {"disk-cut-off-as-two-nodes-are-added",
         "rules 22, 26: the disk arbiter prevents split brain in a partition while two nodes join",
         {.nodes = 4, .founders = 3, .arbiter = &arbiter_disk},
         test_partition_while_adding_two},
        {"disk-slow-as-a-third-node-is-added",
         "rules 22, 26: the leader shortens its long disk arbiter lease when a third node joins",
         {.nodes = 3, .founders = 3, .arbiter = &arbiter_disk, .arbiter_dead = {5000000}},
         test_add_node_with_slow_disk},
        {"disk-node-replaced",
         "rule 26: the disk arbiter still breaks a tie after one of two nodes is replaced",
         {.nodes = 3, .founders = 3, .arbiter = &arbiter_disk},
         test_replace_node_with_disk_arbiter},
        {"removed-leader-has-no-effect",
         "rule 26: a removed leader that returns with its old configuration affects no group",
         {.nodes = 4},
         test_remove_leader},
        {"node-removal-waits-for-all",
         "rule 26: the removal of a node waits until all remaining nodes are online",
         {.nodes = 5},
         test_no_removal_while_node_offline},
        {"differing-node-lists-keep-voters",
         "rule 26: the voters do not change while the configuration files list different nodes",
         {.nodes = 4, .founders = 3},
         test_conflicting_configurations},
        {"replacement-node-is-readmitted",
         "rules 6 and 26: a replacement machine with the same node name is readmitted as a voter",
         {.nodes = 3},
         test_replace_node_with_same_name},
        {"timing-change-interrupts-nothing",
         "rule 26: changing the heartbeat timing does not interrupt or move any group",
         {.nodes = 3},
         test_timing_changed_and_reverted},
        {"lower-timeout-waits-for-leases",
         "rule 26: the longer leases expire before a lower failure timeout takes effect",
         {.nodes = 3},
         test_isolated_while_lowering_timeout},
        {"higher-timeout-precedes-longer-leases",
         "rule 26: all nodes raise the failure timeout before leases become longer",
         {.nodes = 3},
         test_isolated_while_raising_timeout},
        {"undelivered-timeout-is-not-used",
         "rule 26: the leader does not use a longer timeout that the other nodes never received",
         {.nodes = 3},
         test_leader_muted_as_timeout_rises},
        {"lower-timeout-waits-under-new-leader",
         "rule 26: a new leader waits again for old leases before it lowers the failure timeout",
         {.nodes = 3},
         test_leader_fails_as_timeout_falls},
        {"timing-waits-for-all",
         "rule 26: a timing change waits until all nodes are online with the new configuration",
         {.nodes = 3},
         test_timing_change_awaits_all_nodes},
        {"readmission-uses-cluster-timeout",
         "rules 6 and 26: readmission waits for the cluster's failure timeout, not the node's own",
         {.nodes = 3},
         test_readmission_uses_cluster_timeout},
        {"rolling-restart-raises-the-level-last",
         "rule 27: a rolling upgrade raises the feature level only after the last of three nodes",
         {.nodes = 3},
         test_rolling_upgrade_three_nodes},
        {"rolling-restart-of-a-pair",
         "rule 27: a rolling upgrade of two nodes raises the feature level only after the second",
         {.nodes = 2},
         test_rolling_upgrade_two_nodes},
        {0},
};
