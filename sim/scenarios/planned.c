/* Scenarios in which a planned operation must not cause an outage. */
#include "scenarios/replication_helpers.h"

#include "world/arbiter_model.h"

enum { ALPHA, BETA, GAMMA };

static void issue_checked(struct scenario_context *s, uint8_t by, enum cluster_command_type type,
                          uint8_t node)
{
        world_issue_command(s->w, by,
                            (struct cluster_command){.type = type,
                                                     .id = world_random(s->w, 1 << 30) + 1,
                                                     .group = type == COMMAND_MOVE ? world_group_id(0) : 0,
                                                     .node = node,
                                                     .checked = true});
}

static unsigned standby_count(struct scenario_context *s)
{
        const struct document *d = cluster_document(world_node_cluster(s->w, world_leader(s->w)));
        unsigned count = 0;

        for (uint8_t i = 0; i < d->member_count; i++)
                count += d->member[i].standby;
        return count;
}

static void test_simultaneous_standbys(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(100));
        for (unsigned node = ALPHA; node <= GAMMA; node++)
                issue_checked(s, (uint8_t)((node + s->seed) % 3), COMMAND_STANDBY, (uint8_t)node);
        scenario_run_for(s, span_s(10));
        scenario_expect(s, standby_count(s) == 2, "%u nodes are in standby", standby_count(s));
        scenario_expect(s, world_group_holder(s->w, 0) != NODE_NONE, "group0 has stopped");
}

static void test_command_needs_verified_target(struct scenario_context *s)
{
        enum cluster_command_type type = s->seed % 2 ? COMMAND_STANDBY : COMMAND_MOVE;
        uint8_t by = (uint8_t)(s->seed % 3), node = type == COMMAND_MOVE ? BETA : ALPHA;

        for (enum verification v = VERIFICATION_FAILED; v != VERIFICATION_PASSED; v--) {
                world_set_verification(s->w, BETA, v);
                scenario_run_for(s, span_s(1));
                issue_checked(s, by, type, node);
                scenario_run_for(s, span_s(6));
                scenario_expect_holder(s, 0, ALPHA);
        }
        issue_checked(s, by, type, node);
        scenario_run_for_fraction_of(s, span_s(4));
        scenario_expect_holder(s, 0, ALPHA);
        world_set_verification(s->w, BETA, VERIFICATION_PASSED);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 0, BETA);
}

/* A replica writes its marker only after it has learned that it is synchronous. */
static void test_move_waits_for_marker(struct scenario_context *s)
{
        world_power_off(s->w, BETA);
        world_restore_data(s->w, BETA, true);
        scenario_run_for(s, span_s(3));
        world_power_on(s->w, BETA);
        for (int i = 0; i < 30000 && scenario_sync_set(s) != 3; i++)
                scenario_run_for(s, span_ms(1));
        issue_checked(s, ALPHA, COMMAND_MOVE, BETA);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 0, BETA);
}

static void test_failback_needs_verified_target(struct scenario_context *s)
{
        scenario_issue_command(s, COMMAND_STANDBY, 0, ALPHA, SPAN_ZERO);
        scenario_run_for(s, span_s(2));
        world_set_verification(s->w, ALPHA, VERIFICATION_PENDING);
        scenario_run_for(s, span_s(1));
        scenario_issue_command(s, COMMAND_ONLINE, 0, ALPHA, SPAN_ZERO);
        scenario_run_for(s, span_s(10));
        scenario_expect_holder(s, 0, BETA);
        if (s->seed % 2)
                world_set_verification(s->w, ALPHA, VERIFICATION_PASSED);
        else
                world_power_off(s->w, BETA); /* A failover does not wait. */
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 0, ALPHA);
}

/* With alpha in standby, group0 prefers beta in configuration 0, and gamma in configuration 2. */
static void test_change_waits_for_reload_of_target(struct scenario_context *s)
{
        uint8_t target = world_leader(s->w) == GAMMA ? BETA : GAMMA, source = BETA + GAMMA - target;
        uint32_t file = target == GAMMA ? 2 : 0;

        for (uint8_t node = 0; node < 3; node++)
                world_configure_node(s->w, node, 2 - file, true);
        scenario_issue_command(s, COMMAND_STANDBY, 0, ALPHA, SPAN_ZERO);
        scenario_run_for(s, span_s(3));
        world_configure_node(s->w, ALPHA, file, true);
        world_configure_node(s->w, source, file, true);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 0, source);
        switch (s->seed % 5) {
        case 0: world_configure_node(s->w, target, file, true); break;
        case 1: world_power_off(s->w, source); break;
        case 2: world_fail_group(s->w, source, 0); break;
        case 3: scenario_move_group(s, 0, target); break;
        default: scenario_run_for(s, span_s(8)); /* The target never reloads. */
        }
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 0, target);
}

