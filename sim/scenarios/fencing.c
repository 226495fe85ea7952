/* Scenarios for groups with exclusive data. They test which proofs allow a failover after the owner has
 * stopped responding (docs/rules.md, rules 14 and 15). */
#include "scenarios/scenario.h"

#include "world/arbiter_model.h"

static const struct assignment *given(const struct stage *s, uint8_t by, uint8_t group)
{
        return document_group_const(cluster_document(world_brain(s->w, by)), world_group_id(group));
}

static void expect_blocked(struct stage *s, uint8_t by)
{
        const struct assignment *a = given(s, by, 0);

        expect_holder(s, 0, NODE_NONE);
        expect(s, a->debt_count == 1 && a->debt[0].node == 0, "node 0 owes nothing");
}

/* Checks that the group stays blocked, because the cluster cannot tell whether the owner has failed or
 * hangs. */
static void silent_death_blocks(struct stage *s)
{
        stage_wait_some(s, span_ms(200));
        world_power_off(s->w, 0);
        stage_run(s, span_s(30));
        expect_blocked(s, 1);
        expect_told(s, world_story(s->w), "haven confirm-off alpha");
        world_power_on(s->w, 0);
        expect_settles(s, span_s(5));
}

static void confirmed_by_hand(struct stage *s)
{
        world_pause_machine(s->w, 0, span_s(100));
        stage_run(s, span_s(10));
        expect(s, world_holder(s->w, 0) == 0, "a frozen machine let go");
        world_power_off(s->w, 0);
        stage_run(s, span_s(1));
        expect_blocked(s, 1);
        stage_order(s, ORDER_CONFIRM_OFF, 0, 0, SPAN_ZERO);
        expect_settles(s, span_s(2));
        expect(s, world_holder(s->w, 0) != 0, "a dead node holds it");
}

/* Checks that `haven confirm-off` has no effect on a node that still sends heartbeats. */
static void confirmed_but_alive(struct stage *s)
{
        stage_order(s, ORDER_CONFIRM_OFF, 0, 0, SPAN_ZERO);
        stage_run(s, span_s(2));
        expect_holder(s, 0, 0);
        expect(s, cluster_fence(world_brain(s->w, 1), 0) == FENCE_NONE, "it is taken for off");
}

static void fenced(struct stage *s)
{
        stage_wait_some(s, span_ms(200));
        world_pause_machine(s->w, 0, span_s(100));
        expect(s, world_holder(s->w, 0) == 0, "a frozen machine let go");
        stage_run(s, span_ms(2800));
        expect(s, world_holder(s->w, 0) != NODE_NONE && world_holder(s->w, 0) != 0,
               "not started elsewhere 2.8 s after the owner froze");
        expect(s, !world_up(s->w, 0), "the frozen owner is up");
        expect(s, cluster_fence(world_brain(s->w, 1), 0) == FENCE_OFF, "it is not on record as powered off");
        world_power_on(s->w, 0);
        stage_run(s, span_s(2));
        expect(s, cluster_fence(world_brain(s->w, 1), 0) == FENCE_NONE, "back, and still taken for off");
}

/* Checks that a node that fails repeatedly is not fenced indefinitely. */
static void fence_limit(struct stage *s)
{
        /* Either of the other two nodes may be the leader, and each counts its own fencing attempts. */
        for (int i = 0; i < 8 && !s->failure[0]; i++) {
                world_pause_machine(s->w, 0, span_s(100));
                stage_run(s, span_s(4));
                if (world_up(s->w, 0))
                        break;
                world_power_on(s->w, 0);
                stage_run(s, span_s(4));
        }
        expect(s, world_up(s->w, 0), "powered off every time");
        expect_told(s, world_story(s->w), "fencing was attempted 3 times");
        stage_order(s, ORDER_FENCE, 0, 0, SPAN_ZERO);
        stage_run(s, span_s(3));
        expect(s, !world_up(s->w, 0), "an operator's order is not obeyed");
}

/* Tests a command to fence the leader. The leader resigns, and its successor powers it off. */
static void leader_fenced_by_command(struct stage *s)
{
        uint8_t leader = world_leader(s->w), other = leader == 0 ? 1 : 0;

        expect(s, leader != NODE_NONE, "there is no leader");
        if (leader == NODE_NONE)
                return;
        stage_wait_some(s, span_ms(200));
        world_order(s->w, other, (struct order){.kind = ORDER_FENCE, .id = 1, .node = leader});
        stage_run(s, span_s(6));
        expect(s, !world_up(s->w, leader), "the former leader is still powered on");
        expect(s, world_up(s->w, other), "the node that sent the command was powered off");
        expect(s, cluster_fence(world_brain(s->w, other), leader) == FENCE_OFF,
               "the fencing is not recorded");
        expect_settles(s, span_s(5));
}

