/* Determines whether this node is eligible for each group, and runs the health checks of its `node`
 * section.
 *
 * While one of these checks is down, the node is ineligible for every group, or merely less preferred if the
 * check has a penalty. Groups that can run elsewhere then move. This detects a machine that sends heartbeats
 * but cannot provide its services. */
#include "daemon/core/group/health.h"

#include "api/view_json.h"
#include "base/log.h"
#include "base/text.h"
#include "cluster/placement/placement.h"
#include "config/node_overrides.h"
#include "daemon/core/group/keep.h"
#include "daemon/core/problems/problems.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const struct config_check *find_node_check(const struct config_node *n, uint32_t id)
{
        for (size_t i = 0; i < n->check_count; i++)
                if (n->check[i].id == id)
                        return &n->check[i];
        return nullptr;
}

/* --- Obstacles --- */

bool core_has_obstacle(const struct core *core, int group, enum obstacle obstacle)
{
        return core->started[group].obstacles.present & 1U << obstacle;
}

bool core_health_is_eligible(const struct core *core, int group)
{
        return !core->started[group].obstacles.present;
}

static bool are_all_links_down(const struct core *core)
{
        char name[VIP_IFNAME_SIZE];
        bool carrier;

        for (int link = 0; link < (int)core->config->link_count; link++) {
                const struct ip *own = config_link_local_ip(core->config, link, core->self);
                if (own && vip_find_interface(core->vip_manager, own, name, &carrier) && carrier)
                        return false;
        }
        return true;
}

static struct eligibility_report rate_eligibility(const struct core *core, int group)
{
        struct obstacle_facts facts = {.present = core->started[group].obstacles.present};

        if (!facts.present)
                return obstacles_rate(&facts);
        struct engine_interfaces own = engine_get_interfaces(core->engine, group);
        facts.served = own.served;
        facts.missing = own.missing;
        facts.cut_off = own.cut_off;
        facts.lacks_more = own.has_other_obstacle;
        facts.files_missing = engine_lacks_usable_data(core->engine, group);
        if (!own.missing)
                return obstacles_rate(&facts);
        facts.links_down = are_all_links_down(core);
        for (uint64_t left = core->settings->group[group].with &
                             ~placement_stopped_groups(core->settings, cluster_document(core->cluster));
             left; left &= left - 1)
                facts.served_with += engine_get_interfaces(core->engine, __builtin_ctzll(left)).served;
        return obstacles_rate(&facts);
}

/* Informs the state machine if the node's eligibility or its cause has changed. `ended` is the text for the
 * case that no obstacle is left. */
static void report_eligibility(struct core *core, int group, const char *ended)
{
        struct group_obstacles *o = &core->started[group].obstacles;
        struct eligibility_report now = rate_eligibility(core, group);
        char text[2 * CLUSTER_TEXT_SIZE];

        /* A new text alone waits for the end of the turn, because the queue of events is limited. */
        if (memcmp(&now, &o->reported, sizeof(now)) == 0 && (!o->has_new_text || core->dispatching))
                return;
        const char *cause = o->present ? o->text[obstacles_find_worst(o->present)] : ended;
        text_copy(text, sizeof(text), cause ? cause : "the cause is unknown, because memory has run out");
        o->reported = now;
        o->has_new_text = false;
        struct cluster_event event = obstacles_make_event(now, (uint8_t)group, text);
        core_dispatch_event(core, &event);
}

static void store_obstacle(struct core *core, int group, enum obstacle obstacle, bool present,
                           const char *text)
{
        struct group_obstacles *o = &core->started[group].obstacles;
        char **stored = &o->text[obstacle];

        if (present != core_has_obstacle(core, group, obstacle) || (*stored && strcmp(*stored, text) != 0)) {
                o->has_new_text |= obstacle <= obstacles_find_worst(o->present);
                o->present = (o->present & ~(1U << obstacle)) | (uint32_t)present << obstacle;
                free(*stored);
                *stored = present ? strdup(text) : nullptr;
        }
}

