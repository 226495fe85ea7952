/* Scenarios in which group0 has replicated data. They test rules K1 to K8 of docs/rules.md, except K7, which
 * is tested in data_restore.c. */
#include "scenarios/replication_helpers.h"

#include <string.h>

#define PAIR_WITH_SWITCHES                                                                                   \
        {                                                                                                    \
                .nodes = 2, .copies = 1, .arbiter = &arbiter_fence, .fence = true                            \
        }

/* Runs until the next write is acknowledged, but at most for `most`, and returns how long that took. */
static span stalls(struct stage *s, span most)
{
        uint32_t before = world_acknowledged(s->w, 0);
        int64_t ms = 0;

        for (; ms < most.us / 1000 && world_acknowledged(s->w, 0) == before; ms++)
                stage_run(s, span_ms(1));
        return span_ms(ms);
}

static void owner_dies(struct stage *s)
{
        expect_current(s, 7);
        stage_wait_some(s, span_ms(300));
        world_power_off(s->w, 0);
        stage_run(s, span_s(1));
        expect_holder(s, 0, 1);
        expect_writes(s, span_ms(100));
        expect_current(s, 6);
        world_power_on(s->w, 0);
        stage_run(s, span_s(8));
        expect_current(s, 7);
        expect_writes(s, span_ms(100));
}

/* Tests K1: a returning replica becomes synchronous only when it has all writes. The primary fails while the
 * replica is catching up, at a point that depends on the seed. */
static void owner_dies_while_one_joins(struct stage *s)
{
        world_part_engines(s->w, 0, 2, true);
        stage_run(s, span_s(3));
        expect_current(s, 3);
        world_power_off(s->w, 1);
        stage_run(s, span_s(2));
        expect_current(s, 1);
        world_part_engines(s->w, 0, 2, false);
        stage_wait_some(s, span_ms(400));
        world_power_off(s->w, 0);
        world_power_on(s->w, 1);
        stage_run(s, span_s(3));
        world_power_on(s->w, 0);
        expect_settles(s, span_s(10));
        expect_writes(s, span_ms(1000));
}

/* Tests K1. A joining replica responds, falls silent and responds again, while reports and instructions are
 * in transit. Then the primary fails. */
static void one_joins_again_and_again(struct stage *s)
{
        for (int i = 0; i < 8; i++) {
                uint8_t owner = world_holder(s->w, 0), other = stage_other(s, owner);
                if (owner == NODE_NONE)
                        break;
                world_part_engines(s->w, owner, other, true);
                stage_run(s, span_ms(1500));
                world_part_engines(s->w, owner, other, false);
                stage_run(s, span_ms(60));
                stage_wait_some(s, span_ms(200));
                world_part_engines(s->w, owner, other, true);
                stage_run(s, span_ms(155 + 10 * (i % 4)));
                world_part_engines(s->w, owner, other, false);
                stage_run(s, span_ms(20 + 25 * i));
                world_power_off(s->w, owner);
                stage_run(s, span_s(2));
                world_power_on(s->w, owner);
                stage_run(s, span_s(6));
        }
        expect_settles(s, span_s(5));
}

/* Tests K2. Writes wait for an unresponsive replica for one failure timeout, and then continue without it. */
static void copy_falls_silent(struct stage *s)
{
        stage_wait_some(s, span_ms(200));
        world_part_engines(s->w, 0, 2, true);
        stage_run(s, span_ms(60)); /* lets pending confirmations arrive */
        span stall = stalls(s, span_s(5));
        expect(s, stall.us >= span_ms(300).us && stall.us <= span_ms(800).us, "writes stalled for %.0f ms",
               (double)stall.us / 1000);
        expect_current(s, 3);
        world_part_engines(s->w, 0, 2, false);
        stage_run(s, span_s(1));
        expect_current(s, 7);
        world_power_off(s->w, 2);
        stage_run(s, span_ms(30));
        stall = stalls(s, span_s(5));
        expect(s, stall.us <= span_ms(620).us, "writes stalled for %.0f ms", (double)stall.us / 1000);
}

/* Tests K2. A request to remove replicas has no effect unless a leader accepts it. The isolated primary keeps
 * waiting for its replicas while another node takes over. */
