/* Scenarios in which services are very slow to start or stop, even beyond the end of a lease. A slow action
 * is not a failure, and commands that arrive in the meantime are carried out when it completes. */
#include "scenarios/scenario.h"
#include "world/arbiter_model.h"

#include <string.h>

#define SLOW_ACTION_TIME span_s(3)

static void set_slow_actions(struct scenario_context *s, bool starts, bool stops)
{
        struct service_faults t = {.start_delay = starts ? SLOW_ACTION_TIME : SPAN_ZERO,
                                   .stop_delay = stops ? SLOW_ACTION_TIME : SPAN_ZERO,
                                   .reports_late = true};

        for (uint8_t i = 0; i < 3; i++)
                world_set_service_faults(s->w, i, t);
}

static void expect_settled_without_failure(struct scenario_context *s, uint8_t node)
{
        set_slow_actions(s, false, false);
        scenario_run_for(s, span_s(10));
        scenario_expect_settled_within(s, SPAN_ZERO);
        if (node != NODE_NONE)
                scenario_expect_holder(s, 0, node);
        scenario_expect(s, strstr(world_drain_log(s->w), "group-failed") == nullptr,
                        "a slow start or stop was logged as a group failure");
}

/* Moves the group back before the service has started on the target. */
static void test_move_back_during_start(struct scenario_context *s)
{
        set_slow_actions(s, true, false);
        scenario_move_group(s, 0, 1);
        scenario_run_for_fraction_of(s, SLOW_ACTION_TIME);
        scenario_move_group(s, 0, 0);
        scenario_run_for_fraction_of(s, SLOW_ACTION_TIME);
        scenario_run_for(s, span_s(4));
        expect_settled_without_failure(s, 0);
}

static void test_stop_during_start(struct scenario_context *s)
{
        set_slow_actions(s, true, s->seed % 2);
        scenario_move_group(s, 0, 1);
        scenario_run_for_fraction_of(s, SLOW_ACTION_TIME);
        scenario_issue_command(s, COMMAND_STOP, 0, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_ms(50));
        (void)world_drain_log(s->w);
        scenario_run_for(s, span_s(8));
        scenario_expect_holder(s, 0, NODE_NONE);
        scenario_expect(s, strstr(world_drain_log(s->w), "group-started group0") == nullptr,
                        "group0 was logged as started after the stop command");
        for (uint8_t i = 0; i < 3; i++)
                scenario_expect(s, !world_node_runs_group(s->w, i, 0),
                                "node %u still runs group0 after the stop command", i);
        scenario_issue_command(s, COMMAND_START, 0, NODE_NONE, SPAN_ZERO);
        expect_settled_without_failure(s, NODE_NONE);
}

/* Cuts off the node that is starting or stopping the group, so that its lease ends during the action. */
static void test_lease_expires_during_action(struct scenario_context *s)
{
        set_slow_actions(s, s->seed % 2, s->seed % 3);
        scenario_move_group(s, 0, 1);
        scenario_run_for_fraction_of(s, SLOW_ACTION_TIME);
        world_isolate_node(s->w, (uint8_t)(s->seed % 4 < 2), true);
        scenario_run_for(s, span_s(2));
        world_isolate_node(s->w, (uint8_t)(s->seed % 4 < 2), false);
        expect_settled_without_failure(s, NODE_NONE);
}

/* Kills the core during a slow start. The next core must continue the action. */
static void test_core_killed_during_start(struct scenario_context *s)
{
        set_slow_actions(s, true, s->seed % 2);
        scenario_move_group(s, 0, 1);
        scenario_run_for_fraction_of(s, SLOW_ACTION_TIME);
        world_kill_core(s->w, 1, span_ms(s->seed % 3 ? 20 : 900));
        scenario_run_for(s, span_s(8));
        set_slow_actions(s, false, false);
        scenario_run_for(s, span_s(10));
        scenario_expect_settled_within(s, SPAN_ZERO);
}

const struct scenario scenarios_slow_actions[] = {
        {"moved-back-while-it-starts",
         "a group that is moved back during a slow start returns without a recorded failure",
         {.nodes = 3},
         test_move_back_during_start},
        {"stopped-while-it-starts",
         "a group that is stopped during a slow start stays stopped",
         {.nodes = 3},
         test_stop_during_start},
        {"lease-ends-while-it-starts-or-stops",
         "lease expiry during a slow start or stop causes no split brain or recorded failure",
         {.nodes = 3},
         test_lease_expires_during_action},
        {"lease-ends-while-data-starts-or-stops",
         "lease expiry during a slow start or stop causes no split brain on exclusive data",
         {.nodes = 3, .exclusive_data = true},
         test_lease_expires_during_action},
        {"core-ends-while-it-starts",
         "the cluster recovers when haven-core is killed during the slow start of a group",
         {.nodes = 3},
         test_core_killed_during_start},
        {0},
};
