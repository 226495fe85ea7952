/* Scenarios for rules whose removal random schedules do not detect. Each needs several events in a particular
 * order within a few milliseconds (tests/rules/README.md). */
#include "scenarios/scenario.h"

/* Tests rule 1: a vote is on disk before it is sent. The voter's disk is slow, and the voter loses power
 * before the vote is saved. After the reboot, it does not remember the vote when another candidate asks in
 * the same term. */
static void vote_lost_with_its_disk(struct stage *s)
{
        expect(s, world_leader(s->w) == 0, "node 0 does not lead");
        world_disk(s->w, 1, span_ms(400), false);
        world_isolate(s->w, 2, true);
        stage_wait_some(s, span_ms(200));
        world_kill_core(s->w, 0, span_ms(1)); /* the new core starts an election at once */
        stage_run(s, span_ms(180));           /* a vote would be sent with the next heartbeat */
        world_power_off(s->w, 1);
        world_cut_pair(s->w, 0, 1, true);
        world_cut_pair(s->w, 1, 2, false);
        world_disk(s->w, 1, SPAN_ZERO, false);
        stage_run(s, span_ms(5));
        world_power_on(s->w, 1);
        stage_run(s, span_s(3));
        world_isolate(s->w, 0, false);
        expect_settles(s, span_s(5));
}

/* Tests rule 1. A node that has just started does not know when it last acknowledged a leader. In its vote,
 * it must assume that it did so right before its start. */
static void voter_reboots_and_votes(struct stage *s)
{
        expect(s, world_leader(s->w) == 0, "node 0 does not lead");
        stage_wait_some(s, span_ms(100));
        world_cut_pair(s->w, 0, 2, true);
        stage_run(s, span_ms(260)); /* node 2 requests votes in vain, as node 1 hears the leader */
        world_power_off(s->w, 1);
        stage_run(s, span_ms(2));
        world_cut_pair(s->w, 0, 1, true);
        world_power_on(s->w, 1);
        stage_run(s, span_s(2));
        expect(s, world_holder(s->w, 0) != 0, "cut off, it still holds group0");
        world_isolate(s->w, 0, false);
        expect_settles(s, span_s(5));
}

/* Tests rule 5. A held group that is missing from the new core's configuration must be released, not
 * forgotten. Found by seed 300. */
static void group_vanishes_from_the_file(struct stage *s)
{
        stage_wait_some(s, span_ms(100));
        world_configure(s->w, 1, 4, false);
        world_kill_core(s->w, 1, span_ms(20));
        stage_run(s, span_s(1));
        /* the group is configured again; the node must remember that it held it */
        world_configure(s->w, 1, 0, true);
        stage_run(s, span_s(3));
        expect_settles(s, span_s(5));
        expect(s, world_both_held(s->w, 1).us == 0, "two held group1");
}

/* Like group_vanishes_from_the_file(), but the group does not return to the node's configuration. The node
 * must report the release once the supervisor has stopped the group. */
static void group_stays_out_of_the_file(struct stage *s)
{
        stage_wait_some(s, span_ms(100));
        world_configure(s->w, 1, 4, false);
        world_kill_core(s->w, 1, span_ms(20));
        stage_run(s, span_s(4));
        uint8_t holder = world_holder(s->w, 1);
        expect(s, holder != NODE_NONE && holder != 1, "group1 is not held elsewhere");
        expect(s, world_both_held(s->w, 1).us == 0, "two held group1");
}

/* Restarts havend with a configuration that lacks the running group. havend cannot stop a group that it does
 * not know, so no other node may start the group. */
static void start_with_a_file_without_the_group(struct stage *s)
{
        stage_wait_some(s, span_ms(100));
        world_configure(s->w, 1, 4, false);
        world_restart_haven(s->w, 1, span_ms(20));
        stage_run(s, span_s(4));
        expect(s, world_both_held(s->w, 1).us == 0, "two held group1");
}

static void reload_is_the_first_to_name(struct stage *s)
{
        start_with_a_file_without_the_group(s);
        world_configure(s->w, 1, 0, true);
        stage_run(s, span_s(2));
        expect(s, world_holder(s->w, 1) != 1, "group1 was not let go");
        expect_settles(s, span_s(5));
}

static void next_core_is_the_first_to_name(struct stage *s)
{
        start_with_a_file_without_the_group(s);
        world_configure(s->w, 1, 0, false);
        world_kill_core(s->w, 1, span_ms(20));
        stage_run(s, span_s(2));
        expect(s, world_holder(s->w, 1) != 1, "group1 was not let go");
        expect_settles(s, span_s(5));
}

/* Partitions two nodes that both know that the group was released, so that each could assign the group to
 * itself. Found by seed 356 with --data. */
static void released_data_of_a_split_pair(struct stage *s)
{
        stage_order(s, ORDER_STOP, 0, NODE_NONE, SPAN_ZERO);
        stage_run(s, span_s(1));
        expect_holder(s, 0, NODE_NONE);
        stage_order(s, ORDER_START, 0, NODE_NONE, SPAN_ZERO);
        stage_run(s, span_us((int64_t)s->seed * 300));
        world_cut_pair(s->w, 0, 1, true);
        stage_run(s, span_s(4));
        expect(s, world_both_held(s->w, 0).us == 0, "both run the data of group0");
        world_cut_pair(s->w, 0, 1, false);
        expect_settles(s, span_s(5));
}

/* Checks that the remaining time of a standby period carries over to the next leader. */
static void standby_outlives_leaders(struct stage *s)
{
        stage_order(s, ORDER_STANDBY, 0, 2, span_s(20));
        stage_run(s, span_s(1));
        for (uint8_t i = 0; i < 2; i++) {
                stage_run(s, span_s(8));
                world_power_off(s->w, i);
                stage_run(s, span_s(1));
                world_power_on(s->w, i);
        }
        stage_run(s, span_s(8));
        const struct cluster *brain = world_brain(s->w, 2);
        expect(s, !cluster_document(brain)->member[2].standby, "its standby began anew with each leader");
}

const struct scenario scenarios_rules[] = {
        {"vote-lost-with-its-disk", "a vote that was told is on disk", {.nodes = 3}, vote_lost_with_its_disk},
        {"voter-reboots-and-votes-at-once",
         "its start counts as an answer",
         {.nodes = 3, .groups = 3},
         voter_reboots_and_votes},
        {"reload-is-the-first-to-name-the-group",
         "rule 13: a later boot has let go of a group when it has stopped it",
         {.nodes = 3, .data = true},
         reload_is_the_first_to_name},
        {"next-core-is-the-first-to-name-the-group",
         "rule 13: a later boot has let go of a group when it has stopped it",
         {.nodes = 3, .data = true},
         next_core_is_the_first_to_name},
        {"group-vanishes-from-the-file",
         "what cannot be named is let go of, not forgotten",
         {.nodes = 3},
         group_vanishes_from_the_file},
        {"group-stays-out-of-the-file",
         "and others have it once it was let go of",
         {.nodes = 3},
         group_stays_out_of_the_file},
        {"released-data-of-a-split-pair",
         "what a weak vote committed alone is doubted",
         {.nodes = 2, .data = true},
         released_data_of_a_split_pair},
        {"standby-outlives-leaders",
         "the time left goes on under the next leader",
         {.nodes = 3},
         standby_outlives_leaders},
        {0},
};
