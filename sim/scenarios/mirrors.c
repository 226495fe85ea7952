/* Scenarios in which group0 has two mirrors (mirror rules M19 to M22, M32 to M34, M44 and M45). */
#include "scenarios/mirror_model.h"
#include "world/arbiter_model.h"

#include <stdlib.h>

#define RECOVERY_TIME span_s(60)

static void set_writes(struct mirror_model *m, bool on)
{
        for (int k = 0; k < MODEL_MIRRORS; k++)
                m->writes[k] = on;
}

static void expect_server(struct mirror_model *m, uint8_t node, span within)
{
        uint8_t server = mirror_model_await_service(m, within);

        scenario_expect(m->s, server == node, "node %d serves, not node %d",
                        server == NODE_NONE ? -1 : server, node == NODE_NONE ? -1 : node);
}

static void expect_complete_copies(struct mirror_model *m)
{
        set_writes(m, false);
        mirror_model_run(m, span_s(15));
        scenario_expect(m->s, mirror_model_server(m) != NODE_NONE, "no node serves");
        for (uint8_t i = 0; i < m->nodes; i++)
                scenario_expect(m->s, mirror_model_has_last_writes(m, i) && !mirror_model_is_forked(m, i),
                                "node %u lacks the newest files", i);
}

/* Node 1 takes over from node 0, writes, and loses power too. */
static struct mirror_model *outdate_first_node(struct scenario_context *s, bool weak_arbiter)
{
        struct mirror_model *m = mirror_model_new(s, 2, weak_arbiter);

        mirror_model_power_off(m, 0, 0);
        expect_server(m, 1, span_s(30));
        mirror_model_run(m, span_s(20));
        mirror_model_power_off(m, 1, 0);
        set_writes(m, false);
        return m;
}

static void failure_timeout_is_not_lag(struct scenario_context *s)
{
        free(outdate_first_node(s, true));
}

static void lagging_replica_waits(struct scenario_context *s)
{
        struct mirror_model *m = mirror_model_new(s, 2, true);

        m->stalled[1][0] = true;
        mirror_model_run(m, span_s(10));
        mirror_model_power_off(m, 0, 0);
        expect_server(m, NODE_NONE, RECOVERY_TIME);
        mirror_model_accept_loss(m, 1);
        expect_server(m, 1, span_s(5));
        free(m);
}

static void former_primary_waits_for_peer(struct scenario_context *s)
{
        struct mirror_model *m = outdate_first_node(s, true);

        mirror_model_power_on(m, 0);
        expect_server(m, NODE_NONE, span_sub(MODEL_START_WAIT, span_s(2)));
        mirror_model_power_on(m, 1);
        expect_server(m, 1, span_s(10));
        expect_complete_copies(m);
        free(m);
}

static void unwritten_primary_yields(struct scenario_context *s)
{
        struct mirror_model *m = outdate_first_node(s, true);
        uint8_t first = s->seed % 2;

        /* Each restart begins a timeline, which must not outrank the takeover. */
        for (uint64_t i = 0; i <= s->seed % 3; i++) {
                mirror_model_power_off(m, first, 0);
                mirror_model_power_on(m, first);
                expect_server(m, first, span_add(MODEL_START_WAIT, span_s(5)));
        }
        mirror_model_power_on(m, !first);
        expect_complete_copies(m);
        free(m);
}

static void diverged_copies_wait_for_operator(struct scenario_context *s)
{
        struct mirror_model *m = outdate_first_node(s, true);
        uint8_t chosen = s->seed % 2;
        struct version_stamp newest[2];

        set_writes(m, true);
        mirror_model_power_on(m, 0);
        expect_server(m, 0, span_add(MODEL_START_WAIT, span_s(5)));
        mirror_model_run(m, span_s(20));
        mirror_model_power_on(m, 1);
        mirror_model_run(m, RECOVERY_TIME);
        scenario_expect(s, mirror_model_server(m) != NODE_NONE, "no node serves");
        scenario_expect(s, mirror_model_is_forked(m, !mirror_model_server(m)), "the fork has gone unnoticed");
        set_writes(m, false);
        for (uint8_t i = 0; i < 2; i++)
                newest[i] = timelines_newest(&m->copy[i][0].history);
        mirror_model_accept_loss(m, chosen);
        mirror_model_run(m, span_s(15));
        for (uint8_t i = 0; i < 2; i++)
                scenario_expect(s,
                                !mirror_model_is_forked(m, i) &&
                                        timelines_contain(&m->copy[i][0].history, newest[chosen]),
                                "node %u lacks the chosen files", i);
        free(m);
}

