/* Scenarios for acknowledgments, lease grants and restarts. Each tests a rule whose removal no random
 * schedule has detected (tests/rules/README.md). In all of them, a misinterpreted message could extend a
 * lease, or make a valid lease appear to have ended. */
#include "scenarios/scenario.h"

static uint32_t term_of(const struct stage *s, uint8_t node)
{
        const struct cluster *brain = world_brain(s->w, node);

        return brain ? cluster_promise(brain)->term : 0;
}

static instant lease_of(const struct stage *s, uint8_t node)
{
        const struct cluster *brain = world_brain(s->w, node);

        return brain ? cluster_promise(brain)->lease_end : INSTANT_LONG_AGO;
}

/* Tests rule 4: an ordinary heartbeat that echoes the leader's sequence number is not an acknowledgment. For
 * 600 ms, the leader receives nothing from node 1. After that, it receives only such echoes from node 1, and
 * nothing from node 2. */
static void echo_is_no_answer(struct stage *s)
{
        expect(s, world_leader(s->w) == 0, "node 0 does not lead");
        stage_wait_some(s, span_ms(100));
        stage_cut_way(s, 1, 0, true);
        stage_run(s, span_ms(600));
        world_isolate(s->w, 2, true);
        stage_run(s, span_ms(240));
        stage_cut_way(s, 0, 1, true);
        stage_cut_way(s, 1, 0, false);
        stage_run(s, span_ms(100));
        world_isolate(s->w, 0, true);
        world_cut_pair(s->w, 1, 2, false);
        stage_run(s, span_s(2));
        expect(s, world_holder(s->w, 0) != 0, "cut off, it still holds group0");
        world_isolate(s->w, 0, false);
        expect_settles(s, span_s(5));
}

/* Tests rule 2. A leader that yields to a higher term must report in its vote that its leases may still be
 * valid. Nodes 1 and 4 support the lease of the leader, node 0. Nodes 2 and 3 know nothing of that lease, and
 * one of them is elected with node 0's vote. */
static void leader_gives_way_to_a_higher_term(struct stage *s)
{
        uint8_t with[] = {0, 1}, without[] = {2, 3};

        expect(s, world_leader(s->w) == 0, "node 0 does not lead");
        for (int i = 0; i < 4; i++)
                world_cut_pair(s->w, with[i / 2], without[i % 2], true);
        stage_run(s, span_ms(800)); /* node 4 still hears the leader, and refuses to vote */
        stage_wait_some(s, span_ms(100));
        uint32_t term = term_of(s, 0);
        world_cut_pair(s->w, 0, 4, true);
        for (int i = 0; i < 600 && term_of(s, 2) == term && term_of(s, 3) == term; i++)
                stage_run(s, span_ms(1));
        world_cut_pair(s->w, 2, 4, true); /* node 4 would vote for node 2 or 3, but its vote is lost */
        world_cut_pair(s->w, 3, 4, true);
        world_cut_pair(s->w, 0, 2, false);
        world_cut_pair(s->w, 0, 3, false);
        stage_run(s, span_s(2));
        world_isolate(s->w, 4, false);
        world_isolate(s->w, 1, false);
        expect_settles(s, span_s(5));
}

/* Tests rule 3. A leader that reaches only one voter must step down, or it would keep that voter from
 * electing another leader with the remaining nodes. */
static void leader_of_a_minority(struct stage *s)
{
        expect(s, world_leader(s->w) == 0, "node 0 does not lead");
        world_power_off(s->w, 4);
        stage_run(s, span_s(2));
        stage_wait_some(s, span_ms(100));
        world_cut_pair(s->w, 0, 2, true);
        world_cut_pair(s->w, 0, 3, true);
        stage_run(s, span_s(3));
        uint8_t leader = world_leader(s->w);
        expect(s, leader != NODE_NONE && leader != 0, "three of five that hear each other have no leader");
        expect_settles(s, span_s(1));
}

/* Tests rule 4. A lease starts when the message that the grant names was sent. Here the grant is delayed
 * until the receiver's core has restarted and has sent a message with the same sequence number. The new core
 * must not accept the grant, because the lease would start too late. */
static void grant_to_a_former_core(struct stage *s)
{
        expect(s, world_leader(s->w) == 0, "node 0 does not lead");
        stage_wait_some(s, span_ms(100));
        world_kill_core(s->w, 1, span_ms(5));
        stage_run(s, span_ms(6));
        instant lease = lease_of(s, 1);
        for (int i = 0; i < 300 && lease_of(s, 1).us == lease.us; i++)
                stage_run(s, span_ms(1)); /* wait for the first grant, while sequence numbers are low */
        world_delay(s->w, 0, 1, span_ms(300));
        stage_cut_way(s, 1, 0, true);
        world_cut_pair(s->w, 1, 2, true);
        stage_run(s, span_ms(100));
        world_kill_core(s->w, 1, span_ms(5));
        stage_run(s, span_s(2));
        expect(s, world_holder(s->w, 1) != 1, "cut off, it still holds group1");
        world_delay(s->w, 0, 1, SPAN_ZERO);
        world_isolate(s->w, 1, false);
        expect_settles(s, span_s(5));
}

