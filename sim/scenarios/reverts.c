/* Scenarios in which whole machines are reverted to a snapshot (rule 55 of docs/internals/rules.md). The world checks
 * throughout that no acknowledged write is lost, and that no term has two leaders. */
#include "scenarios/replication_helpers.h"

#include <string.h>

#define ALPHA 0
#define BETA  1
#define GAMMA 2

#define RECOGNIZED "was reverted to a snapshot, restored or cloned, because"

static void take_snapshot_and_continue(struct scenario_context *s, uint8_t node)
{
        scenario_run_for_fraction_of(s, span_s(1));
        world_take_snapshot(s->w, node);
        scenario_run_for(s, span_s(5));
        (void)world_drain_log(s->w);
}

static void reboot(struct scenario_context *s, uint8_t node)
{
        world_power_off(s->w, node);
        scenario_run_for(s, span_ms(50));
        world_power_on(s->w, node);
        scenario_run_for(s, span_s(3));
}

static void expect_full_recovery(struct scenario_context *s)
{
        scenario_run_for(s, span_s(30));
        scenario_expect_settled_within(s, span_s(5));
        scenario_expect_sync_set(s, world_all_nodes(s->w));
        scenario_expect_writes(s, span_ms(500));
}

/* The standby returns before the primary has removed it from the synchronous set, and the primary then fails. */
static void test_standby_is_not_promoted(struct scenario_context *s)
{
        take_snapshot_and_continue(s, BETA);
        world_revert_machine(s->w, BETA, s->seed % 2);
        world_cut_replication(s->w, ALPHA, BETA, true);
        world_kill_core(s->w, ALPHA, span_ms(20));
        world_set_disk_fault(s->w, ALPHA, span_ms(100), false);
        world_power_on(s->w, BETA);
        scenario_run_for(s, span_ms(300));
        world_power_off(s->w, ALPHA);
        scenario_run_for(s, span_s(5));
        scenario_expect_holder(s, 0, NODE_NONE);
        world_set_disk_fault(s->w, ALPHA, SPAN_ZERO, false);
        world_cut_replication(s->w, ALPHA, BETA, false);
        world_power_on(s->w, ALPHA);
        expect_full_recovery(s);
}

/* Both nodes lose power, and the witness is restarted. The former primary returns alone from its snapshot. */
static void test_only_the_witness_knows(struct scenario_context *s)
{
        take_snapshot_and_continue(s, ALPHA);
        world_power_off(s->w, BETA);
        world_revert_machine(s->w, ALPHA, false);
        world_witness_power_off(s->w);
        world_witness_power_on(s->w);
        world_power_on(s->w, ALPHA);
        scenario_run_for(s, span_s(10));
        scenario_expect(s, world_leader(s->w) == NODE_NONE, "the witness has elected the reverted node");
        scenario_expect_logged(s, world_drain_log(s->w), RECOGNIZED " the witness");
        world_power_on(s->w, BETA);
        expect_full_recovery(s);
        scenario_expect(s, world_nodes_that_served(s->w, 0) & 1U << BETA, "beta has not become the primary");
}

/* The primary was rebooted after the snapshot, so it returns with a boot count that it has used before. It first runs
 * without contact for longer than it had run since the snapshot. */
static void test_isolated_primary_does_not_catch_up(struct scenario_context *s)
{
        take_snapshot_and_continue(s, ALPHA);
        for (uint64_t i = 0; i < s->seed % 3; i++)
                reboot(s, ALPHA);
        expect_full_recovery(s);
        world_power_off(s->w, BETA);
        world_revert_machine(s->w, ALPHA, false);
        world_cut_arbiter_link(s->w, ALPHA, true);
        world_power_on(s->w, ALPHA);
        scenario_run_for(s, span_s(60));
        reboot(s, ALPHA);
        (void)world_drain_log(s->w);
        world_power_on(s->w, BETA);
        scenario_run_for(s, span_s(2));
        scenario_expect_logged(s, world_drain_log(s->w), RECOGNIZED " beta");
        world_cut_arbiter_link(s->w, ALPHA, false);
        expect_full_recovery(s);
}

/* haven-core continues with the sequence numbers, the role and the groups that it had in the snapshot. */
static void test_snapshot_with_memory(struct scenario_context *s)
{
        uint8_t node = s->seed % 2 ? ALPHA : BETA;

        scenario_run_for_fraction_of(s, span_s(1));
        world_take_snapshot_with_memory(s->w, node);
        scenario_run_for(s, span_s(3));
        world_power_off(s->w, node);
        scenario_run_for(s, span_s(2));
        (void)world_drain_log(s->w);
        world_resume_snapshot(s->w, node);
        scenario_run_for(s, span_s(1));
        scenario_expect_logged(s, world_drain_log(s->w), RECOGNIZED);
        expect_full_recovery(s);
}

/* beta has elected alpha in a term of which gamma knows nothing. The boot count of its snapshot is still the latest,
 * and gamma has restarted since it last heard beta. */
