/* Scenarios in which a node's data is restored or replaced (rule K7 of docs/rules.md). */
#include "scenarios/replication_helpers.h"

/* Tests K7. Data from a backup is not up to date, even if the synchronous set has not changed since the
 * backup. */
static void backup_is_put_back(struct stage *s)
{
        world_keep_copy(s->w, 1);
        stage_run(s, span_s(2));
        for (uint8_t i = 0; i < 3; i++)
                world_power_off(s->w, i);
        expect(s, world_restore_copy(s->w, 1, s->seed % 5 == 0), "nothing to put back");
        stage_run(s, span_s(1));
        world_power_on(s->w, 1);
        stage_wait_some(s, span_s(1));
        world_power_on(s->w, 2);
        stage_run(s, span_s(13));
        expect(s, world_holder(s->w, 0) != NODE_NONE, "nobody has it");
        expect_current(s, 6);
        world_power_on(s->w, 0);
        stage_run(s, span_s(20)); /* node 0 has many writes to catch up on */
        expect_current(s, 7);
}

/* Makes the last node leave and rejoin the synchronous set, and powers it off before it has saved the join.
 * Its data is then restored from a backup, or deleted if `nothing` is set. */
static void joins_and_is_replaced(struct stage *s, uint8_t node, bool nothing)
{
        uint64_t all = (2U << node) - 1;

        world_keep_copy(s->w, node);
        world_part_engines(s->w, 0, node, true);
        stage_run(s, span_ms(1500));
        expect_current(s, all >> 1);
        world_part_engines(s->w, 0, node, false);
        for (int us = 0; us < 5000000 && stage_current(s) != all; us += 100)
                stage_run(s, span_us(100));
        expect_current(s, all);
        world_disk(s->w, node, span_ms(500), false);
        stage_run(s, span_ms(15)); /* the other nodes commit the join */
        world_power_off(s->w, node);
        expect(s, world_restore_copy(s->w, node, nothing), "nothing is replaced");
        world_disk(s->w, node, SPAN_ZERO, false);
}

/* Tests K7. The node returns with replaced data, and with a saved state that shows it outside the synchronous
 * set. It then learns that it is in the set. It must not take this for a new join and mark its data as valid,
 * because it joined before the data was replaced. */
static void replaced_as_it_joined(struct stage *s)
{
        joins_and_is_replaced(s, 2, true);
        stage_run(s, span_ms(400));
        world_power_on(s->w, 2);
        stage_run(s, span_s(20));
        expect_current(s, 7);
}

/* Tests K7 like replaced_as_it_joined(). In addition, an isolated leader tells only this node that it is
 * removed from the synchronous set. That leader then fails, so the removal is never committed. */
static void asked_out_in_vain(struct stage *s)
{
        joins_and_is_replaced(s, 4, false);
        world_part_engines(s->w, 0, 4, true);
        stage_run(s, span_ms(470));
        for (uint8_t i = 1; i < 4; i++) {
                world_cut_pair(s->w, 0, i, true);
                world_cut_pair(s->w, 4, i, true);
        }
        stage_run(s, span_ms(50));
        stage_wait_some(s, span_ms(150));
        world_power_on(s->w, 4);
        stage_run(s, span_ms(250));
        world_power_off(s->w, 0);
        for (int ms = 0; ms < 2000 && world_holder(s->w, 0) == NODE_NONE; ms++)
                stage_run(s, span_ms(1));
        for (uint8_t i = 1; i < 4; i++) {
                world_part_engines(s->w, i, 4, true);
                world_cut_pair(s->w, 4, i, false);
        }
        stage_run(s, span_s(2));
        for (uint8_t i = 0; i < 4; i++) {
                world_part_engines(s->w, i, 4, false);
                world_cut_pair(s->w, 0, i, false);
        }
        world_power_on(s->w, 0);
        stage_run(s, span_s(20));
        expect_current(s, 31);
        expect_writes(s, span_ms(100));
}

/* Makes an operator accept alpha's data while beta, the only node with the newest writes, is off. The
 * database on alpha becomes the primary at once, but the rest of the group takes five seconds to start. The
 * replicated state records the operator's choice for that long. */
