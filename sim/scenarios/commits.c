/* Scenarios for votes, commits and the replicated state. Each tests a safety rule that the random fault
 * schedules do not cover: they still pass if the rule's code is removed (tests/rules/README.md). In all of
 * them, a node acts on a version of the replicated state that is outdated or that other nodes never
 * received. */
#include "scenarios/scenario.h"

static const struct cluster_shared_state *node_shared_state(const struct scenario_context *s, uint8_t node)
{
        static const struct cluster_shared_state none;
        const struct cluster *cluster = world_node_cluster(s->w, node);

        return cluster ? cluster_get_shared_state(cluster) : &none;
}

static struct version node_document_version(const struct scenario_context *s, uint8_t node)
{
        const struct cluster *cluster = world_node_cluster(s->w, node);

        return cluster ? cluster_document(cluster)->version : (struct version){0};
}

/* Sets up a test of rules 1 and 10. Node 0 still acts as the leader, and takes group1 away from node 1.
 * Meanwhile, another leader has been elected and is renewing node 1's lease. Node 0's decision is not
 * committed, but remains in the replicated state that the next leader inherits. */
static void set_up_uncommitted_failover(struct scenario_context *s)
{
        instant lease = node_shared_state(s, 0)->lease_end;

        scenario_expect(s, world_leader(s->w) == 0, "node 0 is not the leader");
        for (int i = 0; i < 200 && node_shared_state(s, 0)->lease_end.us == lease.us; i++)
                scenario_run_for(s, span_ms(1)); /* wait until a heartbeat has just been acknowledged */
        for (uint8_t i = 1; i < 3; i++) {
                world_cut_links_between(s->w, 0, i, true);
                world_cut_links_between(s->w, 3, i, true);
        }
        scenario_run_for(s, span_ms(100 + 4 * (int64_t)s->seed));
        world_cut_links_between(s->w, 0, 4, true);
        world_cut_links_between(s->w, 3, 4, true);
        for (int i = 0;
             i < 20000 && !node_shared_state(s, 1)->is_leader && !node_shared_state(s, 2)->is_leader; i++)
                scenario_run_for(s, span_us(20));
        world_set_disk_fault(s->w, 4, span_ms(800), false);
        struct version before = node_document_version(s, 0);
        for (int i = 0; i < 400 && version_equal(node_document_version(s, 0), before); i++)
                scenario_run_for(s, span_ms(1));
        scenario_run_for(s, span_ms(10));
        /* Node 4 loses the newest version of the replicated state, which it had no time to save. Its vote is
         * already on disk. */
        world_power_off(s->w, 4);
        world_set_disk_fault(s->w, 4, SPAN_ZERO, false);
        world_isolate_node(s->w, 4, true);
        scenario_run_for(s, span_ms(5));
        world_power_on(s->w, 4);
        world_cut_links_between(s->w, 0, 4, false);
        world_cut_links_between(s->w, 3, 4, false);
}

static void test_uncommitted_failover_inherited(struct scenario_context *s)
{
        set_up_uncommitted_failover(s);
        scenario_run_for(s, span_s(2));
        for (uint8_t i = 0; i < 5; i++)
                world_isolate_node(s->w, i, false);
        scenario_expect_settled_within(s, span_s(5));
}

/* Tests rule 11. The leader moves group1 to itself, and loses contact with the owner before the owner has
 * released the group. At the very end of its lease, the leader decides to stop waiting for the owner. It must
 * not act on that uncommitted decision, because another leader has been elected and is renewing the owner's
 * lease. */
static void test_uncommitted_move_from_lost_node(struct scenario_context *s)
{
        scenario_expect(s, world_leader(s->w) == 0, "node 0 is not the leader");
        scenario_expect_holder(s, 1, 1);
        scenario_run_for_fraction_of(s, span_ms(100));
        world_set_service_faults(s->w, 0, (struct service_faults){.start_delay = span_s(2)});
        scenario_issue_command(s, COMMAND_MOVE, 1, 0, SPAN_ZERO);
        scenario_run_for(s, span_ms(20));
        world_cut_links_between(s->w, 0, 1, true);
        scenario_run_for(s, span_ms(150));
        world_cut_links_between(s->w, 0, 2, true);
        scenario_run_for(s, span_s(3));
        scenario_expect(s, world_split_brain_time(s->w, 1).us == 0, "split brain: group1 ran on two nodes");
}

/* Tests rule 10. Node 1 receives the assignment of group1, but has no lease to start it. The node is then cut
 * off, and the group is reassigned. A lease grant then reaches the node, but the message with the newer
 * replicated state is lost. The node must reject that lease, or it would start the group. */