void core_set_obstacle(struct core *core, int group, enum obstacle obstacle, bool present, const char *text)
{
        store_obstacle(core, group, obstacle, present, text);
        report_eligibility(core, group, text);
}

void core_health_record_added_groups(struct core *core, const struct config *old)
{
        char text[2 * CLUSTER_TEXT_SIZE];

        for (int g = 0; g < (int)core->config->group_count; g++) {
                if (core_group_index(old, core->config->group[g].id) >= 0 ||
                    !engine_explain_ineligibility(core->engine, g, text, sizeof(text)))
                        continue;
                store_obstacle(core, g, OBSTACLE_RESOURCE, true, text);
                core->started[g].obstacles.reported = rate_eligibility(core, g);
                struct cluster_event event =
                        obstacles_make_event(core->started[g].obstacles.reported, (uint8_t)g, text);
                event.now = instant_now();
                cluster_record_added_group(core->cluster, &event, &core->output);
                for (uint8_t i = 0; i < core->output.log_count; i++)
                        core_log_cluster_event(core, &core->output.log[i]);
        }
}

void core_obstacles_free(struct group_obstacles *obstacles)
{
        for (int i = 0; i < OBSTACLE_COUNT; i++)
                free(obstacles->text[i]);
}

/* Returns whether this node runs the group, or a group that must share a node with it. */
static bool runs_colocated_group(const struct core *core, int group)
{
        for (uint64_t unit = core->settings->group[group].with | 1ULL << group; unit; unit &= unit - 1)
                if (cluster_holds_group(core->cluster, core->settings->group[__builtin_ctzll(unit)].id))
                        return true;
        return false;
}

/* Returns a confirmed problem that predicts that the group would fail to start on this node, or NULL if there
 * is none. Also returns NULL if the group already runs here, because such a problem is no reason to stop
 * it. */
static const struct problem *find_disqualifying_problem(const struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        const struct problem_list *list = core_problems_get_list(core);

        for (size_t i = 0; i < list->count && list->item[i].confirmed; i++) {
                const struct problem *p = &list->item[i];
                if (!p->disqualifies || strcmp(p->node, core->config->node[core->self].name) != 0 ||
                    (p->group[0] && strcmp(p->group, g->name) != 0))
                        continue;
                if (problem_type_of(p->code)->effect == EFFECT_UNFIT_AT_ONCE)
                        continue;
                return g->everywhere || !core_group_has_node(g, core->self) ||
                                       runs_colocated_group(core, group)
                               ? nullptr
                               : p;
        }
        return nullptr;
}

static void update_problem_obstacle(struct core *core, int group)
{
        const struct problem *p = find_disqualifying_problem(core, group);

        core_set_obstacle(
                core, group, OBSTACLE_PROBLEM, p != nullptr,
                p ? p->cause
                : runs_colocated_group(core, group)
                        ? "a problem listed by 'haven health' no longer counts against this node, because the group is already running here"
                        : "the problem that made this node unsuitable for the group has been resolved");
}

/* Sets an obstacle while this node has a problem with the effect, even if the group runs here. */
static void update_network_obstacle(struct core *core, int group, enum obstacle obstacle,
                                    enum problem_effect effect)
{
        const struct problem_list *list = core_problems_get_list(core);
        const char *cause = nullptr;

        for (const struct problem *p = list->item; !cause && p < list->item + list->count; p++)
                if (p->confirmed && p->disqualifies && problem_type_of(p->code)->effect == effect &&
                    strcmp(p->node, core->config->node[core->self].name) == 0 &&
                    strcmp(p->group, core->config->group[group].name) == 0)
                        cause = p->cause;
        core_set_obstacle(core, group, obstacle, cause != nullptr,
                          cause ? cause : "the network of this node works again");
}

/* Follows the changes of interfaces that leave the node unsuitable, for which the engine sends no report. */
static void update_interfaces(struct core *core, int group)
{
        const char *text =
                rate_eligibility(core, group).partial != core->started[group].obstacles.reported.partial
                        ? engine_get_interfaces(core->engine, group).text
                        : nullptr;

        if (text && core_has_obstacle(core, group, OBSTACLE_RESOURCE))
                core_set_obstacle(core, group, OBSTACLE_RESOURCE, true, text);
        else
                report_eligibility(core, group, "");
}

