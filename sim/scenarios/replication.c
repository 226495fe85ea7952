/* Scenarios in which group0 has replicated data. They test replication rules K1 to K8 of
 * docs/internals/rules.md, except K7, which is tested in data_restore.c. */
#include "scenarios/replication_helpers.h"

#include <string.h>

#define PAIR_WITH_FENCING {.nodes = 2, .replicated = 1, .arbiter = &arbiter_fence, .fence = true}

/* Runs the simulation until the next database write is acknowledged, or until the timeout `maximum` expires.
 * Returns the elapsed time. */
static span measure_write_stall(struct scenario_context *s, span maximum)
{
        uint32_t before = world_acked_write_count(s->w, 0);
        int64_t ms = 0;

        for (; ms < maximum.us / 1000 && world_acked_write_count(s->w, 0) == before; ms++)
                scenario_run_for(s, span_ms(1));
        return span_ms(ms);
}

static void test_primary_fails(struct scenario_context *s)
{
        scenario_expect_sync_set(s, 7);
        scenario_run_for_fraction_of(s, span_ms(300));
        world_power_off(s->w, 0);
        scenario_run_for(s, span_s(1));
        scenario_expect_holder(s, 0, 1);
        scenario_expect_writes(s, span_ms(100));
        scenario_expect_sync_set(s, 6);
        world_power_on(s->w, 0);
        scenario_run_for(s, span_s(8));
        scenario_expect_sync_set(s, 7);
        scenario_expect_writes(s, span_ms(100));
}

/* Tests replication rule K1: a returning replica becomes synchronous only when it has all writes. The primary
 * fails while the replica is catching up, at a point that depends on the seed. */
static void test_primary_fails_during_join(struct scenario_context *s)
{
        world_cut_replication(s->w, 0, 2, true);
        scenario_run_for(s, span_s(3));
        scenario_expect_sync_set(s, 3);
        world_power_off(s->w, 1);
        scenario_run_for(s, span_s(2));
        scenario_expect_sync_set(s, 1);
        world_cut_replication(s->w, 0, 2, false);
        scenario_run_for_fraction_of(s, span_ms(400));
        world_power_off(s->w, 0);
        world_power_on(s->w, 1);
        scenario_run_for(s, span_s(3));
        world_power_on(s->w, 0);
        scenario_expect_settled_within(s, span_s(10));
        scenario_expect_writes(s, span_ms(1000));
}

/* Tests replication rule K1. A replica that is joining the synchronous set loses and regains its connection,
 * while messages between the database engine and haven-core are in transit. Then the primary fails. No
 * acknowledged write may be lost. */
static void test_replica_rejoins_repeatedly(struct scenario_context *s)
{
        for (int i = 0; i < 8; i++) {
                uint8_t owner = world_group_holder(s->w, 0), other = scenario_other_node(s, owner);
                if (owner == NODE_NONE)
                        break;
                world_cut_replication(s->w, owner, other, true);
                scenario_run_for(s, span_ms(1500));
                world_cut_replication(s->w, owner, other, false);
                scenario_run_for(s, span_ms(60));
                scenario_run_for_fraction_of(s, span_ms(200));
                world_cut_replication(s->w, owner, other, true);
                scenario_run_for(s, span_ms(155 + 10 * (i % 4)));
                world_cut_replication(s->w, owner, other, false);
                scenario_run_for(s, span_ms(20 + 25 * i));
                world_power_off(s->w, owner);
                scenario_run_for(s, span_s(2));
                world_power_on(s->w, owner);
                scenario_run_for(s, span_s(6));
        }
        scenario_expect_settled_within(s, span_s(5));
}

/* Tests replication rule K2. Writes wait for an unresponsive replica for one failure timeout, and then
 * continue without it. */