/* Moves group1 to node 2, although the group prefers node 1. */
static void group1_on_node_2(struct stage *s)
{
        expect(s, world_leader(s->w) == 0, "node 0 does not lead");
        world_unfit(s->w, 1, 1, true);
        stage_run(s, span_s(1));
        world_unfit(s->w, 1, 1, false);
        stage_run(s, span_s(1));
        expect_holder(s, 1, 2);
        world_cut_pair(s->w, 1, 2, true); /* neither node can see whether the other holds the group */
        stage_run(s, span_s(1));
        expect_holder(s, 1, 2);
}

/* Tests rule 12. A node releases its group because its lease has expired. A lease that arrives afterwards
 * must not restart the group, even though the replicated state is unchanged. */
static void lease_comes_after_the_release(struct stage *s)
{
        group1_on_node_2(s);
        stage_wait_some(s, span_ms(100));
        stage_cut_way(s, 0, 2, true);
        stage_run(s, span_us(300000 + 6000 * (int64_t)(s->seed % 9)));
        world_delay(s->w, 0, 2, span_ms(90));
        stage_cut_way(s, 0, 2, false);
        stage_run(s, span_ms(800));
        world_delay(s->w, 0, 2, SPAN_ZERO);
        world_isolate(s->w, 2, false);
        expect_settles(s, span_s(5));
}

/* Tests rule 13: an assignment is valid for only one boot of the owner. After a reboot, the node gets a lease
 * while its replicated state still assigns the group to it. It must not start the group, because the leader
 * is about to assign the group to another node. */
static void document_of_a_former_boot(struct stage *s)
{
        group1_on_node_2(s);
        stage_wait_some(s, span_ms(100));
        world_delay(s->w, 0, 2, span_ms(60));
        world_trouble(s->w, 2, (struct trouble){.stop_more = span_ms(64)}); /* slows the cleanup at startup */
        world_power_off(s->w, 2);
        stage_run(s, span_ms(20));
        world_power_on(s->w, 2);
        stage_run(s, span_ms(62));
        stage_cut_way(s, 2, 0, true);
        world_unfit(s->w, 2, 1, true);
        stage_run(s, span_ms(5));
        stage_cut_way(s, 2, 0, false);
        world_unfit(s->w, 2, 0, true); /* triggers an immediate message with the whole status */
        stage_run(s, span_ms(800));
        world_trouble(s->w, 2, (struct trouble){0});
        world_delay(s->w, 0, 2, SPAN_ZERO);
        world_isolate(s->w, 2, false);
        expect_settles(s, span_s(5));
}

/* Tests rule 13. The other nodes take a higher boot count as proof that the node has released its earlier
 * groups. A new havend must therefore first stop what its predecessor left running. */
static void havend_dies(struct stage *s)
{
        group1_on_node_2(s);
        stage_wait_some(s, span_ms(100));
        world_restart_haven(s->w, 2, span_ms(10));
        stage_run(s, span_us(10100));
        world_unfit(s->w, 2, 1, true); /* makes the group go to another node */
        stage_run(s, span_ms(800));
        world_isolate(s->w, 2, false);
        expect_settles(s, span_s(5));
}

/* Tests rule 9 with a new havend that is slow to stop the leftover resources. The new boot is not announced
 * yet, so the group is not reassigned until the lease of the previous boot has expired. */
static void havend_dies_and_stops_slowly(struct stage *s)
{
        world_trouble(s->w, 2, (struct trouble){.stop_more = span_ms(300)});
        havend_dies(s);
}

/* Tests rule 13. Before node 1 is assigned group1, it sends a message that says that it holds no group. That
 * message is delayed until a later havend on node 1 is still stopping the group, and must not count as a
 * release. */
