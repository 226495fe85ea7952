/* Scenarios for the record of the nodes that can have had the last primary of a promotable resource
 * (docs/internals/rules.md, rule 54). */
#include "scenarios/scenario.h"

#include "cluster/groups/owner_history.h"
#include "world/arbiter_model.h"

#include <inttypes.h>

enum { ALPHA, BETA, GAMMA };

#define SETTLE_TIME span_s(30)

static const struct assignment *group0_on(const struct scenario_context *s, uint8_t node)
{
        return document_find_group_const(cluster_document(world_node_cluster(s->w, node)), world_group_id(0));
}

static void expect_owners(struct scenario_context *s, uint8_t node, uint64_t expected)
{
        uint64_t owners = owner_history_recent_owners(group0_on(s, node));

        scenario_expect(s, owners == expected, "the recent owners are %" PRIx64 ", not %" PRIx64, owners,
                        expected);
}

/* As with an outdated instance, the group cannot start on alpha. */
static void boot_alpha_alone(struct scenario_context *s)
{
        world_power_on(s->w, ALPHA);
        world_set_prerequisite_missing(s->w, ALPHA, 0, true);
        scenario_run_for(s, SETTLE_TIME);
}

static struct epoch let_beta_run_alone(struct scenario_context *s)
{
        scenario_run_for_fraction_of(s, span_ms(100));
        world_power_off(s->w, ALPHA);
        scenario_run_for(s, SETTLE_TIME);
        scenario_expect_holder(s, 0, BETA);
        expect_owners(s, BETA, 1 << BETA);
        return group0_on(s, BETA)->epoch;
}

static void test_arbiter_names_absent_primary(struct scenario_context *s)
{
        struct epoch epoch = let_beta_run_alone(s);

        world_power_off(s->w, BETA);
        boot_alpha_alone(s);
        scenario_expect(s, (owner_history_recent_owners(group0_on(s, ALPHA)) & ~(1U << ALPHA)) == 1 << BETA,
                        "alpha does not know that beta has run the group");
        scenario_expect(s, epoch_equal(group0_on(s, ALPHA)->history.last_run, epoch),
                        "alpha does not know the epoch of beta's run");
}

static void test_lone_primary_stays_known(struct scenario_context *s)
{
        let_beta_run_alone(s);
        world_power_off(s->w, BETA);
        world_power_on(s->w, BETA);
        world_set_prerequisite_missing(s->w, BETA, 0, true);
        scenario_run_for(s, SETTLE_TIME);
        expect_owners(s, BETA, 1 << BETA);
}

/* The target might have been promoted before its power failed. */
static void test_unfinished_start_counts(struct scenario_context *s)
{
        scenario_run_for(s, span_s(1));
        world_power_off(s->w, ALPHA);
        for (int i = 0; i < 30000 && group0_on(s, BETA)->owner != BETA; i++)
                scenario_run_for(s, span_ms(1));
        expect_owners(s, BETA, 1 << ALPHA | 1 << BETA);
}

static void test_stateless_arbiter_knows_nothing(struct scenario_context *s)
{
        let_beta_run_alone(s);
        world_power_off(s->w, BETA);
        boot_alpha_alone(s);
        scenario_issue_command(s, COMMAND_CONFIRM_OFF, 0, BETA, SPAN_ZERO);
        scenario_run_for(s, SETTLE_TIME);
        scenario_expect(s, world_leader(s->w) == ALPHA, "alpha is not the leader");
        expect_owners(s, ALPHA, OWNER_HISTORY_UNKNOWN);
}

static void test_forced_quorum_knows_nothing(struct scenario_context *s)
{
        let_beta_run_alone(s);
        world_power_off(s->w, BETA);
        world_power_off(s->w, GAMMA);
        boot_alpha_alone(s);
        for (int node = BETA; node <= GAMMA; node++) {
                world_issue_command(s->w, ALPHA,
                                    (struct cluster_command){.type = COMMAND_CONFIRM_OFF,
                                                             .id = (uint32_t)node,
                                                             .node = (uint8_t)node,
                                                             .wall_clock_s = 200000000});
                scenario_run_for(s, span_s(7));
        }
        scenario_expect(s, world_leader(s->w) == ALPHA, "alpha is not the leader");
        expect_owners(s, ALPHA, OWNER_HISTORY_UNKNOWN);
}

#define WITH_WITNESS {.nodes = 2, .arbiter = &arbiter_witness, .promotable = true}

const struct scenario scenarios_owner_history[] = {
        {"owners-from-arbiter", "a node that boots alone learns that its peer has run the group",
         WITH_WITNESS, test_arbiter_names_absent_primary},
        {"owners-lone-primary", "a node that has run the group alone needs no peer after a reboot",
         WITH_WITNESS, test_lone_primary_stays_known},
        {"owners-unfinished-start", "an owner counts from the version that assigns the group", WITH_WITNESS,
         test_unfinished_start_counts},
        {"owners-fence-arbiter",
         "a node that boots alone with the fence arbiter does not know the owners",
         {.nodes = 2, .arbiter = &arbiter_fence, .fence = true, .promotable = true},
         test_stateless_arbiter_knows_nothing},
        {"owners-forced-quorum",
         "the owners are unknown after a forced quorum",
         {.nodes = 3, .promotable = true},
         test_forced_quorum_knows_nothing},
        {0}};