static void test_replica_stops_responding(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(200));
        world_cut_replication(s->w, 0, 2, true);
        scenario_run_for(s, span_ms(60)); /* lets the replica's pending write confirmations arrive */
        span stall = measure_write_stall(s, span_s(5));
        scenario_expect(s, stall.us >= span_ms(300).us && stall.us <= span_ms(800).us,
                        "writes stalled for %.0f ms", (double)stall.us / 1000);
        scenario_expect_sync_set(s, 3);
        world_cut_replication(s->w, 0, 2, false);
        scenario_run_for(s, span_s(1));
        scenario_expect_sync_set(s, 7);
        world_power_off(s->w, 2);
        scenario_run_for(s, span_ms(30));
        stall = measure_write_stall(s, span_s(5));
        scenario_expect(s, stall.us <= span_ms(620).us, "writes stalled for %.0f ms",
                        (double)stall.us / 1000);
}

/* Tests replication rule K2. A request to remove replicas from the synchronous set has no effect unless a
 * leader accepts it. The isolated primary keeps waiting for its replicas while another node takes over. */
static void test_primary_is_isolated(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(200));
        if (s->seed % 2)
                /* haven-core and the database engine keep running */
                world_pause_supervisor(s->w, 0, span_s(3));
        world_isolate_node(s->w, 0, true);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 0, 1);
        scenario_expect_writes(s, span_ms(100));
        world_isolate_node(s->w, 0, false);
        scenario_run_for(s, span_s(5));
        scenario_expect_sync_set(s, 7);
}

/* Tests replication rule K3. Only an operator can give the group to a node that lacks acknowledged writes. */
static void test_only_up_to_date_node_is_off(struct scenario_context *s)
{
        char text[CLUSTER_TEXT_SIZE];

        world_cut_replication(s->w, 0, 1, true);
        world_cut_replication(s->w, 0, 2, true);
        scenario_run_for(s, span_s(2));
        scenario_expect_sync_set(s, 1);
        world_power_off(s->w, 0);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 0, NODE_NONE);
        uint8_t leader = world_leader(s->w);
        scenario_expect(s, leader != NODE_NONE, "the cluster has no leader");
        if (leader == NODE_NONE)
                return;
        enum group_state state = cluster_group_state(world_node_cluster(s->w, leader), 0,
                                                     (instant){INT64_MAX / 2}, text, sizeof(text));
        scenario_expect(s, state == GROUP_BLOCKED, "the state of group0 is %s, expected blocked",
                        cluster_group_state_name(state));
        scenario_expect(s,
                        strstr(text, "waiting for alpha") && strstr(text, "haven move group0") &&
                                strstr(text, "--accept-loss"),
                        "unexpected status of group0: %s", text);
        if (s->seed % 2) { /* the primary returns, and no write is lost */
                world_power_on(s->w, 0);
                scenario_run_for(s, span_s(3));
                scenario_expect_holder(s, 0, 0);
                return;
        }
        world_allow_data_loss(s->w);
        scenario_issue_command(s, COMMAND_ACCEPT_LOSS, 0, 2, SPAN_ZERO);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 0, 2);
        scenario_expect_writes(s, span_ms(100));
        for (uint8_t i = 1; i < 3; i++)
                world_cut_replication(s->w, 0, i, false);
        world_power_on(s->w, 0);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 0, 2);
        scenario_expect(s, scenario_sync_set(s) & 1, "the former primary did not rejoin the synchronous set");
}

/* Tests replication rule K3. The fence arbiter does not store the replicated state, so a node that returns
 * alone has only its own outdated version. That version lists the node's data as up to date, although the
 * peer has accepted writes since. */
static void test_stale_replica_returns_alone(struct scenario_context *s)
{
        uint8_t first = s->seed % 2, last = !first; /* `first` fails first, and also returns first */

        world_power_off(s->w, first);
        scenario_run_for(s, span_s(8));
        scenario_expect_holder(s, 0, last);
        scenario_expect_writes(s, span_ms(100));
        uint32_t newest_term = cluster_document(world_node_cluster(s->w, last))->version.term;
        world_power_off(s->w, last);
        world_power_on(s->w, first);
        scenario_run_for(s, span_s(1));
        world_issue_command(s->w, first,
                            (struct cluster_command){.type = COMMAND_CONFIRM_OFF, .id = 1, .node = last});
        scenario_run_for(s, span_s(3));
        scenario_expect(s, world_leader(s->w) == first, "the only running node is not the leader");
        scenario_expect_holder(s, 0, NODE_NONE);
        scenario_expect(s, cluster_document(world_node_cluster(s->w, first))->version.term < newest_term,
                        "the outdated state could prevail");
        world_power_on(s->w, last);
        scenario_run_for(s, span_s(8));
        scenario_expect_sync_set(s, 3);
        scenario_expect_writes(s, span_ms(100));
}

