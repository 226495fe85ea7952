/* Scenarios with asynchronous replicas, replicas that are never promoted, and strict mode, which blocks
 * writes while no replica is synchronous. They test replication rules K9 to K11 and K13 of
 * docs/internals/rules.md. */
#include "scenarios/replication_helpers.h"

#include <string.h>

#define ALPHA 0
#define BETA  1
#define GAMMA 2

#define THREE_NODE_CONFIG(...) {.nodes = 3, .replicated = 1, .arbiter = &arbiter_witness, __VA_ARGS__}

static void expect_no_writes(struct scenario_context *s, span length)
{
        uint32_t before = world_acked_write_count(s->w, 0);

        scenario_run_for(s, length);
        scenario_expect(s, world_acked_write_count(s->w, 0) == before,
                        "writes were acknowledged without a synchronous replica");
}

static void expect_failover_blocked(struct scenario_context *s, const char *reason)
{
        uint8_t leader = world_leader(s->w);
        char text[CLUSTER_TEXT_SIZE] = "";

        scenario_expect_holder(s, 0, NODE_NONE);
        if (leader != NODE_NONE)
                cluster_group_state(world_node_cluster(s->w, leader), 0, (instant){INT64_MAX / 2}, text,
                                    sizeof(text));
        scenario_expect(s, strstr(text, reason), "the status is \"%s\"", text);
}

static void reload_config_on_all_nodes(struct scenario_context *s, uint32_t file)
{
        for (uint8_t node = 0; node < 3; node++) {
                world_configure_node(s->w, node, file, true);
                scenario_run_for_fraction_of(s, span_ms(200));
        }
        scenario_run_for(s, span_s(3));
}

static void test_async_replica_fails(struct scenario_context *s)
{
        scenario_expect_sync_set(s, 3);
        world_cut_replication(s->w, ALPHA, GAMMA, true);
        for (int i = 0; i < 10; i++)
                scenario_expect_writes(s, span_ms(150));
        world_cut_replication(s->w, ALPHA, GAMMA, false);
        world_power_off(s->w, BETA);
        scenario_run_for(s, span_s(3));
        scenario_expect_sync_set(s, 1);
        scenario_expect_writes(s, span_ms(100));
}

/* Makes the primary fail while beta is not synchronous, so that an operator has to promote gamma. */
static void check_manual_promotion(struct scenario_context *s, const char *reason)
{
        world_cut_replication(s->w, ALPHA, BETA, true);
        world_cut_replication(s->w, GAMMA, BETA, true); /* beta cannot fetch the writes either */
        scenario_run_for(s, span_s(2));
        world_power_off(s->w, ALPHA);
        scenario_run_for(s, span_s(3));
        expect_failover_blocked(s, reason);
        world_allow_data_loss(s->w);
        scenario_issue_command(s, COMMAND_ACCEPT_LOSS, 0, GAMMA, SPAN_ZERO);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 0, GAMMA);
        scenario_expect_writes(s, span_ms(100));
        world_cut_replication(s->w, ALPHA, BETA, false);
        world_cut_replication(s->w, GAMMA, BETA, false);
        world_power_on(s->w, ALPHA);
        scenario_run_for(s, span_s(8));
        scenario_expect_holder(s, 0, GAMMA);
        scenario_expect_sync_set(s, 7);
        scenario_move_group(s, 0, ALPHA);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 0, ALPHA);
}

static void test_async_replica_is_promoted(struct scenario_context *s)
{
        check_manual_promotion(
                s,
                "waiting for alpha, because no other node has the latest writes; to continue without those "
                "writes, run 'haven move group0 gamma --accept-loss'");
        scenario_expect_sync_set(s, 3);
}

static void expect_move_refused(struct scenario_context *s)
{
        scenario_move_group(s, 0, GAMMA);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 0, ALPHA);
}

