/* Scenarios for placement: overlapping moves, groups that must run on the same node (a unit), and groups that
 * run everywhere. */
#include "scenarios/scenario.h"

/* Starts the groups again during a slow stop. The node releases the old epoch and begins the new one in a
 * single step, so the leader never sees the group as stopped. */
static void started_again_while_it_stops(struct stage *s)
{
        world_trouble(s->w, 0, (struct trouble){.stop_more = span_s(1)});
        world_trouble(s->w, 1, (struct trouble){.stop_more = span_s(1)});
        for (uint8_t g = 0; g < 2; g++)
                stage_order(s, ORDER_STOP, g, NODE_NONE, SPAN_ZERO);
        stage_wait_some(s, span_ms(900));
        for (uint8_t g = 0; g < 2; g++)
                stage_order(s, ORDER_START, g, NODE_NONE, SPAN_ZERO);
        world_trouble(s->w, 0, (struct trouble){0});
        world_trouble(s->w, 1, (struct trouble){0});
        stage_run(s, span_s(3));
        for (uint8_t g = 0; g < 2; g++)
                expect_holder(s, g, g);
        for (uint8_t g = 0; g < 2; g++)
                stage_move(s, g, 2);
        stage_run(s, span_s(1));
        for (uint8_t g = 0; g < 2; g++)
                expect_holder(s, g, 2);
}

/* Runs for `length`, and returns for how much of that time group0 and group1 were not on the same node. */
static span apart_during(struct stage *s, span length)
{
        int apart = 0;

        for (int64_t ms = 0; ms < length.us / 1000; ms++) {
                stage_run(s, span_ms(1));
                apart += world_holder(s->w, 0) != world_holder(s->w, 1);
        }
        return span_ms(apart);
}

/* how long the groups of a unit may be apart, as they are handed over one by one */
#define HANDOVER span_ms(300)

/* Moves a unit while one of its two groups is still finishing an earlier move. Neither group may move ahead
 * of the other. */
static void unit_waits_for_its_slowest(struct stage *s)
{
        world_trouble(s->w, 0, (struct trouble){.stop_more = span_s(3)});
        stage_order(s, ORDER_STOP, 0, NODE_NONE, SPAN_ZERO);
        stage_wait_some(s, span_ms(900));
        stage_order(s, ORDER_START, 0, NODE_NONE, SPAN_ZERO);
        world_trouble(s->w, 0, (struct trouble){0});
        stage_run(s, span_ms(200));
        stage_move(s, 1, 1);
        span apart = apart_during(s, span_s(6));
        expect(s, apart.us <= HANDOVER.us, "what goes together was apart for %.0f ms",
               (double)apart.us / 1000);
        expect_holder(s, 0, 1);
        expect_holder(s, 1, 1);
}

/* Checks that a node with the capacity for two groups gets the unit only after the group that is leaving the
 * node has stopped. */
static void unit_takes_room_as_a_whole(struct stage *s)
{
        expect_holder(s, 2, 2);
        world_trouble(s->w, 2, (struct trouble){.stop_more = span_s(3)});
        stage_order(s, ORDER_STOP, 2, NODE_NONE, SPAN_ZERO);
        stage_run(s, span_ms(200));
        world_trouble(s->w, 2, (struct trouble){0});
        for (uint8_t i = 0; i < 2; i++)
                stage_order(s, ORDER_STANDBY, 0, i, SPAN_ZERO);
        span apart = apart_during(s, span_s(6));
        expect(s, apart.us <= HANDOVER.us, "what goes together was apart for %.0f ms",
               (double)apart.us / 1000);
        expect_holder(s, 0, 2);
        expect_holder(s, 1, 2);
}

/* --- group2 runs everywhere, or its configuration changes --- */

static void expect_runs(struct stage *s, bool first, bool second, bool third)
{
        const bool runs[] = {first, second, third};

        for (uint8_t i = 0; i < 3; i++)
                expect(s, world_runs(s->w, i, 2) == runs[i], "group2 %s on node %u",
                       runs[i] ? "does not run" : "runs", i);
}

