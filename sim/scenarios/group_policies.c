/* Scenarios for the settings `restart-with`, `instances`, `on-failure` and `on-stop-failure`. Initially,
 * group0 runs on alpha and group1 on beta. */
#include "scenarios/scenario.h"

#include "world/arbiter_model.h"

#include <string.h>

enum { ALPHA, BETA, GAMMA };

/* --- group1 restarts with group0 --- */

static void expect_restarted_once(struct stage *s)
{
        expect_settles(s, span_s(5));
        stage_run(s, span_s(2));
        expect_holder(s, 1, BETA);
        expect(s, world_starts(s->w, 1) == 1, "group1 was started %u times", world_starts(s->w, 1));
        expect(s, world_keeps_company(s->w), "group1 was last started before group0");
}

static void provider_moves(struct stage *s)
{
        stage_wait_some(s, span_ms(100));
        stage_move(s, 0, GAMMA);
        for (int i = 0; i < 5000 && world_runs(s->w, ALPHA, 0); i++)
                stage_run(s, span_us(200));
        expect(s, !world_runs(s->w, BETA, 1), "group0 stopped before group1");
        stage_run(s, span_s(1));
        expect_holder(s, 0, GAMMA);
        expect_restarted_once(s);
}

static void provider_fails_over(struct stage *s)
{
        stage_wait_some(s, span_ms(100));
        world_power_off(s->w, ALPHA);
        stage_run(s, span_s(3));
        expect_restarted_once(s);
}

/* Tests a restart of group0 that is over before beta receives another heartbeat from alpha. */
static void provider_restarts_unheard(struct stage *s)
{
        stage_wait_some(s, span_ms(100));
        stage_cut_way(s, ALPHA, BETA, true);
        world_restart_in_place(s->w, ALPHA, 0, span_ms(20));
        stage_cut_way(s, ALPHA, BETA, false);
        stage_run(s, span_s(1));
        expect_restarted_once(s);
}

static void provider_keeps_running(struct stage *s)
{
        for (uint8_t node = 0; node < 3; node++) {
                stage_wait_some(s, span_ms(100));
                world_kill_core(s->w, node, span_ms(20));
                stage_run(s, span_s(2));
        }
        world_backlog(s->w, GAMMA, 0, true);
        stage_move(s, 0, GAMMA);
        stage_run(s, span_s(2));
        expect_holder(s, 0, ALPHA);
        expect(s, world_starts(s->w, 1) == 0, "group1 was restarted although group0 kept running");
}

static void provider_ran_twice(struct stage *s)
{
        stage_move(s, 1, ALPHA);
        stage_run(s, span_s(1));
        world_isolate(s->w, BETA, true);
        stage_run(s, span_s(3));
        expect(s, world_runs(s->w, ALPHA, 0) && world_runs(s->w, BETA, 0), "there is no split brain");
        world_isolate(s->w, BETA, false);
        expect_settles(s, span_s(5));
}

/* --- group2 runs on two of three nodes --- */

static void expect_instances(struct stage *s, unsigned nodes)
{
        stage_run(s, span_s(3));
        for (uint8_t node = 0; node < 3; node++)
                expect(s, world_runs(s->w, node, 2) == (bool)(nodes >> node & 1), "group2 is %s on node %u",
                       nodes >> node & 1 ? "missing" : "running", node);
}

static void instances_are_replaced(struct stage *s)
{
        expect_instances(s, 1U << GAMMA | 1U << ALPHA);
        world_power_off(s->w, GAMMA);
        expect_instances(s, 1U << ALPHA | 1U << BETA);
        world_power_on(s->w, GAMMA);
        expect_instances(s, 1U << ALPHA | 1U << BETA);
        stage_order(s, ORDER_STANDBY, 0, BETA, SPAN_ZERO);
        expect_instances(s, 1U << ALPHA | 1U << GAMMA);
        stage_order(s, ORDER_ONLINE, 0, BETA, SPAN_ZERO);
        world_break_group(s->w, ALPHA, 2);
        expect_instances(s, 1U << BETA | 1U << GAMMA);
        expect(s, world_starts(s->w, 2) == 3, "%u instances were started", world_starts(s->w, 2));
}

