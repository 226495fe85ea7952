/* Scenarios for the maintenance of one group, resource or node, and for the setting `initial-state`.
 * Initially, group0 runs on alpha and group1 on beta. */
#include "scenarios/scenario.h"

#include <string.h>

enum { ALPHA, BETA, GAMMA };

/* Issues an operator's command. With half of the seeds, it is issued on a node that is not the leader. */
static void command(struct stage *s, struct order o)
{
        uint8_t by = world_leader(s->w);

        for (uint8_t i = 0; s->seed % 2 && i < 2; i++)
                if (i != world_leader(s->w) && world_up(s->w, i))
                        by = i;
        o.id = world_random(s->w, 1 << 30) + 1;
        world_order(s->w, by, o);
        stage_run(s, span_ms(300));
}

static void group_maintenance(struct stage *s, uint8_t group, bool on, span lasts)
{
        command(s, (struct order){.kind = on ? ORDER_GROUP_MAINTENANCE_ON : ORDER_GROUP_MAINTENANCE_OFF,
                                  .group = world_group_id(group),
                                  .node = NODE_NONE,
                                  .lasts = lasts});
}

static void node_maintenance(struct stage *s, uint8_t node, bool on, span lasts)
{
        command(s, (struct order){.kind = on ? ORDER_NODE_MAINTENANCE_ON : ORDER_NODE_MAINTENANCE_OFF,
                                  .node = node,
                                  .lasts = lasts});
}

/* Tests a partition in which both sides have a leader, and the maintenance expires on both. */
static void group_ends_during_a_partition(struct stage *s)
{
        group_maintenance(s, 0, true, span_s(5));
        world_cut_pair(s->w, ALPHA, BETA, true);
        stage_run(s, span_s(20));
        world_cut_pair(s->w, ALPHA, BETA, false);
        for (uint8_t i = 0; i < 2; i++)
                if (!world_up(s->w, i))
                        world_power_on(s->w, i);
        expect_settles(s, span_s(20));
        expect(s, world_both_held(s->w, 0).us == 0, "group0 ran on two nodes");
}

static void expect_code(struct stage *s, uint8_t group, enum code code)
{
        struct state_reason r;

        cluster_group_status(world_brain(s->w, world_leader(s->w)), group, (instant){INT64_MAX / 2}, &r);
        expect(s, r.code == code, "group%u has the code '%s', not '%s'", group, code_name(r.code),
               code_name(code));
}

static void group_stays(struct stage *s)
{
        expect(s, world_feature_level(s->w) == 1, "the feature level was raised before its first use");
        group_maintenance(s, 0, true, SPAN_ZERO);
        stage_move(s, 0, GAMMA);
        stage_order(s, ORDER_STANDBY, 0, ALPHA, span_s(2));
        world_break_group(s->w, ALPHA, 0);
        world_break_group(s->w, BETA, 1);
        stage_run(s, span_s(4));
        expect_holder(s, 0, ALPHA);
        expect_holder(s, 1, GAMMA);
        group_maintenance(s, 0, false, SPAN_ZERO);
        stage_run(s, span_s(1));
        expect_holder(s, 0, BETA);
}

static void group_does_not_fail_over(struct stage *s)
{
        group_maintenance(s, 0, true, span_s(10));
        world_power_off(s->w, ALPHA);
        stage_run(s, span_s(8));
        expect_holder(s, 0, NODE_NONE);
        expect_code(s, 0, CODE_RECOVERY_SUSPENDED);
        expect(s, !strstr(world_story(s->w), " fence alpha"), "alpha was fenced");
        stage_run(s, span_s(8));
        expect_holder(s, 0, BETA);
        expect_told(s, world_story(s->w), "the maintenance period has expired");
}

static void group_needs_its_lease(struct stage *s)
{
        group_maintenance(s, 0, true, SPAN_ZERO);
        world_isolate(s->w, ALPHA, true);
        stage_run(s, span_s(3));
        world_isolate(s->w, ALPHA, false);
        stage_run(s, span_s(3));
        expect_holder(s, 0, NODE_NONE);
        expect_code(s, 0, CODE_RECOVERY_SUSPENDED);
        group_maintenance(s, 0, false, SPAN_ZERO);
        expect_settles(s, span_s(2));
}

