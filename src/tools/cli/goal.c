/* Waits until the cluster reaches a state (struct goal), for `haven wait` and for commands with --wait. */
#include "tools/cli/goal.h"

#include "api/view_json.h"
#include "base/cleanup.h"
#include "base/duration.h"
#include "base/json.h"
#include "base/text.h"
#include "config/parser/syntax_tree.h"
#include "net/address/tcp_reset.h"
#include "tools/cli/connection.h"
#include "tools/cli/json_result.h"

#include <assert.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

/* --- Evaluating a status, without I/O --- */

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

/* Checks whether the cluster status `v` shows the awaited state `goal`. Writes to `text` a description of the
 * reached state, or of what is still missing. */
static enum goal_state goal_evaluate(struct goal *goal, const struct view *v,
                                     char text[static GOAL_TEXT_SIZE])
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

/* --- Following the status updates --- */

#define DEFAULT_TIMEOUT   span_s(600)
#define PROGRESS_INTERVAL span_s(5)
/* How long the awaited state must appear unreachable (GOAL_NEEDS_OPERATOR) before the wait fails. A group can
 * look stuck for a moment after a failure, before haven recovers it. */
#define UNREACHABLE_GOAL_TIMEOUT span_s(2)
/* `haven online --wait` returns only after the node has been online for this long with no group starting or
 * stopping on it. The delay is needed because groups begin to fail back shortly after the node comes
 * online. */
#define FAILBACK_SETTLE_TIME span_ms(500)
/* How long a failed command waits for its groups to return, only to report that. */
#define RETURN_TIMEOUT span_s(120)
#define RETRY_MS       100

struct goal_waiter {
        struct goal *goal;
        struct control_connection connection;
        struct view *view;
        enum goal_state state;
        instant since; /* when `state` last changed */
        bool connected;
        char text[GOAL_TEXT_SIZE];
        instant progress_due;
};

enum cli_status goal_parse_timeout(const struct command *command, const struct arguments *a,
                                   span *ret_timeout)
{
        const char *text = a->value[OPTION_TIMEOUT];

        *ret_timeout = DEFAULT_TIMEOUT;
        if (text && strcmp(text, "0") == 0)
                *ret_timeout = SPAN_ZERO;
        else if (text && span_parse(text, ret_timeout) != 0)
                return command_usage_error(command,
                                           "--timeout: '%s' is not a duration such as 90s, 20m or 2h", text);
        return CLI_OK;
}

enum goal_state goal_check_once(struct goal *goal, const char *socket, char text[static GOAL_TEXT_SIZE])
{
        json_auto_t *answer = cli_request_quietly(socket, "status");
        auto_free struct view *v = config_xcalloc(1, sizeof(*v));

        text_copy(text, GOAL_TEXT_SIZE, "havend did not report the status");
        if (view_from_json(json_object_get(answer, "view"), v) == 0)
                return goal_evaluate(goal, v, text);
        return GOAL_PENDING;
}

static void set_goal_state(struct goal_waiter *w, enum goal_state state)
{
        if (state != w->state)
                w->since = instant_now();
        w->state = state;
}

static void disconnect_waiter(struct goal_waiter *w)
{
        connection_close(&w->connection);
        set_goal_state(w, GOAL_PENDING);
        w->connected = false;
}

static void show_progress(struct goal_waiter *w)
{
        if (!w->goal->has_progress || instant_before(instant_now(), w->progress_due))
                return;
        fprintf(stderr, "%s\n", w->text);
        w->progress_due = instant_add(instant_now(), PROGRESS_INTERVAL);
}

static void handle_status_line(struct goal_waiter *w, const json_t *line)
{
        if (view_from_json(json_object_get(line, "view"), w->view) == 0) {
                w->goal->has_progress = false;
                set_goal_state(w, goal_evaluate(w->goal, w->view, w->text));
                show_progress(w);
                return;
        }
        const char *error = json_get_string(line, "error");
        text_copy(w->text, sizeof(w->text),
                  error[0] ? error
                           : "the response contains no status; check that the socket belongs to havend");
        set_goal_state(w, json_has_string(line, "code", "busy") ? GOAL_PENDING : GOAL_INVALID);
}

/* Waits at most `ms` milliseconds for status updates from havend, and checks each one against `w->goal`.
 * Returns true if at least one update arrived. */