static void test_forgotten_vote(struct scenario_context *s)
{
        take_snapshot_and_continue(s, BETA);
        world_isolate_node(s->w, GAMMA, true);
        world_kill_core(s->w, GAMMA, span_ms(20));
        world_kill_core(s->w, ALPHA, span_ms(20));
        scenario_run_for(s, span_s(2));
        scenario_expect(s, world_leader(s->w) == ALPHA, "alpha was not elected again");
        world_revert_machine(s->w, BETA, false);
        world_isolate_node(s->w, ALPHA, true);
        world_cut_links_between(s->w, BETA, GAMMA, false);
        world_power_on(s->w, BETA);
        scenario_run_for(s, span_s(5));
        scenario_expect(s, world_leader(s->w) == NODE_NONE,
                        "a leader was elected with the vote of a reverted node");
        world_isolate_node(s->w, ALPHA, false);
        expect_full_recovery(s);
}

/* The snapshots were taken one after another, and the witness has kept running, so no majority is left to readmit
 * the others. */
static void test_all_machines_are_reverted(struct scenario_context *s)
{
        uint8_t count = (uint8_t)__builtin_popcountll(world_all_nodes(s->w));

        for (uint8_t i = 0; i < count; i++)
                take_snapshot_and_continue(s, (uint8_t)((i + s->seed) % count));
        for (uint8_t i = 0; i < count; i++)
                world_revert_machine(s->w, i, false);
        world_allow_data_loss(s->w);
        for (uint8_t i = 0; i < count; i++)
                world_power_on(s->w, i);
        scenario_run_for(s, span_s(8));
        scenario_expect(s, world_leader(s->w) != NODE_NONE, "the reverted nodes have elected no leader");
        scenario_expect(s, world_group_holder(s->w, 1) != NODE_NONE, "the group without data is not running");
        scenario_expect_holder(s, 0, NODE_NONE);
        scenario_issue_command(s, COMMAND_ACCEPT_LOSS, 0, BETA, SPAN_ZERO);
        expect_full_recovery(s);
}

/* Power fails at any moment of a write, on one node or on all. */
static void test_power_cuts_are_no_reverts(struct scenario_context *s)
{
        for (uint8_t round = 0; round < 6; round++) {
                uint8_t node = round % 2;
                world_set_disk_fault(s->w, node, span_ms(round < 2 ? 0 : 40), false);
                scenario_run_for_fraction_of(s, span_ms(1100));
                if (round % 3 == 0)
                        world_power_off(s->w, !node);
                reboot(s, node);
                world_power_on(s->w, !node);
                scenario_run_for(s, span_s(5));
                scenario_expect(s, !strstr(world_drain_log(s->w), RECOGNIZED),
                                "a power cut was taken for a revert");
        }
        expect_full_recovery(s);
}

/* The snapshot has the previous release, and so no history. */
static void test_snapshot_from_before_upgrade(struct scenario_context *s)
{
        take_snapshot_and_continue(s, BETA);
        for (uint8_t i = 0; i < 3; i++) {
                world_use_current_release(s->w, i);
                scenario_run_for(s, span_s(5));
        }
        world_power_off(s->w, BETA);
        scenario_run_for(s, span_s(5));
        world_revert_machine(s->w, BETA, false);
        world_use_old_release(s->w, BETA);
        world_power_on(s->w, BETA);
        scenario_run_for(s, span_s(5));
        (void)world_drain_log(s->w);
        world_use_current_release(s->w, BETA);
        scenario_run_for(s, span_s(2));
        scenario_expect_logged(s, world_drain_log(s->w), RECOGNIZED);
        expect_full_recovery(s);
}

const struct scenario scenarios_reverts[] = {
        {"revert-standby-is-not-promoted",
         "rule 55: a reverted standby does not count, with or without its state", REPLICATED_CONFIG(2),
         test_standby_is_not_promoted},
        {"revert-only-the-witness-knows", "rule 55: the witness does not elect a reverted node",
         REPLICATED_CONFIG(2), test_only_the_witness_knows},
        {"revert-isolated-node-does-not-catch-up",
         "rule 55: a reverted node is recognized however long it runs alone", REPLICATED_CONFIG(2),
         test_isolated_primary_does_not_catch_up},
        {"revert-with-memory", "rule 55: a node that resumes from a snapshot with memory rejoins",
         REPLICATED_CONFIG(2), test_snapshot_with_memory},
        {"revert-forgotten-vote", "rule 55: a reverted node does not vote twice in one term",
         REPLICATED_CONFIG(3), test_forgotten_vote},
        {"revert-all-machines",
         "rule 55: nodes that were all reverted regain their votes, but choose no data", REPLICATED_CONFIG(2),
         test_all_machines_are_reverted},
        {"revert-not-after-power-cuts", "rule 55: power cuts are not taken for reverts", REPLICATED_CONFIG(2),
         test_power_cuts_are_no_reverts},
        {"revert-before-upgrade",
         "rule 55: a snapshot of the previous release is recognized when it is upgraded",
         {.nodes = 3, .replicated = 1, .old_release = 7},
         test_snapshot_from_before_upgrade},
        {0}};
