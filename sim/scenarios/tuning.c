/* Scenarios for the automatic tuning of the heartbeat interval and the failure timeout, `dead`
 * (src/cluster/timing/delay_stats.h). Each measurement period lasts 50 ms here. Scenarios named "cheap" use
 * the shortest timeout that needs only ten heartbeats per second, which is 170 ms. */
#include "scenarios/scenario.h"

#include "world/arbiter_model.h"

static span node_failure_timeout(const struct scenario_context *s, uint8_t node)
{
        return cluster_timing(world_node_cluster(s->w, node)).dead;
}

static void expect_failure_timeout(struct scenario_context *s, int64_t least_ms, int64_t most_ms)
{
        for (uint8_t i = 0; i < 2; i++)
                scenario_expect(s,
                                node_failure_timeout(s, i).us >= least_ms * 1000 &&
                                        node_failure_timeout(s, i).us <= most_ms * 1000,
                                "the failure timeout is %.0f ms on node %u, expected %lld to %lld ms",
                                (double)node_failure_timeout(s, i).us / 1000, i, (long long)least_ms,
                                (long long)most_ms);
}

static void expect_nothing_moved(struct scenario_context *s)
{
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect(s, !world_move_count(s->w, g) && !world_time_without_holder(s->w, g).us,
                                "group%u moved or was interrupted", g);
}

/* Checks that the tuned failure timeout falls to its lower limit if there are no delays, and that a node
 * failure is detected that quickly. */
static void test_timeout_falls_without_delays(struct scenario_context *s)
{
        scenario_run_for(s, span_s(5));
        expect_failure_timeout(s, 60, 60);
        expect_nothing_moved(s);
        uint8_t owner = world_group_holder(s->w, 0);
        scenario_run_for_fraction_of(s, span_ms(15));
        world_power_off(s->w, owner);
        scenario_run_for(s, span_s(1));
        scenario_expect_settled_within(s, span_s(1));
        scenario_expect_max_outage(s, 0, span_ms(110));
}

/* Pauses haven-core repeatedly, for 50% longer in each iteration. The tuned failure timeout must grow fast
 * enough to stay longer than the pauses. */
static void test_timeout_grows_with_delays(struct scenario_context *s)
{
        scenario_run_for(s, span_s(5));
        for (span late = span_ms(8); late.us < 300000; late.us += late.us / 2) {
                for (uint32_t i = 0; i < 12; i++) {
                        scenario_run_for(s, span_us(150000 + world_random(s->w, 100000)));
                        world_pause_core(s->w, (uint8_t)(i % 2), late);
                        scenario_run_for(s, late);
                }
                scenario_run_for(s, span_s(1));
                expect_failure_timeout(s, late.us * 3 / 2000, 1000);
        }
        expect_failure_timeout(s, 700, 1000);
        expect_nothing_moved(s);
}

/* Checks that the heartbeat timing stays unchanged while a node is off, because that node could neither agree
 * to a change nor learn of it. */
static void test_no_tuning_while_node_is_off(struct scenario_context *s)
{
        world_power_off(s->w, 2);
        scenario_run_for(s, span_s(1));
        span before = node_failure_timeout(s, 0);
        scenario_run_for(s, span_s(5));
        scenario_expect(s, node_failure_timeout(s, 0).us == before.us,
                        "the failure timeout changed while a node was off");
        world_power_on(s->w, 2);
        scenario_run_for(s, span_s(10));
        expect_failure_timeout(s, 60, before.us / 1000);
}

/* Waits until the automatic tuning has reached ten heartbeats per second and a failure timeout of 170 ms. A
 * timeout of less than two heartbeat intervals works because a lost heartbeat is retransmitted. */
static void wait_until_tuned_to_low_rate(struct scenario_context *s)
{
        scenario_run_for(s, span_s(5));
        expect_failure_timeout(s, 170, 170);
        scenario_expect(s, cluster_timing(world_node_cluster(s->w, 0)).heartbeat.us == 100000,
                        "the tuned heartbeat interval is not 100 ms");
        expect_nothing_moved(s);
        scenario_run_for_fraction_of(s, span_ms(110));
}

static void test_tuned_owner_fails(struct scenario_context *s)
{
        wait_until_tuned_to_low_rate(s);
        world_power_off(s->w, world_group_holder(s->w, 0));
        scenario_run_for(s, span_s(1));
        scenario_expect_settled_within(s, span_s(1));
        scenario_expect_max_outage(s, 0, span_ms(195));
}

