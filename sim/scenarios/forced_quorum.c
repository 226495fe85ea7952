/* Scenarios in which a majority of the voters is lost, an operator confirms that the nodes are off, and the
 * nodes return (docs/internals/rules.md, rule 48). */
#include "scenarios/replication_helpers.h"

#include "world/arbiter_model.h"

#include <string.h>

enum { ALPHA, BETA, GAMMA, DELTA, EPSILON };

#define COMMAND_TIME span_s(7) /* the wait for a leader, an election and a start */

/* The operator's clock is far ahead of the term, as it is in reality. */
static void confirm_off(struct scenario_context *s, uint8_t by, uint8_t node)
{
        world_issue_command(s->w, by,
                            (struct cluster_command){
                                    .type = COMMAND_CONFIRM_OFF,
                                    .id = world_random(s->w, 1 << 30) + 1,
                                    .node = node,
                                    .wall_clock_s = 200000000 + (uint32_t)(world_now(s->w).us / 1000000)});
        scenario_run_for(s, COMMAND_TIME);
}

static uint64_t all_but(const struct scenario_context *s, uint8_t node)
{
        return world_all_nodes(s->w) & ~(1ULL << node);
}

static bool has_arbiter(const struct scenario_context *s)
{
        return !__builtin_parityll(world_all_nodes(s->w));
}

static void cut_arbiter(struct scenario_context *s, bool cut)
{
        for (uint8_t i = 0; has_arbiter(s) && world_all_nodes(s->w) >> i; i++)
                world_cut_arbiter_link(s->w, i, cut);
}

static void set_power(struct scenario_context *s, uint64_t nodes, bool on)
{
        for (; nodes; nodes &= nodes - 1)
                (on ? world_power_on : world_power_off)(s->w, (uint8_t)__builtin_ctzll(nodes));
}

static void lose(struct scenario_context *s, uint64_t nodes)
{
        scenario_run_for_fraction_of(s, span_ms(100));
        cut_arbiter(s, true);
        set_power(s, nodes, false);
        scenario_run_for(s, span_s(4));
}

/* Confirms each node, and expects that no group runs before the last confirmation. */
static void confirm_all_off(struct scenario_context *s, uint8_t by, uint64_t nodes)
{
        for (; nodes; nodes &= nodes - 1) {
                scenario_expect_holder(s, 1, NODE_NONE);
                confirm_off(s, by, (uint8_t)__builtin_ctzll(nodes));
        }
}

/* Loses all nodes but one, which depends on the seed, and returns that node. */
static uint8_t recover_on_one_node(struct scenario_context *s)
{
        uint8_t survivor = (uint8_t)(s->seed % (uint64_t)__builtin_popcountll(world_all_nodes(s->w)));

        lose(s, all_but(s, survivor));
        confirm_all_off(s, survivor, all_but(s, survivor));
        scenario_expect_holder(s, 0, survivor);
        scenario_expect_holder(s, 1, survivor);
        return survivor;
}