static void test_lease_grant_without_new_state(struct scenario_context *s)
{
        scenario_expect(s, world_leader(s->w) == 0, "node 0 is not the leader");
        scenario_issue_command(s, COMMAND_STOP, 1, NODE_NONE, SPAN_ZERO);
        scenario_run_for_fraction_of(s, span_s(1));
        /* Node 1 still receives the leader's heartbeats, but the lease in each one expires before it
         * arrives. */
        world_set_link_delay(s->w, 0, 1, span_ms(450));
        scenario_run_for(s, span_s(1));
        scenario_issue_command(s, COMMAND_START, 1, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_ms(1500));
        scenario_expect_holder(s, 1, NODE_NONE);
        world_isolate_node(s->w, 1, true);
        world_set_link_delay(s->w, 0, 1, SPAN_ZERO);
        for (uint8_t i = 0; i < 3; i += 2)
                world_set_disk_fault(s->w, i, span_ms(100), false);
        struct version before = node_document_version(s, 0);
        for (int i = 0; i < 700 && version_equal(node_document_version(s, 0), before); i++)
                scenario_run_for(s, span_ms(1));
        scenario_cut_one_way(s, 0, 1, false);
        world_set_degraded(s->w, 0, 1, true); /* triggers an immediate message to all nodes */
        scenario_run_for(s, span_ms(1));
        scenario_cut_one_way(s, 0, 1, true);
        scenario_cut_one_way(s, 1, 0, false);
        world_set_degraded(s->w, 1, 0, true);
        scenario_run_for(s, span_ms(1));
        scenario_cut_one_way(s, 0, 1, false);
        world_set_degraded(s->w, 0, 1, false);
        scenario_run_for(s, span_ms(1));
        world_isolate_node(s->w, 1, true);
        for (uint8_t i = 0; i < 3; i += 2)
                world_set_disk_fault(s->w, i, SPAN_ZERO, false);
        scenario_run_for(s, span_s(1));
        world_isolate_node(s->w, 1, false);
        scenario_expect_settled_within(s, span_s(5));
}

/* Tests rule 10. A node releases a reassigned group as soon as it receives the reassignment, without waiting
 * for the commit. */
static void test_release_before_commit(struct scenario_context *s)
{
        int waited = 0;

        set_up_uncommitted_failover(s);
        uint32_t term = node_shared_state(s, 0)->term;
        for (; waited < 450 && (node_shared_state(s, 0)->term == term || !node_shared_state(s, 0)->is_leader);
             waited++)
                scenario_run_for(s, span_ms(1));
        world_cut_links_between(s->w, 0, 1, false);
        scenario_run_for(s, span_ms(480 - waited));
        world_isolate_node(s->w, 1, true);
        scenario_run_for(s, span_s(2));
        for (uint8_t i = 0; i < 5; i++)
                world_isolate_node(s->w, i, false);
        scenario_expect_settled_within(s, span_s(5));
}

/* Tests rule 1: a candidate's own vote counts only once it is on disk. Without the rule, node 2 becomes the
 * leader while its disk hangs, and has forgotten that term after a reboot. A second leader of the same term
 * would then create versions of the replicated state that compare as older than those of node 2. */
static void test_own_vote_lost_in_reboot(struct scenario_context *s)
{
        scenario_expect(s, world_leader(s->w) == 0, "node 0 is not the leader");
        world_cut_links_between(s->w, 0, 2, true);
        world_set_disk_fault(s->w, 2, span_s(20), false);
        scenario_run_for(s, span_ms(200));
        scenario_run_for_fraction_of(s, span_ms(300));
        world_isolate_node(s->w, 0, true);
        scenario_run_for(s, span_ms(1200));
        world_cut_links_between(s->w, 1, 2, true);
        world_set_disk_fault(s->w, 2, SPAN_ZERO, false);
        world_power_off(s->w, 2); /* also erases the term in shared memory */
        world_power_on(s->w, 2);
        world_cut_links_between(s->w, 0, 2, false);
        scenario_run_for(s, span_s(2));
        scenario_issue_command(s, COMMAND_STOP, 1, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        scenario_expect_holder(s, 1, NODE_NONE);
        world_isolate_node(s->w, 0, true);
        world_cut_links_between(s->w, 1, 2, false);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 1, NODE_NONE); /* the committed stop command is still in effect */
}

/* Tests rule 1: a node votes only once per term. Nodes 1 and 2 cannot reach each other, but both reach nodes
 * 3 and 4. The replies are so slow that both candidates request votes for the same term before either
 * wins. */
