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
#include "daemon/core/quorum/unfence.h"

#include <stdio.h>
#include <string.h>

static const struct config_check *find_node_check(const struct config_node *n, uint32_t id)
{
        for (size_t i = 0; i < n->check_count; i++)
                if (n->check[i].id == id)
                        return &n->check[i];
        return NULL;
}

static bool group_set_contains(const struct group_id_set *groups, uint32_t id)
{
        for (size_t i = 0; i < groups->count; i++)
                if (groups->id[i] == id)
                        return true;
        return false;
}

static void group_set_update(struct group_id_set *groups, uint32_t id, bool in)
{
        size_t count = 0;

        for (size_t i = 0; i < groups->count; i++)
                if (groups->id[i] != id)
                        groups->id[count++] = groups->id[i];
        if (in && count < GROUPS_MAX)
                groups->id[count++] = id;
        groups->count = count;
}

bool core_health_is_eligible(const struct core *core, int group)
{
        const struct eligibility_state *marks = core_eligibility_state(core);
        uint32_t id = core->config->group[group].id;

        if (core_unfence_excludes_group(core, group))
                return false;
        if (marks && group_set_contains(&marks->disqualified, id))
                return false;
        return !core->unhealthy && !group_set_contains(&core->unable, id) &&
               !group_set_contains(&core->lagging, id) && !group_set_contains(&core->disk_full, id) &&
               !group_set_contains(&core->outdated, id) && !group_set_contains(&core->reads_primary, id) &&
               !group_set_contains(&core->unserved, id) && !group_set_contains(&core->upgraded, id) &&
               !core->started[group].tolerated_checks && !core_drill_is_running(core, id);
}

/* Returns the value for group_report.partial. A group is worth running if it, or a group that runs with it,
 * has an address that this node can serve. */
static uint8_t rate_partial_service(const struct core *core, int group)
{
        uint32_t id = core->config->group[group].id;

        if (!group_set_contains(&core->unable, id) || group_set_contains(&core->lagging, id) ||
            core_unfence_excludes_group(core, group))
                return 0;
        struct engine_interfaces own = engine_get_interfaces(core->engine, group);
        unsigned served = own.served;
        for (uint64_t left = core->settings->group[group].with &
                             ~placement_stopped_groups(core->settings, cluster_document(core->cluster));
             left; left &= left - 1)
                served += engine_get_interfaces(core->engine, __builtin_ctzll(left)).served;
        if (own.has_other_obstacle || own.missing == 0 || served == 0)
                return 0;
        bool degraded = core->unhealthy || group_set_contains(&core->disk_full, id) ||
                        group_set_contains(&core->outdated, id) || group_set_contains(&core->unserved, id);
        return (uint8_t)((own.missing < PARTIAL_DEGRADED ? own.missing : PARTIAL_DEGRADED - 1) |
                         (degraded ? PARTIAL_DEGRADED : 0));
}

static bool are_all_addresses_cut_off(const struct core *core, int group)
{
        struct engine_interfaces own = engine_get_interfaces(core->engine, group);

        return own.cut_off > 0 && own.cut_off == own.served;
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

void core_report_eligibility(struct core *core, int group, const char *text)
{
        uint32_t id = core->config->group[group].id;
        bool unable = group_set_contains(&core->unable, id) || group_set_contains(&core->lagging, id) ||
                      core_unfence_excludes_group(core, group);
        struct group_runtime *r = &core->started[group];

        r->partial = rate_partial_service(core, group);
        r->links_down = r->partial && are_all_links_down(core);
        r->cut_off = are_all_addresses_cut_off(core, group);
        bool out_of_service = r->cut_off || group_set_contains(&core->unserved, id);
        core_dispatch_event(
                core, &(struct cluster_event){.type = CLUSTER_EV_ELIGIBILITY,
                                              .group = (uint8_t)group,
                                              .yes = core_health_is_eligible(core, group),
                                              .not_ready = unable,
                                              .partial = r->partial,
                                              .links_down = r->links_down,
                                              .out_of_service = out_of_service,
                                              .files_missing = engine_lacks_usable_data(core->engine, group),
                                              .text = text});
}

/* Reports the group's eligibility if the condition has changed. */
static void set_condition(struct core *core, int group, struct group_id_set *condition, bool applies,
                          const char *text)
{
        uint32_t id = core->config->group[group].id;

        if (group_set_contains(condition, id) == applies)
                return;
        group_set_update(condition, id, applies);
        core_report_eligibility(core, group, text);
}

void core_health_set_runnable(struct core *core, int group, bool fit, const char *text)
{
        group_set_update(&core->unable, core->config->group[group].id, !fit);
        core_report_eligibility(core, group, text);
}

void core_health_set_data_outdated(struct core *core, int group, bool lesser, const char *text)
{
        group_set_update(&core->outdated, core->config->group[group].id, lesser);
        core_report_eligibility(core, group, text);
}

void core_health_set_disk_full(struct core *core, int group, bool full)
{
        set_condition(core, group, &core->disk_full, full,
                      full ? "the database disk is full" : "the database disk has free space again");
}

void core_health_set_upgraded(struct core *core, int group, bool upgraded)
{
        set_condition(core, group, &core->upgraded, upgraded,
                      upgraded ? "the database server needs a restart after a package upgrade"
                               : "no automatic restart of the database server is pending");
}

enum read_source core_health_get_read_source(const struct core *core, int group)
{
        uint32_t id = core->config->group[group].id;

        return group_set_contains(&core->lagging, id)         ? READ_SOURCE_NONE
               : group_set_contains(&core->reads_primary, id) ? READ_SOURCE_PRIMARY
                                                              : READ_SOURCE_REPLICA;
}

void core_health_set_read_source(struct core *core, int group, enum read_source is, const char *text)
{
        uint32_t id = core->config->group[group].id;

        if (core_health_get_read_source(core, group) == is)
                return;
        group_set_update(&core->lagging, id, is == READ_SOURCE_NONE);
        group_set_update(&core->reads_primary, id, is == READ_SOURCE_PRIMARY);
        core_report_eligibility(core, group, text);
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
                if (strcmp(p->code, "node-check-down") == 0)
                        /* Skip this problem, because evaluate_node_checks() already handles the node's own
                         * checks, and does so without a delay. */
                        continue;
                return g->everywhere || !core_group_has_node(g, core->self) ||
                                       runs_colocated_group(core, group)
                               ? NULL
                               : p;
        }
        return NULL;
}

