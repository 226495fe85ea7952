/* Scenarios in which a node's data is restored or replaced (replication rule K7 of
 * docs/internals/rules.md). */
#include "scenarios/replication_helpers.h"

/* Tests replication rule K7. Data that was restored from a backup must not count as up to date, even if the
 * node has been a synchronous replica ever since the backup. */
static void test_backup_is_restored(struct scenario_context *s)
{
        world_back_up_data(s->w, 1);
        scenario_run_for(s, span_s(2));
        for (uint8_t i = 0; i < 3; i++)
                world_power_off(s->w, i);
        scenario_expect(s, world_restore_data(s->w, 1, s->seed % 5 == 0),
                        "could not restore the node's data");
        scenario_run_for(s, span_s(1));
        world_power_on(s->w, 1);
        scenario_run_for_fraction_of(s, span_s(1));
        world_power_on(s->w, 2);
        scenario_run_for(s, span_s(13));
        scenario_expect(s, world_group_holder(s->w, 0) != NODE_NONE, "group0 is not running on any node");
        scenario_expect_sync_set(s, 6);
        world_power_on(s->w, 0);
        scenario_run_for(s, span_s(20)); /* node 0 has many writes to catch up on */
        scenario_expect_sync_set(s, 7);
}

/* Makes `node`, which must have the highest index, leave and rejoin the set of synchronous replicas. Powers
 * the node off before its state file records that it has rejoined. Its data is then restored from a backup,
 * or deleted if `nothing` is set. */
static void rejoin_then_replace_data(struct scenario_context *s, uint8_t node, bool nothing)
{
        uint64_t all = (2U << node) - 1;

        world_back_up_data(s->w, node);
        world_cut_replication(s->w, 0, node, true);
        scenario_run_for(s, span_ms(1500));
        scenario_expect_sync_set(s, all >> 1);
        world_cut_replication(s->w, 0, node, false);
        for (int us = 0; us < 5000000 && scenario_sync_set(s) != all; us += 100)
                scenario_run_for(s, span_us(100));
        scenario_expect_sync_set(s, all);
        world_set_disk_fault(s->w, node, span_ms(500), false);
        scenario_run_for(s, span_ms(15)); /* the other nodes commit the new synchronous set */
        world_power_off(s->w, node);
        scenario_expect(s, world_restore_data(s->w, node, nothing), "could not replace the node's data");
        world_set_disk_fault(s->w, node, SPAN_ZERO, false);
}

/* Tests replication rule K7. The node returns with replaced data, and with a saved state that shows it
 * outside the synchronous set. It then learns that it is in the set. That membership dates from before the
 * data was replaced, so the node must not conclude that its present data is up to date. */
static void test_data_replaced_after_join(struct scenario_context *s)
{
        rejoin_then_replace_data(s, 2, true);
        scenario_run_for(s, span_ms(400));
        world_power_on(s->w, 2);
        scenario_run_for(s, span_s(20));
        scenario_expect_sync_set(s, 7);
}

/* Tests replication rule K7 like test_data_replaced_after_join(). In addition, an isolated leader tells only
 * the restored node that it is removed from the synchronous set. That leader then fails, so the removal is
 * never committed. */
static void test_uncommitted_sync_set_removal(struct scenario_context *s)
{
        rejoin_then_replace_data(s, 4, false);
        world_cut_replication(s->w, 0, 4, true);
        scenario_run_for(s, span_ms(470));
        for (uint8_t i = 1; i < 4; i++) {
                world_cut_links_between(s->w, 0, i, true);
                world_cut_links_between(s->w, 4, i, true);
        }
        scenario_run_for(s, span_ms(50));
        scenario_run_for_fraction_of(s, span_ms(150));
        world_power_on(s->w, 4);
        scenario_run_for(s, span_ms(250));
        world_power_off(s->w, 0);
        for (int ms = 0; ms < 2000 && world_group_holder(s->w, 0) == NODE_NONE; ms++)
                scenario_run_for(s, span_ms(1));
        for (uint8_t i = 1; i < 4; i++) {
                world_cut_replication(s->w, i, 4, true);
                world_cut_links_between(s->w, 4, i, false);
        }
        scenario_run_for(s, span_s(2));
        for (uint8_t i = 0; i < 4; i++) {
                world_cut_replication(s->w, i, 4, false);
                world_cut_links_between(s->w, 0, i, false);
        }
        world_power_on(s->w, 0);
        scenario_run_for(s, span_s(20));
        scenario_expect_sync_set(s, 31);
        scenario_expect_writes(s, span_ms(100));
}