/* Expects that all nodes vote again, and that the cluster survives the loss of `node`. */
static void expect_whole_cluster(struct scenario_context *s, uint8_t node)
{
        scenario_run_for(s, span_s(10));
        scenario_expect(s, world_has_voters(s->w, world_all_nodes(s->w)), "not all nodes vote again");
        scenario_expect_settled_within(s, span_s(5));
        world_power_off(s->w, node);
        scenario_run_for(s, span_s(5));
        scenario_issue_command(s, COMMAND_CONFIRM_OFF, 0, node, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
        scenario_expect_other_holder(s, 1, node);
}

static void expect_remedy(struct scenario_context *s, uint8_t node, const char *expected)
{
        char text[256] = "";

        (void)cluster_lost_quorum_remedy(world_node_cluster(s->w, node), text, sizeof(text));
        scenario_expect(s, expected ? strstr(text, expected) != nullptr : !text[0], "the remedy is \"%s\"",
                        text);
}

static void test_nodes_return_together(struct scenario_context *s)
{
        uint8_t survivor = recover_on_one_node(s);

        world_power_off(s->w, survivor);
        world_power_on(s->w, survivor);
        scenario_expect_settled_within(s, span_s(3));
        scenario_run_for_fraction_of(s, span_ms(100));
        world_reset_stats(s->w);
        cut_arbiter(s, false);
        set_power(s, all_but(s, survivor), true);
        scenario_run_for(s, span_s(5));
        scenario_expect(s, world_move_count(s->w, 1) == 0, "group1 moved when the nodes returned");
        scenario_expect_max_outage(s, 1, SPAN_ZERO);
        expect_whole_cluster(s, survivor);
}

static void test_nodes_return_reinstalled(struct scenario_context *s)
{
        uint8_t survivor = recover_on_one_node(s);

        for (uint64_t left = all_but(s, survivor); left; left &= left - 1)
                world_delete_state_file(s->w, (uint8_t)__builtin_ctzll(left));
        if (has_arbiter(s))
                world_change_arbiter_state(s->w, ARBITER_STATE_DELETE);
        cut_arbiter(s, false);
        set_power(s, all_but(s, survivor), true);
        expect_whole_cluster(s, survivor);
}

static void test_all_nodes_boot_together(struct scenario_context *s)
{
        uint8_t survivor = recover_on_one_node(s);

        world_power_off(s->w, survivor);
        set_power(s, world_all_nodes(s->w), true);
        expect_whole_cluster(s, survivor);
}

static void issue_for_both_groups(struct scenario_context *s, enum cluster_command_type type)
{
        scenario_issue_command(s, type, 0, NODE_NONE, SPAN_ZERO);
        scenario_issue_command(s, type, 1, NODE_NONE, SPAN_ZERO);
        scenario_run_for(s, span_s(1));
}

/* A majority that does not hear of the survivor runs the groups too. The groups are therefore stopped in the
 * state of the lost nodes, and started only in that of the survivor. */
static uint8_t recover_and_start_groups(struct scenario_context *s)
{
        uint8_t survivor = (uint8_t)(s->seed % 3);

        issue_for_both_groups(s, COMMAND_STOP);
        lose(s, all_but(s, survivor));
        confirm_all_off(s, survivor, all_but(s, survivor));
        issue_for_both_groups(s, COMMAND_START);
        scenario_expect_holder(s, 1, survivor);
        return survivor;
}

/* The returning nodes reach the survivor only for a moment, which may end in the middle of an exchange. They
 * must then have either its state, or a term that it overrules. */
static void test_brief_contact(struct scenario_context *s)
{
        uint8_t survivor = recover_and_start_groups(s);

        world_power_off(s->w, survivor);
        set_power(s, world_all_nodes(s->w), true);
        scenario_run_for(s, span_us(60 * (int64_t)s->seed));
        world_isolate_node(s->w, survivor, true);
        scenario_run_for(s, span_s(5));
        world_isolate_node(s->w, survivor, false);
        expect_whole_cluster(s, survivor);
}

static void test_nodes_return_cut_off(struct scenario_context *s)
{
        uint8_t survivor = recover_and_start_groups(s);

        world_isolate_node(s->w, survivor, true);
        set_power(s, all_but(s, survivor), true);
        scenario_run_for(s, span_s(10));
        world_reset_stats(s->w);
        world_isolate_node(s->w, survivor, false);
        scenario_run_for(s, span_s(5));
        scenario_expect_max_outage(s, 1, SPAN_ZERO);
        expect_whole_cluster(s, survivor);
}

static void test_node_returns_to_arbiter_only(struct scenario_context *s)
{
        uint8_t survivor = recover_on_one_node(s), other = !survivor;

        scenario_run_for_fraction_of(s, span_ms(100));
        world_isolate_node(s->w, survivor, true);
        cut_arbiter(s, false);
        world_power_on(s->w, other);
        world_reset_stats(s->w);
        scenario_run_for(s, span_s(10));
        scenario_expect_max_outage(s, 0, SPAN_ZERO);
        scenario_expect(s, !cluster_is_voter(world_node_cluster(s->w, other), other),
                        "the returning node has not learned from the arbiter that it has no vote");
        world_isolate_node(s->w, survivor, false);
        expect_whole_cluster(s, survivor);
}

/* The first survivor has held more elections, but the later decision counts. */
static void test_survivor_is_lost_too(struct scenario_context *s)
{
        uint8_t first = recover_on_one_node(s), second = !first;

        for (int i = 0; i < 3; i++) {
                world_kill_core(s->w, first, span_ms(10));
                scenario_run_for(s, span_s(1));
        }
        world_power_off(s->w, first);
        world_power_on(s->w, second);
        scenario_run_for(s, span_s(4));
        confirm_all_off(s, second, 1ULL << first);
        scenario_expect_holder(s, 1, second);
        world_reset_stats(s->w);
        cut_arbiter(s, false);
        world_power_on(s->w, first);
        scenario_run_for(s, span_s(5));
        scenario_expect_max_outage(s, 1, SPAN_ZERO);
        expect_whole_cluster(s, second);
}

static void test_two_survivors(struct scenario_context *s)
{
        uint64_t lost = 1U << ALPHA | 1U << BETA | 1U << GAMMA;

        lose(s, lost);
        expect_remedy(s, EPSILON, "'haven confirm-off NODE' for each offline node on delta");
        confirm_all_off(s, s->seed % 2 ? DELTA : EPSILON, lost);
        scenario_expect_settled_within(s, span_s(1));
        scenario_expect(s, world_has_voters(s->w, 1U << DELTA | 1U << EPSILON),
                        "the survivors do not both vote");
        set_power(s, lost, true);
        expect_whole_cluster(s, DELTA);
}

static void test_audible_node_is_refused(struct scenario_context *s)
{
        scenario_cut_one_way(s, ALPHA, BETA, true);
        lose(s, 1U << GAMMA);
        confirm_off(s, ALPHA, GAMMA);
        confirm_off(s, ALPHA, BETA);
        confirm_off(s, ALPHA, ALPHA);
        scenario_expect_holder(s, 0, NODE_NONE);
}

static void test_confirmation_ends_with_a_heartbeat(struct scenario_context *s)
{
        lose(s, all_but(s, ALPHA));
        expect_remedy(s, ALPHA, "run 'haven confirm-off beta' and 'haven confirm-off gamma' on alpha");
        confirm_off(s, ALPHA, BETA);
        expect_remedy(s, ALPHA, "run 'haven confirm-off gamma' on alpha");
        scenario_cut_one_way(s, ALPHA, BETA, true);
        world_power_on(s->w, BETA);
        scenario_run_for(s, span_s(1));
        world_isolate_node(s->w, BETA, true);
        scenario_run_for(s, span_s(1));
        confirm_off(s, ALPHA, GAMMA);
        scenario_expect_holder(s, 0, NODE_NONE);
}

/* The arbiter answers, but supports the other node. */
static void test_arbiter_is_not_overruled(struct scenario_context *s)
{
        world_isolate_node(s->w, ALPHA, true);
        scenario_run_for(s, span_s(4));
        uint8_t leader = world_leader(s->w);
        expect_remedy(s, !leader, nullptr);
        confirm_off(s, !leader, leader);
        scenario_expect_holder(s, 0, leader);
        scenario_expect_holder(s, 1, leader);
}

static void test_reinstalled_nodes_are_online(struct scenario_context *s)
{
        lose(s, all_but(s, ALPHA));
        world_delete_state_file(s->w, BETA);
        world_delete_state_file(s->w, GAMMA);
        set_power(s, all_but(s, ALPHA), true);
        scenario_run_for(s, span_s(4));
        for (uint8_t i = 0; i < 3; i++)
                expect_remedy(s, i, "stop havend on beta, run 'haven confirm-off beta' on alpha");
        confirm_off(s, ALPHA, BETA);
        world_shut_down_node(s->w, BETA);
        confirm_all_off(s, ALPHA, 1U << BETA);
        scenario_expect_settled_within(s, span_s(1));
        world_power_off(s->w, BETA);
        world_power_on(s->w, BETA);
        expect_whole_cluster(s, ALPHA);
}

/* alpha is cut off first, so its state says that it runs group0 and has every write. */
static void lose_nodes_after_failover(struct scenario_context *s)
{
        world_isolate_node(s->w, ALPHA, true);
        scenario_run_for(s, span_s(3));
        scenario_expect_other_holder(s, 0, ALPHA);
        lose(s, all_but(s, ALPHA));
        world_isolate_node(s->w, ALPHA, false);
}

static void test_outdated_survivor_needs_accept_loss(struct scenario_context *s)
{
        lose_nodes_after_failover(s);
        confirm_all_off(s, ALPHA, all_but(s, ALPHA));
        scenario_run_for(s, span_s(5));
        scenario_expect_holder(s, 0, NODE_NONE);
        scenario_expect_holder(s, 1, ALPHA);
        world_allow_data_loss(s->w);
        scenario_issue_command(s, COMMAND_ACCEPT_LOSS, 0, ALPHA, SPAN_ZERO);
        scenario_expect_writes(s, span_s(3));
        scenario_run_for(s, span_s(1));
        cut_arbiter(s, false);
        set_power(s, all_but(s, ALPHA), true);
        scenario_run_for(s, span_s(20));
        scenario_expect_sync_set(s, world_all_nodes(s->w));
        expect_whole_cluster(s, ALPHA);
        scenario_expect_writes(s, span_s(3));
}

/* Every node reboots during the doubt, so each must have saved what it knew. */
static void test_doubt_ends_when_all_return(struct scenario_context *s)
{
        if (has_arbiter(s))
                world_cut_arbiter_link(s->w, ALPHA, true);
        lose_nodes_after_failover(s);
        confirm_all_off(s, ALPHA, all_but(s, ALPHA));
        for (uint8_t node = ALPHA; world_all_nodes(s->w) >> (node + 1); node++) {
                world_power_off(s->w, node);
                world_power_on(s->w, node);
                scenario_run_for(s, span_s(5));
                scenario_expect_holder(s, 0, NODE_NONE);
        }
        set_power(s, world_all_nodes(s->w), false);
        cut_arbiter(s, false);
        set_power(s, world_all_nodes(s->w), true);
        scenario_run_for(s, span_s(20));
        scenario_expect_sync_set(s, world_all_nodes(s->w));
        scenario_expect_writes(s, span_s(3));
}

static void test_doubt_outlasts_lost_state(struct scenario_context *s)
{
        char text[CLUSTER_TEXT_SIZE];

        lose_nodes_after_failover(s);
        confirm_all_off(s, ALPHA, all_but(s, ALPHA));
        world_delete_state_file(s->w, BETA);
        world_delete_state_file(s->w, GAMMA);
        set_power(s, all_but(s, ALPHA), true);
        scenario_run_for(s, span_s(20));
        scenario_expect_holder(s, 0, NODE_NONE);
        cluster_group_state(world_node_cluster(s->w, ALPHA), 0, (instant){INT64_MAX / 2}, text, sizeof(text));
        scenario_expect(s, strstr(text, "'haven move group0 NODE --accept-loss'"), "unexpected status: %s",
                        text);
}

static void test_frozen_group_is_restarted(struct scenario_context *s)
{
        struct epoch frozen = world_group_epoch(s->w, ALPHA, 0);

        lose_nodes_after_failover(s);
        scenario_expect(s, world_is_frozen(s->w, ALPHA, 0), "group0 is not frozen");
        confirm_all_off(s, ALPHA, all_but(s, ALPHA));
        scenario_expect_holder(s, 0, ALPHA);
        scenario_expect(s, epoch_compare(world_group_epoch(s->w, ALPHA, 0), frozen) > 0,
                        "group0 runs under its earlier epoch");
}

#define PAIR(model, ...) {.nodes = 2, .arbiter = &arbiter_##model, __VA_ARGS__}

const struct scenario scenarios_forced_quorum[] = {
        {"forced-quorum",
         "the last of three nodes serves, restarts, and takes the other two back",
         {.nodes = 3},
         test_nodes_return_together},
        {"forced-quorum-exclusive-data",
         "the last node takes over exclusive data",
         {.nodes = 3, .exclusive_data = true},
         test_nodes_return_together},
        {"forced-quorum-five-nodes",
         "the last of five nodes serves, and takes the others back",
         {.nodes = 5},
         test_nodes_return_together},
        {"forced-quorum-four-nodes",
         "the last of four nodes serves without the witness",
         {.nodes = 4, .arbiter = &arbiter_witness},
         test_nodes_return_together},
        {"forced-quorum-witness", "a node serves without its peer and the witness, which return together",
         PAIR(witness), test_nodes_return_together},
        {"forced-quorum-etcd", "a node serves without its peer and etcd, which return together", PAIR(etcd),
         test_nodes_return_together},
        {"forced-quorum-disk", "a node serves without its peer and the disk, which return together",
         PAIR(disk), test_nodes_return_together},
        {"forced-quorum-ping", "a node serves without its peer and the ping targets", PAIR(ping),
         test_nodes_return_together},
        {"forced-quorum-reinstalled",
         "two nodes that were declared off return without state",
         {.nodes = 3},
         test_nodes_return_reinstalled},
        {"forced-quorum-reinstalled-witness", "a node and the witness return without state", PAIR(witness),
         test_nodes_return_reinstalled},
        {"forced-quorum-common-boot",
         "the survivor boots together with the nodes that were declared off",
         {.nodes = 3},
         test_all_nodes_boot_together},
        {"forced-quorum-brief-contact",
         "returning nodes never learn the survivor's term without its state",
         {.nodes = 3},
         test_brief_contact},
        {"forced-quorum-cut-off",
         "returning nodes that have elected a leader give way to the survivor",
         {.nodes = 3},
         test_nodes_return_cut_off},
        {"forced-quorum-witness-only", "the witness does not elect a node that was declared off",
         PAIR(witness), test_node_returns_to_arbiter_only},
        {"forced-quorum-etcd-only", "etcd does not elect a node that was declared off", PAIR(etcd),
         test_node_returns_to_arbiter_only},
        {"forced-quorum-disk-only", "the disk does not elect a node that was declared off", PAIR(disk),
         test_node_returns_to_arbiter_only},
        {"forced-quorum-twice", "of two forced quorums that do not know each other, the later one prevails",
         PAIR(witness), test_survivor_is_lost_too},
        {"forced-quorum-two-survivors",
         "two of five nodes continue together",
         {.nodes = 5},
         test_two_survivors},
        {"forced-quorum-audible-node",
         "a node whose heartbeats arrive cannot be declared off",
         {.nodes = 3},
         test_audible_node_is_refused},
        {"forced-quorum-confirmation-ends",
         "a confirmation ends when the node is heard again",
         {.nodes = 3},
         test_confirmation_ends_with_a_heartbeat},
        {"forced-quorum-arbiter-answers", "an arbiter that answers is not overruled", PAIR(witness),
         test_arbiter_is_not_overruled},
        {"forced-quorum-stateless-majority",
         "the remedy for two reinstalled nodes restores the quorum",
         {.nodes = 3},
         test_reinstalled_nodes_are_online},
        {"forced-quorum-database",
         "a survivor that believes itself the primary needs --accept-loss",
         {.nodes = 3, .replicated = 1, .freeze_timeout = {45000000}},
         test_outdated_survivor_needs_accept_loss},
        {"forced-quorum-database-returns",
         "a database starts on the newest data when all nodes are back",
         {.nodes = 3, .replicated = 1},
         test_doubt_ends_when_all_return},
        {"forced-quorum-database-returns-witness", "a pair starts on the newest data when both are back",
         PAIR(witness, .replicated = 1), test_doubt_ends_when_all_return},
        {"forced-quorum-database-unknown",
         "no copy is chosen or recommended if the nodes return without their state",
         {.nodes = 3, .replicated = 1},
         test_doubt_outlasts_lost_state},
        {"forced-quorum-frozen",
         "a frozen group is restarted, because a lost node may have served it",
         {.nodes = 3, .freeze_timeout = {45000000}, .uses_epoch = true},
         test_frozen_group_is_restarted},
        {0}};
