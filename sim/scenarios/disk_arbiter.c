/* Scenarios with two nodes and an arbiter disk. The disk makes no decisions, so the nodes themselves run the
 * voting protocol: a candidate writes a ballot to the disk, and a leader writes renewals of its lease. These
 * scenarios arrange races that occur only once in thousands of random schedules. */
#include "scenarios/scenario.h"

#include "world/arbiter_model.h"
#include "world/disk_arbiter.h"

#define STEP span_us(100)

static void nobody_twice(struct stage *s)
{
        for (uint8_t g = 0; g < 2; g++)
                expect(s, world_both_held(s->w, g).us == 0, "two held group%u", g);
}

/* Runs until the node begins to write a record of this type, but at most for `most`. Returns false on
 * timeout. */
static bool run_to_write(struct stage *s, uint8_t node, enum disk_kind kind, span most)
{
        for (int64_t t = 0; t < most.us; t += STEP.us) {
                const struct disk_record *r = world_disk_writing(s->w, node);
                if (r && r->kind == kind)
                        return true;
                world_run(s->w, STEP);
        }
        return false;
}

static void heal_and_settle(struct stage *s)
{
        for (uint8_t i = 0; i < 2; i++) {
                world_arbiter_cut(s->w, i, false);
                world_disk_hold(s->w, i, false);
                world_disk_slow(s->w, i, SPAN_ZERO);
                world_isolate(s->w, i, false);
        }
        world_run(s->w, span_s(4));
        expect_settles(s, span_s(10));
        nobody_twice(s);
}

/* Partitions the nodes until one of them is the leader with the disk's vote, and returns that node. */
static uint8_t split_by_the_disk(struct stage *s)
{
        stage_wait_some(s, span_ms(100));
        world_isolate(s->w, 0, true);
        stage_run(s, span_ms(1500));
        uint8_t leader = world_leader(s->w);
        expect(s, leader < 2, "nobody leads by the disk");
        return leader;
}

/* Delays the leader's renewal until the other node has read the disk, found no change and begun to write its
 * ballot. At that moment the renewal reaches the disk and is read back. The renewed lease is valid, so the
 * candidate must begin its wait for the end of that lease again. */
static void renewal_between_look_and_ballot(struct stage *s)
{
        uint8_t leader = split_by_the_disk(s);
        if (leader == NODE_NONE)
                return;
        stage_wait_some(s, span_ms(100));
        expect(s, run_to_write(s, leader, DISK_RENEWAL, span_s(1)), "the leader does not renew");
        world_disk_hold(s->w, leader, true);
        world_disk_hold(s->w, !leader, true);
        if (!world_disk_writing(s->w, leader)) /* the write has just completed, so wait for the next */
                run_to_write(s, leader, DISK_RENEWAL, span_s(1));
        bool met = run_to_write(s, !leader, DISK_BALLOT, span_s(1));
        expect(s, met, "the other does not write a ballot");
        if (met && world_disk_writing(s->w, leader))
                world_disk_arrive(s->w, leader);
        world_disk_hold(s->w, leader, false);
        world_disk_hold(s->w, !leader, false);
        world_arbiter_cut(s->w, leader, true); /* prevents any further renewal */
        stage_run(s, span_s(2));
        nobody_twice(s);
        heal_and_settle(s);
}

/* Lets both ballots reach the disk before either node reads it, so that neither wins. */
static void neither_ballot_wins(struct stage *s)
{
        for (uint8_t i = 0; i < 2; i++)
                world_disk_hold(s->w, i, false);
        stage_run(s, span_s(4));
        nobody_twice(s);
        heal_and_settle(s);
}

/* Lets the second ballot reach the disk after the first one has won. This is harmless while the nodes are
 * connected, but the second ballot blocks all renewals on the disk in that term. The leader must therefore
 * hold a new election before it next needs the disk's vote. */
static void first_ballot_wins(struct stage *s)
{
        world_disk_hold(s->w, 0, false);
        stage_run(s, span_ms(12));
        world_disk_hold(s->w, 1, false);
        world_isolate(s->w, 0, false);
        expect_settles(s, span_s(5));
        stage_run(s, span_s(5)); /* failback */
        stage_wait_some(s, span_ms(100));
        world_reset_figures(s->w);
        world_power_off(s->w, 1);
        stage_run(s, span_s(3));
        expect_holder(s, 1, 0);
        expect_unheld_at_most(s, 1, span_ms(800));
        expect_unheld_at_most(s, 0, SPAN_ZERO);
}

/* Starts both nodes in a partition, so that both write a ballot for the same term. */
static void two_ballots_of_one_term(struct stage *s)
{
        for (uint8_t i = 0; i < 2; i++)
                world_power_off(s->w, i);
        stage_run(s, span_s(1));
        world_isolate(s->w, 0, true);
        for (uint8_t i = 0; i < 2; i++) {
                world_power_on(s->w, i);
                world_disk_hold(s->w, i, true);
        }
        for (uint8_t i = 0; i < 2; i++)
                expect(s, run_to_write(s, i, DISK_BALLOT, span_s(2)), "node %u does not write a ballot", i);
        if (s->seed % 2)
                neither_ballot_wins(s);
        else
                first_ballot_wins(s);
}

