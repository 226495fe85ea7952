/* The `haven` commands that send a single request to havend, such as `start`, `stop`, `standby`,
 * `maintenance`, `reload` and `explain`. */
#include "tools/cli/connection.h"

#include "base/instant.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/text.h"
#include "tools/cli/commands/wait.h"
#include "tools/cli/json_result.h"

#include <string.h>
#include <unistd.h>

/* Sends a request, and prints the text of havend's response. Consumes `request`. */
static enum cli_status send_command(const struct arguments *a, json_t *request)
{
        json_auto_t *answer = nullptr;
        enum cli_status status = cli_request(a->socket, request, CLI_COMMAND_TIMEOUT_S, &answer);

        if (json_get_string(answer, "text")[0])
                puts(json_get_string(answer, "text"));
        return status;
}

/* Prints havend's response `text` to a command that was given without --wait. havend answers "done" as soon
 * as it has recorded the command, even if the effect is still to come. Scripts rely on that word, so it is
 * normally printed unchanged. On a terminal or with --json, this function checks whether the command has
 * taken effect, and prints "accepted, but not finished yet" if it has not. */
static void print_command_accepted(const struct arguments *a, struct goal *goal, const char *text)
{
        bool terminal = isatty(STDOUT_FILENO);
        bool finished =
                (terminal || cli_result_is_capturing()) && cli_check_goal(goal, a->socket) == GOAL_REACHED;

        cli_result_set("finished", json_boolean(finished));
        if ((terminal || cli_result_is_capturing()) && !finished && text_starts_with(text, "done"))
                printf("accepted, but not finished yet (add --wait to wait for the result)%s\n", text + 4);
        else if (*text)
                printf("%s\n", text);
}

/* Brings the node online again, because one of its groups has not come up elsewhere. */
static void undo_standby(const struct arguments *a, const struct goal *goal)
{
        if (cli_command(a->socket, json_pack("{s:s, s:s}", "command", "online", "node", goal->node)) !=
            CLI_OK)
                return;
        cli_result_set("undone", json_true());
        (void)cli_fail("the standby was undone, and %s is online again", goal->node);
        cli_wait_for_return(&goal->watch, a->socket);
}

/* Sends a command whose effect takes time, such as "start". With --wait or --timeout, then waits until the
 * cluster is in the state that `goal` describes. Takes over the reference to `request`. */
static enum cli_status send_command_maybe_wait(const struct command *command, const struct arguments *a,
                                               json_t *request, struct goal *goal)
{
        bool waits = a->given[OPTION_WAIT_UNTIL_DONE] || a->given[OPTION_TIMEOUT];
        json_auto_t *answer = nullptr;
        span timeout;
        enum cli_status status = cli_parse_timeout(command, a, &timeout);

        if (status != CLI_OK) {
                json_decref(request);
                return status;
        }
        goal->from_wait_option = true;
        goal->patience = CLI_GOAL_PATIENCE;
        /* Groups begin to fail back shortly after a node has come online. */
        goal->settle = span_ms(goal->type == GOAL_NODE_ONLINE ? 500 : 0);
        /* Look at the status before sending the command, so that `goal` records which groups run on the node
         * now and will have to move. */
        if (waits && goal->type == GOAL_NODE_STANDBY)
                cli_check_goal(goal, a->socket);
        status = cli_request(a->socket, request, CLI_COMMAND_TIMEOUT_S, &answer);
        if (status != CLI_OK)
                return status;
        const char *text = json_get_string(answer, "text");
        bool changed = !json_is_false(json_object_get(answer, "changed"));
        if (!waits)
                print_command_accepted(a, goal, text);
        else if (text_starts_with(text, "done; "))
                printf("%s\n", text + 6);
        if (!waits)
                return CLI_OK;
        status = cli_wait_for_goal(goal, a->socket, timeout);
        cli_result_set("finished", json_boolean(status == CLI_OK));
        if (status != CLI_OK && changed && goal->needs_undo)
                undo_standby(a, goal);
        return status;
}