static void test_promotion_is_finished(struct scenario_context *s)
{
        uint8_t next = s->seed % 2 ? ALPHA : GAMMA;

        scenario_run_for(s, span_s(2));
        world_reset_stats(s->w);
        scenario_move_group(s, 0, BETA);
        while (world_start_count(s->w, 0) == 0 && world_now(s->w).us < span_s(60).us)
                scenario_run_for(s, span_ms(1));
        scenario_issue_command(s, s->seed % 3 ? COMMAND_MOVE : COMMAND_STANDBY, 0, s->seed % 3 ? next : BETA,
                               SPAN_ZERO);
        scenario_run_for(s, span_s(10));
        scenario_expect_logged(s, world_drain_log(s->w), "group0: started on beta");
        scenario_expect_other_holder(s, 0, BETA);
}

/* group1 never fails back, so only a move can return it to the node that it was moved to. */
static void test_move_ends_when_group_leaves(struct scenario_context *s)
{
        scenario_move_group(s, 1, GAMMA);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 1, GAMMA);
        for (int fault = 1; fault >= 0; fault--) {
                if (s->seed % 4 == 0)
                        scenario_issue_command(s, fault ? COMMAND_STANDBY : COMMAND_ONLINE, 0, GAMMA,
                                               SPAN_ZERO);
                else if (s->seed % 4 == 1)
                        world_set_prerequisite_missing(s->w, GAMMA, 1, fault);
                else if (s->seed % 4 == 2)
                        world_set_degraded(s->w, GAMMA, 1, fault);
                else if (fault)
                        world_shut_down_node(s->w, GAMMA);
                else
                        world_power_on(s->w, GAMMA);
                scenario_run_for(s, span_s(5));
                scenario_expect_other_holder(s, 1, GAMMA);
        }
}

static void test_move_survives_stop(struct scenario_context *s)
{
        scenario_move_group(s, 0, GAMMA);
        scenario_run_for(s, span_s(2));
        scenario_issue_command(s, COMMAND_STOP, 0, NODE_NONE, SPAN_ZERO);
        scenario_run_for_fraction_of(s, span_s(2));
        scenario_issue_command(s, COMMAND_START, 0, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_s(5));
        scenario_expect_holder(s, 0, GAMMA);
}

/* The target loses its network while the move waits for the end of maintenance. */
static void stall_move_to_gamma(struct scenario_context *s)
{
        scenario_issue_command(s, COMMAND_MAINTENANCE_ON, 0, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        scenario_move_group(s, 0, GAMMA);
        scenario_run_for(s, span_s(1));
        world_set_prerequisite_missing(s->w, GAMMA, 0, true);
        scenario_run_for(s, span_s(1));
        scenario_issue_command(s, COMMAND_MAINTENANCE_OFF, 0, NODE_NONE, SPAN_ZERO);
}

static void test_stalled_move_ends(struct scenario_context *s)
{
        bool is_brief = s->seed % 2;

        stall_move_to_gamma(s);
        scenario_run_for(s, span_s(is_brief ? 5 : 62));
        world_set_prerequisite_missing(s->w, GAMMA, 0, false);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 0, is_brief ? GAMMA : ALPHA);
}

/* The group would fail back to alpha if the second move ended the preference of the first. */
static void test_failed_move_restores_earlier_one(struct scenario_context *s)
{
        scenario_move_group(s, 0, BETA);
        scenario_run_for(s, span_s(2));
        if (s->seed % 3 == 0) {
                world_set_service_faults(s->w, GAMMA, (struct service_faults){.broken_groups = 1});
                scenario_move_group(s, 0, GAMMA);
        } else if (s->seed % 3 == 1) {
                stall_move_to_gamma(s);
        } else { /* This move succeeds, so the first one has ended. */
                scenario_move_group(s, 0, GAMMA);
                scenario_run_for(s, span_s(2));
                world_shut_down_node(s->w, GAMMA);
        }
        scenario_run_for(s, span_s(65));
        scenario_expect_holder(s, 0, s->seed % 3 == 2 ? ALPHA : BETA);
}

/* The other node is in standby, so that the group cannot leave the node on which its primary crashes. */
static void test_move_ends_with_crash_of_primary(struct scenario_context *s)
{
        scenario_run_for(s, span_s(2));
        scenario_move_group(s, 0, BETA);
        scenario_run_for(s, span_s(2));
        scenario_issue_command(s, COMMAND_STANDBY, 0, ALPHA, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        world_crash_database(s->w, BETA);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 0, BETA);
        scenario_run_for(s, span_s(30));
        scenario_issue_command(s, COMMAND_ONLINE, 0, ALPHA, SPAN_ZERO);
        scenario_run_for(s, span_s(5));
        scenario_expect_holder(s, 0, ALPHA);
}

static void test_failed_promotion_is_not_repeated(struct scenario_context *s)
{
        bool is_failback = s->seed % 2;

        scenario_run_for(s, span_s(2));
        if (is_failback)
                scenario_issue_command(s, COMMAND_STANDBY, 0, ALPHA, SPAN_ZERO);
        scenario_run_for(s, span_s(2));
        world_set_service_faults(s->w, is_failback ? ALPHA : BETA,
                                 (struct service_faults){.promotion_fails = true});
        scenario_issue_command(s, is_failback ? COMMAND_ONLINE : COMMAND_MOVE, 0, is_failback ? ALPHA : BETA,
                               SPAN_ZERO);
        scenario_run_for(s, span_s(5));
        world_reset_stats(s->w);
        scenario_run_for(s, span_s(35));
        scenario_expect(s, world_start_count(s->w, 0) == 0, "the failed switchover was repeated");
        scenario_expect_holder(s, 0, is_failback ? BETA : ALPHA);
}