/* Tests rule 21: a renewed lease starts before the renewal is written. The other node begins to wait for the
 * end of the lease as soon as it sees the renewal on the disk. The leader learns of the successful write much
 * later, and then loses access to the disk. */
static void renewal_comes_back_late(struct stage *s)
{
        uint8_t leader = split_by_the_disk(s);
        if (leader == NODE_NONE)
                return;
        stage_wait_some(s, span_ms(100));
        world_disk_slow(s->w, leader, span_ms(80));
        while (world_disk_writing(s->w, leader)) /* let an earlier write finish */
                world_run(s->w, STEP);
        expect(s, run_to_write(s, leader, DISK_RENEWAL, span_s(1)), "the leader does not renew");
        const struct cluster_promise *promise = cluster_promise(world_brain(s->w, leader));
        instant before = promise->lease_end;
        for (int ms = 0; ms < 400 && promise->lease_end.us == before.us; ms++)
                world_run(s->w, span_ms(1));
        expect(s, promise->lease_end.us != before.us, "a slow renewal renews nothing");
        world_arbiter_cut(s->w, leader, true);
        stage_run(s, span_s(3));
        expect_holder(s, leader, !leader);
        nobody_twice(s);
        heal_and_settle(s);
}

/* Tests rule 21: any change on the disk restarts a candidate's wait for the old lease. While the follower
 * cannot reach the disk, the leader writes renewals, and its next core overwrites them with a ballot. The
 * follower then sees only the ballot, but the lease from the last renewal is still valid. */
static void ballot_over_unseen_renewals(struct stage *s)
{
        uint8_t leader = split_by_the_disk(s);
        if (leader == NODE_NONE)
                return;
        stage_wait_some(s, span_ms(100));
        world_arbiter_cut(s->w, !leader, true);
        stage_run(s, span_ms(280));
        world_kill_core(s->w, leader, span_ms(1));
        expect(s, run_to_write(s, leader, DISK_BALLOT, span_s(1)), "the next core does not write a ballot");
        while (world_disk_writing(s->w, leader))
                world_run(s->w, STEP);
        world_arbiter_cut(s->w, leader, true);
        world_arbiter_cut(s->w, !leader, false);
        stage_run(s, span_s(3));
        expect_holder(s, leader, !leader);
        nobody_twice(s);
        heal_and_settle(s);
}

/* Kills the core while one of its writes is pending. The next core must not write until that write has
 * completed, because the old write could otherwise overwrite the new one. */
static void late_old_write(struct stage *s)
{
        uint8_t leader = split_by_the_disk(s);
        if (leader == NODE_NONE)
                return;
        expect(s, run_to_write(s, leader, DISK_RENEWAL, span_s(1)), "the leader does not renew");
        const struct disk_record *old = world_disk_writing(s->w, leader);
        expect(s, old != NULL, "its write landed at once");
        if (!old)
                return;
        world_disk_hold(s->w, leader, true);
        uint64_t seq = old->seq;
        world_kill_core(s->w, leader, span_ms(20));
        world_run(s->w, span_ms(400));
        const struct disk_record *now = world_disk_writing(s->w, leader);
        expect(s, now && now->seq == seq, "the new core writes beside the write of the old one");
        heal_and_settle(s);
}

static void leader_killed_in_a_split(struct stage *s)
{
        uint8_t leader = split_by_the_disk(s);
        if (leader == NODE_NONE)
                return;
        world_kill_core(s->w, leader, span_ms(20));
        stage_run(s, span_s(2));
        nobody_twice(s);
        world_power_off(s->w, leader);
        stage_run(s, span_s(3));
        expect_holder(s, 0, !leader);
        expect_holder(s, 1, !leader);
        nobody_twice(s);
}

/* Tests a disk whose failure timeout is six times that of the nodes. During a partition, the disk is
 * repeatedly unreachable for a while, as when its storage paths fail over. The leader must keep its groups,
 * because the disk's longer lease covers these gaps. */
static void slow_disk_in_a_split(struct stage *s)
{
        uint8_t leader = split_by_the_disk(s);
        if (leader == NODE_NONE)
                return;
        world_run(s->w, span_s(2)); /* the leader takes over the other node's group */
        world_reset_figures(s->w);
        for (int i = 0; i < 4; i++) {
                world_arbiter_cut(s->w, leader, true);
                world_run(s->w, span_ms(1500 + (int64_t)(s->seed % 10) * 100));
                world_arbiter_cut(s->w, leader, false);
                world_run(s->w, span_ms(300));
        }
        for (uint8_t g = 0; g < 2; g++) {
                expect_holder(s, g, leader);
                expect_unheld_at_most(s, g, SPAN_ZERO);
                expect(s, world_gate_closed(s->w, g).us == 0, "group%u was without a lease", g);
        }
        nobody_twice(s);
        heal_and_settle(s);
}

/* Tests a disk on which every operation takes most of a second. When one node fails, the survivor takes over
 * after two or three operations. */