/* --- Services that run on all nodes --- */

bool core_health_runs_check_everywhere(const struct core *core, int group, const struct config_check *check)
{
        const struct config_group *g = &core->config->group[group];

        return check->everywhere && core_group_has_node(g, core->self);
}

/* Returns whether a check that runs on several nodes ranks this one lower. If all nodes become slow together, the
 * others are overdue before the one that runs the group stalls, so the group stays. */
static bool is_check_obstacle(const struct check_result *result, bool is_excused, bool runs_group)
{
        if (result->state == CHECK_STATE_DOWN)
                return !(is_excused && runs_group);
        return runs_group ? check_is_stalled(result->condition) : check_is_overdue(result->condition);
}

static bool is_check_lacking(struct core *core, int group, size_t i, bool runs_group,
                             char text[static CLUSTER_TEXT_SIZE])
{
        const struct config_check *check = &core->config->group[group].check[i];
        char why[REASON_TEXT_SIZE] = "";
        struct check_result result = {.state = CHECK_STATE_UNKNOWN};

        if (check->report_only)
                return false;
        if (core->checker)
                (void)checker_get_result(core->checker, check->id, &result, why);
        bool is_down = result.state == CHECK_STATE_DOWN;
        text_format(text, CLUSTER_TEXT_SIZE, "check %s %s%s", check->name,
                    is_down                          ? "is down: "
                    : result.state == CHECK_STATE_UP ? "is overdue"
                                                     : "has not passed yet",
                    is_down ? why : "");
        /* A service that has never worked here is no reason to keep the group. */
        uint8_t excused = core->started[group].excused_checks &
                          (check->everywhere ? core->started[group].passed_on_node : UINT8_MAX);
        return is_check_obstacle(&result, excused & 1U << i, runs_group) ||
               (result.state == CHECK_STATE_UNKNOWN && !runs_group && check->type != CHECK_TRAP);
}

static bool is_instance_lacking(struct core *core, int group, bool runs_dependent,
                                char text[static CLUSTER_TEXT_SIZE])
{
        const struct config_group *g = &core->config->group[group];
        enum group_state state = core_group_state_on(core, group, core->self, instant_now());
        bool is_being_adopted = core->started[group].adopted && state == GROUP_STARTING;

        text_format(text, CLUSTER_TEXT_SIZE, "the group %s is not up on this node", g->name);
        if ((state != GROUP_STARTED && !(is_being_adopted && runs_dependent)) ||
            engine_is_restarting(core->engine, group))
                return true;
        for (size_t i = 0; i < g->check_count; i++)
                if (is_check_lacking(core, group, i, runs_dependent, text))
                        return true;
        return false;
}

/* Returns whether this node's instance of a group with an anycast address is slow or under maintenance. It is then
 * no alternative to another such instance. With `instances`, the report would stop it. */
static bool is_anycast_instance_busy(struct core *core, const struct config_group *g,
                                     char text[static CLUSTER_TEXT_SIZE])
{
        char why[REASON_TEXT_SIZE];
        struct check_result result;
        bool has_anycast = false;

        for (size_t i = 0; i < g->resource_count; i++)
                has_anycast |= g->resource[i].kind == RESOURCE_ANYCAST;
        for (size_t i = 0; has_anycast && !g->policy.instances && core->checker && i < g->check_count; i++)
                if (!g->check[i].report_only &&
                    checker_get_result(core->checker, g->check[i].id, &result, why) &&
                    (check_is_overdue(result.condition) || result.condition == CONDITION_MAINTENANCE)) {
                        text_format(text, CLUSTER_TEXT_SIZE, "check %s: %s", g->check[i].name, why);
                        return true;
                }
        return false;
}