/* Tests replication rule K3. Node 1 leaves cleanly, so node 0 continues without an election and the term does
 * not rise. Both nodes then go down, and node 1 returns first. The terms do not show which node has the newer
 * data, so node 1 must wait for node 0. */
static void test_stale_replica_after_shutdown(struct scenario_context *s)
{
        world_shut_down_node(s->w, 1);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 0, 0);
        scenario_expect_writes(s, span_ms(100));
        world_power_off(s->w, 1);
        world_power_off(s->w, 0);
        world_power_on(s->w, 1);
        scenario_run_for(s, span_s(1));
        world_issue_command(s->w, 1,
                            (struct cluster_command){.type = COMMAND_CONFIRM_OFF, .id = 1, .node = 0});
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 0, NODE_NONE);
        scenario_expect_sync_set(s, 0);
        world_power_on(s->w, 0);
        scenario_run_for(s, span_s(8));
        scenario_expect_sync_set(s, 3);
        scenario_expect_writes(s, span_ms(100));
}

/* Tests replication rule K3. Node 1 cannot write its state, and so fails to save its removal from the
 * synchronous set. After a restart, its haven-core finds only the outdated set on disk, and must not promote
 * its replica. */
static void test_sync_set_removal_not_saved(struct scenario_context *s)
{
        world_set_disk_fault(s->w, 1, SPAN_ZERO, true);
        world_cut_replication(s->w, 0, 1, true);
        scenario_run_for(s, span_s(2));
        scenario_expect_sync_set(s, 1);
        scenario_expect_writes(s, span_ms(100));
        scenario_run_for_fraction_of(s, span_ms(100));
        world_power_off(s->w, 0);
        world_set_disk_fault(s->w, 1, SPAN_ZERO, false);
        world_kill_core(s->w, 1, span_ms(5));
        scenario_run_for(s, span_s(10)); /* node 1 fences its peer */
        scenario_expect(s, world_leader(s->w) == 1, "the only running node is not the leader");
        scenario_expect_holder(s, 0, NODE_NONE);
}

/* Tests replication rule K3. A primary that has continued without its peer has the newest writes. Its data
 * must still count as up to date after a restart of haven-core. */
static void test_core_dies_while_peer_is_off(struct scenario_context *s)
{
        world_power_off(s->w, 1);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 0, 0);
        scenario_run_for_fraction_of(s, span_ms(500));
        world_kill_core(s->w, 0, span_ms(5));
        scenario_run_for(s, span_s(5)); /* the peer is fenced again */
        scenario_expect_holder(s, 0, 0);
        scenario_expect_writes(s, span_ms(100));
}

/* Tests replication rule K2. The owner is cut off just as it asks to remove its replica from the synchronous
 * set. The fence arbiter may replace only the vote of a node that is off. The request must therefore not be
 * committed, and the primary must not acknowledge writes alone. */
static void test_isolated_in_sync_set_change(struct scenario_context *s)
{
        world_cut_replication(s->w, 0, 1, true);
        scenario_run_for(s, span_ms(420));
        scenario_run_for_fraction_of(s, span_ms(160));
        world_cut_links_between(s->w, 0, 1, true);
        scenario_run_for(s, span_ms(400));
        world_power_off(s->w, 0); /* before node 0 has fenced its peer */
        scenario_run_for(s, span_s(8));
        world_cut_links_between(s->w, 0, 1, false);
        world_cut_replication(s->w, 0, 1, false);
        world_power_on(s->w, 0);
        world_power_on(s->w, 1);
        scenario_expect_settled_within(s, span_s(20));
        scenario_expect_writes(s, span_ms(1000));
}

