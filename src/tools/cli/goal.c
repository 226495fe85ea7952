/* Decides from a cluster status whether a goal (goal.h) has been reached. Performs no I/O. */
#include "tools/cli/goal.h"

#include "base/text.h"

#include <string.h>

static bool is(const char *text, const char *words)
{
        return cli_has_word(words, text);
}

static enum goal_state report(enum goal_state state, const char *text, char *to)
{
        text_copy(to, GOAL_TEXT, text);
        return state;
}

static enum goal_state report_group(enum goal_state state, const struct view_group *g, char *text)
{
        text_format(text, GOAL_TEXT, "%s is %s%s%s%s%s", g->name, g->state, g->node[0] ? " on " : "", g->node,
                    g->text[0] ? ": " : "", g->text);
        return state;
}

static enum goal_state report_node(enum goal_state state, const struct view_node *n, char *text)
{
        text_format(text, GOAL_TEXT, "%s is %s%s%s%s", n->name, is(n->state, "standby") ? "in " : "",
                    n->state, n->text[0] ? ": " : "", n->text);
        return state;
}

/* Returns true if maintenance mode keeps the group from moving. Maintenance of a single resource does not. */
static bool is_suspended(const struct view *v, const struct view_group *g)
{
        return v->maintenance || is(g->maintenance, "group node");
}

static enum goal_state report_suspended(const struct view_group *g, char *text)
{
        text_format(text, GOAL_TEXT,
                    "%s is %s and is left as it is until maintenance ends; see 'haven status'", g->name,
                    g->state);
        return GOAL_STUCK;
}

static bool is_in_transition(const struct view_group *g)
{
        return is(g->state, "starting stopping") || is(g->code, "waiting-for-capacity");
}

static const char *state_on(const struct view_group *g, const char *node)
{
        for (int i = 0; i < g->place_count; i++)
                if (strcmp(g->place[i].node, node) == 0)
                        return g->place[i].state;
        return strcmp(g->node, node) == 0 ? g->state : "stopped";
}

static bool occupies(const struct view_group *g, const char *node)
{
        return strcmp(g->node, node) == 0 || is(node, g->running_on) ||
               !is(state_on(g, node), "stopped failed");
}

static enum goal_state group_started(const struct goal *goal, const struct view *v,
                                     const struct view_group *g, char *text)
{
        if (is(goal->node ? state_on(g, goal->node) : g->state, "started"))
                return report_group(GOAL_REACHED, g, text);
        if (is_suspended(v, g) && !is_in_transition(g))
                return report_suspended(g, text);
        bool stuck = is(
                g->code,
                "marked-failed no-eligible-node no-capacity dependency-stopped stopped-by-operator stop-failed");
        return report_group(stuck ? GOAL_STUCK : GOAL_PENDING, g, text);
}

static enum goal_state group_stopped(const struct view *v, const struct view_group *g, char *text)
{
        bool unassigned = !g->node[0] && is(g->state, "stopped failed");

        if (unassigned && !g->running_on[0])
                return report_group(GOAL_REACHED, g, text);
        if (is_suspended(v, g) && !is(g->state, "stopping"))
                return report_suspended(g, text);
        if (!unassigned)
                return report_group(is(g->code, "stop-failed") ? GOAL_STUCK : GOAL_PENDING, g, text);
        text_format(text, GOAL_TEXT, "%s has not finished stopping on %s", g->name, g->running_on);
        return GOAL_PENDING;
}

static bool has_moved(const struct goal *goal, const struct view_group *g)
{
        for (size_t i = 0; i < goal->moved_count; i++)
                if (strcmp(goal->moved[i], g->name) == 0)
                        return true;
        return false;
}

static void remember_groups(struct goal *goal, const struct view *v)
{
        for (const struct view_group *g = v->group; g < v->group + v->group_count; g++)
                if (!g->everywhere && occupies(g, goal->node) && !has_moved(goal, g) &&
                    goal->moved_count < GROUPS_MAX)
                        text_copy(goal->moved[goal->moved_count++], NAME_SIZE, g->name);
}