static void havend_stops(struct stage *s)
{
        stage_move(s, 1, ALPHA);
        stage_run(s, span_s(1));
        group_maintenance(s, 0, true, SPAN_ZERO);
        world_leave(s->w, ALPHA);
        stage_run(s, span_s(3));
        expect(s, !world_up(s->w, ALPHA), "havend has not stopped");
        expect_holder(s, 0, NODE_NONE);
        expect_holder(s, 1, BETA);
}

static void companion_stays(struct stage *s)
{
        group_maintenance(s, 1, true, SPAN_ZERO);
        world_unfit(s->w, ALPHA, 0, true);
        stage_run(s, span_s(3));
        expect_holder(s, 0, ALPHA);
        expect_holder(s, 1, ALPHA);
        group_maintenance(s, 1, false, SPAN_ZERO);
        stage_run(s, span_s(1));
        expect_holder(s, 0, BETA);
        expect_holder(s, 1, BETA);
}

static void dependent_restarts_later(struct stage *s)
{
        group_maintenance(s, 1, true, SPAN_ZERO);
        stage_move(s, 0, GAMMA);
        stage_run(s, span_s(2));
        expect_holder(s, 0, GAMMA);
        expect_unheld_at_most(s, 1, SPAN_ZERO);
        group_maintenance(s, 1, false, SPAN_ZERO);
        stage_run(s, span_s(2));
        expect(s, world_starts(s->w, 1) == 1, "group1 was started %u times", world_starts(s->w, 1));
}

/* Checks that a group in maintenance is not displaced. group2 runs on gamma, and must not share a node with
 * group0. */
static void group_keeps_its_place(struct stage *s)
{
        group_maintenance(s, 2, true, SPAN_ZERO);
        stage_order(s, ORDER_STANDBY, 0, ALPHA, SPAN_ZERO);
        stage_order(s, ORDER_STANDBY, 0, BETA, SPAN_ZERO);
        stage_run(s, span_s(3));
        expect_holder(s, 2, GAMMA);
        expect_holder(s, 0, NODE_NONE);
        expect_code(s, 0, CODE_NO_CAPACITY);
}

static void node_keeps_and_gets_nothing(struct stage *s)
{
        node_maintenance(s, BETA, true, span_s(10));
        world_break_group(s->w, BETA, 1);
        world_break_group(s->w, ALPHA, 0);
        stage_order(s, ORDER_STOP, 2, NODE_NONE, SPAN_ZERO);
        stage_run(s, span_s(3));
        expect_holder(s, 0, GAMMA);
        expect_holder(s, 1, BETA);
        expect(s, world_runs(s->w, BETA, 2) && !world_runs(s->w, ALPHA, 2),
               "group2 should have stopped on every node except beta");
        stage_run(s, span_s(9));
        expect_holder(s, 1, GAMMA);
        expect(s, !world_runs(s->w, BETA, 2), "group2 was not stopped after the maintenance");
}

static void node_is_not_fenced(struct stage *s)
{
        stage_move(s, 0, BETA);
        stage_run(s, span_s(1));
        node_maintenance(s, ALPHA, true, SPAN_ZERO);
        world_cut_pair(s->w, ALPHA, BETA, true);
        stage_run(s, span_s(15));
        expect(s, world_up(s->w, ALPHA) && world_up(s->w, BETA), "a node was fenced");
        world_cut_pair(s->w, ALPHA, BETA, false);
        expect_settles(s, span_s(5));
        expect_holder(s, 0, BETA);
}

static void resource_prevents_failback(struct stage *s)
{
        world_power_off(s->w, ALPHA);
        stage_run(s, span_s(2));
        world_power_on(s->w, ALPHA);
        world_unfit(s->w, ALPHA, 0, true);
        stage_run(s, span_s(2));
        command(s, (struct order){.kind = ORDER_GROUP_MAINTENANCE_ON,
                                  .group = world_group_id(0),
                                  .node = NODE_NONE,
                                  .resource = 7});
        world_unfit(s->w, ALPHA, 0, false);
        stage_run(s, span_s(5));
        expect_holder(s, 0, BETA);
        world_power_off(s->w, BETA);
        stage_run(s, span_s(2));
        expect_holder(s, 0, ALPHA);
}