/* Tests replication rule K3. `--accept-loss` has no effect while the group runs on up-to-date data. */
static void test_needless_accept_loss_ignored(struct scenario_context *s)
{
        scenario_issue_command(s, COMMAND_ACCEPT_LOSS, 0, 2, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        scenario_expect_holder(s, 0, 0);
        scenario_expect_sync_set(s, 7);
}

/* Tests replication rule K4. The new primary fails right after a failover. Even its first acknowledged writes
 * must be on a replica. */
static void test_new_primary_fails_at_once(struct scenario_context *s)
{
        world_power_off(s->w, 0);
        for (int ms = 0; ms < 2000 && world_group_holder(s->w, 0) != 1; ms++)
                scenario_run_for(s, span_ms(1));
        scenario_run_for_fraction_of(s, span_ms(100));
        world_power_off(s->w, 1);
        world_power_on(s->w, 0);
        scenario_run_for(s, span_s(4));
        scenario_expect(s, world_group_holder(s->w, 0) != NODE_NONE, "no node runs group0");
        scenario_expect_writes(s, span_ms(100));
}

/* Tests replication rule K5. A crash of the primary ends its epoch. A replica takes over, and no failure is
 * recorded. */
static void test_database_crashes(struct scenario_context *s)
{
        struct epoch was = world_group_epoch(s->w, 0, 0);

        scenario_run_for_fraction_of(s, span_ms(200));
        world_crash_database(s->w, 0);
        scenario_expect(s, measure_write_stall(s, span_s(2)).us <= span_ms(150).us,
                        "writes stalled for too long after the database crashed");
        scenario_expect_holder(s, 0, 1);
        scenario_expect(s, epoch_compare(world_group_epoch(s->w, 1, 0), was) > 0,
                        "the new primary did not start in a new epoch");
        uint8_t leader = world_leader(s->w);
        scenario_expect(s,
                        document_find_group_const(cluster_document(world_node_cluster(s->w, leader)),
                                                  world_group_id(0))
                                        ->failed == 0,
                        "the database crash was recorded as a failure of group0");
        scenario_run_for(s, span_s(40));
        scenario_expect_holder(s, 0, 0); /* failback */
        scenario_expect_sync_set(s, 7);
}

/* Each failback costs the clients two interruptions, so they must become rare. */
static void test_crash_after_each_failback(struct scenario_context *s)
{
        for (int wait = 30; wait <= 120; wait *= 2) {
                world_crash_database(s->w, 0);
                scenario_run_for(s, span_s(wait - 5));
                scenario_expect_holder(s, 0, 1);
                scenario_run_for(s, span_s(15));
                scenario_expect_holder(s, 0, 0);
        }
}

/* Tests replication rule K5. If no other node is up to date, the primary restarts on the same node. After
 * repeated crashes, the leader waits longer before each restart. */
static void test_crash_without_sync_replica(struct scenario_context *s)
{
        for (uint8_t i = 1; i < 3; i++)
                world_cut_replication(s->w, 0, i, true);
        scenario_run_for(s, span_s(2));
        world_crash_database(s->w, 0);
        scenario_expect(s, measure_write_stall(s, span_s(2)).us <= span_ms(250).us,
                        "writes stalled for too long after the database crashed");
        for (int i = 0; i < 8; i++) {
                world_crash_database(s->w, 0);
                scenario_run_for(s, span_ms(400));
        }
        scenario_expect(s, world_group_epoch(s->w, 0, 0).n >> 6 < 40,
                        "repeated crashes started too many new epochs");
        scenario_run_for(s, span_s(6));
        scenario_expect_holder(s, 0, 0);
        scenario_expect_writes(s, span_ms(100));
}

/* Tests replication rule K6. The owner's core is killed repeatedly while it requests changes of the
 * synchronous set. Then the owner fails. */
static void test_core_dies_in_sync_set_change(struct scenario_context *s)
{
        for (int i = 0; i < 6; i++) {
                world_cut_replication(s->w, 0, 2, i % 2 == 0);
                scenario_run_for(s, span_ms(i % 2 ? 20 : 480));
                scenario_run_for_fraction_of(s, span_ms(80));
                world_kill_core(s->w, 0, span_ms(5));
                scenario_run_for(s, span_ms(150));
        }
        world_power_off(s->w, 0);
        scenario_run_for(s, span_s(2));
        scenario_expect_writes(s, span_ms(1500));
}

/* Tests replication rule K8. The primary keeps writing while it is cut off. These writes were never
 * acknowledged, and are discarded when it becomes a replica. */
static void test_unacked_writes_are_discarded(struct scenario_context *s)
{
        world_isolate_node(s->w, 0, true);
        scenario_run_for_fraction_of(s, span_s(1));
        scenario_run_for(s, span_s(1));
        world_isolate_node(s->w, 0, false);
        scenario_run_for(s, span_s(8));
        scenario_expect_holder(s, 0, 0);
        scenario_expect_sync_set(s, 7);
        scenario_expect_writes(s, span_ms(100));
}

/* Tests a replica that loses power before it has recorded the failover in its state file, and so forgets its
 * new primary. The replica must not roll back writes that it has confirmed. */
static void test_replica_forgets_failover(struct scenario_context *s)
{
        world_set_disk_fault(s->w, 2, span_ms(300), false);
        world_isolate_node(s->w, 0, true);
        scenario_run_for(s, span_ms(600));
        scenario_run_for_fraction_of(s, span_ms(300));
        world_power_off(s->w, 2);
        world_isolate_node(s->w, 0, false);
        world_cut_links_between(s->w, 0, 1, true);
        world_power_on(s->w, 2);
        scenario_run_for_fraction_of(s, span_ms(500));
        world_power_off(s->w, 1);
        world_set_disk_fault(s->w, 2, SPAN_ZERO, false);
        scenario_run_for(s, span_s(3));
        world_power_on(s->w, 1);
        world_isolate_node(s->w, 0, false);
        scenario_expect_settled_within(s, span_s(10));
        scenario_expect_writes(s, span_s(2));
}

/* Tests replication rule K8. A replica's state file is restored from a backup that still names the former
 * owner, whose database keeps writing while its haven-core is down. The replica must not switch back to that
 * database and roll back the writes that it has confirmed to the new primary. */
static void test_restored_state_names_old_primary(struct scenario_context *s)
{
        world_back_up_state(s->w, 2);
        world_kill_core(s->w, 0, span_s(15));
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 0, 1);
        scenario_expect_writes(s, span_ms(100));
        scenario_run_for_fraction_of(s, span_ms(300));
        world_power_off(s->w, 2);
        scenario_expect(s, world_restore_state(s->w, 2), "the state file of node 2 has no backup to restore");
        world_cut_links_between(s->w, 1, 2, true);
        world_power_on(s->w, 2);
        scenario_run_for(s, span_s(1));
        world_cut_links_between(s->w, 1, 2, false);
        scenario_run_for(s, span_s(30));
        scenario_expect_settled_within(s, span_s(5));
        scenario_expect_sync_set(s, 7);
        scenario_expect_writes(s, span_ms(100));
}