static void prune_removed_groups(const struct config *config, struct group_id_set *groups)
{
        for (size_t i = groups->count; i-- > 0;)
                if (core_group_index(config, groups->id[i]) < 0)
                        group_set_update(groups, groups->id[i], false);
}

/* Reports the changes of interfaces that leave the node not ready, for which the engine sends no report. */
static void update_partial_service(struct core *core, int group)
{
        uint8_t partial = rate_partial_service(core, group);

        if (partial == core->started[group].partial &&
            (partial && are_all_links_down(core)) == core->started[group].links_down)
                return;
        const char *text = engine_get_interfaces(core->engine, group).text;
        core_report_eligibility(core, group, text ? text : "all interfaces of the group have a carrier");
}

/* --- Services that run on all nodes --- */

bool core_health_runs_check_everywhere(const struct core *core, int group, const struct config_check *check)
{
        const struct config_group *g = &core->config->group[group];

        return check->everywhere && core_group_has_node(g, core->self);
}

static bool is_check_lacking(struct core *core, const struct config_check *check, bool runs_group,
                             char text[static CLUSTER_TEXT_SIZE])
{
        char why[REASON_TEXT_SIZE] = "";
        struct check_result result = {.state = CHECK_STATE_UNKNOWN};

        if (core->checker)
                (void)checker_get_result(core->checker, check->id, &result, why);
        bool is_down = result.state == CHECK_STATE_DOWN;
        text_format(text, CLUSTER_TEXT_SIZE, "check %s %s%s", check->name,
                    is_down ? "is down: " : "has not passed yet", is_down ? why : "");
        return is_down || (result.state == CHECK_STATE_UNKNOWN && !runs_group && check->type != CHECK_TRAP);
}

static bool is_instance_lacking(struct core *core, int group, bool runs_dependent,
                                char text[static CLUSTER_TEXT_SIZE])
{
        const struct config_group *g = &core->config->group[group];
        enum group_state state = cluster_group_state_on_node(core->cluster, (uint8_t)group,
                                                             (uint8_t)core->self, instant_now());
        bool is_being_adopted = core->started[group].adopted && state == GROUP_STARTING;

        text_format(text, CLUSTER_TEXT_SIZE, "the group %s is not up on this node", g->name);
        if ((state != GROUP_STARTED && !(is_being_adopted && runs_dependent)) ||
            engine_is_restarting(core->engine, group))
                return true;
        for (size_t i = 0; i < g->check_count; i++)
                if (is_check_lacking(core, &g->check[i], runs_dependent, text))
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
                    is_check_lacking(core, &g->check[i], runs, text))
                        return true;
        if (needed)
                needed &= ~placement_stopped_groups(core->settings, cluster_document(core->cluster));
        for (; needed; needed &= needed - 1)
                if (is_instance_lacking(core, __builtin_ctzll(needed), runs, text))
                        return true;
        return false;
}