static void test_move_to_async_replica(struct scenario_context *s)
{
        uint32_t starts = world_start_count(s->w, 0);

        scenario_run_for_fraction_of(s, span_ms(300));
        scenario_move_group(s, 0, GAMMA);
        scenario_run_for(s, span_s(4));
        scenario_expect_holder(s, 0, GAMMA);
        scenario_expect(s, world_start_count(s->w, 0) == starts + 1, "group0 took a detour");
        scenario_expect_writes(s, span_ms(100));
        /* The exception ends with the move: after a failover, the replica is asynchronous again. */
        world_power_off(s->w, GAMMA);
        scenario_run_for(s, span_s(4));
        world_power_on(s->w, GAMMA);
        scenario_run_for(s, span_s(20));
        scenario_expect_sync_set(s, 3);
}

static void test_move_to_async_replica_fails(struct scenario_context *s)
{
        world_cut_replication(s->w, ALPHA, GAMMA, true);
        scenario_run_for(s, span_ms(80)); /* gamma lacks acknowledged writes, but still seems responsive */
        expect_move_refused(s);
        scenario_run_for(s, span_s(3));
        expect_move_refused(s);
        world_cut_replication(s->w, ALPHA, GAMMA, false);
        scenario_run_for(s, span_s(10));
        scenario_expect_sync_set(s, 3);
        scenario_expect_holder(s, 0, ALPHA);
}

static void test_operator_overrides_never_promote(struct scenario_context *s)
{
        expect_move_refused(s);
        scenario_expect_sync_set(s, 7);
        check_manual_promotion(s, "gamma has all acknowledged writes, but is never promoted automatically");
        scenario_expect_sync_set(s, 7);
}

static void check_beta_fetches_from_gamma(struct scenario_context *s)
{
        world_power_off(s->w, BETA);
        scenario_run_for(s, span_s(2));
        scenario_expect_sync_set(s, 5);
        scenario_expect_writes(s, span_ms(200));
        world_power_off(s->w, ALPHA);
        scenario_run_for_fraction_of(s, span_s(1));
        world_power_on(s->w, BETA);
        scenario_run_for(s, span_s(8));
        scenario_expect_holder(s, 0, BETA);
        scenario_expect_sync_set(s, 6);
        scenario_expect_writes(s, span_ms(100));
}

static void test_standby_node_is_a_source(struct scenario_context *s)
{
        scenario_issue_command(s, COMMAND_STANDBY, 0, GAMMA, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        check_beta_fetches_from_gamma(s);
}

/* alpha's havend hangs, and its database keeps acknowledging writes for as long as gamma confirms them. gamma
 * cannot save the state in which the group has no owner, so its position is not final. */
static void test_source_must_have_left_the_primary(struct scenario_context *s)
{
        world_cut_replication(s->w, ALPHA, BETA, true);
        scenario_run_for(s, span_s(2));
        scenario_expect_sync_set(s, 5);
        world_set_disk_fault(s->w, GAMMA, span_s(4), false);
        world_kill_core(s->w, ALPHA, span_s(60));
        scenario_run_for(s, span_s(12));
        world_set_disk_fault(s->w, GAMMA, SPAN_ZERO, false);
        scenario_run_for(s, span_s(12));
        scenario_expect_holder(s, 0, BETA);
        scenario_expect_writes(s, span_ms(100));
}

static void test_failover_skips_never_promoted(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(300));
        world_power_off(s->w, ALPHA);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 0, GAMMA);
        scenario_expect_sync_set(s, 6);
}

static void test_reload_changes_replica_mode(struct scenario_context *s)
{
        reload_config_on_all_nodes(s, VARIANT_DEFAULT_REPLICA_MODES);
        scenario_expect_sync_set(s, 7);
        scenario_move_group(s, 0, GAMMA);
        scenario_run_for(s, span_s(3));
        reload_config_on_all_nodes(s, 0);
        scenario_expect_holder(s, 0, GAMMA);
        scenario_expect_writes(s, span_ms(100));
        scenario_move_group(s, 0, BETA);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 0, BETA);
        scenario_expect_sync_set(s, 3);
}

