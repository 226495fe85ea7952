/* Scenarios with two nodes and etcd as the arbiter. etcd has no clock and makes no decisions, so these
 * scenarios test delayed replies and concurrent writes. strong_arbiter.c tests the promises that all
 * strong arbiters share. */
#include "scenarios/scenario.h"

#include "world/arbiter_model.h"
#include "world/etcd_arbiter.h"

/* Runs until the node's lease is renewed. Returns false if that takes more than 500 ms. */
static bool run_to_renewal(struct stage *s, uint8_t node)
{
        const struct cluster_promise *promise = cluster_promise(world_brain(s->w, node));
        instant before = promise->lease_end;

        for (int64_t us = 0; us < 500000 && promise->lease_end.us == before.us; us += 200)
                stage_run(s, span_us(200));
        return promise->lease_end.us != before.us;
}

/* Tests rule 24: a lease starts before the request is sent. The leader's request takes so long that little of
 * the lease remains when the reply arrives. The leader then loses its connection to etcd. */
static void answers_near_the_end(struct stage *s)
{
        world_isolate(s->w, 0, true);
        stage_run(s, span_ms(1500));
        stage_wait_some(s, span_ms(600)); /* by now the other node is requesting votes in vain */
        uint8_t leader = world_leader(s->w);
        expect(s, leader != NODE_NONE, "nobody leads by etcd");
        if (leader == NODE_NONE)
                return;
        expect(s, run_to_renewal(s, leader), "nothing renews its lease");
        etcd_late(s->w, leader, SPAN_ZERO, span_ms(160));
        (void)run_to_renewal(s, leader); /* fails if the other node was faster */
        world_arbiter_cut(s->w, leader, true);
        stage_run(s, span_s(3));
        for (uint8_t g = 0; g < 2; g++) {
                expect(s, world_both_held(s->w, g).us == 0, "two held group%u", g);
                expect_holder(s, g, !leader);
        }
}

/* Tests rule 24. Both nodes start in a partition, and read the same value of the key. The second node's
 * compare-and-swap fails, so the node reads again and finds the vote for its peer. */
static void both_write(struct stage *s)
{
        for (uint8_t i = 0; i < 2; i++)
                world_power_off(s->w, i);
        stage_run(s, span_s(1));
        world_cut_pair(s->w, 0, 1, true);
        etcd_late(s->w, 0, span_us(3000 + 300 * (int64_t)s->seed), SPAN_ZERO);
        for (uint8_t i = 0; i < 2; i++)
                world_power_on(s->w, i);
        stage_run(s, span_s(3));
        uint8_t side = world_holder(s->w, 0);
        expect(s, side != NODE_NONE, "nobody holds group0");
        expect_holder(s, 1, side);
}

/* Restores a backup of etcd. Later writes give the key exactly the revision and the number of renewals that
 * the follower saw before the restore. The follower must still notice that the leader has renewed its
 * lease. */
static void backup_catches_up(struct stage *s)
{
        uint8_t leader, other;

        world_cut_pair(s->w, 0, 1, true);
        stage_run(s, span_s(2));
        stage_wait_some(s, span_ms(100));
        leader = world_leader(s->w);
        expect(s, leader != NODE_NONE && run_to_renewal(s, leader), "nobody leads by etcd");
        if (leader == NODE_NONE)
                return;
        other = stage_other(s, leader);
        world_arbiter_memory(s->w, ARBITER_KEPT);
        expect(s, run_to_renewal(s, leader), "nothing renews its lease");
        world_arbiter_cut(s->w, leader, true);
        world_cut_pair(s->w, 0, 1, false);
        stage_run(s, span_s(5)); /* in normal operation, the follower reads the key occasionally */
        world_arbiter_cut(s->w, leader, false);
        stage_run(s, span_s(2));
        expect(s, world_leader(s->w) == leader, "another leads");
        world_arbiter_memory(s->w, ARBITER_PUT_BACK);
        world_cut_pair(s->w, 0, 1, true);
        stage_run(s, span_ms(100));
        int64_t revision = etcd_revision(s->w);
        for (int64_t us = 0; us < 300000 && etcd_revision(s->w) == revision; us += 200)
                stage_run(s, span_us(200));
        stage_run(s, span_ms(3)); /* lets the reply reach the leader */
        world_arbiter_cut(s->w, leader, true);
        stage_run(s, span_s(3));
        for (uint8_t g = 0; g < 2; g++) {
                expect(s, world_both_held(s->w, g).us == 0, "two held group%u", g);
                expect_holder(s, g, other);
        }
}

/* Tests rule 24. One node is the leader for so long that it renews its lease by reading etcd instead of
 * writing. The other node cannot see these renewals, so it must change the key before it requests a vote. It
 * must get the vote only after the leader has really lost its connection to etcd. */
static void renews_quietly(struct stage *s)
{
        world_isolate(s->w, 0, true);
        stage_run(s, span_s(5));
        uint8_t leader = world_leader(s->w), side = world_holder(s->w, 0);
        expect(s, leader != NODE_NONE && side == leader, "nobody leads by etcd");
        if (leader == NODE_NONE)
                return;
        stage_run(s, span_s(20));
        expect_holder(s, 0, side);
        expect_holder(s, 1, side);
        world_arbiter_cut(s->w, leader, true);
        stage_run(s, span_s(5));
        for (uint8_t g = 0; g < 2; g++) {
                expect(s, world_both_held(s->w, g).us == 0, "two held group%u", g);
                expect_holder(s, g, !leader);
        }
}

const struct scenario scenarios_etcd[] = {
        {"etcd-answers-near-the-end-of-the-lease",
         "it counts from before the request",
         {.nodes = 2, .arbiter = &arbiter_etcd},
         answers_near_the_end},
        {"etcd-both-write", "one of two swaps is done", {.nodes = 2, .arbiter = &arbiter_etcd}, both_write},
        {"etcd-backup-catches-up",
         "a renewal that looks like one seen before is another",
         {.nodes = 2, .arbiter = &arbiter_etcd},
         backup_catches_up},
        {"etcd-renews-quietly",
         "who cannot see renewals wakes the holder first",
         {.nodes = 2, .arbiter = &arbiter_etcd},
         renews_quietly},
        {0},
};