static enum goal_state node_standby(const struct goal *goal, const struct view *v, const struct view_node *n,
                                    char *text)
{
        /* An offline node is shown as "offline" even if it is also in standby. After a standby command,
         * "offline" therefore counts as success too. */
        if (!is(n->state, goal->after_command ? "standby offline" : "standby"))
                return report_node(GOAL_PENDING, n, text);
        for (const struct view_group *g = v->group; g < v->group + v->group_count; g++) {
                if (!occupies(g, n->name))
                        continue;
                if (is_suspended(v, g) && !is_in_transition(g))
                        return report_suspended(g, text);
                if (is(g->code, "stop-failed"))
                        return report_group(GOAL_STUCK, g, text);
                text_format(text, GOAL_TEXT, "%s has not finished stopping on %s", g->name, n->name);
                return GOAL_PENDING;
        }
        for (const struct view_group *g = v->group; goal->after_command && g < v->group + v->group_count; g++)
                if (has_moved(goal, g) && (is_in_transition(g) || is(g->state, "failed blocked")))
                        return report_group(is(g->code, "marked-failed stop-failed") ? GOAL_STUCK
                                                                                     : GOAL_PENDING,
                                            g, text);
        text_format(text, GOAL_TEXT, "%s is %s and runs no group", n->name,
                    is(n->state, "standby") ? "in standby" : n->state);
        return GOAL_REACHED;
}

static enum goal_state node_online(const struct goal *goal, const struct view *v, const struct view_node *n,
                                   char *text)
{
        if (!is(n->state, "online"))
                return report_node(GOAL_PENDING, n, text);
        for (const struct view_group *g = v->group; goal->after_command && g < v->group + v->group_count; g++)
                if (is(state_on(g, n->name), "starting stopping"))
                        return report_group(GOAL_PENDING, g, text);
        return report_node(GOAL_REACHED, n, text);
}

static enum goal_state healthy(const struct view *v, char *text)
{
        if (is(v->health, "ok"))
                return report(GOAL_REACHED, "the cluster is healthy", text);
        if (!v->health[0])
                return report(
                        GOAL_INVALID,
                        "the running havend is too old to report the health of the cluster; run 'haven restart'",
                        text);
        text_format(text, GOAL_TEXT, "the health of the cluster is '%s'; see 'haven health'", v->health);
        return GOAL_PENDING;
}

enum goal_state goal_evaluate(struct goal *goal, const struct view *v, char text[static GOAL_TEXT])
{
        const struct view_group *g = goal->group ? view_find_group(v, goal->group) : NULL;
        const struct view_node *n = goal->node ? view_find_node(v, goal->node) : NULL;

        if ((goal->group && !g) || (goal->node && !n)) {
                bool group = goal->group && !g;
                text_format(text, GOAL_TEXT, "%s '%s' does not exist; see 'haven status'",
                            group ? "group" : "node", group ? goal->group : goal->node);
                return GOAL_INVALID;
        }
        if (n && goal->kind == GOAL_NODE_STANDBY)
                remember_groups(goal, v);
        if (!v->quorum_held) /* Without quorum, the rest of the status may be outdated. */
                return report(GOAL_PENDING, "this node has no quorum; see 'haven status'", text);
        if (g)
                return goal->kind == GOAL_GROUP_STARTED ? group_started(goal, v, g, text)
                                                        : group_stopped(v, g, text);
        if (n && goal->kind == GOAL_NODE_OFFLINE)
                return report_node(is(n->state, "offline") ? GOAL_REACHED : GOAL_PENDING, n, text);
        if (n)
                return goal->kind == GOAL_NODE_STANDBY ? node_standby(goal, v, n, text)
                                                       : node_online(goal, v, n, text);
        return goal->kind == GOAL_HEALTHY ? healthy(v, text)
                                          : report(GOAL_REACHED, "this node has quorum", text);
}
