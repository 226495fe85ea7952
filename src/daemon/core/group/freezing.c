/* Reports which groups cannot be frozen (suspended during a short loss of the lease). Also warns if this
 * machine is paused repeatedly, for example by its hypervisor. */
#include "daemon/core/group/freezing.h"

#include "base/duration.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "cluster/append.h"
#include "cluster/timing/restart_cost.h"
#include "config/resource/freeze.h"
#include "daemon/core/problems/problems.h"

#define CHECK_INTERVAL span_s(1)

/* Returns whether a resource keeps this node from freezing the group, and describes the cause in `text`. */
static bool find_local_freeze_obstacle(const struct core *core, int group, char *text, size_t size)
{
        if (core->settings->group[group].freeze_timeout.us == 0)
                return false;
        for (size_t i = 0; i < engine_resource_count(core->engine, group); i++) {
                struct engine_resource_view r = engine_get_resource_view(core->engine, group, i);
                if (r.freeze_blocker) {
                        text_format(text, size, "%s %s on %s: %s", r.kind, r.name,
                                    core->config->node[core->self].name, r.freeze_blocker);
                        return true;
                }
        }
        return false;
}

void core_freezing_update(struct core *core)
{
        char text[PROBLEM_TEXT_SIZE];
        instant now = instant_now();

        if (instant_before(now, core->next_freeze_check))
                return;
        core->next_freeze_check = instant_add(now, CHECK_INTERVAL);
        for (int g = 0; g < (int)core->config->group_count; g++)
                cluster_set_unfreezable(core->cluster, (uint8_t)g,
                                        find_local_freeze_obstacle(core, g, text, sizeof(text)));
}

static void describe_freeze_obstacle(const struct core *core, int group, uint8_t node,
                                     struct freeze_prediction prediction, char *text, size_t size)
{
        text[0] = '\0';
        switch (prediction.obstacle) {
        case FREEZE_OBSTACLE_NONE: break;
        case FREEZE_OBSTACLE_CONFIG:
                config_find_freeze_blocker(&core->config->group[group], text, size);
                break;
        case FREEZE_OBSTACLE_ARBITER: text_copy(text, size, FREEZE_WEAK_ARBITER_TEXT); break;
        case FREEZE_OBSTACLE_NODE:
                if (node != core->self || !find_local_freeze_obstacle(core, group, text, size))
                        text_format(
                                text, size,
                                "%s cannot freeze one of its resources ('haven status' on that node shows why)",
                                core->config->node[node].name);
                break;
        case FREEZE_OBSTACLE_DEPENDENCY:
                text_format(text, size, "it depends on group %s, which cannot be frozen",
                            core->config->group[prediction.other].name);
                break;
        }
}

/* Returns the node whose ability to freeze the group is shown in the status. That is the group's owner. If
 * there is no owner, it is this node if this node may run the group, and otherwise the group's first node. */
static uint8_t choose_node_for_freeze_status(const struct core *core, int group)
{
        const struct config_group *g = &core->config->group[group];
        const struct assignment *a = core_assignment(core, group);

        if (a && a->owner != NODE_NONE && a->owner < core->config->node_count)
                return a->owner;
        return g->node_count == 0 || core_group_has_node(g, core->self) ? (uint8_t)core->self : g->node[0];
}

void core_freezing_view(const struct core *core, int group, struct view_freeze_forecast *ret_view)
{
        uint8_t node = choose_node_for_freeze_status(core, group);
        struct freeze_prediction prediction = cluster_predict_freeze(core->cluster, (uint8_t)group, node);

        ret_view->configured = prediction.obstacle != FREEZE_OBSTACLE_CONFIG;
        ret_view->possible = prediction.obstacle == FREEZE_OBSTACLE_NONE;
        describe_freeze_obstacle(core, group, node, prediction, ret_view->text, sizeof(ret_view->text));
}

/* Appends a line for each other node of the group that has found it cannot freeze the group. */
static void explain_freezing_on_other_nodes(const struct core *core, int group, char *text, size_t size)
{
        const struct config_group *g = &core->config->group[group];
        char why[PROBLEM_TEXT_SIZE];

        for (size_t i = 0; i < g->node_count; i++) {
                struct freeze_prediction prediction =
                        cluster_predict_freeze(core->cluster, (uint8_t)group, g->node[i]);
                if (prediction.obstacle != FREEZE_OBSTACLE_NODE ||
                    g->node[i] == choose_node_for_freeze_status(core, group))
                        continue;
                describe_freeze_obstacle(core, group, g->node[i], prediction, why, sizeof(why));
                append_formatted(text, size, "freezing after a move to %s: not possible: %s\n",
                                 core->config->node[g->node[i]].name, why);
        }
}

void core_freezing_explain(const struct core *core, int group, char *text, size_t size)
{
        const struct config_group *g = &core->config->group[group];
        struct view_freeze_forecast view;
        char timeout[SPAN_TEXT_SIZE];

        if (g->everywhere)
                return; /* A group that runs on all its nodes needs no lease, so it is never frozen. */
        core_freezing_view(core, group, &view);
        if (view.possible)
                append_formatted(text, size,
                                 "freezing: possible; a short disturbance freezes the group for up to %s\n",
                                 duration_format(g->freeze_timeout, timeout));
        else
                append_formatted(text, size,
                                 "freezing: not possible, so a short disturbance restarts the group: %s\n",
                                 view.text);
        explain_freezing_on_other_nodes(core, group, text, size);
}

/* Raises a warning if the group cannot be frozen on this node. Many hosts have no cgroup freezer, so the
 * warning is raised only if the group's settings rely on freezing. */
static void warn_if_group_unfreezable(const struct core *core, int group, const struct problem_sink *to)
{
        const struct config_group *g = &core->config->group[group];
        char why[PROBLEM_TEXT_SIZE];

        if (!config_relies_on_freezing(g) || !core_group_has_node(g, core->self) ||
            !find_local_freeze_obstacle(core, group, why, sizeof(why)))
                return;
        struct problem_sink about = SINK_FOR(to, "group", g->name);
        problem_raise(&about, &problem_freeze_unavailable, "%s cannot be frozen: %s", g->name, why);
}

void core_freezing_raise_problems(const struct core *core, const struct problem_sink *to)
{
        span longest = cluster_repeated_pause(core->cluster, to->now);
        char text[SPAN_TEXT_SIZE];

        for (int g = 0; g < (int)core->config->group_count; g++)
                warn_if_group_unfreezable(core, g, to);
        if (longest.us)
                problem_raise(
                        to, &problem_node_paused_repeatedly,
                        "%s was paused at least %d times in the last 24 hours; the longest of the last %d pauses took %s",
                        to->node, PAUSES_REPEAT_THRESHOLD, PAUSES_REPEAT_THRESHOLD,
                        duration_format(longest, text));
}