static void everywhere_goes_on_alone(struct stage *s)
{
        expect_runs(s, true, true, true);
        for (uint8_t i = 0; i < 3; i++)
                world_isolate(s->w, i, true);
        stage_run(s, span_s(3));
        expect_runs(s, true, true, true);
        world_kill_core(s->w, 1, span_ms(20));
        world_power_off(s->w, 2);
        stage_run(s, span_s(1));
        world_power_on(s->w, 2);
        stage_run(s, span_s(1));
        expect_runs(s, true, true, true); /* each node acts alone, on its last known state */
        for (uint8_t i = 0; i < 3; i++)
                world_isolate(s->w, i, false);
        expect_settles(s, span_s(5));
        stage_order(s, ORDER_STANDBY, 0, 1, SPAN_ZERO);
        stage_run(s, span_s(1));
        expect_runs(s, true, false, true);
        stage_order(s, ORDER_STOP, 2, NODE_NONE, SPAN_ZERO);
        stage_run(s, span_s(1));
        expect_runs(s, false, false, false);
}

static void everywhere_leaves_a_list(struct stage *s)
{
        stage_wait_some(s, span_ms(100));
        world_configure(s->w, 2, 2, true);
        stage_run(s, span_s(1));
        expect_runs(s, true, true, false);
        world_configure(s->w, 2, 0, true);
        expect_settles(s, span_s(2));
        expect_runs(s, true, true, true);
}

/* Removes a running `everywhere` group from the configuration, and then kills the core. The new core must
 * keep managing the group, because nothing else would ever stop it. */
static void everywhere_vanishes_from_a_file(struct stage *s)
{
        stage_wait_some(s, span_ms(100));
        world_configure(s->w, 1, 4, true);
        expect(s, world_file_waits(s->w, 1), "a file without what runs was taken");
        world_kill_core(s->w, 1, span_ms(20));
        stage_run(s, span_s(1));
        expect_runs(s, true, true, true);
        stage_order(s, ORDER_STOP, 2, NODE_NONE, SPAN_ZERO);
        stage_run(s, span_s(1));
        expect_runs(s, false, false, false);
        world_configure(s->w, 1, 4, true);
        expect(s, !world_file_waits(s->w, 1), "what does not run is kept in the file");
}

/* Changes an `everywhere` group into an ordinary one. An isolated node keeps running the group under its old
 * configuration and state, so no other node may start it as the single owner. */
static void everywhere_becomes_one(struct stage *s)
{
        world_isolate(s->w, 2, true);
        stage_wait_some(s, span_s(1));
        stage_order(s, ORDER_STOP, 2, NODE_NONE, SPAN_ZERO);
        stage_run(s, span_s(1));
        for (uint8_t i = 0; i < 2; i++)
                world_configure(s->w, i, FILE_TURNED, true);
        stage_order(s, ORDER_START, 2, NODE_NONE, SPAN_ZERO);
        stage_run(s, span_s(3));
        expect_runs(s, false, false, true);
        world_power_off(s->w, 2); /* after a boot, the node would start the group from its saved state */
        stage_run(s, span_s(3));
        expect_runs(s, false, false, false);
        world_power_on(s->w, 2);
        stage_run(s, span_s(1));
        expect_runs(s, false, false, true);
        world_isolate(s->w, 2, false);
        stage_run(s, span_s(4)); /* the preferred node declines, as its configuration differs */
        expect_runs(s, true, false, false);
        world_configure(s->w, 2, FILE_TURNED, true);
        expect_settles(s, span_s(1));
        stage_run(s, span_s(9)); /* the failure record expires */
        expect_runs(s, false, false, true);
}

/* Like everywhere_becomes_one(), but the isolated node is also removed from the cluster without learning of
 * it. The group stays blocked until an operator confirms that the node is off. */
