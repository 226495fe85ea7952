/* `haven prove`: prints where each group would run after one or two nodes fail, as a table or as JSON. The
 * simulation is in failure_simulation.c. */
#include "tools/cli/failure_simulation.h"
#include "tools/cli/offline.h"

#include "base/cleanup.h"
#include "config/cluster_settings.h"
#include "config/parser/syntax_tree.h"

#include <assert.h>
#include <string.h>

#define CELL_WIDTH_MIN 6

struct failure_simulation_report {
        const struct cluster_settings *settings;
        const struct config *config;
        json_t *cases; /* JSON output; NULL if a table is printed */
        int first_column_width;
        /* The number of simulated cases in which some group cannot run, counted separately for cases with 0,
         * 1 and 2 failed nodes. */
        unsigned baseline_outages, single_failure_outages, double_failure_outages;
        bool needs_operator; /* some group fails over only after an operator runs `haven confirm-off` */
};

static const char *format_failed_node_names(const struct failure_simulation_report *r,
                                            const struct prove_scenario *scenario, char *text, size_t size)
{
        const char *a = scenario->failed_count > 0 ? r->settings->node_name[scenario->failed[0]] : "";
        const char *b = scenario->failed_count > 1 ? r->settings->node_name[scenario->failed[1]] : "";

        if (scenario->failed_count == 0)
                snprintf(text, size, "(none)");
        else if (scenario->failed_count == 1)
                snprintf(text, size, "%s", a);
        else
                snprintf(text, size, "%s%s%s", a, scenario->order_independent ? " and " : ", then ", b);
        return text;
}

static bool is_any_group_down(const struct failure_simulation_report *r,
                              const struct prove_scenario *scenario)
{
        for (uint8_t g = 0; g < r->settings->group_count; g++)
                if (prove_is_group_down(scenario, r->settings, g))
                        return true;
        return false;
}

static const char *group_down_reason(const struct prove_scenario *scenario, uint8_t g)
{
        if (scenario->quorum && scenario->group[g].to != NODE_NONE)
                return "it depends on a group that cannot run (setting 'after' or 'restart-with')";
        return scenario->quorum ? placement_reason_text(scenario->group[g].reason) : "no quorum";
}

static const char *group_not_simulated_reason(const struct prove_scenario *scenario, uint8_t g)
{
        if (scenario->group[g].reason == PLACEMENT_DEPENDENCY_STOPPED)
                return "it depends on a group that starts out stopped (setting 'initial-state')";
        return scenario->group[g].reason == PLACEMENT_DISABLED
                       ? "it starts out stopped (setting 'initial-state')"
                       : "it starts out in maintenance (setting 'initial-state')";
}

/* --- table output --- */

static int cell_width(const struct cluster_settings *s, uint8_t g)
{
        size_t width = strlen(s->group[g].name);

        for (uint8_t i = 0; i < s->group[g].node_count; i++) {
                size_t n = strlen(s->node_name[s->group[g].node[i]]);
                width = n > width ? n : width;
        }
        return width < CELL_WIDTH_MIN ? CELL_WIDTH_MIN : (int)width;
}

static void print_table_header(struct failure_simulation_report *r)
{
        const struct cluster_settings *s = r->settings;

        for (uint8_t i = 0; i < s->node_count; i++) {
                int n = (int)strlen(s->node_name[i]);
                r->first_column_width = n > r->first_column_width ? n : r->first_column_width;
        }
        r->first_column_width = 2 * r->first_column_width + (int)strlen(", then ");
        printf("%-*s", r->first_column_width, "failed");
        for (uint8_t g = 0; g < s->group_count; g++)
                if (!s->group[g].everywhere)
                        printf("  %-*s", cell_width(s, g), s->group[g].name);
        printf("  load\n");
}

/* Prints "NODE load/capacity" for each node that survives the simulated failure `scenario` and has a capacity limit.
 * The load is the capacity that the node's groups use. */
static void print_node_loads(const struct failure_simulation_report *r, const struct prove_scenario *scenario)
{
        for (uint8_t i = 0; i < r->settings->node_count; i++) {
                bool failed = memchr(scenario->failed, i, scenario->failed_count) != nullptr;
                if (failed || r->settings->capacity[i] == 0)
                        continue;
                printf("  %s %u/%u", r->settings->node_name[i], scenario->quorum ? scenario->load[i] : 0,
                       r->settings->capacity[i]);
        }
}

