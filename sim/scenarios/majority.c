/* Scenarios with three or five nodes. A majority decides, so a group must never have two owners. */
#include "scenarios/scenario.h"

/* The longest acceptable failover from an unreachable node. It is the failure timeout (`dead`) as measured by
 * a slow clock, plus the time to notice its expiry and to start the group. */
#define FAILOVER_TIME_MAX span_ms(560)

/* Cuts either all incoming or all outgoing links of node 0. Its replicated state becomes outdated, and the
 * node then returns with that state. */
static void test_one_way_cut(struct scenario_context *s)
{
        bool deaf = s->seed % 2;

        scenario_run_for_fraction_of(s, span_ms(100));
        for (uint8_t other = 1; other < 3; other++)
                for (uint8_t l = 0; l < 2; l++)
                        world_cut_link(s->w, deaf ? other : 0, deaf ? 0 : other, l, true);
        scenario_run_for(s, span_ms(1500));
        /* The failover takes longer if the leader can still send. The other nodes then keep supporting it
         * until it steps down, one failure timeout later. */
        scenario_expect_max_outage(s, 0, deaf ? span_ms(700) : FAILOVER_TIME_MAX);
        scenario_expect_other_holder(s, 0, 0);
        scenario_move_group(s, 1, 2);
        scenario_run_for(s, span_ms(300));
        struct version newer = cluster_document(world_node_cluster(s->w, 1))->version;
        world_isolate_node(s->w, 0, false);
        scenario_run_for(s, span_s(6));
        for (uint8_t i = 0; i < 3; i++)
                scenario_expect(
                        s,
                        version_compare(cluster_document(world_node_cluster(s->w, i))->version, newer) >= 0,
                        "node %u still has outdated replicated state", i);
        scenario_expect_holder(s, 0, 0); /* exactly one failback */
        scenario_expect_holder(s, 1, 2);
        scenario_expect(s, world_move_count(s->w, 0) == 2, "group0 moved %u times",
                        world_move_count(s->w, 0));
        scenario_expect_max_outage(s, 1, deaf ? span_ms(700) : span_ms(10));
}

/* Tests rule 12. A released group never restarts under the same epoch, even if a reboot has erased the record
 * of the release. */
static void test_reboot_after_release(struct scenario_context *s)
{
        struct epoch before = world_group_epoch(s->w, 0, 0);

        scenario_move_group(s, 0, 1);
        scenario_run_for_fraction_of(s, span_ms(60));
        world_power_off(s->w, 0);
        scenario_run_for(s, span_ms(20));
        world_power_on(s->w, 0);
        scenario_run_for(s, span_s(4));
        scenario_expect_settled_within(s, span_s(5));
        uint8_t holder = world_group_holder(s->w, 0);
        scenario_expect(s,
                        holder != NODE_NONE && epoch_compare(world_group_epoch(s->w, holder, 0), before) > 0,
                        "group0 is not running under a new epoch");
}

/* Tests rule 5. A restarted haven-core takes over its state from shared memory, so killing it twice in quick
 * succession must not affect any group. */
static void test_core_killed_twice(struct scenario_context *s)
{
        world_kill_core(s->w, 0, span_ms(20));
        scenario_run_for(s, span_ms(20));
        scenario_run_for_fraction_of(s, span_ms(150));
        world_kill_core(s->w, 0, span_ms(20));
        scenario_run_for(s, span_s(2));
        for (uint8_t g = 0; g < 2; g++) {
                scenario_expect_max_outage(s, g, SPAN_ZERO);
                scenario_expect(s, world_move_count(s->w, g) == 0, "group%u moved", g);
        }
}

/* Like test_core_killed_twice(), but the core stays down for so long that the leases expire in between. */
static void test_two_long_core_outages(struct scenario_context *s)
{
        world_kill_core(s->w, 0, span_ms(300));
        scenario_run_for(s, span_ms(300));
        scenario_run_for_fraction_of(s, span_ms(50));
        world_kill_core(s->w, 0, span_ms(300));
        scenario_run_for(s, span_s(6));
        scenario_expect_settled_within(s, span_s(5));
}

/* Tests rule 5. By acknowledging a heartbeat, a voter promises to respect the leader's lease. That promise
 * must still hold when the voter's haven-core restarts and votes for another node. */
