/* Scenarios in which havend exits while the node's groups keep running (rule 39). At first, group0 runs on
 * alpha and group1 on beta. */
#include "scenarios/scenario.h"

#include "world/arbiter_model.h"
#include "world/renamed_variant.h"

#include "cluster/groups/detach.h"

#include <string.h>

enum { ALPHA, BETA, GAMMA };

static void detach(struct stage *s, uint8_t node)
{
        stage_wait_some(s, span_ms(100));
        world_detach(s->w, node);
        stage_run(s, span_s(1));
        expect(s, world_is_detached(s->w, node), "node %u has not detached", node);
}

static void expect_refusal(struct stage *s, uint8_t node, span within, const char *text)
{
        world_detach(s->w, node);
        stage_run(s, within);
        const struct cluster *brain = world_brain(s->w, node);
        expect(s, brain && cluster_detach(brain)->state == DETACH_NONE, "node %u has not refused", node);
        if (brain)
                expect_told(s, cluster_detach(brain)->refusal, text);
}

static void expect_undisturbed(struct stage *s)
{
        for (uint8_t g = 0; g < 2; g++) {
                expect_holder(s, g, g);
                expect(s,
                       world_starts(s->w, g) == 0 && world_unheld(s->w, g).us == 0 &&
                               world_gate_closed(s->w, g).us == 0,
                       "group%u was interrupted", g);
        }
}

static void expect_failover_works(struct stage *s)
{
        world_isolate(s->w, ALPHA, true);
        stage_run(s, span_s(8));
        expect_holder(s, 0, BETA);
}

/* Detaches both nodes in turn, so that one of them is the leader when it detaches. */
static void each_node_in_turn(struct stage *s)
{
        struct state_reason r;

        for (uint8_t node = ALPHA; node <= (uint8_t)BETA; node++) {
                detach(s, node);
                stage_run(s, span_s(10));
                enum group_state state =
                        cluster_group_status(world_brain(s->w, !node), node, (instant){INT64_MAX / 2}, &r);
                expect(s, state == GROUP_UNKNOWN && r.code == CODE_NODE_DETACHED, "group%u is %s", node,
                       group_state_name(state));
                world_attach(s->w, node);
                stage_run(s, span_s(2));
        }
        expect_undisturbed(s);
}

static void fails_over_afterwards(struct stage *s)
{
        each_node_in_turn(s);
        expect(s, world_starts(s->w, 2) == 0, "an instance of group2 was restarted");
        expect_failover_works(s);
}

static void returns_into_a_partition(struct stage *s)
{
        detach(s, ALPHA);
        world_isolate(s->w, ALPHA, true);
        world_attach(s->w, ALPHA);
        stage_run(s, span_s(10));
        world_kill_core(s->w, ALPHA, span_s(1));
        stage_run(s, span_s(10));
        world_isolate(s->w, ALPHA, false);
        stage_run(s, span_s(3));
        expect_undisturbed(s);
}

static void peer_restarts_alone(struct stage *s)
{
        detach(s, ALPHA);
        world_power_off(s->w, BETA);
        world_power_on(s->w, BETA);
        stage_run(s, span_s(15));
        expect(s, !world_runs(s->w, BETA, 0) && world_is_detached(s->w, ALPHA), "beta has taken group0");
        world_attach(s->w, ALPHA);
        stage_run(s, span_s(3));
        expect_holder(s, 0, ALPHA);
        expect(s, world_starts(s->w, 0) == 0, "group0 was restarted");
}

static void is_not_fenced(struct stage *s)
{
        detach(s, ALPHA);
        world_kill_core(s->w, BETA, span_ms(10));
        stage_run(s, span_ms(50));
        world_isolate(s->w, ALPHA, true);
        world_attach(s->w, ALPHA);
        stage_run(s, span_ms(1500));
        stage_cut_way(s, ALPHA, BETA, false);
        stage_run(s, span_s(15));
        expect(s, world_up(s->w, ALPHA), "alpha was fenced");
}

static void reboots(struct stage *s)
{
        detach(s, ALPHA);
        world_power_off(s->w, ALPHA);
        stage_run(s, span_s(10));
        expect_holder(s, 0, NODE_NONE);
        world_power_on(s->w, ALPHA);
        expect_settles(s, span_s(3));
        stage_run(s, span_s(5));
        expect_failover_works(s);
}

static void release_by(struct stage *s, enum order_kind kind)
{
        stage_run(s, span_s(10));
        expect(s, !world_runs(s->w, BETA, 0), "beta has taken group0");
        stage_order(s, kind, 0, ALPHA, SPAN_ZERO);
        stage_run(s, span_s(3));
        expect_holder(s, 0, BETA);
}