static void owner_is_cut_off(struct stage *s)
{
        stage_wait_some(s, span_ms(200));
        if (s->seed % 2)
                world_pause_supervisor(s->w, 0, span_s(3)); /* the core and the engine keep running */
        world_isolate(s->w, 0, true);
        stage_run(s, span_s(2));
        expect_holder(s, 0, 1);
        expect_writes(s, span_ms(100));
        world_isolate(s->w, 0, false);
        stage_run(s, span_s(5));
        expect_current(s, 7);
}

/* Tests K3. Only an operator can give the group to a node that lacks acknowledged writes. */
static void only_current_copy_is_off(struct stage *s)
{
        char text[NOTE_TEXT];

        world_part_engines(s->w, 0, 1, true);
        world_part_engines(s->w, 0, 2, true);
        stage_run(s, span_s(2));
        expect_current(s, 1);
        world_power_off(s->w, 0);
        stage_run(s, span_s(3));
        expect_holder(s, 0, NODE_NONE);
        uint8_t leader = world_leader(s->w);
        expect(s, leader != NODE_NONE, "nobody leads");
        if (leader == NODE_NONE)
                return;
        enum group_state state =
                cluster_group(world_brain(s->w, leader), 0, (instant){INT64_MAX / 2}, text, sizeof(text));
        expect(s, state == GROUP_BLOCKED, "it is %s", group_state_name(state));
        expect(s,
               strstr(text, "waiting for alpha") && strstr(text, "haven move group0") &&
                       strstr(text, "--accept-loss"),
               "said: %s", text);
        if (s->seed % 2) { /* the primary returns, and no write is lost */
                world_power_on(s->w, 0);
                stage_run(s, span_s(3));
                expect_holder(s, 0, 0);
                return;
        }
        world_accept_loss(s->w);
        stage_order(s, ORDER_ACCEPT, 0, 2, SPAN_ZERO);
        stage_run(s, span_s(2));
        expect_holder(s, 0, 2);
        expect_writes(s, span_ms(100));
        for (uint8_t i = 1; i < 3; i++)
                world_part_engines(s->w, 0, i, false);
        world_power_on(s->w, 0);
        stage_run(s, span_s(3));
        expect_holder(s, 0, 2);
        expect(s, stage_current(s) & 1, "who came back does not follow");
}

/* Tests K3. The fence arbiter does not store the replicated state, so a node that returns alone has only its
 * own outdated version. That version lists the node's data as up to date, although the peer has accepted
 * writes since. */
static void older_copy_comes_back_alone(struct stage *s)
{
        uint8_t first = s->seed % 2, last = !first; /* `first` fails first, and also returns first */

        world_power_off(s->w, first);
        stage_run(s, span_s(8));
        expect_holder(s, 0, last);
        expect_writes(s, span_ms(100));
        world_power_off(s->w, last);
        world_power_on(s->w, first);
        stage_run(s, span_s(1));
        world_order(s->w, first, (struct order){.kind = ORDER_CONFIRM_OFF, .id = 1, .node = last});
        stage_run(s, span_s(3));
        expect(s, world_leader(s->w) == first, "it does not lead");
        expect_holder(s, 0, NODE_NONE);
        world_power_on(s->w, last);
        stage_run(s, span_s(8));
        expect_current(s, 3);
        expect_writes(s, span_ms(100));
}

/* Tests K3. Node 1 leaves cleanly, so node 0 continues without an election and the term does not rise. Both
 * nodes then go down, and node 1 returns first. The terms do not show which node has the newer data, so an
 * operator must decide. */
static void older_copy_comes_back_after_a_leave(struct stage *s)
{
        char text[NOTE_TEXT];

        world_leave(s->w, 1);
        stage_run(s, span_s(3));
        expect_holder(s, 0, 0);
        expect_writes(s, span_ms(100));
        world_power_off(s->w, 1);
        world_power_off(s->w, 0);
        world_power_on(s->w, 1);
        stage_run(s, span_s(1));
        world_order(s->w, 1, (struct order){.kind = ORDER_CONFIRM_OFF, .id = 1, .node = 0});
        stage_run(s, span_s(3));
        world_power_on(s->w, 0);
        stage_run(s, span_s(3));
        expect_holder(s, 0, NODE_NONE);
        uint8_t leader = world_leader(s->w);
        expect(s, leader != NODE_NONE, "nobody leads");
        if (leader == NODE_NONE)
                return;
        cluster_group(world_brain(s->w, leader), 0, (instant){INT64_MAX / 2}, text, sizeof(text));
        expect(s,
               strstr(text, "an operator must choose") &&
                       strstr(text, "haven move group0 alpha --accept-loss"),
               "said: %s", text);
        stage_order(s, ORDER_ACCEPT, 0, 0, SPAN_ZERO); /* alpha has all writes, so none is lost */
        stage_run(s, span_s(8));
        expect_current(s, 3);
        expect_writes(s, span_ms(100));
}

