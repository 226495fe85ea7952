/* Scenarios for short disturbances: frozen groups (rules 40 to 47), and the setting `failover-delay`. Unless
 * it has replicated data, each group needs 5 s to start. */
#include "scenarios/scenario.h"

#include "disturbance.h"
#include "world/arbiter_model.h"

#include <string.h>

#define FREEZES .freeze_timeout = {45000000}
#define SLOW    FREEZES, .start_min = {5000000}

/* Expects that the group, which runs on the node of the same index, survives a disturbance. */
static void expect_survives(struct stage *s, uint8_t group, enum disturbance kind, uint64_t nodes,
                            span length)
{
        struct epoch epoch = world_epoch(s->w, group, group);

        stage_wait_some(s, span_ms(100));
        world_reset_figures(s->w);
        disturbance_run(s->w, kind, nodes, length);
        stage_run(s, span_s(61)); /* longer than the window in which handbacks are limited */
        expect(s, world_holder(s->w, group) == group && epoch_equal(world_epoch(s->w, group, group), epoch),
               "group%u was restarted by disturbance %d of nodes %#x for %d ms", group, kind, (unsigned)nodes,
               (int)span_to_ms(length));
        expect(s, world_unserved(s->w, group).us <= span_add(length, DISTURBANCE_EXTRA).us,
               "disturbance %d of nodes %#x for %d ms cost %d ms", kind, (unsigned)nodes,
               (int)span_to_ms(length), (int)span_to_ms(world_unserved(s->w, group)));
}

/* group0 fails back automatically, and group1 does not. */
static void short_disturbances(struct stage *s)
{
        static const int lengths[] = {300, 1200, 4000};
        uint8_t group = s->seed % 2;
        span length = span_ms(lengths[s->seed % 3]);

        for (enum disturbance kind = 0; kind < DISTURBANCES; kind++) {
                expect_survives(s, group, kind, 1ULL << group, length);
                expect_survives(s, group, kind, world_all_nodes(s->w), length);
        }
}

static void primary_survives(struct stage *s)
{
        expect_survives(s, 0, DISTURB_PAUSE, world_all_nodes(s->w), span_s(3));
        expect_survives(s, 0, DISTURB_BLACKOUT, world_all_nodes(s->w), span_ms(1200));
        expect_survives(s, 0, DISTURB_BLACKOUT, world_all_nodes(s->w), span_s(30));
}

/* Isolates the node. It reaches its ping targets again `early` before it reaches its peer. */
static void return_to_targets_first(struct stage *s, uint8_t node, span length, span early)
{
        world_isolate(s->w, node, true);
        world_hide(s->w, node, true);
        world_arbiter_cut(s->w, node, true);
        stage_run(s, length);
        world_arbiter_cut(s->w, node, false);
        stage_run(s, early);
        world_isolate(s->w, node, false);
        world_hide(s->w, node, false);
}

/* The returning node starts an election, so the cluster can have a new leader when the nodes reconnect. */
static void election_on_return(struct stage *s)
{
        for (int round = 0; round < 3; round++) {
                uint8_t node = !world_leader(s->w);
                span began = world_now(s->w), early = span_ms(world_random(s->w, 800));
                world_disk(s->w, node, span_ms(100), false); /* prolongs the election */
                return_to_targets_first(s, node, span_s(2), early);
                for (int ms = 0; ms < 100 && world_leader(s->w) != NODE_NONE; ms++)
                        stage_run(s, span_ms(1));
                /* A second outage during the election lets the former leader win. */
                if (s->seed % 2 && world_leader(s->w) == NODE_NONE)
                        return_to_targets_first(s, node, span_s(1), SPAN_ZERO);
                world_disk(s->w, node, SPAN_ZERO, false);
                stage_run(s, span_s(20));
                expect_holder(s, node, node);
                expect(s, world_servers(s->w, node) == 1ULL << node, "group%u failed over", node);
                expect(s, world_started_at(s->w, node, node).us < began.us, "group%u was restarted", node);
        }
}

/* The successor has served, and is starting the group a second time when the frozen owner is elected. */
static void elected_after_successor_has_served(struct stage *s)
{
        world_isolate(s->w, 1, true);
        world_arbiter_cut(s->w, 1, true);
        stage_run(s, span_s(7));
        stage_order(s, ORDER_STOP, 1, NODE_NONE, SPAN_ZERO);
        stage_run(s, span_s(1));
        stage_order(s, ORDER_START, 1, NODE_NONE, SPAN_ZERO);
        world_disk(s->w, 1, span_ms(100), false);
        return_to_targets_first(s, 1, span_s(1), span_ms(world_random(s->w, 800)));
        stage_run(s, span_s(2));
        expect(s, !strstr(world_story(s->w), "failover is canceled"), "handed back");
}