static void test_two_candidates_in_one_term(struct scenario_context *s)
{
        scenario_expect(s, world_leader(s->w) == 0, "node 0 is not the leader");
        world_cut_links_between(s->w, 1, 2, true);
        for (uint8_t voter = 3; voter < 5; voter++)
                for (uint8_t candidate = 1; candidate < 3; candidate++)
                        world_set_link_delay(s->w, voter, candidate, span_ms(150));
        scenario_run_for_fraction_of(s, span_ms(100));
        world_power_off(s->w, 0);
        scenario_run_for(s, span_s(10));
        for (uint8_t voter = 3; voter < 5; voter++)
                for (uint8_t candidate = 1; candidate < 3; candidate++)
                        world_set_link_delay(s->w, voter, candidate, SPAN_ZERO);
        world_cut_links_between(s->w, 1, 2, false);
        scenario_expect_settled_within(s, span_s(5));
}

/* Tests rule 11. A version of the replicated state is committed when a quorum has saved it. The leader must
 * not count itself in that quorum until its own disk write has completed. */
static void test_leader_loses_unsaved_version(struct scenario_context *s)
{
        scenario_expect(s, world_leader(s->w) == 0, "node 0 is not the leader");
        world_isolate_node(s->w, 2, true);
        scenario_run_for(s, span_s(1));
        scenario_run_for_fraction_of(s, span_ms(100));
        world_set_disk_fault(s->w, 0, span_ms(300), false);
        scenario_issue_command(s, COMMAND_STOP, 1, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_ms(100));
        world_power_off(s->w, 0);
        world_set_disk_fault(s->w, 0, SPAN_ZERO, false);
        world_isolate_node(s->w, 1, true);
        world_cut_links_between(s->w, 0, 2, false);
        world_power_on(s->w, 0);
        scenario_run_for(s, span_s(3));
        world_isolate_node(s->w, 1, false);
        scenario_run_for(s, span_s(3));
}

/* Tests rule 11. The new owner cannot reach the old owner, so the old owner keeps running the group. */
static void test_new_owner_cannot_reach_old(struct scenario_context *s)
{
        world_cut_links_between(s->w, 1, 2, true);
        scenario_run_for_fraction_of(s, span_ms(100));
        scenario_move_group(s, 1, 2);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 1, 1);
        world_cut_links_between(s->w, 1, 2, false);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 1, 2);
}

/* Tests rule 11. After a partition, the newer replicated state assigns group0 to node 1 and puts node 0 in
 * standby. Node 0 is slow to stop the group, and node 1 must not start it before that stop is complete. */
static void test_partition_heals_during_stop(struct scenario_context *s)
{
        world_set_conflict_detection(s->w, true);
        scenario_run_for_fraction_of(s, span_ms(100));
        world_isolate_node(s->w, 0, true);
        scenario_run_for(s, span_ms(1500));
        scenario_expect_holder(s, 0, 0); /* node 1 assigned the group to itself, but did not start it */
        world_issue_command(s->w, 1, (struct cluster_command){.type = COMMAND_STANDBY, .id = 1, .node = 0});
        world_set_service_faults(s->w, 0, (struct service_faults){.stop_delay = span_s(8)});
        scenario_run_for(s, span_ms(100));
        world_isolate_node(s->w, 0, false);
        scenario_run_for(s, span_ms(100));
        world_set_conflict_detection(s->w, false);
        scenario_run_for(s, span_s(6));
        scenario_expect_holder(s, 0, 0);
        scenario_run_for(s, span_s(4));
        scenario_expect_holder(s, 0, 1);
}

/* Tests rule 6. Node 1 elects node 2 as the leader, and then loses its state file. The previous leader, node
 * 0, needs node 1 for a quorum, and must not readmit node 1 as a voter. Otherwise a quorum could form that
 * knows nothing of the decisions that node 1 took part in. */
static void test_old_leader_cannot_readmit(struct scenario_context *s)
{
        scenario_expect(s, world_leader(s->w) == 0, "node 0 is not the leader");
        world_cut_links_between(s->w, 0, 2, true);
        scenario_run_for(s, span_ms(400));
        scenario_run_for_fraction_of(s, span_ms(100));
        world_cut_links_between(s->w, 0, 1, true);
        for (int i = 0; i < 600 && !node_shared_state(s, 1)->is_leader && !node_shared_state(s, 2)->is_leader;
             i++)
                scenario_run_for(s, span_ms(1));
        scenario_run_for(s, span_ms(20));
        world_power_off(s->w, 1);
        world_delete_state_file(s->w, 1);
        world_cut_links_between(s->w, 1, 2, true);
        scenario_run_for(s, span_ms(2));
        world_power_on(s->w, 1);
        scenario_run_for(s, span_ms(480));
        world_cut_links_between(s->w, 0, 1, false);
        scenario_run_for(s, span_ms(160));
        world_cut_links_between(s->w, 0, 1, true);
        world_cut_links_between(s->w, 1, 2, false);
        scenario_run_for(s, span_s(2));
        world_isolate_node(s->w, 0, false);
        scenario_expect_settled_within(s, span_s(8));
}