static void slow_disk_elects(struct stage *s)
{
        uint8_t dead = (uint8_t)(s->seed % 2);

        for (uint8_t i = 0; i < 2; i++)
                world_disk_slow(s->w, i, span_ms(250 + (int64_t)(s->seed % 5) * 20));
        world_run(s->w, span_s(5));
        stage_wait_some(s, span_ms(900));
        world_reset_figures(s->w);
        world_power_off(s->w, dead);
        stage_run(s, span_s(8));
        for (uint8_t g = 0; g < 2; g++) {
                expect_holder(s, g, !dead);
                expect_unheld_at_most(s, g, span_s(6));
        }
        world_reset_figures(s->w);
        stage_run(s, span_s(5));
        for (uint8_t g = 0; g < 2; g++)
                expect_unheld_at_most(s, g, SPAN_ZERO);
}

/* Cuts the leader off from the disk during a partition. The other node must wait for the disk's longer
 * failure timeout. */
static void long_promise_is_waited_for(struct stage *s)
{
        uint8_t leader = split_by_the_disk(s);
        if (leader == NODE_NONE)
                return;
        stage_wait_some(s, span_ms(300));
        world_arbiter_cut(s->w, leader, true);
        stage_run(s, span_s(6));
        expect_holder(s, 0, !leader);
        expect_holder(s, 1, !leader);
        nobody_twice(s);
        heal_and_settle(s);
}

/* Tests a leader that has a long lease from a slow disk, and votes for its peer after a restart of its core.
 * After this vote, the peer waits only for the normal lease duration before a failover. The nodes are then
 * partitioned again, and the former leader must not keep its groups for the disk's longer duration. */
static void long_lease_then_a_vote(struct stage *s)
{
        world_arbiter_cut(s->w, 0, true); /* otherwise node 0 would win the election */
        uint8_t leader = split_by_the_disk(s);
        expect(s, leader == 1, "beta does not lead by the disk");
        stage_run(s, span_s(5));
        expect_holder(s, 0, 1);
        world_arbiter_cut(s->w, 0, false); /* node 0 learns the term, and that there is a leader */
        stage_run(s, span_s(1));
        stage_wait_some(s, span_ms(300));
        world_arbiter_cut(s->w, 1, true);
        world_delay(s->w, 1, 0,
                    span_ms(30)); /* so the new core gets a vote request before it can send its own */
        world_kill_core(s->w, 1, span_ms(20));
        world_isolate(s->w, 0, false);
        for (int64_t t = 0; t < span_s(3).us && world_leader(s->w) != 0; t += STEP.us)
                world_run(s->w, STEP);
        expect(s, world_leader(s->w) == 0, "alpha was not elected");
        world_isolate(s->w, 0, true);
        stage_run(s, span_s(4));
        nobody_twice(s);
        world_delay(s->w, 1, 0, SPAN_ZERO);
        heal_and_settle(s);
}

const struct scenario scenarios_disk[] = {
        {"disk-renewal-lands-between-last-look-and-ballot",
         "what changes restarts the wait",
         {.nodes = 2, .arbiter = &arbiter_disk},
         renewal_between_look_and_ballot},
        {"disk-two-ballots-of-one-term",
         "neither wins; or the first has, whose term the disk refuses then: it stands again",
         {.nodes = 2, .arbiter = &arbiter_disk},
         two_ballots_of_one_term},
        {"disk-late-old-write-over-new",
         "a new core waits for the old one's write",
         {.nodes = 2, .arbiter = &arbiter_disk},
         late_old_write},
        {"disk-renewal-comes-back-late",
         "it counts from before its write",
         {.nodes = 2, .arbiter = &arbiter_disk},
         renewal_comes_back_late},
        {"disk-ballot-over-unseen-renewals",
         "whatever changed restarts the wait",
         {.nodes = 2, .arbiter = &arbiter_disk},
         ballot_over_unseen_renewals},
        {"disk-leader-killed-in-a-split",
         "a core back at once, then its machine dead",
         {.nodes = 2, .arbiter = &arbiter_disk},
         leader_killed_in_a_split},
        {"disk-paths-fail-over-in-a-split",
         "who leads by a slow disk goes on for as long as its promise lasts",
         {.nodes = 2, .arbiter = &arbiter_disk, .arbiter_dead = {3000000}},
         slow_disk_in_a_split},
        {"disk-slow-from-the-start",
         "the survivor is elected, and keeps its lease, by operations that take most of a second",
         {.nodes = 2, .arbiter = &arbiter_disk, .arbiter_dead = {3000000}},
         slow_disk_elects},
        {"disk-long-promise-is-waited-for",
         "what is taken by the disk is taken after D of the disk",
         {.nodes = 2, .arbiter = &arbiter_disk, .arbiter_dead = {3000000}},
         long_promise_is_waited_for},
        {"disk-long-lease-then-a-vote",
         "what a node holds itself is never longer than its vote vouches for",
         {.nodes = 2, .arbiter = &arbiter_disk, .arbiter_dead = {3000000}},
         long_lease_then_a_vote},
        {0},
};