static void print_failure_scenario_row(const struct failure_simulation_report *r,
                                       const struct prove_scenario *scenario)
{
        const struct cluster_settings *s = r->settings;
        char name[3 * CLUSTER_NAME_SIZE];

        printf("%-*s", r->first_column_width, format_failed_node_names(r, scenario, name, sizeof(name)));
        for (uint8_t g = 0; g < s->group_count; g++)
                if (!s->group[g].everywhere)
                        printf("  %-*s", cell_width(s, g),
                               !scenario->running_on[g] ? "-" : s->node_name[scenario->group[g].to]);
        print_node_loads(r, scenario);
        putchar('\n');
        for (uint8_t g = 0; scenario->failed_count == 0 && g < s->group_count; g++)
                if (prove_is_group_kept_stopped(scenario, g))
                        printf("%-*s  %s is not simulated: %s\n", r->first_column_width, "", s->group[g].name,
                               group_not_simulated_reason(scenario, g));
        for (uint8_t g = 0; scenario->quorum && g < s->group_count; g++)
                if (prove_is_group_down(scenario, s, g))
                        printf("%-*s  %s stops: %s\n", r->first_column_width, "", s->group[g].name,
                               group_down_reason(scenario, g));
        if (!scenario->quorum && is_any_group_down(r, scenario))
                printf("%-*s  all groups stop: no quorum\n", r->first_column_width, "");
}

/* Reports what must happen before each group with `exclusive = data` can fail over, such as fencing. Having
 * another node to run on is not enough for such a group: it must also wait until the failed node can no
 * longer write the data. The report is appended to the JSON array `to`, or printed as text if `to` is
 * NULL. */
static void report_failover_conditions(struct failure_simulation_report *r, const struct config *c,
                                       json_t *to)
{
        for (size_t i = 0; i < c->group_count; i++) {
                const struct config_group *g = &c->group[i];
                const struct config_resource *disk = config_first_filesystem(g);
                bool by_hand;
                if (g->exclusive != EXCLUSIVE_DATA || config_replicated_resource(g) || g->node_count < 2)
                        continue;
                const char *what = cli_failover_condition_text(c, g, &by_hand);
                r->needs_operator |= by_hand;
                if (to)
                        json_array_append_new(to, json_pack("{s:s, s:s, s:b, s:s}", "group", g->name,
                                                            "filesystem", disk ? disk->name : "", "by_hand",
                                                            by_hand, "text", what));
                else
                        printf("group %s%s%s: if its node becomes unreachable, %s\n", g->name,
                               disk ? " with filesystem " : "", disk ? disk->name : "", what);
        }
}

static void print_summary(const struct failure_simulation_report *r)
{
        for (uint8_t i = 0; i < r->settings->node_count; i++)
                if (r->settings->initial_standby & 1ULL << i)
                        printf("node %s runs no groups in this simulation, because it starts out in standby (setting 'initial-state')\n",
                               r->settings->node_name[i]);
        if (r->baseline_outages)
                printf("at least one group cannot run even when all nodes are online; see the row '(none)' in the table above\n");
        else if (r->single_failure_outages)
                printf("%u of %u nodes are single points of failure: if one of those nodes fails, at least "
                       "one group cannot run\n",
                       r->single_failure_outages, r->settings->node_count);
        else
                printf("the cluster survives the failure of any %s\n",
                       r->double_failure_outages
                               ? "one node. If two nodes fail, groups can stop, as shown in the table above"
                               : "two nodes, one after the other");
        if (r->needs_operator)
                printf("the groups listed above as blocked do not fail over automatically; after a node fails, make sure that it is powered off, then run 'haven confirm-off NODE'\n");
}

/* --- JSON output --- */

/* Adds to the JSON object `to` the list of nodes that run the instances or replicas of group `g` after the
 * simulated failure `scenario`, in the order of the group's node list. Does nothing for a group that has neither. */
static void add_instances_json(const struct failure_simulation_report *r,
                               const struct prove_scenario *scenario, uint8_t g, json_t *to)
{
        const struct cluster_settings *s = r->settings;
        const struct cluster_group *group = &s->group[g];
        bool replicated = group->replicated;

        for (size_t i = 0; i < r->config->group[g].resource_count; i++)
                replicated |= config_as_ocf(&r->config->group[g].resource[i])->promotable;
        if (!group->everywhere && !replicated)
                return;
        json_t *nodes = json_array();
        for (uint8_t i = 0; i < group->node_count; i++) {
                bool runs = scenario->running_on[g] & 1ULL << group->node[i];
                if (group->everywhere
                            ? runs
                            : !runs && !prove_is_group_kept_stopped(scenario, g) &&
                                      !(s->initial_standby & 1ULL << group->node[i]) &&
                                      !memchr(scenario->failed, group->node[i], scenario->failed_count))
                        json_array_append_new(nodes, json_string(s->node_name[group->node[i]]));
        }
        json_object_set_new(to, group->everywhere ? "instances" : "replicas", nodes);
}

