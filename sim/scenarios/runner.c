/* Runs the scenarios that the other files of this directory define, and implements their helper functions
 * (scenario.h). */
#include "scenarios/runner.h"

#include "scenarios/scenario.h"
#include "world/arbiter_model.h"

#include <stdarg.h>
#include <string.h>

/* --- Helpers for scenarios --- */

void scenario_expect(struct scenario_context *s, bool ok, const char *format, ...)
{
        va_list args;

        if (ok || s->failure[0])
                return;
        int n = snprintf(s->failure, sizeof(s->failure), "at %.3fms: ", (double)world_now(s->w).us / 1000);
        va_start(args, format);
        vsnprintf(s->failure + n, sizeof(s->failure) - (size_t)n, format, args);
        va_end(args);
}

void scenario_expect_holder(struct scenario_context *s, uint8_t group, uint8_t node)
{
        uint8_t holder = world_group_holder(s->w, group);

        scenario_expect(s, holder == node, "group%u is held by node %d, not by %d", group,
                        holder == NODE_NONE ? -1 : holder, node == NODE_NONE ? -1 : node);
}

void scenario_expect_other_holder(struct scenario_context *s, uint8_t group, uint8_t node)
{
        uint8_t holder = world_group_holder(s->w, group);

        scenario_expect(s, holder != NODE_NONE, "group%u is not running on any node", group);
        scenario_expect(s, holder != node, "group%u is running on node %u; expected another node", group,
                        node);
}

void scenario_expect_settled_within(struct scenario_context *s, span within)
{
        scenario_expect(s, world_run_until_settled(s->w, within), "not every group is held within %.1f s",
                        (double)within.us / 1e6);
}

void scenario_expect_max_outage(struct scenario_context *s, uint8_t group, span maximum)
{
        span unheld = world_time_without_holder(s->w, group);

        scenario_expect(s, unheld.us <= maximum.us, "group%u had no holder for %.3f ms, more than %.3f",
                        group, (double)unheld.us / 1000, (double)maximum.us / 1000);
}

void scenario_expect_logged(struct scenario_context *s, const char *description, const char *text)
{
        scenario_expect(s, strstr(description, text) != nullptr, "the log does not contain '%s'", text);
}

void scenario_run_for(struct scenario_context *s, span length)
{
        world_run(s->w, length);
}

void scenario_run_for_fraction_of(struct scenario_context *s, span length)
{
        world_run(s->w, span_us(length.us * (int64_t)(s->seed - 1) / SCENARIO_SEED_COUNT +
                                world_random(s->w, 1000)));
}

void scenario_issue_command(struct scenario_context *s, enum cluster_command_type kind, uint8_t group,
                            uint8_t node, span lasts)
{
        uint8_t by = world_leader(s->w);

        world_issue_command(s->w, by == NODE_NONE ? 0 : by,
                            (struct cluster_command){.type = kind,
                                                     .id = world_random(s->w, 1 << 30) + 1,
                                                     .group = world_group_id(group),
                                                     .node = node,
                                                     .duration = lasts});
}

void scenario_move_group(struct scenario_context *s, uint8_t group, uint8_t node)
{
        scenario_issue_command(s, COMMAND_MOVE, group, node, SPAN_ZERO);
}

void scenario_cut_one_way(struct scenario_context *s, uint8_t from, uint8_t to, bool cut)
{
        for (uint8_t l = 0; l < WORLD_LINKS_MAX; l++)
                world_cut_link(s->w, from, to, l, cut);
}

uint8_t scenario_other_node(const struct scenario_context *s, uint8_t node)
{
        return node == 0 ? 1 : 0;
}

/* --- Running scenarios --- */

