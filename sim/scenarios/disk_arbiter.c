/* Scenarios with two nodes and an arbiter disk. The disk makes no decisions, so the nodes themselves run the
 * voting protocol: a candidate writes a ballot to the disk, and a leader writes renewals of its lease. These
 * scenarios arrange races that occur only once in thousands of random schedules. */
#include "scenarios/scenario.h"

#include "world/arbiter_model.h"

#define TIME_STEP span_us(100)

static void expect_no_split_brain(struct scenario_context *s)
{
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect(s, world_split_brain_time(s->w, g).us == 0,
                                "split brain: group%u ran on two nodes", g);
}

/* Runs the simulation until the node begins to write a record of type `kind` to the arbiter disk. Returns
 * false if the timeout `maximum` expires first. */
static bool run_until_write_begins(struct scenario_context *s, uint8_t node, enum disk_record_type kind,
                                   span maximum)
{
        for (int64_t t = 0; t < maximum.us; t += TIME_STEP.us) {
                const struct disk_record *r = world_disk_pending_write(s->w, node);
                if (r && r->kind == kind)
                        return true;
                world_run(s->w, TIME_STEP);
        }
        return false;
}

static void clear_faults_and_expect_recovery(struct scenario_context *s)
{
        for (uint8_t i = 0; i < 2; i++) {
                world_cut_arbiter_link(s->w, i, false);
                world_disk_hold_writes(s->w, i, false);
                world_disk_set_delay(s->w, i, SPAN_ZERO);
                world_isolate_node(s->w, i, false);
        }
        world_run(s->w, span_s(4));
        scenario_expect_settled_within(s, span_s(10));
        expect_no_split_brain(s);
}

/* Partitions the nodes until one of them is the leader with the disk's vote, and returns that node. */
static uint8_t partition_and_elect_by_disk(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(100));
        world_isolate_node(s->w, 0, true);
        scenario_run_for(s, span_ms(1500));
        uint8_t leader = world_leader(s->w);
        scenario_expect(s, leader < 2, "no leader was elected with the arbiter disk's vote");
        return leader;
}

/* Delays the leader's write of a lease renewal to the arbiter disk. Meanwhile, the other node reads the disk,
 * finds no change, and begins to write its ballot (its claim to the leadership). The renewal then completes,
 * so the lease is valid again. The candidate must restart its wait for that lease to expire. */
static void test_renewal_between_read_and_ballot(struct scenario_context *s)
{
        uint8_t leader = partition_and_elect_by_disk(s);
        if (leader == NODE_NONE)
                return;
        scenario_run_for_fraction_of(s, span_ms(100));
        scenario_expect(s, run_until_write_begins(s, leader, DISK_RENEWAL, span_s(1)),
                        "the leader did not write a lease renewal");
        world_disk_hold_writes(s->w, leader, true);
        world_disk_hold_writes(s->w, !leader, true);
        if (!world_disk_pending_write(s->w, leader)) /* the write has just completed, so wait for the next */
                run_until_write_begins(s, leader, DISK_RENEWAL, span_s(1));
        bool met = run_until_write_begins(s, !leader, DISK_BALLOT, span_s(1));
        scenario_expect(s, met, "the leader's peer did not write a ballot");
        if (met && world_disk_pending_write(s->w, leader))
                world_disk_complete_write(s->w, leader);
        world_disk_hold_writes(s->w, leader, false);
        world_disk_hold_writes(s->w, !leader, false);
        world_cut_arbiter_link(s->w, leader, true); /* prevents any further renewal */
        scenario_run_for(s, span_s(2));
        expect_no_split_brain(s);
        clear_faults_and_expect_recovery(s);
}

/* Lets both candidates write their ballots to the arbiter disk before either reads the disk. Each then sees
 * the other's ballot, so neither wins the election. */
static void check_neither_ballot_wins(struct scenario_context *s)
{
        for (uint8_t i = 0; i < 2; i++)
                world_disk_hold_writes(s->w, i, false);
        scenario_run_for(s, span_s(4));
        expect_no_split_brain(s);
        clear_faults_and_expect_recovery(s);
}

/* Lets node 1's ballot reach the arbiter disk after node 0 has won the election. This is harmless while the
 * nodes are connected, but the late ballot prevents all lease renewals through the disk in that term. The
 * leader must therefore hold a new election before it next needs the disk's vote. */