static void test_voter_cores_restart(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(100));
        world_isolate_node(s->w, 0, true);
        for (uint8_t i = 1; i < 3; i++)
                world_kill_core(s->w, i, span_ms(10));
        scenario_run_for(s, span_s(2));
        scenario_expect_settled_within(s, SPAN_ZERO);
        scenario_expect_other_holder(s, 0, 0);
}

/* Tests rule 5. The leader's haven-core restarts, and does not know which leases it had granted. It is
 * elected again by a voter that was cut off and does not know them either. The leader must therefore assume
 * that such leases are still valid. */
static void test_leader_killed_as_quorum_shifts(struct scenario_context *s)
{
        world_isolate_node(s->w, 1, true);
        scenario_run_for(s, span_s(2));
        scenario_run_for_fraction_of(s, span_ms(100));
        world_cut_links_between(s->w, 0, 1, false);
        world_cut_links_between(s->w, 0, 2, true);
        world_kill_core(s->w, 0, span_ms(5));
        scenario_run_for(s, span_s(2));
        scenario_expect_settled_within(s, SPAN_ZERO);
        scenario_expect_other_holder(s, 2, 2);
}

/* Like test_leader_killed_as_quorum_shifts(), but the leader resigns. Its successor was cut off, and can
 * learn of node 2's lease only from the former leader's vote. */
static void test_leader_resigns_as_quorum_shifts(struct scenario_context *s)
{
        world_isolate_node(s->w, 1, true);
        scenario_run_for(s, span_s(2));
        scenario_run_for_fraction_of(s, span_ms(100));
        world_cut_links_between(s->w, 0, 1, false);
        scenario_run_for(s, span_ms(110));
        world_cut_links_between(s->w, 0, 2, true);
        world_shut_down_node(s->w, 0);
        scenario_run_for(s, span_s(2));
        scenario_expect(s, world_group_holder(s->w, 2) != 2, "the isolated node still holds group2");
}

/* Tests rule 2. A leader that resigns and votes immediately must report that the leases that it granted may
 * still be valid. */
static void test_leader_steps_down(struct scenario_context *s)
{
        world_isolate_node(s->w, 2, true);
        scenario_run_for_fraction_of(s, span_ms(400));
        world_shut_down_node(s->w, 0);
        scenario_run_for(s, span_ms(1200));
        scenario_expect(s, world_group_holder(s->w, 2) != 2, "the isolated node still holds group2");
        /* Only one of the three nodes remains, so no failover is allowed. */
        world_isolate_node(s->w, 2, false);
        scenario_expect_settled_within(s, span_s(5));
}

/* Powers off the leader. The new leader must renew the leases of the other owners before they expire. */
static void test_leader_dies(struct scenario_context *s)
{
        scenario_expect(s, world_leader(s->w) == 0, "node 0 is not the leader");
        scenario_run_for_fraction_of(s, span_ms(100));
        world_power_off(s->w, 0);
        scenario_run_for(s, span_s(2));
        scenario_expect_max_outage(s, 1, SPAN_ZERO);
        scenario_expect_max_outage(s, 2, SPAN_ZERO);
        scenario_expect(
                s, world_time_without_lease(s->w, 1).us == 0 && world_time_without_lease(s->w, 2).us == 0,
                "the lease of group1 or group2 expired when the leader failed");
        scenario_expect_max_outage(s, 0, FAILOVER_TIME_MAX);
        const char *description = world_drain_log(s->w);
        scenario_expect_logged(s, description, "beta leader beta: elected cluster leader (election 2)\n");
        scenario_expect_logged(
                s, description,
                "beta group-moved group0: alpha is unreachable and its permission to run groups has expired; starting failover\n"
                "beta group-moved group0: assigned to beta: the first eligible node in order of preference");
}

static void test_leader_core_killed(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(100));
        world_kill_core(s->w, 0, span_ms(20));
        scenario_run_for(s, span_s(2));
        for (uint8_t g = 0; g < 3; g++) {
                scenario_expect_max_outage(s, g, SPAN_ZERO);
                scenario_expect(s, world_time_without_lease(s->w, g).us == 0,
                                "group%u had no valid lease for %.3f ms", g,
                                (double)world_time_without_lease(s->w, g).us / 1000);
        }
}

