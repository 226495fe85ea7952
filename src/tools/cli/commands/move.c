/* `haven move`: requests a switchover of a group, and reports its progress until the group has started on the
 * new node. */
#include "tools/cli/connection.h"

#include "api/view_json.h"
#include "base/cleanup.h"
#include "base/instant.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/text.h"
#include "tools/cli/goal.h"

#include <errno.h>
#include <string.h>

#define MOVE_TIMEOUT_S 600 /* timeout for the whole move; services may take minutes to stop and to start */
/* If the group is neither starting nor stopping for this long, the move has stalled. */
#define STALL_TIMEOUT_MS 2000

/* The switchover that `haven move` has requested. `original_node` is the node that ran the group
 * beforehand. */
struct move_request {
        const char *group;
        const char *node; /* target node; NULL for any node except `original_node` */
        char original_node[NAME_SIZE];
        struct service_watch watch; /* the group, if it ran beforehand */
};

#define PROGRESS_LINE_SIZE (2 * NAME_SIZE + 384)

struct move_progress {
        instant start;
        instant last_transition; /* last time at which the group was seen starting or stopping */
        bool assigned;           /* the group has been assigned to the target node at some point */
        bool failed_on_target;
        bool will_return;                      /* the original node can take the group back */
        bool delay_explained;                  /* the reason for a delay has been printed */
        char last_printed[PROGRESS_LINE_SIZE]; /* the progress line that was printed last */
};

/* Waits for the next status from havend, which sends one immediately, on every change, and every second. The
 * caller frees the result. Returns NULL on failure, and sets *ret_status. */
static struct view *receive_status(struct control_connection *c, enum cli_status *ret_status)
{
        json_auto_t *line = NULL;
        int error = connection_receive(c, &line);

        if (error && error != -EBADMSG) {
                *ret_status = cli_report_connection_error(error, CLI_QUERY_TIMEOUT_S);
                return NULL;
        }
        const char *refusal = json_string_value(json_object_get(line, "error"));
        struct view *v = refusal ? NULL : cli_decode_status(line);
        if (refusal)
                cli_fail("%s", refusal);
        *ret_status = v ? CLI_OK : CLI_FAILED;
        return v;
}

/* Returns true if the group is assigned to the target node, whether or not it has started there. */
static bool is_assigned_to_target(const struct move_request *move, const struct view_group *g)
{
        return g->node[0] &&
               (move->node ? strcmp(g->node, move->node) == 0 : strcmp(g->node, move->original_node) != 0);
}

static bool is_started(const struct view_group *g)
{
        return strcmp(g->state, "started") == 0;
}

static bool is_group_settled(const struct view_group *g)
{
        return !TEXT_IS_ONE_OF(g->state, "starting", "stopping");
}

/* Prints the group's state and what the group is waiting for. `last_line` holds the line that was printed
 * last; the same line is not printed twice in a row. */
static void print_move_progress(const struct view_group *g, char last_line[static PROGRESS_LINE_SIZE])
{
        char text[PROGRESS_LINE_SIZE];
        bool waits = !is_group_settled(g) && g->text[0];

        snprintf(text, sizeof(text), "%s: %s%s%s%s%s", g->name, g->state, g->node[0] ? " on " : "", g->node,
                 waits ? ": " : "", waits ? g->text : "");
        if (strcmp(text, last_line) == 0)
                return;
        memcpy(last_line, text, sizeof(text));
        printf("%s\n", text);
        fflush(stdout);
}

/* Returns true if there is no point in waiting for the move any longer, and writes the reason to `text`. One
 * such case is a target node that stops responding during the move. The cluster then gives the group back to
 * its previous node and drops the move request. */
static bool has_move_failed(const struct view *v, const struct move_request *move, const struct view_group *g,
                            const struct move_progress *p, char *text, size_t size)
{
        bool still = span_to_ms(span_between(p->last_transition, instant_now())) > STALL_TIMEOUT_MS;

        if (!g)
                snprintf(
                        text, size,
                        "group %s is no longer in the configuration: a reload removed the group before the move was complete",
                        move->group);
        else if (v->maintenance)
                snprintf(text, size, "%s will move when maintenance ends ('haven maintenance off')", g->name);
        else if (still && !p->assigned && g->maintenance[0] && strcmp(g->maintenance, "resource") != 0)
                snprintf(text, size, "%s will move when its maintenance ends; see 'haven status'", g->name);
        else if (move->node && text_has_word(g->failed_on, move->node))
                snprintf(text, size,
                         "%s failed to start on %s; see 'haven events --all' for the cause, fix it, then "
                         "run 'haven clear %s'",
                         g->name, move->node, g->name);
        else if (p->failed_on_target)
                snprintf(text, size, "%s failed on the new node; see 'haven events --all %s' for the cause",
                         g->name, g->name);
        else if (still && !is_started(g))
                snprintf(text, size, "%s is %s: %.200s", g->name, g->state,
                         g->text[0] ? g->text : "see 'haven events' for the cause");
        else if (still && p->assigned)
                snprintf(text, size,
                         "%s is back on %s because %s did not take it over; see 'haven events' "
                         "for the cause",
                         g->name, g->node, move->node ? move->node : "the other node");
        else if (still && strcmp(g->placement, "automatic") == 0)
                snprintf(
                        text, size,
                        "%s stays on %s because the move was canceled; see 'haven events --all %s' for the cause",
                        g->name, g->node, g->name);
        else
                return false;
        return true;
}

