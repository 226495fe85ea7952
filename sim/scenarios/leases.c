/* Scenarios for acknowledgments, lease grants and restarts. Each tests a safety rule that the random fault
 * schedules do not cover: they still pass if the rule's code is removed (tests/rules/README.md). In all of
 * them, a misinterpreted message could extend a lease, or make a valid lease appear to have ended. */
#include "scenarios/scenario.h"

static uint32_t node_term(const struct scenario_context *s, uint8_t node)
{
        const struct cluster *cluster = world_node_cluster(s->w, node);

        return cluster ? cluster_get_shared_state(cluster)->term : 0;
}

static instant node_lease_end(const struct scenario_context *s, uint8_t node)
{
        const struct cluster *cluster = world_node_cluster(s->w, node);

        return cluster ? cluster_get_shared_state(cluster)->lease_end : INSTANT_LONG_AGO;
}

/* Tests rule 4: an ordinary heartbeat that echoes the leader's sequence number is not an acknowledgment. For
 * 600 ms, the leader receives nothing from node 1. After that, it receives only such echoes from node 1, and
 * nothing from node 2. */
static void test_echo_is_not_an_ack(struct scenario_context *s)
{
        scenario_expect(s, world_leader(s->w) == 0, "node 0 is not the leader");
        scenario_run_for_fraction_of(s, span_ms(100));
        scenario_cut_one_way(s, 1, 0, true);
        scenario_run_for(s, span_ms(600));
        world_isolate_node(s->w, 2, true);
        scenario_run_for(s, span_ms(240));
        scenario_cut_one_way(s, 0, 1, true);
        scenario_cut_one_way(s, 1, 0, false);
        scenario_run_for(s, span_ms(100));
        world_isolate_node(s->w, 0, true);
        world_cut_links_between(s->w, 1, 2, false);
        scenario_run_for(s, span_s(2));
        scenario_expect_other_holder(s, 0, 0);
        world_isolate_node(s->w, 0, false);
        scenario_expect_settled_within(s, span_s(5));
}

/* Tests rule 2. A leader that yields to a higher term must report in its vote that its leases may still be
 * valid. Nodes 1 and 4 support the lease of the leader, node 0. Nodes 2 and 3 know nothing of that lease, and
 * one of them is elected with node 0's vote. */
static void test_leader_yields_to_higher_term(struct scenario_context *s)
{
        uint8_t with[] = {0, 1}, without[] = {2, 3};

        scenario_expect(s, world_leader(s->w) == 0, "node 0 is not the leader");
        for (int i = 0; i < 4; i++)
                world_cut_links_between(s->w, with[i / 2], without[i % 2], true);
        scenario_run_for(s, span_ms(800)); /* node 4 still hears the leader, and refuses to vote */
        scenario_run_for_fraction_of(s, span_ms(100));
        uint32_t term = node_term(s, 0);
        world_cut_links_between(s->w, 0, 4, true);
        for (int i = 0; i < 600 && node_term(s, 2) == term && node_term(s, 3) == term; i++)
                scenario_run_for(s, span_ms(1));
        /* node 4 would vote for node 2 or 3, but its vote is lost */
        world_cut_links_between(s->w, 2, 4, true);
        world_cut_links_between(s->w, 3, 4, true);
        world_cut_links_between(s->w, 0, 2, false);
        world_cut_links_between(s->w, 0, 3, false);
        scenario_run_for(s, span_s(2));
        world_isolate_node(s->w, 4, false);
        world_isolate_node(s->w, 1, false);
        scenario_expect_settled_within(s, span_s(5));
}

/* Tests rule 3. A leader that reaches only one voter must step down, or it would keep that voter from
 * electing another leader with the remaining nodes. */
static void test_minority_leader_steps_down(struct scenario_context *s)
{
        scenario_expect(s, world_leader(s->w) == 0, "node 0 is not the leader");
        world_power_off(s->w, 4);
        scenario_run_for(s, span_s(2));
        scenario_run_for_fraction_of(s, span_ms(100));
        world_cut_links_between(s->w, 0, 2, true);
        world_cut_links_between(s->w, 0, 3, true);
        scenario_run_for(s, span_s(3));
        uint8_t leader = world_leader(s->w);
        scenario_expect(s, leader != NODE_NONE && leader != 0,
                        "the connected majority did not elect a new leader");
        scenario_expect_settled_within(s, span_s(1));
}