static void expect_both_databases_writable(struct scenario_context *s, uint64_t current)
{
        for (uint8_t g = 0; g < 2; g++) {
                scenario_expect(s, world_group_holder(s->w, g) != NODE_NONE, "no node runs group%u", g);
                scenario_expect_group_sync_set(s, g, current);
                scenario_expect_group_writes(s, g, span_ms(100));
        }
}

/* Tests two databases on two nodes, where each node has one primary and one replica. One node loses power and
 * returns, and then both do. */
static void test_one_primary_on_each_node(struct scenario_context *s)
{
        uint8_t dies = s->seed % 2, lives = !dies;

        scenario_run_for_fraction_of(s, span_ms(300));
        world_power_off(s->w, dies);
        scenario_run_for(s, span_s(2));
        for (uint8_t g = 0; g < 2; g++)
                scenario_expect_holder(s, g, lives);
        expect_both_databases_writable(s, 1U << lives);
        world_power_on(s->w, dies);
        scenario_run_for(s, span_s(20));
        scenario_expect_holder(s, 0, 0);                 /* group0 fails back automatically */
        scenario_expect_holder(s, 1, dies == 1 ? 0 : 1); /* group1 has no automatic failback */
        expect_both_databases_writable(s, 3);
        world_power_off(s->w, 0);
        world_power_off(s->w, 1);
        scenario_run_for(s, span_s(1));
        world_power_on(s->w, lives);
        scenario_run_for_fraction_of(s, span_s(3));
        world_power_on(s->w, dies);
        scenario_run_for(s, span_s(20));
        expect_both_databases_writable(s, 3);
}