static void confirmed_off(struct stage *s)
{
        detach(s, ALPHA);
        world_power_off(s->w, ALPHA);
        release_by(s, ORDER_CONFIRM_OFF);
}

static void fenced_by_an_operator(struct stage *s)
{
        detach(s, ALPHA);
        release_by(s, ORDER_FENCE);
}

static void commands_wait(struct stage *s)
{
        detach(s, ALPHA);
        stage_move(s, 0, GAMMA);
        stage_order(s, ORDER_NODE_MAINTENANCE_OFF, 0, ALPHA, SPAN_ZERO);
        stage_order(s, ORDER_STANDBY, 0, ALPHA, SPAN_ZERO);
        stage_run(s, span_s(3));
        expect_undisturbed(s);
        expect_refusal(s, BETA, SPAN_ZERO, "alpha is detached");
        world_attach(s->w, ALPHA);
        stage_run(s, span_s(2));
        expect_holder(s, 0, BETA);
}

static void stops_just_after_its_return(struct stage *s)
{
        detach(s, ALPHA);
        world_attach(s->w, ALPHA);
        for (int i = 0; i < 10000 && cluster_detach(world_brain(s->w, ALPHA))->state != DETACH_NONE; i++)
                stage_run(s, span_us(100));
        world_leave(s->w, ALPHA);
        stage_run(s, span_s(3));
        expect(s, !world_up(s->w, ALPHA), "havend has not stopped");
        expect_holder(s, 0, BETA);
}

static void stops_while_returning(struct stage *s)
{
        detach(s, ALPHA);
        world_isolate(s->w, ALPHA, true);
        world_attach(s->w, ALPHA);
        world_leave(s->w, ALPHA);
        stage_wait_some(s, span_s(2));
        world_isolate(s->w, ALPHA, false);
        stage_run(s, span_s(3));
        expect(s, !world_up(s->w, ALPHA), "havend has not stopped");
        expect_holder(s, 0, BETA);
}

static void stops_while_returning_alone(struct stage *s)
{
        detach(s, ALPHA);
        world_isolate(s->w, ALPHA, true);
        world_attach(s->w, ALPHA);
        world_leave(s->w, ALPHA);
        stage_run(s, span_s(7));
        expect(s, !world_up(s->w, ALPHA), "havend has not stopped");
        release_by(s, ORDER_CONFIRM_OFF);
}

static void restart_beta_with(struct stage *s, uint32_t file)
{
        world_configure(s->w, BETA, file, false);
        world_kill_core(s->w, BETA, span_ms(10));
        stage_run(s, span_s(10));
}

static void renamed_on_the_peer(struct stage *s)
{
        struct state_reason r;

        detach(s, ALPHA);
        restart_beta_with(s, FILE_RENAMED);
        expect(s, !world_runs(s->w, BETA, 0), "beta runs group0 under its new name");
        enum group_state state =
                cluster_group_status(world_brain(s->w, BETA), 0, (instant){INT64_MAX / 2}, &r);
        expect(s, state == GROUP_BLOCKED && r.code == CODE_NODE_DETACHED, "the group is %s: %s",
               group_state_name(state), r.text);
        expect_told(s, r.text, "missing from the configuration");
        world_attach(s->w, ALPHA);
        stage_run(s, span_s(5));
        expect(s, !world_runs(s->w, BETA, 0), "beta runs group0 under its new name after alpha's return");
        world_configure(s->w, BETA, 0, true);
        stage_run(s, span_s(3));
        expect(s, !cluster_document(world_brain(s->w, BETA))->member[ALPHA].detached,
               "alpha is still detached");
        expect_holder(s, 0, ALPHA);
        expect(s, world_starts(s->w, 0) == 0, "group0 was restarted");
}

static void dependent_moves(struct stage *s)
{
        detach(s, ALPHA);
        stage_move(s, 1, GAMMA);
        stage_run(s, span_s(3));
        expect_holder(s, 1, GAMMA);
        world_break_group(s->w, GAMMA, 1);
        stage_run(s, span_s(3));
        expect_holder(s, 1, BETA);
        uint32_t starts = world_starts(s->w, 1);
        world_attach(s->w, ALPHA);
        stage_run(s, span_s(3));
        expect(s, world_starts(s->w, 0) == 0 && world_starts(s->w, 1) == starts, "a group was restarted");
}

