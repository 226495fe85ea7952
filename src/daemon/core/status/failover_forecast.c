/* Predicts whether each group would survive the failure of its active node, for the status and for the
 * problem no-failover. The prediction is based on the quorum, the placement, and the cluster's list of
 * problems. */
#include "daemon/core/status/simulate.h"

#include "base/parse.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "cluster/placement/what_if.h"
#include "daemon/core/problems/clients.h"
#include "daemon/core/problems/inspection.h"
#include "daemon/core/problems/problems.h"
#include "resource/agent/agent.h"
#include "resource/types/ocf/storage_health.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

struct failover_forecast {
        struct view_failover_forecast survival;
        uint8_t active; /* the active node; NODE_NONE unless the group runs on a single node */
        /* True if the obstacle to a failover is already listed as a problem of its own. The problem
         * "no-failover" is then not raised in addition. */
        bool cause_already_reported;
        /* Advice for the operator. If NULL, the default advice of the problem "no-failover" is shown. */
        const char *remedy;
};

__attribute__((format(printf, 4, 5))) static void set_forecast(struct failover_forecast *f, int answer,
                                                               bool has_problem, const char *format, ...)
{
        va_list args;

        f->survival.answer = answer;
        f->cause_already_reported = has_problem;
        if (answer == SURVIVES_NO)
                f->survival.node[0] = '\0';
        va_start(args, format);
        vsnprintf(f->survival.text, sizeof(f->survival.text), format, args);
        va_end(args);
        text_trim_partial_utf8(f->survival.text);
}

/* Returns whether the problem is about `node`, and applies to at least one of the groups in the bit mask
 * `groups`. A problem that names no group applies to all groups. */
static bool problem_applies_to(const struct core *core, const struct problem *p, const char *node,
                               uint64_t groups)
{
        if (strcmp(p->node, node) != 0)
                return false;
        int group = p->group[0] ? config_find_group(core->config, p->group) : -1;
        return !p->group[0] || (group >= 0 && groups & 1ULL << group);
}

static bool failover_needs_arbiter_vote(const struct core *core, instant now)
{
        struct quorum_status s = cluster_quorum_status(core->cluster, now);
        bool votes = s.arbiter_strong ? s.arbiter_present
                                      : cluster_get_arbiter_type(core->cluster) == CLUSTER_ARBITER_WEAK;

        return votes && s.votes - 2 < s.needed;
}

static bool failover_needs_fencing(const struct core *core, int group, uint8_t active, instant now)
{
        return (core->config->arbiter.type == ARBITER_FENCE && failover_needs_arbiter_vote(core, now)) ||
               core_failover_would_be_blocked(core, &core->settings->group[group], active, false);
}

/* Returns whether the problem would prevent the group's failover from the active node to the target. */
static bool prevents_failover(const struct core *core, const struct problem *p, int group, uint8_t active,
                              const struct placement *to, instant now)
{
        const char *target = core->config->node[to->to].name;

        if (p->disqualifies && problem_applies_to(core, p, target, to->unit))
                return true;
        if (p->severity == SEVERITY_WARNING)
                return false;
        switch (problem_type_of(p->code)->effect) {
        case EFFECT_NO_FAILOVER: return problem_applies_to(core, p, p->node[0] ? target : "", to->unit);
        case EFFECT_NO_VOTE:
                return (!p->node[0] || strcmp(p->node, target) == 0) &&
                       failover_needs_arbiter_vote(core, now);
        case EFFECT_NO_FENCING:
                return (!p->node[0] || strcmp(p->node, core->config->node[active].name) == 0) &&
                       failover_needs_fencing(core, group, active, now);
        default: return false;
        }
}

static bool is_readiness_result_missing(const struct problem *p)
{
        return problem_type_of(p->code)->effect == EFFECT_UNVERIFIED;
}

static void adjust_forecast_for_problems(const struct core *core, int group, const struct placement *to,
                                         instant now, struct failover_forecast *f)
{
        const struct problem_list *list = core_problems_get_list(core);
        const char *target = core->config->node[to->to].name;

        for (const struct problem *p = list->item; p < list->item + list->count; p++) {
                bool prevents = prevents_failover(core, p, group, f->active, to, now);
                if (!prevents &&
                    !(is_readiness_result_missing(p) && problem_applies_to(core, p, target, to->unit)))
                        continue;
                bool certain = prevents && p->confirmed;
                set_forecast(f, certain ? SURVIVES_NO : SURVIVES_UNKNOWN, true, "%s %s take over: %s", target,
                             certain ? "could not" : "might be unable to", p->cause);
                if (certain)
                        return;
        }
}