bool core_health_has_healthy_peer(const struct core *core, int group)
{
        char text[CLUSTER_TEXT_SIZE];

        for (int node = 0; node < (int)core->config->node_count; node++)
                if (node != core->self &&
                    core_group_state_on(core, group, node, instant_now()) == GROUP_STARTED &&
                    cluster_eligibility(core->cluster, (uint8_t)group, (uint8_t)node, text, sizeof(text)) ==
                            CODE_ELIGIBLE)
                        return true;
        return false;
}

/* A node needs evidence that the service works to get the group, and evidence that it does not to lose it. */
static bool is_local_service_lacking(struct core *core, int group, char text[static CLUSTER_TEXT_SIZE])
{
        const struct config_group *g = &core->config->group[group];
        uint64_t needed = g->everywhere ? 0 : core->settings->group[group].with_everywhere;
        bool runs = runs_colocated_group(core, group);

        for (size_t i = 0; i < g->check_count; i++)
                if (core_health_runs_check_everywhere(core, group, &g->check[i]) &&
                    is_check_lacking(core, group, i, runs, text))
                        return true;
        if (needed)
                needed &= ~placement_stopped_groups(core->settings, cluster_document(core->cluster));
        for (; needed; needed &= needed - 1)
                if (is_instance_lacking(core, __builtin_ctzll(needed), runs, text))
                        return true;
        return is_anycast_instance_busy(core, g, text);
}

void core_health_update_local_services(struct core *core)
{
        char text[CLUSTER_TEXT_SIZE];

        for (int g = 0; !core->exiting && g < (int)core->config->group_count; g++) {
                bool lacks = is_local_service_lacking(core, g, text);

                core_set_obstacle(core, g, OBSTACLE_LOCAL_SERVICE, lacks,
                                  lacks ? text : "the group's service works on this node");
        }
}

bool core_start_check(struct core *core, const char *section, const char *name,
                      const struct config_check *check)
{
        int error = core->checker ? checker_start_check(core->checker, check->id, check) : 0;

        if (error)
                log_error(
                        "%s %s: check %s cannot be started: %s; this check will not detect any failure until you fix the cause and run 'haven restart'",
                        section, name, check->name, strerror(-error));
        return !error;
}

/* --- The periodic update, and the checks of the node --- */

void core_health_update(struct core *core)
{
        core_health_update_local_services(core);
        for (int g = 0; !core->exiting && g < (int)core->config->group_count; g++) {
                const struct assignment *a = core_assignment(core, g);
                bool failed = a && a->failed & 1ULL << core->self;
                /* If the record of the group's failure on this node has just disappeared, an operator has run
                 * `haven clear`, possibly on another node. That usually follows a repair, so repeat this
                 * node's readiness checks at once. */
                if (!failed && core->started[g].had_failure_record)
                        core_problems_recheck(core);
                core->started[g].had_failure_record = failed;
                core_checks_update_tolerated(core, g);
                core_update_retry_alerts(core, g);
                update_interfaces(core, g);
                core_keep_update(core, g);
                update_network_obstacle(core, g, OBSTACLE_CUT_OFF, EFFECT_CUT_OFF);
                update_network_obstacle(core, g, OBSTACLE_NO_ROUTE, EFFECT_NO_ROUTE);
                update_problem_obstacle(core, g);
        }
}

/* `text` describes the event that has caused the call. */
static void evaluate_node_checks(struct core *core, const char *text)
{
        const struct config_node *n = &core->config->node[core->self];
        char why[REASON_TEXT_SIZE];
        char failure[2][CLUSTER_TEXT_SIZE] = {
                ""}; /* for a group that runs elsewhere, and for one that runs here */
        struct check_result result;
        int penalty = 0;

        for (size_t i = 0; core->checker && i < n->check_count; i++) {
                if (!checker_get_result(core->checker, n->check[i].id, &result, why))
                        continue;
                bool is_excused = result.condition == CONDITION_MAINTENANCE;
                penalty += result.state == CHECK_STATE_DOWN && !is_excused ? n->check[i].penalty : 0;
                for (int runs = 0; runs < 2 && n->check[i].penalty == 0; runs++)
                        if (!failure[runs][0] && is_check_obstacle(&result, is_excused, runs))
                                text_format(
                                        failure[runs], CLUSTER_TEXT_SIZE, "check %s: %s", n->check[i].name,
                                        result.state != CHECK_STATE_DOWN ? "its response is overdue" : why);
        }
        penalty = penalty > UINT16_MAX ? UINT16_MAX : penalty;
        if (penalty != core->penalty) {
                core->penalty = (uint16_t)penalty;
                core_dispatch_event(core, &(struct cluster_event){.type = CLUSTER_EV_PENALTY,
                                                                  .penalty = core->penalty,
                                                                  .text = text});
        }
        for (int g = 0; g < (int)core->config->group_count; g++) {
                const char *cause = failure[runs_colocated_group(core, g)];
                core_set_obstacle(core, g, OBSTACLE_NODE_CHECK,
                                  cause[0] && core_group_has_node(&core->config->group[g], core->self),
                                  cause[0] ? cause : text);
        }
}

