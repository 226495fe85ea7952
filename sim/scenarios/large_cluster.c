/* Scenarios with large clusters, up to the maximum size that the state machine supports. */
#include "scenarios/scenario.h"

/* The longest acceptable failover in a large cluster. Candidates start their elections one after another, so
 * this is a little more than the time with three nodes. */
#define FAILOVER_TIME_MAX span_ms(900)

static void test_leader_fails(struct scenario_context *s)
{
        uint8_t leader = world_leader(s->w);

        scenario_expect(s, leader != NODE_NONE, "there is no leader");
        if (leader == NODE_NONE)
                return;
        world_power_off(s->w, leader);
        scenario_run_for(s, span_s(1));
        uint8_t next = world_leader(s->w);
        scenario_expect(s, next != NODE_NONE && next != leader,
                        "no new leader was elected within 1 s after the leader failed");
        scenario_expect_settled_within(s, span_s(2));
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect_max_outage(s, g, FAILOVER_TIME_MAX);
        world_power_on(s->w, leader);
        scenario_run_for(s, span_s(3));
        scenario_expect_settled_within(s, span_s(5));
}

/* Powers off just under half of the nodes. The remaining nodes must continue. */
static void test_many_nodes_fail_at_once(struct scenario_context *s)
{
        for (uint8_t i = 0; i < 15; i += 2)
                world_power_off(s->w, (uint8_t)(i == 14 ? 15 : i));
        scenario_expect(s, world_leader(s->w) == NODE_NONE || world_is_powered(s->w, world_leader(s->w)),
                        "a powered-off node is the leader");
        scenario_run_for(s, span_s(2));
        scenario_expect_settled_within(s, span_s(3));
}

/* Checks that packets queued for powered-off nodes do not block packets to running nodes (rule 32). */
static void test_many_nodes_stay_off(struct scenario_context *s)
{
        int64_t unheld[4];

        for (uint8_t i = 9; i < 17; i++)
                world_power_off(s->w, i);
        scenario_run_for(s, span_s(2));
        scenario_expect_settled_within(s, span_s(3));
        for (uint8_t g = 0; g < 4; g++)
                unheld[g] = world_time_without_holder(s->w, g).us;
        scenario_run_for(s, span_s(20));
        for (uint8_t g = 0; g < 4; g++)
                scenario_expect(s, world_time_without_holder(s->w, g).us == unheld[g],
                                "a group stopped although its node is running");
}

const struct scenario scenarios_large_cluster[] = {
        {"sixty-four-nodes-lose-their-leader",
         "a cluster of 64 nodes, the state machine's maximum, recovers from a leader failure",
         {.nodes = 64, .groups = 4},
         test_leader_fails},
        {"sixteen-nodes-lose-their-leader",
         "a cluster of 16 nodes, the configurable maximum, recovers from a leader failure",
         {.nodes = 16, .groups = 4},
         test_leader_fails},
        {"seventeen-nodes-lose-eight",
         "when 8 of 17 nodes fail at once, the remaining nodes take over their groups",
         {.nodes = 17, .groups = 4},
         test_many_nodes_fail_at_once},
        {"seventeen-nodes-and-eight-stay-off",
         "packets queued for powered-off nodes do not block traffic between running nodes",
         {.nodes = 17, .groups = 4},
         test_many_nodes_stay_off},
        {0},
};
