/* Scenarios for the refusal of a peer whose release is too old (rule 27). */
#include "scenarios/scenario.h"

#include "cluster/consensus/old_peers.h"
#include "world/arbiter_model.h"

#define ALPHA 0
#define BETA  1

/* Boots alpha with the present release while beta runs both groups. */
static void boot_alpha_with_present_release(struct scenario_context *s)
{
        world_power_off(s->w, ALPHA);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 0, BETA);
        world_use_current_release(s->w, ALPHA);
        world_reset_stats(s->w);
        world_power_on(s->w, ALPHA);
}

static void expect_undisturbed_on_beta(struct scenario_context *s)
{
        for (uint8_t g = 0; g < 2; g++) {
                scenario_expect_holder(s, g, BETA);
                scenario_expect_max_outage(s, g, SPAN_ZERO);
        }
}

static void test_description_causes_refusal(struct scenario_context *s)
{
        boot_alpha_with_present_release(s);
        scenario_run_for(s, span_s(4));
        world_describe_peer(s->w, ALPHA, BETA, true);
        scenario_run_for(s, span_s(10));
        scenario_expect_logged(s, world_drain_log(s->w), "so havend stops on alpha");
        expect_undisturbed_on_beta(s);
}

static void test_level_causes_refusal(struct scenario_context *s)
{
        boot_alpha_with_present_release(s);
        world_power_off(s->w, ALPHA);
        world_set_next_haven_version(s->w, BETA, (uint32_t)(FEATURE_BASE - 1 - FEATURE_NEWEST));
        world_use_current_release(s->w, BETA);
        scenario_run_for(s, span_s(3));
        world_power_on(s->w, ALPHA);
        scenario_run_for(s, span_s(10));
        scenario_expect_logged(s, world_drain_log(s->w), "so havend stops on alpha");
        scenario_expect(s, !world_node_runs_group(s->w, ALPHA, 0), "alpha has taken group0");
}

/* A description ends the wait at once. Without one, the wait is limited. */
static void test_previous_release_is_accepted(struct scenario_context *s)
{
        boot_alpha_with_present_release(s);
        scenario_run_for(s, span_s(1));
        scenario_expect(s, old_peers_must_wait(world_node_cluster(s->w, ALPHA)), "alpha does not wait");
        if (s->seed % 2)
                world_describe_peer(s->w, ALPHA, BETA, false);
        else
                scenario_run_for(s, span_s(5));
        scenario_expect(s, !old_peers_must_wait(world_node_cluster(s->w, ALPHA)), "alpha still waits");
        scenario_run_for(s, span_s(5));
        scenario_expect_holder(s, 0, ALPHA);
}

static void test_member_only_reports(struct scenario_context *s)
{
        world_use_current_release(s->w, ALPHA);
        scenario_run_for(s, span_s(2));
        world_describe_peer(s->w, ALPHA, BETA, true);
        scenario_run_for(s, span_s(10));
        scenario_expect(s, old_peers_is_too_old(world_node_cluster(s->w, ALPHA), BETA),
                        "beta is not reported");
        scenario_expect_holder(s, 0, ALPHA);
        scenario_expect_max_outage(s, 0, SPAN_ZERO);
}

#define OLD_PAIR {.nodes = 2, .old_release = 3, .arbiter = &arbiter_witness}

const struct scenario scenarios_old_peers[] = {
        {"old-peer-description",
         "a booting node takes no group, and stops when a description shows an old peer", OLD_PAIR,
         test_description_causes_refusal},
        {"old-peer-level", "a booting node stops beside a peer with a lower feature level", OLD_PAIR,
         test_level_causes_refusal},
        {"old-peer-accepted",
         "a booting node joins a peer of the previous release, even without a description", OLD_PAIR,
         test_previous_release_is_accepted},
        {"old-peer-beside-member", "a node that has joined keeps its groups beside an old peer", OLD_PAIR,
         test_member_only_reports},
        {0},
};