static void test_strict_mode_blocks_writes(struct scenario_context *s)
{
        world_power_off(s->w, BETA);
        scenario_run_for(s, span_ms(100));
        expect_no_writes(s, span_s(2));
        scenario_expect_sync_set(s, 1);
        world_kill_core(s->w, ALPHA, span_ms(20));
        expect_no_writes(s, span_s(3));
        world_power_on(s->w, BETA);
        scenario_expect_writes(s, span_s(10));
        scenario_run_for(s, span_s(5));
        scenario_expect_sync_set(s, 3);
        world_power_off(s->w, ALPHA);
        expect_no_writes(s, span_s(3));
        scenario_expect_holder(s, 0, BETA);
        world_power_on(s->w, ALPHA);
        scenario_expect_writes(s, span_s(10));
}

static void test_strict_mode_is_reloaded(struct scenario_context *s)
{
        world_cut_replication(s->w, ALPHA, BETA, true);
        world_cut_replication(s->w, ALPHA, GAMMA, true);
        scenario_run_for(s, span_s(1));
        expect_no_writes(s, span_s(1));
        reload_config_on_all_nodes(s, VARIANT_DEFAULT_REPLICA_MODES);
        scenario_expect_writes(s, span_ms(100));
        reload_config_on_all_nodes(s, 0);
        expect_no_writes(s, span_s(1));
        world_cut_replication(s->w, ALPHA, GAMMA, false);
        scenario_expect_writes(s, span_s(10));
}

/* Gives the synchronous role to beta, whichever replica was the first to join. */
static void make_beta_synchronous(struct scenario_context *s)
{
        world_cut_replication(s->w, ALPHA, GAMMA, true);
        scenario_run_for(s, span_s(3));
        world_cut_replication(s->w, ALPHA, GAMMA, false);
        scenario_run_for(s, span_s(3));
        scenario_run_for_fraction_of(s, span_ms(100));
        scenario_expect_sync_set(s, 3);
}

static void test_role_leaves_standby_node(struct scenario_context *s)
{
        make_beta_synchronous(s);
        scenario_issue_command(s, COMMAND_STANDBY, 0, BETA, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        scenario_expect_sync_set(s, 5);
        world_power_off(s->w, ALPHA);
        scenario_expect_writes(s, span_s(3));
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 0, GAMMA);
}

static void test_primary_in_standby_awaits_handover(struct scenario_context *s)
{
        make_beta_synchronous(s);
        (void)world_drain_log(s->w);
        scenario_issue_command(s, COMMAND_STANDBY, 0, BETA, SPAN_ZERO);
        scenario_issue_command(s, COMMAND_STANDBY, 0, ALPHA, SPAN_ZERO);
        scenario_run_for(s, span_s(3));
        scenario_expect(s, !strstr(world_drain_log(s->w), "not assigned to any node"),
                        "the primary has stopped before the handover");
        scenario_expect_holder(s, 0, GAMMA);
}

static void test_move_to_third_node(struct scenario_context *s)
{
        static const uint8_t targets[] = {GAMMA, BETA, GAMMA, ALPHA, BETA};

        make_beta_synchronous(s);
        for (size_t i = 0; i < sizeof(targets); i++) {
                uint32_t starts = world_start_count(s->w, 0);
                scenario_move_group(s, 0, targets[i]);
                scenario_run_for(s, span_s(4));
                scenario_expect_holder(s, 0, targets[i]);
                scenario_expect(s, world_start_count(s->w, 0) == starts + 1, "group0 took a detour");
                scenario_expect_writes(s, span_ms(100));
        }
}

static void test_failback_to_third_node(struct scenario_context *s)
{
        make_beta_synchronous(s);
        world_power_off(s->w, ALPHA);
        scenario_run_for(s, span_s(3));
        scenario_expect_sync_set(s, 6);
        world_power_on(s->w, ALPHA);
        scenario_run_for(s, span_s(30));
        scenario_expect_holder(s, 0, ALPHA);
}