/* Explains what keeps each of the other nodes from running the group. */
static void explain_no_failover_target(const struct core *core, int group, struct failover_forecast *f)
{
        const struct cluster_group *g = &core->settings->group[group];
        uint64_t current = cluster_replication_instructions(core->cluster, (uint8_t)group).sync_set;
        char text[PROBLEM_TEXT_SIZE] = "", why[CLUSTER_TEXT_SIZE];
        const char *constraint =
                g->with & ~(1ULL << group)
                        ? "this group and those that must run with it cannot all run there"
                        : "not enough capacity, or a group that must be kept apart from this group runs there";
        bool has_problem = true;
        size_t n = 0;

        for (uint8_t i = 0; i < g->node_count; i++) {
                uint8_t node = g->node[i];
                if (node == f->active)
                        continue;
                enum reason_code code =
                        cluster_eligibility(core->cluster, (uint8_t)group, node, why, sizeof(why));
                has_problem &= code == CODE_NODE_OFFLINE || code == CODE_MARKED_FAILED ||
                               code == CODE_REPLICA_NEVER_PROMOTED ||
                               (code == CODE_REPLICA_OUT_OF_SYNC && !(current & 1ULL << node));
                n += text_format(text + n, sizeof(text) - n, "%s%s: %s", n ? "; " : "",
                                 core->config->node[node].name, code == CODE_ELIGIBLE ? constraint : why);
        }
        set_forecast(f, SURVIVES_NO, has_problem, "no other node could run the group (%s)", text);
}

/* Returns whether a third node could become the synchronous replica of the new primary. */
static bool has_spare_replica(const struct core *core, int group, uint8_t active, uint8_t target, instant now)
{
        const struct cluster_group *g = &core->settings->group[group];

        for (uint8_t i = 0; i < g->node_count; i++) {
                uint8_t node = g->node[i];
                if (node != active && node != target && !(g->asynchronous & 1ULL << node) &&
                    !core_is_offline(core, node, now) &&
                    cluster_replica_report(core->cluster, (uint8_t)group, node).state > REPLICA_DATA_NONE)
                        return true;
        }
        return false;
}

/* Predicts whether the group would fail over if its active node failed, and stores the result in `f`. `to`
 * says where the group would be placed without that node. */
static void forecast_group_failover(const struct core *core, int group, const struct placement *to,
                                    instant now, struct failover_forecast *f)
{
        const struct cluster_group *g = &core->settings->group[group];
        const char *active = core->config->node[f->active].name;

        if (g->node_count < 2) {
                set_forecast(f, SURVIVES_NO, false, "the group is configured for one node only");
        } else if (cluster_document(core->cluster)->maintenance) {
                set_forecast(f, SURVIVES_NO, true, "maintenance mode is on");
        } else if (to->reason == PLACEMENT_SUSPENDED) {
                set_forecast(f, SURVIVES_NO, true,
                             cluster_document(core->cluster)->member[f->active].detached
                                     ? "its node is detached"
                                     : "it is in maintenance");
        } else if (!core_has_quorum_without(core, f->active, now)) {
                set_forecast(f, SURVIVES_NO, true, "the quorum would be lost");
        } else if (to->to == NODE_NONE) {
                explain_no_failover_target(core, group, f);
        } else if (core_failover_would_be_blocked(core, g, f->active, true)) {
                set_forecast(f, SURVIVES_NO, false,
                             "no fence device or watchdog could confirm that %s has stopped using the data",
                             active);
                f->remedy = "configure a fence device or a watchdog for every node of the group";
        } else if (g->strict && !has_spare_replica(core, group, f->active, to->to, now)) {
                set_forecast(
                        f, SURVIVES_NO, true,
                        "%s would take over, but could not complete commits without a synchronous replica, which the setting 'synchronous-strict' requires",
                        core->config->node[to->to].name);
        } else {
                f->survival.answer = SURVIVES_YES;
                text_copy(f->survival.node, sizeof(f->survival.node), core->config->node[to->to].name);
                adjust_forecast_for_problems(core, group, to, now, f);
        }
}

static void forecast_everywhere_group(const struct core *core, int group, instant now,
                                      struct failover_forecast *f)
{
        const struct cluster_group *g = &core->settings->group[group];
        int running = 0;
        bool spare = false;
        char why[CLUSTER_TEXT_SIZE];

