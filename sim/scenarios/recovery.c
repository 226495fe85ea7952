/* Scenarios in which a group fails on all of its nodes, and must return without a command. */
#include "scenarios/scenario.h"

#include <string.h>

enum { ALPHA, BETA, GAMMA };

/* The longest delay between two attempts on one node, and the time for a start. */
#define RECOVERY_TIME span_s(11)

static void set_starts_failing(struct scenario_context *s, unsigned nodes)
{
        for (uint8_t node = 0; node < 3; node++)
                world_set_service_faults(s->w, node,
                                         (struct service_faults){.start_fails = nodes >> node & 1});
}

/* Makes the group fail where it runs, while no node can start it. */
static void fail_everywhere(struct scenario_context *s, uint8_t group, span length)
{
        scenario_run_for_fraction_of(s, span_ms(100));
        set_starts_failing(s, 7);
        world_reset_stats(s->w);
        for (uint8_t node = 0; node < 3; node++)
                world_fail_group(s->w, node, group);
        scenario_run_for(s, length);
}

static uint64_t failure_records(struct scenario_context *s, uint8_t group)
{
        const struct cluster *leader = world_node_cluster(s->w, world_leader(s->w));

        return document_find_group_const(cluster_document(leader), world_group_id(group))->failed;
}

static void expect_served(struct scenario_context *s, uint8_t group, uint64_t nodes)
{
        scenario_run_for(s, RECOVERY_TIME);
        scenario_expect(s, world_nodes_that_served(s->w, group) == nodes,
                        "group%u was served by the nodes %#x", group,
                        (unsigned)world_nodes_that_served(s->w, group));
}

static void test_one_node_recovers(struct scenario_context *s)
{
        uint8_t node = (uint8_t)(s->seed % 3);

        fail_everywhere(s, 0, span_s(30 + (int64_t)s->seed % 10));
        scenario_expect(s, world_start_count(s->w, 0) <= 21, "the group was started %u times",
                        world_start_count(s->w, 0));
        set_starts_failing(s, 7 & ~(1U << node));
        expect_served(s, 0, 1U << node);
        scenario_expect_holder(s, 0, node);
}

static void test_records_prevent_failback(struct scenario_context *s)
{
        fail_everywhere(s, 0, span_s(3));
        set_starts_failing(s, 1U << ALPHA | 1U << GAMMA);
        expect_served(s, 0, 1U << BETA);
        set_starts_failing(s, 0);
        scenario_run_for(s, span_s(61));
        scenario_expect_holder(s, 0, BETA);
        scenario_expect(s, failure_records(s, 0) == (1U << ALPHA | 1U << GAMMA),
                        "the failure records are wrong");
        world_power_off(s->w, BETA);
        scenario_run_for(s, span_s(3));
        scenario_expect_other_holder(s, 0, BETA);
}

/* Leaves the group on beta, with a failure record for alpha and without a third node. */
static void fail_over_to_last_node(struct scenario_context *s, uint8_t group)
{
        scenario_issue_command(s, COMMAND_STANDBY, 0, GAMMA, SPAN_ZERO);
        scenario_run_for(s, span_s(3));
        world_fail_group(s->w, ALPHA, group);
        scenario_run_for(s, span_s(5));
        scenario_expect_holder(s, group, BETA);
        world_reset_stats(s->w);
}

static void test_owner_out_of_service(struct scenario_context *s)
{
        fail_over_to_last_node(s, 0);
        world_set_degraded(s->w, BETA, 0, true);
        scenario_run_for(s, RECOVERY_TIME);
        world_set_out_of_service(s->w, ALPHA, 0, true);
        scenario_run_for(s, span_s(1));
        world_set_out_of_service(s->w, BETA, 0, true);
        scenario_run_for(s, RECOVERY_TIME);
        scenario_expect(s, world_start_count(s->w, 0) == 0, "the group moved although that could not help");
        world_set_out_of_service(s->w, ALPHA, 0, false);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 0, ALPHA);
}