static void test_role_returns_to_preferred_replica(struct scenario_context *s)
{
        world_power_off(s->w, BETA);
        scenario_run_for(s, span_s(3));
        scenario_expect_sync_set(s, 5);
        world_power_on(s->w, BETA);
        scenario_run_for(s, span_s(30));
        scenario_expect_sync_set(s, 3);
        scenario_expect_holder(s, 0, ALPHA);
}

static void test_handover_fails(struct scenario_context *s)
{
        make_beta_synchronous(s);
        world_cut_replication(s->w, ALPHA, GAMMA, true);
        scenario_run_for(s,
                         span_ms(80)); /* gamma now lacks acknowledged writes, but still seems responsive */
        scenario_move_group(s, 0, GAMMA);
        scenario_run_for(s, span_s(5));
        scenario_expect_sync_set(s, 3);
        world_cut_replication(s->w, ALPHA, GAMMA, false);
        scenario_run_for(s, span_s(10));
        scenario_expect_sync_set(s, 3);
        scenario_expect_holder(s, 0, ALPHA);
}

/* The simulator's invariants check that no acknowledged write is lost. */
static void test_primary_fails_during_handover(struct scenario_context *s)
{
        make_beta_synchronous(s);
        scenario_move_group(s, 0, GAMMA);
        scenario_run_for_fraction_of(s, span_ms(150));
        world_power_off(s->w, ALPHA);
        scenario_run_for(s, span_s(3));
        scenario_expect_writes(s, span_s(1));
}

static void expect_uninterrupted_handover(struct scenario_context *s)
{
        for (int i = 0; i < 2000 && scenario_sync_set(s) != 5; i++) {
                scenario_run_for(s, span_ms(1));
                scenario_expect(s, scenario_sync_set(s) != 1, "the primary has no synchronous replica");
        }
        scenario_expect_sync_set(s, 5);
        scenario_expect_writes(s, span_ms(500));
}

static void test_set_never_lacks_a_replica(struct scenario_context *s)
{
        make_beta_synchronous(s);
        scenario_issue_command(s, COMMAND_STANDBY, 0, BETA, SPAN_ZERO);
        expect_uninterrupted_handover(s);
}

static void test_role_leaves_node_that_shuts_down(struct scenario_context *s)
{
        make_beta_synchronous(s);
        world_shut_down_node(s->w, BETA);
        expect_uninterrupted_handover(s);
}

static void test_primary_shuts_down_during_handover(struct scenario_context *s)
{
        make_beta_synchronous(s);
        scenario_issue_command(s, COMMAND_STANDBY, 0, BETA, SPAN_ZERO);
        scenario_run_for_fraction_of(s, span_ms(150));
        world_shut_down_node(s->w, ALPHA);
        scenario_run_for(s, span_s(4));
        scenario_expect_holder(s, 0, GAMMA);
        scenario_expect_writes(s, span_ms(100));
}

static void test_shutdown_outlasts_failed_handover(struct scenario_context *s)
{
        make_beta_synchronous(s);
        world_cut_replication(s->w, ALPHA, GAMMA, true);
        scenario_run_for(s, span_ms(80)); /* gamma lacks acknowledged writes, but still seems responsive */
        scenario_issue_command(s, COMMAND_STANDBY, 0, BETA, SPAN_ZERO);
        world_shut_down_node(s->w, ALPHA);
        scenario_run_for(s, span_s(16));
        scenario_expect(s, strstr(world_drain_log(s->w), "left the cluster"), "alpha is still shutting down");
}

static void test_role_follows_never_promote(struct scenario_context *s)
{
        make_beta_synchronous(s);
        scenario_run_for(s, span_s(4));
        scenario_expect_sync_set(s, 5);
}

/* --- Slow disks (replication rule K17) --- */