static void refused_beside_an_earlier_release(struct stage *s)
{
        world_older_release(s->w, GAMMA);
        world_kill_core(s->w, GAMMA, span_ms(10));
        stage_run(s, span_s(2));
        group_maintenance(s, 0, true, SPAN_ZERO);
        world_power_off(s->w, GAMMA);
        stage_run(s, span_s(2));
        node_maintenance(s, ALPHA, true, SPAN_ZERO);
        expect(s, world_feature_level(s->w) == 1, "the feature level was raised");
        world_break_group(s->w, ALPHA, 0);
        stage_run(s, span_s(1));
        expect_holder(s, 0, BETA);
}

static void restart_all(struct stage *s)
{
        for (uint8_t i = 0; i < 3; i++)
                world_power_off(s->w, i);
        for (uint8_t i = 0; i < 3; i++)
                world_power_on(s->w, i);
        stage_run(s, span_s(5));
}

static void expect_never_started(struct stage *s, enum code code)
{
        restart_all(s);
        expect(s, world_starts(s->w, 2) == 0 && world_holder(s->w, 2) == NODE_NONE, "group2 was started");
        expect_code(s, 2, code);
}

static void starts_stopped(struct stage *s)
{
        expect_never_started(s, CODE_STOPPED_BY_OPERATOR);
        expect(s, world_feature_level(s->w) == 1, "the feature level was raised");
        stage_order(s, ORDER_START, 2, NODE_NONE, SPAN_ZERO);
        expect_settles(s, span_s(2));
        restart_all(s);
        expect_settles(s, SPAN_ZERO);
}

static void starts_in_maintenance(struct stage *s)
{
        expect_never_started(s, CODE_IN_MAINTENANCE);
        group_maintenance(s, 2, false, SPAN_ZERO);
        expect_settles(s, span_s(2));
        restart_all(s);
        expect_settles(s, SPAN_ZERO);
}

/* Adds group2 to the configuration while only one node is running. That node is elected with a weak arbiter's
 * vote, and records the group early, because the other node might be running it. The group must still get its
 * configured initial state. */
static void added_on_a_single_node(struct stage *s, enum code code)
{
        for (uint8_t i = 0; i < 2; i++) {
                world_power_off(s->w, i);
                world_configure(s->w, i, 0, false);
        }
        world_power_on(s->w, ALPHA);
        stage_run(s, span_s(8));
        world_power_on(s->w, BETA);
        stage_run(s, span_s(8));
        expect(s, world_starts(s->w, 2) == 0, "group2 was started");
        expect_code(s, 2, code);
}

static void added_stopped(struct stage *s)
{
        added_on_a_single_node(s, CODE_STOPPED_BY_OPERATOR);
}

static void added_in_maintenance(struct stage *s)
{
        added_on_a_single_node(s, CODE_IN_MAINTENANCE);
        expect(s, world_feature_level(s->w) == FEATURE_MAINTENANCE, "the feature level was not raised");
}

/* Tests rule 13. The first start of the group must wait until the node has saved the end of the maintenance.
 * Otherwise a restarted havend would read that it has never managed the group, and would leave it running. */
static void first_start_waits_for_the_disk(struct stage *s)
{
        world_disk(s->w, GAMMA, SPAN_ZERO, true);
        group_maintenance(s, 2, false, SPAN_ZERO);
        stage_run(s, span_s(3));
        expect(s, !world_runs(s->w, GAMMA, 2), "gamma started group2 before it had saved its state");
        world_disk(s->w, GAMMA, SPAN_ZERO, false);
        expect_settles(s, span_s(10));
}

static void starts_in_standby(struct stage *s)
{
        expect_holder(s, 0, BETA);
        restart_all(s);
        expect_holder(s, 0, BETA);
        expect(s, world_feature_level(s->w) == 1, "the feature level was raised");
        stage_order(s, ORDER_ONLINE, 0, ALPHA, SPAN_ZERO);
        stage_run(s, span_s(5));
        expect_holder(s, 0, ALPHA);
        restart_all(s);
        expect_holder(s, 0, ALPHA);
}