        for (uint8_t i = 0; i < g->node_count; i++) {
                running += core_group_state_on(core, group, g->node[i], now) == GROUP_STARTED;
                spare |= cluster_is_spare_node_for_group(core->cluster, (uint8_t)group, g->node[i]) &&
                         cluster_eligibility(core->cluster, (uint8_t)group, g->node[i], why, sizeof(why)) ==
                                 CODE_ELIGIBLE &&
                         core_has_quorum_without(core, g->node[i], now);
        }
        if (running > 1 || (running == 1 && spare))
                f->survival.answer = SURVIVES_YES;
        else if (running == 1)
                set_forecast(f, SURVIVES_NO, true, "the group currently runs on one node only");
}

/* Corrects the forecasts for dependencies (setting `after`). If a group depends on another group that runs on
 * the same node and cannot fail over, the dependent group cannot fail over either. */
static void adjust_forecasts_for_dependencies(const struct core *core,
                                              struct failover_forecast f[static GROUPS_MAX])
{
        for (bool changed = true; changed;) {
                changed = false;
                for (size_t g = 0; g < core->config->group_count; g++)
                        for (uint64_t left = core->settings->group[g].after; left; left &= left - 1) {
                                int first = __builtin_ctzll(left);
                                if (f[g].active == NODE_NONE || f[g].survival.answer == SURVIVES_NO ||
                                    f[first].active != f[g].active || f[first].survival.answer != SURVIVES_NO)
                                        continue;
                                set_forecast(&f[g], SURVIVES_NO, core->config->group[first].node_count > 1,
                                             "the group depends on %s, which would stop",
                                             core->config->group[first].name);
                                f[g].remedy =
                                        "add another node to the setting 'nodes' of the group that this group depends on";
                                changed = true;
                        }
        }
}

static uint8_t active_node(const struct core *core, int group, instant now)
{
        int node = cluster_has_lease(core->cluster, now) ? core_group_running_node(core, group, now) : -1;

        return node >= 0 && core_assignment(core, group)->admin == GROUP_ENABLED ? (uint8_t)node : NODE_NONE;
}

static void forecast_all_groups(const struct core *core, instant now,
                                struct failover_forecast f[static GROUPS_MAX])
{
        int count = (int)core->config->group_count;
        struct placement to[CLUSTER_GROUPS_MAX];
        uint64_t nodes = 0;

        for (int g = 0; g < count; g++) {
                f[g] = (struct failover_forecast){.active = active_node(core, g, now)};
                if (f[g].active != NODE_NONE)
                        nodes |= 1ULL << f[g].active;
                else if (core->settings->group[g].everywhere)
                        forecast_everywhere_group(core, g, now, &f[g]);
        }
        for (; nodes; nodes &= nodes - 1) {
                int node = __builtin_ctzll(nodes);
                what_if_simulate(
                        core->cluster,
                        &(struct what_if_scenario){.lost = 1ULL << node, .group = CLUSTER_GROUPS_MAX}, to,
                        nullptr);
                for (int g = 0; g < count; g++)
                        if (f[g].active == node)
                                forecast_group_failover(core, g, &to[g], now, &f[g]);
        }
        adjust_forecasts_for_dependencies(core, f);
}

/* Returns whether the group should be able to fail over but cannot. A group with a single node is not
 * expected to fail over. */
static bool lacks_failover(const struct core *core, int group, const struct failover_forecast *f)
{
        return f->survival.answer == SURVIVES_NO && f->active != NODE_NONE &&
               core->config->group[group].node_count > 1;
}

void core_raise_failover_risk_problems(const struct core *core, const struct problem_sink *to)
{
        struct failover_forecast f[GROUPS_MAX];

        forecast_all_groups(core, to->now, f);
        for (int g = 0; g < (int)core->config->group_count; g++) {
                if (!lacks_failover(core, g, &f[g]) || f[g].cause_already_reported)
                        continue;
                struct problem_sink about = SINK_FOR(to, "group", core->config->group[g].name);
                about.node = "";
                struct problem *p =
                        problem_raise(&about, &problem_no_failover, "if %s fails, %s stops: %s",
                                      core->config->node[f[g].active].name, about.group, f[g].survival.text);
                if (f[g].remedy)
                        problem_set_remedy(p, "%s", f[g].remedy);
                else
                        problem_set_remedy(p,
                                           "make another node able to run the group; see 'haven explain %s'",
                                           about.group);
        }
}

