/* Decides from a cluster status whether the state that `haven wait` or --wait is waiting for (struct goal)
 * has been reached. Performs no I/O. */
#include "tools/cli/goal.h"

#include "base/text.h"

#include <string.h>

static enum goal_state report_goal_state(enum goal_state state, const char *text, char *to)
{
        text_copy(to, GOAL_TEXT_SIZE, text);
        return state;
}

static enum goal_state report_group_state(enum goal_state state, const struct view_group *g, char *text)
{
        text_format(text, GOAL_TEXT_SIZE, "%s is %s%s%s%s%s", g->name, g->state, g->node[0] ? " on " : "",
                    g->node, g->text[0] ? ": " : "", g->text);
        return state;
}

static enum goal_state report_node_state(enum goal_state state, const struct view_node *n, char *text)
{
        text_format(text, GOAL_TEXT_SIZE, "%s is %s%s%s%s", n->name,
                    text_has_word("standby", n->state) ? "in " : "", n->state, n->text[0] ? ": " : "",
                    n->text);
        return state;
}

/* Returns true if maintenance mode keeps the group from moving. Maintenance of a single resource does not. */
static bool is_in_maintenance(const struct view *v, const struct view_group *g)
{
        return v->maintenance || text_has_word("group node", g->maintenance);
}

static enum goal_state report_in_maintenance(const struct view_group *g, char *text)
{
        text_format(text, GOAL_TEXT_SIZE,
                    "%s is %s and is left as it is until maintenance ends; see 'haven status'", g->name,
                    g->state);
        return GOAL_NEEDS_OPERATOR;
}

static bool is_group_in_transition(const struct view_group *g)
{
        return text_has_word("starting stopping", g->state) || text_has_word("waiting-for-capacity", g->code);
}

static const char *group_state_on_node(const struct view_group *g, const char *node)
{
        for (int i = 0; i < g->instance_count; i++)
                if (strcmp(g->instance[i].node, node) == 0)
                        return g->instance[i].state;
        return strcmp(g->node, node) == 0 ? g->state : "stopped";
}

static bool is_group_on_node(const struct view_group *g, const char *node)
{
        return strcmp(g->node, node) == 0 || text_has_word(g->running_on, node) ||
               !text_has_word("stopped failed", group_state_on_node(g, node));
}

static enum goal_state evaluate_group_started(const struct goal *goal, const struct view *v,
                                              const struct view_group *g, char *text)
{
        if (text_has_word("started", goal->node ? group_state_on_node(g, goal->node) : g->state))
                return report_group_state(GOAL_REACHED, g, text);
        if (is_in_maintenance(v, g) && !is_group_in_transition(g))
                return report_in_maintenance(g, text);
        bool stuck = text_has_word(
                "marked-failed no-eligible-node no-capacity dependency-stopped stopped-by-operator stop-failed",
                g->code);
        return report_group_state(stuck ? GOAL_NEEDS_OPERATOR : GOAL_PENDING, g, text);
}

static enum goal_state evaluate_group_stopped(const struct view *v, const struct view_group *g, char *text)
{
        bool unassigned = !g->node[0] && text_has_word("stopped failed", g->state);

        if (unassigned && !g->running_on[0])
                return report_group_state(GOAL_REACHED, g, text);
        if (is_in_maintenance(v, g) && !text_has_word("stopping", g->state))
                return report_in_maintenance(g, text);
        if (!unassigned)
                return report_group_state(
                        text_has_word("stop-failed", g->code) ? GOAL_NEEDS_OPERATOR : GOAL_PENDING, g, text);
        text_format(text, GOAL_TEXT_SIZE, "%s has not finished stopping on %s", g->name, g->running_on);
        return GOAL_PENDING;
}

static void record_groups_on_node(struct goal *goal, const struct view *v)
{
        for (const struct view_group *g = v->group; g < v->group + v->group_count; g++)
                if (!g->everywhere && is_group_on_node(g, goal->node))
                        service_watch_add(&goal->watch, g, true);
}

static enum goal_state evaluate_service(struct goal *goal, const struct view *v, char *text)
{
        switch (service_watch_evaluate(&goal->watch, v, text)) {
        case SERVICE_VERIFIED: return GOAL_REACHED;
        case SERVICE_PENDING: return GOAL_PENDING;
        case SERVICE_STALLED: goal->needs_undo = true; return GOAL_NEEDS_OPERATOR;
        case SERVICE_FAILED: break;
        }
        goal->needs_undo = true;
        return GOAL_FAILED;
}

/* Returns true and sets `text` if only an operator can make the group's switchover continue. */
static bool explain_waiting_switchover(const struct view *v, const struct view_group *g, char *text)
{
        for (const struct problem *p = v->problem; p < v->problem + v->problem_count; p++)
                if (strcmp(p->code, "data-switchover-waiting") == 0 && strcmp(p->group, g->name) == 0) {
                        text_format(text, GOAL_TEXT_SIZE, "%s cannot move to %s yet: %s; see 'haven health'",
                                    g->name, p->node, p->cause);
                        return true;
                }
        return false;
}

