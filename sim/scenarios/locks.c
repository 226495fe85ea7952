/* Scenarios for cluster-wide locks (rule 36). A lock is a group that is in no configuration file, and is
 * assigned to a node that requests it. */
#include "scenarios/scenario.h"

static void expect_lock(struct stage *s, uint8_t node)
{
        uint8_t holder = world_holder(s->w, WORLD_LOCK);

        expect(s, holder == node, "the lock is held by node %d, not by %d", holder == NODE_NONE ? -1 : holder,
               node == NODE_NONE ? -1 : node);
}

/* Checks that the requesting nodes get the lock in turn, each time with a new epoch. */
static void each_in_its_turn(struct stage *s)
{
        struct epoch last = {0};

        for (uint8_t i = 0; i < 3; i++)
                world_ask(s->w, i, true);
        stage_wait_some(s, span_ms(200));
        expect_settles(s, span_s(1));
        uint8_t first = world_holder(s->w, WORLD_LOCK);
        for (uint8_t turn = 0; turn < 6; turn++) {
                uint8_t holder = (uint8_t)((first + turn) % 3);
                expect_lock(s, holder);
                expect(s, epoch_compare(world_epoch(s->w, holder, WORLD_LOCK), last) > 0,
                       "an epoch came again");
                last = world_epoch(s->w, holder, WORLD_LOCK);
                world_give_back(s->w, holder);
                stage_run(s, span_ms(100));
        }
        for (uint8_t i = 0; i < 3; i++)
                world_ask(s->w, i, false);
        stage_run(s, span_s(2));
        expect_lock(s, NODE_NONE);
        const struct document *d = cluster_document(world_brain(s->w, 0));
        expect(s, !document_group_const(d, world_lock_id()), "a lock that nobody wants is in the document");
        world_ask(s->w, 1, true);
        stage_run(s, span_ms(200));
        expect_lock(s, 1);
        expect(s, epoch_compare(world_epoch(s->w, 1, WORLD_LOCK), last) > 0, "an epoch came again");
}

/* Checks that an isolated holder keeps the lock until its lease ends, and that no other node gets the lock
 * earlier. */
static void holder_is_cut_off(struct stage *s)
{
        world_ask(s->w, 1, true);
        stage_run(s, span_ms(200));
        expect_lock(s, 1);
        world_ask(s->w, 2, true);
        stage_wait_some(s, span_ms(200));
        world_isolate(s->w, 1, true);
        stage_run(s, span_s(1));
        expect_lock(s, 2);
        world_isolate(s->w, 1, false);
        stage_run(s, span_s(1));
        expect_lock(s, 2);
        world_ask(s->w, 2, false);
        stage_run(s, span_ms(200));
        expect_lock(s, 1);
}

/* Checks that a lock survives a restart of the core, but not a restart of havend. */
static void haven_ends_under_it(struct stage *s)
{
        world_ask(s->w, 1, true);
        stage_run(s, span_ms(200));
        struct epoch before = world_epoch(s->w, 1, WORLD_LOCK);
        stage_wait_some(s, span_ms(200));
        world_kill_core(s->w, 1, span_ms(20));
        stage_run(s, span_ms(500));
        expect_lock(s, 1);
        expect(s, epoch_equal(before, world_epoch(s->w, 1, WORLD_LOCK)), "the lock was taken anew");
        world_ask(s->w, 2, true);
        stage_run(s, span_ms(100));
        world_restart_haven(s->w, 1, span_ms(20 + 10 * (int64_t)s->seed));
        stage_run(s, span_s(2));
        expect(s, world_holder(s->w, WORLD_LOCK) != NODE_NONE, "nobody has it");
        expect(s, epoch_compare(world_epoch(s->w, world_holder(s->w, WORLD_LOCK), WORLD_LOCK), before) > 0,
               "an epoch of the havend before lives on");
}

/* Restarts havend and then its new core. Throughout both restarts, a program still relies on the lock that it
 * got from the previous havend. */
static void haven_and_its_next_core_end(struct stage *s)
{
        world_ask(s->w, 1, true);
        stage_run(s, span_ms(200));
        expect_lock(s, 1);
        world_ask(s->w, 2, true);
        stage_wait_some(s, span_ms(200));
        world_restart_haven(s->w, 1, span_ms(5));
        stage_run(s, span_ms(10));
        world_kill_core(s->w, 1, span_ms(5));
        stage_run(s, span_s(2));
        expect(s, world_holder(s->w, WORLD_LOCK) != NODE_NONE, "nobody has it");
}

/* Tests rule 27. No lock is granted while a node runs an older release that does not support locks. */
static void one_does_not_know_locks(struct stage *s)
{
        char text[NOTE_TEXT] = "";

        world_ask(s->w, 1, true);
        stage_run(s, span_s(1));
        expect_lock(s, NODE_NONE);
        expect(s, cluster_lock_refused(world_brain(s->w, 1), "@lock", text, sizeof(text)),
               "nobody refuses it");
        expect(s, world_feature_level(s->w) < FEATURE_LOCKS, "raised before all understand it");
        world_later_release(s->w, 2);
        stage_run(s, span_s(2));
        expect_lock(s, 1);
}

/* Tests an operator's command that revokes the lock. The next requester gets the lock, and may be the same
 * node. */
static void taken_away(struct stage *s)
{
        struct order order = {.kind = ORDER_CLEAR, .id = 1, .group = world_lock_id(), .node = NODE_NONE};

        world_ask(s->w, 1, true);
        stage_run(s, span_ms(200));
        struct epoch before = world_epoch(s->w, 1, WORLD_LOCK);
        stage_wait_some(s, span_ms(200));
        world_order(s->w, 2, order);
        stage_run(s, span_ms(300));
        expect_lock(s, 1);
        expect(s, epoch_compare(world_epoch(s->w, 1, WORLD_LOCK), before) > 0, "it was not taken away");
}

const struct scenario scenarios_locks[] = {
        {"lock-goes-to-each-in-its-turn",
         "and an epoch never comes again",
         {.nodes = 3, .locks = true},
         each_in_its_turn},
        {"lock-holder-is-cut-off",
         "the next has it once its lease is over",
         {.nodes = 3, .locks = true},
         holder_is_cut_off},
        {"lock-outlives-the-core-not-havend",
         "it is in the ledger",
         {.nodes = 3, .locks = true},
         haven_ends_under_it},
        {"lock-of-a-former-havend-outlasts-a-core",
         "it is free once its time is over",
         {.nodes = 3, .locks = true},
         haven_and_its_next_core_end},
        {"lock-waits-for-the-last-to-know-it",
         "an earlier release could give it to two",
         {.nodes = 3, .locks = true, .older = 4},
         one_does_not_know_locks},
        {"lock-is-taken-away", "by an operator", {.nodes = 3, .locks = true}, taken_away},
        {0},
};