static void test_owner_out_of_service_beside_degraded_nodes(struct scenario_context *s)
{
        scenario_issue_command(s, COMMAND_STANDBY, 0, GAMMA, SPAN_ZERO);
        scenario_run_for(s, RECOVERY_TIME);
        scenario_expect_holder(s, 0, ALPHA);
        world_set_degraded(s->w, BETA, 0, true);
        scenario_run_for(s, span_s(1));
        world_set_out_of_service(s->w, ALPHA, 0, true);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 0, BETA);
        world_reset_stats(s->w);
        world_set_out_of_service(s->w, BETA, 0, true);
        scenario_run_for(s, RECOVERY_TIME);
        scenario_expect(s, world_start_count(s->w, 0) == 0, "the group moved although that could not help");
}

static void test_owner_out_of_service_while_starts_fail(struct scenario_context *s)
{
        fail_over_to_last_node(s, 0);
        set_starts_failing(s, 1U << ALPHA);
        world_set_out_of_service(s->w, BETA, 0, true);
        scenario_run_for(s, span_s(60));
        scenario_expect(s, world_start_count(s->w, 0) <= 22, "the group was started %u times",
                        world_start_count(s->w, 0));
        set_starts_failing(s, 0);
        scenario_run_for(s, RECOVERY_TIME);
        scenario_expect_holder(s, 0, ALPHA);
}

static void test_owner_out_of_service_with_failed_dependent(struct scenario_context *s)
{
        fail_over_to_last_node(s, 1);
        world_set_service_faults(s->w, ALPHA, (struct service_faults){.broken_groups = 1U << 1});
        world_set_out_of_service(s->w, BETA, 0, true);
        world_set_out_of_service(s->w, BETA, 1, true);
        scenario_run_for(s, span_s(30));
        scenario_expect_holder(s, 0, ALPHA);
        scenario_expect(s, world_start_count(s->w, 0) == 1, "group0 was started %u times",
                        world_start_count(s->w, 0));
}

static void test_nodes_take_turns(struct scenario_context *s)
{
        fail_everywhere(s, 0, span_s(3));
        for (uint8_t node = ALPHA; node < (uint8_t)GAMMA; node++)
                world_set_service_faults(
                        s->w, node, (struct service_faults){.start_fails = 1, .start_delay = span_s(12)});
        scenario_run_for(s, span_s(15));
        world_set_service_faults(s->w, GAMMA, (struct service_faults){0});
        scenario_run_for(s, span_s(15));
        expect_served(s, 0, 1U << GAMMA);
}

