/* Scenarios with nodes that cannot write their state file, because the disk is full, read-only or broken
 * (rule 33). Such a node must not be elected, and must not block the nodes that can write. */
#include "scenarios/scenario.h"
#include "world/arbiter_model.h"

#include <string.h>

static void set_disk_full(struct scenario_context *s, uint8_t node, bool full)
{
        world_set_disk_fault(s->w, node, SPAN_ZERO, full);
}

static uint8_t expect_switchover_works(struct scenario_context *s)
{
        uint8_t was = world_group_holder(s->w, 0), to = scenario_other_node(s, was);

        scenario_move_group(s, 0, to);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 0, to);
        return to;
}

/* Checks that the leadership passes to a node that can write, without interrupting any group. */
static void test_leader_with_full_disk_yields(struct scenario_context *s)
{
        uint8_t leader = world_leader(s->w);

        set_disk_full(s, leader, true);
        scenario_run_for_fraction_of(s, span_ms(100));
        scenario_run_for(s, span_s(3));
        scenario_expect(s, world_leader(s->w) != leader && world_leader(s->w) != NODE_NONE,
                        "the leader is node %d; expected a node with free disk space", world_leader(s->w));
        scenario_expect_logged(s, world_drain_log(s->w), "cannot write its state: the disk is full");
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect_max_outage(s, g, SPAN_ZERO);
        scenario_expect(s, world_move_count(s->w, 0) + world_move_count(s->w, 1) == 0,
                        "a group moved to another node");
        (void)expect_switchover_works(s);
        set_disk_full(s, leader, false);
        scenario_run_for(s, span_s(3));
        scenario_expect_logged(s, world_drain_log(s->w), "can write its state again");
        world_power_off(s->w, world_leader(s->w));
        scenario_expect_settled_within(s, span_s(5));
}

/* Powers off the only node that can write. Its groups must fail over as soon as the survivor has disk space
 * again, without an operator's command. */
static void test_survivor_cannot_write(struct scenario_context *s)
{
        uint8_t leader = world_leader(s->w), other = scenario_other_node(s, leader);
        struct quorum_status survival;
        char text[160];

        set_disk_full(s, other, true);
        scenario_run_for_fraction_of(s, span_s(2));
        scenario_run_for(s, span_s(1));
        survival = cluster_quorum_status(world_node_cluster(s->w, leader), (instant){world_now(s->w).us});
        quorum_status_text(&survival, text, sizeof(text));
        scenario_expect(s, strstr(text, "cannot write its state: the disk is full") != nullptr,
                        "the quorum status does not mention the full disk: %s", text);
        (void)expect_switchover_works(s);
        world_power_off(s->w, leader);
        scenario_run_for(s, span_s(5));
        scenario_expect(s, world_leader(s->w) == NODE_NONE, "a node whose disk is full became the leader");
        set_disk_full(s, other, false);
        scenario_expect_settled_within(s, span_s(3));
}

/* Fills the disks of both nodes. No decision is possible, but the running groups continue. The first node
 * that has disk space again becomes the leader. */
static void test_both_cannot_write(struct scenario_context *s)
{
        uint8_t leader = world_leader(s->w), first = (uint8_t)(s->seed % 2);

        set_disk_full(s, leader, true);
        scenario_run_for_fraction_of(s, span_ms(300));
        set_disk_full(s, scenario_other_node(s, leader), true);
        scenario_run_for(s, span_s(20));
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect_max_outage(s, g, SPAN_ZERO);
        set_disk_full(s, first, false);
        scenario_run_for(s, span_s(4));
        scenario_expect(s, world_leader(s->w) == first,
                        "the leader is node %d; expected the node whose disk was freed", world_leader(s->w));
        (void)expect_switchover_works(s);
        scenario_expect_max_outage(s, 1, SPAN_ZERO);
}

/* Fills and frees the disks of the leader and of other nodes at random times. */
static void test_disks_fill_and_are_freed(struct scenario_context *s)
{
        uint8_t full = world_leader(s->w);

        for (int i = 0; i < 20; i++) {
                set_disk_full(s, full, true);
                scenario_run_for(s, span_ms(world_random(s->w, 1500)));
                set_disk_full(s, full, false);
                scenario_run_for(s, span_ms(world_random(s->w, 300)));
                full = world_random(s->w, 3) ? world_leader(s->w) : 0;
                full = full == NODE_NONE ? 0 : full;
        }
        scenario_run_for(s, span_s(3));
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect_max_outage(s, g, SPAN_ZERO);
        scenario_expect(s, world_move_count(s->w, 0) + world_move_count(s->w, 1) == 0,
                        "a group moved to another node");
}

/* Restarts a node whose disk is full. Incrementing the boot counter needs no new disk blocks, so it succeeds
 * and the node's persistent state stays valid. The node can vote again as soon as it has disk space. */
static void test_restart_with_full_disk(struct scenario_context *s)
{
        uint8_t node = (uint8_t)(s->seed % 2);

        set_disk_full(s, node, true);
        scenario_run_for_fraction_of(s, span_s(2));
        if (s->seed % 3)
                world_restart_haven(s->w, node, span_ms(100));
        else
                world_power_off(s->w, node);
        scenario_expect_settled_within(s, span_s(3));
        world_power_on(s->w, node);
        scenario_run_for(s, span_s(8));
        scenario_expect_settled_within(s, SPAN_ZERO);
        scenario_expect(s, world_leader(s->w) == scenario_other_node(s, node),
                        "the leader is node %d; expected the node that did not restart", world_leader(s->w));
        set_disk_full(s, node, false);
        scenario_run_for(s, span_s(3));
        world_power_off(s->w, scenario_other_node(s, node));
        scenario_expect_settled_within(s, span_s(2));
}