/* Makes an operator accept data loss and choose alpha's outdated data while beta, the only node with the
 * newest writes, is off. The database on alpha becomes the primary at once, but the rest of the group takes
 * five seconds to start. The replicated state keeps the operator's choice until that start has completed. */
static void accept_loss_and_promote_alpha(struct scenario_context *s)
{
        world_back_up_data(s->w, 0);
        world_power_off(s->w, 0);
        scenario_run_for(s, span_s(2));
        for (uint8_t i = 0; i < 3; i++)
                world_cut_replication(s->w, i, (uint8_t)((i + 1) % 3), true);
        world_power_on(s->w, 0);
        scenario_run_for(s, span_s(2));
        scenario_expect_sync_set(s, 2);
        world_power_off(s->w, 1);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 0, NODE_NONE);
        world_set_service_faults(s->w, 0, (struct service_faults){.start_delay = span_s(5)});
        world_allow_data_loss(s->w);
        scenario_issue_command(s, COMMAND_ACCEPT_LOSS, 0, 0, SPAN_ZERO);
        scenario_run_for(s, span_ms(700));
        scenario_expect_holder(s, 0, 0);
        scenario_expect_sync_set(s, 1);
        scenario_expect_writes(s, span_ms(100));
}

static void reconnect_replication(struct scenario_context *s)
{
        for (uint8_t i = 0; i < 3; i++)
                world_cut_replication(s->w, i, (uint8_t)((i + 1) % 3), false);
}

/* Tests replication rule K7. An operator accepts data loss and chooses alpha's data. Alpha's disk then fills
 * up, so its state file keeps showing that choice. Later, alpha's data is restored from a backup. The old
 * choice must not make the restored data count as up to date. */
static void test_restore_with_stale_accept_loss(struct scenario_context *s)
{
        accept_loss_and_promote_alpha(s);
        world_set_disk_fault(s->w, 0, SPAN_ZERO, true);
        reconnect_replication(s);
        world_power_on(s->w, 1);
        scenario_run_for(s, span_s(8));
        scenario_expect_holder(s, 0, 0);
        scenario_expect_sync_set(s, 7);
        for (uint8_t i = 0; i < 3; i++)
                world_power_off(s->w, i);
        scenario_expect(s, world_restore_data(s->w, 0, s->seed % 5 == 0),
                        "could not restore the node's data");
        world_set_service_faults(s->w, 0, (struct service_faults){0});
        for (uint8_t i = 0; i < 3; i++)
                world_set_disk_fault(s->w, i, i ? span_ms(150) : SPAN_ZERO, false);
        scenario_run_for(s, span_s(1));
        for (uint8_t i = 0; i < 3; i++)
                world_power_on(s->w, i);
        scenario_run_for(s, span_s(5));
        for (uint8_t i = 1; i < 3; i++)
                world_set_disk_fault(s->w, i, SPAN_ZERO, false);
        scenario_run_for(s, span_s(20));
        scenario_expect_sync_set(s, 7);
        scenario_expect_writes(s, span_ms(100));
}

/* Tests replication rule K7. An operator accepts data loss and chooses alpha's data. That choice expires as
 * soon as a replica has become synchronous. If alpha's data is then restored from a backup, the choice must
 * not apply to the restored data. */
