/* Scenarios with a weak arbiter, mostly with two nodes. They test which guarantees still hold, and how the
 * cluster recovers from split brain. */
#include "scenarios/scenario.h"
#include "world/arbiter_model.h"

static void test_power_cut(struct scenario_context *s)
{
        uint8_t dead = (uint8_t)(s->seed % 2), other = !dead;

        scenario_run_for_fraction_of(s, span_ms(100));
        world_power_off(s->w, dead);
        scenario_run_for(s, span_s(2));
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect_holder(s, g, other);
        scenario_expect_max_outage(s, dead, span_ms(550));
        scenario_expect_max_outage(s, other, SPAN_ZERO);
        const char *description = world_drain_log(s->w);
        scenario_expect_logged(s, description,
                               dead ? "node-down beta: offline: no heartbeat on any link for"
                                    : "node-down alpha: offline: no heartbeat on any link");
        scenario_expect_logged(
                s, description,
                "is unreachable and its permission to run groups has expired; starting failover");
}

/* Cuts all heartbeat links, so that both nodes run both groups, as a weak arbiter permits. After the
 * partition, each node must keep its original group without interruption. */
static void test_split_brain_heals(struct scenario_context *s)
{
        struct epoch before[2] = {world_group_epoch(s->w, 0, 0), world_group_epoch(s->w, 1, 1)};

        scenario_run_for_fraction_of(s, span_ms(100));
        world_isolate_node(s->w, 0, true);
        scenario_run_for(s, span_s(3));
        scenario_expect(s, world_tolerated_split_count(s->w) > 0,
                        "the partition did not cause the expected split brain");
        world_isolate_node(s->w, 0, false);
        scenario_run_for(s, span_s(5));
        scenario_expect_settled_within(s, SPAN_ZERO);
        for (uint8_t g = 0; g < 2; g++) {
                scenario_expect_holder(s, g, g);
                scenario_expect_max_outage(s, g, SPAN_ZERO);
                scenario_expect(s, epoch_equal(world_group_epoch(s->w, g, g), before[g]),
                                "group%u was stopped on the node that owned it before the partition", g);
                /* The partition lasts 3 s. Split brain begins after 0.5 s, and takes a moment to resolve. */
                scenario_expect(s, world_split_brain_time(s->w, g).us < span_ms(2800).us,
                                "group%u still ran on two nodes after the partition ended", g);
        }
        const char *description = world_drain_log(s->w);
        scenario_expect_logged(s, description,
                               "a network partition has ended with the group running on two nodes; ");
        scenario_expect_logged(s, description, " started the group first and keeps running it, ");
}

static void test_split_brain_heals_repeatedly(struct scenario_context *s)
{
        for (int i = 0; i < 3; i++) {
                test_split_brain_heals(s);
                world_reset_stats(s->w);
        }
}

/* Restarts both cores as a partition ends, so that a new leader is elected afterwards. That leader must
 * resolve the split brain before its version of the replicated state is committed. */
static void test_partition_heals_with_new_leader(struct scenario_context *s)
{
        world_isolate_node(s->w, 0, true);
        scenario_run_for(s, span_s(3));
        for (uint8_t i = 0; i < 2; i++)
                world_kill_core(s->w, i, span_ms(20));
        world_isolate_node(s->w, 0, false);
        scenario_run_for_fraction_of(s, span_ms(100));
        world_kill_core(s->w, (uint8_t)(s->seed % 2), span_ms(20));
        scenario_run_for(s, span_s(5));
        scenario_expect_settled_within(s, SPAN_ZERO);
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect_max_outage(s, g, span_ms(500));
}

/* Ends a partition just as the node with the newer replicated state is elected again. Its version is not
 * committed, and would make the peer stop the group that the peer had before the partition. The leader must
 * therefore correct the version before sending it. */