static void returning_node_listens(struct stage *s)
{
        uint8_t leader = world_leader(s->w);

        return_to_targets_first(s, !leader, span_ms(10000 + world_random(s->w, 600)), span_ms(100));
        stage_run(s, span_s(1));
        expect(s, world_leader(s->w) == leader, "the returning node has deposed the leader");
}

/* A failed switch returns after the leases have expired, but before the nodes declare each other offline. The
 * leader reaches its ping targets first, and commits the move that its loss of the carrier has caused. */
static void switch_returns_before_timeout(struct stage *s)
{
        uint8_t leader = world_leader(s->w);
        span began = world_now(s->w);

        stage_wait_some(s, span_ms(100));
        disturbance_run(s->w, DISTURB_CABLES, world_all_nodes(s->w), span_ms(2500 + world_random(s->w, 200)));
        world_unable(s->w, !leader, leader, true);
        world_isolate(s->w, leader, true);
        stage_wait_some(s, span_ms(150));
        world_isolate(s->w, leader, false);
        stage_wait_some(s, span_ms(150));
        world_unable(s->w, !leader, leader, false);
        stage_run(s, span_s(20));
        expect_holder(s, leader, leader);
        expect(s, world_started_at(s->w, leader, leader).us < began.us, "group%u was restarted", leader);
}

/* The owner returns just as its successor finishes the start. Either may serve, but neither starts again. */
static void returns_as_successor_serves(struct stage *s)
{
        span length = span_us(5000000 + (int64_t)s->seed * 1500);

        disturbance_run(s->w, DISTURB_CARRIER, 1U << 1, length);
        stage_run(s, span_s(10));
        expect(s, world_starts(s->w, 1) == 1, "started %u times", world_starts(s->w, 1));
        expect(s, world_unserved(s->w, 1).us < 5500000, "the outage was longer than a failover");
        expect(s, !world_is_frozen(s->w, 1, 1), "still frozen");
}

/* The successor has served, and a third node is starting the group when the frozen owner returns. */
static void successor_has_served(struct stage *s)
{
        world_isolate(s->w, 1, true);
        stage_run(s, span_s(7));
        world_unfit(s->w, 2, 1, true);
        stage_run(s, span_s(1));
        world_isolate(s->w, 1, false);
        stage_run(s, span_s(10));
        expect_holder(s, 1, 0);
        expect(s, !world_is_frozen(s->w, 1, 1), "still frozen");
}

static void timeout_stops(struct stage *s)
{
        world_isolate(s->w, 0, true);
        stage_run(s, span_s(44));
        expect(s, world_is_frozen(s->w, 0, 0), "not frozen");
        expect_holder(s, 0, 1);
        stage_run(s, span_s(3));
        expect(s, !world_is_frozen(s->w, 0, 0), "still frozen");
}

static void flapping_fails_over(struct stage *s)
{
        for (int i = 0; i < 6; i++) {
                disturbance_run(s->w, DISTURB_CARRIER, 1U << 1, span_s(3));
                stage_run(s, span_ms(500));
        }
        expect_holder(s, 1, 2);
}

static void earlier_release_stops(struct stage *s)
{
        world_isolate(s->w, 0, true);
        stage_run(s, span_s(1));
        expect(s, !world_is_frozen(s->w, 0, 0) && !world_runs(s->w, 0, 0), "not stopped");
}

static void delay_keeps_the_primary(struct stage *s)
{
        expect_survives(s, 0, DISTURB_PAUSE, 1, span_s(8));
        world_power_off(s->w, 0);
        stage_run(s, span_s(9));
        expect_holder(s, 0, NODE_NONE);
        stage_run(s, span_s(2));
        expect_holder(s, 0, 1);
}

/* The primary fails just after it has resumed. Its replicas must still be synchronous. */
static void primary_keeps_its_replicas(struct stage *s)
{
        disturbance_run(s->w, DISTURB_BLACKOUT, 1, span_s(3));
        stage_wait_some(s, span_ms(200));
        world_power_off(s->w, 0);
        stage_run(s, span_s(12));
        expect(s, world_holder(s->w, 0) != NODE_NONE, "no replica was promoted");
}

/* A provider waits for its dependents to stop, so a frozen dependent would block the failover of both. */
static void dependent_does_not_block(struct stage *s)
{
        stage_move(s, 1, 0);
        stage_run(s, span_s(2));
        stage_order(s, ORDER_CLEAR, 1, NODE_NONE, SPAN_ZERO);
        stage_run(s, span_s(1));
        world_unable(s->w, 0, 0, true);
        world_unable(s->w, 0, 1, true);
        stage_run(s, span_s(1));
        expect_holder(s, 0, 1);
        expect_holder(s, 1, 1);
}