static void check_first_ballot_wins(struct scenario_context *s)
{
        world_disk_hold_writes(s->w, 0, false);
        scenario_run_for(s, span_ms(12));
        world_disk_hold_writes(s->w, 1, false);
        world_isolate_node(s->w, 0, false);
        scenario_expect_settled_within(s, span_s(5));
        scenario_run_for(s, span_s(5)); /* wait for group1 to fail back to node 1 */
        scenario_run_for_fraction_of(s, span_ms(100));
        world_reset_stats(s->w);
        world_power_off(s->w, 1);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 1, 0);
        scenario_expect_max_outage(s, 1, span_ms(800));
        scenario_expect_max_outage(s, 0, SPAN_ZERO);
}

/* Starts both nodes in a partition, so that both write a ballot for the same term. */
static void test_two_ballots_in_one_term(struct scenario_context *s)
{
        for (uint8_t i = 0; i < 2; i++)
                world_power_off(s->w, i);
        scenario_run_for(s, span_s(1));
        world_isolate_node(s->w, 0, true);
        for (uint8_t i = 0; i < 2; i++) {
                world_power_on(s->w, i);
                world_disk_hold_writes(s->w, i, true);
        }
        for (uint8_t i = 0; i < 2; i++)
                scenario_expect(s, run_until_write_begins(s, i, DISK_BALLOT, span_s(2)),
                                "node %u does not write a ballot", i);
        if (s->seed % 2)
                check_neither_ballot_wins(s);
        else
                check_first_ballot_wins(s);
}

/* Tests rule 21: a renewed lease is measured from the time at which the write to the arbiter disk began. The
 * other node begins to wait for the end of the lease as soon as it sees the renewal on the disk. The leader
 * learns of the successful write much later, and then loses access to the disk. */
static void test_renewal_completes_late(struct scenario_context *s)
{
        uint8_t leader = partition_and_elect_by_disk(s);
        if (leader == NODE_NONE)
                return;
        scenario_run_for_fraction_of(s, span_ms(100));
        world_disk_set_delay(s->w, leader, span_ms(80));
        while (world_disk_pending_write(s->w, leader)) /* let an earlier write finish */
                world_run(s->w, TIME_STEP);
        scenario_expect(s, run_until_write_begins(s, leader, DISK_RENEWAL, span_s(1)),
                        "the leader did not write a lease renewal");
        const struct cluster_shared_state *shared =
                cluster_get_shared_state(world_node_cluster(s->w, leader));
        instant before = shared->lease_end;
        for (int ms = 0; ms < 400 && shared->lease_end.us == before.us; ms++)
                world_run(s->w, span_ms(1));
        scenario_expect(s, shared->lease_end.us != before.us, "the delayed renewal did not extend the lease");
        world_cut_arbiter_link(s->w, leader, true);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, leader, !leader);
        expect_no_split_brain(s);
        clear_faults_and_expect_recovery(s);
}

/* Tests rule 21: any change on the arbiter disk restarts a candidate's wait for the old lease to expire.
 * While the follower cannot reach the disk, the leader writes lease renewals. The leader's haven-core then
 * restarts and overwrites them with an election ballot. The follower then sees only the ballot, but the lease
 * from the last renewal is still valid. */
static void test_ballot_overwrites_renewals(struct scenario_context *s)
{
        uint8_t leader = partition_and_elect_by_disk(s);
        if (leader == NODE_NONE)
                return;
        scenario_run_for_fraction_of(s, span_ms(100));
        world_cut_arbiter_link(s->w, !leader, true);
        scenario_run_for(s, span_ms(280));
        world_kill_core(s->w, leader, span_ms(1));
        scenario_expect(s, run_until_write_begins(s, leader, DISK_BALLOT, span_s(1)),
                        "the restarted haven-core did not write a ballot");
        while (world_disk_pending_write(s->w, leader))
                world_run(s->w, TIME_STEP);
        world_cut_arbiter_link(s->w, leader, true);
        world_cut_arbiter_link(s->w, !leader, false);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, leader, !leader);
        expect_no_split_brain(s);
        clear_faults_and_expect_recovery(s);
}

/* Kills haven-core while one of its writes to the arbiter disk is pending. The restarted process must not
 * write until that write has completed, because the old write could otherwise overwrite the new one. */