static void test_partition_heals_as_core_starts(struct scenario_context *s)
{
        struct epoch before[2] = {world_group_epoch(s->w, 0, 0), world_group_epoch(s->w, 1, 1)};
        struct version newest[2];

        scenario_run_for_fraction_of(s, span_ms(100));
        world_isolate_node(s->w, 0, true);
        scenario_run_for(s, span_s(3));
        for (uint8_t i = 0; i < 2; i++)
                newest[i] = cluster_document(world_node_cluster(s->w, i))->version;
        world_kill_core(s->w, version_compare(newest[0], newest[1]) < 0, span_ms(30));
        scenario_run_for(s, span_ms(5));
        scenario_run_for_fraction_of(s, span_ms(20));
        world_isolate_node(s->w, 0, false);
        scenario_run_for(s, span_s(5));
        for (uint8_t g = 0; g < 2; g++) {
                scenario_expect_holder(s, g, g);
                scenario_expect(s, epoch_equal(world_group_epoch(s->w, g, g), before[g]),
                                "group%u was stopped on the node that owned it before the partition", g);
        }
}

/* Tests rule 7. The node with the newer replicated state cannot become the leader because it is shutting
 * down, so it must send that state to its peer. The random schedule with seed 35981 found this case. */
static void test_partition_heals_during_shutdown(struct scenario_context *s)
{
        world_isolate_node(s->w, 0, true);
        scenario_run_for(s, span_ms(50));
        world_kill_core(s->w, 0, span_ms(20)); /* node 0 is elected alone, so one term has two leaders */
        scenario_run_for(s, span_s(3));
        world_kill_core(s->w, 1, span_ms(200));
        scenario_run_for(s, span_ms(195));
        world_isolate_node(s->w, 0, false);
        scenario_run_for(s, span_ms(10));
        scenario_run_for_fraction_of(s, span_ms(300));
        world_shut_down_node(s->w, 1);
        scenario_run_for(s, span_s(5));
        scenario_expect_settled_within(s, SPAN_ZERO);
        scenario_expect_holder(s, 0, 0);
        scenario_expect_holder(s, 1, 0);
}

/* Splits four nodes into halves, so that both halves run group0. The node that took the group over fails just
 * as the partition ends. The original owner must keep the group, although the newer replicated state names
 * the failed node. */
static void test_halves_rejoin_without_new_owner(struct scenario_context *s)
{
        for (uint8_t a = 0; a < 4; a += 3)
                for (uint8_t b = 1; b < 3; b++)
                        world_cut_links_between(s->w, a, b, true);
        scenario_run_for(s, span_ms(300));
        scenario_run_for_fraction_of(s, span_s(1));
        world_fail_group(s->w, 1, 1);
        scenario_run_for(s, span_s(2));
        world_power_off(s->w, 1);
        for (uint8_t i = 0; i < 4; i++)
                world_isolate_node(s->w, i, false);
        scenario_expect_settled_within(s, span_s(5));
        scenario_run_for(s, span_s(5));
        scenario_expect_settled_within(s, SPAN_ZERO);
        scenario_expect_holder(s, 0, 0);
}

static void test_halves_stop_without_tiebreaker(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_s(1));
        for (uint8_t a = 0; a < 4; a += 3)
                for (uint8_t b = 1; b < 3; b++)
                        world_cut_links_between(s->w, a, b, true);
        scenario_run_for(s, span_s(5));
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect_holder(s, g, NODE_NONE);
        for (uint8_t i = 0; i < 4; i++)
                world_isolate_node(s->w, i, false);
        scenario_expect_settled_within(s, span_s(5));
        world_power_off(s->w, 0);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 0, 1);
}

/* Cuts the heartbeat links while the client network still works. Before a failover, each node probes the
 * virtual IP of its peer's group. The peer answers, so the node must not start that group. */
static void test_address_probe_blocks_failover(struct scenario_context *s)
{
        struct epoch before[2] = {world_group_epoch(s->w, 0, 0), world_group_epoch(s->w, 1, 1)};

        world_set_conflict_detection(s->w, true);
        scenario_run_for_fraction_of(s, span_ms(100));
        world_isolate_node(s->w, 0, true);
        scenario_run_for(s, span_s(5));
        world_isolate_node(s->w, 0, false);
        scenario_run_for(s, span_s(5));
        for (uint8_t g = 0; g < 2; g++) {
                scenario_expect_holder(s, g, g);
                scenario_expect_max_outage(s, g, SPAN_ZERO);
                scenario_expect(s, world_split_brain_time(s->w, g).us == 0,
                                "group%u ran on two nodes at once", g);
                scenario_expect(s, epoch_equal(world_group_epoch(s->w, g, g), before[g]),
                                "group%u was stopped", g);
        }
        scenario_expect_logged(s, world_drain_log(s->w), "another host uses the group's address");
}