/* Builds a request with one optional member, which is left out if `value` is NULL. */
static json_t *new_request(const char *command, const char *key, const char *value)
{
        return json_pack("{s:s, s:s*}", "command", command, key, value);
}

/* Adds a member to the request `r`, unless `value` is NULL. Returns `r`. If `r` is NULL or `value` is not
 * valid UTF-8, releases `r` and returns NULL. */
static json_t *add_request_member(json_t *r, const char *key, const char *value)
{
        if (!value || json_object_set_new(r, key, json_string(value)) == 0)
                return r;
        json_decref(r);
        return nullptr;
}

static bool is_duration(const char *text)
{
        span s;

        return span_parse(text, &s) == 0 && s.us > 0;
}

enum cli_status command_group_action(const struct command *command, const struct arguments *a)
{
        json_t *r = new_request(command->name, "group", a->positional[0]);
        bool start = strcmp(command->name, "start") == 0;

        if (!start && strcmp(command->name, "stop") != 0)
                return send_command(a, r);
        return send_command_maybe_wait(command, a, r,
                                       &(struct goal){.type = start ? GOAL_GROUP_STARTED : GOAL_GROUP_STOPPED,
                                                      .group = a->positional[0]});
}

enum cli_status command_restart_resource(const struct command *command, const struct arguments *a)
{
        if (a->count < 2)
                return command_usage_error(
                        command,
                        "expected the name of a resource after the group; to restart a whole group, run 'haven stop --wait %s', then 'haven start %s'",
                        a->positional[0], a->positional[0]);
        return send_command(a, add_request_member(new_request(command->name, "group", a->positional[0]),
                                                  "resource", a->positional[1]));
}

/* Prints what `haven standby` would do. Fails if the command would be refused. */
static enum cli_status predict_standby(const struct arguments *a)
{
        json_t *answer, *found = nullptr;
        enum cli_status status = cli_request(a->socket, new_request("foresee", "node", a->positional[0]),
                                             CLI_QUERY_TIMEOUT_S, &answer);
        const json_t *cases = json_object_get(answer, "cases");

        for (size_t i = 0; i < json_array_size(cases); i++)
                if (strcmp(json_get_string(json_array_get(cases, i), "what"), "standby") == 0)
                        found = json_array_get(cases, i);
        const json_t *moves = json_object_get(found, "moves");
        for (size_t i = 0; i < json_array_size(moves); i++) {
                const char *to = json_get_string(json_array_get(moves, i), "to");
                printf("%s would %s%s\n", json_get_string(json_array_get(moves, i), "group"),
                       to[0] ? "move to " : "stop", to);
                const json_t *left = json_object_get(json_array_get(moves, i), "leaves_behind");
                for (size_t k = 0; k < json_array_size(left); k++)
                        printf("  without the data in %s, which nothing replicates; see 'haven health'\n",
                               json_string_value(json_array_get(left, k)));
        }
        if (json_object_get(found, "stops"))
                cli_result_set("stops", json_incref(json_object_get(found, "stops")));
        if (json_get_string(found, "refused")[0] && !a->given[OPTION_FORCE])
                status = cli_fail("%s", json_get_string(found, "refused"));
        else if (status == CLI_OK)
                puts("the standby would be accepted; nothing was changed (--dry-run)");
        json_decref(answer);
        return status;
}

enum cli_status command_node_action(const struct command *command, const struct arguments *a)
{
        const char *duration = nullptr;

        if (a->count > 1) {
                bool has_for = strcmp(a->positional[1], "for") == 0;
                if (a->count != (has_for ? 3 : 2))
                        return command_usage_error(
                                command, "expected 'for' and a duration such as 2h after the node name");
                duration = a->positional[has_for ? 2 : 1];
                if (!is_duration(duration))
                        return command_usage_error(command, "'%s' is not a duration such as 90s, 20m or 2h",
                                                   duration);
        }
        struct goal goal = {.type = strcmp(command->name, "standby") == 0 ? GOAL_NODE_STANDBY
                                                                          : GOAL_NODE_ONLINE,
                            .node = a->positional[0],
                            .forced = a->given[OPTION_FORCE]};
        if (a->given[OPTION_DRY_RUN])
                return predict_standby(a);
        return send_command_maybe_wait(
                command, a,
                cli_add_force(a, add_request_member(new_request(command->name, "node", a->positional[0]),
                                                    "for", duration)),
                &goal);
}