/* Sets the time of a write on each node's disk, and runs the simulation. */
static void run_with_disks(struct scenario_context *s, uint16_t alpha, uint16_t beta, uint16_t gamma,
                           int seconds)
{
        const uint16_t ms[] = {alpha, beta, gamma};

        for (uint8_t i = 0; i < 3; i++)
                world_set_service_faults(s->w, i, (struct service_faults){.write_ms = ms[i]});
        scenario_run_for(s, span_s(seconds));
}

static void test_slow_replica_leaves_and_returns(struct scenario_context *s)
{
        run_with_disks(s, 2, 2, 2, 1);
        run_with_disks(s, 2, 250, 2, 8);
        scenario_expect_sync_set(s, 5);
        scenario_expect_writes(s, span_ms(100));
        run_with_disks(s, 2, 2, 2, 12);
        scenario_expect_sync_set(s, 7);
        /* After a relapse, the recovery must last twice as long. */
        run_with_disks(s, 2, 250, 2, 8);
        run_with_disks(s, 2, 2, 2, 12);
        scenario_expect_sync_set(s, 5);
        scenario_run_for(s, span_s(10));
        scenario_expect_sync_set(s, 7);
}

static void test_replicas_that_are_not_slow(struct scenario_context *s)
{
        run_with_disks(s, 1, 40, 0, 8); /* A rotating disk beside a fast one, and an earlier release. */
        scenario_expect_sync_set(s, 7);
        run_with_disks(s, 1, 900, 0, 4); /* A short stall. */
        scenario_expect_sync_set(s, 7);
        run_with_disks(s, 300, 900, 900, 8); /* Heavy writing. */
        scenario_expect_sync_set(s, 7);
}

static void test_strict_mode_keeps_a_slow_replica(struct scenario_context *s)
{
        run_with_disks(s, 2, 250, 2, 8);
        scenario_expect_sync_set(s, 5);
        run_with_disks(s, 2, 250, 250, 8);
        scenario_expect_writes(s, span_ms(100));
}