/* Powers off the active node after an answer from its virtual IP has prevented a failover. The peer must
 * probe the address again, and must then take the group over. */
static void test_holder_fails_after_probe(struct scenario_context *s)
{
        world_set_conflict_detection(s->w, true);
        world_isolate_node(s->w, 0, true);
        scenario_run_for(s, span_s(2));
        world_power_off(s->w, 0);
        scenario_run_for(s, span_s(8));
        scenario_expect_holder(s, 0, 1);
        scenario_expect_holder(s, 1, 1);
}

/* Cuts the links in one direction. A node that still receives its peer's heartbeats knows that the peer is
 * running. It must not use the weak arbiter's vote to act without that peer. */
static void test_one_way_link(struct scenario_context *s)
{
        uint8_t deaf = (uint8_t)(s->seed % 2);

        scenario_run_for_fraction_of(s, span_ms(100));
        for (uint8_t l = 0; l < 2; l++)
                world_cut_link(s->w, !deaf, deaf, l, true);
        scenario_run_for(s, span_s(3));
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect(s, world_split_brain_time(s->w, g).us == 0,
                                "group%u ran on two nodes during the one-way link failure", g);
        scenario_expect_settled_within(s, SPAN_ZERO);
        world_isolate_node(s->w, 0, false);
        scenario_run_for(s, span_s(5));
        scenario_expect_settled_within(s, SPAN_ZERO);
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect(s, world_split_brain_time(s->w, g).us == 0,
                                "group%u ran on two nodes after the links were restored", g);
}

/* Pauses one node for longer than `dead`, and then the other for slightly less. The nodes do not hear each
 * other throughout, which has the effect of a partition without any network fault. The random schedule with
 * seed 31700 found this case. */
static void test_consecutive_pauses(struct scenario_context *s)
{
        world_pause_core(s->w, 0, span_ms(660));
        scenario_run_for(s, span_ms(665));
        scenario_run_for_fraction_of(s, span_ms(40));
        world_pause_core(s->w, 1, span_ms(470));
        scenario_run_for(s, span_s(5));
        scenario_expect_settled_within(s, span_s(5));
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect(s, world_split_brain_time(s->w, g).us < span_ms(300).us,
                                "group%u ran on two nodes for 300 ms or more", g);
}

static void test_one_of_two_links_fails(struct scenario_context *s)
{
        world_cut_link(s->w, 0, 1, 0, true);
        world_cut_link(s->w, 1, 0, 0, true);
        scenario_run_for(s, span_s(3));
        for (uint8_t g = 0; g < 2; g++) {
                scenario_expect_max_outage(s, g, SPAN_ZERO);
                scenario_expect(s, world_move_count(s->w, g) == 0,
                                "group%u moved although only one of two links failed", g);
        }
        scenario_expect_logged(s, world_drain_log(s->w),
                               "alpha link beta: heartbeat link 1 of 2 is late: no heartbeat for ");
}

static void test_core_killed(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(100));
        world_kill_core(s->w, 0, span_ms(20));
        scenario_run_for(s, span_ms(500));
        world_kill_core(s->w, 1, span_ms(20));
        scenario_run_for(s, span_s(2));
        for (uint8_t g = 0; g < 2; g++) {
                scenario_expect_max_outage(s, g, SPAN_ZERO);
                scenario_expect(s, world_time_without_lease(s->w, g).us == 0, "the lease for group%u expired",
                                g);
        }
}

static void test_both_nodes_reboot(struct scenario_context *s)
{
        world_power_off(s->w, 0);
        world_power_off(s->w, 1);
        scenario_run_for_fraction_of(s, span_s(1));
        world_power_on(s->w, (uint8_t)(s->seed % 2));
        scenario_run_for_fraction_of(s, span_ms(1500));
        world_power_on(s->w, !(s->seed % 2));
        scenario_expect_settled_within(s, span_s(3));
        scenario_run_for(s, span_s(6));
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect(s, world_split_brain_time(s->w, g).us == 0,
                                "group%u ran on two nodes at once", g);
        scenario_expect_holder(s, 0, 0);
        scenario_expect(s, world_tolerated_split_count(s->w) == 0,
                        "a group ran on two nodes at once after the reboot");
}