/* Tests rule 4. A lease grant cites the sequence number of one of the receiver's messages, and the lease
 * counts from when that message was sent. Here the grant is delayed until the receiver's haven-core has
 * restarted and has reused that number. The new process must reject the grant, because the lease would end
 * too late. */
static void test_stale_grant_after_core_restart(struct scenario_context *s)
{
        scenario_expect(s, world_leader(s->w) == 0, "node 0 is not the leader");
        scenario_run_for_fraction_of(s, span_ms(100));
        world_kill_core(s->w, 1, span_ms(5));
        scenario_run_for(s, span_ms(6));
        instant lease = node_lease_end(s, 1);
        for (int i = 0; i < 300 && node_lease_end(s, 1).us == lease.us; i++)
                /* wait for the first lease grant, while sequence numbers are low */
                scenario_run_for(s, span_ms(1));
        world_set_link_delay(s->w, 0, 1, span_ms(300));
        scenario_cut_one_way(s, 1, 0, true);
        world_cut_links_between(s->w, 1, 2, true);
        scenario_run_for(s, span_ms(100));
        world_kill_core(s->w, 1, span_ms(5));
        scenario_run_for(s, span_s(2));
        scenario_expect_other_holder(s, 1, 1);
        world_set_link_delay(s->w, 0, 1, SPAN_ZERO);
        world_isolate_node(s->w, 1, false);
        scenario_expect_settled_within(s, span_s(5));
}

/* Moves group1 to node 2, although the group prefers node 1. */
static void move_group1_to_node_2(struct scenario_context *s)
{
        scenario_expect(s, world_leader(s->w) == 0, "node 0 is not the leader");
        world_set_degraded(s->w, 1, 1, true);
        scenario_run_for(s, span_s(1));
        world_set_degraded(s->w, 1, 1, false);
        scenario_run_for(s, span_s(1));
        scenario_expect_holder(s, 1, 2);
        /* neither node can see whether the other holds the group */
        world_cut_links_between(s->w, 1, 2, true);
        scenario_run_for(s, span_s(1));
        scenario_expect_holder(s, 1, 2);
}

/* Tests rule 12. A node releases its group because its lease has expired. A lease that arrives afterwards
 * must not restart the group, even though the replicated state is unchanged. */
static void test_lease_arrives_after_release(struct scenario_context *s)
{
        move_group1_to_node_2(s);
        scenario_run_for_fraction_of(s, span_ms(100));
        scenario_cut_one_way(s, 0, 2, true);
        scenario_run_for(s, span_us(300000 + 6000 * (int64_t)(s->seed % 9)));
        world_set_link_delay(s->w, 0, 2, span_ms(90));
        scenario_cut_one_way(s, 0, 2, false);
        scenario_run_for(s, span_ms(800));
        world_set_link_delay(s->w, 0, 2, SPAN_ZERO);
        world_isolate_node(s->w, 2, false);
        scenario_expect_settled_within(s, span_s(5));
}

/* Tests rule 13: an assignment is valid for only one boot of the owner. After a reboot, the node gets a lease
 * while its replicated state still assigns the group to it. It must not start the group, because the leader
 * is about to assign the group to another node. */
static void test_assignment_to_previous_boot(struct scenario_context *s)
{
        move_group1_to_node_2(s);
        scenario_run_for_fraction_of(s, span_ms(100));
        world_set_link_delay(s->w, 0, 2, span_ms(60));
        world_set_service_faults(
                s->w, 2,
                (struct service_faults){.stop_delay = span_ms(64)}); /* slows the cleanup at startup */
        world_power_off(s->w, 2);
        scenario_run_for(s, span_ms(20));
        world_power_on(s->w, 2);
        scenario_run_for(s, span_ms(62));
        scenario_cut_one_way(s, 2, 0, true);
        world_set_degraded(s->w, 2, 1, true);
        scenario_run_for(s, span_ms(5));
        scenario_cut_one_way(s, 2, 0, false);
        world_set_degraded(s->w, 2, 0, true); /* triggers an immediate message with the whole status */
        scenario_run_for(s, span_ms(800));
        world_set_service_faults(s->w, 2, (struct service_faults){0});
        world_set_link_delay(s->w, 0, 2, SPAN_ZERO);
        world_isolate_node(s->w, 2, false);
        scenario_expect_settled_within(s, span_s(5));
}

