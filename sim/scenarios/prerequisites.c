/* Scenarios in which a prerequisite of a group becomes available after the servers have booted: a network
 * switch, an interface, or an address from DHCP (rule 34). This is not a failure, and needs no operator
 * action. */
#include "scenarios/scenario.h"

#include <string.h>

static void all_unable(struct stage *s, uint8_t nodes, bool unable)
{
        for (uint8_t i = 0; i < nodes; i++)
                for (uint8_t g = 0; g < 2; g++)
                        world_unable(s->w, i, g, unable);
}

/* Simulates a power failure after which all nodes boot before the network switch does. */
static void boot_without_carrier(struct stage *s, uint8_t nodes)
{
        for (uint8_t i = 0; i < nodes; i++)
                world_power_off(s->w, i);
        all_unable(s, nodes, true);
        stage_run(s, span_s(1));
        (void)world_story(s->w);
        for (uint8_t i = 0; i < nodes; i++) {
                world_power_on(s->w, i);
                stage_run(s, span_ms(world_random(s->w, 300)));
        }
        world_reset_figures(s->w);
}

static void expect_no_failure(struct stage *s, uint8_t nodes)
{
        const char *story = world_story(s->w);

        expect(s, strstr(story, "group-failed") == NULL, "not yet was taken for a failure");
        for (uint8_t g = 0; g < 2; g++)
                for (uint8_t i = 0; i < nodes; i++)
                        if (world_up(s->w, i))
                                expect(s,
                                       document_group_const(cluster_document(world_brain(s->w, i)),
                                                            world_group_id(g))
                                                       ->failed == 0,
                                       "group%u is barred", g);
}

static void carriers_come(struct stage *s, uint8_t nodes)
{
        uint8_t first = (uint8_t)world_random(s->w, nodes);

        for (uint8_t i = 0; i < nodes; i++) {
                for (uint8_t g = 0; g < 2; g++)
                        world_unable(s->w, (uint8_t)((first + i) % nodes), g, false);
                stage_run(s, span_ms(world_random(s->w, 300 / nodes)));
        }
}

static void switch_boots_last(struct stage *s, uint8_t nodes)
{
        boot_without_carrier(s, nodes);
        stage_run(s, span_s(3));
        stage_wait_some(s, span_s(60));
        for (uint8_t g = 0; g < 2; g++)
                expect_holder(s, g, NODE_NONE);
        char text[256];
        uint8_t leader = world_leader(s->w);
        expect(s,
               cluster_group(world_brain(s->w, leader), 0, (instant){INT64_MAX / 2}, text, sizeof(text)) ==
                               GROUP_STOPPED &&
                       strstr(text, "waiting for a network carrier") &&
                       strstr(text, "on this node: no carrier"),
               "what is waited for is not said, but: %s", text);
        carriers_come(s, nodes);
        expect_settles(s, span_s(1));
        stage_run(s, span_s(5));
        for (uint8_t g = 0; g < 2; g++) {
                expect_holder(s, g, g % nodes);
                expect(s, world_moves(s->w, g) == 0, "group%u was elsewhere first", g);
        }
        expect_no_failure(s, nodes);
}

static void switch_boots_last_of_two(struct stage *s)
{
        switch_boots_last(s, 2);
}

static void switch_boots_last_of_three(struct stage *s)
{
        switch_boots_last(s, 3);
}

static void alone_with_dhcp(struct stage *s)
{
        switch_boots_last(s, 1);
}

/* Restores the network during the first election, or before the second node is up. */
static void carrier_comes_any_time(struct stage *s)
{
        boot_without_carrier(s, 2);
        stage_wait_some(s, span_s(3));
        carriers_come(s, 2);
        stage_run(s, span_s(4));
        expect_settles(s, SPAN_ZERO);
        expect_no_failure(s, 2);
}

