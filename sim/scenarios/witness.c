/* Scenarios with an even number of nodes and a witness. The witness is a strong arbiter, so a group must
 * never have two owners. */
#include "scenarios/scenario.h"

#include "world/arbiter_model.h"
#include "world/witness.h"

#define TAKEN_WITHIN span_ms(570)

/* Checks the outcome of a partition: one node holds both groups, and its own group was never interrupted. */
static void expect_one_side(struct stage *s)
{
        uint8_t side = world_holder(s->w, 0);

        expect(s, side != NODE_NONE, "nobody holds group0");
        expect_holder(s, 1, side);
        if (side == NODE_NONE)
                return;
        expect_unheld_at_most(s, side, SPAN_ZERO);
        expect_unheld_at_most(s, !side, TAKEN_WITHIN);
        for (uint8_t g = 0; g < 2; g++)
                expect(s, world_both_held(s->w, g).us == 0, "two held group%u", g);
}

static void restarted_in_a_split(struct stage *s)
{
        world_isolate(s->w, 0, true);
        stage_run(s, span_s(3));
        stage_wait_some(s, span_ms(100));
        witness_off(s->w);
        stage_run(s, span_ms(30));
        witness_on(s->w);
        stage_run(s, span_s(3));
        expect_one_side(s);
}

/* Tests rule 6. The old leader sends a request while its lease is still valid without the witness. The
 * request arrives after the witness has voted for the other node and then lost its state. Such a request must
 * not readmit the witness. */
static void asked_before_it_forgot(struct stage *s)
{
        uint8_t old = world_leader(s->w), next = !old;
        const struct cluster *brain = world_brain(s->w, next);

        stage_wait_some(s, span_ms(100));
        witness_late(s->w, old, span_ms(130));
        world_cut_pair(s->w, 0, 1, true);
        for (int ms = 0; ms < 300; ms++)
                if (cluster_leader(brain) != next || cluster_committed(brain).term != cluster_term(brain))
                        stage_run(s, span_ms(1));
        expect(s, cluster_leader(brain) == next, "the witness did not vote for the other");
        world_arbiter_memory(s->w, ARBITER_LOST);
        witness_late(s->w, old, span_ms(400 + 4 * (int64_t)s->seed));
        stage_run(s, span_ms(610));
        witness_late(s->w, old, SPAN_ZERO);
        stage_run(s, span_s(2));
        for (uint8_t g = 0; g < 2; g++)
                expect_holder(s, g, NODE_NONE); /* until the nodes are connected again */
        world_cut_pair(s->w, 0, 1, false);
        stage_run(s, span_s(5));
        expect_settles(s, span_s(5));
        expect_told(s, world_story(s->w), "the arbiter (quorum tiebreaker) can vote again");
}

/* Tests rule 20. Both nodes start in a partition, and request a vote for the same term. The first node's
 * requests are delayed, so that the second node asks between the first node's vote and its first renewal. */
static void voted_already(struct stage *s)
{
        for (uint8_t i = 0; i < 2; i++)
                world_power_off(s->w, i);
        stage_run(s, span_s(1));
        world_cut_pair(s->w, 0, 1, true);
        witness_late(s->w, 0, span_us(7000 + 500 * (int64_t)s->seed));
        for (uint8_t i = 0; i < 2; i++)
                world_power_on(s->w, i);
        stage_run(s, span_s(3));
        uint8_t side = world_holder(s->w, 0);
        expect(s, side != NODE_NONE, "nobody holds group0");
        expect_holder(s, 1, side);
}

/* Tests rules 4 and 20. The leader's renewals are delayed, so the witness elects the other node. A late
 * request of the older term must not renew a lease, and the old leader must step down when it learns of the
 * higher term. */
static void renews_no_older_term(struct stage *s)
{
        uint8_t old = world_leader(s->w), next = !old;

        stage_wait_some(s, span_ms(100));
        witness_late(s->w, old, span_ms(130));
        world_cut_pair(s->w, 0, 1, true);
        stage_run(s, span_s(3));
        for (uint8_t g = 0; g < 2; g++) {
                expect(s, world_both_held(s->w, g).us == 0, "two held group%u", g);
                expect_holder(s, g, next);
        }
        witness_late(s->w, old, SPAN_ZERO);
        world_cut_pair(s->w, 0, 1, false);
        expect_settles(s, span_s(5));
}

/* Tests a witness with a slow disk. The node repeats its requests while it waits. A late reply is still
 * valid, and the lease that it grants starts at the time of its request. */
static void slow(struct stage *s)
{
        witness_slow(s->w, span_ms(60 + (int64_t)s->seed * 4));
        stage_wait_some(s, span_ms(100));
        world_power_off(s->w, 0);
        stage_run(s, span_s(6));
        for (uint8_t g = 0; g < 2; g++)
                expect_holder(s, g, 1);
        witness_slow(s->w, span_s(2)); /* plain renewals need no disk write */
        stage_run(s, span_s(3));
        for (uint8_t g = 0; g < 2; g++)
                expect_holder(s, g, 1);
}

/* Splits four nodes into halves. One half forms a quorum with the witness, and the other half has none. */
static void four_split(struct stage *s)
{
        stage_wait_some(s, span_ms(100));
        for (uint8_t near = 0; near < 2; near++)
                for (uint8_t far = 2; far < 4; far++)
                        world_cut_pair(s->w, near, far, true);
        stage_run(s, span_s(3));
        for (uint8_t g = 0; g < 2; g++)
                expect_unheld_at_most(s, g, SPAN_ZERO); /* the leader's half continues without interruption */
        expect(s, world_leader(s->w) < 2, "the leader's half does not lead");
}

const struct scenario scenarios_witness[] = {
        {"witness-restarted-in-a-split",
         "its restart is not noticed",
         {.nodes = 2, .arbiter = &arbiter_witness},
         restarted_in_a_split},
        {"witness-asked-before-it-forgot",
         "a question that was long on its way readmits nobody",
         {.nodes = 2, .arbiter = &arbiter_witness},
         asked_before_it_forgot},
        {"witness-voted-already",
         "one vote in a term",
         {.nodes = 2, .arbiter = &arbiter_witness},
         voted_already},
        {"witness-renews-no-older-term",
         "a leader that was replaced leads no more",
         {.nodes = 2, .arbiter = &arbiter_witness},
         renews_no_older_term},
        {"witness-slow", "late answers are answers", {.nodes = 2, .arbiter = &arbiter_witness}, slow},
        {"witness-four-nodes-split",
         "two of four and the witness go on",
         {.nodes = 4, .arbiter = &arbiter_witness},
         four_split},
        {0},
};