/* Appends an item to the list of failover preconditions that haven cannot test in advance. If the item does
 * not fit, the list ends with "; and more" instead. */
static void add_unverified_condition(struct view_failover_forecast *forecast, const char *what,
                                     const char *type, const char *name)
{
        static const char more[] = "; and more";
        char item[VIEW_UNVERIFIED_TEXT_SIZE];
        size_t n = strlen(forecast->unverified);

        if (text_ends_with(forecast->unverified, more))
                return;
        size_t length = text_format(item, sizeof(item), "%s%s of %s %s", n ? "; " : "", what, type, name);
        text_copy(forecast->unverified + n, sizeof(forecast->unverified) - n,
                  n + length + sizeof(more) <= sizeof(forecast->unverified) ? item : more);
}

/* Lists the preconditions of the group's failover that haven cannot test in advance, such as the devices that
 * an OCF agent needs. The list is derived from the configuration. */
static void list_unverified_conditions(const struct core *core, int group, uint8_t active, instant now,
                                       struct view_failover_forecast *forecast)
{
        const struct config *c = core->config;
        const struct config_group *g = &c->group[group];

        for (size_t i = 0; i < c->fence_count; i++) {
                const struct config_fence *f = &c->fence[i];
                if (!f->confirm && !config_fence_is_poison_pill(f) &&
                    memchr(f->node, active, f->node_count) &&
                    failover_needs_fencing(core, group, active, now))
                        add_unverified_condition(forecast, "the device", "fence", f->name);
        }
        for (const struct config_resource *r = g->resource; r < g->resource + g->resource_count; r++) {
                const char *what = nullptr;
                char ports[VIEW_UNVERIFIED_TEXT_SIZE / 2];
                if (r->kind == RESOURCE_FILESYSTEM)
                        what = storage_health_untestable_parts(c, g, r);
                else if (r->kind == RESOURCE_SCRIPT || r->kind == RESOURCE_OCF)
                        what = "any devices and files";
                else if (r->kind == RESOURCE_SERVICE || r->kind == RESOURCE_PROCESS)
                        what = "the start";
                else if (!config_provider_can_test_access(config_as_address(r)->provider.type))
                        what = "the provider's permissions and limits";
                else if (r->kind == RESOURCE_ADDRESS &&
                         core_clients_list_unverified(core, core_inspection_reply(core), active, r, ports,
                                                      sizeof(ports)))
                        what = ports;
                if (what)
                        add_unverified_condition(forecast, what, config_resource_type_name(r->kind), r->name);
        }
}

static void describe_loss(const struct core *core, int group, struct view_failover_forecast *forecast)
{
        const struct config_group *g = &core->config->group[group];
        const struct problem *p =
                core_problems_find_loss(core, core->settings->group[group].with | 1ULL << group, nullptr);

        forecast->switchover_loses = p != nullptr;
        if (p)
                text_copy(forecast->loss, sizeof(forecast->loss), p->cause);
        for (const struct config_resource *r = g->resource; !p && r < g->resource + g->resource_count; r++)
                if (config_as_ocf(r)->promotable && !agent_has_nothing_to_hand_over(r->ocf.agent))
                        text_format(
                                forecast->loss, sizeof(forecast->loss),
                                "a failover loses the last writes to ocf %s, unless its agent replicates synchronously",
                                r->name);
}

void core_failover_forecast_view(const struct core *core, instant now, struct view *v)
{
        struct failover_forecast f[GROUPS_MAX];

        forecast_all_groups(core, now, f);
        for (int g = 0; g < (int)core->config->group_count; g++) {
                v->group[g].forecast = f[g].survival;
                if (f[g].survival.node[0])
                        list_unverified_conditions(core, g, f[g].active, now, &v->group[g].forecast);
                if (f[g].active != NODE_NONE && core->config->group[g].node_count > 1)
                        describe_loss(core, g, &v->group[g].forecast);
                if (!lacks_failover(core, g, &f[g]) || v->votes <= v->votes_needed)
                        continue;
                if (!v->stops[0])
                        text_format(v->stops, sizeof(v->stops), "if %s fails, %s stops",
                                    core->config->node[f[g].active].name, core->config->group[g].name);
                /* api/view_status.c and the dashboard append `stops` themselves in all other cases. */
                text_format(v->survives, sizeof(v->survives),
                            "failover is not assured: %s, although the quorum has enough votes", v->stops);
        }
}