/* Expects that the group is on the node, and has not been started there since `since`. */
static void expect_resumed(struct stage *s, uint8_t group, uint8_t node, span since, span most)
{
        expect_holder(s, group, node);
        expect(s, world_started_at(s->w, node, group).us < since.us, "group%u was restarted", group);
        expect(s, world_unserved(s->w, group).us <= most.us, "group%u lost %d ms, more than %d", group,
               (int)span_to_ms(world_unserved(s->w, group)), (int)span_to_ms(most));
}

static void stop_slowly(struct stage *s)
{
        for (uint8_t i = 0; i < 2; i++)
                world_trouble(s->w, i, (struct trouble){.stop_more = span_s(3)});
}

/* A failover takes 5.5 s. The failback adds no second start, and does not wait for the slow stop. */
static void failback_resumes(struct stage *s)
{
        span began = world_now(s->w);

        stop_slowly(s);
        stage_wait_some(s, span_ms(100));
        disturbance_run(s->w, s->seed % DISTURBANCES, 1, span_s(30));
        stage_run(s, span_s(10));
        expect_resumed(s, 0, 0, began, span_ms(5800));
}

static void failback_restarts(struct stage *s)
{
        span began = world_now(s->w);

        disturbance_run(s->w, s->seed % DISTURBANCES, 1, span_s(10));
        stage_run(s, span_s(20));
        expect_holder(s, 0, 0);
        expect(s, world_started_at(s->w, 0, 0).us > began.us, "not restarted");
}

/* The frozen processes are not kept if an operator prevents the failback, or if the timeout expires first. */
static void parked_group_stops(struct stage *s)
{
        world_unable(s->w, 0, 0, true);
        stage_run(s, span_s(8));
        expect(s, world_is_frozen(s->w, 0, 0), "not frozen");
        expect_holder(s, 0, 1);
        switch (s->seed % 5) {
        case 0: stage_order(s, ORDER_STOP, 0, NODE_NONE, SPAN_ZERO); break;
        case 1: stage_order(s, ORDER_STANDBY, 0, 0, SPAN_ZERO); break;
        case 2: stage_move(s, 0, 1); break;
        case 3: world_leave(s->w, 0); break;
        default: stage_run(s, span_s(38)); break;
        }
        stage_run(s, span_s(1));
        expect(s, !world_is_frozen(s->w, 0, 0), "still frozen");
}

static void successor_stops_slowly(struct stage *s)
{
        stop_slowly(s);
        expect_survives(s, 0, s->seed % DISTURBANCES, 1, span_s(2));
}

/* Both groups run on node 0. The longer disturbance lets the successor finish the start of group0 only. */
static void linked_groups_survive(struct stage *s)
{
        span began = world_now(s->w), length = span_ms(s->seed % 3 ? 1200 : 7000);

        disturbance_run(s->w, s->seed % DISTURBANCES, 1, length);
        stage_run(s, span_s(20));
        for (uint8_t g = 0; g < 2; g++)
                expect_resumed(s, g, 0, began, span_add(length, DISTURBANCE_EXTRA));
}

/* The dependent is disturbed alone, and then together with its provider. */
static void dependent_survives(struct stage *s)
{
        expect_survives(s, 1, s->seed % DISTURBANCES, 2, span_s(2));
        stage_move(s, 1, 0);
        stage_run(s, span_s(7));
        span began = world_now(s->w);
        world_reset_figures(s->w);
        stage_order(s, ORDER_CLEAR, 1, NODE_NONE, SPAN_ZERO);
        stage_run(s, span_s(1));
        disturbance_run(s->w, s->seed % DISTURBANCES, 1, span_s(2));
        stage_run(s, span_s(20));
        for (uint8_t g = 0; g < 2; g++)
                expect_resumed(s, g, 0, began, span_ms(2500));
}

/* The provider is restarted on another node while its dependent is frozen. */
static void dependent_restarts(struct stage *s)
{
        span began = world_now(s->w);

        world_isolate(s->w, 1, true);
        stage_run(s, span_s(1));
        stage_move(s, 0, 2);
        stage_run(s, span_s(6));
        world_isolate(s->w, 1, false);
        stage_run(s, span_s(15));
        expect(s, world_started_at(s->w, world_holder(s->w, 1), 1).us > began.us, "not restarted");
        expect(s, !strstr(world_story(s->w), "resumed on"), "resumed before the restart");
}