/* Tests K3. Node 1 cannot write its state, and so fails to save its removal from the synchronous set. Its
 * next core finds only the outdated set on disk, and must not promote its replica. */
static void missed_while_it_could_not_write(struct stage *s)
{
        world_disk(s->w, 1, SPAN_ZERO, true);
        world_part_engines(s->w, 0, 1, true);
        stage_run(s, span_s(2));
        expect_current(s, 1);
        expect_writes(s, span_ms(100));
        stage_wait_some(s, span_ms(100));
        world_power_off(s->w, 0);
        world_disk(s->w, 1, SPAN_ZERO, false);
        world_kill_core(s->w, 1, span_ms(5));
        stage_run(s, span_s(10)); /* node 1 fences its peer */
        expect(s, world_leader(s->w) == 1, "it does not lead");
        expect_holder(s, 0, NODE_NONE);
}

/* Tests K3. A node that has continued alone has the newest writes, even after its core has restarted. */
static void core_dies_while_alone(struct stage *s)
{
        world_power_off(s->w, 1);
        stage_run(s, span_s(3));
        expect_holder(s, 0, 0);
        stage_wait_some(s, span_ms(500));
        world_kill_core(s->w, 0, span_ms(5));
        stage_run(s, span_s(5)); /* the peer is fenced again */
        expect_holder(s, 0, 0);
        expect_writes(s, span_ms(100));
}

/* Tests K2. The owner is cut off just as it asks to remove its replica from the synchronous set. The fence
 * arbiter may replace only the vote of a node that is off. The request must therefore not be committed, and
 * the primary must not acknowledge writes alone. */
static void cut_off_as_it_asks(struct stage *s)
{
        world_part_engines(s->w, 0, 1, true);
        stage_run(s, span_ms(420));
        stage_wait_some(s, span_ms(160));
        world_cut_pair(s->w, 0, 1, true);
        stage_run(s, span_ms(400));
        world_power_off(s->w, 0); /* before node 0 has fenced its peer */
        stage_run(s, span_s(8));
        world_cut_pair(s->w, 0, 1, false);
        world_part_engines(s->w, 0, 1, false);
        world_power_on(s->w, 0);
        world_power_on(s->w, 1);
        expect_settles(s, span_s(20));
        expect_writes(s, span_ms(1000));
}

/* Tests K3. `--accept-loss` has no effect while the group runs on up-to-date data. */
static void loss_is_not_accepted_without_need(struct stage *s)
{
        stage_order(s, ORDER_ACCEPT, 0, 2, SPAN_ZERO);
        stage_run(s, span_s(1));
        expect_holder(s, 0, 0);
        expect_current(s, 7);
}

/* Tests K4. The first writes after a failover are replicated too. */
static void successor_dies_at_once(struct stage *s)
{
        world_power_off(s->w, 0);
        for (int ms = 0; ms < 2000 && world_holder(s->w, 0) != 1; ms++)
                stage_run(s, span_ms(1));
        stage_wait_some(s, span_ms(100));
        world_power_off(s->w, 1);
        world_power_on(s->w, 0);
        stage_run(s, span_s(4));
        expect(s, world_holder(s->w, 0) != NODE_NONE, "nobody has it");
        expect_writes(s, span_ms(100));
}

/* Tests K5. A crash of the primary ends its epoch. A replica takes over, and no failure is recorded. */
static void engine_crashes(struct stage *s)
{
        struct epoch was = world_epoch(s->w, 0, 0);

        stage_wait_some(s, span_ms(200));
        world_break_engine(s->w, 0);
        expect(s, stalls(s, span_s(2)).us <= span_ms(150).us, "no write for long after a crash");
        expect_holder(s, 0, 1);
        expect(s, epoch_compare(world_epoch(s->w, 1, 0), was) > 0, "the epoch goes on");
        uint8_t leader = world_leader(s->w);
        expect(s,
               document_group_const(cluster_document(world_brain(s->w, leader)), world_group_id(0))->failed ==
                       0,
               "somebody is blamed");
        stage_run(s, span_s(40));
        expect_holder(s, 0, 0); /* failback */
        expect_current(s, 7);
}

