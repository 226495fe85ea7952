/* Waits until the cluster reaches a state (goal.h). */
#include "tools/cli/goal.h"

#include "api/view_json.h"
#include "base/cleanup.h"
#include "base/json.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "config/parser/syntax_tree.h"
#include "net/address/tcp_reset.h"
#include "state/connection.h"

#include <poll.h>
#include <string.h>

/* --- Evaluating a status, without I/O --- */

/* Describes the state in `text`, and yields the state. */
#define REPORT_STATE(state, text, ...) (text_format(text, GOAL_TEXT_SIZE, __VA_ARGS__), (state))

static enum goal_state report_group_state(enum goal_state state, const struct view_group *g, char *text)
{
        return REPORT_STATE(state, text, "%s is %s%s%s%s%s", g->name, g->state, g->node[0] ? " on " : "",
                            g->node, g->text[0] ? ": " : "", g->text);
}

static enum goal_state report_node_state(enum goal_state state, const struct view_node *n, char *text)
{
        return REPORT_STATE(state, text, "%s is %s%s%s%s", n->name,
                            text_has_word("standby", n->state) ? "in " : "", n->state, n->text[0] ? ": " : "",
                            n->text);
}

/* Returns true if maintenance mode keeps the group from moving. Maintenance of a single resource does not. */
static bool is_in_maintenance(const struct view *v, const struct view_group *g)
{
        return v->maintenance || text_has_word("group node", g->maintenance);
}