static void everywhere_becomes_one_as_a_node_goes(struct stage *s)
{
        world_isolate(s->w, 2, true);
        stage_wait_some(s, span_s(1));
        stage_order(s, ORDER_STOP, 2, NODE_NONE, SPAN_ZERO);
        stage_run(s, span_s(1));
        for (uint8_t i = 0; i < 2; i++) {
                world_name_nodes(s->w, i, 3);
                world_configure(s->w, i, FILE_TURNED, true);
        }
        stage_run(s, span_s(1));
        stage_order(s, ORDER_START, 2, NODE_NONE, SPAN_ZERO);
        stage_run(s, span_s(3));
        expect(s, world_has_voters(s->w, 3), "who is in no file votes");
        expect_runs(s, false, false, true);
        world_power_off(s->w, 2);
        stage_order(s, ORDER_CONFIRM_OFF, 2, 2, SPAN_ZERO);
        stage_run(s, span_s(2));
        expect_runs(s, true, false, false);
}

/* Changes an ordinary group into an `everywhere` group. The owner is cut off, and might still hold the group
 * until it is heard again. */
static void one_becomes_everywhere(struct stage *s)
{
        world_isolate(s->w, 2, true);
        stage_wait_some(s, span_ms(300)); /* reload before the group has failed over */
        for (uint8_t i = 0; i < 2; i++)
                world_configure(s->w, i, FILE_TURNED, true);
        stage_run(s, span_s(3));
        expect_runs(s, false, false, false);
        world_isolate(s->w, 2, false);
        stage_run(s, span_s(1));
        expect_runs(s, true, true, false);
        world_configure(s->w, 2, FILE_TURNED, true);
        expect_settles(s, span_s(2));
        expect_runs(s, true, true, true);
}

/* Changes the group to `everywhere` on a node that is being prepared as the target of a switchover. */
static void made_ready_and_becomes_everywhere(struct stage *s)
{
        world_trouble(s->w, 2, (struct trouble){.stop_more = span_s(1)});
        stage_move(s, 2, 0);
        stage_wait_some(s, span_ms(500));
        stage_run(s, span_ms(50));
        world_configure(s->w, 0, FILE_TURNED, false);
        world_kill_core(s->w, 0, span_ms(20));
        stage_run(s, span_ms(300));
        for (uint8_t i = 1; i < 3; i++) {
                world_configure(s->w, i, FILE_TURNED, false);
                world_kill_core(s->w, i, span_ms(20));
        }
        world_trouble(s->w, 2, (struct trouble){0});
        stage_run(s, span_s(4));
        expect_settles(s, span_s(2));
        expect_runs(s, true, true, true);
}

/* Starts the groups again while they are still stopping. The leader loses its quorum before it can record the
 * end of the stop. When the quorum returns, the leader is the new owner of group1, and also the old owner
 * that must release it. In addition, group1 must wait for group0 to start. These waits must not deadlock. */
static void waits_for_nobody_but_itself(struct stage *s)
{
        expect_holder(s, 1, 0);
        world_trouble(s->w, 0, (struct trouble){.stop_more = span_s(2), .start_more = span_ms(300)});
        stage_order(s, ORDER_STOP, 0, NODE_NONE, SPAN_ZERO);
        stage_order(s, ORDER_STOP, 1, NODE_NONE, SPAN_ZERO);
        stage_wait_some(s, span_ms(200));
        stage_order(s, ORDER_START, 1, NODE_NONE, SPAN_ZERO);
        stage_order(s, ORDER_START, 0, NODE_NONE, SPAN_ZERO);
        stage_run(s, span_ms(200));
        world_power_off(s->w, 1);
        world_power_off(s->w, 2);
        stage_run(s, span_s(6));
        world_power_on(s->w, 1);
        world_power_on(s->w, 2);
        world_trouble(s->w, 0, (struct trouble){.start_more = span_ms(300)});
        stage_run(s, span_s(3));
        expect_settles(s, span_s(5));
}

/* Runs for half a second, and adds the number of times that group0 changed its holder to *moves. *at tracks
 * the last holder. */
