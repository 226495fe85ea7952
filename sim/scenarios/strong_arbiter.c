/* Scenarios with two nodes and a strong arbiter, which votes for only one side of a partition. They run once
 * for each of witness, etcd and disk. Every type must keep the promises of cluster/arbiter/arbiter.h, so a
 * group must never have two owners. */
#include "scenarios/scenario.h"

#include "world/arbiter_model.h"

/* The longest acceptable outage in a failover. It allows for the slowest type of arbiter. */
#define FAILOVER_TIME_MAX span_ms(600)

static void expect_no_split_brain(struct scenario_context *s)
{
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect(s, world_split_brain_time(s->w, g).us == 0,
                                "group%u ran on two nodes at once", g);
}

/* Checks the outcome of a partition: one node holds both groups, and its own group was never interrupted.
 * Returns that node. */
static uint8_t expect_one_side_holds_all(struct scenario_context *s)
{
        uint8_t side = world_group_holder(s->w, 0);

        expect_no_split_brain(s);
        scenario_expect(s, side != NODE_NONE, "no node runs group0");
        scenario_expect_holder(s, 1, side);
        if (side == NODE_NONE)
                return side;
        scenario_expect_max_outage(s, side, SPAN_ZERO);
        scenario_expect_max_outage(s, !side, FAILOVER_TIME_MAX);
        return side;
}

static void test_partition_both_reach_arbiter(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(100));
        world_isolate_node(s->w, 0, true);
        scenario_run_for(s, span_s(3));
        uint8_t side = expect_one_side_holds_all(s);
        world_isolate_node(s->w, 0, false);
        scenario_run_for(s, span_s(4));
        scenario_expect_settled_within(s, span_s(5));
        expect_no_split_brain(s);
        scenario_expect(s, side == NODE_NONE || world_move_count(s->w, side) == 0,
                        "the group of the node that won the arbiter's vote was moved");
        scenario_expect_logged(s, world_drain_log(s->w), "the arbiter votes for this node");
}

static void test_partition_one_reaches_arbiter(struct scenario_context *s)
{
        uint8_t blind = (uint8_t)(s->seed % 2);

        scenario_run_for_fraction_of(s, span_ms(100));
        world_cut_arbiter_link(s->w, blind, true);
        if (s->seed % 3)
                scenario_run_for(s, span_s(5));
        world_isolate_node(s->w, 0, true);
        scenario_run_for(s, span_s(3));
        scenario_expect(s, expect_one_side_holds_all(s) == !blind,
                        "the node that reaches the arbiter does not run the groups");
}

static void test_power_cut(struct scenario_context *s)
{
        uint8_t dead = (uint8_t)(s->seed % 2);

        scenario_run_for_fraction_of(s, span_ms(100));
        world_power_off(s->w, dead);
        scenario_run_for(s, span_s(2));
        scenario_expect(s, expect_one_side_holds_all(s) == !dead,
                        "the surviving node did not take over the failed node's group");
        scenario_expect(s, world_time_without_lease(s->w, !dead).us == 0,
                        "the lease for the surviving node's own group expired");
}

/* Tests rule 20. The loss of the arbiter alone changes nothing. If a node then fails too, no node may hold a
 * group. */
static void test_arbiter_loss_then_node_loss(struct scenario_context *s)
{
        uint8_t dead = (uint8_t)(s->seed % 2);

        scenario_run_for_fraction_of(s, span_ms(100));
        for (uint8_t i = 0; i < 2; i++)
                world_cut_arbiter_link(s->w, i, true);
        scenario_run_for(s, span_s(10));
        for (uint8_t g = 0; g < 2; g++) {
                scenario_expect_max_outage(s, g, SPAN_ZERO);
                scenario_expect(s,
                                world_move_count(s->w, g) == 0 && world_time_without_lease(s->w, g).us == 0,
                                "group%u moved or lost its lease when only the arbiter was unreachable", g);
        }
        world_power_off(s->w, dead);
        scenario_run_for(s, span_s(2));
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect_holder(s, g, NODE_NONE);
        for (uint8_t i = 0; i < 2; i++)
                world_cut_arbiter_link(s->w, i, false);
        scenario_run_for(s, span_s(3));
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect_holder(s, g, !dead);
}

/* Tests rules 21 and 24. In a partition, the leader renews its lease through the arbiter until it loses the
 * arbiter too. The other node must wait for the failure timeout, counted from the last renewal that the
 * arbiter or the node itself has seen. */