static void instances_after_a_partition(struct stage *s)
{
        world_isolate(s->w, ALPHA, true);
        expect_instances(s, 7);
        world_isolate(s->w, ALPHA, false);
        expect_instances(s, 1U << GAMMA | 1U << ALPHA);
}

/* --- group0 fails --- */

static void break_on(struct stage *s, uint8_t node)
{
        stage_move(s, 0, node);
        stage_run(s, span_s(1));
        world_reset_figures(s->w);
        (void)world_story(s->w);
        stage_wait_some(s, span_ms(100));
        world_break_group(s->w, node, 0);
        stage_run(s, span_s(3));
}

static void failure_stops(struct stage *s)
{
        break_on(s, ALPHA);
        expect_holder(s, 0, NODE_NONE);
        stage_order(s, ORDER_CLEAR, 0, NODE_NONE, SPAN_ZERO);
        stage_run(s, span_s(1));
        expect_holder(s, 0, ALPHA);
}

static void failure_blocks(struct stage *s)
{
        world_power_off(s->w, ALPHA);
        stage_run(s, span_s(2));
        world_break_group(s->w, BETA, 0);
        world_reset_figures(s->w);
        world_power_on(s->w, ALPHA);
        stage_run(s, span_s(10));
        expect_holder(s, 0, BETA); /* no failback */
        expect(s, world_starts(s->w, 0) == 0, "the blocked group was started");
        stage_order(s, ORDER_CLEAR, 0, NODE_NONE, SPAN_ZERO);
        stage_run(s, span_s(3));
        expect_holder(s, 0, ALPHA);
        break_on(s, ALPHA);
        stage_order(s, ORDER_CLEAR, 0, NODE_NONE, SPAN_ZERO);
        stage_run(s, span_s(1));
        expect(s, world_holder(s->w, 0) == ALPHA && world_starts(s->w, 0) == 1, "clear did not restart it");
        break_on(s, ALPHA);
        world_power_off(s->w, ALPHA);
        stage_run(s, span_s(3));
        expect_holder(s, 0, BETA);
}

static void failure_ends_in_standby(struct stage *s)
{
        break_on(s, BETA);
        expect(s, !world_runs(s->w, BETA, 0) && !world_runs(s->w, BETA, 1), "beta still runs a group");
        break_on(s, ALPHA);
        expect_holder(s, 1, GAMMA);
        break_on(s, GAMMA);
        expect_holder(s, 1, GAMMA); /* the last node stays online */
}

static void expect_fenced(struct stage *s, uint8_t node)
{
        expect(s, !world_up(s->w, node), "node %u was not powered off", node);
        expect(s, world_holder(s->w, 0) != NODE_NONE, "group0 did not fail over");
}

/* Tests `on-failure = fence`. The seed decides whether the failing node is the leader. */
static void failure_fences(struct stage *s)
{
        uint8_t node = (uint8_t)(s->seed % 2);

        break_on(s, node);
        stage_run(s, span_s(15));
        expect_fenced(s, node);
        expect(s, !strstr(world_story(s->w), "group-stopped group0"),
               "group0 was stopped before the node was fenced");
}

static void failure_cannot_fence(struct stage *s)
{
        break_on(s, BETA);
        stage_run(s, span_s(15));
        expect_holder(s, 0, ALPHA);
}

static void fencing_would_cost_the_quorum(struct stage *s)
{
        world_power_off(s->w, GAMMA);
        stage_run(s, span_s(3));
        failure_cannot_fence(s);
        expect(s, world_up(s->w, BETA), "beta is off");
}

