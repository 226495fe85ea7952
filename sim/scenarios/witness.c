/* Scenarios with an even number of nodes and a witness. The witness is a strong arbiter, so a group must
 * never have two owners. */
#include "scenarios/scenario.h"

#include "world/arbiter_model.h"

#define FAILOVER_TIME_MAX span_ms(570)

/* Checks the outcome of a partition: one node holds both groups, and its own group was never interrupted. */
static void expect_one_side_holds_all(struct scenario_context *s)
{
        uint8_t side = world_group_holder(s->w, 0);

        scenario_expect(s, side != NODE_NONE, "no node runs group0");
        scenario_expect_holder(s, 1, side);
        if (side == NODE_NONE)
                return;
        scenario_expect_max_outage(s, side, SPAN_ZERO);
        scenario_expect_max_outage(s, !side, FAILOVER_TIME_MAX);
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect(s, world_split_brain_time(s->w, g).us == 0,
                                "group%u ran on two nodes at once", g);
}

static void test_witness_restart_in_partition(struct scenario_context *s)
{
        world_isolate_node(s->w, 0, true);
        scenario_run_for(s, span_s(3));
        scenario_run_for_fraction_of(s, span_ms(100));
        world_witness_power_off(s->w);
        scenario_run_for(s, span_ms(30));
        world_witness_power_on(s->w);
        scenario_run_for(s, span_s(3));
        expect_one_side_holds_all(s);
}

/* Tests rule 6. A witness that has lost its state may be readmitted as a voter only by a leader whose lease
 * does not depend on the witness. The old leader sends a request while it has such a lease. The request
 * arrives after the witness has voted for the other node and has lost its state, so it must not readmit the
 * witness. */
static void test_stale_request_cannot_readmit(struct scenario_context *s)
{
        uint8_t old = world_leader(s->w), next = !old;
        const struct cluster *cluster = world_node_cluster(s->w, next);

        scenario_run_for_fraction_of(s, span_ms(100));
        world_witness_delay_requests(s->w, old, span_ms(130));
        world_cut_links_between(s->w, 0, 1, true);
        for (int ms = 0; ms < 300; ms++)
                if (cluster_leader(cluster) != next ||
                    cluster_committed_version(cluster).term != cluster_term(cluster))
                        scenario_run_for(s, span_ms(1));
        scenario_expect(s, cluster_leader(cluster) == next,
                        "the witness did not elect the old leader's peer");
        world_change_arbiter_state(s->w, ARBITER_STATE_DELETE);
        world_witness_delay_requests(s->w, old, span_ms(400 + 4 * (int64_t)s->seed));
        scenario_run_for(s, span_ms(610));
        world_witness_delay_requests(s->w, old, SPAN_ZERO);
        scenario_run_for(s, span_s(2));
        for (uint8_t g = 0; g < 2; g++)
                /* No node may run a group until the nodes are connected again. */
                scenario_expect_holder(s, g, NODE_NONE);
        world_cut_links_between(s->w, 0, 1, false);
        scenario_run_for(s, span_s(5));
        scenario_expect_settled_within(s, span_s(5));
        scenario_expect_logged(s, world_drain_log(s->w), "the arbiter can vote again");
}

/* Tests rule 20. Both nodes start in a partition, and request the witness's vote for the same term. The first
 * node's requests are delayed, so that the second node asks after the witness has voted for the first, but
 * before the first has renewed its lease. */
static void test_one_vote_per_term(struct scenario_context *s)
{
        for (uint8_t i = 0; i < 2; i++)
                world_power_off(s->w, i);
        scenario_run_for(s, span_s(1));
        world_cut_links_between(s->w, 0, 1, true);
        world_witness_delay_requests(s->w, 0, span_us(7000 + 500 * (int64_t)s->seed));
        for (uint8_t i = 0; i < 2; i++)
                world_power_on(s->w, i);
        scenario_run_for(s, span_s(3));
        uint8_t side = world_group_holder(s->w, 0);
        scenario_expect(s, side != NODE_NONE, "no node runs group0");
        scenario_expect_holder(s, 1, side);
}

/* Tests rules 4 and 20. The leader's renewals are delayed, so the witness elects the other node. A late
 * request of the older term must not renew a lease, and the old leader must step down when it learns of the
 * higher term. */
static void test_no_renewal_for_older_term(struct scenario_context *s)
{
        uint8_t old = world_leader(s->w), next = !old;

        scenario_run_for_fraction_of(s, span_ms(100));
        world_witness_delay_requests(s->w, old, span_ms(130));
        world_cut_links_between(s->w, 0, 1, true);
        scenario_run_for(s, span_s(3));
        for (uint8_t g = 0; g < 2; g++) {
                scenario_expect(s, world_split_brain_time(s->w, g).us == 0,
                                "group%u ran on two nodes at once", g);
                scenario_expect_holder(s, g, next);
        }
        world_witness_delay_requests(s->w, old, SPAN_ZERO);
        world_cut_links_between(s->w, 0, 1, false);
        scenario_expect_settled_within(s, span_s(5));
}

/* Tests a witness with a slow disk. The node repeats its requests while it waits. A late reply is still
 * valid, and the lease that it grants starts at the time of its request. */
static void test_slow_witness_disk(struct scenario_context *s)
{
        world_witness_set_disk_delay(s->w, span_ms(60 + (int64_t)s->seed * 4));
        scenario_run_for_fraction_of(s, span_ms(100));
        world_power_off(s->w, 0);
        scenario_run_for(s, span_s(6));
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect_holder(s, g, 1);
        /* Lease renewals must keep working, because they need no disk write on the witness. */
        world_witness_set_disk_delay(s->w, span_s(2));
        scenario_run_for(s, span_s(3));
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect_holder(s, g, 1);
}

/* Splits four nodes into halves. One half forms a quorum with the witness, and the other half has none. */
static void test_four_nodes_split_in_half(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(100));
        for (uint8_t near = 0; near < 2; near++)
                for (uint8_t far = 2; far < 4; far++)
                        world_cut_links_between(s->w, near, far, true);
        scenario_run_for(s, span_s(3));
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect_max_outage(s, g,
                                           SPAN_ZERO); /* the leader's half continues without interruption */
        scenario_expect(s, world_leader(s->w) < 2,
                        "neither node 0 nor node 1 is the leader after the partition");
}

const struct scenario scenarios_witness[] = {
        {"witness-restarted-in-a-split",
         "a witness restart during a partition does not interrupt the groups",
         {.nodes = 2, .arbiter = &arbiter_witness},
         test_witness_restart_in_partition},
        {"witness-ignores-delayed-readmission",
         "a delayed request from a former leader cannot readmit a witness that lost its state",
         {.nodes = 2, .arbiter = &arbiter_witness},
         test_stale_request_cannot_readmit},
        {"witness-votes-once-per-term",
         "the witness votes for only one candidate per term",
         {.nodes = 2, .arbiter = &arbiter_witness},
         test_one_vote_per_term},
        {"witness-renews-no-older-term",
         "the witness does not renew the lease of a leader from an older term",
         {.nodes = 2, .arbiter = &arbiter_witness},
         test_no_renewal_for_older_term},
        {"witness-slow",
         "failover and lease renewal work when the witness has a slow disk",
         {.nodes = 2, .arbiter = &arbiter_witness},
         test_slow_witness_disk},
        {"witness-four-nodes-split",
         "when four nodes split in half, the leader's half keeps its quorum through the witness",
         {.nodes = 4, .arbiter = &arbiter_witness},
         test_four_nodes_split_in_half},
        {0},
};