/* Tests K5. If no other node is up to date, the primary restarts on the same node. After repeated crashes,
 * the leader waits longer before each restart. */
static void engine_crashes_alone(struct stage *s)
{
        for (uint8_t i = 1; i < 3; i++)
                world_part_engines(s->w, 0, i, true);
        stage_run(s, span_s(2));
        world_break_engine(s->w, 0);
        expect(s, stalls(s, span_s(2)).us <= span_ms(250).us, "no write for long after a crash");
        for (int i = 0; i < 8; i++) {
                world_break_engine(s->w, 0);
                stage_run(s, span_ms(400));
        }
        expect(s, world_epoch(s->w, 0, 0).n >> 6 < 40, "an epoch for each crash");
        stage_run(s, span_s(6));
        expect_holder(s, 0, 0);
        expect_writes(s, span_ms(100));
}

/* Tests K6. The owner's core is killed repeatedly while it requests changes of the synchronous set. Then the
 * owner fails. */
static void core_dies_while_it_asks(struct stage *s)
{
        for (int i = 0; i < 6; i++) {
                world_part_engines(s->w, 0, 2, i % 2 == 0);
                stage_run(s, span_ms(i % 2 ? 20 : 480));
                stage_wait_some(s, span_ms(80));
                world_kill_core(s->w, 0, span_ms(5));
                stage_run(s, span_ms(150));
        }
        world_power_off(s->w, 0);
        stage_run(s, span_s(2));
        expect_writes(s, span_ms(1500));
}

/* Tests K8. The primary keeps writing while it is cut off. These writes were never acknowledged, and are
 * discarded when it becomes a replica. */
static void takes_back_what_only_it_has(struct stage *s)
{
        world_isolate(s->w, 0, true);
        stage_wait_some(s, span_s(1));
        stage_run(s, span_s(1));
        world_isolate(s->w, 0, false);
        stage_run(s, span_s(8));
        expect_holder(s, 0, 0);
        expect_current(s, 7);
        expect_writes(s, span_ms(100));
}

/* Tests a replica that loses power before it has saved the failover, and so forgets its new primary. The
 * replica must not roll back writes that it has confirmed. */
static void follower_forgets_the_takeover(struct stage *s)
{
        world_disk(s->w, 2, span_ms(300), false);
        world_isolate(s->w, 0, true);
        stage_run(s, span_ms(600));
        stage_wait_some(s, span_ms(300));
        world_power_off(s->w, 2);
        world_isolate(s->w, 0, false);
        world_cut_pair(s->w, 0, 1, true);
        world_power_on(s->w, 2);
        stage_wait_some(s, span_ms(500));
        world_power_off(s->w, 1);
        world_disk(s->w, 2, SPAN_ZERO, false);
        stage_run(s, span_s(3));
        world_power_on(s->w, 1);
        world_isolate(s->w, 0, false);
        expect_settles(s, span_s(10));
        expect_writes(s, span_s(2));
}

/* Tests K8. A replica's state file is restored from a backup that still names the former owner, whose engine
 * keeps writing without a core. The replica must not switch back to that engine and roll back the writes that
 * it has confirmed to the new primary. */
static void restored_beside_a_former_owner(struct stage *s)
{
        world_keep_state(s->w, 2);
        world_kill_core(s->w, 0, span_s(15));
        stage_run(s, span_s(2));
        expect_holder(s, 0, 1);
        expect_writes(s, span_ms(100));
        stage_wait_some(s, span_ms(300));
        world_power_off(s->w, 2);
        expect(s, world_restore_state(s->w, 2), "no copy of its state");
        world_cut_pair(s->w, 1, 2, true);
        world_power_on(s->w, 2);
        stage_run(s, span_s(1));
        world_cut_pair(s->w, 1, 2, false);
        stage_run(s, span_s(30));
        expect_settles(s, span_s(5));
        expect_current(s, 7);
        expect_writes(s, span_ms(100));
}

static void expect_both_databases(struct stage *s, uint64_t current)
{
        for (uint8_t g = 0; g < 2; g++) {
                expect(s, world_holder(s->w, g) != NODE_NONE, "nobody has group%u", g);
                expect_current_of(s, g, current);
                expect_writes_of(s, g, span_ms(100));
        }
}

/* Tests two databases on two nodes, where each node has one primary and one replica. One node loses power and
 * returns, and then both do. */