/* No replica is synchronous, so the group has no owner during the disturbance. */
static void primary_without_successor(struct stage *s)
{
        world_part_engines(s->w, 0, 1, true);
        stage_run(s, span_s(2));
        expect_survives(s, 0, s->seed % 2 ? DISTURB_PAUSE : DISTURB_BLACKOUT, 1, span_s(5));
}

/* The primary returns after the replica was promoted, but before the rest of the group has started there. */
static void promotion_is_final(struct stage *s)
{
        world_trouble(s->w, 1, (struct trouble){.start_more = span_s(5)});
        disturbance_run(s->w, DISTURB_BLACKOUT, 1, span_ms(500 + 10 * (int64_t)s->seed));
        bool chosen = world_runs(s->w, 1, 0);
        stage_run(s, span_s(7));
        expect(s, !chosen || world_servers(s->w, 0) & 2, "the failover was canceled");
        expect(s, !chosen || !world_is_frozen(s->w, 0, 0), "still frozen");
}

static void fence_arbiter_resumes(struct stage *s)
{
        expect_survives(s, 0, DISTURB_PAUSE, world_all_nodes(s->w), span_s(3));
        expect_survives(s, 0, DISTURB_CARRIER, 1, span_s(3));
        expect_survives(s, 0, DISTURB_CARRIER, world_all_nodes(s->w), span_s(3));
        /* The node that wins the fence race resumes its group. */
        uint8_t leader = world_leader(s->w);
        span began = world_now(s->w);
        world_reset_figures(s->w);
        disturbance_run(s->w, DISTURB_BLACKOUT, world_all_nodes(s->w), span_s(3));
        stage_run(s, span_s(10));
        expect_resumed(s, leader, leader, began, span_ms(3500));
}

/* The carrier is lost every 6 s. The failback delay exceeds that after the fourth loss. */
static void flapping_delays_failback(struct stage *s)
{
        for (int i = 0; i < 20; i++) {
                disturbance_run(s->w, DISTURB_CARRIER, 1, span_s(1));
                stage_run(s, span_s(5));
        }
        expect(s, world_moves(s->w, 0) == 7, "moved %u times", world_moves(s->w, 0));
        stage_run(s, span_s(5));
        expect_holder(s, 0, 0);
}

static void earlier_release_fails_back_at_once(struct stage *s)
{
        for (int i = 0; i < 6; i++) {
                disturbance_run(s->w, DISTURB_CARRIER, 1, span_s(1));
                stage_run(s, span_ms(500));
                expect_holder(s, 0, 0);
        }
}

static void operator_ends_the_delay(struct stage *s)
{
        world_power_off(s->w, 0);
        stage_run(s, span_s(2));
        if (s->seed % 2)
                stage_move(s, 0, NODE_NONE);
        else
                stage_order(s, ORDER_CONFIRM_OFF, 0, 0, SPAN_ZERO);
        stage_run(s, span_s(1));
        expect_holder(s, 0, 1);
}