static void test_arbiter_lost_after_renewals(struct scenario_context *s)
{
        world_cut_links_between(s->w, 0, 1, true);
        scenario_run_for(s, span_s(2));
        uint8_t leader = world_leader(s->w);
        scenario_expect(s, leader != NODE_NONE, "there is no leader although both nodes reach the arbiter");
        scenario_run_for_fraction_of(s, span_ms(150));
        if (leader == NODE_NONE)
                return;
        world_cut_arbiter_link(s->w, leader, true);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 0, !leader);
        scenario_expect_holder(s, 1, !leader);
        expect_no_split_brain(s);
        world_cut_arbiter_link(s->w, leader, false);
        world_cut_links_between(s->w, 0, 1, false);
        scenario_expect_settled_within(s, span_s(5));
}

/* Runs test_arbiter_lost_after_renewals() with a slow disk. The leader then renews its lease after the other
 * node's last read of the disk, but before that node has written its ballot (its request for the disk's
 * vote). */
static void test_slow_disk_lost_after_renewals(struct scenario_context *s)
{
        for (uint8_t i = 0; i < 2; i++)
                world_disk_set_delay(s->w, i, span_ms(35));
        test_arbiter_lost_after_renewals(s);
}

/* Tests rules 7 and 22. While node 1 is off, node 0 commits a command with the arbiter's vote, and then
 * fails. When node 1 returns alone, it must learn of that command from the arbiter. */
static void test_lone_node_gets_newest_state(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(100));
        world_power_off(s->w, 1);
        scenario_run_for(s, span_s(2));
        scenario_issue_command(s, COMMAND_STOP, 0, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        struct version newest = world_arbiter_stored_version(s->w);
        scenario_expect(s,
                        version_equal(newest, cluster_document(world_node_cluster(s->w, 0))->version) &&
                                newest.n > 1,
                        "the arbiter does not store the newest replicated state");
        world_power_off(s->w, 0);
        scenario_run_for(s, span_s(1));
        world_power_on(s->w, 1);
        scenario_run_for(s, span_s(4));
        scenario_expect(s,
                        version_compare(cluster_document(world_node_cluster(s->w, 1))->version, newest) > 0,
                        "the replicated state of node 1 did not advance past the arbiter's version");
        scenario_expect_holder(s, 1, 1);
        scenario_expect_holder(s, 0, NODE_NONE); /* the stop command is still in effect */
}

/* Runs until the leader has raised the feature level. */
static void run_until_feature_level_rises(struct scenario_context *s, uint8_t leader)
{
        const struct document *d = cluster_document(world_node_cluster(s->w, leader));

        for (int ms = 0; ms < 2000 && d->feature_level <= FEATURE_NEWEST; ms++)
                scenario_run_for(s, span_ms(1));
        scenario_expect(s, d->feature_level == FEATURE_NEWEST + 1,
                        "the feature level did not rise after the upgrade");
}

/* Tests rules 7, 22 and 27. Both nodes are upgraded, and the feature level rises just as one node is cut off
 * from its peer and from the arbiter. That node is downgraded, and its peer then fails. The downgraded node
 * cannot read the replicated state that the arbiter passes to it. It must not get the arbiter's vote, because
 * it would become the leader without the committed state. */
static void test_old_release_is_not_elected(struct scenario_context *s)
{
        const uint8_t leader = 0, other = 1;

        world_restart_with_release(s->w, leader, 1);
        scenario_run_for(s, span_s(1));
        scenario_run_for_fraction_of(s, span_ms(100));
        scenario_expect(s, world_leader(s->w) == leader, "node 0 is not the leader");
        world_set_link_delay(s->w, leader, other, span_ms(5));
        world_restart_with_release(s->w, other, 1);
        run_until_feature_level_rises(s, leader);
        world_isolate_node(s->w, 0, true);
        world_cut_arbiter_link(s->w, other, true);
        scenario_run_for(s, span_s(1));
        scenario_expect(s,
                        version_equal(world_arbiter_stored_version(s->w),
                                      cluster_committed_version(world_node_cluster(s->w, leader))),
                        "the arbiter does not store the newest replicated state");
        world_restart_with_release(s->w, other, 0);
        scenario_run_for(s, span_s(1));
        world_power_off(s->w, leader);
        world_cut_arbiter_link(s->w, other, false);
        scenario_run_for(s, span_s(3));
        scenario_expect(s, world_leader(s->w) == NODE_NONE,
                        "the downgraded node became the leader without the committed state");
        scenario_expect_logged(s, world_drain_log(s->w), "upgrade haven on this node");
        world_restart_with_release(s->w, other, 1);
        scenario_run_for(s, span_s(4));
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect_holder(s, g, other);
}

static void expect_no_holder(struct scenario_context *s)
{
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect_holder(s, g, NODE_NONE);
        expect_no_split_brain(s);
}

/* Reconnects the nodes, and checks that the arbiter regains its right to vote, so that a failover works
 * again. */
