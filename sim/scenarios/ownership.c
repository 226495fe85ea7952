/* Scenarios about the ownership of groups. Each tests a safety rule that the random fault schedules do not
 * cover: they still pass if the rule's code is removed (tests/rules/README.md). Either the failure needs
 * several events in a particular order, or a random schedule would accept it as a split brain that a weak
 * arbiter cannot prevent. */
#include "scenarios/scenario.h"

#define LONG_HANG span_s(100)

static void expect_only_hung_node_holds(struct scenario_context *s, uint8_t group, uint8_t frozen)
{
        scenario_expect_holder(s, group, frozen);
        scenario_expect(s, world_split_brain_time(s->w, group).us == 0,
                        "the hung owner's group also ran on another node");
}

/* Tests rule 15. The fence device reports a failure, and may or may not have cut the power. The failover must
 * stay blocked, because the node might still be running the group. */
static void test_fencing_fails(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(200));
        world_pause_machine(s->w, 0, LONG_HANG);
        scenario_run_for(s, span_s(6));
        if (world_is_powered(s->w, 0))
                expect_only_hung_node_holds(s, 0, 0);
        else
                scenario_expect_holder(s, 0, NODE_NONE);
        scenario_expect_logged(s, world_drain_log(s->w), "fencing failed");
        world_power_off(s->w, 0);
        scenario_issue_command(s, COMMAND_CONFIRM_OFF, 0, 0, SPAN_ZERO);
        scenario_expect_settled_within(s, span_s(2));
}

/* Tests rule 15. The leader assigns itself a group that its peer failed to start, and the peer never learns
 * of this. In the partition, each node could be the owner, so neither may start the group. */