static const struct scenario *const scenario_tables[] = {
        scenarios_safety_rules,     scenarios_majority,    scenarios_weak_arbiter,   scenarios_operations,
        scenarios_fencing,          scenarios_witness,     scenarios_membership,     scenarios_disk_arbiter,
        scenarios_large_cluster,    scenarios_placement,   scenarios_ownership,      scenarios_leases,
        scenarios_kept_connections, scenarios_commits,     scenarios_strong_arbiter, scenarios_etcd_arbiter,
        scenarios_prerequisites,    scenarios_disk_full,   scenarios_slow_actions,   scenarios_replication,
        scenarios_data_restore,     scenarios_reverts,     scenarios_old_peers,      scenarios_tuning,
        scenarios_restart_cost,     scenarios_locks,       scenarios_replica_modes,  scenarios_group_policies,
        scenarios_detach,           scenarios_maintenance, scenarios_migration,      scenarios_freeze,
        scenarios_mirrors,          scenarios_recovery,    scenarios_forced_quorum,  scenarios_planned,
        scenarios_owner_history};

static struct world_config config_with_defaults(const struct scenario *what, uint64_t seed, FILE *trace)
{
        struct world_config c = what->config;

        c.seed = seed;
        c.links = c.links ? c.links : 2;
        c.groups = c.groups ? c.groups : 2;
        c.heartbeat = c.heartbeat.us ? c.heartbeat : span_ms(100);
        c.dead = c.dead.us ? c.dead : span_ms(500);
        c.delay_min = span_us(50);
        c.delay_max = span_us(400);
        c.save_min = span_us(200);
        c.save_max = span_ms(5);
        c.start_max = c.start_max.us ? c.start_max : span_ms(20);
        c.stop_max = c.stop_max.us ? c.stop_max : span_ms(2);
        c.drift = 0.01;
        c.arbiter = c.arbiter ? c.arbiter : &arbiter_none;
        c.collect_log = true;
        c.trace = trace;
        return c;
}

static void set_up_scenario(struct scenario_context *s, const struct scenario *what)
{
        if (what->config.policy.initial_state != INITIAL_STARTED || what->config.initial_standby)
                world_run(s->w, span_s(5));
        else
                scenario_expect_settled_within(s, span_s(20));
        world_run(s->w, span_s(3)); /* long enough for every failback to complete */
        for (uint8_t g = what->config.initial_standby & 1; g < 2; g++)
                scenario_expect_holder(
                        s, g, what->config.constraints & CONSTRAINT_SAME_NODE ? 0 : g % what->config.nodes);
        world_reset_stats(s->w);
        (void)world_drain_log(s->w);
}

static bool run_scenario_with_seed(const struct scenario *what, uint64_t seed, FILE *trace)
{
        struct world_config c = config_with_defaults(what, seed, trace);
        struct scenario_context s = {.w = world_new(&c), .seed = seed};

        set_up_scenario(&s, what);
        what->run(&s);
        if (world_violation_text(s.w)[0])
                scenario_expect(&s, false, "%s", world_violation_text(s.w));
        if (s.failure[0])
                printf("not ok %s, seed %llu: %s\n", what->name, (unsigned long long)seed, s.failure);
        world_free(s.w);
        return !s.failure[0];
}

static bool run_scenario(const struct scenario *what, unsigned every, bool trace)
{
        bool ok = true;

        /* Large clusters run with only two seeds, because they send up to a thousand times as many
         * messages. */
        uint64_t seeds = what->config.nodes > 16 ? 2 : SCENARIO_SEED_COUNT;

        for (uint64_t seed = 1; seed <= seeds && ok; seed += every)
                ok = run_scenario_with_seed(what, seed, trace ? stdout : nullptr);
        if (ok)
                printf("ok %s\n", what->name);
        return ok;
}

void scenarios_list(FILE *out)
{
        for (size_t b = 0; b < sizeof(scenario_tables) / sizeof(scenario_tables[0]); b++)
                for (const struct scenario *what = scenario_tables[b]; what->name; what++)
                        fprintf(out, "%-52s %s\n", what->name, what->description);
}

int scenarios_run(const char *name, unsigned every, bool trace, bool stop)
{
        int played = 0, failed = 0;

        for (size_t b = 0; b < sizeof(scenario_tables) / sizeof(scenario_tables[0]); b++)
                for (const struct scenario *what = scenario_tables[b]; what->name; what++)
                        if ((!name || strcmp(name, what->name) == 0) && !(stop && failed)) {
                                played++;
                                failed += !run_scenario(what, every, trace);
                        }
        return played ? failed : -1;
}