/* Checks that the group of a hung owner fails over only when the watchdog has certainly reset that owner. */
static void watchdog_resets(struct stage *s)
{
        stage_wait_some(s, span_ms(200));
        world_pause_machine(s->w, 0, span_s(100));
        stage_run(s, span_ms(1900));
        expect(s, world_holder(s->w, 0) == 0, "let go before its watchdog could");
        stage_run(s, span_ms(1300));
        expect(s, world_holder(s->w, 0) != NODE_NONE && world_holder(s->w, 0) != 0, "started nowhere else");
        expect_settles(s, span_s(10));
}

/* Tests rule 15 with a new havend whose configuration lacks group1. That havend holds nothing and sends
 * keepalives to the watchdog, but the data that the previous havend left is still in use. */
static void watchdog_of_a_havend_without_the_group(struct stage *s)
{
        stage_wait_some(s, span_ms(100));
        world_configure(s->w, 1, 4, false);
        world_restart_haven(s->w, 1, span_ms(20));
        stage_run(s, span_s(4));
        world_isolate(s->w, 1, true);
        stage_run(s, span_s(10));
        expect(s, !world_runs(s->w, 0, 1) && !world_runs(s->w, 2, 1), "group1 was started on a second node");
        world_isolate(s->w, 1, false);
        world_configure(s->w, 1, 0, true);
        expect_settles(s, span_s(10));
}

/* Tests a partition of two nodes with a weak arbiter. The node that holds the data must win the fence
 * race. */
static void split_pair_with_data(struct stage *s)
{
        stage_order(s, ORDER_MOVE, 1, 0, SPAN_ZERO); /* both groups run on node 0 */
        stage_run(s, span_s(2));
        world_cut_pair(s->w, 0, 1, true);
        stage_run(s, span_s(4));
        expect_holder(s, 0, 0);
        expect(s, world_up(s->w, 0) && !world_up(s->w, 1), "the holder did not win the race");
        world_cut_pair(s->w, 0, 1, false);
        world_power_on(s->w, 1);
        expect_settles(s, span_s(5));
}

/* Checks how long a node without data waits before it fences the hung node that has the data. The wait lets a
 * node with data win if both nodes try to fence each other, and must be no longer than that requires. */
static void pair_loses_the_holder(struct stage *s)
{
        uint8_t holder = s->seed % 2;

        for (uint8_t g = 0; g < 2; g++)
                stage_order(s, ORDER_MOVE, g, holder, SPAN_ZERO);
        stage_run(s, span_s(2));
        stage_wait_some(s, span_ms(100));
        world_pause_machine(s->w, holder, span_s(100));
        stage_run(s, holder == 0 ? span_ms(4200)
                                 : span_ms(6200)); /* one or two fence delays, plus the device's time */
        expect_holder(s, 0, !holder);
        expect_holder(s, 1, !holder);
}

/* Tests rule 23. A restarted core must not fence the healthy owner if its predecessor had not heard that
 * owner either. */
static void core_killed_before_it_heard(struct stage *s)
{
        world_isolate(s->w, 1, true);
        stage_run(s, span_s(5));
        expect(s, !world_up(s->w, 1), "the leader did not power the silent node off");
        world_power_on(s->w, 1);
        stage_run(s, span_s(1));
        stage_wait_some(s, span_ms(100));
        world_kill_core(s->w, 1, span_ms(20));
        stage_run(s, span_s(10));
        expect(s, world_up(s->w, 0),
               "the owner was powered off by one that had not heard it since it booted");
        expect_holder(s, 0, 0);
}

static void switchover_waits_for_unfencing(struct stage *s)
{
        world_storage(s->w, 1, false);
        stage_order(s, ORDER_MOVE, 0, 1, SPAN_ZERO);
        stage_run(s, span_s(5));
        expect_holder(s, 0, 0);
        world_storage(s->w, 1, true);
        stage_run(s, span_s(2));
        expect_holder(s, 0, 1);
}

/* Tests a node whose unfencing ends only after the cluster has reassigned the node's group to another
 * node. */
static void late_unfencing_starts_nothing(struct stage *s)
{
        stage_order(s, ORDER_STOP, 0, NODE_NONE, SPAN_ZERO);
        stage_run(s, span_s(2));
        world_storage(s->w, 0, false);
        stage_order(s, ORDER_START, 0, NODE_NONE, SPAN_ZERO);
        stage_run(s, span_s(2));
        expect(s, given(s, 1, 0)->owner == 0, "the group is not assigned to node 0");
        expect_holder(s, 0, NODE_NONE);
        world_isolate(s->w, 0, true);
        stage_run(s, span_s(3));
        stage_order(s, ORDER_CONFIRM_OFF, 0, 0, SPAN_ZERO);
        stage_run(s, span_s(3));
        uint8_t holder = world_holder(s->w, 0);
        expect(s, holder != 0, "the node that was not unfenced holds the group");
        world_storage(s->w, 0, true);
        stage_run(s, span_s(5));
        expect_holder(s, 0, holder);
}

static void switchover_to_a_node_without_storage(struct stage *s)
{
        world_storage(s->w, 1, false);
        stage_move(s, 0, 1);
        stage_run(s, span_s(1));
        world_unable(s->w, 1, 0, true);
        stage_run(s, span_s(2));
        expect_holder(s, 0, 0);
        expect(s, given(s, 0, 0)->owner == 0 && given(s, 0, 0)->from == NODE_NONE,
               "the switchover is pending");
}

