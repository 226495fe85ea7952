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
#include "daemon/core/problems/problems.h"
#include "daemon/core/quorum/unfence.h"

#include <stdio.h>
#include <string.h>

static const struct config_check *find(const struct config_node *n, uint32_t id)
{
        for (size_t i = 0; i < n->check_count; i++)
                if (n->check[i].id == id)
                        return &n->check[i];
        return NULL;
}

static bool is_in(const struct groups *groups, uint32_t id)
{
        for (size_t i = 0; i < groups->count; i++)
                if (groups->id[i] == id)
                        return true;
        return false;
}

static void put(struct groups *groups, uint32_t id, bool in)
{
        size_t count = 0;

        for (size_t i = 0; i < groups->count; i++)
                if (groups->id[i] != id)
                        groups->id[count++] = groups->id[i];
        if (in && count < GROUPS_MAX)
                groups->id[count++] = id;
        groups->count = count;
}

bool core_health_serves(const struct core *core, int group)
{
        const struct health_marks *marks = core_health_marks(core);
        uint32_t id = core->config->group[group].id;

        if (core_unfence_excludes(core, group))
                return false;
        if (marks && is_in(&marks->disqualified, id))
                return false;
        return !core->unwell && !is_in(&core->unable, id) && !is_in(&core->behind, id) &&
               !is_in(&core->full, id) && !is_in(&core->lesser, id) && !is_in(&core->written, id) &&
               !core_drills(core, id);
}

void core_health_tell(struct core *core, int group, const char *text)
{
        uint32_t id = core->config->group[group].id;
        bool unable =
                is_in(&core->unable, id) || is_in(&core->behind, id) || core_unfence_excludes(core, group);

        core_event(core, &(struct cluster_event){.kind = CLUSTER_EV_FIT,
                                                 .group = (uint8_t)group,
                                                 .yes = core_health_serves(core, group),
                                                 .unable = unable,
                                                 .files = engine_lacks_files(core->engine, group),
                                                 .text = text});
}

void core_health_fit(struct core *core, int group, bool fit, const char *text)
{
        put(&core->unable, core->config->group[group].id, !fit);
        core_health_tell(core, group, text);
}

void core_health_lesser(struct core *core, int group, bool lesser, const char *text)
{
        put(&core->lesser, core->config->group[group].id, lesser);
        core_health_tell(core, group, text);
}

void core_health_room(struct core *core, int group, bool full)
{
        uint32_t id = core->config->group[group].id;

        if (is_in(&core->full, id) == full)
                return;
        put(&core->full, id, full);
        core_health_tell(core, group,
                         full ? "the database disk is full" : "the database disk has free space again");
}

enum health_reading core_health_reading(const struct core *core, int group)
{
        uint32_t id = core->config->group[group].id;

        return is_in(&core->behind, id) ? READS_NOT : is_in(&core->written, id) ? READS_OWNER : READS_WELL;
}

void core_health_read(struct core *core, int group, enum health_reading is, const char *text)
{
        uint32_t id = core->config->group[group].id;

        if (core_health_reading(core, group) == is)
                return;
        put(&core->behind, id, is == READS_NOT);
        put(&core->written, id, is == READS_OWNER);
        core_health_tell(core, group, text);
}

/* Returns whether this node runs the group, or a group that must share a node with it. */
static bool holds_unit(const struct core *core, int group)
{
        for (uint64_t unit = core->settings->group[group].with | 1ULL << group; unit; unit &= unit - 1)
                if (cluster_holds(core->brain, core->settings->group[__builtin_ctzll(unit)].id))
                        return true;
        return false;
}

/* Returns a confirmed problem that should keep the group from moving to this node, or NULL. Such a problem
 * predicts that a start would fail, so it is no reason to stop a group that is already running. */
static const struct problem *disqualifier(const struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        const struct problem_list *list = core_problems(core);

        for (size_t i = 0; i < list->count && list->item[i].confirmed; i++) {
                const struct problem *p = &list->item[i];
                if (!p->disqualifies || strcmp(p->node, core->config->node[core->self].name) != 0 ||
                    (p->group[0] && strcmp(p->group, g->name) != 0))
                        continue;
                if (strcmp(p->code, "node-check-down") == 0)
                        /* Skip this problem, because judge() already handles the node's own checks, and does
                         * so without a delay. */
                        continue;
                return g->everywhere || !memchr(g->node, core->self, g->node_count) || holds_unit(core, group)
                               ? NULL
                               : p;
        }
        return NULL;
}

static void forget_removed(const struct config *config, struct groups *groups)
{
        for (size_t i = groups->count; i-- > 0;) {
                bool exists = false;
                for (size_t g = 0; g < config->group_count; g++)
                        exists |= config->group[g].id == groups->id[i];
                if (!exists)
                        put(groups, groups->id[i], false);
        }
}

