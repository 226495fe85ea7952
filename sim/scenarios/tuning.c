/* Scenarios for the automatic tuning of `heartbeat` and `dead` (src/cluster/timing/delay_stats.h), with measurement rounds
 * of 50 ms. The "cheap" timing is the fastest one that needs only ten heartbeats per second. Its `dead` is
 * 170 ms. */
#include "scenarios/scenario.h"

#include "world/arbiter_model.h"

static span dead_of(const struct stage *s, uint8_t node)
{
        return cluster_timing(world_brain(s->w, node)).dead;
}

static void expect_dead(struct stage *s, int64_t least_ms, int64_t most_ms)
{
        for (uint8_t i = 0; i < 2; i++)
                expect(s, dead_of(s, i).us >= least_ms * 1000 && dead_of(s, i).us <= most_ms * 1000,
                       "dead is %.0f ms for node %u, not %lld to %lld", (double)dead_of(s, i).us / 1000, i,
                       (long long)least_ms, (long long)most_ms);
}

static void expect_nothing_moved(struct stage *s)
{
        for (uint8_t g = 0; g < 2; g++)
                expect(s, !world_moves(s->w, g) && !world_unheld(s->w, g).us, "group%u moved, or stopped", g);
}

/* Checks that `dead` falls to its lower limit if there are no delays, and that a node failure is detected
 * that quickly. */
static void calm(struct stage *s)
{
        stage_run(s, span_s(5));
        expect_dead(s, 60, 60);
        expect_nothing_moved(s);
        uint8_t owner = world_holder(s->w, 0);
        stage_wait_some(s, span_ms(15));
        world_power_off(s->w, owner);
        stage_run(s, span_s(1));
        expect_settles(s, span_s(1));
        expect_unheld_at_most(s, 0, span_ms(110));
}

/* Pauses the cores for 50% longer in each round. `dead` must grow fast enough to stay above the pauses. */
static void worse_and_worse(struct stage *s)
{
        stage_run(s, span_s(5));
        for (span late = span_ms(8); late.us < 300000; late.us += late.us / 2) {
                for (uint32_t i = 0; i < 12; i++) {
                        stage_run(s, span_us(150000 + world_random(s->w, 100000)));
                        world_pause_core(s->w, (uint8_t)(i % 2), late);
                        stage_run(s, late);
                }
                stage_run(s, span_s(1));
                expect_dead(s, late.us * 3 / 2000, 1000);
        }
        expect_dead(s, 700, 1000);
        expect_nothing_moved(s);
}

/* Checks that the timing stays unchanged while a node is off, because that node could neither agree to a
 * change nor learn of it. */
static void one_is_off(struct stage *s)
{
        world_power_off(s->w, 2);
        stage_run(s, span_s(1));
        span before = dead_of(s, 0);
        stage_run(s, span_s(5));
        expect(s, dead_of(s, 0).us == before.us, "dead changes while a node is off");
        world_power_on(s->w, 2);
        stage_run(s, span_s(10));
        expect_dead(s, 60, before.us / 1000);
}

/* Waits for the cheap timing: ten heartbeats per second, with `dead` less than two intervals. This timing
 * works because a lost heartbeat is retransmitted. */
static void find_cheap(struct stage *s)
{
        stage_run(s, span_s(5));
        expect_dead(s, 170, 170);
        expect(s, cluster_timing(world_brain(s->w, 0)).heartbeat.us == 100000, "the heartbeat is another");
        expect_nothing_moved(s);
        stage_wait_some(s, span_ms(110));
}

static void cheap_and_owner_dies(struct stage *s)
{
        find_cheap(s);
        world_power_off(s->w, world_holder(s->w, 0));
        stage_run(s, span_s(1));
        expect_settles(s, span_s(1));
        expect_unheld_at_most(s, 0, span_ms(195));
}

/* Checks that a new leader is elected before the leases of the surviving nodes expire. */
static void cheap_and_leader_dies(struct stage *s)
{
        find_cheap(s);
        uint8_t leader = world_leader(s->w);
        bool its[2];
        for (uint8_t g = 0; g < 2; g++)
                its[g] = world_holder(s->w, g) == leader;
        world_power_off(s->w, leader);
        stage_run(s, span_s(1));
        expect_settles(s, span_s(1));
        for (uint8_t g = 0; g < 2; g++)
                expect_unheld_at_most(s, g, its[g] ? span_ms(195) : SPAN_ZERO);
}