/* Tests a node with a full disk that can send but not receive. The node has reported that it cannot vote, but
 * its disk is freed later. The peer must not keep relying on that report, or both nodes would run the
 * groups. */
static void test_full_disk_with_one_way_link(struct scenario_context *s)
{
        uint8_t full = (uint8_t)(s->seed % 2), other = scenario_other_node(s, full);

        set_disk_full(s, full, true);
        scenario_run_for(s, span_s(2));
        scenario_cut_one_way(s, other, full, true);
        scenario_run_for_fraction_of(s, span_s(2));
        set_disk_full(s, full, false);
        scenario_run_for(s, span_s(5));
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect(s, world_split_brain_time(s->w, g).us == 0,
                                "split brain: group%u ran on two nodes during a one-way link failure", g);
        scenario_cut_one_way(s, other, full, false);
        scenario_expect_settled_within(s, span_s(5));
}

/* Tests a returning node that can write its state file, but has missed changes to the replicated state. The
 * node must receive those changes before it replaces the leader, whose disk is full. */
static void test_node_returns_with_stale_state(struct scenario_context *s)
{
        uint8_t leader = world_leader(s->w), other = scenario_other_node(s, leader);

        world_power_off(s->w, other);
        scenario_expect_settled_within(s, span_s(3));
        scenario_issue_command(s, COMMAND_STOP, 1, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 1, NODE_NONE);
        set_disk_full(s, leader, true);
        scenario_run_for_fraction_of(s, span_s(1));
        world_power_on(s->w, other);
        scenario_run_for(s, span_s(6));
        scenario_expect(s, world_leader(s->w) == other, "the leader is node %d; expected the returning node",
                        world_leader(s->w));
        scenario_expect_holder(s, 1, NODE_NONE); /* the stop command is still in effect */
        scenario_expect(s, world_group_holder(s->w, 0) != NODE_NONE, "group0 is not running on any node");
}

/* Fills the disk of the node that would be the first to request votes after the leader fails. The other nodes
 * must not waste their votes on that node. */
static void test_first_candidate_cannot_write(struct scenario_context *s)
{
        uint8_t leader;

        set_disk_full(s, 0, true);
        scenario_run_for(s, span_s(3));
        leader = world_leader(s->w);
        scenario_expect(s, leader != 0 && leader != NODE_NONE,
                        "the leader is node %d; expected a node with free disk space", leader);
        scenario_move_group(s, 0, leader == 4 ? 3 : 4);
        scenario_run_for(s, span_s(2));
        scenario_run_for_fraction_of(s, span_ms(100));
        world_reset_stats(s->w);
        world_power_off(s->w, leader);
        scenario_expect_settled_within(s, span_s(2));
        scenario_expect_max_outage(s, 0, SPAN_ZERO);
}

const struct scenario scenarios_disk_full[] = {
        {"full-disk-leader-is-replaced-pair",
         "with two nodes, a leader whose disk is full is replaced without an outage",
         {.nodes = 2},
         test_leader_with_full_disk_yields},
        {"full-disk-leader-is-replaced",
         "with three nodes, a leader whose disk is full is replaced without an outage",
         {.nodes = 3},
         test_leader_with_full_disk_yields},
        {"full-disk-leader-is-replaced-witness",
         "with a witness, a leader whose disk is full is replaced without an outage",
         {.nodes = 2, .arbiter = &arbiter_witness},
         test_leader_with_full_disk_yields},
        {"full-disk-leader-is-replaced-disk",
         "with an arbiter disk, a leader whose local disk is full is replaced without an outage",
         {.nodes = 2, .arbiter = &arbiter_disk},
         test_leader_with_full_disk_yields},
        {"full-disk-leader-is-replaced-etcd",
         "with etcd, a leader whose disk is full is replaced without an outage",
         {.nodes = 2, .arbiter = &arbiter_etcd},
         test_leader_with_full_disk_yields},
        {"full-disk-leader-is-replaced-fence",
         "with the fence arbiter, a leader whose disk is full is replaced without an outage",
         {.nodes = 2, .arbiter = &arbiter_fence, .fence = true},
         test_leader_with_full_disk_yields},
        {"full-disk-survivor-waits-for-space",
         "a surviving node whose disk is full takes over as soon as it has disk space again",
         {.nodes = 2},
         test_survivor_cannot_write},
        {"full-disks-stop-no-group",
         "groups keep running while the disks of both nodes are full",
         {.nodes = 2},
         test_both_cannot_write},
        {"disks-fill-and-are-freed",
         "with two nodes, no group stops or moves when disks fill up and are freed at random",
         {.nodes = 2},
         test_disks_fill_and_are_freed},
        {"disks-of-three-fill-and-are-freed",
         "with three nodes, no group stops or moves when disks fill up and are freed at random",
         {.nodes = 3},
         test_disks_fill_and_are_freed},
        {"restarts-on-a-full-disk",
         "a node that restarts with a full disk can take over once it has disk space again",
         {.nodes = 2},
         test_restart_with_full_disk},
        {"full-disk-successor-catches-up",
         "a returning node catches up before it replaces a leader whose disk is full",
         {.nodes = 2},
         test_node_returns_with_stale_state},
        {"full-disk-successor-catches-up-despite-loss",
         "despite packet loss, a node catches up before it replaces a leader whose disk is full",
         {.nodes = 2, .loss = 0.4},
         test_node_returns_with_stale_state},
        {"full-disk-does-not-block-election",
         "a full disk on the first candidate does not block the election of another node",
         {.nodes = 5},
         test_first_candidate_cannot_write},
        {"full-disk-one-way-link-is-safe",
         "no split brain occurs if a full disk is freed on a node that can send but not receive",
         {.nodes = 2},
         test_full_disk_with_one_way_link},
        {0},
};
