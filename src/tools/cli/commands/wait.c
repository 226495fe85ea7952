/* `haven wait`, and the output of the commands with --wait (wait.h). */
#include "tools/cli/commands/wait.h"

#include "api/view_json.h"
#include "base/cleanup.h"
#include "base/duration.h"
#include "base/text.h"
#include "config/parser/syntax_tree.h"
#include "tools/cli/check/state.h"
#include "tools/cli/connection.h"
#include "tools/cli/json_result.h"

#include <errno.h>
#include <string.h>

#define DEFAULT_TIMEOUT   span_s(600)
#define PROGRESS_INTERVAL span_s(5)
/* How long a failed command waits for its groups to return, only to report that. */
#define RETURN_TIMEOUT span_s(120)

enum cli_status cli_parse_timeout(const struct command *command, const struct arguments *a, span *ret_timeout)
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

enum goal_state cli_check_goal(struct goal *goal, const char *socket)
{
        json_auto_t *answer = cli_request_quietly(socket, "status");
        auto_free struct view *v = config_xcalloc(1, sizeof(*v));

        return view_from_json(json_object_get(answer, "view"), v) == 0 ? goal_evaluate(goal, v)
                                                                       : GOAL_PENDING;
}

enum cli_status cli_record_group_before_move(const char *socket, struct goal *goal)
{
        json_auto_t *answer = nullptr;
        enum cli_status status = cli_query(socket, "status", &answer);
        auto_free struct view *v = status == CLI_OK ? cli_decode_status(answer) : nullptr;
        const struct view_group *g = v ? view_find_group(v, goal->group) : nullptr;

        if (g) {
                goal_record_former_node(goal, g);
                cli_warn_about_state(v, g->name);
        }
        return status == CLI_OK && !v ? CLI_FAILED : status;
}

static void show_progress(struct goal *goal, const struct view *v, enum goal_state state)
{
        static instant due;

        if (!goal->has_progress || instant_before(instant_now(), due))
                return;
        fprintf(stderr, "%s\n", goal->text);
        due = instant_add(instant_now(), PROGRESS_INTERVAL);
}

/* Explains why havend cannot be reached, or returns CLI_OK if it can. */
static enum cli_status try_connection(const char *socket)
{
        struct control_connection c;
        enum cli_status status = cli_connection_open(&c, socket, false);

        connection_close(&c);
        return status;
}

enum cli_status cli_report_no_response(const char *socket)
{
        enum cli_status status = try_connection(socket);

        return status == CLI_OK ? cli_report_connection_error(-EAGAIN, CLI_QUERY_TIMEOUT_S) : status;
}

enum cli_status cli_wait_for_goal(struct goal *goal, const char *socket, span timeout)
{
        char time[DURATION_TEXT_SIZE];

        goal->on_progress = show_progress;
        enum goal_state state = goal_wait(goal, socket, timeout);
        if (state == GOAL_REACHED) {
                printf("%s\n", goal->text);
                return CLI_OK;
        }
        if (state != GOAL_PENDING)
                return cli_fail("%s", goal->text);
        enum cli_status status = goal->was_connected ? CLI_OK : try_connection(socket);
        if (status != CLI_OK)
                return status;
        cli_result_set("code", json_string("timeout"));
        return cli_fail("timed out after %s: %s%s", duration_format(timeout, time), goal->text,
                        goal->from_wait_option ? "; the command stays in effect" : "");
}

void cli_wait_for_return(const struct service_watch *watch, const char *socket)
{
        struct goal goal = {.type = GOAL_SERVICE, .watch = *watch};

        goal.watch.is_returning = true;
        (void)cli_wait_for_goal(&goal, socket, RETURN_TIMEOUT);
}

/* --- haven wait --- */

static const struct {
        const char *object, *state;
        enum goal_type kind;
} wait_conditions[] = {
        {"quorum", nullptr, GOAL_QUORUM},         {"healthy", nullptr, GOAL_HEALTHY},
        {"group", "started", GOAL_GROUP_STARTED}, {"group", "stopped", GOAL_GROUP_STOPPED},
        {"node", "online", GOAL_NODE_ONLINE},     {"node", "standby", GOAL_NODE_STANDBY},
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
        enum cli_status status = cli_parse_timeout(command, a, &timeout);
        return status == CLI_OK ? cli_wait_for_goal(&goal, a->socket, timeout) : status;
}