bool core_health_on_check_result(struct core *core, uint32_t id, const struct check_result *result)
{
        const struct config_node *n = &core->config->node[core->self];
        const struct config_check *check = find_node_check(n, id);
        char text[CLUSTER_TEXT_SIZE];

        if (!check)
                return false;
        snprintf(text, sizeof(text), "check %s: %s", check->name, result->text);
        if (result->changed && result->state != CHECK_STATE_UNKNOWN)
                core_log_event(core, result->state == CHECK_STATE_DOWN ? "check-down" : "check-up",
                               result->state == CHECK_STATE_DOWN ? CODE_CHECK_FAILED : CODE_CHECK_PASSED,
                               n->name, result->state == CHECK_STATE_DOWN ? ALERT_DOWN : ALERT_UP, text);
        evaluate_node_checks(core, text);
        return true;
}

json_t *core_health_to_json(const struct core *core)
{
        const struct config_node *n = &core->config->node[core->self];
        json_t *checks = json_array();
        char text[REASON_TEXT_SIZE];
        struct check_result result;

        for (size_t i = 0; i < n->check_count; i++) {
                bool known =
                        core->checker && checker_get_result(core->checker, n->check[i].id, &result, text);
                json_array_append_new(
                        checks,
                        json_pack("{s:s, s:s, s:s, s:I, s:o}", "node", n->name, "name", n->check[i].name,
                                  "state", known ? check_state_name(result.state) : "unknown", "age_us",
                                  (json_int_t)(known ? span_between(result.since, instant_now()).us : -1),
                                  "text", view_json_string(known ? text : "")));
        }
        return checks;
}

void core_health_describe_failure(struct core *core, char *text, size_t size)
{
        const struct config_node *n = &core->config->node[core->self];
        char what[REASON_TEXT_SIZE];
        struct check_result result;

        text[0] = '\0';
        for (size_t i = 0; core->checker && i < n->check_count; i++) {
                if (!checker_get_result(core->checker, n->check[i].id, &result, what) ||
                    result.state != CHECK_STATE_DOWN)
                        continue;
                snprintf(text, size, "check %s is down: %s", n->check[i].name, what);
                return;
        }
}

void core_health_open(struct core *core, const struct config *old)
{
        const struct config_node *n = &core->config->node[core->self];
        int before = old ? config_find_node(old, n->name) : -1;

        for (size_t i = 0; before >= 0 && core->checker && i < old->node[before].check_count; i++) {
                uint32_t id = old->node[before].check[i].id;
                if (!find_node_check(n, id))
                        checker_stop_check(core->checker, id);
        }
        for (size_t i = 0; i < n->check_count; i++)
                core_start_check(core, "node", n->name, &n->check[i]);
        for (const struct config_group *g = core->config->group;
             g < core->config->group + core->config->group_count; g++)
                for (size_t i = 0; i < g->check_count; i++)
                        if (core_health_runs_check_everywhere(core, (int)(g - core->config->group),
                                                              &g->check[i]))
                                core_start_check(core, "group", g->name, &g->check[i]);
        core_update_read_sources(core);
        evaluate_node_checks(core, "the configuration of this node's health checks was reloaded");
}