static void witness_is_down(struct stage *s)
{
        world_arbiter_cut(s->w, ALPHA, true);
        world_arbiter_cut(s->w, BETA, true);
        stage_run(s, span_s(60));
        failure_cannot_fence(s);
        expect(s, world_up(s->w, BETA), "beta is off");
}

static void stop_failure_fences(struct stage *s)
{
        uint8_t node = (uint8_t)(s->seed % 2);

        stage_move(s, 0, node);
        stage_run(s, span_s(1));
        world_trouble(s->w, node, (struct trouble){.stop_fails = 1});
        stage_move(s, 0, stage_other(s, node));
        stage_run(s, span_s(15));
        expect_fenced(s, node);
}

#define RESTARTS                                                                                             \
        {                                                                                                    \
                .nodes = 3, .words = WORDS_AFTER | WORDS_RESTART                                             \
        }
#define TWO_INSTANCES                                                                                        \
        {                                                                                                    \
                .nodes = 3, .groups = 3, .everywhere = true, .instances = 2, .unforgiving = true             \
        }
#define ON(what, ...)                                                                                        \
        {                                                                                                    \
                .unforgiving = true, .on_failure = CLUSTER_ON_FAILURE_##what, __VA_ARGS__                    \
        }

const struct scenario scenarios_dependents[] = {
        {"restart-with-switchover", "the dependent stops first and starts last", RESTARTS, provider_moves},
        {"restart-with-failover", "the dependent restarts once", RESTARTS, provider_fails_over},
        {"restart-with-short-restart", "lost heartbeats do not hide it", RESTARTS, provider_restarts_unheard},
        {"restart-with-no-restart", "new cores and a postponed switchover restart nothing", RESTARTS,
         provider_keeps_running},
        {"restart-with-split-brain",
         "the surplus instance does not wait for the dependent",
         {.nodes = 2, .words = WORDS_AFTER | WORDS_RESTART},
         provider_ran_twice},
        {"instances-are-replaced", "after a power cut, standby and a failure", TWO_INSTANCES,
         instances_are_replaced},
        {"instances-partition", "the surplus instance stops afterwards", TWO_INSTANCES,
         instances_after_a_partition},
        {"on-failure-stop", "until it is cleared", ON(STOP, .nodes = 3), failure_stops},
        {"on-failure-block", "until it is cleared or its node fails", ON(BLOCK, .nodes = 3), failure_blocks},
        {"on-failure-standby", "except for the last node", ON(STANDBY, .nodes = 3), failure_ends_in_standby},
        {"on-failure-fence", "a follower or the leader", ON(FENCE, .nodes = 3, .fence = true),
         failure_fences},
        {"on-failure-fence-pair", "with a witness",
         ON(FENCE, .nodes = 2, .fence = true, .arbiter = &arbiter_witness), failure_fences},
        {"on-failure-fence-arbiter", "with the arbiter fence",
         ON(FENCE, .nodes = 2, .fence = true, .arbiter = &arbiter_fence), failure_fences},
        {"on-failure-fence-fails", "the group moves instead",
         ON(FENCE, .nodes = 3, .fence = true, .fence_fails = 1), failure_cannot_fence},
        {"on-failure-fence-keeps-quorum", "the group moves instead", ON(FENCE, .nodes = 3, .fence = true),
         fencing_would_cost_the_quorum},
        {"on-failure-fence-witness-down", "the group moves instead",
         ON(FENCE, .nodes = 2, .fence = true, .arbiter = &arbiter_witness), witness_is_down},
        {"on-stop-failure-fence",
         "a follower or the leader",
         {.nodes = 3, .data = true, .fence = true, .fences_after_stop_failure = true},
         stop_failure_fences},
        {"on-stop-failure-fence-pair",
         "with the arbiter fence",
         {.nodes = 2,
          .data = true,
          .fence = true,
          .fences_after_stop_failure = true,
          .arbiter = &arbiter_fence},
         stop_failure_fences},
        {0}};