/* Tests rule 6. Node 1 returns with a state file from a backup, and has forgotten that it voted for node 0 in
 * a later term. Node 2 must not be elected with node 1's vote. haven-core has restarted on node 2, so node 2
 * can recognize the outdated file only by node 1's boot count in the replicated state. With `older`, the
 * backup is also from an earlier term, so that node 2 requests the vote before it sends the replicated
 * state. */
static void check_vote_from_restored_state(struct scenario_context *s, bool older)
{
        scenario_expect(s, world_leader(s->w) == 0, "node 0 is not the leader");
        if (older)
                world_back_up_state(s->w, 1);
        world_kill_core(s->w, 0, span_ms(20));
        scenario_run_for(s, span_s(1));
        if (!older)
                world_back_up_state(s->w, 1);
        for (int i = 0; i < 3; i++) {
                world_power_off(s->w, 1);
                scenario_run_for(s, span_ms(50));
                world_power_on(s->w, 1);
                scenario_run_for(s, span_s(1));
        }
        world_isolate_node(s->w, 2, true);
        world_kill_core(s->w, 2, span_ms(20));
        scenario_run_for_fraction_of(s, span_ms(300));
        world_kill_core(s->w, 0, span_ms(20)); /* node 1 elects node 0 again */
        scenario_run_for(s, span_s(1));
        world_power_off(s->w, 1);
        world_restore_state(s->w, 1);
        world_isolate_node(s->w, 0, true);
        world_cut_links_between(s->w, 1, 2, false);
        scenario_run_for(s, span_ms(5));
        world_power_on(s->w, 1);
        scenario_run_for(s, span_s(2));
        scenario_expect(s, world_leader(s->w) == NODE_NONE,
                        "a leader was elected with the vote of a node whose state file was restored");
        world_isolate_node(s->w, 0, false);
        scenario_run_for(s, span_s(3));
        scenario_expect_settled_within(s, span_s(5));
}

static void test_state_restored_from_same_term(struct scenario_context *s)
{
        check_vote_from_restored_state(s, false);
}

static void test_state_restored_from_older_term(struct scenario_context *s)
{
        check_vote_from_restored_state(s, true);
}

const struct scenario scenarios_commits[] = {
        {"inherited-failover-waits-for-leases",
         "rule 1: a new leader commits an inherited failover only after earlier leases expire",
         {.nodes = 5},
         test_uncommitted_failover_inherited},
        {"uncommitted-failover-has-no-effect",
         "rule 11: a decision to stop waiting for the old owner takes effect only when committed",
         {.nodes = 3},
         test_uncommitted_move_from_lost_node},
        {"grant-without-document-is-rejected",
         "rule 10: a node rejects a lease for a version of the replicated state that it lacks",
         {.nodes = 3},
         test_lease_grant_without_new_state},
        {"release-precedes-commit",
         "rule 10: a node releases a reassigned group without waiting for the commit",
         {.nodes = 5},
         test_release_before_commit},
        {"one-vote-per-term",
         "rule 1: a node votes for only one candidate per term",
         {.nodes = 5},
         test_two_candidates_in_one_term},
        {"own-vote-counts-when-saved",
         "rule 1: a candidate's own vote counts only after it is saved to disk",
         {.nodes = 3},
         test_own_vote_lost_in_reboot},
        {"commit-waits-for-leader-disk",
         "rule 11: the leader counts toward a commit only after its own disk write completes",
         {.nodes = 3},
         test_leader_loses_unsaved_version},
        {"switchover-waits-for-contact",
         "rule 11: a switchover waits until the new owner can reach the old owner",
         {.nodes = 3},
         test_new_owner_cannot_reach_old},
        {"healed-partition-waits-for-stop",
         "rule 11: after a partition, the new owner waits until the old one has stopped the group",
         {.nodes = 2},
         test_partition_heals_during_stop},
        {"readmission-needs-quorum",
         "rule 6: a leader cannot readmit a voter that it needs for its own quorum",
         {.nodes = 3, .groups = 3},
         test_old_leader_cannot_readmit},
        {"restored-state-has-no-vote",
         "rule 6: the vote of a node whose state file was restored from a backup does not count",
         {.nodes = 3},
         test_state_restored_from_same_term},
        {"restored-earlier-term-has-no-vote",
         "rule 6: a vote based on a state file restored from an earlier term does not count",
         {.nodes = 3},
         test_state_restored_from_older_term},
        {0},
};