static void expect_arbiter_votes_again(struct scenario_context *s)
{
        world_isolate_node(s->w, 0, false);
        scenario_run_for(s, span_s(5));
        scenario_expect_settled_within(s, span_s(5));
        scenario_expect_logged(s, world_drain_log(s->w), "the arbiter can vote again");
        world_reset_stats(s->w);
        world_power_off(s->w, 0);
        scenario_run_for(s, span_s(2));
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect_holder(s, g, 1);
        scenario_expect_max_outage(s, 0, FAILOVER_TIME_MAX);
}

/* Tests rule 6. An arbiter that loses its state has forgotten its vote and the replicated state. It may vote
 * again only after being readmitted by a leader that has a quorum without the arbiter. */
static void test_arbiter_loses_state(struct scenario_context *s)
{
        world_isolate_node(s->w, 0, true);
        scenario_run_for(s, span_s(2));
        scenario_run_for_fraction_of(s, span_ms(100));
        world_change_arbiter_state(s->w, ARBITER_STATE_DELETE);
        if (s->seed % 2)
                world_power_off(s->w, 0);
        scenario_run_for(s, span_s(4));
        expect_no_holder(s);
        world_power_on(s->w, 0);
        expect_arbiter_votes_again(s);
}

/* Tests rule 6 with an arbiter whose state is restored from an old backup. The arbiter must not use that
 * state, which lacks the votes and leases that it granted later, and must not load it again at its next
 * start. */
static void test_arbiter_restored_from_backup(struct scenario_context *s)
{
        world_change_arbiter_state(s->w, ARBITER_STATE_BACK_UP);
        world_isolate_node(s->w, 0, true);
        scenario_run_for(s, span_s(2));
        scenario_run_for_fraction_of(s, span_ms(100));
        world_change_arbiter_state(s->w, ARBITER_STATE_RESTORE);
        if (s->seed % 2)
                /* The restarted haven-core must still detect the outdated arbiter, from the arbiter's earlier
                 * reports in the node's state file. */
                world_kill_core(s->w, 0, span_ms(20));
        scenario_run_for(s, span_s(4));
        expect_no_holder(s);
        scenario_expect_logged(s, world_drain_log(s->w), "the saved state of the arbiter is out of date");
        world_change_arbiter_state(s->w, ARBITER_STATE_RELOAD);
        expect_arbiter_votes_again(s);
}

#define PAIR_WITH_ARBITER(kind)           {.nodes = 2, .arbiter = &arbiter_##kind}
#define SCENARIO(kind, name, about, play) {#kind "-" name, about, PAIR_WITH_ARBITER(kind), play}
/* clang-format off */
#define COMMON_SCENARIOS(kind)                                                                                    \
        SCENARIO(kind, "split-both-see-it",                                                                  \
                 "if both sides of a partition reach the arbiter, exactly one side runs all groups",         \
                 test_partition_both_reach_arbiter),                                                         \
        SCENARIO(kind, "split-one-sees-it",                                                                  \
                 "in a partition, the only node that reaches the arbiter runs all groups",                   \
                 test_partition_one_reaches_arbiter),                                                        \
        SCENARIO(kind, "power-cut",                                                                          \
                 "the group of a node that loses power fails over within 600 ms",                            \
                 test_power_cut),                                                                            \
        SCENARIO(kind, "lost-then-a-node",                                                                   \
                 "losing the arbiter affects no group, but losing a node as well stops all groups",          \
                 test_arbiter_loss_then_node_loss),                                                          \
        SCENARIO(kind, "lost-after-renewals",                                                                \
                 "failover waits until the last lease renewed through the arbiter has expired",              \
                 test_arbiter_lost_after_renewals),                                                          \
        SCENARIO(kind, "alone-has-newest-document",                                                          \
                 "a node that boots alone gets the newest replicated state from the arbiter",                \
                 test_lone_node_gets_newest_state),                                                          \
        SCENARIO(kind, "older-release-stays-out",                                                            \
                 "a node whose older release cannot read the arbiter's state is not elected",                \
                 test_old_release_is_not_elected)
#define STATEFUL_ARBITER_SCENARIOS(kind)                                                                        \
        COMMON_SCENARIOS(kind),                                                                                   \
        SCENARIO(kind, "loses-state",                                                                        \
                 "an arbiter that has lost its state does not vote until it is readmitted",                  \
                 test_arbiter_loses_state),                                                                  \
        SCENARIO(kind, "with-older-state",                                                                   \
                 "an arbiter restored from an old backup does not vote until it is readmitted",              \
                 test_arbiter_restored_from_backup)
/* clang-format on */

const struct scenario scenarios_strong_arbiter[] = {
        STATEFUL_ARBITER_SCENARIOS(witness),
        STATEFUL_ARBITER_SCENARIOS(etcd),
        COMMON_SCENARIOS(disk),
        {"slow-disk-lost-after-renewals",
         "a lease renewal between two reads of a slow arbiter disk causes no split brain",
         PAIR_WITH_ARBITER(disk), test_slow_disk_lost_after_renewals},
        {0},
};