const struct scenario scenarios_replica_modes[] = {
        {"replicas-asynchronous-one-fails",
         "K9: writes do not wait for an asynchronous replica that is unreachable",
         THREE_NODE_CONFIG(.asynchronous = 4), test_async_replica_fails},
        {"replicas-asynchronous-one-is-promoted", "K10: only an operator can promote an asynchronous replica",
         THREE_NODE_CONFIG(.asynchronous = 4), test_async_replica_is_promoted},
        {"replicas-move-to-asynchronous", "K9, K10: a move makes an asynchronous replica synchronous first",
         THREE_NODE_CONFIG(.asynchronous = 4), test_move_to_async_replica},
        {"replicas-move-to-asynchronous-by-handover",
         "K13: an asynchronous replica receives the only synchronous role for a move",
         THREE_NODE_CONFIG(.asynchronous = 4, .one_sync_replica = true), test_move_to_async_replica},
        {"replicas-move-to-asynchronous-fails", "K13: a move to a replica that cannot catch up is canceled",
         THREE_NODE_CONFIG(.asynchronous = 4), test_move_to_async_replica_fails},
        {"replicas-move-to-delayed-is-refused",
         "K10: no move promotes an asynchronous, never-promoted replica",
         THREE_NODE_CONFIG(.asynchronous = 4, .never_promoted = 4), expect_move_refused},
        {"replicas-synchronous-one-is-promoted",
         "K10: only an operator can promote a replica excluded from failover, even if up to date",
         THREE_NODE_CONFIG(.never_promoted = 4), test_operator_overrides_never_promote},
        {"replicas-fetch-from-never-promoted",
         "K14: a replica fetches its missing writes from a never-promoted one",
         THREE_NODE_CONFIG(.never_promoted = 4), check_beta_fetches_from_gamma},
        {"replicas-fetch-from-standby", "K14: a replica fetches its missing writes from a node in standby",
         THREE_NODE_CONFIG(), test_standby_node_is_a_source},
        {"replicas-fetch-beside-old-primary",
         "K14: the source's position counts only after it has left the former primary",
         {.nodes = 5, .replicated = 1, .arbiter = &arbiter_witness, .never_promoted = 4, .asynchronous = 24},
         test_source_must_have_left_the_primary},
        {"replicas-failover-skips-one",
         "K10: a failover skips a replica that is configured never to be promoted",
         THREE_NODE_CONFIG(.never_promoted = 2), test_failover_skips_never_promoted},
        {"replicas-reload",
         "K9, K10: a primary reconfigured as asynchronous remains the primary until it is moved",
         THREE_NODE_CONFIG(.asynchronous = 4), test_reload_changes_replica_mode},
        {"replicas-strict",
         "K11: strict mode blocks unreplicated writes, even after a haven-core restart or failover",
         THREE_NODE_CONFIG(.asynchronous = 4, .strict = true), test_strict_mode_blocks_writes},
        {"replicas-strict-reload", "K11: a reload turns strict mode off and on while no replica is connected",
         THREE_NODE_CONFIG(.strict = true), test_strict_mode_is_reloaded},
        {"handover-standby", "K13: the synchronous role leaves a node in standby",
         THREE_NODE_CONFIG(.one_sync_replica = true), test_role_leaves_standby_node},
        {"handover-standby-of-both", "K13: a primary in standby serves until the third node can take over",
         THREE_NODE_CONFIG(.one_sync_replica = true), test_primary_in_standby_awaits_handover},
        {"handover-move", "K13: a move to the third node hands the role over first",
         THREE_NODE_CONFIG(.one_sync_replica = true), test_move_to_third_node},
        {"handover-move-strict", "K13: a handover in strict mode acknowledges no write without a replica",
         THREE_NODE_CONFIG(.one_sync_replica = true, .strict = true), test_move_to_third_node},
        {"handover-failback", "K13: the group fails back to a former primary that returns as the third node",
         THREE_NODE_CONFIG(.one_sync_replica = true), test_failback_to_third_node},
        {"handover-preferred", "K13: the role goes to the replica to which the group would fail back",
         THREE_NODE_CONFIG(.one_sync_replica = true), test_role_returns_to_preferred_replica},
        {"handover-fails",
         "K13: the role returns, and the move is canceled, if the successor does not replicate",
         THREE_NODE_CONFIG(.one_sync_replica = true), test_handover_fails},
        {"handover-primary-fails", "K13: a replica takes over if the primary fails during a handover",
         THREE_NODE_CONFIG(.one_sync_replica = true), test_primary_fails_during_handover},
        {"handover-continuous", "K13: the successor replaces the synchronous replica in one step",
         THREE_NODE_CONFIG(.one_sync_replica = true), test_set_never_lacks_a_replica},
        {"handover-replica-shuts-down", "K13: a synchronous replica that shuts down is replaced in one step",
         THREE_NODE_CONFIG(.one_sync_replica = true), test_role_leaves_node_that_shuts_down},
        {"handover-shutdown", "K13: a primary that shuts down serves until the third node can take over",
         THREE_NODE_CONFIG(.one_sync_replica = true), test_primary_shuts_down_during_handover},
        {"handover-shutdown-fails", "K13: a shutdown ends although the successor does not replicate",
         THREE_NODE_CONFIG(.one_sync_replica = true), test_shutdown_outlasts_failed_handover},
        {"handover-never-promote", "K13: the role leaves a replica that cannot take over, after a delay",
         THREE_NODE_CONFIG(.one_sync_replica = true, .never_promoted = 2), test_role_follows_never_promote},
        {"slow-replica", "K17: a replica with a slow disk leaves the set until it has recovered",
         THREE_NODE_CONFIG(), test_slow_replica_leaves_and_returns},
        {"slow-replica-not", "K17: a short stall, heavy writing or a cheaper disk changes nothing",
         THREE_NODE_CONFIG(), test_replicas_that_are_not_slow},
        {"slow-replica-strict", "K17: strict mode keeps its last replica, however slow",
         THREE_NODE_CONFIG(.strict = true), test_strict_mode_keeps_a_slow_replica},
        {0}};