static void test_late_write_of_previous_core(struct scenario_context *s)
{
        uint8_t leader = partition_and_elect_by_disk(s);
        if (leader == NODE_NONE)
                return;
        scenario_expect(s, run_until_write_begins(s, leader, DISK_RENEWAL, span_s(1)),
                        "the leader did not write a lease renewal");
        const struct disk_record *old = world_disk_pending_write(s->w, leader);
        scenario_expect(s, old != nullptr, "the leader has no pending write to the arbiter disk");
        if (!old)
                return;
        world_disk_hold_writes(s->w, leader, true);
        uint64_t seq = old->seq;
        world_kill_core(s->w, leader, span_ms(20));
        world_run(s->w, span_ms(400));
        const struct disk_record *now = world_disk_pending_write(s->w, leader);
        scenario_expect(s, now && now->seq == seq,
                        "the restarted haven-core did not wait for its predecessor's pending write");
        clear_faults_and_expect_recovery(s);
}

static void test_leader_killed_in_partition(struct scenario_context *s)
{
        uint8_t leader = partition_and_elect_by_disk(s);
        if (leader == NODE_NONE)
                return;
        world_kill_core(s->w, leader, span_ms(20));
        scenario_run_for(s, span_s(2));
        expect_no_split_brain(s);
        world_power_off(s->w, leader);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 0, !leader);
        scenario_expect_holder(s, 1, !leader);
        expect_no_split_brain(s);
}

/* Tests an arbiter disk whose failure timeout is six times that of the nodes. During a partition, the disk is
 * repeatedly unreachable for a while, as when its storage paths fail over. The leader must keep its groups,
 * because the disk's longer lease covers these gaps. */
static void test_slow_disk_in_partition(struct scenario_context *s)
{
        uint8_t leader = partition_and_elect_by_disk(s);
        if (leader == NODE_NONE)
                return;
        world_run(s->w, span_s(2)); /* the leader takes over the other node's group */
        world_reset_stats(s->w);
        for (int i = 0; i < 4; i++) {
                world_cut_arbiter_link(s->w, leader, true);
                world_run(s->w, span_ms(1500 + (int64_t)(s->seed % 10) * 100));
                world_cut_arbiter_link(s->w, leader, false);
                world_run(s->w, span_ms(300));
        }
        for (uint8_t g = 0; g < 2; g++) {
                scenario_expect_holder(s, g, leader);
                scenario_expect_max_outage(s, g, SPAN_ZERO);
                scenario_expect(s, world_time_without_lease(s->w, g).us == 0, "group%u was without a lease",
                                g);
        }
        expect_no_split_brain(s);
        clear_faults_and_expect_recovery(s);
}

/* Tests an arbiter disk on which every operation takes most of a second. When one node fails, the survivor
 * takes over after two or three operations. */
static void test_election_with_slow_disk(struct scenario_context *s)
{
        uint8_t dead = (uint8_t)(s->seed % 2);

        for (uint8_t i = 0; i < 2; i++)
                world_disk_set_delay(s->w, i, span_ms(250 + (int64_t)(s->seed % 5) * 20));
        world_run(s->w, span_s(5));
        scenario_run_for_fraction_of(s, span_ms(900));
        world_reset_stats(s->w);
        world_power_off(s->w, dead);
        scenario_run_for(s, span_s(8));
        for (uint8_t g = 0; g < 2; g++) {
                scenario_expect_holder(s, g, !dead);
                scenario_expect_max_outage(s, g, span_s(6));
        }
        world_reset_stats(s->w);
        scenario_run_for(s, span_s(5));
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect_max_outage(s, g, SPAN_ZERO);
}

/* Cuts the leader off from the disk during a partition. The other node must wait for the disk's longer
 * failure timeout. */
static void test_failover_awaits_disk_timeout(struct scenario_context *s)
{
        uint8_t leader = partition_and_elect_by_disk(s);
        if (leader == NODE_NONE)
                return;
        scenario_run_for_fraction_of(s, span_ms(300));
        world_cut_arbiter_link(s->w, leader, true);
        scenario_run_for(s, span_s(6));
        scenario_expect_holder(s, 0, !leader);
        scenario_expect_holder(s, 1, !leader);
        expect_no_split_brain(s);
        clear_faults_and_expect_recovery(s);
}

