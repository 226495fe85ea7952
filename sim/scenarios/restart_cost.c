/* Scenarios for the failure timeout that automatic tuning derives from the groups' restart times and repeated
 * heartbeat gaps (src/cluster/timing/restart_cost.h). Each measurement period of the tuning lasts only 50 ms
 * here. */
#include "scenarios/scenario.h"

#include "cluster/timing/restart_cost.h"
#include "disturbance.h"
#include "world/arbiter_model.h"

#include <string.h>

#define WITH_TUNING                                                                                          \
        .tuning_round = {50000}, .tuning_min_dead = {170000}, .tuning_uses_restarts = true,                  \
        .queues_while_paused = true
#define WITH_SLOW_START .start_min = {5200000}
#define WITH_FREEZING   .freeze_timeout = {45000000}

static void expect_failure_timeout(struct scenario_context *s, int ms)
{
        for (uint64_t left = world_all_nodes(s->w); left; left &= left - 1) {
                const struct cluster *cluster = world_node_cluster(s->w, (uint8_t)__builtin_ctzll(left));
                int dead = cluster ? (int)span_to_ms(cluster_timing(cluster).dead) : ms;
                scenario_expect(s, dead == ms, "the failure timeout is %d ms, not %d ms", dead, ms);
        }
}

/* Applies the disturbance, and returns how many group starts it has caused. */
static uint32_t disturb_and_count_starts(struct scenario_context *s, enum disturbance_type kind,
                                         uint64_t nodes, int ms)
{
        scenario_run_for_fraction_of(s, span_ms(100));
        world_reset_stats(s->w);
        disturbance_run(s->w, kind, nodes, span_ms(ms));
        scenario_run_for(s, span_s(60));
        scenario_expect_settled_within(s, span_s(60));
        return world_start_count(s->w, 0) + world_start_count(s->w, 1);
}

/* Returns a bit mask of either one node or all nodes, depending on the seed. */
static uint64_t pick_nodes_by_seed(const struct scenario_context *s)
{
        return s->seed % 3 == 2 ? world_all_nodes(s->w) : 1ULL << s->seed % 3;
}

static void expect_failover_within(struct scenario_context *s, span maximum)
{
        world_reset_stats(s->w);
        world_power_off(s->w, world_group_holder(s->w, 0));
        scenario_run_for(s, span_s(20));
        scenario_expect_settled_within(s, span_s(1));
        scenario_expect_max_outage(s, 0, maximum);
}

static void test_slow_groups_survive_disturbance(struct scenario_context *s)
{
        scenario_run_for(s, span_s(5));
        expect_failure_timeout(s, 2000);
        scenario_expect(s, disturb_and_count_starts(s, DISTURB_PAUSE, pick_nodes_by_seed(s), 1200) == 0,
                        "a pause has restarted a group");
        expect_failure_timeout(s, 2000);
        scenario_expect(s, disturb_and_count_starts(s, DISTURB_BLACKOUT, pick_nodes_by_seed(s), 1200) == 0,
                        "a network outage has restarted a group");
}

static void test_slow_groups_still_fail_over(struct scenario_context *s)
{
        scenario_run_for(s, span_s(5));
        scenario_run_for_fraction_of(s, span_ms(100));
        expect_failover_within(s, span_ms(2400));
        expect_failure_timeout(s, 2000);
}

static void test_repeated_gaps_raise_timeout(struct scenario_context *s)
{
        enum disturbance_type kind = s->seed / 3 % 2 ? DISTURB_PAUSE : DISTURB_BLACKOUT;

        scenario_run_for(s, span_s(10));
        scenario_expect(s, disturb_and_count_starts(s, kind, pick_nodes_by_seed(s), 3000) > 0,
                        "the first disturbance restarted no group, although it exceeded the failure timeout");
        expect_failure_timeout(s, 2000);
        disturb_and_count_starts(s, kind, pick_nodes_by_seed(s), 3000);
        expect_failure_timeout(s, 5000);
        scenario_expect_logged(s, world_drain_log(s->w), "from 2 s to 5 s: group group");
        scenario_expect(s, cluster_timeout_floor(world_node_cluster(s->w, 0)).gap.us > 2900000,
                        "the minimum failure timeout is not attributed to the 3 s heartbeat gap");
        scenario_expect(s, disturb_and_count_starts(s, kind, pick_nodes_by_seed(s), 3000) == 0,
                        "the third disturbance restarted a group");
}

/* Checks that long pauses and reboots do not raise the failure timeout. A 6 s pause exceeds the groups'
 * restart time, so a failover is faster than waiting. A reboot does not count as a heartbeat gap. */
static void test_long_gaps_and_reboots_ignored(struct scenario_context *s)
{
        scenario_run_for(s, span_s(10));
        for (int i = 0; i < 3; i++) {
                disturb_and_count_starts(s, DISTURB_PAUSE, pick_nodes_by_seed(s), 6000);
                world_power_off(s->w, 0);
                scenario_run_for(s, span_s(3));
                world_power_on(s->w, 0);
                scenario_run_for(s, span_s(60));
        }
        expect_failure_timeout(s, 2000);
}

static void test_failover_stays_fast(struct scenario_context *s)
{
        scenario_run_for(s, span_s(10));
        for (int i = 0; i < 2; i++) {
                disturb_and_count_starts(s, DISTURB_PAUSE, 1U << 1, 1200);
                scenario_expect(s, cluster_timeout_floor(world_node_cluster(s->w, 0)).dead.us == 0,
                                "restart times or pauses have raised the minimum failure timeout");
        }
        expect_failure_timeout(s, 170);
        expect_failover_within(s, span_ms(195));
}