static enum goal_state report_in_maintenance(const struct view_group *g, char *text)
{
        return REPORT_STATE(GOAL_NEEDS_OPERATOR, text,
                            "%s is %s and is left as it is until maintenance ends; see 'haven status'",
                            g->name, g->state);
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
        return REPORT_STATE(GOAL_PENDING, text, "%s has not finished stopping on %s", g->name, g->running_on);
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

void goal_record_former_node(struct goal *goal, const struct view_group *g)
{
        text_copy(goal->former, sizeof(goal->former), g->node);
        if (strcmp(g->state, "started") == 0)
                service_watch_add(&goal->watch, g, false);
}

/* Describes a group that is neither starting nor stopping, and has not reached the target of its move. If the
 * target stops responding, for example, the cluster gives the group back and drops the move request. */
static enum goal_state evaluate_resting_move(const struct goal *goal, const struct view_group *g, char *text)
{
        if (!goal->was_assigned && text_has_word("group node", g->maintenance))
                return REPORT_STATE(GOAL_NEEDS_OPERATOR, text,
                                    "%s will move when its maintenance ends; see 'haven status'", g->name);
        if (strcmp(g->state, "started") != 0)
                return REPORT_STATE(GOAL_NEEDS_OPERATOR, text, "%s is %s: %s", g->name, g->state,
                                    g->text[0] ? g->text : "see 'haven events' for the cause");
        if (goal->was_assigned)
                return REPORT_STATE(
                        GOAL_NEEDS_OPERATOR, text,
                        "%s is back on %s because %s did not take it over; see 'haven events' for the cause",
                        g->name, g->node, goal->node ? goal->node : "the other node");
        if (strcmp(g->placement, "automatic") == 0)
                return REPORT_STATE(
                        GOAL_NEEDS_OPERATOR, text,
                        "%s stays on %s because the move was canceled; see 'haven events --all %s' for the cause",
                        g->name, g->node, g->name);
        return report_group_state(GOAL_PENDING, g, text);
}

static enum goal_state evaluate_group_moved(struct goal *goal, const struct view *v,
                                            const struct view_group *g, char *text)
{
        enum service_state service = service_watch_evaluate(&goal->watch, v, text);
        bool is_assigned = g->node[0] && (goal->node ? strcmp(g->node, goal->node) == 0
                                                     : strcmp(g->node, goal->former) != 0);
        bool has_arrived = is_assigned && strcmp(g->state, "started") == 0;

        if (has_arrived && service == SERVICE_VERIFIED)
                return GOAL_REACHED;
        goal->was_assigned |= is_assigned;
        goal->needs_undo = service == SERVICE_FAILED && service_node_is_eligible(g, goal->former) &&
                           strcmp(g->code, "stop-failed") != 0;
        if (v->maintenance)
                return REPORT_STATE(GOAL_FAILED, text,
                                    "%s will move when maintenance ends ('haven maintenance off')", g->name);
        if (goal->node && text_has_word(g->failed_on, goal->node))
                return REPORT_STATE(
                        GOAL_FAILED, text,
                        "%s failed to start on %s; see 'haven events --all' for the cause, fix it, then run 'haven clear %s'",
                        g->name, goal->node, g->name);
        if (service == SERVICE_FAILED)
                return REPORT_STATE(GOAL_FAILED, text,
                                    "%s failed on the new node; see 'haven events --all %s' for the cause",
                                    g->name, g->name);
        if (has_arrived && service == SERVICE_PENDING)
                return GOAL_PENDING;
        return text_has_word("starting stopping", g->state) ? report_group_state(GOAL_PENDING, g, text)
                                                            : evaluate_resting_move(goal, g, text);
}

/* Returns true and sets `text` if only an operator can make the group's switchover continue. */
static bool explain_waiting_switchover(const struct view *v, const struct view_group *g, char *text)
{
        for (const struct problem *p = v->problem; p < v->problem + v->problem_count; p++)
                if (problem_is(p, &problem_data_switchover_waiting) && strcmp(p->group, g->name) == 0) {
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
                        text_format(text, GOAL_TEXT_SIZE, "%s: waiting for %s%u %s on %s to end", g->name,
                                    g->kept_connections >= TCP_COUNT_MAX ? "at least " : "",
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
                return REPORT_STATE(GOAL_PENDING, text, "%s has not finished stopping on %s", g->name,
                                    n->name);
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
        return REPORT_STATE(GOAL_REACHED, text, "%s is %s and runs no group", n->name,
                            text_has_word("standby", n->state) ? "in standby" : n->state);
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
                return REPORT_STATE(GOAL_REACHED, text, "the cluster is healthy");
        if (!v->health[0])
                return REPORT_STATE(
                        GOAL_INVALID, text,
                        "the running havend is too old to report the health of the cluster; run 'haven restart'");
        return REPORT_STATE(GOAL_PENDING, text, "the health of the cluster is '%s'; see 'haven health'",
                            v->health);
}

enum goal_state goal_evaluate(struct goal *goal, const struct view *v)
{
        const struct view_group *g = goal->group ? view_find_group(v, goal->group) : nullptr;
        const struct view_node *n = goal->node ? view_find_node(v, goal->node) : nullptr;
        char *text = goal->text;

        if ((goal->group && !g) || (goal->node && !n)) {
                bool group = goal->group && !g;
                return REPORT_STATE(GOAL_INVALID, text, "%s '%s' does not exist; see 'haven status'",
                                    group ? "group" : "node", group ? goal->group : goal->node);
        }
        goal->needs_undo = goal->has_progress = false;
        if (goal->evaluate)
                return goal->evaluate(goal, v);
        if (g && goal->type == GOAL_GROUP_MOVED)
                return evaluate_group_moved(goal, v, g, text);
        if (n && goal->type == GOAL_NODE_STANDBY)
                record_groups_on_node(goal, v);
        if (!v->quorum_held) /* Without quorum, the rest of the status may be outdated. */
                return REPORT_STATE(GOAL_PENDING, text, "this node has no quorum; see 'haven status'");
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
                                          : REPORT_STATE(GOAL_REACHED, text, "this node has quorum");
}

/* --- Following the status updates --- */

#define RETRY_MS         100
#define POLL_INTERVAL_MS 50
/* havend sends its subscribers a status every second. */
#define RESPONSE_TIMEOUT span_s(5)

struct goal_waiter {
        struct goal *goal;
        struct control_connection connection;
        struct view *view;
        enum goal_state state;
        instant since;                   /* when `state` last changed */
        uint32_t shown_wait[GROUPS_MAX]; /* a hash of the reason that was last printed for each group */
};

static void set_goal_state(struct goal_waiter *w, enum goal_state state)
{
        if (state != w->state)
                w->since = instant_now();
        w->state = state;
}

static void print_new_waits(struct goal_waiter *w)
{
        char text[VIEW_WAIT_TEXT_SIZE];

        for (int i = 0; i < w->view->group_count; i++) {
                const struct view_group *g = &w->view->group[i];

                if (g->wait.reason[0] && text_hash(g->wait.reason) != w->shown_wait[i])
                        fprintf(stderr, "%s: %s\n", g->name, view_format_wait(&g->wait, text));
                w->shown_wait[i] = text_hash(g->wait.reason);
        }
}

static void handle_status_line(struct goal_waiter *w, const json_t *line)
{
        const char *error = json_get_string(line, "error");

        if (view_from_json(json_object_get(line, "view"), w->view) == 0) {
                set_goal_state(w, goal_evaluate(w->goal, w->view));
                if (w->goal->on_progress)
                        w->goal->on_progress(w->goal, w->view, w->state);
                if (w->state == GOAL_PENDING)
                        print_new_waits(w);
                return;
        }
        text_copy(w->goal->text, GOAL_TEXT_SIZE,
                  error[0] ? error
                           : "the response contains no status; check that the socket belongs to havend");
        set_goal_state(w, json_has_string(line, "code", "busy") ? GOAL_PENDING : GOAL_INVALID);
}

/* Waits briefly for status updates from havend, and evaluates each one. Returns true if one has arrived. */
static bool receive_status_updates(struct goal_waiter *w)
{
        struct pollfd input = {.fd = w->connection.fd, .events = POLLIN};
        bool bad, any = false;

        if (poll(&input, 1, RETRY_MS) != 1)
                return false;
        if (connection_read_into_buffer(&w->connection) != 0) {
                connection_close(&w->connection);
                set_goal_state(w, GOAL_PENDING);
                poll(nullptr, 0, RETRY_MS);
                return false;
        }
        for (json_t *line; w->state != GOAL_INVALID && w->state != GOAL_FAILED &&
                           ((line = connection_next_line(&w->connection, &bad)) || bad);
             any = true) {
                handle_status_line(w, line);
                json_decref(line);
        }
        return any;
}

static bool is_wait_finished(const struct goal_waiter *w)
{
        span lasted = span_between(w->since, instant_now());

        if (w->state == GOAL_NEEDS_OPERATOR)
                return w->goal->patience.us && lasted.us >= w->goal->patience.us;
        return w->state == GOAL_REACHED ? lasted.us >= w->goal->settle.us : w->state != GOAL_PENDING;
}

/* A send error is ignored, because the next read reports it. */
static void request_status(struct goal_waiter *w)
{
        connection_send(&w->connection, json_pack("{s:s}", "command", w->goal->polls ? "status" : "watch"));
}

static enum goal_state follow_status_updates(struct goal_waiter *w, const char *socket, span timeout)
{
        instant end = instant_add(instant_now(), timeout),
                response_due = instant_add(instant_now(), RESPONSE_TIMEOUT);
        bool seen = false;

        for (;;) {
                if (w->connection.fd == -1 &&
                    connection_open(&w->connection, socket, CORE_RESTART_TIMEOUT) == 0) {
                        text_copy(w->goal->text, GOAL_TEXT_SIZE, "havend does not respond");
                        request_status(w);
                }
                bool received = receive_status_updates(w);
                if (is_wait_finished(w))
                        return w->state;
                seen |= received;
                response_due = received ? instant_add(instant_now(), RESPONSE_TIMEOUT) : response_due;
                bool is_silent = instant_reached(instant_now(), response_due);
                if (is_silent && w->goal->needs_daemon)
                        return GOAL_NO_RESPONSE;
                if (instant_reached(instant_now(), end) && (seen || is_silent || w->connection.fd == -1))
                        return w->state == GOAL_REACHED ? GOAL_REACHED : GOAL_PENDING;
                if (received && w->goal->polls) {
                        poll(nullptr, 0, POLL_INTERVAL_MS);
                        request_status(w);
                }
        }
}

enum goal_state goal_wait(struct goal *goal, const char *socket, span timeout)
{
        auto_free struct view *view = config_xcalloc(1, sizeof(*view));
        struct goal_waiter w = {.goal = goal, .connection.fd = -1, .view = view, .state = GOAL_PENDING};

        text_copy(goal->text, GOAL_TEXT_SIZE, "havend does not respond");
        enum goal_state state = follow_status_updates(&w, socket, timeout);
        goal->was_connected = w.connection.fd != -1;
        connection_close(&w.connection);
        return state;
}
