/* Scenarios in which a former owner keeps its connections (rule 50). group1 does not fail back. */
#include "scenarios/scenario.h"

#define KEEP_TIME {.us = 30000000}

static uint32_t kept_as_seen_by(struct scenario_context *s, uint8_t observer, uint8_t node)
{
        return cluster_kept_connections(world_node_cluster(s->w, observer), 1, node);
}

static void move_to(struct scenario_context *s, uint8_t node)
{
        uint8_t former = world_group_holder(s->w, 1);

        scenario_move_group(s, 1, node);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 1, node);
        scenario_expect(s, kept_as_seen_by(s, node, former) > 0,
                        "the new owner does not know that node %u keeps connections", former);
}

static void test_moves_do_not_wait_for_kept_connections(struct scenario_context *s)
{
        move_to(s, 2);
        move_to(s, 0);
        scenario_expect(s, kept_as_seen_by(s, 0, 1) > 0,
                        "the third owner does not know of the first one's connections");
        move_to(s, 1);
        scenario_expect(s, kept_as_seen_by(s, 1, 1) == 0, "the owner counts its own connections as kept");
        scenario_run_for(s, span_s(31));
        for (uint8_t i = 0; i < 3; i++)
                scenario_expect(s, kept_as_seen_by(s, 1, i) == 0, "node %u keeps connections for too long",
                                i);
}

static void test_kept_connections_end_with_the_lease(struct scenario_context *s)
{
        move_to(s, 2);
        world_isolate_node(s->w, 1, true);
        scenario_run_for(s, span_s(2));
        scenario_expect(s, kept_as_seen_by(s, 1, 1) == 0, "the isolated node still keeps connections");
        scenario_expect(s, kept_as_seen_by(s, 2, 1) == 0, "the owner still forwards to the isolated node");
}

static void test_keeper_takes_over_after_a_failure(struct scenario_context *s)
{
        move_to(s, 0);
        scenario_issue_command(s, COMMAND_STANDBY, 0, 2, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        world_power_off(s->w, 0);
        scenario_run_for(s, span_s(4));
        scenario_expect_holder(s, 1, 1);
}

const struct scenario scenarios_kept_connections[] = {
        {"moves-do-not-wait-for-kept-connections",
         "a group moves on, and back, while its former owners keep connections",
         {.nodes = 3, .policy.keep_connections = KEEP_TIME},
         test_moves_do_not_wait_for_kept_connections},
        {"kept-connections-end-with-the-lease",
         "a node that loses its lease gives up the connections that it keeps",
         {.nodes = 3, .policy.keep_connections = KEEP_TIME},
         test_kept_connections_end_with_the_lease},
        {"keeper-takes-over-after-a-failure",
         "a node that keeps connections takes the group back when the new owner fails",
         {.nodes = 3, .policy.keep_connections = KEEP_TIME},
         test_keeper_takes_over_after_a_failure},
        {0},
};