/* After a node boots, its haven version is briefly unknown, so groups cannot be frozen for a moment. That
 * must not raise the failure timeout. */
static void test_reboots_do_not_raise_timeout(struct scenario_context *s)
{
        for (int i = 0; i < 5; i++) {
                world_power_off(s->w, 2);
                scenario_run_for_fraction_of(s, span_s(1));
                scenario_cut_one_way(s, 0, 2, true);
                world_power_on(s->w, 2);
                scenario_run_for(s, span_us(1000000 + world_random(s->w, 1000000)));
                scenario_cut_one_way(s, 0, 2, false);
                scenario_run_for(s, span_s(10));
                scenario_expect(s, !strstr(world_drain_log(s->w), "cannot be frozen"),
                                "the failure timeout was raised");
        }
}

static void test_repeated_pauses_are_reported(struct scenario_context *s)
{
        scenario_run_for(s, span_s(10));
        for (int i = 1; i <= PAUSES_REPEAT_THRESHOLD; i++) {
                disturb_and_count_starts(s, DISTURB_PAUSE, 1U << 1, 1000 + 200 * i);
                /* Pass INSTANT_LONG_AGO as the current time, so that no recorded pause counts as expired. */
                span longest = cluster_repeated_pause(world_node_cluster(s->w, 1), INSTANT_LONG_AGO);
                scenario_expect(s, i < PAUSES_REPEAT_THRESHOLD ? longest.us == 0 : longest.us > 1400000,
                                "after %d pauses, the longest repeated pause is wrongly reported as %d ms", i,
                                (int)span_to_ms(longest));
        }
        scenario_expect(s, cluster_repeated_pause(world_node_cluster(s->w, 0), INSTANT_LONG_AGO).us == 0,
                        "a node that was never paused reports pauses");
}

static void test_timeout_falls_when_groups_stop(struct scenario_context *s)
{
        scenario_run_for(s, span_s(5));
        expect_failure_timeout(s, 2000);
        for (uint8_t g = 0; g < 2; g++) {
                scenario_issue_command(s, COMMAND_STOP, g, NODE_NONE, SPAN_ZERO);
                scenario_run_for(s, span_s(1));
        }
        scenario_run_for(s, span_s(20));
        expect_failure_timeout(s, 170);
}

const struct scenario scenarios_restart_cost[] = {
        {"slow-restart-in-a-pair",
         "slow-starting groups on two nodes survive a 1.2 s pause or network outage",
         {.nodes = 2, WITH_TUNING, WITH_SLOW_START},
         test_slow_groups_survive_disturbance},
        {"slow-restart-with-a-witness",
         "slow-starting groups with exclusive data survive a 1.2 s pause or network outage",
         {.nodes = 2,
          .arbiter = &arbiter_witness,
          .exclusive_data = true,
          .fence = true,
          WITH_TUNING,
          WITH_SLOW_START},
         test_slow_groups_survive_disturbance},
        {"slow-restart-with-three-nodes",
         "slow-starting groups on three nodes survive a 1.2 s pause or network outage",
         {.nodes = 3, WITH_TUNING, WITH_SLOW_START},
         test_slow_groups_survive_disturbance},
        {"slow-restart-and-a-power-cut",
         "after a power loss, failover begins in less than half the group's restart time",
         {.nodes = 3, WITH_TUNING, WITH_SLOW_START},
         test_slow_groups_still_fail_over},
        {"slow-restart-and-repeated-gaps",
         "two heartbeat gaps of 3 s raise the failure timeout, so that a third restarts no group",
         {.nodes = 3, WITH_TUNING, WITH_SLOW_START, .collect_log = true},
         test_repeated_gaps_raise_timeout},
        {"slow-restart-and-long-gaps",
         "reboots and pauses longer than the restart time do not raise the failure timeout",
         {.nodes = 3, WITH_TUNING, WITH_SLOW_START},
         test_long_gaps_and_reboots_ignored},
        {"slow-restart-of-frozen-groups",
         "slow restarts and pauses do not delay the failover of groups that can be frozen",
         {.nodes = 3, WITH_TUNING, WITH_SLOW_START, WITH_FREEZING},
         test_failover_stays_fast},
        {"slow-restart-of-frozen-groups-and-reboots",
         "a node whose release is briefly unknown does not raise the timeout",
         {.nodes = 3, WITH_TUNING, WITH_SLOW_START, WITH_FREEZING, .collect_log = true},
         test_reboots_do_not_raise_timeout},
        {"cheap-restart-and-repeated-pauses",
         "repeated pauses do not delay the failover of groups that restart quickly",
         {.nodes = 3, WITH_TUNING, .start_min = {1500000}},
         test_failover_stays_fast},
        {"repeated-pauses-are-reported",
         "a node reports repeated pauses from the third pause on, even without automatic tuning",
         {.nodes = 3, .queues_while_paused = true},
         test_repeated_pauses_are_reported},
        {"slow-restart-of-stopped-groups",
         "a group that does not run does not affect the timeout",
         {.nodes = 2, WITH_TUNING, WITH_SLOW_START},
         test_timeout_falls_when_groups_stop},
        {0},
};
