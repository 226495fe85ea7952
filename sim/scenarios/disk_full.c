/* Scenarios with nodes that cannot write their state file, because the disk is full, read-only or broken
 * (rule 33). Such a node must not be elected, and must not block the nodes that can write. */
#include "scenarios/scenario.h"
#include "world/arbiter_model.h"

#include <string.h>

static void fill(struct stage *s, uint8_t node, bool full)
{
        world_disk(s->w, node, SPAN_ZERO, full);
}

static uint8_t move_and_back(struct stage *s)
{
        uint8_t was = world_holder(s->w, 0), to = stage_other(s, was);

        stage_move(s, 0, to);
        stage_run(s, span_s(2));
        expect_holder(s, 0, to);
        return to;
}

/* Checks that the leadership passes to a node that can write, without interrupting any group. */
static void leader_gives_way(struct stage *s)
{
        uint8_t leader = world_leader(s->w);

        fill(s, leader, true);
        stage_wait_some(s, span_ms(100));
        stage_run(s, span_s(3));
        expect(s, world_leader(s->w) != leader && world_leader(s->w) != NODE_NONE, "node %d leads",
               world_leader(s->w));
        expect_told(s, world_story(s->w), "cannot write its state: the disk is full");
        for (uint8_t g = 0; g < 2; g++)
                expect_unheld_at_most(s, g, SPAN_ZERO);
        expect(s, world_moves(s->w, 0) + world_moves(s->w, 1) == 0, "something moved");
        (void)move_and_back(s);
        fill(s, leader, false);
        stage_run(s, span_s(3));
        expect_told(s, world_story(s->w), "can write its state again");
        world_power_off(s->w, world_leader(s->w));
        expect_settles(s, span_s(5));
}

/* Powers off the only node that can write. Its groups must fail over as soon as the survivor has disk space
 * again, without an operator's command. */
static void survivor_cannot_write(struct stage *s)
{
        uint8_t leader = world_leader(s->w), other = stage_other(s, leader);
        struct survival survival;
        char text[160];

        fill(s, other, true);
        stage_wait_some(s, span_s(2));
        stage_run(s, span_s(1));
        survival = cluster_survival(world_brain(s->w, leader), (instant){world_now(s->w).us});
        survival_text(&survival, text, sizeof(text));
        expect(s, strstr(text, "cannot write its state: the disk is full") != NULL, "survives: %s", text);
        (void)move_and_back(s);
        world_power_off(s->w, leader);
        stage_run(s, span_s(5));
        expect(s, world_leader(s->w) == NODE_NONE, "one leads that cannot write");
        fill(s, other, false);
        expect_settles(s, span_s(3));
}

/* Fills the disks of both nodes. No decision is possible, but the running groups continue. The first node
 * that has disk space again becomes the leader. */
static void both_cannot_write(struct stage *s)
{
        uint8_t leader = world_leader(s->w), first = (uint8_t)(s->seed % 2);

        fill(s, leader, true);
        stage_wait_some(s, span_ms(300));
        fill(s, stage_other(s, leader), true);
        stage_run(s, span_s(20));
        for (uint8_t g = 0; g < 2; g++)
                expect_unheld_at_most(s, g, SPAN_ZERO);
        fill(s, first, false);
        stage_run(s, span_s(4));
        expect(s, world_leader(s->w) == first, "node %d leads", world_leader(s->w));
        (void)move_and_back(s);
        expect_unheld_at_most(s, 1, SPAN_ZERO);
}

/* Fills and frees the disks of the leader and of other nodes at random times. */
static void disks_fill_and_are_freed(struct stage *s)
{
        uint8_t full = world_leader(s->w);

        for (int i = 0; i < 20; i++) {
                fill(s, full, true);
                stage_run(s, span_ms(world_random(s->w, 1500)));
                fill(s, full, false);
                stage_run(s, span_ms(world_random(s->w, 300)));
                full = world_random(s->w, 3) ? world_leader(s->w) : 0;
                full = full == NODE_NONE ? 0 : full;
        }
        stage_run(s, span_s(3));
        for (uint8_t g = 0; g < 2; g++)
                expect_unheld_at_most(s, g, SPAN_ZERO);
        expect(s, world_moves(s->w, 0) + world_moves(s->w, 1) == 0, "something moved");
}

/* Restarts a node whose disk is full. The boot counter needs no new disk blocks, so the node's state stays
 * valid. The node can vote again as soon as it has disk space. */
static void restarts_on_a_full_disk(struct stage *s)
{
        uint8_t node = (uint8_t)(s->seed % 2);

        fill(s, node, true);
        stage_wait_some(s, span_s(2));
        if (s->seed % 3)
                world_restart_haven(s->w, node, span_ms(100));
        else
                world_power_off(s->w, node);
        expect_settles(s, span_s(3));
        world_power_on(s->w, node);
        stage_run(s, span_s(8));
        expect_settles(s, SPAN_ZERO);
        expect(s, world_leader(s->w) == stage_other(s, node), "node %d leads", world_leader(s->w));
        fill(s, node, false);
        stage_run(s, span_s(3));
        world_power_off(s->w, stage_other(s, node));
        expect_settles(s, span_s(2));
}