static void roles_are_crossed(struct stage *s)
{
        uint8_t dies = s->seed % 2, lives = !dies;

        stage_wait_some(s, span_ms(300));
        world_power_off(s->w, dies);
        stage_run(s, span_s(2));
        for (uint8_t g = 0; g < 2; g++)
                expect_holder(s, g, lives);
        expect_both_databases(s, 1U << lives);
        world_power_on(s->w, dies);
        stage_run(s, span_s(20));
        expect_holder(s, 0, 0);                 /* failback */
        expect_holder(s, 1, dies == 1 ? 0 : 1); /* no failback */
        expect_both_databases(s, 3);
        world_power_off(s->w, 0);
        world_power_off(s->w, 1);
        stage_run(s, span_s(1));
        world_power_on(s->w, lives);
        stage_wait_some(s, span_s(3));
        world_power_on(s->w, dies);
        stage_run(s, span_s(20));
        expect_both_databases(s, 3);
}

static void moved_and_back(struct stage *s)
{
        stage_wait_some(s, span_ms(100));
        stage_move(s, 0, 1);
        stage_run(s, span_ms(20));
        span stall = stalls(s, span_s(2));
        expect(s, stall.us <= span_ms(150).us, "writes stalled for %.0f ms", (double)stall.us / 1000);
        stage_run(s, span_s(2));
        expect_holder(s, 0, 1);
        expect_current(s, 7);
        stage_move(s, 0, 0);
        stage_wait_some(s, span_ms(60));
        world_power_off(s->w, 0); /* the target dies in the middle of the move */
        stage_run(s, span_s(2));
        expect_writes(s, span_ms(200));
}

/* Tests rule 16. The target's replica does not catch up. The primary serves throughout, and no group moves
 * later. */
static void target_declines(struct stage *s)
{
        world_backlog(s->w, 1, 0, true);
        world_reset_figures(s->w);
        stage_move(s, 0, 1);
        stage_run(s, span_s(2));
        expect_holder(s, 1, 0);
        world_unable(s->w, 1, 0, true);
        stage_run(s, span_s(2));
        world_backlog(s->w, 1, 0, false);
        world_unable(s->w, 1, 0, false);
        stage_run(s, span_s(2));
        for (uint8_t g = 0; g < 2; g++) {
                expect_holder(s, g, 0);
                expect_unheld_at_most(s, g, SPAN_ZERO);
        }
        expect_writes(s, span_ms(100));
}

/* Checks that a former primary becomes a replica only after its node has released the group (K8). Until then
 * the node has the address, so clients would write to a replica. */
static void former_owner_lets_go_first(struct stage *s)
{
        const struct cluster *brain = world_brain(s->w, 0);

        stage_wait_some(s, span_ms(100));
        stage_move(s, 0, 1);
        for (int ms = 0; ms < 1000; ms++) {
                stage_run(s, span_ms(1));
                expect(s,
                       !cluster_holds(brain, world_group_id(0)) ||
                               cluster_copies(brain, 0).follow == NODE_NONE,
                       "it is to follow another while it holds the group");
        }
        expect_holder(s, 0, 1);
        expect(s, cluster_copies(brain, 0).follow == 1, "it does not follow the new owner");
}

/* Tests a node that returns with the first release, which does not support replicated data. The node reports
 * the problem, and the other nodes continue. */
static void earlier_release_comes_back(struct stage *s)
{
        world_power_off(s->w, 2);
        stage_run(s, span_s(1));
        world_older_release(s->w, 2);
        world_power_on(s->w, 2);
        stage_run(s, span_s(3));
        expect_holder(s, 0, 0);
        expect_told(s, world_story(s->w),
                    "the cluster uses feature level 2, but this node supports only level 1");
        expect_writes(s, span_ms(100));
        world_power_off(s->w, 0);
        stage_run(s, span_s(3));
        expect(s, world_holder(s->w, 0) != 2, "it took what it does not know");
}

/* Tests a rolling upgrade from the first release, where each upgraded node has a configuration with a
 * database. The database must not start before all nodes are upgraded, and the other group must keep
 * running. */