static void count_moves(struct stage *s, uint8_t *at, int *moves)
{
        for (int i = 0; i < 10; i++) {
                stage_run(s, span_ms(50));
                uint8_t holder = world_holder(s->w, 0);
                *moves += holder != NODE_NONE && holder != *at;
                *at = holder == NODE_NONE ? *at : holder;
        }
}

static void a_penalty_comes_and_goes(struct stage *s)
{
        uint8_t home = world_holder(s->w, 0), at = home;
        int moves = 0;

        for (int i = 0; i < 10; i++) {
                world_penalty(s->w, home, 10);
                count_moves(s, &at, &moves);
                expect_holder(s, 0, stage_other(s, home));
                world_penalty(s->w, home, 0);
                count_moves(s, &at, &moves);
        }
        stage_run(s, span_s(2));
        count_moves(s, &at, &moves);
        expect(s, moves == 2, "it moved %d times", moves);
        expect_holder(s, 0, home);
}

/* The preferred node returns while its successor waits for a cloud provider. */
static void failback_waits_for_a_remote_start(struct stage *s)
{
        world_trouble(s->w, 1, (struct trouble){.start_more = span_s(20)});
        world_power_off(s->w, 0);
        stage_run(s, span_s(3));
        world_power_on(s->w, 0);
        struct epoch before = world_epoch(s->w, 0, 0);
        stage_run(s, span_s(15));
        expect(s, epoch_equal(world_epoch(s->w, 0, 0), before), "the failback began during the start");
        stage_run(s, span_s(10));
        expect_holder(s, 0, 0);
}

const struct scenario scenarios_moves[] = {
        {"failback-waits-for-a-remote-start",
         "a failback does not interrupt a start that has sent requests to a cloud provider",
         {.nodes = 3, .remote_start = true},
         failback_waits_for_a_remote_start},
        {"waits-for-nobody-but-itself",
         "who waits for itself to let go holds nothing, nor gets ready",
         {.nodes = 3, .words = WORDS_WITH | WORDS_AFTER},
         waits_for_nobody_but_itself},
        {"started-again-while-it-stops",
         "who holds a new epoch has let go of the old: the move is over",
         {.nodes = 3},
         started_again_while_it_stops},
        {"unit-waits-for-its-slowest",
         "what goes together goes when all of it can",
         {.nodes = 3, .words = WORDS_WITH | WORDS_ROOM},
         unit_waits_for_its_slowest},
        {"unit-takes-room-as-a-whole",
         "what goes together takes its room at once",
         {.nodes = 3, .groups = 3, .words = WORDS_WITH | WORDS_ROOM},
         unit_takes_room_as_a_whole},
        {"everywhere-goes-on-alone",
         "what runs everywhere needs no majority, and stops where it is told to",
         {.nodes = 3, .groups = 3, .everywhere = true},
         everywhere_goes_on_alone},
        {"everywhere-leaves-a-list",
         "it does not run where the list does not say so",
         {.nodes = 3, .groups = 3, .everywhere = true},
         everywhere_leaves_a_list},
        {"everywhere-vanishes-from-a-file",
         "what runs cannot vanish from a file",
         {.nodes = 3, .groups = 3, .everywhere = true},
         everywhere_vanishes_from_a_file},
        {"everywhere-becomes-one",
         "who may still run it is waited for, whatever files say",
         {.nodes = 3, .groups = 3, .everywhere = true},
         everywhere_becomes_one},
        {"everywhere-becomes-one-as-a-node-goes",
         "who was taken out of the files unheard may still run it",
         {.nodes = 3, .groups = 3, .everywhere = true},
         everywhere_becomes_one_as_a_node_goes},
        {"one-becomes-everywhere",
         "who may still hold it is waited for",
         {.nodes = 3, .groups = 3},
         one_becomes_everywhere},
        {"made-ready-and-becomes-everywhere",
         "who was to be the one lets go of that",
         {.nodes = 3, .groups = 3},
         made_ready_and_becomes_everywhere},
        {"penalty-comes-and-goes",
         "a check that flips moves what prefers another node once, and once it is quiet, back",
         {.nodes = 2},
         a_penalty_comes_and_goes},
        {0},
};