static void configure_arbiter(struct scenario_context *s, uint8_t node, uint8_t which)
{
        for (int i = 0; i < 500 && !world_configure_arbiter(s->w, node, which); i++)
                scenario_run_for(s, span_ms(10));
}

static void test_arbiter_change_keeps_service(struct scenario_context *s)
{
        world_reset_stats(s->w);
        configure_arbiter(s, s->seed % 2, 1);
        scenario_run_for_fraction_of(s, span_s(1));
        configure_arbiter(s, !(s->seed % 2), 1);
        scenario_run_for(s, span_s(10));
        scenario_expect_max_outage(s, 0, SPAN_ZERO);
        world_isolate_node(s->w, ALPHA, true);
        scenario_run_for(s, span_s(10));
        scenario_expect(s, world_tolerated_split_count(s->w) == 0, "the weak arbiter still votes");
        world_power_off(s->w, ALPHA);
        scenario_run_for(s, span_s(10));
        scenario_expect_holder(s, 0, BETA);
}

/* One node is cut off during the change, and then has the old file. The invariants detect two owners. */
static void test_partition_during_arbiter_change(struct scenario_context *s)
{
        uint8_t leader = world_leader(s->w), other = !leader;

        configure_arbiter(s, leader, 1);
        scenario_run_for(s, span_s(2));
        if (s->seed % 3) {
                world_set_disk_fault(s->w, other, span_ms(s->seed % 2 ? 5000 : 0), false);
                configure_arbiter(s, other, 1);
                scenario_run_for_fraction_of(s, span_ms(s->seed % 2 ? 1000 : 60));
        }
        scenario_cut_one_way(s, ALPHA, BETA, true);
        scenario_cut_one_way(s, BETA, ALPHA, true);
        world_power_off(s->w, other);
        world_set_disk_fault(s->w, other, SPAN_ZERO, false);
        configure_arbiter(s, other, 0);
        world_power_on(s->w, other);
        scenario_run_for(s, span_s(10));
        scenario_cut_one_way(s, ALPHA, BETA, false);
        scenario_cut_one_way(s, BETA, ALPHA, false);
        configure_arbiter(s, other, 1);
        scenario_run_for(s, span_s(10));
        world_power_off(s->w, leader);
        scenario_run_for(s, span_s(10));
        scenario_expect_holder(s, 0, other);
}

const struct scenario scenarios_planned[] = {
        {"planned-simultaneous-standbys",
         "one node stays in service if all are put in standby at once",
         {.nodes = 3},
         test_simultaneous_standbys},
        {"planned-command-target",
         "standby and move wait briefly for the checks of the target, and are then refused",
         {.nodes = 3},
         test_command_needs_verified_target},
        {"planned-failback-target",
         "a failback waits for the checks of the target",
         {.nodes = 3},
         test_failback_needs_verified_target},
        {"planned-change-target",
         "a change of the configuration moves a running group only after the target has reloaded",
         {.nodes = 3},
         test_change_waits_for_reload_of_target},
        {"planned-promotion",
         "a promotion is finished before the group moves again",
         {.nodes = 3, .replicated = 1, .slow_databases = true},
         test_promotion_is_finished},
        {"move-ends-when-group-leaves",
         "an earlier move does not bring a group back to a node that it has left",
         {.nodes = 3},
         test_move_ends_when_group_leaves},
        {"move-survives-stop",
         "a group that is stopped and started stays on the node to which it was moved",
         {.nodes = 3},
         test_move_survives_stop},
        {"move-stalls",
         "a move is canceled if its target cannot take the group for a minute",
         {.nodes = 3},
         test_stalled_move_ends},
        {"move-is-undone",
         "after a move has failed, the group stays where an earlier move had put it",
         {.nodes = 3},
         test_failed_move_restores_earlier_one},
        {"move-ends-with-crash",
         "a move ends when the primary crashes at its target",
         {.nodes = 2, .replicated = 1, .arbiter = &arbiter_witness},
         test_move_ends_with_crash_of_primary},
        {"move-to-new-replica",
         "a move is accepted as soon as its target is synchronous",
         {.nodes = 2, .replicated = 1, .arbiter = &arbiter_witness},
         test_move_waits_for_marker},
        {"move-promotion-fails",
         "a move or a failback whose promotion has failed is not repeated",
         {.nodes = 2, .replicated = 1, .arbiter = &arbiter_witness, .failures_persist = true},
         test_failed_promotion_is_not_repeated},
        {"planned-arbiter-change",
         "a pair changes from a weak to a strong arbiter without an outage",
         {.nodes = 2, .arbiter = &arbiter_changing_weak},
         test_arbiter_change_keeps_service},
        {"planned-arbiter-partition",
         "two arbiters never vote at the same time",
         {.nodes = 2, .arbiter = &arbiter_changing},
         test_partition_during_arbiter_change},
        {0}};
