/* Follows the status updates of havend until the cluster reaches the awaited state (struct goal) or the
 * timeout expires. */
#include "tools/cli/goal.h"

#include "api/view_json.h"
#include "base/duration.h"
#include "base/json.h"
#include "base/text.h"
#include "tools/cli/connection.h"
#include "tools/cli/json_result.h"

#include <assert.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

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
        json_t *answer = cli_request_quietly(socket, "status");
        struct view *v = calloc(1, sizeof(*v));
        enum goal_state state = GOAL_PENDING;

        assert(v);
        text_copy(text, GOAL_TEXT_SIZE, "havend did not report the status");
        if (view_from_json(json_object_get(answer, "view"), v) == 0)
                state = goal_evaluate(goal, v, text);
        json_decref(answer);
        free(v);
        return state;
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
        set_goal_state(w, strcmp(json_get_string(line, "code"), "busy") == 0 ? GOAL_PENDING : GOAL_INVALID);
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