/* Checks that a node starts no exclusive data while it is still recorded as fenced, even if it has regained
 * its storage. If the node failed afterwards, that record would wrongly count as proof that it has
 * stopped. */
static void unfenced_node_waits_for_the_end_of_its_record(struct stage *s)
{
        world_isolate(s->w, 0, true);
        stage_run(s, span_s(3));
        stage_order(s, ORDER_CONFIRM_OFF, 0, 0, SPAN_ZERO);
        stage_run(s, span_ms(20));
        world_isolate(s->w, 0, false);
        for (int i = 0; i < 150 && world_holder(s->w, 0) != 0; i++) {
                stage_move(s, 0, 0);
                stage_run(s, span_ms(20));
        }
        expect_holder(s, 0, 0);
        expect(s, cluster_fence(world_brain(s->w, 0), 0) == FENCE_NONE, "the owner is recorded as fenced");
}

/* Cuts off the leader before it has noticed that the fenced node is back. */
static void fenced_node_becomes_leader(struct stage *s)
{
        world_isolate(s->w, 0, true);
        stage_run(s, span_s(3));
        uint8_t leader = world_leader(s->w);
        stage_order(s, ORDER_CONFIRM_OFF, 0, 0, SPAN_ZERO);
        stage_run(s, span_ms(20));
        world_isolate(s->w, 0, false);
        stage_run(s, span_ms(300));
        world_isolate(s->w, leader, true);
        stage_run(s, span_s(5));
        expect(s, cluster_fence(world_brain(s->w, 0), 0) == FENCE_NONE,
               "the node is still recorded as fenced");
}

const struct scenario scenarios_fence[] = {
        {"data-of-a-silent-node-is-blocked",
         "and the command that frees it is named",
         {.nodes = 3, .data = true},
         silent_death_blocks},
        {"data-freed-by-confirming-by-hand",
         "a person says that the node is off",
         {.nodes = 3, .data = true},
         confirmed_by_hand},
        {"confirmed-off-but-heard",
         "who is heard is not off",
         {.nodes = 3, .data = true},
         confirmed_but_alive},
        {"data-freed-by-fencing",
         "the owner is powered off, then it starts elsewhere",
         {.nodes = 3, .data = true, .fence = true},
         fenced},
        {"fencing-has-a-limit",
         "a node that dies again and again is a person's matter",
         {.nodes = 3, .data = true, .fence = true},
         fence_limit},
        {"leader-fenced-by-command",
         "the leader resigns, and the next leader fences it",
         {.nodes = 3, .data = true, .fence = true},
         leader_fenced_by_command},
        {"leader-of-a-pair-fenced-by-command",
         "the same with a weak arbiter",
         {.nodes = 2, .data = true, .fence = true},
         leader_fenced_by_command},
        {"leader-fenced-by-command-with-arbiter-fence",
         "the same with fencing as the tiebreaker",
         {.nodes = 2, .arbiter = &arbiter_fence, .fence = true},
         leader_fenced_by_command},
        {"data-freed-by-the-watchdog",
         "started elsewhere when the reset is certain",
         {.nodes = 3, .data = true, .watchdog = {2000000}},
         watchdog_resets},
        {"watchdog-of-a-havend-without-the-group",
         "frees no data that an earlier havend has left running",
         {.nodes = 3, .data = true, .watchdog = {2000000}},
         watchdog_of_a_havend_without_the_group},
        {"split-pair-with-data-holder-shoots-first",
         "two leaders of a weak arbiter, one fence race",
         {.nodes = 2, .data = true, .fence = true},
         split_pair_with_data},
        {"pair-with-data-loses-the-holder",
         "the other powers it off after one delay, or two",
         {.nodes = 2, .data = true, .fence = true},
         pair_loses_the_holder},
        {"core-killed-before-it-heard-the-owner",
         "who was not heard since the boot is not powered off",
         {.nodes = 2, .arbiter = &arbiter_fence, .fence = true},
         core_killed_before_it_heard},
        {"switchover-waits-for-unfencing",
         "the owner keeps the group until the target has access to the storage",
         {.nodes = 3, .data = true, .unfence = true},
         switchover_waits_for_unfencing},
        {"late-unfencing-starts-nothing",
         "an assignment that was withdrawn during the unfencing is not carried out",
         {.nodes = 3, .data = true, .unfence = true},
         late_unfencing_starts_nothing},
        {"switchover-to-a-node-without-storage",
         "the switchover is canceled, and the owner keeps the group",
         {.nodes = 3, .data = true, .unfence = true},
         switchover_to_a_node_without_storage},
        {"unfenced-node-waits-for-its-record",
         "a node starts no group with data while it is recorded as fenced",
         {.nodes = 3, .data = true, .unfence = true},
         unfenced_node_waits_for_the_end_of_its_record},
        {"fenced-node-becomes-leader",
         "the leader removes the record of its own fencing",
         {.nodes = 3, .data = true, .unfence = true},
         fenced_node_becomes_leader},
        {0},
};