static void joins_in_standby(struct stage *s)
{
        world_join(s->w, 2, 7);
        world_name_nodes(s->w, 0, 7);
        world_name_nodes(s->w, 1, 7);
        stage_run(s, span_s(10));
        expect(s, world_has_voters(s->w, 7), "the new node does not vote");
        expect(s, world_moves(s->w, 2) == 0, "group2 moved to the node in standby");
        stage_order(s, ORDER_ONLINE, 0, 2, SPAN_ZERO);
        stage_run(s, span_s(5));
        expect_holder(s, 2, 2);
}

const struct scenario scenarios_maintenance[] = {
        {"maintenance-group", "it stays, and other groups recover", {.nodes = 3}, group_stays},
        {"maintenance-group-node-fails",
         "no fencing and no failover until it expires",
         {.nodes = 3, .data = true, .fence = true},
         group_does_not_fail_over},
        {"maintenance-group-lease", "it stops without a lease", {.nodes = 3}, group_needs_its_lease},
        {"maintenance-group-partition",
         "its end during a partition does not cause split brain",
         {.nodes = 2, .data = true, .fence = true},
         group_ends_during_a_partition},
        {"maintenance-group-havend-stops", "only the other groups move", {.nodes = 3}, havend_stops},
        {"maintenance-group-with",
         "its companion stays too",
         {.nodes = 3, .words = WORDS_WITH},
         companion_stays},
        {"maintenance-group-restart-with",
         "the dependent restarts afterwards",
         {.nodes = 3, .words = WORDS_AFTER | WORDS_RESTART},
         dependent_restarts_later},
        {"maintenance-group-apart",
         "it is not displaced",
         {.nodes = 3, .groups = 3, .words = WORDS_APART},
         group_keeps_its_place},
        {"maintenance-node",
         "its groups stay, and it gets no others",
         {.nodes = 3, .groups = 3, .everywhere = true, .unforgiving = true},
         node_keeps_and_gets_nothing},
        {"maintenance-node-fencing",
         "it is not fenced, and does not fence the active node",
         {.nodes = 2, .data = true, .fence = true},
         node_is_not_fenced},
        {"maintenance-resource", "no failback, but a failover", {.nodes = 3}, resource_prevents_failback},
        {"maintenance-earlier-release",
         "refused while such a node is online or offline",
         {.nodes = 3},
         refused_beside_an_earlier_release},
        {"initial-state-stopped",
         "until it is started once",
         {.nodes = 3, .groups = 3, .initial = CLUSTER_INITIAL_STOPPED},
         starts_stopped},
        {"initial-state-maintenance",
         "until the maintenance is ended once",
         {.nodes = 3, .groups = 3, .initial = CLUSTER_INITIAL_MAINTENANCE},
         starts_in_maintenance},
        {"initial-state-stopped-single-node",
         "also if the first leader is alone",
         {.nodes = 2, .groups = 3, .data = true, .initial = CLUSTER_INITIAL_STOPPED, .first_file = 4},
         added_stopped},
        {"initial-state-maintenance-single-node",
         "the same for maintenance",
         {.nodes = 2, .groups = 3, .data = true, .initial = CLUSTER_INITIAL_MAINTENANCE, .first_file = 4},
         added_in_maintenance},
        {"initial-state-maintenance-disk",
         "the first start waits until the node has saved its state",
         {.nodes = 3, .groups = 3, .initial = CLUSTER_INITIAL_MAINTENANCE},
         first_start_waits_for_the_disk},
        {"initial-state-maintenance-everywhere",
         "the same for a group on all nodes",
         {.nodes = 3, .groups = 3, .everywhere = true, .initial = CLUSTER_INITIAL_MAINTENANCE},
         starts_in_maintenance},
        {"initial-state-standby",
         "until the node is put online once",
         {.nodes = 3, .initial_standby = 1 << ALPHA},
         starts_in_standby},
        {"initial-state-standby-added",
         "also for a node that joins a running cluster",
         {.nodes = 3, .groups = 3, .founders = 3, .initial_standby = 1 << 2},
         joins_in_standby},
        {0}};