static void test_node_starts_alone(struct scenario_context *s)
{
        world_power_off(s->w, 0);
        world_power_off(s->w, 1);
        scenario_run_for(s, span_ms(500));
        world_power_on(s->w, 1);
        scenario_run_for(s, span_ms(1950));
        scenario_expect_holder(s, 0, NODE_NONE);
        scenario_expect_holder(s, 1, NODE_NONE);
        scenario_run_for(s, span_ms(1200));
        scenario_expect_holder(s, 0, 1);
        scenario_expect_holder(s, 1, 1);
}

static void test_node_loses_state(struct scenario_context *s)
{
        world_power_off(s->w, 1);
        scenario_run_for(s, span_s(2));
        world_delete_state_file(s->w, 1);
        world_power_on(s->w, 1);
        scenario_run_for(s, span_s(3));
        const char *description = world_drain_log(s->w);
        scenario_expect_logged(
                s, description,
                "beta member beta: this node's state file is missing or invalid, so the node cannot vote or run groups");
        scenario_expect_logged(s, description, "by the cluster leader alpha");
        scenario_expect_max_outage(s, 0, SPAN_ZERO);
        scenario_move_group(s, 1, 1);
        scenario_run_for(s, span_s(1));
        scenario_expect_holder(s, 1, 1);
        world_power_off(s->w, 0);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 0, 1);
}

const struct scenario scenarios_weak_arbiter[] = {
        {"weak-arbiter-fails-over-in-time",
         "with a weak arbiter, the group of a node that loses power fails over within 550 ms",
         {.nodes = 2},
         test_power_cut},
        {"split-brain-keeps-original-owner",
         "after split brain, each group stays on its original owner without interruption",
         {.nodes = 2},
         test_split_brain_heals},
        {"repeated-split-brain-keeps-original-owner",
         "each group stays on its original owner through three successive split brains",
         {.nodes = 2},
         test_split_brain_heals_repeatedly},
        {"split-heals-under-a-new-leader",
         "a leader that is elected after a partition has ended resolves the split brain",
         {.nodes = 2},
         test_partition_heals_with_new_leader},
        {"split-heals-as-a-core-starts",
         "groups stay on their original owners if a partition ends while haven-core restarts",
         {.nodes = 2},
         test_partition_heals_as_core_starts},
        {"split-heals-and-the-newer-leaves",
         "a node that shuts down after a partition passes its newer replicated state to its peer",
         {.nodes = 2},
         test_partition_heals_during_shutdown},
        {"halves-heal-without-the-newer-owner",
         "the original owner keeps a group if the second owner fails as the partition ends",
         {.nodes = 4},
         test_halves_rejoin_without_new_owner},
        {"halves-stop-with-arbiter-majority",
         "with the majority arbiter, two of four nodes cannot run groups, but three can",
         {.nodes = 4, .arbiter = &arbiter_majority},
         test_halves_stop_without_tiebreaker},
        {"probe-refused-in-a-split",
         "in a partition, a node does not take over a group whose virtual IP still responds",
         {.nodes = 2},
         test_address_probe_blocks_failover},
        {"failover-proceeds-when-address-is-free",
         "a failover blocked by a responding virtual IP proceeds when the address stops responding",
         {.nodes = 2},
         test_holder_fails_after_probe},
        {"one-way-link-of-a-pair-makes-no-two-owners",
         "a one-way link failure between two nodes causes no split brain",
         {.nodes = 2},
         test_one_way_link},
        {"consecutive-pauses-limit-split-brain",
         "consecutive pauses of both nodes cause less than 300 ms of split brain",
         {.nodes = 2},
         test_consecutive_pauses},
        {"one-link-of-two-lost-moves-nothing",
         "the loss of one of two heartbeat links is logged and causes no failover",
         {.nodes = 2},
         test_one_of_two_links_fails},
        {"core-restarts-keep-leases-pair",
         "killing haven-core on each of two nodes in turn causes no outage or lease expiry",
         {.nodes = 2},
         test_core_killed},
        {"both-nodes-restart",
         "two nodes that boot in either order after a power loss recover without split brain",
         {.nodes = 2},
         test_both_nodes_reboot},
        {"starting-alone-waits-start-wait",
         "a node that boots alone starts groups only after `start-wait` has elapsed",
         {.nodes = 2},
         test_node_starts_alone},
        {"node-without-state-is-readmitted",
         "the leader readmits a node that has lost its state file",
         {.nodes = 2},
         test_node_loses_state},
        {0},
};