/* Evaluates one status update. Returns true if the move has succeeded or failed, and stores the result in
 * *ret_status. */
static bool is_move_finished(const struct view *v, const struct move_request *move, struct move_progress *p,
                             enum cli_status *ret_status)
{
        const struct view_group *g = view_find_group(v, move->group);
        instant now = instant_now();
        char why[SERVICE_TEXT_SIZE];
        enum service_state service = service_watch_evaluate(&move->watch, v, why);
        bool has_arrived = g && is_assigned_to_target(move, g) && is_started(g);

        if (!g || !is_group_settled(g) || (has_arrived && service == SERVICE_PENDING))
                p->last_transition = now;
        if (g)
                print_move_progress(g, p->last_printed);
        *ret_status = CLI_OK;
        if (has_arrived && service == SERVICE_VERIFIED)
                return true;
        p->assigned |= g && is_assigned_to_target(move, g);
        p->failed_on_target = service == SERVICE_FAILED;
        p->will_return =
                g && service_node_is_eligible(g, move->original_node) && strcmp(g->code, "stop-failed") != 0;
        if (has_move_failed(v, move, g, p, why, sizeof(why)))
                *ret_status = cli_fail("%s", why);
        else if (span_between(p->start, now).us >= span_s(MOVE_TIMEOUT_S).us)
                *ret_status = cli_fail("%s has not moved after %d s; see 'haven explain %s'", move->group,
                                       MOVE_TIMEOUT_S, move->group);
        return *ret_status != CLI_OK;
}

/* Tells the user why the move is delayed, by printing the output of `haven explain`. This is done at most
 * once, when the group has been neither starting nor stopping for STALL_TIMEOUT_MS. */
static void explain_delay(const struct arguments *a, const struct move_request *move, struct move_progress *p)
{
        json_auto_t *answer = NULL;

        if (p->delay_explained ||
            span_to_ms(span_between(p->last_transition, instant_now())) <= STALL_TIMEOUT_MS)
                return;
        p->delay_explained = true;
        if (cli_request(a->socket, json_pack("{s:s, s:s}", "command", "explain", "group", move->group),
                        CLI_QUERY_TIMEOUT_S, &answer) != CLI_OK)
                return;
        printf("%s has not started to move yet:\n%s\n", move->group, json_get_string(answer, "text"));
        fflush(stdout);
}

static enum cli_status wait_for_move(const struct arguments *a, const struct move_request *move)
{
        struct move_progress p = {.start = instant_now()};
        struct control_connection c;
        enum cli_status status = cli_connection_open(&c, a->socket, false);
        bool over = false;

        if (status != CLI_OK)
                return status;
        p.last_transition = p.start;
        connection_set_timeout(&c, CLI_QUERY_TIMEOUT_S);
        /* Subscribe to status updates. A send error is ignored here, because the next read reports it. */
        connection_send(&c, json_pack("{s:s}", "command", "watch"));
        while (!over) {
                auto_free struct view *v = receive_status(&c, &status);
                over = !v || is_move_finished(v, move, &p, &status);
                if (!over)
                        explain_delay(a, move, &p);
        }
        connection_close(&c);
        if (p.failed_on_target && p.will_return)
                goal_wait_for_return(&move->watch, a->socket);
        return status;
}

/* Stores in `move->original_node` the node that runs the group before the move, so that the command can tell
 * when the group has reached another node. */
static enum cli_status record_current_owner(const struct arguments *a, struct move_request *move)
{
        json_auto_t *answer = NULL;
        enum cli_status status = cli_query(a->socket, "status", &answer);
        auto_free struct view *v = status == CLI_OK ? cli_decode_status(answer) : NULL;
        const struct view_group *g = v ? view_find_group(v, move->group) : NULL;

        if (g)
                snprintf(move->original_node, sizeof(move->original_node), "%s", g->node);
        if (g && is_started(g))
                service_watch_add(&move->watch, g, false);
        return status == CLI_OK && !v ? CLI_FAILED : status;
}

enum cli_status command_move(const struct command *command, const struct arguments *a)
{
        /* Also accept "haven move GROUP to NODE". */
        bool has_to = a->count == 3 && strcmp(a->positional[1], "to") == 0;
        struct move_request move = {.group = a->positional[0],
                                    .node = a->count > 1 ? a->positional[1 + has_to] : NULL};
        json_t *answer, *request;

        if (a->count == 3 && !has_to)
                return command_usage_error(command, "unexpected argument '%s'", a->positional[2]);
        if (a->given[OPTION_ACCEPT_LOSS] && !move.node)
                return command_usage_error(
                        command,
                        "--accept-loss requires the NODE whose data is to be kept: haven move GROUP NODE --accept-loss");
        enum cli_status status = a->given[OPTION_NO_WAIT] ? CLI_OK : record_current_owner(a, &move);

        if (status != CLI_OK)
                return status;
        request = json_pack("{s:s, s:s, s:s*}", "command", "move", "group", move.group, "node", move.node);
        if (a->given[OPTION_ACCEPT_LOSS])
                json_object_set_new(request, "accept_loss", json_true());
        status = cli_request(a->socket, cli_add_force(a, request), CLI_COMMAND_TIMEOUT_S, &answer);
        if (status != CLI_OK)
                return status;
        if (a->given[OPTION_NO_WAIT] && json_get_string(answer, "text")[0])
                puts(json_get_string(answer, "text"));
        json_decref(answer);
        return a->given[OPTION_NO_WAIT] ? CLI_OK : wait_for_move(a, &move);
}