static void test_switchover_and_back(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(100));
        scenario_move_group(s, 0, 1);
        scenario_run_for(s, span_ms(20));
        span stall = measure_write_stall(s, span_s(2));
        scenario_expect(s, stall.us <= span_ms(150).us, "writes stalled for %.0f ms",
                        (double)stall.us / 1000);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 0, 1);
        scenario_expect_sync_set(s, 7);
        scenario_move_group(s, 0, 0);
        scenario_run_for_fraction_of(s, span_ms(60));
        world_power_off(s->w, 0); /* the target dies in the middle of the move */
        scenario_run_for(s, span_s(2));
        scenario_expect_writes(s, span_ms(200));
}

/* Tests rule 16. The replica on the target of a switchover does not catch up, so the switchover is canceled.
 * The primary must serve throughout, and must not move when the replica catches up later. */
static void test_target_declines_switchover(struct scenario_context *s)
{
        world_set_mirror_backlog(s->w, 1, 0, true);
        world_reset_stats(s->w);
        scenario_move_group(s, 0, 1);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 1, 0);
        world_set_prerequisite_missing(s->w, 1, 0, true);
        scenario_run_for(s, span_s(2));
        world_set_mirror_backlog(s->w, 1, 0, false);
        world_set_prerequisite_missing(s->w, 1, 0, false);
        scenario_run_for(s, span_s(2));
        for (uint8_t g = 0; g < 2; g++) {
                scenario_expect_holder(s, g, 0);
                scenario_expect_max_outage(s, g, SPAN_ZERO);
        }
        scenario_expect_writes(s, span_ms(100));
}

/* Tests rule 16 with a primary that is not on its preferred node. group1 never fails back. */
static void test_declined_switchover_goes_nowhere(struct scenario_context *s)
{
        scenario_move_group(s, 1, 0);
        scenario_run_for(s, span_s(4));
        world_set_mirror_backlog(s->w, 2, 1, true);
        scenario_move_group(s, 1, 2);
        scenario_run_for(s, span_s(2));
        world_set_prerequisite_missing(s->w, 2, 1, true);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 1, 0);
}

/* Tests rule 16. The only target of a standby declines or loses power. The primary keeps its epoch, and moves once the
 * target is back. */
static void test_standby_loses_its_only_target(struct scenario_context *s, bool declines)
{
        world_set_mirror_backlog(s->w, 1, 0, true);
        world_reset_stats(s->w);
        scenario_issue_command(s, COMMAND_STANDBY, 0, 0, SPAN_ZERO);
        scenario_run_for(s, span_s(2));
        if (declines)
                world_set_prerequisite_missing(s->w, 1, 0, true);
        else
                world_power_off(s->w, 1);
        scenario_run_for(s, span_s(10));
        scenario_expect_holder(s, 0, 0);
        scenario_expect_max_outage(s, 0, SPAN_ZERO);
        scenario_expect_writes(s, span_ms(200));
        if (!declines)
                world_power_on(s->w, 1);
        world_set_mirror_backlog(s->w, 1, 0, false);
        world_set_prerequisite_missing(s->w, 1, 0, false);
        scenario_run_for(s, span_s(20));
        scenario_expect_holder(s, 0, 1);
}

static void test_only_target_declines(struct scenario_context *s)
{
        test_standby_loses_its_only_target(s, true);
}

static void test_only_target_dies(struct scenario_context *s)
{
        test_standby_loses_its_only_target(s, false);
}

/* Checks that a former primary becomes a replica only after its node has released the group (replication rule
 * K8). Until then the node has the virtual IP, so clients would write to a replica. */