/* Checks that a new leader is elected before the leases of the surviving nodes expire. */
static void test_tuned_leader_fails(struct scenario_context *s)
{
        wait_until_tuned_to_low_rate(s);
        uint8_t leader = world_leader(s->w);
        bool its[2];
        for (uint8_t g = 0; g < 2; g++)
                its[g] = world_group_holder(s->w, g) == leader;
        world_power_off(s->w, leader);
        scenario_run_for(s, span_s(1));
        scenario_expect_settled_within(s, span_s(1));
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect_max_outage(s, g, its[g] ? span_ms(195) : SPAN_ZERO);
}

static void test_tuned_link_fails(struct scenario_context *s)
{
        wait_until_tuned_to_low_rate(s);
        for (uint8_t i = 0; i < 12; i++) {
                uint8_t link = i % 2;
                world_cut_link(s->w, 0, 1, link, true);
                world_cut_link(s->w, 1, 0, link, i % 3 > 0);
                scenario_run_for(s, span_ms(500));
                world_cut_link(s->w, 0, 1, link, false);
                world_cut_link(s->w, 1, 0, link, false);
                scenario_run_for_fraction_of(s, span_s(1));
        }
        expect_nothing_moved(s);
}

/* Tests a single link that loses one packet in twenty. */
static void test_tuned_packet_loss(struct scenario_context *s)
{
        scenario_run_for(s, span_s(60));
        expect_nothing_moved(s);
}

/* Checks that leases do not lapse in a larger cluster. The first node to acknowledge a heartbeat does so
 * before a majority has renewed the leader's own lease. That node's lease must still last until the next
 * heartbeat. */
static void test_tuned_large_cluster(struct scenario_context *s)
{
        wait_until_tuned_to_low_rate(s);
        scenario_run_for(s, span_s(10));
        expect_nothing_moved(s);
}

/* Checks that a leader that loses its peer requests the witness's vote in time: before its lease ends, and
 * before the peer requests that vote. */
static void test_tuned_partition(struct scenario_context *s)
{
        wait_until_tuned_to_low_rate(s);
        uint8_t leader = world_leader(s->w), g = world_group_holder(s->w, 0) != leader;
        if (s->seed % 2)
                world_power_off(s->w, scenario_other_node(s, leader));
        else
                world_cut_links_between(s->w, 0, 1, true);
        scenario_run_for(s, span_s(2));
        scenario_expect(s, world_leader(s->w) == leader,
                        "the leader lost its leadership when its peer became unreachable");
        scenario_expect_max_outage(s, g, SPAN_ZERO);
        scenario_expect_max_outage(s, !g, span_ms(250));
}

/* Simulates `haven restart`, after which less than one heartbeat interval of the lease remains. */
static void test_tuned_cores_restart(struct scenario_context *s)
{
        wait_until_tuned_to_low_rate(s);
        for (uint8_t i = 0; i < 10; i++) {
                world_kill_core(s->w, i % 2, span_ms(15));
                scenario_run_for_fraction_of(s, span_s(1));
                scenario_run_for(s, span_ms(300));
        }
        expect_nothing_moved(s);
}

/* Runs until the node's lease has just been renewed, which is a safe moment to make the leader fail. If the
 * leader failed between a heartbeat and the resulting lease grant, the node's lease would end before a new
 * leader is elected. */
static void wait_for_lease_renewal(struct scenario_context *s, uint8_t node)
{
        instant before = cluster_get_shared_state(world_node_cluster(s->w, node))->lease_end;

        while (cluster_get_shared_state(world_node_cluster(s->w, node))->lease_end.us == before.us)
                scenario_run_for(s, span_us(500));
}

/* Makes one node miss some heartbeats, which the leader repeats. All nodes must still receive the next
 * heartbeat at the same time. Otherwise that node would refuse to vote for the others' candidate when the
 * leader fails. */
static void test_tuned_heartbeat_retransmit(struct scenario_context *s)
{
        wait_until_tuned_to_low_rate(s);
        uint8_t leader = world_leader(s->w), idle = 0;
        while (idle == world_group_holder(s->w, 0) || idle == world_group_holder(s->w, 1))
                idle++;
        for (uint8_t i = 0; i < 60; i++) {
                scenario_cut_one_way(s, leader, idle, true);
                scenario_run_for(s, span_ms(12));
                scenario_cut_one_way(s, leader, idle, false);
                scenario_run_for_fraction_of(s, span_ms(200));
        }
        expect_nothing_moved(s);
        uint8_t lives = world_group_holder(s->w, 0) == leader; /* the group that is not on the leader */
        wait_for_lease_renewal(s, world_group_holder(s->w, lives));
        scenario_run_for_fraction_of(s, span_ms(90));
        world_power_off(s->w, leader);
        scenario_run_for(s, span_s(1));
        scenario_expect_max_outage(s, lives, SPAN_ZERO);
}

