/* `haven move`: requests a switchover of a group, and reports its progress until the group has started on the
 * new node. */
#include "tools/cli/connection.h"

#include "base/instant.h"
#include "base/json.h"
#include "base/parse.h"
#include "tools/cli/commands/wait.h"

#include <string.h>

#define MOVE_TIMEOUT_S 600 /* timeout for the whole move; services may take minutes to stop and to start */
/* A move that has not begun after this time is explained. */
#define EXPLAIN_AFTER      span_s(2)
#define PROGRESS_LINE_SIZE (2 * NAME_SIZE + 384)

struct move_progress {
        const char *socket;
        instant explain_at;                    /* INSTANT_NEVER once the delay has been explained */
        char last_printed[PROGRESS_LINE_SIZE]; /* the same line is not printed twice in a row */
};

static void explain_delay(const char *socket, const char *group)
{
        json_auto_t *answer = nullptr;

        if (cli_request(socket, json_pack("{s:s, s:s}", "command", "explain", "group", group),
                        CLI_QUERY_TIMEOUT_S, &answer) == CLI_OK)
                printf("%s has not started to move yet:\n%s\n", group, json_get_string(answer, "text"));
}

/* Prints the group's state and what the group is waiting for. */
static void print_move_progress(struct goal *goal, const struct view *v, enum goal_state state)
{
        struct move_progress *p = goal->user;
        const struct view_group *g = view_find_group(v, goal->group);
        char text[PROGRESS_LINE_SIZE];

        if (!g)
                return;
        bool is_moving = TEXT_IS_ONE_OF(g->state, "starting", "stopping"), waits = is_moving && g->text[0];
        snprintf(text, sizeof(text), "%s: %s%s%s%s%s", g->name, g->state, g->node[0] ? " on " : "", g->node,
                 waits ? ": " : "", waits ? g->text : "");
        if (strcmp(text, p->last_printed) != 0)
                puts(text);
        memcpy(p->last_printed, text, sizeof(text));
        if (state == GOAL_PENDING && !is_moving && !goal->was_assigned &&
            instant_reached(instant_now(), p->explain_at)) {
                p->explain_at = INSTANT_NEVER;
                explain_delay(p->socket, g->name);
        }
        fflush(stdout);
}

static enum cli_status wait_for_move(const char *socket, struct goal *goal)
{
        struct move_progress p = {.socket = socket, .explain_at = instant_add(instant_now(), EXPLAIN_AFTER)};

        goal->user = &p;
        enum goal_state state = goal_wait(goal, socket, span_s(MOVE_TIMEOUT_S));
        goal->user = nullptr;
        if (state == GOAL_REACHED)
                return CLI_OK;
        if (state == GOAL_NO_RESPONSE)
                return cli_report_no_response(socket);
        if (state == GOAL_PENDING)
                return cli_fail("%s has not moved after %d s; see 'haven explain %s'", goal->group,
                                MOVE_TIMEOUT_S, goal->group);
        (void)cli_fail("%s", goal->text);
        if (goal->needs_undo)
                cli_wait_for_return(&goal->watch, socket);
        return CLI_FAILED;
}

enum cli_status command_move(const struct command *command, const struct arguments *a)
{
        /* Also accept "haven move GROUP to NODE". */
        bool has_to = a->count == 3 && strcmp(a->positional[1], "to") == 0;
        struct goal move = {.type = GOAL_GROUP_MOVED,
                            .group = a->positional[0],
                            .node = a->count > 1 ? a->positional[1 + has_to] : nullptr,
                            .patience = CLI_GOAL_PATIENCE,
                            .needs_daemon = true,
                            .on_progress = print_move_progress};
        json_auto_t *answer = nullptr;

        if (a->count == 3 && !has_to)
                return command_usage_error(command, "unexpected argument '%s'", a->positional[2]);
        if (a->given[OPTION_ACCEPT_LOSS] && !move.node)
                return command_usage_error(
                        command,
                        "--accept-loss requires the NODE whose data is to be kept: haven move GROUP NODE --accept-loss");
        enum cli_status status =
                a->given[OPTION_NO_WAIT] ? CLI_OK : cli_record_group_before_move(a->socket, &move);

        if (status != CLI_OK)
                return status;
        json_t *request =
                json_pack("{s:s, s:s, s:s*}", "command", "move", "group", move.group, "node", move.node);
        if (a->given[OPTION_ACCEPT_LOSS])
                json_object_set_new(request, "accept_loss", json_true());
        status = cli_request(a->socket, cli_add_force(a, request), CLI_COMMAND_TIMEOUT_S, &answer);
        if (status != CLI_OK)
                return status;
        if (a->given[OPTION_NO_WAIT] && json_get_string(answer, "text")[0])
                puts(json_get_string(answer, "text"));
        return a->given[OPTION_NO_WAIT] ? CLI_OK : wait_for_move(a->socket, &move);
}
