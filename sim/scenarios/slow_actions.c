/* Scenarios in which services are very slow to start or stop, even beyond the end of a lease. A slow action
 * is not a failure, and commands that arrive in the meantime are carried out when it completes. */
#include "scenarios/scenario.h"
#include "world/arbiter_model.h"

#include <string.h>

#define LONG span_s(3)

static void slow(struct stage *s, bool starts, bool stops)
{
        struct trouble t = {.start_more = starts ? LONG : SPAN_ZERO,
                            .stop_more = stops ? LONG : SPAN_ZERO,
                            .answers_late = true};

        for (uint8_t i = 0; i < 3; i++)
                world_trouble(s->w, i, t);
}

static void expect_well(struct stage *s, uint8_t node)
{
        slow(s, false, false);
        stage_run(s, span_s(10));
        expect_settles(s, SPAN_ZERO);
        if (node != NODE_NONE)
                expect_holder(s, 0, node);
        expect(s, strstr(world_story(s->w), "group-failed") == NULL, "long was taken for a failure");
}

/* Moves the group back before the service has started on the target. */
static void moved_back_while_it_starts(struct stage *s)
{
        slow(s, true, false);
        stage_move(s, 0, 1);
        stage_wait_some(s, LONG);
        stage_move(s, 0, 0);
        stage_wait_some(s, LONG);
        stage_run(s, span_s(4));
        expect_well(s, 0);
}

static void stopped_while_it_starts(struct stage *s)
{
        slow(s, true, s->seed % 2);
        stage_move(s, 0, 1);
        stage_wait_some(s, LONG);
        stage_order(s, ORDER_STOP, 0, NODE_NONE, SPAN_ZERO);
        stage_run(s, span_ms(50));
        (void)world_story(s->w);
        stage_run(s, span_s(8));
        expect_holder(s, 0, NODE_NONE);
        expect(s, strstr(world_story(s->w), "group-started group0") == NULL, "started after it was stopped");
        for (uint8_t i = 0; i < 3; i++)
                expect(s, !world_runs(s->w, i, 0), "node %u runs what was stopped", i);
        stage_order(s, ORDER_START, 0, NODE_NONE, SPAN_ZERO);
        expect_well(s, NODE_NONE);
}

/* Cuts off the node that is starting or stopping the group, so that its lease ends during the action. */
static void lease_ends_meanwhile(struct stage *s)
{
        slow(s, s->seed % 2, s->seed % 3);
        stage_move(s, 0, 1);
        stage_wait_some(s, LONG);
        world_isolate(s->w, (uint8_t)(s->seed % 4 < 2), true);
        stage_run(s, span_s(2));
        world_isolate(s->w, (uint8_t)(s->seed % 4 < 2), false);
        expect_well(s, NODE_NONE);
}

/* Kills the core during a slow start. The next core must continue the action. */
static void core_ends_meanwhile(struct stage *s)
{
        slow(s, true, s->seed % 2);
        stage_move(s, 0, 1);
        stage_wait_some(s, LONG);
        world_kill_core(s->w, 1, span_ms(s->seed % 3 ? 20 : 900));
        stage_run(s, span_s(8));
        slow(s, false, false);
        stage_run(s, span_s(10));
        expect_settles(s, SPAN_ZERO);
}

const struct scenario scenarios_late[] = {
        {"moved-back-while-it-starts", "done once it answers", {.nodes = 3}, moved_back_while_it_starts},
        {"stopped-while-it-starts", "it does not go on", {.nodes = 3}, stopped_while_it_starts},
        {"lease-ends-while-it-starts-or-stops", "one owner", {.nodes = 3}, lease_ends_meanwhile},
        {"lease-ends-while-data-starts-or-stops",
         "one owner",
         {.nodes = 3, .data = true},
         lease_ends_meanwhile},
        {"core-ends-while-it-starts", "the next goes on", {.nodes = 3}, core_ends_meanwhile},
        {0},
};