static void cheap_and_a_link_breaks(struct stage *s)
{
        find_cheap(s);
        for (uint8_t i = 0; i < 12; i++) {
                uint8_t link = i % 2;
                world_cut(s->w, 0, 1, link, true);
                world_cut(s->w, 1, 0, link, i % 3 > 0);
                stage_run(s, span_ms(500));
                world_cut(s->w, 0, 1, link, false);
                world_cut(s->w, 1, 0, link, false);
                stage_wait_some(s, span_s(1));
        }
        expect_nothing_moved(s);
}

/* Tests a node with an older release, which cannot retransmit messages and therefore assumes a shorter
 * heartbeat interval than the cluster uses. The cluster must switch to a shorter interval for that node,
 * whether or not the node has a vote. */
static void cheap_and_an_earlier_release(struct stage *s)
{
        find_cheap(s);
        world_power_off(s->w, 1);
        if (s->seed % 2)
                world_lose_state(s->w, 1);
        world_older_release(s->w, 1);
        stage_run(s, span_s(2));
        world_power_on(s->w, 1);
        stage_run(s, span_s(5));
        expect_settles(s, span_s(5));
        expect_dead(s, 170, 170);
        expect(s, cluster_timing(world_brain(s->w, 0)).heartbeat.us < 50000, "the heartbeat stays");
        world_later_release(s->w, 1);
        stage_run(s, span_s(5));
        expect(s, cluster_timing(world_brain(s->w, 1)).heartbeat.us == 100000, "the heartbeat stays short");
}

/* Tests a single link that loses one packet in twenty. */
static void cheap_and_packets_are_lost(struct stage *s)
{
        stage_run(s, span_s(60));
        expect_nothing_moved(s);
}

/* Checks that in a larger cluster, the first node to acknowledge does not get a lease that ends before the
 * next heartbeat. */
static void cheap_and_many(struct stage *s)
{
        find_cheap(s);
        stage_run(s, span_s(10));
        expect_nothing_moved(s);
}

/* Checks that the leader asks the witness before its lease ends, and before the other node asks. */
static void cheap_and_apart(struct stage *s)
{
        find_cheap(s);
        uint8_t leader = world_leader(s->w), g = world_holder(s->w, 0) != leader;
        if (s->seed % 2)
                world_power_off(s->w, stage_other(s, leader));
        else
                world_cut_pair(s->w, 0, 1, true);
        stage_run(s, span_s(2));
        expect(s, world_leader(s->w) == leader, "another leads");
        expect_unheld_at_most(s, g, SPAN_ZERO);
        expect_unheld_at_most(s, !g, span_ms(250));
}

/* Simulates `haven restart`, after which less than one heartbeat interval of the lease remains. */
static void cheap_and_cores_restart(struct stage *s)
{
        find_cheap(s);
        for (uint8_t i = 0; i < 10; i++) {
                world_kill_core(s->w, i % 2, span_ms(15));
                stage_wait_some(s, span_s(1));
                stage_run(s, span_ms(300));
        }
        expect_nothing_moved(s);
}

/* Runs until the node's lease has just been renewed, which is a safe moment to make the leader fail. If the
 * leader failed between a heartbeat and the resulting grant, the node's lease would end before a new leader
 * is elected. */
static void wait_for_lease(struct stage *s, uint8_t node)
{
        instant before = cluster_promise(world_brain(s->w, node))->lease_end;

        while (cluster_promise(world_brain(s->w, node))->lease_end.us == before.us)
                stage_run(s, span_us(500));
}

/* Makes one node miss some heartbeats, which the leader repeats. All nodes must still receive the next
 * heartbeat at the same time. Otherwise that node would refuse to vote for the others' candidate when the
 * leader fails. */