static void test_release_precedes_demotion(struct scenario_context *s)
{
        const struct cluster *cluster = world_node_cluster(s->w, 0);

        scenario_run_for_fraction_of(s, span_ms(100));
        scenario_move_group(s, 0, 1);
        for (int ms = 0; ms < 1000; ms++) {
                scenario_run_for(s, span_ms(1));
                scenario_expect(s,
                                !cluster_holds_group(cluster, world_group_id(0)) ||
                                        cluster_replication_instructions(cluster, 0).upstream == NODE_NONE,
                                "node 0 was instructed to become a replica before it released group0");
        }
        scenario_expect_holder(s, 0, 1);
        scenario_expect(s, cluster_replication_instructions(cluster, 0).upstream == 1,
                        "node 0 was not instructed to replicate from the new primary");
}

/* Tests a node that returns with the previous release after the feature level has risen. The node reports the
 * problem, and the other nodes continue. */
static void test_node_returns_with_old_release(struct scenario_context *s)
{
        world_power_off(s->w, 2);
        scenario_run_for(s, span_s(1));
        world_use_old_release(s->w, 2);
        world_power_on(s->w, 2);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 0, 0);
        scenario_expect_logged(s, world_drain_log(s->w),
                               "the cluster uses feature level 9, but this node supports only level 8");
        scenario_expect_writes(s, span_ms(100));
        world_power_off(s->w, 0);
        scenario_run_for(s, span_s(3));
        /* Node 2 cannot store the cluster state, so node 1 has no quorum to commit a failover either. */
        scenario_expect_holder(s, 0, NODE_NONE);
}

static void test_rolling_upgrade(struct scenario_context *s)
{
        for (uint8_t i = 0; i < 3; i++) {
                scenario_expect(s, world_feature_level(s->w) == FEATURE_BASE,
                                "the feature level was raised before all nodes were upgraded");
                world_use_current_release(s->w, (uint8_t)((s->seed + i) % 3));
                scenario_run_for(s, span_s(3));
        }
        scenario_expect(s, world_feature_level(s->w) == FEATURE_NEWEST, "the feature level was not raised");
        scenario_expect_max_outage(s, 0, SPAN_ZERO);
        scenario_expect_holder(s, 0, 0);
        scenario_expect_sync_set(s, 7);
        scenario_expect_writes(s, span_ms(100));
        scenario_expect_max_outage(s, 1, SPAN_ZERO);
}

