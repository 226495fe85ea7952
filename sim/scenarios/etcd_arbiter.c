/* Scenarios with two nodes and etcd as the arbiter. etcd has no clock and makes no decisions, so these
 * scenarios test delayed replies and concurrent writes. strong_arbiter.c tests the promises that all
 * strong arbiters share. */
#include "scenarios/scenario.h"

#include "world/arbiter_model.h"

/* Runs until the node's lease is renewed. Returns false if that takes more than 500 ms. */
static bool run_until_lease_renewal(struct scenario_context *s, uint8_t node)
{
        const struct cluster_shared_state *shared = cluster_get_shared_state(world_node_cluster(s->w, node));
        instant before = shared->lease_end;

        for (int64_t us = 0; us < 500000 && shared->lease_end.us == before.us; us += 200)
                scenario_run_for(s, span_us(200));
        return shared->lease_end.us != before.us;
}

/* Tests rule 24: a lease is measured from the time just before the request is sent to etcd. The leader's
 * request takes so long that little of the lease remains when the reply arrives. The leader then loses its
 * connection to etcd. */
static void test_reply_near_lease_end(struct scenario_context *s)
{
        world_isolate_node(s->w, 0, true);
        scenario_run_for(s, span_ms(1500));
        scenario_run_for_fraction_of(s, span_ms(600)); /* by now the other node is requesting votes in vain */
        uint8_t leader = world_leader(s->w);
        scenario_expect(s, leader != NODE_NONE, "no leader was elected with etcd's vote");
        if (leader == NODE_NONE)
                return;
        scenario_expect(s, run_until_lease_renewal(s, leader), "the leader's lease was not renewed");
        world_etcd_set_delay(s->w, leader, SPAN_ZERO, span_ms(160));
        (void)run_until_lease_renewal(s, leader); /* fails if the other node was faster */
        world_cut_arbiter_link(s->w, leader, true);
        scenario_run_for(s, span_s(3));
        for (uint8_t g = 0; g < 2; g++) {
                scenario_expect(s, world_split_brain_time(s->w, g).us == 0,
                                "split brain: group%u ran on two nodes", g);
                scenario_expect_holder(s, g, !leader);
        }
}

/* Tests rule 24. Both nodes start in a partition, and read the same value of the etcd key that stores the
 * arbiter's vote. The second node's compare-and-swap fails, so the node reads again and finds the vote for
 * its peer. */
static void test_concurrent_writes(struct scenario_context *s)
{
        for (uint8_t i = 0; i < 2; i++)
                world_power_off(s->w, i);
        scenario_run_for(s, span_s(1));
        world_cut_links_between(s->w, 0, 1, true);
        world_etcd_set_delay(s->w, 0, span_us(3000 + 300 * (int64_t)s->seed), SPAN_ZERO);
        for (uint8_t i = 0; i < 2; i++)
                world_power_on(s->w, i);
        scenario_run_for(s, span_s(3));
        uint8_t side = world_group_holder(s->w, 0);
        scenario_expect(s, side != NODE_NONE, "group0 is not running on any node");
        scenario_expect_holder(s, 1, side);
}

/* Restores a backup of etcd. Later writes give the arbiter's key exactly the revision and the number of
 * renewals that the follower saw before the restore. The follower must still notice that the leader has
 * renewed its lease. */
static void test_restore_repeats_revision(struct scenario_context *s)
{
        uint8_t leader, other;

        world_cut_links_between(s->w, 0, 1, true);
        scenario_run_for(s, span_s(2));
        scenario_run_for_fraction_of(s, span_ms(100));
        leader = world_leader(s->w);
        scenario_expect(s, leader != NODE_NONE && run_until_lease_renewal(s, leader),
                        "no leader is renewing its lease through etcd");
        if (leader == NODE_NONE)
                return;
        other = scenario_other_node(s, leader);
        world_change_arbiter_state(s->w, ARBITER_STATE_BACK_UP);
        scenario_expect(s, run_until_lease_renewal(s, leader), "the leader's lease was not renewed");
        world_cut_arbiter_link(s->w, leader, true);
        world_cut_links_between(s->w, 0, 1, false);
        /* in normal operation, the follower reads the etcd key occasionally */
        scenario_run_for(s, span_s(5));
        world_cut_arbiter_link(s->w, leader, false);
        scenario_run_for(s, span_s(2));
        scenario_expect(s, world_leader(s->w) == leader, "the leader changed");
        world_change_arbiter_state(s->w, ARBITER_STATE_RESTORE);
        world_cut_links_between(s->w, 0, 1, true);
        scenario_run_for(s, span_ms(100));
        int64_t revision = world_etcd_revision(s->w);
        for (int64_t us = 0; us < 300000 && world_etcd_revision(s->w) == revision; us += 200)
                scenario_run_for(s, span_us(200));
        scenario_run_for(s, span_ms(3)); /* lets the reply reach the leader */
        world_cut_arbiter_link(s->w, leader, true);
        scenario_run_for(s, span_s(3));
        for (uint8_t g = 0; g < 2; g++) {
                scenario_expect(s, world_split_brain_time(s->w, g).us == 0,
                                "split brain: group%u ran on two nodes", g);
                scenario_expect_holder(s, g, other);
        }
}

/* Tests rule 24. One node is the leader for so long that it renews its lease by reading etcd instead of
 * writing. The other node cannot see these renewals, so it must change the key before it requests a vote. It
 * must get the vote only after the leader has really lost its connection to etcd. */
static void test_read_only_lease_renewal(struct scenario_context *s)
{
        world_isolate_node(s->w, 0, true);
        scenario_run_for(s, span_s(5));
        uint8_t leader = world_leader(s->w), side = world_group_holder(s->w, 0);
        scenario_expect(s, leader != NODE_NONE && side == leader,
                        "there is no leader, or the leader does not run group0");
        if (leader == NODE_NONE)
                return;
        scenario_run_for(s, span_s(20));
        scenario_expect_holder(s, 0, side);
        scenario_expect_holder(s, 1, side);
        world_cut_arbiter_link(s->w, leader, true);
        scenario_run_for(s, span_s(5));
        for (uint8_t g = 0; g < 2; g++) {
                scenario_expect(s, world_split_brain_time(s->w, g).us == 0,
                                "split brain: group%u ran on two nodes", g);
                scenario_expect_holder(s, g, !leader);
        }
}

const struct scenario scenarios_etcd_arbiter[] = {
        {"etcd-lease-counts-from-request",
         "a lease is measured from the sending of the request to etcd, not from the reply",
         {.nodes = 2, .arbiter = &arbiter_etcd},
         test_reply_near_lease_end},
        {"etcd-concurrent-writes-elect-one",
         "only one node wins the election when both nodes write the etcd key concurrently",
         {.nodes = 2, .arbiter = &arbiter_etcd},
         test_concurrent_writes},
        {"etcd-backup-catches-up",
         "a lease renewal is detected even if a restored etcd repeats an earlier revision",
         {.nodes = 2, .arbiter = &arbiter_etcd},
         test_restore_repeats_revision},
        {"etcd-renews-quietly",
         "a leader that renews its lease by reading etcd keeps its groups until it loses access",
         {.nodes = 2, .arbiter = &arbiter_etcd},
         test_read_only_lease_renewal},
        {0},
};