static void cheap_and_beats_are_repeated(struct stage *s)
{
        find_cheap(s);
        uint8_t leader = world_leader(s->w), idle = 0;
        while (idle == world_holder(s->w, 0) || idle == world_holder(s->w, 1))
                idle++;
        for (uint8_t i = 0; i < 60; i++) {
                stage_cut_way(s, leader, idle, true);
                stage_run(s, span_ms(12));
                stage_cut_way(s, leader, idle, false);
                stage_wait_some(s, span_ms(200));
        }
        expect_nothing_moved(s);
        uint8_t lives = world_holder(s->w, 0) == leader; /* the group that is not on the leader */
        wait_for_lease(s, world_holder(s->w, lives));
        stage_wait_some(s, span_ms(90));
        world_power_off(s->w, leader);
        stage_run(s, span_s(1));
        expect_unheld_at_most(s, lives, SPAN_ZERO);
}

/* Drops a vote for a candidate. The voter must repeat the vote immediately. */
static void cheap_and_a_vote_is_lost(struct stage *s)
{
        find_cheap(s);
        uint8_t leader = world_leader(s->w), g = world_holder(s->w, 0) == leader,
                owner = world_holder(s->w, g);
        uint8_t voter = (uint8_t)(3 - leader - owner);
        uint32_t term = cluster_term(world_brain(s->w, owner));
        wait_for_lease(s, owner);
        stage_wait_some(s, span_ms(90));
        world_power_off(s->w, leader);
        while (cluster_term(world_brain(s->w, owner)) == term)
                stage_run(s, span_us(200));
        stage_cut_way(s, voter, owner, true);
        stage_run(s, span_ms(6));
        stage_cut_way(s, voter, owner, false);
        stage_run(s, span_s(1));
        expect_unheld_at_most(s, g, SPAN_ZERO);
}

/* Tests a round trip that is longer than `dead`, so that no message can prove that its sender currently hears
 * the receiver. Such a message normally triggers a reply, but the nodes must not keep replying to each
 * other. */
static void cheap_and_the_way_is_long(struct stage *s)
{
        find_cheap(s);
        world_delay(s->w, 0, 1, span_ms(200));
        world_delay(s->w, 1, 0, span_ms(200));
        stage_run(s, span_s(5));
        expect(s, world_said_most(s->w) < 130, "%u messages in a second", world_said_most(s->w));
}

/* --- Configurations that set no timing --- */

static void unasked_and_nodes_apart(struct stage *s)
{
        find_cheap(s);
        for (uint8_t i = 0; i < 2; i++) {
                stage_cut_way(s, i, 2, true);
                stage_cut_way(s, 2, i, true);
        }
        stage_run(s, span_s(20));
        for (uint8_t i = 0; i < 2; i++) {
                stage_cut_way(s, i, 2, false);
                stage_cut_way(s, 2, i, false);
        }
        for (int ms = 0; ms < 3000; ms += 10) {
                stage_run(s, span_ms(10));
                expect(s, cluster_pace(world_brain(s->w, 0)).chosen,
                       "a silence counts as a node that takes no part");
        }
}

static void unasked_and_upgraded(struct stage *s)
{
        for (uint8_t i = 0; i < 2; i++) {
                world_later_release(s->w, i);
                stage_run(s, span_s(2));
        }
        stage_run(s, span_s(20));
        expect_dead(s, 500, 500);
        expect(s, !cluster_pace(world_brain(s->w, 0)).chosen, "it says that it chooses");
}

static void unasked_and_an_earlier_release(struct stage *s)
{
        find_cheap(s);
        uint8_t node = s->seed % 2;
        world_power_off(s->w, node);
        if (s->seed / 2 % 2)
                world_lose_state(s->w, node);
        world_older_release(s->w, node);
        stage_run(s, span_s(2));
        world_power_on(s->w, node);
        stage_run(s, span_s(10));
        expect_settles(s, span_s(5));
        expect_dead(s, 500, 500);
        world_reset_figures(s->w);
        world_later_release(s->w, node);
        stage_run(s, span_s(5));
        find_cheap(s);
}

#define UNASKED .pace = {50000}, .pace_least = {170000}, .pace_unasked = true, .buffers = true