static bool receive_status_updates(struct goal_waiter *w, int ms)
{
        struct pollfd input = {.fd = w->connection.fd, .events = POLLIN};
        bool bad, any = false;

        if (poll(&input, 1, ms) != 1)
                return false;
        if (connection_read_into_buffer(&w->connection) != 0) {
                disconnect_waiter(w);
                poll(NULL, 0, RETRY_MS);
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

static bool has_state_lasted(const struct goal_waiter *w, span time)
{
        return instant_reached(instant_now(), instant_add(w->since, time));
}

static bool is_wait_finished(const struct goal_waiter *w)
{
        bool command = w->goal->from_wait_option;

        if (w->state == GOAL_REACHED)
                return !command || w->goal->type != GOAL_NODE_ONLINE ||
                       has_state_lasted(w, FAILBACK_SETTLE_TIME);
        return w->state == GOAL_INVALID || w->state == GOAL_FAILED ||
               (w->state == GOAL_NEEDS_OPERATOR && command && has_state_lasted(w, UNREACHABLE_GOAL_TIMEOUT));
}

/* Evaluates status updates until the goal is reached or cannot be reached. Returns false on a timeout. Even
 * with a very short timeout, the function waits for the first status if havend is running. */
static bool follow_status_updates(struct goal_waiter *w, const char *socket, span timeout)
{
        instant end = instant_add(instant_now(), timeout),
                first_end = instant_add(instant_now(), span_s(CLI_QUERY_TIMEOUT_S));
        bool seen = false;

        do {
                if (!w->connected && cli_connection_open(&w->connection, socket, true) == CLI_OK) {
                        w->connected = true;
                        text_copy(w->text, sizeof(w->text), "havend does not respond");
                        connection_send(&w->connection, json_pack("{s:s}", "command", "watch"));
                }
                seen |= receive_status_updates(w, RETRY_MS);
                if (is_wait_finished(w))
                        return true;
        } while (instant_before(instant_now(), end) ||
                 (w->connected && !seen && instant_before(instant_now(), first_end)));
        return w->state == GOAL_REACHED;
}

static enum cli_status report_timeout(struct goal_waiter *w, const char *socket, span timeout)
{
        char time[DURATION_TEXT_SIZE];

        if (!w->connected) {
                enum cli_status status = cli_connection_open(&w->connection, socket, false);
                if (status != CLI_OK)
                        return status;
        }
        cli_result_set("code", json_string("timeout"));
        return cli_fail("timed out after %s: %s%s", duration_format(timeout, time), w->text,
                        w->goal->from_wait_option ? "; the command stays in effect" : "");
}

enum cli_status goal_wait(struct goal *goal, const char *socket, span timeout)
{
        struct goal_waiter w = {.goal = goal,
                                .connection.fd = -1,
                                .view = calloc(1, sizeof(*w.view)),
                                .state = GOAL_PENDING,
                                .text = "havend does not respond"};
        enum cli_status status = CLI_OK;

        assert(w.view);
        if (!follow_status_updates(&w, socket, timeout))
                status = report_timeout(&w, socket, timeout);
        else if (w.state == GOAL_REACHED)
                printf("%s\n", w.text);
        else
                status = cli_fail("%s", w.text);
        connection_close(&w.connection);
        free(w.view);
        return status;
}

void goal_wait_for_return(const struct service_watch *watch, const char *socket)
{
        struct goal goal = {.type = GOAL_SERVICE, .watch = *watch};

        goal.watch.is_returning = true;
        (void)goal_wait(&goal, socket, RETURN_TIMEOUT);
}

/* --- haven wait --- */

static const struct {
        const char *object, *state;
        enum goal_type kind;
} wait_conditions[] = {
        {"quorum", NULL, GOAL_QUORUM},
        {"healthy", NULL, GOAL_HEALTHY},
        {"group", "started", GOAL_GROUP_STARTED},
        {"group", "stopped", GOAL_GROUP_STOPPED},
        {"node", "online", GOAL_NODE_ONLINE},
        {"node", "standby", GOAL_NODE_STANDBY},
        {"node", "offline", GOAL_NODE_OFFLINE},
};

static bool parse_goal(const struct arguments *a, struct goal *goal)
{
        for (size_t i = 0; i < ARRAY_SIZE(wait_conditions); i++) {
                const char *state = wait_conditions[i].state;
                if (strcmp(a->positional[0], wait_conditions[i].object) != 0 ||
                    (state && (a->count < 3 || strcmp(a->positional[2], state) != 0)))
                        continue;
                goal->type = wait_conditions[i].kind;
                if (!state)
                        return a->count == 1;
                *(strcmp(a->positional[0], "group") == 0 ? &goal->group : &goal->node) = a->positional[1];
                if (goal->type != GOAL_GROUP_STARTED || a->count == 3)
                        return a->count == 3;
                goal->node = a->positional[a->count - 1];
                return a->count == 5 && strcmp(a->positional[3], "on") == 0;
        }
        return false;
}

enum cli_status command_wait(const struct command *command, const struct arguments *a)
{
        struct goal goal = {0};
        span timeout;

        if (!parse_goal(a, &goal))
                return command_usage_error(
                        command,
                        "expected 'group GROUP started [on NODE]', 'group GROUP stopped', 'node NODE online|standby|offline', 'quorum' or 'healthy'");
        enum cli_status status = goal_parse_timeout(command, a, &timeout);
        return status == CLI_OK ? goal_wait(&goal, a->socket, timeout) : status;
}
