/* Scenarios for cluster-wide locks (rule 36). A lock is a group that is in no configuration file, and is
 * assigned to a node that requests it. */
#include "scenarios/scenario.h"

static void expect_lock_holder(struct scenario_context *s, uint8_t node)
{
        uint8_t holder = world_group_holder(s->w, WORLD_LOCK_INDEX);

        scenario_expect(s, holder == node, "the lock is held by node %d, not by %d",
                        holder == NODE_NONE ? -1 : holder, node == NODE_NONE ? -1 : node);
}

/* Checks that the requesting nodes get the lock in turn, each time with a new epoch. */
static void test_lock_is_granted_round_robin(struct scenario_context *s)
{
        struct epoch last = {0};

        for (uint8_t i = 0; i < 3; i++)
                world_request_lock(s->w, i, true);
        scenario_run_for_fraction_of(s, span_ms(200));
        scenario_expect_settled_within(s, span_s(1));
        uint8_t first = world_group_holder(s->w, WORLD_LOCK_INDEX);
        for (uint8_t turn = 0; turn < 6; turn++) {
                uint8_t holder = (uint8_t)((first + turn) % 3);
                expect_lock_holder(s, holder);
                scenario_expect(s, epoch_compare(world_group_epoch(s->w, holder, WORLD_LOCK_INDEX), last) > 0,
                                "the lock was granted again without a higher epoch");
                last = world_group_epoch(s->w, holder, WORLD_LOCK_INDEX);
                world_release_lock(s->w, holder);
                scenario_run_for(s, span_ms(100));
        }
        for (uint8_t i = 0; i < 3; i++)
                world_request_lock(s->w, i, false);
        scenario_run_for(s, span_s(2));
        expect_lock_holder(s, NODE_NONE);
        const struct document *d = cluster_document(world_node_cluster(s->w, 0));
        scenario_expect(s, !document_find_group_const(d, world_lock_id()),
                        "the lock remains in the replicated state although no node requests it");
        world_request_lock(s->w, 1, true);
        scenario_run_for(s, span_ms(200));
        expect_lock_holder(s, 1);
        scenario_expect(s, epoch_compare(world_group_epoch(s->w, 1, WORLD_LOCK_INDEX), last) > 0,
                        "the lock was granted again without a higher epoch");
}

/* Checks that an isolated holder keeps the lock until its lease ends, and that no other node gets the lock
 * earlier. */
static void test_holder_is_isolated(struct scenario_context *s)
{
        world_request_lock(s->w, 1, true);
        scenario_run_for(s, span_ms(200));
        expect_lock_holder(s, 1);
        world_request_lock(s->w, 2, true);
        scenario_run_for_fraction_of(s, span_ms(200));
        world_isolate_node(s->w, 1, true);
        scenario_run_for(s, span_s(1));
        expect_lock_holder(s, 2);
        world_isolate_node(s->w, 1, false);
        scenario_run_for(s, span_s(1));
        expect_lock_holder(s, 2);
        world_request_lock(s->w, 2, false);
        scenario_run_for(s, span_ms(200));
        expect_lock_holder(s, 1);
}

/* Checks that a lock survives a restart of haven-core, but not a restart of havend. */
static void test_restarts_while_lock_is_held(struct scenario_context *s)
{
        world_request_lock(s->w, 1, true);
        scenario_run_for(s, span_ms(200));
        struct epoch before = world_group_epoch(s->w, 1, WORLD_LOCK_INDEX);
        scenario_run_for_fraction_of(s, span_ms(200));
        world_kill_core(s->w, 1, span_ms(20));
        scenario_run_for(s, span_ms(500));
        expect_lock_holder(s, 1);
        scenario_expect(s, epoch_equal(before, world_group_epoch(s->w, 1, WORLD_LOCK_INDEX)),
                        "the epoch of the lock changed when haven-core restarted");
        world_request_lock(s->w, 2, true);
        scenario_run_for(s, span_ms(100));
        world_restart_haven(s->w, 1, span_ms(20 + 10 * (int64_t)s->seed));
        scenario_run_for(s, span_s(2));
        scenario_expect(s, world_group_holder(s->w, WORLD_LOCK_INDEX) != NODE_NONE, "no node holds the lock");
        scenario_expect(s,
                        epoch_compare(world_group_epoch(s->w, world_group_holder(s->w, WORLD_LOCK_INDEX),
                                                        WORLD_LOCK_INDEX),
                                      before) > 0,
                        "the lock did not get a higher epoch after havend restarted");
}

/* Restarts havend and then haven-core. Throughout both restarts, a program still relies on the lock that it
 * got from the previous havend. */
static void test_havend_then_core_restart(struct scenario_context *s)
{
        world_request_lock(s->w, 1, true);
        scenario_run_for(s, span_ms(200));
        expect_lock_holder(s, 1);
        world_request_lock(s->w, 2, true);
        scenario_run_for_fraction_of(s, span_ms(200));
        world_restart_haven(s->w, 1, span_ms(5));
        scenario_run_for(s, span_ms(10));
        world_kill_core(s->w, 1, span_ms(5));
        scenario_run_for(s, span_s(2));
        scenario_expect(s, world_group_holder(s->w, WORLD_LOCK_INDEX) != NODE_NONE, "no node holds the lock");
}

/* Tests an operator's command that revokes the lock. The next requester gets the lock, and may be the same
 * node. */
static void test_lock_is_revoked(struct scenario_context *s)
{
        struct cluster_command order = {
                .type = COMMAND_CLEAR, .id = 1, .group = world_lock_id(), .node = NODE_NONE};

        world_request_lock(s->w, 1, true);
        scenario_run_for(s, span_ms(200));
        struct epoch before = world_group_epoch(s->w, 1, WORLD_LOCK_INDEX);
        scenario_run_for_fraction_of(s, span_ms(200));
        world_issue_command(s->w, 2, order);
        scenario_run_for(s, span_ms(300));
        expect_lock_holder(s, 1);
        scenario_expect(s, epoch_compare(world_group_epoch(s->w, 1, WORLD_LOCK_INDEX), before) > 0,
                        "the lock was not revoked: its epoch did not increase");
}

const struct scenario scenarios_locks[] = {
        {"lock-is-granted-in-turn",
         "the requesting nodes get a lock in turn, each time with a higher epoch",
         {.nodes = 3, .locks = true},
         test_lock_is_granted_round_robin},
        {"lock-holder-is-cut-off",
         "a lock passes to the next requester when the lease of its isolated holder expires",
         {.nodes = 3, .locks = true},
         test_holder_is_isolated},
        {"lock-outlives-the-core-not-havend",
         "a lock survives a restart of haven-core, but not a restart of havend",
         {.nodes = 3, .locks = true},
         test_restarts_while_lock_is_held},
        {"lock-of-a-former-havend-outlasts-a-core",
         "a lock is not granted again too early when havend and then haven-core restart",
         {.nodes = 3, .locks = true},
         test_havend_then_core_restart},
        {"revoked-lock-gets-new-epoch",
         "a lock that an operator revokes is granted again with a higher epoch",
         {.nodes = 3, .locks = true},
         test_lock_is_revoked},
        {0},
};
