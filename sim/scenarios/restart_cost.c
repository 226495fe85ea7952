/* Scenarios for the failure timeout that automatic tuning derives from restart times and repeated heartbeat
 * gaps (src/cluster/timing/restart_cost.h). The measurement rounds last 50 ms. */
#include "scenarios/scenario.h"

#include "cluster/timing/restart_cost.h"
#include "disturbance.h"
#include "world/arbiter_model.h"

#include <string.h>

#define TUNED   .pace = {50000}, .pace_least = {170000}, .pace_restarts = true, .buffers = true
#define SLOW    .start_min = {5200000}
#define FREEZES .freeze_timeout = {45000000}

static void expect_dead(struct stage *s, int ms)
{
        for (uint64_t left = world_all_nodes(s->w); left; left &= left - 1) {
                const struct cluster *brain = world_brain(s->w, (uint8_t)__builtin_ctzll(left));
                int dead = brain ? (int)span_to_ms(cluster_timing(brain).dead) : ms;
                expect(s, dead == ms, "the failure timeout is %d ms, not %d ms", dead, ms);
        }
}

/* Applies the disturbance, and returns how many group starts it has caused. */
static uint32_t starts_after(struct stage *s, enum disturbance kind, uint64_t nodes, int ms)
{
        stage_wait_some(s, span_ms(100));
        world_reset_figures(s->w);
        disturbance_run(s->w, kind, nodes, span_ms(ms));
        stage_run(s, span_s(60));
        expect_settles(s, span_s(60));
        return world_starts(s->w, 0) + world_starts(s->w, 1);
}

/* Returns one node or all nodes, depending on the seed. */
static uint64_t some_nodes(const struct stage *s)
{
        return s->seed % 3 == 2 ? world_all_nodes(s->w) : 1ULL << s->seed % 3;
}

static void expect_failover_within(struct stage *s, span most)
{
        world_reset_figures(s->w);
        world_power_off(s->w, world_holder(s->w, 0));
        stage_run(s, span_s(20));
        expect_settles(s, span_s(1));
        expect_unheld_at_most(s, 0, most);
}

static void slow_groups_outlast_a_disturbance(struct stage *s)
{
        stage_run(s, span_s(5));
        expect_dead(s, 2000);
        expect(s, starts_after(s, DISTURB_PAUSE, some_nodes(s), 1200) == 0, "a pause has restarted a group");
        expect_dead(s, 2000);
        expect(s, starts_after(s, DISTURB_BLACKOUT, some_nodes(s), 1200) == 0,
               "a blackout has restarted a group");
}

static void slow_groups_still_fail_over(struct stage *s)
{
        stage_run(s, span_s(5));
        stage_wait_some(s, span_ms(100));
        expect_failover_within(s, span_ms(2400));
        expect_dead(s, 2000);
}

static void repeated_gaps_raise_the_timeout(struct stage *s)
{
        enum disturbance kind = s->seed / 3 % 2 ? DISTURB_PAUSE : DISTURB_BLACKOUT;

        stage_run(s, span_s(10));
        expect(s, starts_after(s, kind, some_nodes(s), 3000) > 0, "the first disturbance was tolerated");
        expect_dead(s, 2000);
        starts_after(s, kind, some_nodes(s), 3000);
        expect_dead(s, 5000);
        expect_told(s, world_story(s->w), "from 2 s to 5 s: group group");
        expect(s, cluster_restart_limit(world_brain(s->w, 0)).gap.us > 2900000, "the gap is not the cause");
        expect(s, starts_after(s, kind, some_nodes(s), 3000) == 0, "the third disturbance restarted a group");
}

/* A failover is faster than waiting for such a gap to end, and a reboot is not a gap at all. */
static void long_gaps_and_reboots_teach_nothing(struct stage *s)
{
        stage_run(s, span_s(10));
        for (int i = 0; i < 3; i++) {
                starts_after(s, DISTURB_PAUSE, some_nodes(s), 6000);
                world_power_off(s->w, 0);
                stage_run(s, span_s(3));
                world_power_on(s->w, 0);
                stage_run(s, span_s(60));
        }
        expect_dead(s, 2000);
}

static void failover_stays_fast(struct stage *s)
{
        stage_run(s, span_s(10));
        for (int i = 0; i < 2; i++) {
                starts_after(s, DISTURB_PAUSE, 1U << 1, 1200);
                expect(s, cluster_restart_limit(world_brain(s->w, 0)).dead.us == 0, "there is a limit");
        }
        expect_dead(s, 170);
        expect_failover_within(s, span_ms(195));
}

