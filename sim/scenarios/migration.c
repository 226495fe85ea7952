/* Scenarios for the live migration of group0, whose resource is a virtual machine (the guest) that initially
 * runs on alpha. In every scenario, the simulator checks that the guest never runs twice. */
#include "scenarios/scenario.h"

enum { ALPHA, BETA, GAMMA };

static void expect_guest(struct stage *s, uint8_t node, uint32_t starts)
{
        struct state_reason r;

        stage_run(s, span_s(12));
        expect_holder(s, 0, node);
        expect(s, world_starts(s->w, 0) == starts, "the guest was started %u times, not %u",
               world_starts(s->w, 0), starts);
        expect(s,
               cluster_group_status(world_brain(s->w, node), 0, (instant){0}, &r) == GROUP_STARTED &&
                       epoch_none(cluster_document(world_brain(s->w, node))->group[0].migration.epoch),
               "the migration has not ended: %s", r.text);
}

static void planned_moves(struct stage *s)
{
        stage_move(s, 0, BETA);
        expect_guest(s, BETA, 0);
        stage_order(s, ORDER_CLEAR, 0, NODE_NONE, SPAN_ZERO);
        expect_guest(s, ALPHA, 0);
        stage_order(s, ORDER_STANDBY, 0, ALPHA, SPAN_ZERO);
        expect_guest(s, BETA, 0);
        world_leave(s->w, BETA);
        expect_guest(s, GAMMA, 0);
        expect_unheld_at_most(s, 0, SPAN_ZERO);
        expect(s, !world_up(s->w, BETA), "beta has not left");
}

static void moves_in_a_row(struct stage *s)
{
        stage_move(s, 0, BETA);
        stage_wait_some(s, span_s(2));
        stage_move(s, 0, GAMMA);
        expect_guest(s, GAMMA, 0);
}

static void failover_restarts(struct stage *s)
{
        world_power_off(s->w, ALPHA);
        expect_guest(s, BETA, 1);
}

static void failure_keeps_the_guest(struct stage *s)
{
        stage_move(s, 0, BETA);
        expect_guest(s, BETA, 0);
        if (s->seed % 2)
                world_trouble(s->w, BETA, (struct trouble){.migration_fails = ACTION_MIGRATE_TO});
        else
                world_trouble(s->w, ALPHA, (struct trouble){.migration_fails = ACTION_MIGRATE_PREPARE});
        stage_order(s, ORDER_CLEAR, 0, NODE_NONE, SPAN_ZERO);
        expect_guest(s, BETA, 0);
        expect_unheld_at_most(s, 0, SPAN_ZERO);
        stage_order(s, ORDER_STANDBY, 0, BETA, SPAN_ZERO);
        expect_guest(s, ALPHA, 1);
}

static void failure_on_arrival_restarts(struct stage *s)
{
        world_trouble(s->w, BETA, (struct trouble){.migration_fails = ACTION_MIGRATE_FROM});
        stage_move(s, 0, BETA);
        expect_guest(s, BETA, 1);
}

static void earlier_release_restarts(struct stage *s)
{
        stage_move(s, 0, BETA);
        expect_guest(s, BETA, 1);
        world_later_release(s->w, GAMMA);
        stage_run(s, span_s(3));
        stage_move(s, 0, ALPHA);
        expect_guest(s, ALPHA, 1);
}

/* Makes haven hang on the source while the migration agent keeps running. The agent delivers the guest to the
 * target only after the target has lost its lease or its havend has restarted. */
static void late_arrival(struct stage *s)
{
        world_trouble(s->w, ALPHA, (struct trouble){.connect_more = span_s(5)});
        if (s->seed % 3 == 2)
                world_disk(s->w, BETA, span_s(2), false);
        stage_move(s, 0, BETA);
        stage_run(s, span_s(1));
        world_pause_supervisor(s->w, ALPHA, span_s(10));
        world_pause_core(s->w, ALPHA, span_s(10));
        world_disk(s->w, BETA, SPAN_ZERO, false);
        if (s->seed % 3 == 0)
                world_isolate(s->w, BETA, true);
        else
                world_restart_haven(s->w, BETA, span_ms(20));
        stage_run(s, span_s(1));
        world_isolate(s->w, BETA, false);
        stage_run(s, span_s(7));
        stage_move(s, 0, GAMMA);
        expect_guest(s, GAMMA, 1);
}

static void inject(struct stage *s, unsigned fault, uint8_t node)
{
        switch (fault) {
        case 0: world_power_off(s->w, node); break;
        case 1: world_isolate(s->w, node, true); break;
        case 2: world_kill_core(s->w, node, span_ms(20)); break;
        case 3: world_restart_haven(s->w, node, span_ms(20)); break;
        case 4: world_pause_core(s->w, node, span_s(1)); break;
        default: world_cut_pair(s->w, node, (uint8_t)((node + 1) % 3), true); break;
        }
}

/* Injects each type of fault on the source, the target and the third node. Half of the faults occur during
 * the short first steps of the migration. */
static void faults_at_every_step(struct stage *s)
{
        for (unsigned round = 0; round < 18; round++) {
                uint8_t source = world_holder(s->w, 0), node = (uint8_t)((source + round % 3) % 3);
                stage_move(s, 0, (uint8_t)((source + 1) % 3));
                stage_wait_some(s, world_random(s->w, 2) ? span_ms(150) : span_ms(1500));
                inject(s, round / 3, node);
                stage_run(s, span_s(6));
                if (round / 3 != 5)
                        expect_settles(s, span_s(5));
                world_isolate(s->w, node, false);
                stage_run(s, span_s(2));
                for (uint8_t i = 0; i < 3; i++) {
                        world_power_on(s->w, i);
                        stage_run(s, span_s(1));
                }
                expect_settles(s, span_s(10));
                if (s->failure[0])
                        return;
                stage_move(s, 0, world_holder(s->w, 0));
                stage_run(s, span_s(3));
                expect_settles(s, span_s(10));
        }
}

#define GUESTS .nodes = 3, .data = true, .migrates = true
const struct scenario scenarios_migration[] = {
        {"migration-planned-moves", "move, failback, standby and shutdown", {GUESTS}, planned_moves},
        {"migration-twice", "a second move waits for the first", {GUESTS}, moves_in_a_row},
        {"migration-not-for-failover", "the guest is restarted", {GUESTS, .fence = true}, failover_restarts},
        {"migration-fails",
         "the guest stays, unless its node must be vacated",
         {GUESTS},
         failure_keeps_the_guest},
        {"migration-fails-on-arrival", "the guest is restarted", {GUESTS}, failure_on_arrival_restarts},
        {"migration-earlier-release",
         "stop and start until all nodes are upgraded",
         {GUESTS, .older = 1U << GAMMA},
         earlier_release_restarts},
        {"migration-late-arrival", "the target stops only after the source has", {GUESTS}, late_arrival},
        {"migration-faults",
         "the guest never runs twice, and recovers",
         {GUESTS, .watchdog = {2000000}},
         faults_at_every_step},
        {0}};