static void word_of_a_former_boot(struct stage *s)
{
        world_unfit(s->w, 1, 1, true);
        stage_order(s, ORDER_STOP, 1, NODE_NONE, SPAN_ZERO);
        stage_run(s, span_s(1));
        expect_holder(s, 1, NODE_NONE);
        world_cut_pair(s->w, 1, 2, true);
        stage_wait_some(s, span_ms(100));
        world_delay(s->w, 1, 0, span_ms(300));
        world_unfit(s->w, 1, 0, true); /* triggers a message that reports no held groups */
        world_delay(s->w, 1, 0, SPAN_ZERO);
        world_unfit(s->w, 1, 1, false);
        stage_run(s, span_ms(2));
        stage_order(s, ORDER_START, 1, NODE_NONE, SPAN_ZERO);
        stage_run(s, span_ms(60));
        world_trouble(s->w, 1, (struct trouble){.stop_more = span_ms(600)});
        world_restart_haven(s->w, 1, span_ms(10));
        stage_run(s, span_s(1));
        world_trouble(s->w, 1, (struct trouble){0});
        world_isolate(s->w, 1, false);
        stage_run(s, span_s(1));
        expect_settles(s, span_s(5));
}

/* Tests rule 2. Node 2 briefly stops receiving from the leader, and requests votes. The leader must stay in
 * office. */
static void leader_unheard_for_a_moment(struct stage *s)
{
        expect(s, world_leader(s->w) == 0, "node 0 does not lead");
        uint32_t term = term_of(s, 0);
        for (int i = 0; i < 4; i++) {
                stage_wait_some(s, span_ms(100));
                stage_cut_way(s, 0, 2, true);
                stage_run(s, span_ms(330 + 35 * i));
                stage_cut_way(s, 0, 2, false);
                stage_run(s, span_s(1));
        }
        expect(s, world_leader(s->w) == 0 && term_of(s, 0) == term, "another was elected beside the leader");
}

/* Tests rule 4. Node 1's acknowledgment to the leader's previous core arrives when the new core has reached
 * the same sequence number. No node acknowledges the new core, and the old acknowledgment must not renew its
 * lease. */
static void answer_to_a_former_core(struct stage *s)
{
        expect(s, world_leader(s->w) == 0, "node 0 does not lead");
        stage_wait_some(s, span_ms(100));
        world_kill_core(s->w, 0, span_ms(5));
        stage_run(s, span_ms(50 + 2 * (int64_t)s->seed));
        world_delay(s->w, 1, 0, span_ms(300));
        world_cut_pair(s->w, 1, 2, true);
        stage_run(s, span_ms(60));
        stage_cut_way(s, 0, 1, true);
        world_kill_core(s->w, 0, span_ms(5));
        uint32_t term = term_of(s, 2);
        for (int i = 0; i < 100 && (term_of(s, 0) <= term || world_leader(s->w) != 0); i++)
                stage_run(s, span_ms(1));
        world_cut_pair(s->w, 0, 2, true);
        stage_run(s, span_ms(150));
        for (int i = 0; i < 14; i++) { /* triggers messages, to advance the sequence number */
                world_unfit(s->w, 0, 1, i % 2 == 0);
                stage_run(s, span_ms(10));
        }
        stage_cut_way(s, 1, 0, true);
        world_cut_pair(s->w, 1, 2, false);
        stage_run(s, span_s(2));
        expect(s, world_holder(s->w, 0) != 0, "cut off, it still holds group0");
        world_delay(s->w, 1, 0, SPAN_ZERO);
        world_isolate(s->w, 0, false);
        expect_settles(s, span_s(5));
}

const struct scenario scenarios_leases[] = {
        {"echo-is-no-answer", "rule 4: who has heard has promised nothing", {.nodes = 3}, echo_is_no_answer},
        {"leader-gives-way-to-a-higher-term",
         "rule 2: its vote knows of its lease",
         {.nodes = 5},
         leader_gives_way_to_a_higher_term},
        {"leader-of-a-minority-gives-way",
         "rule 3: it keeps nobody from electing another",
         {.nodes = 5},
         leader_of_a_minority},
        {"grant-to-a-former-core",
         "rule 4: it counts from what that core sent",
         {.nodes = 3},
         grant_to_a_former_core},
        {"lease-comes-after-the-release",
         "rule 12: a released epoch is over",
         {.nodes = 3},
         lease_comes_after_the_release},
        {"document-of-a-former-boot",
         "rule 13: it gives nothing to the next",
         {.nodes = 3},
         document_of_a_former_boot},
        {"havend-dies-and-is-back", "rule 13: it stops what was left first", {.nodes = 3}, havend_dies},
        {"havend-dies-and-stops-slowly",
         "rule 9: the lease of the boot before is waited for",
         {.nodes = 3},
         havend_dies_and_stops_slowly},
        {"word-of-a-former-boot", "rule 13: it is dropped", {.nodes = 3}, word_of_a_former_boot},
        {"leader-unheard-for-a-moment", "rule 2: it leads on", {.nodes = 3}, leader_unheard_for_a_moment},
        {"answer-to-a-former-core",
         "rule 4: it says nothing to the next",
         {.nodes = 3},
         answer_to_a_former_core},
        {0},
};