static void refusals(struct stage *s)
{
        world_power_off(s->w, GAMMA);
        stage_run(s, span_s(2));
        expect_refusal(s, ALPHA, SPAN_ZERO, "gamma is offline");
        world_older_release(s->w, GAMMA);
        world_power_on(s->w, GAMMA);
        stage_run(s, span_s(2));
        expect_refusal(s, ALPHA, SPAN_ZERO, "gamma runs an earlier release");
        expect(s, world_feature_level(s->w) == 1, "the feature level was raised");
        expect_undisturbed(s);
}

static void one_node_does_not_save(struct stage *s)
{
        world_disk(s->w, world_leader(s->w) == GAMMA ? BETA : GAMMA, span_s(7), false);
        expect_refusal(s, ALPHA, span_s(6), "not every node has saved the request");
        for (uint8_t i = BETA; i <= (uint8_t)GAMMA; i++)
                world_disk(s->w, i, SPAN_ZERO, false);
        stage_run(s, span_s(10));
        expect_undisturbed(s);
        expect_failover_works(s);
}

static void arbiter_is_missing(struct stage *s)
{
        for (uint8_t i = ALPHA; i <= (uint8_t)BETA; i++)
                world_arbiter_cut(s->w, i, true);
        stage_run(s, span_s(5));
        expect_refusal(s, ALPHA, SPAN_ZERO, "would lose the quorum");
}

static void arbiter_is_fencing(struct stage *s)
{
        expect_refusal(s, ALPHA, span_s(1), "with 'arbiter fence'");
        expect_undisturbed(s);
}

const struct scenario scenarios_detach[] = {
        {"detach",
         "nothing stops, and failover works afterwards",
         {.nodes = 3, .groups = 3, .everywhere = true},
         fails_over_afterwards},
        {"detach-weak-arbiter",
         "nothing stops or is fenced",
         {.nodes = 2, .data = true, .fence = true},
         each_node_in_turn},
        {"detach-witness",
         "the watchdog's time proves nothing",
         {.nodes = 2, .data = true, .arbiter = &arbiter_witness, .watchdog = {2000000}},
         each_node_in_turn},
        {"detach-fence-arbiter",
         "refused, because a new core on the peer would fence the node",
         {.nodes = 2, .data = true, .fence = true, .arbiter = &arbiter_fence},
         arbiter_is_fencing},
        {"detach-partition",
         "the groups keep running without a quorum",
         {.nodes = 3, .data = true, .fence = true},
         returns_into_a_partition},
        {"detach-peer-restarts",
         "a weak arbiter does not free the groups",
         {.nodes = 2},
         peer_restarts_alone},
        {"detach-not-fenced",
         "not even if it is heard one way",
         {.nodes = 2, .data = true, .fence = true},
         is_not_fenced},
        {"detach-reboot", "the groups start again when the node is back", {.nodes = 3}, reboots},
        {"detach-confirm-off", "frees the groups", {.nodes = 3, .data = true}, confirmed_off},
        {"detach-fence",
         "frees the groups",
         {.nodes = 3, .data = true, .fence = true},
         fenced_by_an_operator},
        {"detach-commands", "take effect when the node is back", {.nodes = 3}, commands_wait},
        {"detach-then-stop",
         "an ordinary stop still moves the groups",
         {.nodes = 3},
         stops_just_after_its_return},
        {"detach-stop-returning",
         "a stop before the first lease moves the groups too",
         {.nodes = 3},
         stops_while_returning},
        {"detach-stop-returning-pair", "likewise with a weak arbiter", {.nodes = 2}, stops_while_returning},
        {"detach-stop-isolated",
         "the wait for the leader is limited",
         {.nodes = 3},
         stops_while_returning_alone},
        {"detach-renamed",
         "a group does not start again under another name",
         {.nodes = 2, .data = true, .arbiter = &arbiter_witness},
         renamed_on_the_peer},
        {"detach-renamed-weak-arbiter",
         "not even if fencing has recorded the new name",
         {.nodes = 2, .data = true, .fence = true},
         renamed_on_the_peer},
        {"detach-after",
         "a group on the node counts as started for its dependents",
         {.nodes = 3, .words = WORDS_AFTER},
         dependent_moves},
        {"detach-restart-with",
         "likewise with restart-with",
         {.nodes = 3, .words = WORDS_AFTER | WORDS_RESTART},
         dependent_moves},
        {"detach-refused", "while a node is offline or runs an earlier release", {.nodes = 3}, refusals},
        {"detach-unsaved",
         "refused unless every node has saved the mark",
         {.nodes = 3},
         one_node_does_not_save},
        {"detach-without-arbiter",
         "refused if the quorum depends on the node",
         {.nodes = 2, .arbiter = &arbiter_witness},
         arbiter_is_missing},
        {0}};