static void nodes_complete_each_other(struct scenario_context *s)
{
        struct mirror_model *m = mirror_model_new(s, 2, true);

        /* Only node 0 has the last writes to mirror 1, and only node 1 has those to mirror 0. */
        m->stalled[1][1] = s->seed % 2;
        mirror_model_run(m, span_s(4));
        set_writes(m, false);
        mirror_model_run(m, span_ms(200));
        mirror_model_power_off(m, 0, 1);
        mirror_model_power_off(m, 1, 0);
        m->stalled[1][1] = false;
        mirror_model_power_on(m, 0);
        mirror_model_power_on(m, 1);
        expect_complete_copies(m);
        free(m);
}

/* Node 1 runs the group without the second mirror, which is then added. The seed selects whether the nodes have
 * manifests from an earlier use, which of them have files, and which reloads first. */
static void add_mirror(struct scenario_context *s, bool stopped)
{
        struct mirror_model *m = mirror_model_new(s, 2, false);
        bool has_manifests = s->seed & 1;
        unsigned in_use = s->seed & 2 ? 0 : 2;
        uint8_t first = s->seed & 4 ? 0 : 1;

        for (uint8_t i = 0; i < 2; i++) {
                mirror_model_configure(m, i, 1, false);
                if (!has_manifests)
                        m->copy[i][1] = (struct model_copy){0};
        }
        m->operator_decided = true;
        scenario_issue_command(s, COMMAND_STANDBY, 0, 0, SPAN_ZERO);
        mirror_model_run(m, span_s(10));
        expect_server(m, 1, SPAN_ZERO);
        m->copy[0][1].files = 1;
        m->copy[1][1].files = in_use;
        if (stopped)
                scenario_issue_command(s, COMMAND_STOP, 0, NODE_NONE, SPAN_ZERO);
        mirror_model_run(m, span_s(1));
        mirror_model_configure(m, first, 1, true);
        mirror_model_run(m, span_s(5));
        if (!stopped)
                expect_server(m, 1, SPAN_ZERO);
        mirror_model_configure(m, !first, 1, true);
        scenario_issue_command(s, COMMAND_ONLINE, 0, 0, SPAN_ZERO);
        if (stopped)
                scenario_issue_command(s, COMMAND_START, 0, NODE_NONE, SPAN_ZERO);
        mirror_model_run(m, span_s(15));
        expect_server(m, 0, span_s(5));
        for (uint8_t i = 0; i < 2; i++)
                scenario_expect(s, m->copy[i][1].files == in_use && !mirror_model_is_forked(m, i),
                                "node %u lacks the files that were in use", i);
        free(m);
}

static void add_mirror_to_running_group(struct scenario_context *s)
{
        add_mirror(s, false);
}

static void add_mirror_to_stopped_group(struct scenario_context *s)
{
        add_mirror(s, true);
}

static void group_stays_with_skipped_database(struct scenario_context *s)
{
        struct mirror_model *m = mirror_model_new(s, 2, false);

        m->skips_database = true;
        mirror_model_run(m, span_s(1));
        mirror_model_power_off(m, 0, s->seed % 4);
        expect_server(m, NODE_NONE, RECOVERY_TIME);
        /* The replica can be ahead of the returning node, which must not wait for it. */
        mirror_model_power_on(m, 0);
        expect_server(m, 0, span_s(20));
        mirror_model_run(m, span_s(5));
        mirror_model_power_off(m, 0, 0);
        expect_server(m, NODE_NONE, span_s(10));
        mirror_model_accept_loss(m, 1);
        expect_server(m, 1, span_s(5));
        mirror_model_power_on(m, 0);
        mirror_model_run(m, RECOVERY_TIME);
        expect_server(m, 1, SPAN_ZERO);
        free(m);
}

static void inject_random_fault(struct mirror_model *m)
{
        struct world *w = m->s->w;
        uint8_t node = (uint8_t)world_random(w, m->nodes);

        switch (world_random(w, 8)) {
        case 0: mirror_model_power_off(m, node, world_random(w, 4)); break;
        case 1:
                for (uint8_t i = 0; i < m->nodes; i++)
                        mirror_model_power_off(m, i, world_random(w, 4));
                break;
        case 2: m->stalled[node][world_random(w, MODEL_MIRRORS)] ^= true; break;
        case 3: m->writes[world_random(w, MODEL_MIRRORS)] ^= true; break;
        default:
                if (!world_is_powered(w, node))
                        mirror_model_power_on(m, node);
        }
}