void core_health_turn(struct core *core)
{
        struct health_marks *marks = core_health_marks(core);
        char text[PROBLEM_TEXT_SIZE];

        forget_removed(core->config, &marks->disqualified);
        forget_removed(core->config, &marks->failed);
        for (int g = 0; !core->exiting && g < (int)core->config->group_count; g++) {
                uint32_t id = core->config->group[g].id;
                const struct assignment *a = document_group_at(cluster_document(core->brain), id, (size_t)g);
                bool failed = a && a->failed & 1ULL << core->self;
                /* If the record of the group's failure on this node has just disappeared, an operator has run
                 * `haven clear`, possibly on another node. That usually follows a repair, so repeat this
                 * node's readiness checks at once. */
                if (!failed && is_in(&marks->failed, id))
                        core_problems_recheck(core);
                put(&marks->failed, id, failed);
                const struct problem *p = disqualifier(core, g);
                if (is_in(&marks->disqualified, id) == (p != NULL))
                        continue;
                put(&marks->disqualified, id, p != NULL);
                text_copy(
                        text, sizeof(text),
                        p ? p->cause
                        : holds_unit(core, g)
                                ? "a problem listed by 'haven health' no longer counts against this node, because the group is already running here"
                                : "the problem that made this node unsuitable for the group has been resolved");
                core_health_tell(core, g, text);
        }
}

static void tell_all(struct core *core, const char *text)
{
        for (size_t g = 0; g < core->config->group_count; g++)
                if (memchr(core->config->group[g].node, core->self, core->config->group[g].node_count))
                        core_health_tell(core, (int)g, text);
}

static void judge(struct core *core, const char *text)
{
        const struct config_node *n = &core->config->node[core->self];
        char unused[REASON_TEXT];
        struct check_result result;
        bool unwell = false;
        int penalty = 0;

        for (size_t i = 0; core->checker && i < n->check_count; i++) {
                if (!checker_result(core->checker, n->check[i].id, &result, unused) ||
                    result.state != VERDICT_DOWN)
                        continue;
                penalty += n->check[i].penalty;
                unwell |= n->check[i].penalty == 0;
        }
        penalty = penalty > UINT16_MAX ? UINT16_MAX : penalty;
        if (penalty != core->penalty) {
                core->penalty = (uint16_t)penalty;
                core_event(core, &(struct cluster_event){
                                         .kind = CLUSTER_EV_PENALTY, .penalty = core->penalty, .text = text});
        }
        if (unwell == core->unwell)
                return;
        core->unwell = unwell;
        tell_all(core, text);
}

bool core_health_result(struct core *core, uint32_t id, const struct check_result *result)
{
        const struct config_node *n = &core->config->node[core->self];
        const struct config_check *check = find(n, id);
        char text[NOTE_TEXT];

        if (!check)
                return false;
        snprintf(text, sizeof(text), "check %s: %s", check->name, result->text);
        if (result->changed && result->state != VERDICT_UNKNOWN)
                core_tell(core, result->state == VERDICT_DOWN ? "check-down" : "check-up",
                          result->state == VERDICT_DOWN ? CODE_CHECK_FAILED : CODE_CHECK_PASSED, n->name,
                          result->state == VERDICT_DOWN ? ALERT_DOWN : ALERT_UP, text);
        judge(core, text);
        return true;
}

json_t *core_health_report(const struct core *core)
{
        const struct config_node *n = &core->config->node[core->self];
        json_t *checks = json_array();
        char text[REASON_TEXT];
        struct check_result result;

        for (size_t i = 0; i < n->check_count; i++) {
                bool known = core->checker && checker_result(core->checker, n->check[i].id, &result, text);
                json_array_append_new(
                        checks,
                        json_pack("{s:s, s:s, s:s, s:I, s:o}", "node", n->name, "name", n->check[i].name,
                                  "state", known ? verdict_name(result.state) : "unknown", "age_us",
                                  (json_int_t)(known ? span_between(result.since, instant_now()).us : -1),
                                  "text", text_to_json(known ? text : "")));
        }
        return checks;
}

void core_health_text(struct core *core, char *text, size_t size)
{
        const struct config_node *n = &core->config->node[core->self];
        char what[REASON_TEXT];
        struct check_result result;

        text[0] = '\0';
        for (size_t i = 0; core->checker && i < n->check_count; i++) {
                if (!checker_result(core->checker, n->check[i].id, &result, what) ||
                    result.state != VERDICT_DOWN)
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
                if (!find(n, id))
                        checker_stop(core->checker, id);
        }
        for (size_t i = 0; core->checker && i < n->check_count; i++) {
                int error = checker_start(core->checker, n->check[i].id, &n->check[i]);
                if (error)
                        log_error(
                                "node %s: check %s cannot be started: %s; this check will not detect any failure until you fix the cause and run 'haven restart'",
                                n->name, n->check[i].name, strerror(-error));
        }
        core_reading_look(core);
        judge(core, "the configuration of this node's health checks was reloaded");
        /* The state machine assumes that this node is eligible for any group that the reload has added, so
         * tell it otherwise. */
        if (core->unwell)
                tell_all(core, "a health check of this node is failing ('haven checks' shows which one)");
}