static void test_restore_after_accept_loss(struct scenario_context *s)
{
        accept_loss_and_promote_alpha(s);
        reconnect_replication(s);
        for (int ms = 0; ms < 2000 && scenario_sync_set(s) != 5; ms++)
                scenario_run_for(s, span_ms(1));
        scenario_expect_sync_set(s, 5);
        scenario_run_for_fraction_of(s, span_ms(500));
        world_power_off(s->w, 0);
        scenario_expect(s, world_restore_data(s->w, 0, false), "could not restore the node's data");
        scenario_run_for(s, span_ms(100));
        world_power_on(s->w, 0);
        scenario_run_for(s, span_s(3));
        world_set_service_faults(s->w, 0, (struct service_faults){0});
        world_power_on(s->w, 1);
        scenario_run_for(s, span_s(20));
        scenario_expect_sync_set(s, 7);
        scenario_expect_writes(s, span_ms(100));
}

/* Tests replication rule K12. Beta is off while an operator chooses alpha's data. Its saved state then lacks
 * that choice, and it must not take that state for the current one. */
static void test_absent_node_learns_choice(struct scenario_context *s)
{
        accept_loss_and_promote_alpha(s);
        struct epoch choice = world_replication_instructions(s->w, 0).data_choice;
        scenario_expect(s, !epoch_is_none(choice), "the choice was not recorded");
        reconnect_replication(s);
        world_set_service_faults(s->w, 0, (struct service_faults){0});
        scenario_run_for(s, span_s(8));
        scenario_issue_command(s, COMMAND_MOVE, 0, 2, SPAN_ZERO);
        scenario_run_for(s, span_s(3));
        scenario_expect_holder(s, 0, 2);
        world_power_on(s->w, 1);
        struct replication_instructions known = {0};
        for (int ms = 0; ms < 3000 && (!known.revision || known.stale); ms++) {
                scenario_run_for(s, span_ms(1));
                known = world_replication_instructions(s->w, 1);
        }
        scenario_expect(s, !known.stale && epoch_equal(known.data_choice, choice),
                        "the returning node does not know the choice");
}

/* Tests replication rule K7. The backup has the present marker, so only its position shows that it is old. */
static void test_backup_with_current_marker(struct scenario_context *s)
{
        world_back_up_data(s->w, 1);
        scenario_run_for(s, span_s(1));
        for (uint8_t node = 0; node < 3; node++)
                world_power_off(s->w, node);
        scenario_expect(s, world_restore_data(s->w, 1, false), "node 1 has no backup to restore");
        world_power_on(s->w, 1);
        world_power_on(s->w, 2);
        scenario_run_for(s, span_s(8));
        scenario_expect(s, world_nodes_that_served(s->w, 0) & 1U << 2, "node 2 has not become the primary");
}

const struct scenario scenarios_data_restore[] = {
        REPLICATION_SCENARIO("replication-recent-backup-is-not-promoted",
                             "K7: a recent backup is not promoted, although its marker is the present one",
                             test_backup_with_current_marker),
        REPLICATION_SCENARIO("replication-restored-backup-is-outdated",
                             "K7: data restored from a backup does not count as up to date",
                             test_backup_is_restored),
        REPLICATION_SCENARIO(
                "replication-data-replaced-while-joining",
                "K7: data replaced just after a replica became synchronous does not count as up to date",
                test_data_replaced_after_join),
        {"replication-uncommitted-removal-proves-nothing",
         "K7: an uncommitted removal from the synchronous set does not validate restored data",
         {.nodes = 5, .replicated = 1, .arbiter = &arbiter_witness},
         test_uncommitted_sync_set_removal},
        REPLICATION_SCENARIO(
                "replication-restore-with-old-choice",
                "K7: an old acceptance of data loss in a state file does not apply to restored data",
                test_restore_with_stale_accept_loss),
        REPLICATION_SCENARIO(
                "replication-restore-after-choice",
                "K7: an operator's acceptance of data loss expires once a replica becomes synchronous",
                test_restore_after_accept_loss),
        REPLICATION_SCENARIO(
                "replication-choice-reaches-absent-node",
                "K12: a node that was off learns of an operator's choice before it resynchronizes",
                test_absent_node_learns_choice),
        {0}};