static void test_last_node_keeps_crashing(struct scenario_context *s)
{
        scenario_issue_command(s, COMMAND_STANDBY, 0, BETA, SPAN_ZERO);
        scenario_issue_command(s, COMMAND_STANDBY, 0, GAMMA, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        for (int i = 0; i < 10; i++) {
                world_reset_stats(s->w);
                world_fail_group(s->w, ALPHA, 0);
                scenario_run_for(s, span_s(3));
                scenario_expect(s, world_nodes_that_served(s->w, 0) == 1U << ALPHA,
                                "no restart after crash %d", i);
        }
        world_reset_stats(s->w);
        for (int i = 0; i < 100; i++) {
                world_fail_group(s->w, ALPHA, 0);
                scenario_run_for(s, span_ms(200));
        }
        scenario_expect(s, world_start_count(s->w, 0) <= 10, "the group was started %u times in 20 s",
                        world_start_count(s->w, 0));
}

static void test_group_stays_down(struct scenario_context *s)
{
        fail_everywhere(s, 0, span_s(3));
        set_starts_failing(s, 0);
        expect_served(s, 0, 0);
        scenario_issue_command(s, COMMAND_CLEAR, 0, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        scenario_expect_holder(s, 0, ALPHA);
}

static void test_changed_definition(struct scenario_context *s)
{
        world_fail_group(s->w, ALPHA, 0);
        scenario_run_for(s, span_s(1));
        scenario_expect(s, failure_records(s, 0) == 1U << ALPHA, "the failure was not recorded");
        for (uint8_t node = 0; node < 3; node++)
                world_configure_node(s->w, node, 1, true);
        scenario_run_for(s, span_s(1));
        scenario_expect(s, failure_records(s, 0) == 0, "the failure of the old definition is still recorded");
}

static void test_failure_reported_after_change(struct scenario_context *s)
{
        uint8_t owner = world_leader(s->w) == ALPHA ? BETA : ALPHA;

        scenario_issue_command(s, COMMAND_MOVE, 0, owner, SPAN_ZERO);
        scenario_run_for(s, span_s(2));
        scenario_expect_holder(s, 0, owner);
        world_fail_group(s->w, owner, 0);
        for (uint8_t node = 0; node < 3; node++)
                world_configure_node(s->w, node, 1, true);
        scenario_run_for(s, span_s(3));
        scenario_expect(s, failure_records(s, 0) == 0, "the failure of the old definition is still recorded");
        for (uint8_t node = 0; node < 3; node++)
                world_fail_group(s->w, node, 0);
        scenario_run_for(s, span_s(1));
        scenario_expect(s, failure_records(s, 0) != 0, "the failure of the new definition was not recorded");
}

static void test_all_instances_return(struct scenario_context *s)
{
        fail_everywhere(s, 2, span_s(30));
        scenario_expect(s, world_start_count(s->w, 2) <= 27, "the group was started %u times",
                        world_start_count(s->w, 2));
        set_starts_failing(s, 0);
        scenario_run_for(s, RECOVERY_TIME);
        for (uint8_t node = 0; node < 3; node++)
                scenario_expect(s, world_node_runs_group(s->w, node, 2), "group2 is missing on node %u",
                                node);
}

static void test_limited_instances_return(struct scenario_context *s)
{
        fail_everywhere(s, 2, span_s(5));
        set_starts_failing(s, 0);
        scenario_run_for(s, RECOVERY_TIME);
        world_reset_stats(s->w);
        scenario_run_for(s, RECOVERY_TIME);
        int running = 0;
        for (uint8_t node = 0; node < 3; node++)
                running += world_node_runs_group(s->w, node, 2);
        scenario_expect(s, running == 2 && world_start_count(s->w, 2) == 0,
                        "%d instances run, after %u more starts", running, world_start_count(s->w, 2));
}

/* The only instance of group2 begins on gamma. */
static void test_instance_leaves_unfit_node(struct scenario_context *s)
{
        (s->seed % 2 ? world_set_prerequisite_missing : world_set_degraded)(s->w, GAMMA, 2, true);
        scenario_run_for(s, span_s(1));
        scenario_expect(s, world_node_serves_group(s->w, ALPHA, 2) && !world_node_runs_group(s->w, GAMMA, 2),
                        "the instance has not moved to alpha");
}

/* The only up-to-date copy is replaced by a backup, on a node that has a failure record. */
static void test_lost_data_is_not_called_a_failure(struct scenario_context *s)
{
        char text[CLUSTER_TEXT_SIZE];

        world_back_up_data(s->w, ALPHA);
        world_cut_replication(s->w, ALPHA, BETA, true);
        world_cut_replication(s->w, ALPHA, GAMMA, true);
        scenario_run_for(s, span_s(3));
        fail_everywhere(s, 0, span_s(3));
        world_power_off(s->w, ALPHA);
        world_restore_data(s->w, ALPHA, false);
        set_starts_failing(s, 0);
        world_power_on(s->w, ALPHA);
        scenario_run_for(s, RECOVERY_TIME);
        enum group_state state = cluster_group_state(world_node_cluster(s->w, world_leader(s->w)), 0,
                                                     (instant){INT64_MAX / 2}, text, sizeof(text));
        scenario_expect(s, state == GROUP_BLOCKED && strstr(text, "--accept-loss"),
                        "unexpected status of group0: %s", text);
}

/* The frozen service keeps a lock, without which no other node can start the group. */
static void test_frozen_group_releases_lock(struct scenario_context *s)
{
        set_starts_failing(s, 1U << BETA | 1U << GAMMA);
        world_set_prerequisite_missing(s->w, ALPHA, 0, true);
        scenario_run_for(s, span_s(1));
        scenario_expect(s, world_is_frozen(s->w, ALPHA, 0), "group0 is not frozen");
        scenario_run_for(s, span_s(3));
        scenario_expect(s, !world_is_frozen(s->w, ALPHA, 0), "group0 is still frozen");
        set_starts_failing(s, 0);
        scenario_run_for(s, RECOVERY_TIME);
        scenario_expect_other_holder(s, 0, ALPHA);
}

/* group1 depends on group0, and fails wherever it runs. */
static void test_dependent_fails_everywhere(struct scenario_context *s)
{
        for (int i = 0; i < 3; i++) {
                world_fail_group(s->w, world_group_holder(s->w, 1), 1);
                if (i < 2)
                        scenario_run_for(s, span_s(1));
        }
        uint8_t node = world_group_holder(s->w, 0);
        world_reset_stats(s->w);
        set_starts_failing(s, 7);
        scenario_run_for(s, span_s(20));
        set_starts_failing(s, 0);
        expect_served(s, 1, 1U << node);
        scenario_expect(s, world_time_without_service(s->w, 0).us == 0, "group1 has interrupted group0");
}

/* --- Groups with storage (rule 52) --- */

/* Returns the node that holds group0 after it has failed everywhere. */
static uint8_t hold_group(struct scenario_context *s)
{
        fail_everywhere(s, 0, span_s(10));
        uint8_t holder = world_group_holder(s->w, 0);
        scenario_expect(s, holder != NODE_NONE, "the storage runs nowhere");
        world_reset_stats(s->w);
        return holder == NODE_NONE ? ALPHA : holder;
}

static void expect_still(struct scenario_context *s, uint8_t holder, span length)
{
        world_reset_stats(s->w);
        scenario_run_for(s, length);
        scenario_expect(s, world_start_count(s->w, 0) == 0, "the storage was started %u times",
                        world_start_count(s->w, 0));
        scenario_expect_holder(s, 0, holder);
}

static void test_held_group_recovers_in_place(struct scenario_context *s)
{
        uint8_t holder = hold_group(s);
        char text[CLUSTER_TEXT_SIZE];

        expect_still(s, holder, span_s(20));
        enum group_state state =
                cluster_group_state(world_node_cluster(s->w, holder), 0, (instant){0}, text, sizeof(text));
        scenario_expect(s, state == GROUP_FAILED && strstr(text, "its storage stays on"),
                        "unexpected status of group0: %s", text);
        set_starts_failing(s, 0);
        expect_served(s, 0, 1U << holder);
        scenario_expect(s, world_start_count(s->w, 0) == 0, "the storage was restarted");
}

static void test_held_group_survives_core_restarts(struct scenario_context *s)
{
        uint8_t holder = hold_group(s);

        for (uint8_t node = 0; node < 3; node++) {
                world_kill_core(s->w, node, span_ms(10));
                expect_still(s, holder, span_s(5));
        }
}

static void test_other_nodes_are_tried_rarely(struct scenario_context *s)
{
        uint8_t holder = hold_group(s), other = (uint8_t)((holder + 1 + s->seed % 2) % 3);

        set_starts_failing(s, 7 & ~(1U << other));
        expect_still(s, holder, span_s(580));
        scenario_run_for(s, span_s(30));
        expect_served(s, 0, 1U << other);
}

static void test_changed_node_is_tried(struct scenario_context *s)
{
        uint8_t holder = hold_group(s), other = (uint8_t)((holder + 1 + s->seed / 3 % 2) % 3);

        if (s->seed % 3 == 0)
                world_power_off(s->w, other);
        else if (s->seed % 3 == 1)
                scenario_issue_command(s, COMMAND_STANDBY, 0, other, SPAN_ZERO);
        else
                world_set_verification(s->w, other, VERIFICATION_FAILED);
        scenario_run_for(s, span_s(10));
        scenario_expect(s, world_group_holder(s->w, 0) != other, "the node was tried before its repair");
        set_starts_failing(s, 7 & ~(1U << other));
        if (s->seed % 3 == 0)
                world_power_on(s->w, other);
        else if (s->seed % 3 == 1)
                scenario_issue_command(s, COMMAND_ONLINE, 0, other, SPAN_ZERO);
        else
                world_set_verification(s->w, other, VERIFICATION_PASSED);
        expect_served(s, 0, 1U << other);
}

static void test_old_failure_does_not_hold_group(struct scenario_context *s)
{
        fail_over_to_last_node(s, 0);
        scenario_run_for(s, span_s(60));
        set_starts_failing(s, 1U << BETA);
        world_fail_group(s->w, BETA, 0);
        scenario_run_for(s, span_s(2));
        scenario_expect(s, world_node_serves_group(s->w, ALPHA, 0), "alpha was not tried");
}

static void test_held_group_leaves_its_node(struct scenario_context *s)
{
        uint8_t holder = hold_group(s);

        if (s->seed % 2)
                world_power_off(s->w, holder);
        else
                scenario_issue_command(s, COMMAND_STANDBY, 0, holder, SPAN_ZERO);
        set_starts_failing(s, 1U << holder);
        scenario_run_for(s, RECOVERY_TIME);
        scenario_expect_other_holder(s, 0, holder);
}

/* group1 must run beside group0, so the leader has no use for the nodes without a failure record. */
static void test_held_dependent(struct scenario_context *s)
{
        for (uint8_t node = 0; node < 3; node++)
                world_set_service_faults(s->w, node, (struct service_faults){.broken_groups = 1U << 1});
        world_fail_group(s->w, world_group_holder(s->w, 1), 1);
        scenario_run_for(s, span_s(10));
        expect_still(s, world_group_holder(s->w, 0), span_s(20));
        scenario_expect(s, world_start_count(s->w, 1) == 0, "group1 was started again");
        scenario_expect_holder(s, 1, world_group_holder(s->w, 0));
}

#define RECOVERY_CONFIG(...) {.nodes = 3, .failures_persist = true, __VA_ARGS__}

const struct scenario scenarios_recovery[] = {
        {"retry-finds-recovered-node", "a group that has failed everywhere is retried, at a limited rate",
         RECOVERY_CONFIG(), test_one_node_recovers},
        {"retry-database", "a database that has failed everywhere is retried",
         RECOVERY_CONFIG(.replicated = 1), test_last_node_keeps_crashing},
        {"retry-keeps-records", "a failure record prevents a failback, but not a failover", RECOVERY_CONFIG(),
         test_records_prevent_failback},
        {"retry-leaves-cut-off-node",
         "a failure record does not keep a group on a node that serves no clients", RECOVERY_CONFIG(),
         test_owner_out_of_service},
        {"retry-database-leaves-cut-off-node",
         "a failure record does not keep a database on a node that serves no clients",
         RECOVERY_CONFIG(.replicated = 1), test_owner_out_of_service},
        {"retry-stopped-database-prefers-degraded-node",
         "a degraded replica takes over from a node that serves no clients", RECOVERY_CONFIG(.replicated = 1),
         test_owner_out_of_service_beside_degraded_nodes},
        {"retry-continues-beside-cut-off-node",
         "a group on a node that serves no clients is retried elsewhere, at a limited rate",
         RECOVERY_CONFIG(), test_owner_out_of_service_while_starts_fail},
        {"retry-dependent-leaves-cut-off-node",
         "a failed dependent does not keep a group on a node that serves no clients",
         RECOVERY_CONFIG(.constraints = CONSTRAINT_SAME_NODE),
         test_owner_out_of_service_with_failed_dependent},
        {"retry-takes-turns", "slow failures on preferred nodes do not keep a group from a recovered node",
         RECOVERY_CONFIG(), test_nodes_take_turns},
        {"retry-last-node", "a group that keeps crashing on the last node is started again after 2 s",
         RECOVERY_CONFIG(), test_last_node_keeps_crashing},
        {"retry-give-up", "with 'give-up', a group that has failed everywhere waits for 'haven clear'",
         RECOVERY_CONFIG(.policy.gives_up = true), test_group_stays_down},
        {"retry-changed-definition", "a changed definition discards the failure records", RECOVERY_CONFIG(),
         test_changed_definition},
        {"retry-late-failure-report",
         "a failure that reaches the leader just after a change is discarded too", RECOVERY_CONFIG(),
         test_failure_reported_after_change},
        {"retry-everywhere", "an 'everywhere' group that has failed on all nodes returns on all nodes",
         RECOVERY_CONFIG(.groups = 3, .everywhere = true), test_all_instances_return},
        {"retry-instances", "a group with 'instances' returns with that number of instances",
         RECOVERY_CONFIG(.groups = 3, .everywhere = true, .policy.instances = 2),
         test_limited_instances_return},
        {"instance-leaves-unfit-node",
         "an instance moves from a degraded or disconnected node to a healthy one",
         RECOVERY_CONFIG(.groups = 3, .everywhere = true, .policy.instances = 1),
         test_instance_leaves_unfit_node},
        {"retry-hides-no-data-loss", "a failed database without an up-to-date copy is reported as blocked",
         RECOVERY_CONFIG(.replicated = 1), test_lost_data_is_not_called_a_failure},
        {"retry-after-frozen-owner", "a frozen group stops if its successor cannot start",
         RECOVERY_CONFIG(.freeze_timeout = {45000000}, .start_min = {1500000}),
         test_frozen_group_releases_lock},
        {"retry-dependent", "a dependent group that fails everywhere does not stop the group that it follows",
         RECOVERY_CONFIG(.constraints = CONSTRAINT_SAME_NODE), test_dependent_fails_everywhere},
        {"hold-still", "a group with storage that has failed everywhere is retried in place",
         RECOVERY_CONFIG(.storage = true), test_held_group_recovers_in_place},
        {"hold-database", "a database stays the primary while its service fails everywhere",
         RECOVERY_CONFIG(.storage = true, .replicated = 1), test_held_group_recovers_in_place},
        {"hold-core-restarts", "a restart of haven-core does not move a held group",
         RECOVERY_CONFIG(.storage = true), test_held_group_survives_core_restarts},
        {"hold-ten-minutes", "a held group is tried on the other nodes after ten minutes",
         RECOVERY_CONFIG(.storage = true, .heartbeat = {1000000}, .dead = {5000000}),
         test_other_nodes_are_tried_rarely},
        {"hold-changed-node", "a held group is tried on a node that may have been repaired",
         RECOVERY_CONFIG(.storage = true), test_changed_node_is_tried},
        {"hold-new-failure", "after a group has worked, its next failure is tried elsewhere at once",
         RECOVERY_CONFIG(.storage = true), test_old_failure_does_not_hold_group},
        {"hold-lost-node", "a held database leaves a node that fails or is put in standby",
         RECOVERY_CONFIG(.storage = true, .replicated = 1), test_held_group_leaves_its_node},
        {"hold-dependent", "a dependent group with storage is held beside the group that it follows",
         RECOVERY_CONFIG(.storage = true, .constraints = CONSTRAINT_SAME_NODE), test_held_dependent},
        {0}};