/* Drops a vote for a candidate. The voter must repeat the vote immediately. */
static void test_tuned_vote_is_lost(struct scenario_context *s)
{
        wait_until_tuned_to_low_rate(s);
        uint8_t leader = world_leader(s->w), g = world_group_holder(s->w, 0) == leader,
                owner = world_group_holder(s->w, g);
        uint8_t voter = (uint8_t)(3 - leader - owner);
        uint32_t term = cluster_term(world_node_cluster(s->w, owner));
        wait_for_lease_renewal(s, owner);
        scenario_run_for_fraction_of(s, span_ms(90));
        world_power_off(s->w, leader);
        while (cluster_term(world_node_cluster(s->w, owner)) == term)
                scenario_run_for(s, span_us(200));
        scenario_cut_one_way(s, voter, owner, true);
        scenario_run_for(s, span_ms(6));
        scenario_cut_one_way(s, voter, owner, false);
        scenario_run_for(s, span_s(1));
        scenario_expect_max_outage(s, g, SPAN_ZERO);
}

/* Tests a round-trip time that exceeds the failure timeout. To each node, every message then suggests that
 * the peer has not received anything from it recently. A node normally answers such a message at once, but
 * this must not cause an endless exchange. */
static void test_tuned_long_round_trip(struct scenario_context *s)
{
        wait_until_tuned_to_low_rate(s);
        world_set_link_delay(s->w, 0, 1, span_ms(200));
        world_set_link_delay(s->w, 1, 0, span_ms(200));
        scenario_run_for(s, span_s(5));
        scenario_expect(s, world_max_message_rate(s->w) < 130,
                        "a node sent a peer %u messages per second, expected fewer than 130",
                        world_max_message_rate(s->w));
}

/* --- Configurations that set no timing --- */

static void test_default_timing_partition(struct scenario_context *s)
{
        wait_until_tuned_to_low_rate(s);
        for (uint8_t i = 0; i < 2; i++) {
                scenario_cut_one_way(s, i, 2, true);
                scenario_cut_one_way(s, 2, i, true);
        }
        scenario_run_for(s, span_s(20));
        for (uint8_t i = 0; i < 2; i++) {
                scenario_cut_one_way(s, i, 2, false);
                scenario_cut_one_way(s, 2, i, false);
        }
        for (int ms = 0; ms < 3000; ms += 10) {
                scenario_run_for(s, span_ms(10));
                scenario_expect(s, cluster_get_tuning_status(world_node_cluster(s->w, 0)).active,
                                "automatic tuning is inactive after a node was temporarily unreachable");
        }
}

static void test_default_timing_after_upgrade(struct scenario_context *s)
{
        for (uint8_t i = 0; i < 2; i++) {
                world_restart_with_release(s->w, i, 1);
                scenario_run_for(s, span_s(2));
        }
        scenario_run_for(s, span_s(20));
        expect_failure_timeout(s, 500, 500);
        scenario_expect(s, !cluster_get_tuning_status(world_node_cluster(s->w, 0)).active,
                        "automatic tuning is reported as active in the upgraded cluster");
}

#define WITH_DEFAULT_TUNING                                                                                  \
        .tuning_round = {50000}, .tuning_min_dead = {170000}, .tuning_by_default = true,                     \
        .queues_while_paused = true