/* Tests a leader that has a long lease from a slow arbiter disk, and votes for its peer after a restart of
 * haven-core. After this vote, the peer waits only for the normal lease duration before a failover. The nodes
 * are then partitioned again, and the former leader must not keep its groups for the disk's longer
 * duration. */
static void test_vote_after_long_lease(struct scenario_context *s)
{
        world_cut_arbiter_link(s->w, 0, true); /* otherwise node 0 would win the election */
        uint8_t leader = partition_and_elect_by_disk(s);
        scenario_expect(s, leader == 1, "beta was not elected with the arbiter disk's vote");
        scenario_run_for(s, span_s(5));
        scenario_expect_holder(s, 0, 1);
        world_cut_arbiter_link(s->w, 0, false); /* node 0 learns the term, and that there is a leader */
        scenario_run_for(s, span_s(1));
        scenario_run_for_fraction_of(s, span_ms(300));
        world_cut_arbiter_link(s->w, 1, true);
        /* This ensures that the restarted haven-core on node 1 receives a vote request before it can send its
         * own. */
        world_set_link_delay(s->w, 1, 0, span_ms(30));
        world_kill_core(s->w, 1, span_ms(20));
        world_isolate_node(s->w, 0, false);
        for (int64_t t = 0; t < span_s(3).us && world_leader(s->w) != 0; t += TIME_STEP.us)
                world_run(s->w, TIME_STEP);
        scenario_expect(s, world_leader(s->w) == 0, "alpha was not elected");
        world_isolate_node(s->w, 0, true);
        scenario_run_for(s, span_s(4));
        expect_no_split_brain(s);
        world_set_link_delay(s->w, 1, 0, SPAN_ZERO);
        clear_faults_and_expect_recovery(s);
}

const struct scenario scenarios_disk_arbiter[] = {
        {"disk-late-renewal-restarts-wait",
         "a lease renewal written just before a candidate's ballot restarts the candidate's wait",
         {.nodes = 2, .arbiter = &arbiter_disk},
         test_renewal_between_read_and_ballot},
        {"disk-two-ballots-of-one-term",
         "the cluster recovers without split brain after both nodes write a ballot for one term",
         {.nodes = 2, .arbiter = &arbiter_disk},
         test_two_ballots_in_one_term},
        {"disk-new-core-waits-for-pending-write",
         "a restarted haven-core waits for its predecessor's pending write to the arbiter disk",
         {.nodes = 2, .arbiter = &arbiter_disk},
         test_late_write_of_previous_core},
        {"disk-lease-counts-from-write",
         "a renewed lease is measured from the start of the write to the arbiter disk",
         {.nodes = 2, .arbiter = &arbiter_disk},
         test_renewal_completes_late},
        {"disk-ballot-over-unseen-renewals",
         "a ballot that overwrites unread lease renewals restarts the other candidate's wait",
         {.nodes = 2, .arbiter = &arbiter_disk},
         test_ballot_overwrites_renewals},
        {"disk-leader-killed-in-a-split",
         "no split brain occurs if a partitioned leader restarts haven-core and then loses power",
         {.nodes = 2, .arbiter = &arbiter_disk},
         test_leader_killed_in_partition},
        {"disk-paths-fail-over-in-a-split",
         "a partitioned leader keeps its groups during disk outages shorter than the disk's lease",
         {.nodes = 2, .arbiter = &arbiter_disk, .arbiter_dead = {3000000}},
         test_slow_disk_in_partition},
        {"disk-slow-from-the-start",
         "the surviving node takes over and keeps all groups although the arbiter disk is slow",
         {.nodes = 2, .arbiter = &arbiter_disk, .arbiter_dead = {3000000}},
         test_election_with_slow_disk},
        {"disk-failover-waits-for-long-lease",
         "a failover during a partition waits for the arbiter disk's longer failure timeout",
         {.nodes = 2, .arbiter = &arbiter_disk, .arbiter_dead = {3000000}},
         test_failover_awaits_disk_timeout},
        {"disk-long-lease-then-a-vote",
         "a former leader does not rely on the disk's longer lease after voting for its peer",
         {.nodes = 2, .arbiter = &arbiter_disk, .arbiter_dead = {3000000}},
         test_vote_after_long_lease},
        {0},
};