static void one_interface_is_late(struct stage *s)
{
        boot_without_carrier(s, 3);
        for (uint8_t i = 1; i < 3; i++)
                for (uint8_t g = 0; g < 2; g++)
                        world_unable(s->w, i, g, false);
        expect_settles(s, span_s(3));
        expect(s, world_holder(s->w, 0) != 0, "group0 is where it cannot be served");
        stage_wait_some(s, span_s(20));
        for (uint8_t g = 0; g < 2; g++)
                world_unable(s->w, 0, g, false);
        stage_run(s, span_s(6));
        expect_holder(s, 0, 0); /* by failback */
        expect(s, world_moves(s->w, 0) == 2, "group0 moved %u times", world_moves(s->w, 0));
        expect(s, world_moves(s->w, 1) == 0, "group1 moved %u times", world_moves(s->w, 1));
        expect_no_failure(s, 3);
}

static void one_fuse(struct stage *s)
{
        for (uint8_t i = 1; i < 3; i++)
                for (uint8_t g = 0; g < 2; g++)
                        world_unable(s->w, i, g, true);
        world_power_off(s->w, 0);
        stage_run(s, span_s(2));
        stage_wait_some(s, span_s(20));
        expect_holder(s, 0, NODE_NONE);
        carriers_come(s, 3);
        expect_settles(s, span_s(1));
        expect_no_failure(s, 3);
}

/* Restarts the network switch. The groups must stay where they are, because no node is better and all nodes
 * recover together. */
static void switch_restarts(struct stage *s)
{
        for (uint8_t g = 0; g < 2; g++)
                for (uint8_t i = 0; i < 3; i++)
                        if (i != world_holder(s->w, g))
                                world_unable(s->w, i, g, true);
        stage_run(s, span_ms(5));
        all_unable(s, 3, true);
        world_reset_figures(s->w);
        stage_wait_some(s, span_s(20));
        carriers_come(s, 3);
        stage_run(s, span_s(5));
        for (uint8_t g = 0; g < 2; g++) {
                expect_holder(s, g, g);
                expect(s, world_moves(s->w, g) == 0, "group%u moved %u times", g, world_moves(s->w, g));
        }
        expect_no_failure(s, 3);
}

/* Tests one node with a failed health check and another without a carrier. The group must run on the degraded
 * node. */
static void unwell_is_better_than_unable(struct stage *s)
{
        uint8_t other = (uint8_t)(s->seed % 2);

        world_unfit(s->w, other, 0, true);
        world_unable(s->w, !other, 0, true);
        stage_run(s, span_s(1));
        expect_holder(s, 0, other);
}

/* Tests a switchover whose target does not catch up. The owner serves throughout, and the group moves once
 * the target has the files. */
static void target_has_a_backlog(struct stage *s)
{
        uint8_t owner = world_holder(s->w, 0), target = stage_other(s, owner);

        world_backlog(s->w, target, 0, true);
        world_reset_figures(s->w);
        stage_move(s, 0, target);
        stage_run(s, span_s(2));
        world_unable(s->w, target, 0, true);
        stage_run(s, span_s(2));
        expect_holder(s, 0, owner);
        expect_unheld_at_most(s, 0, SPAN_ZERO);
        world_backlog(s->w, target, 0, false);
        world_unable(s->w, target, 0, false);
        stage_run(s, span_s(2));
        expect_holder(s, 0, target);
}

const struct scenario scenarios_not_yet[] = {
        {"carrier-comes-after-two-servers", "not yet is no failure", {.nodes = 2}, switch_boots_last_of_two},
        {"carrier-comes-after-three-servers", "the same", {.nodes = 3}, switch_boots_last_of_three},
        {"address-comes-after-the-only-server", "one node with DHCP", {.nodes = 1}, alone_with_dhcp},
        {"carrier-comes-while-they-begin", "at any time", {.nodes = 2}, carrier_comes_any_time},
        {"interface-comes-late-on-one", "the others serve until then", {.nodes = 3}, one_interface_is_late},
        {"owner-and-switch-on-one-fuse",
         "taken when the switch is back, without the owner",
         {.nodes = 3},
         one_fuse},
        {"switch-restarts-under-what-runs", "nothing moves", {.nodes = 3}, switch_restarts},
        {"unwell-is-better-than-unable",
         "no waiting for a carrier then",
         {.nodes = 2},
         unwell_is_better_than_unable},
        {"switchover-target-has-a-backlog",
         "the owner keeps the group until the target has caught up",
         {.nodes = 2},
         target_has_a_backlog},
        {0},
};