/* Tests rule 13. The other nodes take a higher boot count as proof that the node has released its earlier
 * groups. A new havend must therefore first stop what its predecessor left running. */
static void test_havend_dies(struct scenario_context *s)
{
        move_group1_to_node_2(s);
        scenario_run_for_fraction_of(s, span_ms(100));
        world_restart_haven(s->w, 2, span_ms(10));
        scenario_run_for(s, span_us(10100));
        world_set_degraded(s->w, 2, 1, true); /* makes the group go to another node */
        scenario_run_for(s, span_ms(800));
        world_isolate_node(s->w, 2, false);
        scenario_expect_settled_within(s, span_s(5));
}

/* Tests rule 9 with a new havend that is slow to stop the leftover resources. havend announces its new boot
 * count only after that cleanup, so the group is not reassigned until the lease of the previous boot has
 * expired. */
static void test_havend_dies_with_slow_cleanup(struct scenario_context *s)
{
        world_set_service_faults(s->w, 2, (struct service_faults){.stop_delay = span_ms(300)});
        test_havend_dies(s);
}

/* Tests rule 13. Before node 1 is assigned group1, it sends a message that says that it holds no group. That
 * message is delayed until havend has restarted on node 1 and is stopping the group. The old message must not
 * count as proof that node 1 has released the group. */