const struct scenario scenarios_replication[] = {
        REPLICATION_SCENARIO(
                "replication-primary-fails-over",
                "when the primary fails, a synchronous replica takes over with all acknowledged writes",
                test_primary_fails),
        REPLICATION_SCENARIO(
                "replication-failover-while-replica-joins",
                "K1: no acknowledged write is lost if the primary fails while a replica catches up",
                test_primary_fails_during_join),
        {"replication-reconnect-loses-no-write",
         "K1: no acknowledged write is lost if a replica reconnects while becoming synchronous",
         {.nodes = 2, .replicated = 1, .arbiter = &arbiter_witness, .slow_databases = true},
         test_replica_rejoins_repeatedly},
        REPLICATION_SCENARIO(
                "replication-replica-stops-responding",
                "K2: writes continue without an unresponsive replica after about one failure timeout",
                test_replica_stops_responding),
        REPLICATION_SCENARIO("replication-isolated-primary-loses-no-write",
                             "K2: an isolated primary acknowledges no write that the new primary lacks",
                             test_primary_is_isolated),
        REPLICATION_SCENARIO(
                "replication-only-current-node-is-off",
                "K3: a group is blocked until its only up-to-date node returns or data loss is accepted",
                test_only_up_to_date_node_is_off),
        {"replication-outdated-node-is-not-promoted",
         "K3: a node with outdated data that boots alone does not become the primary", PAIR_WITH_FENCING,
         test_stale_replica_returns_alone},
        {"replication-isolated-primary-keeps-replica",
         "K2: an isolated primary cannot drop its synchronous replica before fencing it", PAIR_WITH_FENCING,
         test_isolated_in_sync_set_change},
        {"replication-unknown-newest-needs-operator",
         "K3: a node that might lack the newest data waits for an operator, or for its peer",
         PAIR_WITH_FENCING, test_stale_replica_after_shutdown},
        {"replication-unsaved-removal-is-not-promoted",
         "K3: a replica that could not save its removal from the synchronous set is not promoted",
         PAIR_WITH_FENCING, test_sync_set_removal_not_saved},
        {"replication-lone-primary-survives-core-restart",
         "K3: a primary whose peer is off still counts as up to date after a haven-core restart",
         PAIR_WITH_FENCING, test_core_dies_while_peer_is_off},
        REPLICATION_SCENARIO("replication-needless-accept-loss-is-ignored",
                             "K3: --accept-loss has no effect while the group runs on up-to-date data",
                             test_needless_accept_loss_ignored),
        REPLICATION_SCENARIO(
                "replication-new-primary-fails-at-once",
                "K4: no acknowledged write is lost if the new primary fails right after a failover",
                test_new_primary_fails_at_once),
        REPLICATION_SCENARIO("replication-crash-promotes-replica",
                             "K5: when the primary database crashes, a replica takes over in a new epoch",
                             test_database_crashes),
        REPLICATION_SCENARIO("replication-crashes-delay-failback",
                             "K5: each crash of the primary on a node doubles the delay of the failback",
                             test_crash_after_each_failback),
        REPLICATION_SCENARIO("replication-lone-primary-restarts",
                             "K5: a crashed primary without a synchronous replica restarts on the same node",
                             test_crash_without_sync_replica),
        REPLICATION_SCENARIO(
                "replication-core-restart-during-request",
                "K6: haven-core restarts during synchronous set changes lose no acknowledged write",
                test_core_dies_in_sync_set_change),
        REPLICATION_SCENARIO(
                "replication-unreplicated-writes-are-discarded",
                "K8: a former primary discards its unacknowledged writes and becomes synchronous again",
                test_unacked_writes_are_discarded),
        REPLICATION_SCENARIO(
                "replication-replica-forgets-failover",
                "K8: a replica that loses power before recording a failover keeps acknowledged writes",
                test_replica_forgets_failover),
        REPLICATION_SCENARIO(
                "replication-restore-with-former-primary",
                "K8: a replica whose restored state file names the old primary keeps acknowledged writes",
                test_restored_state_names_old_primary),
        {"replication-crossed-primaries-recover",
         "two databases with primaries on different nodes recover when one or both nodes lose power",
         {.nodes = 2, .replicated = 2, .arbiter = &arbiter_witness},
         test_one_primary_on_each_node},
        REPLICATION_SCENARIO("replication-switchover-stalls-briefly",
                             "a switchover stalls writes only briefly, and writes resume if its target fails",
                             test_switchover_and_back),
        {"replication-declined-switchover-goes-nowhere",
         "a database does not go to a third node when the target declines a switchover",
         {.nodes = 3, .replicated = 2, .groups = 2, .arbiter = &arbiter_witness},
         test_declined_switchover_goes_nowhere},
        {"replication-only-target-declines", "a primary in standby keeps serving if its only target declines",
         REPLICATED_CONFIG(2), test_only_target_declines},
        {"replication-only-target-dies", "a primary in standby keeps serving if its only target loses power",
         REPLICATED_CONFIG(2), test_only_target_dies},
        {"replication-declined-switchover-stops-nothing",
         "a database and its colocated group keep running when the target declines a switchover",
         {.nodes = 3,
          .replicated = 1,
          .groups = 2,
          .constraints = CONSTRAINT_SAME_NODE,
          .arbiter = &arbiter_witness},
         test_target_declines_switchover},
        REPLICATION_SCENARIO(
                "replication-former-primary-releases-first",
                "in a switchover, the old primary releases the group before it becomes a replica",
                test_release_precedes_demotion),
        {"replication-rolling-upgrade",
         "a rolling upgrade from the previous release interrupts no database",
         {.nodes = 3, .replicated = 1, .old_release = 7, .arbiter = &arbiter_witness},
         test_rolling_upgrade},
        REPLICATION_SCENARIO(
                "replication-earlier-release-returns",
                "a node whose release is too old for the feature level does not take over a database",
                test_node_returns_with_old_release),
        {0}};