static enum goal_state evaluate_node_standby(struct goal *goal, const struct view *v,
                                             const struct view_node *n, char *text)
{
        /* An offline node is shown as "offline" even if it is also in standby. After a standby command,
         * "offline" therefore counts as success too. */
        if (!text_has_word(goal->from_wait_option ? "standby offline" : "standby", n->state))
                return report_node_state(GOAL_PENDING, n, text);
        for (const struct view_group *g = v->group; g < v->group + v->group_count; g++)
                if (text_has_word(g->kept_on, n->name)) {
                        text_format(text, GOAL_TEXT_SIZE, "%s: waiting for %u %s on %s to end", g->name,
                                    g->kept_connections,
                                    g->kept_connections == 1 ? "connection" : "connections", g->kept_on);
                        goal->has_progress = true;
                        return GOAL_PENDING;
                }
        for (const struct view_group *g = v->group; g < v->group + v->group_count; g++) {
                if (!is_group_on_node(g, n->name))
                        continue;
                if (is_in_maintenance(v, g) && !is_group_in_transition(g))
                        return report_in_maintenance(g, text);
                if (text_has_word("stop-failed", g->code))
                        return report_group_state(GOAL_NEEDS_OPERATOR, g, text);
                if (explain_waiting_switchover(v, g, text))
                        return GOAL_NEEDS_OPERATOR;
                text_format(text, GOAL_TEXT_SIZE, "%s has not finished stopping on %s", g->name, n->name);
                return GOAL_PENDING;
        }
        enum goal_state state =
                goal->from_wait_option && !goal->forced ? evaluate_service(goal, v, text) : GOAL_REACHED;
        if (state != GOAL_REACHED)
                return state;
        for (const struct view_group *g = v->group; goal->forced && g < v->group + v->group_count; g++)
                if (service_watch_find(&goal->watch, g->name) &&
                    (is_group_in_transition(g) || text_has_word("failed blocked", g->state)))
                        return report_group_state(text_has_word("marked-failed stop-failed", g->code)
                                                          ? GOAL_NEEDS_OPERATOR
                                                          : GOAL_PENDING,
                                                  g, text);
        text_format(text, GOAL_TEXT_SIZE, "%s is %s and runs no group", n->name,
                    text_has_word("standby", n->state) ? "in standby" : n->state);
        return GOAL_REACHED;
}

static enum goal_state evaluate_node_online(const struct goal *goal, const struct view *v,
                                            const struct view_node *n, char *text)
{
        if (!text_has_word("online", n->state))
                return report_node_state(GOAL_PENDING, n, text);
        for (const struct view_group *g = v->group; goal->from_wait_option && g < v->group + v->group_count;
             g++)
                if (text_has_word("starting stopping", group_state_on_node(g, n->name)))
                        return report_group_state(GOAL_PENDING, g, text);
        return report_node_state(GOAL_REACHED, n, text);
}

static enum goal_state evaluate_cluster_healthy(const struct view *v, char *text)
{
        if (text_has_word("ok", v->health))
                return report_goal_state(GOAL_REACHED, "the cluster is healthy", text);
        if (!v->health[0])
                return report_goal_state(
                        GOAL_INVALID,
                        "the running havend is too old to report the health of the cluster; run 'haven restart'",
                        text);
        text_format(text, GOAL_TEXT_SIZE, "the health of the cluster is '%s'; see 'haven health'", v->health);
        return GOAL_PENDING;
}

enum goal_state goal_evaluate(struct goal *goal, const struct view *v, char text[static GOAL_TEXT_SIZE])
{
        const struct view_group *g = goal->group ? view_find_group(v, goal->group) : NULL;
        const struct view_node *n = goal->node ? view_find_node(v, goal->node) : NULL;

        if ((goal->group && !g) || (goal->node && !n)) {
                bool group = goal->group && !g;
                text_format(text, GOAL_TEXT_SIZE, "%s '%s' does not exist; see 'haven status'",
                            group ? "group" : "node", group ? goal->group : goal->node);
                return GOAL_INVALID;
        }
        goal->needs_undo = false;
        if (n && goal->type == GOAL_NODE_STANDBY)
                record_groups_on_node(goal, v);
        if (!v->quorum_held) /* Without quorum, the rest of the status may be outdated. */
                return report_goal_state(GOAL_PENDING, "this node has no quorum; see 'haven status'", text);
        if (goal->type == GOAL_SERVICE)
                return evaluate_service(goal, v, text);
        if (g)
                return goal->type == GOAL_GROUP_STARTED ? evaluate_group_started(goal, v, g, text)
                                                        : evaluate_group_stopped(v, g, text);
        if (n && goal->type == GOAL_NODE_OFFLINE)
                return report_node_state(text_has_word("offline", n->state) ? GOAL_REACHED : GOAL_PENDING, n,
                                         text);
        if (n)
                return goal->type == GOAL_NODE_STANDBY ? evaluate_node_standby(goal, v, n, text)
                                                       : evaluate_node_online(goal, v, n, text);
        return goal->type == GOAL_HEALTHY ? evaluate_cluster_healthy(v, text)
                                          : report_goal_state(GOAL_REACHED, "this node has quorum", text);
}