void core_health_update_local_services(struct core *core)
{
        char text[CLUSTER_TEXT_SIZE];

        for (int g = 0; !core->exiting && g < (int)core->config->group_count; g++) {
                bool lacks = is_local_service_lacking(core, g, text);

                set_condition(core, g, &core->unserved, lacks,
                              lacks ? text : "the group's service works on this node");
        }
}

void core_health_on_everywhere_check(struct core *core, int group, enum check_state state, const char *text)
{
        bool is_down = state == CHECK_STATE_DOWN;

        if (state != CHECK_STATE_UNKNOWN)
                core_log_event(core, is_down ? "check-down" : "check-up",
                               is_down ? CODE_CHECK_FAILED : CODE_CHECK_PASSED,
                               core->config->group[group].name,
                               is_down ? ALERT_DOWN
                               : group_set_contains(&core->unserved, core->config->group[group].id) ? ALERT_UP
                                                                                                    : 0,
                               text);
        core_health_update_local_services(core);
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
        struct eligibility_state *marks = core_eligibility_state(core);
        char text[PROBLEM_TEXT_SIZE];

        prune_removed_groups(core->config, &marks->disqualified);
        prune_removed_groups(core->config, &marks->failed);
        core_health_update_local_services(core);
        for (int g = 0; !core->exiting && g < (int)core->config->group_count; g++) {
                uint32_t id = core->config->group[g].id;
                const struct assignment *a = core_assignment(core, g);
                bool failed = a && a->failed & 1ULL << core->self;
                /* If the record of the group's failure on this node has just disappeared, an operator has run
                 * `haven clear`, possibly on another node. That usually follows a repair, so repeat this
                 * node's readiness checks at once. */
                if (!failed && group_set_contains(&marks->failed, id))
                        core_problems_recheck(core);
                group_set_update(&marks->failed, id, failed);
                core_checks_update_tolerated(core, g);
                core_update_retry_alerts(core, g);
                update_partial_service(core, g);
                /* The engine sends no report while another address keeps the node degraded. */
                if (core->started[g].cut_off != are_all_addresses_cut_off(core, g))
                        core_report_eligibility(core, g,
                                                "clients might not reach all addresses of the group");
                core_keep_update(core, g);
                const struct problem *p = find_disqualifying_problem(core, g);
                if (group_set_contains(&marks->disqualified, id) == (p != NULL))
                        continue;
                group_set_update(&marks->disqualified, id, p != NULL);
                text_copy(
                        text, sizeof(text),
                        p ? p->cause
                        : runs_colocated_group(core, g)
                                ? "a problem listed by 'haven health' no longer counts against this node, because the group is already running here"
                                : "the problem that made this node unsuitable for the group has been resolved");
                core_report_eligibility(core, g, text);
        }
}

static void report_all_eligibility(struct core *core, const char *text)
{
        for (size_t g = 0; g < core->config->group_count; g++)
                if (core_group_has_node(&core->config->group[g], core->self))
                        core_report_eligibility(core, (int)g, text);
}

static void evaluate_node_checks(struct core *core, const char *text)
{
        const struct config_node *n = &core->config->node[core->self];
        char unused[REASON_TEXT_SIZE];
        struct check_result result;
        bool unhealthy = false;
        int penalty = 0;

        for (size_t i = 0; core->checker && i < n->check_count; i++) {
                if (!checker_get_result(core->checker, n->check[i].id, &result, unused) ||
                    result.state != CHECK_STATE_DOWN)
                        continue;
                penalty += n->check[i].penalty;
                unhealthy |= n->check[i].penalty == 0;
        }
        penalty = penalty > UINT16_MAX ? UINT16_MAX : penalty;
        if (penalty != core->penalty) {
                core->penalty = (uint16_t)penalty;
                core_dispatch_event(core, &(struct cluster_event){.type = CLUSTER_EV_PENALTY,
                                                                  .penalty = core->penalty,
                                                                  .text = text});
        }
        if (unhealthy == core->unhealthy)
                return;
        core->unhealthy = unhealthy;
        report_all_eligibility(core, text);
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
        struct group_id_set *marks[] = {&core->unable,  &core->outdated,      &core->disk_full,
                                        &core->lagging, &core->reads_primary, &core->unserved,
                                        &core->upgraded};

        /* A group that is configured again later must not inherit the conditions of its predecessor. */
        for (size_t i = 0; i < ARRAY_SIZE(marks); i++)
                prune_removed_groups(core->config, marks[i]);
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
        /* The cluster state machine assumes that this node is eligible for any group that a reload has added.
         * If this node is unhealthy, correct that assumption. */
        if (core->unhealthy)
                report_all_eligibility(
                        core, "a health check of this node is failing ('haven checks' shows which one)");
}