const struct scenario scenarios_pace[] = {
        {"no-times-and-a-new-cluster",
         "it finds them, and goes on doing so after a node was away",
         {.nodes = 3, UNASKED},
         unasked_and_nodes_apart},
        {"no-times-and-a-cluster-of-an-earlier-release",
         "it keeps those that it has",
         {.nodes = 2, .older = 3, UNASKED},
         unasked_and_upgraded},
        {"no-times-and-a-node-of-an-earlier-release",
         "while it is there, times are as it reads the file",
         {.nodes = 3, UNASKED},
         unasked_and_an_earlier_release},
        {"cheap-heartbeats-over-a-long-way",
         "nodes do not answer each other for ever",
         {.nodes = 2, .pace = {50000}, .pace_least = {170000}, .buffers = true},
         cheap_and_the_way_is_long},
        {"cheap-heartbeats-and-a-vote-is-lost",
         "it is said again before leases end",
         {.nodes = 3, .pace = {50000}, .pace_least = {170000}, .buffers = true},
         cheap_and_a_vote_is_lost},
        {"cheap-heartbeats-of-five",
         "who answers first has a lease, too",
         {.nodes = 5, .pace = {50000}, .pace_least = {170000}, .buffers = true},
         cheap_and_many},
        {"cheap-heartbeats-beside-a-witness-and-nodes-apart",
         "who leads goes on",
         {.nodes = 2, .arbiter = &arbiter_witness, .pace = {50000}, .pace_least = {170000}, .buffers = true},
         cheap_and_apart},
        {"cheap-heartbeats-and-cores-restart",
         "the next core has a lease in time",
         {.nodes = 2, .pace = {50000}, .pace_least = {170000}, .buffers = true},
         cheap_and_cores_restart},
        {"cheap-heartbeats-some-repeated-and-the-leader-dies",
         "nobody refuses whom the others elect",
         {.nodes = 3, .pace = {50000}, .pace_least = {170000}, .buffers = true},
         cheap_and_beats_are_repeated},
        {"cheap-heartbeats-and-the-owner-dies",
         "missed after hardly more than one",
         {.nodes = 2, .pace = {50000}, .pace_least = {170000}, .buffers = true},
         cheap_and_owner_dies},
        {"cheap-heartbeats-of-three-and-the-owner-dies",
         "the same",
         {.nodes = 3, .pace = {50000}, .pace_least = {170000}, .buffers = true},
         cheap_and_owner_dies},
        {"cheap-heartbeats-and-the-leader-dies",
         "what others run goes on",
         {.nodes = 3, .pace = {50000}, .pace_least = {170000}, .buffers = true},
         cheap_and_leader_dies},
        {"cheap-heartbeats-of-a-pair-and-the-leader-dies",
         "the same, with an arbiter",
         {.nodes = 2, .pace = {50000}, .pace_least = {170000}, .buffers = true},
         cheap_and_leader_dies},
        {"cheap-heartbeats-beside-a-witness-and-the-leader-dies",
         "the same",
         {.nodes = 2, .arbiter = &arbiter_witness, .pace = {50000}, .pace_least = {170000}, .buffers = true},
         cheap_and_leader_dies},
        {"cheap-heartbeats-and-a-link-breaks",
         "the other one suffices",
         {.nodes = 2, .pace = {50000}, .pace_least = {170000}, .buffers = true},
         cheap_and_a_link_breaks},
        {"cheap-heartbeats-and-an-earlier-release-comes-back",
         "it has a vote again, and the heartbeats that it needs",
         {.nodes = 2, .pace = {50000}, .pace_least = {170000}, .buffers = true},
         cheap_and_an_earlier_release},
        {"cheap-heartbeats-over-one-bad-link",
         "what is lost is asked for again",
         {.nodes = 2, .links = 1, .loss = 0.05, .pace = {50000}, .pace_least = {170000}, .buffers = true},
         cheap_and_packets_are_lost},
        {"calm-makes-it-fast",
         "as short as it may be, and taken over that soon",
         {.nodes = 3, .pace = {50000}, .pace_least = {60000}, .buffers = true},
         calm},
        {"calm-makes-a-pair-fast",
         "the same with an arbiter",
         {.nodes = 2, .pace = {50000}, .pace_least = {60000}, .buffers = true},
         calm},
        {"what-comes-late-makes-it-slower-in-time",
         "before it would be a death",
         {.nodes = 2, .pace = {50000}, .pace_least = {60000}, .buffers = true},
         worse_and_worse},
        {"its-speed-stays-while-one-is-off",
         "it does not know of it",
         {.nodes = 3, .pace = {50000}, .pace_least = {60000}, .buffers = true},
         one_is_off},
        {0},
};