/* Tests rule 16: only one switchover of a group runs at a time. */
static void test_move_retargeted(struct scenario_context *s)
{
        scenario_move_group(s, 0, 1);
        scenario_run_for_fraction_of(s, span_ms(250));
        scenario_move_group(s, 0, 2);
        scenario_run_for_fraction_of(s, span_ms(250));
        scenario_move_group(s, 0, 0);
        scenario_run_for(s, span_ms(20));
        scenario_move_group(s, 0, 2);
        scenario_run_for(s, span_s(3));
        scenario_expect_settled_within(s, span_s(2));
        scenario_expect_holder(s, 0, 2);
}

/* Tests rules 12 and 18. haven-core stays down for so long that the supervisor begins to stop the group. The
 * group may then run again only under a new epoch. */
static void test_supervisor_release_is_final(struct scenario_context *s)
{
        struct epoch before = world_group_epoch(s->w, 1, 1);

        world_kill_core(s->w, 1, span_ms(440 + 2 * (int64_t)s->seed));
        scenario_run_for(s, span_s(6));
        scenario_expect_settled_within(s, span_s(2));
        uint8_t holder = world_group_holder(s->w, 1);
        scenario_expect(s,
                        holder != NODE_NONE && epoch_compare(world_group_epoch(s->w, holder, 1), before) > 0,
                        "group1 is not running under a new epoch after its release");
}

/* Tests rule 14. The first owner hangs, and is recorded as possibly still running the group. That record must
 * remain when the second owner releases the group, and must disappear when the first owner responds. */
static void test_hung_owner(struct scenario_context *s)
{
        struct epoch owed = world_group_epoch(s->w, 0, 0);
        bool still_owed = false;

        scenario_run_for_fraction_of(s, span_ms(100));
        world_pause_machine(s->w, 0, span_s(4));
        scenario_run_for(s, span_s(1));
        uint8_t second = world_group_holder(s->w, 0), third = second == 1 ? 2 : 1;
        scenario_expect(s, second != NODE_NONE && second != 0, "group0 did not fail over");
        scenario_move_group(s, 0, third);
        scenario_run_for(s, span_s(1));
        scenario_expect_holder(s, 0, third);
        const struct assignment *a = document_find_group_const(
                cluster_document(world_node_cluster(s->w, third)), world_group_id(0));
        for (uint8_t i = 0; i < a->unconfirmed_count; i++)
                still_owed |= a->unconfirmed[i].node == 0 && epoch_equal(a->unconfirmed[i].epoch, owed);
        scenario_expect(s, still_owed, "the record of the hung owner's unconfirmed stop is missing");
        scenario_run_for(s, span_s(4));
        a = document_find_group_const(cluster_document(world_node_cluster(s->w, third)), world_group_id(0));
        scenario_expect(s, a->unconfirmed_count == 0,
                        "an unconfirmed stop is still recorded after the hung owner resumed");
}

/* Tests rule 15. A group with exclusive data does not fail over without proof that the owner has stopped it.
 * The reply of the owner after it resumes is such a proof. */
static void test_hung_owner_of_exclusive_data(struct scenario_context *s)
{
        world_pause_machine(s->w, 0, span_s(4));
        scenario_run_for(s, span_ms(3900));
        scenario_expect_holder(s, 0, 0); /* the hung owner may still write to the data */
        scenario_expect_logged(
                s, world_drain_log(s->w),
                "group-blocked group0: cannot start: the previously active node has not confirmed that it "
                "stopped the group; alpha might still be running the group");
        scenario_run_for(s, span_s(4));
        scenario_expect_settled_within(s, span_s(2));
}

/* Tests rule 11. A delayed status report says that a node does not hold the group. The report was sent before
 * the group was assigned to that node, so it must not count as proof of a release. */
static void test_stale_report_is_not_a_release(struct scenario_context *s)
{
        world_set_link_delay(s->w, 1, 0, span_ms(10 * (int64_t)s->seed));
        scenario_run_for(s, span_ms(300));
        scenario_move_group(s, 0, 1);
        scenario_run_for(s, span_ms(40));
        scenario_move_group(s, 0, 2);
        scenario_run_for_fraction_of(s, span_ms(400));
        world_isolate_node(s->w, 1, true);
        scenario_run_for(s, span_s(2));
        world_set_link_delay(s->w, 1, 0, SPAN_ZERO);
        world_isolate_node(s->w, 1, false);
        scenario_run_for(s, span_s(3));
        scenario_expect_settled_within(s, span_s(2));
}