static void choose_what_alpha_has(struct stage *s)
{
        world_keep_copy(s->w, 0);
        world_power_off(s->w, 0);
        stage_run(s, span_s(2));
        for (uint8_t i = 0; i < 3; i++)
                world_part_engines(s->w, i, (uint8_t)((i + 1) % 3), true);
        world_power_on(s->w, 0);
        stage_run(s, span_s(2));
        expect_current(s, 2);
        world_power_off(s->w, 1);
        stage_run(s, span_s(2));
        expect_holder(s, 0, NODE_NONE);
        world_trouble(s->w, 0, (struct trouble){.start_more = span_s(5)});
        world_accept_loss(s->w);
        stage_order(s, ORDER_ACCEPT, 0, 0, SPAN_ZERO);
        stage_run(s, span_ms(700));
        expect_holder(s, 0, 0);
        expect_current(s, 1);
        expect_writes(s, span_ms(100));
}

static void join_engines(struct stage *s)
{
        for (uint8_t i = 0; i < 3; i++)
                world_part_engines(s->w, i, (uint8_t)((i + 1) % 3), false);
}

/* Tests K7. After an operator has chosen alpha's data, alpha's disk is full, so alpha saves no later version
 * of the replicated state. Its data is then restored from a backup. Its saved state still describes its data
 * as chosen, but the restored data must not count as up to date. */
static void restored_beside_an_old_choice(struct stage *s)
{
        choose_what_alpha_has(s);
        world_disk(s->w, 0, SPAN_ZERO, true);
        join_engines(s);
        world_power_on(s->w, 1);
        stage_run(s, span_s(8));
        expect_holder(s, 0, 0);
        expect_current(s, 7);
        for (uint8_t i = 0; i < 3; i++)
                world_power_off(s->w, i);
        expect(s, world_restore_copy(s->w, 0, s->seed % 5 == 0), "nothing to put back");
        world_trouble(s->w, 0, (struct trouble){0});
        for (uint8_t i = 0; i < 3; i++)
                world_disk(s->w, i, i ? span_ms(150) : SPAN_ZERO, false);
        stage_run(s, span_s(1));
        for (uint8_t i = 0; i < 3; i++)
                world_power_on(s->w, i);
        stage_run(s, span_s(5));
        for (uint8_t i = 1; i < 3; i++)
                world_disk(s->w, i, SPAN_ZERO, false);
        stage_run(s, span_s(20));
        expect_current(s, 7);
        expect_writes(s, span_ms(100));
}

/* Tests K7. An operator's choice of alpha's data ends as soon as a replica has joined. If alpha's data is
 * then restored from a backup, the restored data must not count as chosen. */
static void restored_after_the_choice(struct stage *s)
{
        choose_what_alpha_has(s);
        join_engines(s);
        for (int ms = 0; ms < 2000 && stage_current(s) != 5; ms++)
                stage_run(s, span_ms(1));
        expect_current(s, 5);
        stage_wait_some(s, span_ms(500));
        world_power_off(s->w, 0);
        expect(s, world_restore_copy(s->w, 0, false), "nothing to put back");
        stage_run(s, span_ms(100));
        world_power_on(s->w, 0);
        stage_run(s, span_s(3));
        world_trouble(s->w, 0, (struct trouble){0});
        world_power_on(s->w, 1);
        stage_run(s, span_s(20));
        expect_current(s, 7);
        expect_writes(s, span_ms(100));
}

const struct scenario scenarios_replaced[] = {
        PLAY("copies-backup-is-put-back", "K7: it is not current", backup_is_put_back),
        PLAY("copies-replaced-as-it-joined", "K7: an old document does not make it a new copy",
             replaced_as_it_joined),
        {"copies-asked-out-in-vain",
         "K7: what was only proposed does not make it a new copy",
         {.nodes = 5, .copies = 1, .arbiter = &arbiter_witness},
         asked_out_in_vain},
        PLAY("copies-restored-beside-an-old-choice", "K7: what was chosen is not what was restored since",
             restored_beside_an_old_choice),
        PLAY("copies-restored-after-the-choice", "K7: a choice is used up once another copy has joined",
             restored_after_the_choice),
        {0}};