/* The release of a node that has just booted is briefly unknown, so nothing would be frozen at that moment. */
static void reboots_raise_nothing(struct stage *s)
{
        for (int i = 0; i < 5; i++) {
                world_power_off(s->w, 2);
                stage_wait_some(s, span_s(1));
                stage_cut_way(s, 0, 2, true);
                world_power_on(s->w, 2);
                stage_run(s, span_us(1000000 + world_random(s->w, 1000000)));
                stage_cut_way(s, 0, 2, false);
                stage_run(s, span_s(10));
                expect(s, !strstr(world_story(s->w), "cannot be frozen"), "the failure timeout was raised");
        }
}

static void repeated_pauses_are_reported(struct stage *s)
{
        stage_run(s, span_s(10));
        for (int i = 1; i <= PAUSES_REPEATED; i++) {
                starts_after(s, DISTURB_PAUSE, 1U << 1, 1000 + 200 * i);
                /* No pause lies in the future, so the beginning of time sees all of them as recent. */
                span longest = cluster_repeated_pause(world_brain(s->w, 1), INSTANT_LONG_AGO);
                expect(s, i < PAUSES_REPEATED ? longest.us == 0 : longest.us > 1400000,
                       "after %d pauses, %d ms are reported", i, (int)span_to_ms(longest));
        }
        expect(s, cluster_repeated_pause(world_brain(s->w, 0), INSTANT_LONG_AGO).us == 0,
               "a node that was never paused reports pauses");
}

static void the_timeout_falls_when_the_groups_stop(struct stage *s)
{
        stage_run(s, span_s(5));
        expect_dead(s, 2000);
        for (uint8_t g = 0; g < 2; g++) {
                stage_order(s, ORDER_STOP, g, NODE_NONE, SPAN_ZERO);
                stage_run(s, span_s(1));
        }
        stage_run(s, span_s(20));
        expect_dead(s, 170);
}

static void an_earlier_release_prevents_the_limit(struct stage *s)
{
        stage_run(s, span_s(5));
        world_power_off(s->w, 2);
        world_older_release(s->w, 2);
        world_power_on(s->w, 2);
        stage_run(s, span_s(30));
        expect_dead(s, 170);
        world_later_release(s->w, 2);
        stage_run(s, span_s(10));
        expect_dead(s, 2000);
}

const struct scenario scenarios_restart_cost[] = {
        {"slow-restart-in-a-pair",
         "the tuned timeout outlasts a disturbance of 1.2 s",
         {.nodes = 2, TUNED, SLOW},
         slow_groups_outlast_a_disturbance},
        {"slow-restart-with-a-witness",
         "the same for groups with exclusive data",
         {.nodes = 2, .arbiter = &arbiter_witness, .data = true, .fence = true, TUNED, SLOW},
         slow_groups_outlast_a_disturbance},
        {"slow-restart-with-three-nodes",
         "the same with a majority",
         {.nodes = 3, TUNED, SLOW},
         slow_groups_outlast_a_disturbance},
        {"slow-restart-and-a-power-cut",
         "the failover waits for less than half the restart time",
         {.nodes = 3, TUNED, SLOW},
         slow_groups_still_fail_over},
        {"slow-restart-and-repeated-gaps",
         "after two disturbances of 3 s, the third restarts nothing",
         {.nodes = 3, TUNED, SLOW, .story = true},
         repeated_gaps_raise_the_timeout},
        {"slow-restart-and-long-gaps",
         "the timeout does not rise for gaps that exceed the restart time",
         {.nodes = 3, TUNED, SLOW},
         long_gaps_and_reboots_teach_nothing},
        {"slow-restart-of-frozen-groups",
         "neither the restart time nor pauses delay a failover",
         {.nodes = 3, TUNED, SLOW, FREEZES},
         failover_stays_fast},
        {"slow-restart-of-frozen-groups-and-reboots",
         "a node whose release is briefly unknown does not raise the timeout",
         {.nodes = 3, TUNED, SLOW, FREEZES, .story = true},
         reboots_raise_nothing},
        {"cheap-restart-and-repeated-pauses",
         "pauses do not delay a failover",
         {.nodes = 3, TUNED, .start_min = {1500000}},
         failover_stays_fast},
        {"repeated-pauses-are-reported",
         "from the third pause on, also with a fixed timing",
         {.nodes = 3, .buffers = true},
         repeated_pauses_are_reported},
        {"slow-restart-of-stopped-groups",
         "a group that does not run does not affect the timeout",
         {.nodes = 2, TUNED, SLOW},
         the_timeout_falls_when_the_groups_stop},
        {"slow-restart-and-an-earlier-release",
         "the timeout is tuned as that release tunes it, until the node is upgraded",
         {.nodes = 3, TUNED, SLOW},
         an_earlier_release_prevents_the_limit},
        {0},
};