const struct scenario scenarios_tuning[] = {
        {"new-cluster-tunes-by-default",
         "a new cluster tunes its timing by default, and continues to do so after a partition",
         {.nodes = 3, WITH_DEFAULT_TUNING},
         test_default_timing_partition},
        {"upgraded-cluster-keeps-fixed-timing",
         "an upgraded cluster without timing settings keeps its fixed failure timeout",
         {.nodes = 2, .tuning_needs_upgrade = true, WITH_DEFAULT_TUNING},
         test_default_timing_after_upgrade},
        {"short-timeout-latency-causes-no-storm",
         "a round-trip time longer than the failure timeout causes no message storm",
         {.nodes = 2, .tuning_round = {50000}, .tuning_min_dead = {170000}, .queues_while_paused = true},
         test_tuned_long_round_trip},
        {"short-timeout-lost-vote-is-resent",
         "with a 170 ms failure timeout, a lost vote is resent before the leases expire",
         {.nodes = 3, .tuning_round = {50000}, .tuning_min_dead = {170000}, .queues_while_paused = true},
         test_tuned_vote_is_lost},
        {"short-timeout-five-nodes-are-stable",
         "with a 170 ms failure timeout, groups in a five-node cluster run without interruption",
         {.nodes = 5, .tuning_round = {50000}, .tuning_min_dead = {170000}, .queues_while_paused = true},
         test_tuned_large_cluster},
        {"short-timeout-witness-votes-in-time",
         "with a 170 ms failure timeout, a leader that loses its peer gets the witness's vote in time",
         {.nodes = 2,
          .arbiter = &arbiter_witness,
          .tuning_round = {50000},
          .tuning_min_dead = {170000},
          .queues_while_paused = true},
         test_tuned_partition},
        {"short-timeout-survives-core-restarts",
         "with a 170 ms failure timeout, restarts of haven-core interrupt no group",
         {.nodes = 2, .tuning_round = {50000}, .tuning_min_dead = {170000}, .queues_while_paused = true},
         test_tuned_cores_restart},
        {"short-timeout-elects-after-retransmissions",
         "after heartbeat retransmissions, a new leader is still elected before the leases expire",
         {.nodes = 3, .tuning_round = {50000}, .tuning_min_dead = {170000}, .queues_while_paused = true},
         test_tuned_heartbeat_retransmit},
        {"short-timeout-fails-over-pair",
         "with a 170 ms failure timeout and two nodes, failover takes at most 195 ms",
         {.nodes = 2, .tuning_round = {50000}, .tuning_min_dead = {170000}, .queues_while_paused = true},
         test_tuned_owner_fails},
        {"short-timeout-fails-over",
         "with a 170 ms failure timeout and three nodes, failover takes at most 195 ms",
         {.nodes = 3, .tuning_round = {50000}, .tuning_min_dead = {170000}, .queues_while_paused = true},
         test_tuned_owner_fails},
        {"short-timeout-survives-leader-failure",
         "with a 170 ms timeout and three nodes, a leader failure affects only the leader's groups",
         {.nodes = 3, .tuning_round = {50000}, .tuning_min_dead = {170000}, .queues_while_paused = true},
         test_tuned_leader_fails},
        {"short-timeout-survives-leader-failure-pair",
         "with a 170 ms timeout and two nodes, a leader failure affects only the leader's groups",
         {.nodes = 2, .tuning_round = {50000}, .tuning_min_dead = {170000}, .queues_while_paused = true},
         test_tuned_leader_fails},
        {"short-timeout-survives-leader-failure-witness",
         "with a 170 ms timeout and a witness, a leader failure affects only the leader's groups",
         {.nodes = 2,
          .arbiter = &arbiter_witness,
          .tuning_round = {50000},
          .tuning_min_dead = {170000},
          .queues_while_paused = true},
         test_tuned_leader_fails},
        {"short-timeout-survives-link-failure",
         "with a 170 ms failure timeout, losing one of two links interrupts no group",
         {.nodes = 2, .tuning_round = {50000}, .tuning_min_dead = {170000}, .queues_while_paused = true},
         test_tuned_link_fails},
        {"short-timeout-survives-packet-loss",
         "with a 170 ms failure timeout, 5% packet loss on the only link interrupts no group",
         {.nodes = 2,
          .links = 1,
          .loss = 0.05,
          .tuning_round = {50000},
          .tuning_min_dead = {170000},
          .queues_while_paused = true},
         test_tuned_packet_loss},
        {"tuning-lowers-timeout",
         "without delays, three nodes tune the failure timeout to 60 ms and fail over within 110 ms",
         {.nodes = 3, .tuning_round = {50000}, .tuning_min_dead = {60000}, .queues_while_paused = true},
         test_timeout_falls_without_delays},
        {"tuning-lowers-timeout-pair",
         "without delays, two nodes tune the failure timeout to 60 ms and fail over within 110 ms",
         {.nodes = 2, .tuning_round = {50000}, .tuning_min_dead = {60000}, .queues_while_paused = true},
         test_timeout_falls_without_delays},
        {"tuning-raises-timeout-in-time",
         "as delays grow, tuning raises the failure timeout before they cause a failover",
         {.nodes = 2, .tuning_round = {50000}, .tuning_min_dead = {60000}, .queues_while_paused = true},
         test_timeout_grows_with_delays},
        {"tuning-pauses-while-node-is-off",
         "tuning does not change the failure timeout while a node is off",
         {.nodes = 3, .tuning_round = {50000}, .tuning_min_dead = {60000}, .queues_while_paused = true},
         test_no_tuning_while_node_is_off},
        {0},
};