static void test_message_from_previous_boot(struct scenario_context *s)
{
        world_set_degraded(s->w, 1, 1, true);
        scenario_issue_command(s, COMMAND_STOP, 1, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        scenario_expect_holder(s, 1, NODE_NONE);
        world_cut_links_between(s->w, 1, 2, true);
        scenario_run_for_fraction_of(s, span_ms(100));
        world_set_link_delay(s->w, 1, 0, span_ms(300));
        world_set_degraded(s->w, 1, 0, true); /* triggers a message that reports no held groups */
        world_set_link_delay(s->w, 1, 0, SPAN_ZERO);
        world_set_degraded(s->w, 1, 1, false);
        scenario_run_for(s, span_ms(2));
        scenario_issue_command(s, COMMAND_START, 1, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_ms(60));
        world_set_service_faults(s->w, 1, (struct service_faults){.stop_delay = span_ms(600)});
        world_restart_haven(s->w, 1, span_ms(10));
        scenario_run_for(s, span_s(1));
        world_set_service_faults(s->w, 1, (struct service_faults){0});
        world_isolate_node(s->w, 1, false);
        scenario_run_for(s, span_s(1));
        scenario_expect_settled_within(s, span_s(5));
}

/* Tests rule 2. Node 2 briefly stops receiving from the leader, and requests votes. The leader must stay in
 * office. */
static void test_leader_briefly_unreachable(struct scenario_context *s)
{
        scenario_expect(s, world_leader(s->w) == 0, "node 0 is not the leader");
        uint32_t term = node_term(s, 0);
        for (int i = 0; i < 4; i++) {
                scenario_run_for_fraction_of(s, span_ms(100));
                scenario_cut_one_way(s, 0, 2, true);
                scenario_run_for(s, span_ms(330 + 35 * i));
                scenario_cut_one_way(s, 0, 2, false);
                scenario_run_for(s, span_s(1));
        }
        scenario_expect(s, world_leader(s->w) == 0 && node_term(s, 0) == term,
                        "the leader or its term changed after a brief link failure");
}

/* Tests rule 4. An acknowledgment from node 1 is delayed until the leader's haven-core has restarted and has
 * reached the same sequence number again. No node acknowledges the new process, and the old acknowledgment
 * must not renew its lease. */
static void test_stale_ack_after_core_restart(struct scenario_context *s)
{
        scenario_expect(s, world_leader(s->w) == 0, "node 0 is not the leader");
        scenario_run_for_fraction_of(s, span_ms(100));
        world_kill_core(s->w, 0, span_ms(5));
        scenario_run_for(s, span_ms(50 + 2 * (int64_t)s->seed));
        world_set_link_delay(s->w, 1, 0, span_ms(300));
        world_cut_links_between(s->w, 1, 2, true);
        scenario_run_for(s, span_ms(60));
        scenario_cut_one_way(s, 0, 1, true);
        world_kill_core(s->w, 0, span_ms(5));
        uint32_t term = node_term(s, 2);
        for (int i = 0; i < 100 && (node_term(s, 0) <= term || world_leader(s->w) != 0); i++)
                scenario_run_for(s, span_ms(1));
        world_cut_links_between(s->w, 0, 2, true);
        scenario_run_for(s, span_ms(150));
        for (int i = 0; i < 14; i++) { /* triggers messages, to advance the sequence number */
                world_set_degraded(s->w, 0, 1, i % 2 == 0);
                scenario_run_for(s, span_ms(10));
        }
        scenario_cut_one_way(s, 1, 0, true);
        world_cut_links_between(s->w, 1, 2, false);
        scenario_run_for(s, span_s(2));
        scenario_expect_other_holder(s, 0, 0);
        world_set_link_delay(s->w, 1, 0, SPAN_ZERO);
        world_isolate_node(s->w, 0, false);
        scenario_expect_settled_within(s, span_s(5));
}

static void cut_network_of(struct scenario_context *s, uint8_t node)
{
        for (uint8_t i = 0; i < 3; i++) {
                world_cut_link(s->w, node, i, 0, i != node);
                world_cut_link(s->w, i, node, 0, i != node);
        }
}

static void test_leader_behind_slow_link_is_replaced(struct scenario_context *s)
{
        uint8_t first = world_leader(s->w);

        cut_network_of(s, first);
        scenario_run_for(s, span_s(6));
        uint8_t second = world_leader(s->w);
        scenario_expect(s, second != first && second != NODE_NONE, "the leader is node %d", second);
        cut_network_of(s, second);
        for (int i = 0; i < 20; i++) {
                scenario_run_for(s, span_ms(500));
                scenario_expect(s, world_leader(s->w) == second,
                                "the leader has changed, although no node has a network");
        }
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect_max_outage(s, g, SPAN_ZERO);
}

const struct scenario scenarios_leases[] = {
        {"echo-is-no-acknowledgment",
         "rule 4: a heartbeat that echoes the leader's sequence number is not an acknowledgment",
         {.nodes = 3},
         test_echo_is_not_an_ack},
        {"leader-gives-way-to-a-higher-term",
         "rule 2: a leader that yields to a higher term reports its unexpired leases in its vote",
         {.nodes = 5},
         test_leader_yields_to_higher_term},
        {"leader-of-a-minority-gives-way",
         "rule 3: a leader without a quorum steps down, so that the majority can elect another",
         {.nodes = 5},
         test_minority_leader_steps_down},
        {"grant-to-former-core-is-rejected",
         "rule 4: a restarted haven-core rejects a lease granted to the previous process",
         {.nodes = 3},
         test_stale_grant_after_core_restart},
        {"late-lease-restarts-nothing",
         "rule 12: a delayed lease does not restart a group that the node has released",
         {.nodes = 3},
         test_lease_arrives_after_release},
        {"assignment-before-reboot-is-ignored",
         "rule 13: a node does not start a group that was assigned to it before a reboot",
         {.nodes = 3},
         test_assignment_to_previous_boot},
        {"havend-restart-stops-leftovers",
         "rule 13: havend stops leftover resources before it announces its restart",
         {.nodes = 3},
         test_havend_dies},
        {"havend-dies-and-stops-slowly",
         "rule 9: failover waits for the old lease while a restarted havend is still cleaning up",
         {.nodes = 3},
         test_havend_dies_with_slow_cleanup},
        {"message-before-restart-proves-nothing",
         "rule 13: a message sent before havend restarted does not prove that a group is stopped",
         {.nodes = 3},
         test_message_from_previous_boot},
        {"brief-loss-keeps-leader",
         "rule 2: the leader does not change when one node briefly misses its heartbeats",
         {.nodes = 3},
         test_leader_briefly_unreachable},
        {"acknowledgment-to-former-core-is-ignored",
         "rule 4: an acknowledgment sent to a previous haven-core does not renew the leader's lease",
         {.nodes = 3},
         test_stale_ack_after_core_restart},
        {"leader-behind-slow-link-is-replaced",
         "a leader that only a slow link reaches is replaced, if the network connects the other nodes",
         {.nodes = 3, .links = 2, .slow_links = 2},
         test_leader_behind_slow_link_is_replaced},
        {0},
};
