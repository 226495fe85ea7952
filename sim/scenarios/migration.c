/* Scenarios for the live migration of group0, whose resource is a virtual machine (the guest) that initially
 * runs on alpha. In every scenario, the simulator checks that the guest never runs twice. */
#include "scenarios/scenario.h"

enum { ALPHA, BETA, GAMMA };

static void expect_guest_on_node(struct scenario_context *s, uint8_t node, uint32_t starts)
{
        struct state_reason r;

        scenario_run_for(s, span_s(12));
        scenario_expect_holder(s, 0, node);
        scenario_expect(s, world_start_count(s->w, 0) == starts, "the guest was started %u times, not %u",
                        world_start_count(s->w, 0), starts);
        scenario_expect(
                s,
                cluster_group_status(world_node_cluster(s->w, node), 0, (instant){0}, &r) == GROUP_STARTED &&
                        epoch_is_none(
                                cluster_document(world_node_cluster(s->w, node))->group[0].migration.epoch),
                "the migration has not ended: %s", r.text);
}

static void test_switchovers_migrate_live(struct scenario_context *s)
{
        scenario_move_group(s, 0, BETA);
        expect_guest_on_node(s, BETA, 0);
        scenario_issue_command(s, COMMAND_CLEAR, 0, NODE_NONE, SPAN_ZERO);
        expect_guest_on_node(s, ALPHA, 0);
        scenario_issue_command(s, COMMAND_STANDBY, 0, ALPHA, SPAN_ZERO);
        expect_guest_on_node(s, BETA, 0);
        world_shut_down_node(s->w, BETA);
        expect_guest_on_node(s, GAMMA, 0);
        scenario_expect_max_outage(s, 0, SPAN_ZERO);
        scenario_expect(s, !world_is_powered(s->w, BETA), "beta has not shut down");
}

static void test_consecutive_migrations(struct scenario_context *s)
{
        scenario_move_group(s, 0, BETA);
        scenario_run_for_fraction_of(s, span_s(2));
        scenario_move_group(s, 0, GAMMA);
        expect_guest_on_node(s, GAMMA, 0);
}

static void test_failover_restarts_guest(struct scenario_context *s)
{
        world_power_off(s->w, ALPHA);
        expect_guest_on_node(s, BETA, 1);
}

static void test_failed_migration_keeps_guest(struct scenario_context *s)
{
        scenario_move_group(s, 0, BETA);
        expect_guest_on_node(s, BETA, 0);
        if (s->seed % 2)
                world_set_service_faults(s->w, BETA,
                                         (struct service_faults){.migration_fails = ACTION_MIGRATE_TO});
        else
                world_set_service_faults(s->w, ALPHA,
                                         (struct service_faults){.migration_fails = ACTION_MIGRATE_PREPARE});
        scenario_issue_command(s, COMMAND_CLEAR, 0, NODE_NONE, SPAN_ZERO);
        expect_guest_on_node(s, BETA, 0);
        scenario_expect_max_outage(s, 0, SPAN_ZERO);
        scenario_issue_command(s, COMMAND_STANDBY, 0, BETA, SPAN_ZERO);
        expect_guest_on_node(s, ALPHA, 1);
}

static void test_target_failure_restarts_guest(struct scenario_context *s)
{
        world_set_service_faults(s->w, BETA, (struct service_faults){.migration_fails = ACTION_MIGRATE_FROM});
        scenario_move_group(s, 0, BETA);
        expect_guest_on_node(s, BETA, 1);
}

/* Makes haven hang on the source while the migration agent keeps running. The agent delivers the guest to the
 * target only after the target has lost its lease or its havend has restarted. */