/* Joins the arguments from index `from` with spaces, because users often omit the quotes around a comment.
 * Returns NULL if there are no such arguments. */
static const char *join_remaining_args(const struct arguments *a, int from, char *text, size_t size)
{
        size_t used = 0;

        for (int i = from; i < a->count; i++)
                used += text_format(text + used, size - used, "%s%s", i > from ? " " : "", a->positional[i]);
        return a->count > from ? text : nullptr;
}

/* Returns the number of arguments of `haven maintenance` that come before "on" or "off", given the first
 * argument. The result is 2 for "group GROUP" and "node NODE", 3 for "resource GROUP RESOURCE", and otherwise
 * 0. */
static int count_maintenance_target_args(const char *first)
{
        if (strcmp(first, "resource") == 0)
                return 3;
        return TEXT_IS_ONE_OF(first, "group", "node") ? 2 : 0;
}

enum cli_status command_maintenance(const struct command *command, const struct arguments *a)
{
        int at = count_maintenance_target_args(a->positional[0]), text = at + 1;
        bool node = strcmp(a->positional[0], "node") == 0;
        char words[4096];

        if (a->count <= at)
                return command_usage_error(command, "expected '%s %s on|off'", a->positional[0],
                                           at == 3 ? "GROUP RESOURCE"
                                           : node  ? "NODE"
                                                   : "GROUP");
        bool on = strcmp(a->positional[at], "on") == 0;
        if (!on && strcmp(a->positional[at], "off") != 0)
                return command_usage_error(command, "expected 'on' or 'off', not '%s'", a->positional[at]);
        if (!on && a->count > text)
                return command_usage_error(
                        command,
                        "'off' does not accept a duration or a comment; leave out the arguments after it");
        bool timed = a->count > text && is_duration(a->positional[text]);
        if (!timed && a->count > text + 1 && a->positional[text][0] >= '0' && a->positional[text][0] <= '9')
                return command_usage_error(command, "'%s' is not a duration such as 90s, 20m or 2h",
                                           a->positional[text]);
        if (at == 0 && a->count > text + timed + 1 &&
            count_maintenance_target_args(a->positional[text + timed]))
                fprintf(stderr,
                        "haven: this applies to the whole cluster, and the words after 'on' are a comment; to name a %s, put it before 'on'\n",
                        a->positional[text + timed]);
        json_t *r = json_pack("{s:s, s:b}", "command", command->name, "on", on);
        r = add_request_member(r, node ? "node" : "group", at ? a->positional[1] : nullptr);
        r = add_request_member(r, "resource", at == 3 ? a->positional[2] : nullptr);
        r = add_request_member(r, "for", timed ? a->positional[text++] : nullptr);
        r = add_request_member(r, "text", join_remaining_args(a, text, words, sizeof(words)));
        r = add_request_member(r, "who", cli_user_name());
        return send_command(a, r);
}

enum cli_status command_reload(const struct command *command, const struct arguments *a)
{
        const char *within = a->value[OPTION_CONFIRM];

        if (within && !is_duration(within))
                return command_usage_error(command, "--confirm: '%s' is not a duration such as 60s or 5m",
                                           within);
        return send_command(a, new_request(command->name, "for", within));
}

enum cli_status command_confirm(const struct command *command, const struct arguments *a)
{
        if (cli_apply_is_unconfirmed(a))
                return cli_confirm_apply(a);
        return send_command(a, new_request(command->name, "for", nullptr));
}

enum cli_status command_explain(const struct command *command, const struct arguments *a)
{
        return send_command(a, new_request(command->name, "group", a->positional[0]));
}