const struct scenario scenarios_freeze[] = {
        {"freeze-three-nodes",
         "a short disturbance restarts nothing",
         {.nodes = 3, SLOW},
         short_disturbances},
        {"freeze-weak-arbiter", "likewise with a weak arbiter", {.nodes = 2, SLOW}, short_disturbances},
        {"freeze-ping",
         "likewise if the disturbance also cuts off the ping targets",
         {.nodes = 2, .arbiter = &arbiter_ping, SLOW},
         short_disturbances},
        {"freeze-witness",
         "likewise with a witness",
         {.nodes = 2, .arbiter = &arbiter_witness, SLOW},
         short_disturbances},
        {"freeze-disk",
         "likewise with a disk",
         {.nodes = 2, .arbiter = &arbiter_disk, SLOW},
         short_disturbances},
        {"freeze-etcd",
         "likewise with etcd",
         {.nodes = 2, .arbiter = &arbiter_etcd, SLOW},
         short_disturbances},
        {"freeze-new-leader",
         "an election does not prevent the handback",
         {.nodes = 2, .arbiter = &arbiter_ping, SLOW},
         election_on_return},
        {"freeze-new-leader-outdated",
         "a new leader does not take its frozen group back after another node has served it",
         {.nodes = 2, .arbiter = &arbiter_ping, SLOW},
         elected_after_successor_has_served},
        {"freeze-listens",
         "a node that was isolated listens for a leader before it holds an election",
         {.nodes = 2, .arbiter = &arbiter_ping, SLOW},
         returning_node_listens},
        {"freeze-switch",
         "the leader waits for the successor's report before it ends the epoch of a frozen group",
         {.nodes = 2, .arbiter = &arbiter_ping, .dead = {3000000}, SLOW, .uses_epoch = true},
         switch_returns_before_timeout},
        {"freeze-primary",
         "a primary outlasts a disturbance of all nodes",
         {.nodes = 3, .copies = 1, FREEZES},
         primary_survives},
        {"freeze-primary-witness",
         "likewise with a witness",
         {.nodes = 2, .arbiter = &arbiter_witness, .copies = 1, FREEZES},
         primary_survives},
        {"freeze-race",
         "a successor that has begun to serve keeps the group",
         {.nodes = 3, SLOW},
         returns_as_successor_serves},
        {"freeze-outdated",
         "a group does not resume after another node has served it",
         {.nodes = 3, SLOW},
         successor_has_served},
        {"freeze-timeout", "a group does not stay frozen indefinitely", {.nodes = 3, SLOW}, timeout_stops},
        {"freeze-flapping",
         "a flapping node cannot prevent the failover",
         {.nodes = 3, SLOW},
         flapping_fails_over},
        {"freeze-earlier-release",
         "nothing is frozen beside an earlier release",
         {.nodes = 3, .older = 4, FREEZES},
         earlier_release_stops},
        {"freeze-keeps-replicas",
         "a frozen primary does not drop its replicas",
         {.nodes = 2, .arbiter = &arbiter_witness, .copies = 1, FREEZES, .failover_delay = {10000000}},
         primary_keeps_its_replicas},
        {"freeze-restart-with",
         "a dependent does not delay its provider's move",
         {.nodes = 3, .words = WORDS_AFTER | WORDS_RESTART, FREEZES},
         dependent_does_not_block},
        {"freeze-failback", "a failback resumes the frozen group", {.nodes = 3, SLOW}, failback_resumes},
        {"freeze-failback-witness",
         "likewise with a witness",
         {.nodes = 2, .arbiter = &arbiter_witness, SLOW},
         failback_resumes},
        {"freeze-failback-token",
         "a failback restarts a process that has a fencing token",
         {.nodes = 3, SLOW, .uses_epoch = true},
         failback_restarts},
        {"freeze-failback-primary",
         "a failback restarts a former primary",
         {.nodes = 3, .copies = 1, FREEZES},
         failback_restarts},
        {"freeze-no-failback",
         "a group that will not move back does not stay frozen",
         {.nodes = 3, SLOW},
         parked_group_stops},
        {"freeze-slow-stop",
         "a frozen group does not wait for its successor's services to stop",
         {.nodes = 3, SLOW},
         successor_stops_slowly},
        {"freeze-with",
         "groups that run together are resumed together, even without failback",
         {.nodes = 3, .words = WORDS_WITH | WORDS_AFTER | WORDS_RESTART, .first_file = 1, SLOW},
         linked_groups_survive},
        {"freeze-dependent",
         "a group with 'restart-with' is resumed if its provider has not restarted",
         {.nodes = 3, .words = WORDS_AFTER | WORDS_RESTART, SLOW},
         dependent_survives},
        {"freeze-dependent-restarts",
         "a group with 'restart-with' is not resumed after its provider has restarted",
         {.nodes = 3, .words = WORDS_AFTER | WORDS_RESTART, SLOW, .failover_delay = {20000000}},
         dependent_restarts},
        {"freeze-only-primary",
         "a primary that no node could replace is resumed",
         {.nodes = 2, .arbiter = &arbiter_witness, .copies = 1, FREEZES},
         primary_without_successor},
        {"freeze-promoted",
         "the failover of a database is not canceled",
         {.nodes = 3, .copies = 1, .first_file = 1, FREEZES},
         promotion_is_final},
        {"freeze-fence-arbiter",
         "with the fence arbiter, a node that is not powered off resumes its groups",
         {.nodes = 2, .arbiter = &arbiter_fence, .fence = true, SLOW},
         fence_arbiter_resumes},
        {"failback-flapping",
         "the failback to a node that keeps losing its carrier is delayed more and more",
         {.nodes = 3},
         flapping_delays_failback},
        {"failback-flapping-earlier-release",
         "that failback is not delayed beside an earlier release",
         {.nodes = 3, .older = 4},
         earlier_release_fails_back_at_once},
        {"failover-delay",
         "the leader waits for the primary",
         {.nodes = 3, .copies = 1, FREEZES, .failover_delay = {10000000}},
         delay_keeps_the_primary},
        {"failover-delay-command",
         "an operator can end the wait",
         {.nodes = 3, .failover_delay = {10000000}},
         operator_ends_the_delay},
        {0}};