static void test_guest_arrives_late(struct scenario_context *s)
{
        world_set_service_faults(s->w, ALPHA, (struct service_faults){.connect_delay = span_s(5)});
        if (s->seed % 3 == 2)
                world_set_disk_fault(s->w, BETA, span_s(2), false);
        scenario_move_group(s, 0, BETA);
        scenario_run_for(s, span_s(1));
        world_pause_supervisor(s->w, ALPHA, span_s(10));
        world_pause_core(s->w, ALPHA, span_s(10));
        world_set_disk_fault(s->w, BETA, SPAN_ZERO, false);
        if (s->seed % 3 == 0)
                world_isolate_node(s->w, BETA, true);
        else
                world_restart_haven(s->w, BETA, span_ms(20));
        scenario_run_for(s, span_s(1));
        world_isolate_node(s->w, BETA, false);
        scenario_run_for(s, span_s(7));
        scenario_move_group(s, 0, GAMMA);
        expect_guest_on_node(s, GAMMA, 1);
}

static void inject_fault(struct scenario_context *s, unsigned fault, uint8_t node)
{
        switch (fault) {
        case 0: world_power_off(s->w, node); break;
        case 1: world_isolate_node(s->w, node, true); break;
        case 2: world_kill_core(s->w, node, span_ms(20)); break;
        case 3: world_restart_haven(s->w, node, span_ms(20)); break;
        case 4: world_pause_core(s->w, node, span_s(1)); break;
        default: world_cut_links_between(s->w, node, (uint8_t)((node + 1) % 3), true); break;
        }
}

/* Injects each type of fault on the source, the target and the third node. Half of the faults occur during
 * the short first steps of the migration. */
static void test_faults_at_every_step(struct scenario_context *s)
{
        for (unsigned round = 0; round < 18; round++) {
                uint8_t source = world_group_holder(s->w, 0), node = (uint8_t)((source + round % 3) % 3);
                scenario_move_group(s, 0, (uint8_t)((source + 1) % 3));
                scenario_run_for_fraction_of(s, world_random(s->w, 2) ? span_ms(150) : span_ms(1500));
                inject_fault(s, round / 3, node);
                scenario_run_for(s, span_s(6));
                if (round / 3 != 5)
                        scenario_expect_settled_within(s, span_s(5));
                world_isolate_node(s->w, node, false);
                scenario_run_for(s, span_s(2));
                for (uint8_t i = 0; i < 3; i++) {
                        world_power_on(s->w, i);
                        scenario_run_for(s, span_s(1));
                }
                scenario_expect_settled_within(s, span_s(10));
                if (s->failure[0])
                        return;
                scenario_move_group(s, 0, world_group_holder(s->w, 0));
                scenario_run_for(s, span_s(3));
                scenario_expect_settled_within(s, span_s(10));
        }
}

#define MIGRATION_CONFIG .nodes = 3, .exclusive_data = true, .migrates = true
const struct scenario scenarios_migration[] = {
        {"migration-planned-moves",
         "switchover, failback, standby and shutdown migrate a guest without restarting it",
         {MIGRATION_CONFIG},
         test_switchovers_migrate_live},
        {"migration-twice",
         "a second live migration of a guest waits for the first to finish",
         {MIGRATION_CONFIG},
         test_consecutive_migrations},
        {"migration-not-for-failover",
         "a failover restarts the guest instead of migrating it",
         {MIGRATION_CONFIG, .fence = true},
         test_failover_restarts_guest},
        {"migration-fails",
         "after a failed migration, the guest stays on its node unless the node must be vacated",
         {MIGRATION_CONFIG},
         test_failed_migration_keeps_guest},
        {"migration-fails-on-arrival",
         "the guest is restarted on the target if the last step of its migration fails there",
         {MIGRATION_CONFIG},
         test_target_failure_restarts_guest},
        {"migration-late-arrival",
         "a guest that reaches the target after an aborted migration never runs on two nodes",
         {MIGRATION_CONFIG},
         test_guest_arrives_late},
        {"migration-faults",
         "a guest recovers from faults during a migration and never runs on two nodes",
         {MIGRATION_CONFIG, .watchdog = {2000000}},
         test_faults_at_every_step},
        {0}};