static void test_peer_misses_reassignment(struct scenario_context *s)
{
        scenario_issue_command(s, COMMAND_STOP, 1, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        scenario_expect_holder(s, 1, NODE_NONE);
        world_set_service_faults(s->w, 1,
                                 (struct service_faults){.start_fails = 1, .start_delay = span_ms(50)});
        scenario_issue_command(s, COMMAND_START, 1, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_ms(30));
        scenario_expect_holder(s, 1, 1); /* node 1 is trying to start the group */
        for (uint8_t l = 0; l < 2; l++)
                world_cut_link(s->w, 0, 1, l, true);
        scenario_run_for(s, span_ms(45 + (int64_t)s->seed));
        world_cut_links_between(s->w, 0, 1, true);
        world_set_service_faults(s->w, 1, (struct service_faults){0});
        scenario_run_for(s, span_s(12)); /* the records of the failed starts expire meanwhile */
        scenario_expect(s, world_split_brain_time(s->w, 1).us == 0, "group1 ran on both nodes at once");
        world_cut_links_between(s->w, 0, 1, false);
        scenario_expect_settled_within(s, span_s(15));
}

/* Tests rule 16. The owner hangs just as it should release the group, and the target then becomes ineligible
 * too. The target's release of a group that it never ran proves nothing about the hung owner. */
static void test_second_move_from_hung_owner(struct scenario_context *s)
{
        scenario_expect(s, world_leader(s->w) == 0, "node 0 is not the leader");
        world_set_degraded(s->w, 1, 1, true);
        scenario_run_for(s, span_ms(1));
        world_pause_machine(s->w, 1, LONG_HANG);
        scenario_run_for(s, span_ms(100));
        scenario_run_for_fraction_of(s, span_ms(200));
        /* forces the group away from the target */
        scenario_issue_command(s, COMMAND_STANDBY, 0, 2, span_s(60));
        scenario_run_for(s, span_s(5));
        expect_only_hung_node_holds(s, 1, 1);
        world_power_off(s->w, 1);
        scenario_issue_command(s, COMMAND_CONFIRM_OFF, 0, 1, SPAN_ZERO);
        scenario_expect_settled_within(s, span_s(2));
}

/* Tests rule 26. Two nodes are partitioned just as the leader adds a third voter, and the weak arbiter's vote
 * commits that change. Three voters use no arbiter, but the isolated node does not know of the third. It acts
 * as the leader of the old pair, with the weak arbiter's vote, and keeps feeding its watchdog. The other
 * nodes must therefore not take over its group, which has exclusive data. */
static void test_partition_while_adding_node(struct scenario_context *s)
{
        uint8_t leader = world_leader(s->w), other = !leader;
        const struct cluster *cluster;

        scenario_run_for_fraction_of(s, span_ms(100));
        world_set_link_delay(s->w, leader, other, span_ms(5));
        world_add_node(s->w, 2, 7);
        world_set_node_list(s->w, other, 7);
        scenario_run_for(s, span_ms(300));
        world_set_node_list(s->w, leader, 7);
        for (int ms = 0; ms < 1500; ms++) {
                cluster = world_node_cluster(s->w, leader);
                if (cluster && cluster_document(cluster)->old_voters)
                        break;
                scenario_run_for(s, span_ms(1));
        }
        scenario_expect(s, cluster && cluster_document(cluster)->old_voters,
                        "the leader did not begin to add the third voter");
        world_isolate_node(s->w, other, true);
        world_set_link_delay(s->w, leader, other, SPAN_ZERO);
        scenario_run_for(s, span_s(8));
        scenario_expect_holder(s, leader, leader);
        scenario_expect_holder(s, other, other);
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect(s, world_split_brain_time(s->w, g).us == 0,
                                "group%u ran on two nodes at once", g);
        world_isolate_node(s->w, other, false);
        scenario_expect_settled_within(s, span_s(10));
}

/* Tests rule 18. The core is killed while it releases a group, and the target of the switchover fails too.
 * The stop must complete, and the group must restart under a new epoch. */
static void test_core_killed_during_stop(struct scenario_context *s)
{
        struct epoch before = world_group_epoch(s->w, 1, 1);

        world_set_service_faults(s->w, 1, (struct service_faults){.stop_delay = span_ms(300)});
        scenario_move_group(s, 1, 2);
        scenario_run_for(s, span_ms(100));
        scenario_run_for_fraction_of(s, span_ms(150));
        world_power_off(s->w, 2);
        world_kill_core(s->w, 1, span_ms(5));
        scenario_run_for(s, span_s(3));
        uint8_t holder = world_group_holder(s->w, 1);
        scenario_expect(s,
                        holder != NODE_NONE && epoch_compare(world_group_epoch(s->w, holder, 1), before) > 0,
                        "group1 is not running under a new epoch after the interrupted stop");
}

/* Tests rule 23. A node must not count its own pause as missed heartbeats of its peer. The node runs no
 * group, so the supervisor does not kill the core, and the same core resumes. */
static void test_standby_node_hangs(struct scenario_context *s)
{
        scenario_move_group(s, 1, 0);
        scenario_run_for(s, span_s(1));
        scenario_expect_holder(s, 1, 0);
        scenario_run_for_fraction_of(s, span_ms(100));
        world_pause_core(s->w, 1, span_ms(520 + 40 * (int64_t)s->seed));
        scenario_run_for(s, span_s(3));
        for (uint8_t g = 0; g < 2; g++) {
                scenario_expect_holder(s, g, 0);
                scenario_expect(s, world_split_brain_time(s->w, g).us == 0,
                                "group%u ran on two nodes at once", g);
                scenario_expect(s, world_time_without_lease(s->w, g).us == 0,
                                "group%u lost its lease when the standby node was paused", g);
        }
}

/* Tests invariant I5, which limits how often a group moves. The preferred node fails repeatedly, and each
 * time stays online for longer than the initial failback delay. Each failure doubles the delay. */
static void test_failback_delay_doubles(struct scenario_context *s)
{
        const uint32_t times = 12;

        for (uint32_t i = 0; i < times; i++) {
                scenario_run_for_fraction_of(s, span_ms(100));
                world_isolate_node(s->w, 0, true);
                scenario_run_for(s, span_ms(800));
                world_isolate_node(s->w, 0, false);
                scenario_run_for(s, span_ms(1800));
        }
        scenario_expect(s, world_move_count(s->w, 0) <= 8, "group0 moved %u times in %u network outages",
                        world_move_count(s->w, 0), times);
        scenario_run_for(s, span_s(40));
        scenario_expect_holder(s, 0, 0);
}

const struct scenario scenarios_ownership[] = {
        {"failed-fencing-blocks-failover",
         "failed fencing blocks a failover until an operator confirms that the node is off",
         {.nodes = 3, .exclusive_data = true, .fence = true, .fence_fails = 1},
         test_fencing_fails},
        {"missed-reassignment-is-safe",
         "a reassignment that the peer misses in a partition does not cause split brain",
         {.nodes = 2, .exclusive_data = true},
         test_peer_misses_reassignment},
        {"second-move-waits-for-hung-owner",
         "a second move does not start a group with exclusive data while its old owner hangs",
         {.nodes = 3, .exclusive_data = true},
         test_second_move_from_hung_owner},
        {"third-node-added-as-a-pair-splits",
         "a node that is isolated while a third node joins keeps its group with exclusive data",
         {.nodes = 3, .founders = 3, .exclusive_data = true, .watchdog = {2000000}},
         test_partition_while_adding_node},
        {"core-killed-while-it-stops",
         "a group restarts under a new epoch if haven-core is killed while stopping it",
         {.nodes = 3},
         test_core_killed_during_stop},
        {"paused-standby-takes-nothing",
         "a standby node does not count its own pause as missed heartbeats of its peer",
         {.nodes = 2},
         test_standby_node_hangs},
        {"failback-delay-grows",
         "a growing failback delay limits the moves when the preferred node fails repeatedly",
         {.nodes = 3},
         test_failback_delay_doubles},
        {0},
};