static void upgraded_node_by_node(struct stage *s)
{
        char text[NOTE_TEXT];
        uint8_t first = (uint8_t)(s->seed % 3);

        for (uint8_t i = 0; i < 3; i++) {
                expect_holder(s, 0, NODE_NONE);
                world_later_release(s->w, (uint8_t)((first + i) % 3));
                stage_run(s, span_s(i < 2 ? 3 : 8));
                if (i == 0) {
                        cluster_group(world_brain(s->w, first), 0, (instant){INT64_MAX / 2}, text,
                                      sizeof(text));
                        expect(s, strstr(text, "waiting until all nodes are upgraded"), "said: %s", text);
                }
        }
        expect_holder(s, 0, 0);
        expect_current(s, 7);
        expect_writes(s, span_ms(100));
        expect_unheld_at_most(s, 1, SPAN_ZERO);
}

const struct scenario scenarios_copies[] = {
        PLAY("copies-owner-dies", "another current copy takes over, and nothing acknowledged is lost",
             owner_dies),
        PLAY("copies-owner-dies-while-one-joins", "K1: a copy counts once it has all",
             owner_dies_while_one_joins),
        {"copies-one-joins-again-and-again",
         "K1: what counts was seen under the very order to wait",
         {.nodes = 2, .copies = 1, .arbiter = &arbiter_witness, .engines_slow = true},
         one_joins_again_and_again},
        PLAY("copies-one-falls-silent", "K2: writes go on without it, after `dead` and one commit",
             copy_falls_silent),
        PLAY("copies-owner-is-cut-off", "K2: it acknowledges nothing that its successor lacks",
             owner_is_cut_off),
        PLAY("copies-only-current-one-is-off", "K3: blocked, until it is back or a person accepts the loss",
             only_current_copy_is_off),
        {"copies-older-one-comes-back-alone", "K3: it does not know what the other wrote without it",
         PAIR_WITH_SWITCHES, older_copy_comes_back_alone},
        {"copies-cut-off-as-it-asks", "K2: a fence arbiter stands in for who is off, and for nobody else",
         PAIR_WITH_SWITCHES, cut_off_as_it_asks},
        {"copies-older-one-comes-back-after-a-leave", "K3: a person decides whose data counts",
         PAIR_WITH_SWITCHES, older_copy_comes_back_after_a_leave},
        {"copies-missed-while-it-could-not-write",
         "K3: its next core knows that it may have missed something", PAIR_WITH_SWITCHES,
         missed_while_it_could_not_write},
        {"copies-core-dies-while-alone", "K3: its copy stays current", PAIR_WITH_SWITCHES,
         core_dies_while_alone},
        PLAY("copies-no-loss-without-need", "K3: none is accepted while a current copy serves",
             loss_is_not_accepted_without_need),
        PLAY("copies-successor-dies-at-once", "K4: its first writes have copies", successor_dies_at_once),
        PLAY("copies-engine-crashes", "K5: another copy goes on in a new epoch", engine_crashes),
        PLAY("copies-engine-crashes-alone", "K5: it goes on in its place, after a pause",
             engine_crashes_alone),
        PLAY("copies-core-dies-while-it-asks", "K6: requests go on from the ledger", core_dies_while_it_asks),
        PLAY("copies-takes-back-what-only-it-has", "K8: a former owner follows again",
             takes_back_what_only_it_has),
        PLAY("copies-follower-forgets-the-takeover", "K8: what was confirmed is not taken back",
             follower_forgets_the_takeover),
        PLAY("copies-restored-beside-a-former-owner", "K8: what was confirmed is not taken back",
             restored_beside_a_former_owner),
        {"copies-roles-are-crossed",
         "two databases on a pair, each led by another node: one is switched off, then both",
         {.nodes = 2, .copies = 2, .arbiter = &arbiter_witness},
         roles_are_crossed},
        PLAY("copies-moved-and-back", "a move stalls writes for a moment, whoever dies meanwhile",
             moved_and_back),
        {"copies-target-declines",
         "a database and the group that runs with it stay where they are",
         {.nodes = 3, .copies = 1, .groups = 2, .words = WORDS_WITH, .arbiter = &arbiter_witness},
         target_declines},
        PLAY("copies-former-owner-lets-go-first", "a move: nobody writes to an engine that follows",
             former_owner_lets_go_first),
        {"copies-upgraded-node-by-node",
         "a database starts once every node knows of copies",
         {.nodes = 3, .copies = 1, .older = 7, .arbiter = &arbiter_witness},
         upgraded_node_by_node},
        PLAY("copies-earlier-release-comes-back", "it does not know of copies, and takes none",
             earlier_release_comes_back),
        {0}};