/* After the last fault, the group serves without a command. Only under a weak arbiter can copies diverge, and
 * the operator's command then ends that. */
static void run_random_faults(struct scenario_context *s, uint8_t nodes, bool weak_arbiter)
{
        struct mirror_model *m = mirror_model_new(s, nodes, weak_arbiter);

        for (int round = 0; round < 4; round++) {
                for (int i = 0; i < 15; i++) {
                        inject_random_fault(m);
                        mirror_model_run(m,
                                         span_ms(world_random(s->w, world_random(s->w, 2) ? 2000 : 30000)));
                }
                for (uint8_t i = 0; i < nodes; i++) {
                        m->stalled[i][0] = m->stalled[i][1] = false;
                        if (!world_is_powered(s->w, i))
                                mirror_model_power_on(m, i);
                }
                mirror_model_run(m, span_s(30));
                uint8_t server = mirror_model_server(m);
                scenario_expect(s, server != NODE_NONE, "no node serves after the last fault");
                for (uint8_t i = 0; i < nodes && server != NODE_NONE; i++)
                        if (weak_arbiter && mirror_model_is_forked(m, i))
                                mirror_model_accept_loss(m, server);
                mirror_model_run(m, span_s(5));
                m->operator_decided = false;
                for (uint8_t i = 0; i < nodes; i++)
                        scenario_expect(s, !mirror_model_is_forked(m, i), "node %u does not replicate", i);
        }
        free(m);
}

static void random_faults_weak_arbiter(struct scenario_context *s)
{
        run_random_faults(s, 2, true);
}

static void random_faults_witness(struct scenario_context *s)
{
        run_random_faults(s, 2, false);
}

static void random_faults_three_nodes(struct scenario_context *s)
{
        run_random_faults(s, 3, false);
}

const struct scenario scenarios_mirrors[] = {
        {"mirror-long-failure-timeout",
         "a current replica takes over although the failure timeout exceeds the setting loss",
         {.nodes = 2, .arbiter = &arbiter_ping, .heartbeat = {1000000}, .dead = {10000000}},
         failure_timeout_is_not_lag},
        {"mirror-lagging-replica",
         "a replica that lags takes over only on an operator's command",
         {.nodes = 2, .arbiter = &arbiter_ping},
         lagging_replica_waits},
        {"mirror-former-primary-waits",
         "a former primary that boots alone waits for the node with newer files",
         {.nodes = 2, .arbiter = &arbiter_ping},
         former_primary_waits_for_peer},
        {"mirror-unwritten-primary-yields",
         "the newer files win in either order of boot",
         {.nodes = 2, .arbiter = &arbiter_ping},
         unwritten_primary_yields},
        {"mirror-diverged",
         "both copies are kept until an operator chooses one",
         {.nodes = 2, .arbiter = &arbiter_ping},
         diverged_copies_wait_for_operator},
        {"mirror-completion",
         "the nodes complete each other's files before the group starts",
         {.nodes = 2, .arbiter = &arbiter_ping},
         nodes_complete_each_other},
        {"mirror-added",
         "a mirror that is added to a running group starts from the files of that group's node",
         {.nodes = 2, .arbiter = &arbiter_witness},
         add_mirror_to_running_group},
        {"mirror-added-while-stopped",
         "a mirror that is added to a stopped group starts from the files of the node that last ran it",
         {.nodes = 2, .arbiter = &arbiter_witness},
         add_mirror_to_stopped_group},
        {"mirror-skipped-database",
         "only an operator moves a group away from a database that its mirror skips",
         {.nodes = 2, .arbiter = &arbiter_witness},
         group_stays_with_skipped_database},
        {"mirror-random-weak-arbiter",
         "random power cuts and stalls lose no more than the setting loss, and end by themselves",
         {.nodes = 2, .arbiter = &arbiter_ping},
         random_faults_weak_arbiter},
        {"mirror-random-witness",
         "the same with a witness",
         {.nodes = 2, .arbiter = &arbiter_witness},
         random_faults_witness},
        {"mirror-random-three-nodes", "the same with three nodes", {.nodes = 3}, random_faults_three_nodes},
        {0}};