/* Tests a cluster in which one node runs an older release. That release does not know that a leader with a
 * full disk should be replaced, so the leader stays in office. No group may be interrupted. */
static void beside_the_release_before(struct stage *s)
{
        uint8_t leader = world_leader(s->w), older = (uint8_t)(s->seed % 2);

        world_older_release(s->w, older);
        fill(s, leader, true);
        stage_run(s, span_s(3));
        stage_wait_some(s, span_s(5));
        for (uint8_t g = 0; g < 2; g++)
                expect_unheld_at_most(s, g, SPAN_ZERO);
        fill(s, leader, false);
        stage_run(s, span_s(2));
        (void)move_and_back(s);
}

/* Tests a node with a full disk that can send but not receive. The node has reported that it cannot vote, but
 * its disk is freed later. The peer must not keep relying on that report, or both nodes would run the
 * groups. */
static void one_way_to_who_cannot_write(struct stage *s)
{
        uint8_t full = (uint8_t)(s->seed % 2), other = stage_other(s, full);

        fill(s, full, true);
        stage_run(s, span_s(2));
        stage_cut_way(s, other, full, true);
        stage_wait_some(s, span_s(2));
        fill(s, full, false);
        stage_run(s, span_s(5));
        for (uint8_t g = 0; g < 2; g++)
                expect(s, world_both_held(s->w, g).us == 0, "two held group%u over a one-way link", g);
        stage_cut_way(s, other, full, false);
        expect_settles(s, span_s(5));
}

/* Tests a returning node that can write, but lacks the decisions made in its absence. It must receive them
 * before it replaces the leader whose disk is full. */
static void back_with_an_older_document(struct stage *s)
{
        uint8_t leader = world_leader(s->w), other = stage_other(s, leader);

        world_power_off(s->w, other);
        expect_settles(s, span_s(3));
        stage_order(s, ORDER_STOP, 1, NODE_NONE, SPAN_ZERO);
        stage_run(s, span_s(2));
        expect_holder(s, 1, NODE_NONE);
        fill(s, leader, true);
        stage_wait_some(s, span_s(1));
        world_power_on(s->w, other);
        stage_run(s, span_s(6));
        expect(s, world_leader(s->w) == other, "node %d leads", world_leader(s->w));
        expect_holder(s, 1, NODE_NONE); /* the stop command is still in effect */
        expect(s, world_holder(s->w, 0) != NODE_NONE, "group0 has no holder");
}

/* Fills the disk of the node that would be the first to request votes after the leader fails. The other nodes
 * must not waste their votes on that node. */
static void first_in_rank_cannot_write(struct stage *s)
{
        uint8_t leader;

        fill(s, 0, true);
        stage_run(s, span_s(3));
        leader = world_leader(s->w);
        expect(s, leader != 0 && leader != NODE_NONE, "node %d leads", leader);
        stage_move(s, 0, leader == 4 ? 3 : 4);
        stage_run(s, span_s(2));
        stage_wait_some(s, span_ms(100));
        world_reset_figures(s->w);
        world_power_off(s->w, leader);
        expect_settles(s, span_s(2));
        expect_unheld_at_most(s, 0, SPAN_ZERO);
}

const struct scenario scenarios_memory[] = {
        {"leader-cannot-write-of-two", "the other leads", {.nodes = 2}, leader_gives_way},
        {"leader-cannot-write-of-three", "the same", {.nodes = 3}, leader_gives_way},
        {"leader-cannot-write-beside-a-witness",
         "the same",
         {.nodes = 2, .arbiter = &arbiter_witness},
         leader_gives_way},
        {"leader-cannot-write-beside-a-disk",
         "the same",
         {.nodes = 2, .arbiter = &arbiter_disk},
         leader_gives_way},
        {"leader-cannot-write-beside-etcd",
         "the same",
         {.nodes = 2, .arbiter = &arbiter_etcd},
         leader_gives_way},
        {"leader-cannot-write-beside-fence-devices",
         "the same",
         {.nodes = 2, .arbiter = &arbiter_fence, .fence = true},
         leader_gives_way},
        {"survivor-cannot-write", "takes over once there is room", {.nodes = 2}, survivor_cannot_write},
        {"both-cannot-write", "what runs goes on", {.nodes = 2}, both_cannot_write},
        {"disks-fill-and-are-freed", "at any time", {.nodes = 2}, disks_fill_and_are_freed},
        {"disks-of-three-fill-and-are-freed", "the same", {.nodes = 3}, disks_fill_and_are_freed},
        {"restarts-on-a-full-disk", "keeps its place", {.nodes = 2}, restarts_on_a_full_disk},
        {"cannot-write-beside-the-release-before", "nothing stops", {.nodes = 2}, beside_the_release_before},
        {"cannot-write-and-the-other-is-behind",
         "relieved once it has all",
         {.nodes = 2},
         back_with_an_older_document},
        {"cannot-write-and-the-word-is-lost",
         "the same",
         {.nodes = 2, .loss = 0.4},
         back_with_an_older_document},
        {"first-in-rank-cannot-write",
         "those who can do not wait for it",
         {.nodes = 5},
         first_in_rank_cannot_write},
        {"one-way-to-who-cannot-write", "no two owners", {.nodes = 2}, one_way_to_who_cannot_write},
        {0},
};