/* Tests rule 6. A node that has lost its state file could vote twice in one term, so it must not vote. */
static void test_voter_lost_state(struct scenario_context *s)
{
        world_power_off(s->w, 1);
        world_delete_state_file(s->w, 1);
        scenario_run_for_fraction_of(s, span_ms(100));
        world_isolate_node(s->w, 0, true);
        world_power_on(s->w, 1);
        scenario_run_for(s, span_s(3));
        scenario_expect(s, world_leader(s->w) != 1 && world_leader(s->w) != 2,
                        "a leader was elected with the vote of a node that has lost its state file");
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect_holder(s, g, NODE_NONE);
        world_isolate_node(s->w, 0, false);
        scenario_expect_settled_within(s, span_s(5));
        scenario_expect_logged(s, world_drain_log(s->w), "right to vote was restored");
        scenario_run_for(s, span_s(3));
        world_power_off(s->w, 0); /* node 1's vote counts again */
        scenario_run_for(s, span_s(1));
        scenario_expect_settled_within(s, span_ms(10));
}

/* Like test_voter_lost_state(), but the state file is restored from a backup. Its boot count is lower than
 * the one that the other nodes have recorded. */
static void test_voter_with_old_state(struct scenario_context *s)
{
        world_back_up_state(s->w, 1);
        for (int i = 0; i < 3; i++) {
                world_power_off(s->w, 1);
                scenario_run_for(s, span_ms(700));
                world_power_on(s->w, 1);
                scenario_run_for(s, span_s(1));
        }
        world_power_off(s->w, 1);
        scenario_run_for(s, span_ms(700));
        world_restore_state(s->w, 1);
        world_isolate_node(s->w, 0, true);
        scenario_run_for_fraction_of(s, span_ms(100));
        world_power_on(s->w, 1);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 1, NODE_NONE);
        world_isolate_node(s->w, 0, false);
        scenario_expect_settled_within(s, span_s(5));
        scenario_expect_other_holder(s, 1, 1);
}

/* Like test_voter_lost_state(), but a vote that the node sent before it lost its state arrives only after the
 * node has been readmitted as a voter. */
static void test_vote_delayed_past_readmission(struct scenario_context *s)
{
        world_set_link_delay(s->w, 1, 2, span_ms(1500 + 40 * (int64_t)s->seed));
        world_isolate_node(s->w, 0, true);
        scenario_run_for(s, span_ms(250));
        scenario_run_for_fraction_of(s, span_ms(400));
        world_power_off(s->w, 1);
        world_delete_state_file(s->w, 1);
        scenario_run_for(s, span_ms(50));
        world_set_link_delay(s->w, 1, 2, SPAN_ZERO);
        world_power_on(s->w, 1);
        world_isolate_node(s->w, 0, false);
        scenario_run_for(s, span_s(4));
        scenario_expect_settled_within(s, span_s(5));
}

/* Tests the worst clock drift: the clocks of the owner and the leader are slow, and those of the other voters
 * are fast. The owner requests a lease when only 1 ms of the leader's lease remains. */
static void test_worst_clock_drift(struct scenario_context *s)
{
        scenario_expect(s, world_leader(s->w) == 0, "node 0 is not the leader");
        for (int64_t phase = 0; phase < 20; phase++) {
                scenario_run_for_fraction_of(s, span_ms(100));
                for (uint8_t near = 0; near < 2; near++)
                        for (uint8_t far = 2; far < 5; far++)
                                world_cut_links_between(s->w, near, far, true);
                /* Delaying the leader's messages also delays the owner's requests. */
                world_set_link_delay(s->w, 0, 1, span_ms(phase * 10));
                scenario_run_for(s, span_s(2));
                scenario_expect_other_holder(s, 1, 0);
                scenario_expect_other_holder(s, 1, 1);
                world_set_link_delay(s->w, 0, 1, SPAN_ZERO);
                world_isolate_node(s->w, 0, false);
                world_isolate_node(s->w, 1, false);
                scenario_expect_settled_within(s, span_s(5));
                scenario_run_for(s, span_s(10));
                scenario_move_group(s, 1, 1);
                scenario_move_group(s, 0, 0);
                scenario_run_for(s, span_s(1));
        }
}

/* Tests rule 3. A leader that receives no acknowledgments steps down, so a one-way link cannot block
 * elections indefinitely. */