static void add_failure_scenario_json(const struct failure_simulation_report *r,
                                      const struct prove_scenario *scenario)
{
        const struct cluster_settings *s = r->settings;
        json_t *failed = json_array(), *groups = json_array(), *nodes = json_array();

        assert(failed && groups && nodes);
        for (uint8_t i = 0; i < scenario->failed_count; i++)
                json_array_append_new(failed, json_string(s->node_name[scenario->failed[i]]));
        for (uint8_t g = 0; g < s->group_count; g++) {
                bool lost = prove_is_group_down(scenario, s, g), everywhere = s->group[g].everywhere;
                json_array_append_new(groups,
                                      json_pack("{s:s, s:s, s:b, s:s}", "name", s->group[g].name, "node",
                                                !scenario->running_on[g] || everywhere
                                                        ? ""
                                                        : s->node_name[scenario->group[g].to],
                                                "lost", lost, "why",
                                                lost ? group_down_reason(scenario, g)
                                                : prove_is_group_kept_stopped(scenario, g)
                                                        ? group_not_simulated_reason(scenario, g)
                                                        : placement_reason_text(scenario->group[g].reason)));
                add_instances_json(r, scenario, g, json_array_get(groups, g));
        }
        for (uint8_t i = 0; i < s->node_count; i++)
                if (!memchr(scenario->failed, i, scenario->failed_count))
                        json_array_append_new(nodes,
                                              json_pack("{s:s, s:i, s:i}", "name", s->node_name[i], "load",
                                                        scenario->quorum ? (int)scenario->load[i] : 0,
                                                        "capacity", (int)s->capacity[i]));
        json_array_append_new(r->cases,
                              json_pack("{s:o, s:b, s:b, s:o, s:o}", "failed", failed, "any_order",
                                        scenario->failed_count < 2 || scenario->order_independent, "quorum",
                                        scenario->quorum, "groups", groups, "nodes", nodes));
}

static void on_failure_scenario_result(void *user, const struct prove_scenario *scenario)
{
        struct failure_simulation_report *r = user;

        if (is_any_group_down(r, scenario)) {
                r->baseline_outages += scenario->failed_count == 0;
                r->single_failure_outages += scenario->failed_count == 1;
                r->double_failure_outages += scenario->failed_count == 2;
        }
        if (r->cases)
                add_failure_scenario_json(r, scenario);
        else
                print_failure_scenario_row(r, scenario);
}

static void simulate_and_report(struct failure_simulation_report *r, const struct config *c, bool json)
{
        r->cases = json ? json_array() : nullptr;
        if (!json)
                print_table_header(r);
        prove_simulate_failures(r->settings, on_failure_scenario_result, r);
        json_t *data = json ? json_array() : nullptr;
        report_failover_conditions(r, c, data);
        if (!json) {
                print_summary(r);
                return;
        }
        json_auto_t *all =
                json_pack("{s:o, s:b, s:b, s:o}", "cases", r->cases, "survives_one",
                          !r->baseline_outages && !r->single_failure_outages, "survives_two",
                          !r->baseline_outages && !r->single_failure_outages && !r->double_failure_outages,
                          "data", data);
        assert(all);
        cli_print_json(all, JSON_INDENT(1));
}

enum cli_status command_prove(const struct command *command, const struct arguments *a)
{
        auto_config struct config *c = cli_load_config(a);
        auto_free struct cluster_settings *s = config_xcalloc(1, sizeof(*s));
        struct failure_simulation_report r = {.settings = s, .config = c};

        if (!c)
                return CLI_FAILED;
        config_to_cluster_settings(c, s);
        /* Tell the simulation whether there is an arbiter (quorum tiebreaker). There is none if the number of
         * nodes is odd, or if `arbiter majority` is set, which counts only the nodes' votes. */
        s->arbiter = c->node_count % 2 || c->arbiter.type == ARBITER_MAJORITY ? CLUSTER_ARBITER_ABSENT
                                                                              : CLUSTER_ARBITER_WEAK;
        simulate_and_report(&r, c, a->given[OPTION_JSON]);
        return r.baseline_outages || r.single_failure_outages ? CLI_FAILED : CLI_OK;
}