static void test_leader_receives_no_acks(struct scenario_context *s)
{
        for (uint8_t l = 0; l < 2; l++) {
                world_cut_link(s->w, 1, 0, l, true);
                world_cut_link(s->w, 2, 0, l, true);
        }
        scenario_run_for(s, span_ms(1500));
        uint8_t leader = world_leader(s->w);
        scenario_expect(s, leader == 1 || leader == 2,
                        "no node replaced the leader that receives no acknowledgments");
        scenario_expect_settled_within(s, SPAN_ZERO);
}

#define WORST_CLOCK_DRIFTS {-0.01, -0.01, 0.01, 0.01, 0.01}

const struct scenario scenarios_majority[] = {
        {"one-way-cut-heals-with-old-document",
         "a node with outdated replicated state catches up after a one-way link failure",
         {.nodes = 3},
         test_one_way_cut},
        {"released-then-rebooted-same-epoch",
         "a released group never restarts under the same epoch, even after a reboot",
         {.nodes = 3},
         test_reboot_after_release},
        {"two-core-kills-in-a-row-on-the-leader",
         "two quick restarts of the leader's haven-core do not interrupt or move any group",
         {.nodes = 3},
         test_core_killed_twice},
        {"two-long-core-kills-on-the-leader",
         "groups recover after two outages of the leader's haven-core that outlast the leases",
         {.nodes = 3},
         test_two_long_core_outages},
        {"voters-cores-killed-as-the-leader-is-cut-off",
         "voters still respect an isolated leader's lease after their haven-core restarts",
         {.nodes = 3},
         test_voter_cores_restart},
        {"leader-core-killed-between-voters",
         "a leader that is reelected after a haven-core restart respects the leases it granted",
         {.nodes = 3, .groups = 3},
         test_leader_killed_as_quorum_shifts},
        {"leader-resigns-between-voters",
         "a new leader learns of unexpired leases from the vote of the leader that resigned",
         {.nodes = 3, .groups = 3},
         test_leader_resigns_as_quorum_shifts},
        {"leader-steps-down-and-is-asked-to-vote",
         "the vote of a leader that has just resigned does not permit an early failover",
         {.nodes = 3, .groups = 3},
         test_leader_steps_down},
        {"leader-failure-spares-other-owners",
         "a failure of the leader does not interrupt the groups on other nodes",
         {.nodes = 3, .groups = 3},
         test_leader_dies},
        {"quick-core-restart-keeps-leases",
         "no lease expires when the leader's haven-core restarts within 20 ms",
         {.nodes = 3, .groups = 3},
         test_leader_core_killed},
        {"move-retargeted-while-source-stops",
         "overlapping switchovers of a group run one at a time and end on the last target",
         {.nodes = 3, .stop_max = {200000}, .start_max = {100000}},
         test_move_retargeted},
        {"forced-release-needs-new-epoch",
         "a group that the supervisor has begun to stop restarts only under a new epoch",
         {.nodes = 3},
         test_supervisor_release_is_final},
        {"frozen-owner-then-second-owner-releases",
         "a hung owner's stop remains unconfirmed when a later owner releases the group",
         {.nodes = 3},
         test_hung_owner},
        {"frozen-owner-of-data-blocks",
         "a group with exclusive data does not fail over without proof that it has stopped",
         {.nodes = 3, .exclusive_data = true},
         test_hung_owner_of_exclusive_data},
        {"report-before-assignment-is-no-release",
         "a status report sent before a group was assigned does not count as its release",
         {.nodes = 3},
         test_stale_report_is_not_a_release},
        {"voter-lost-state-double-vote",
         "a node that has lost its state file does not vote until the leader readmits it",
         {.nodes = 3},
         test_voter_lost_state},
        {"voter-with-old-state",
         "a node whose state file was restored from a backup does not count toward a quorum",
         {.nodes = 3},
         test_voter_with_old_state},
        {"vote-delayed-past-readmission",
         "a delayed vote from before the loss of a state file is harmless after readmission",
         {.nodes = 3},
         test_vote_delayed_past_readmission},
        {"maximum-clock-drift-is-safe",
         "maximum clock drift and a last-moment lease request do not cause split brain",
         {.nodes = 5, .clock = WORST_CLOCK_DRIFTS},
         test_worst_clock_drift},
        {"send-only-leader-steps-down",
         "a leader that can send but not receive steps down, and another node is elected",
         {.nodes = 3},
         test_leader_receives_no_acks},
        {0},
};
