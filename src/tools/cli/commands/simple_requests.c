/* The `haven` commands that send a single request to havend, such as `start`, `stop`, `standby`,
 * `maintenance`, `reload` and `explain`. */
#include "tools/cli/connection.h"

#include "base/instant.h"
#include "base/json.h"
#include "base/text.h"
#include "tools/cli/goal.h"
#include "tools/cli/json_result.h"

#include <string.h>
#include <unistd.h>

/* Sends a request, and prints the text of havend's response. Consumes `request`. */
static enum cli_status order(const struct arguments *a, json_t *request)
{
        json_t *answer;
        enum cli_status status = ask(a->socket, request, PATIENCE_ORDER_S, &answer);

        if (status != CLI_DONE)
                return status;
        const char *text = json_string_value(json_object_get(answer, "text"));
        if (text && *text)
                printf("%s\n", text);
        json_decref(answer);
        return CLI_DONE;
}

/* Prints havend's response `text` to a command that was given without --wait. havend answers "done" as soon
 * as it has recorded the command, even if the effect is still to come. Scripts rely on that word, so it is
 * normally printed unchanged. On a terminal or with --json, this function checks whether the command has
 * taken effect, and prints "accepted, but not finished yet" if it has not. */
static void print_accepted(const struct arguments *a, struct goal *goal, const char *text)
{
        char missing[GOAL_TEXT];
        bool terminal = isatty(STDOUT_FILENO);
        bool finished =
                (terminal || result_is_open()) && goal_probe(goal, a->socket, missing) == GOAL_REACHED;

        result_set("finished", json_boolean(finished));
        if ((terminal || result_is_open()) && !finished && strncmp(text, "done", 4) == 0)
                printf("accepted, but not finished yet (add --wait to wait for the result)%s\n", text + 4);
        else if (*text)
                printf("%s\n", text);
}

/* Sends a command whose effect takes time, and waits for that effect if requested. Consumes `request`. */
static enum cli_status order_goal(const struct command *command, const struct arguments *a, json_t *request,
                                  struct goal *goal)
{
        bool waits = a->given[OPTION_WAIT_DONE] || a->given[OPTION_TIMEOUT];
        char unused[GOAL_TEXT];
        json_t *answer;
        span timeout;
        enum cli_status status = goal_timeout(command, a, &timeout);

        if (status != CLI_DONE) {
                json_decref(request);
                return status;
        }
        goal->after_command = true;
        /* Look at the status before sending the command, so that `goal` records which groups run on the node
         * now and will have to move. */
        if (waits && goal->kind == GOAL_NODE_STANDBY)
                goal_probe(goal, a->socket, unused);
        status = ask(a->socket, request, PATIENCE_ORDER_S, &answer);
        if (status != CLI_DONE)
                return status;
        const char *text = json_get_string(answer, "text");
        if (!waits)
                print_accepted(a, goal, text);
        else if (strncmp(text, "done; ", 6) == 0)
                printf("%s\n", text + 6);
        json_decref(answer);
        if (!waits)
                return CLI_DONE;
        status = goal_wait(goal, a->socket, timeout);
        result_set("finished", json_boolean(status == CLI_DONE));
        return status;
}

/* Builds a request with one optional member, which is left out if `value` is NULL. */
static json_t *request(const char *command, const char *key, const char *value)
{
        return json_pack("{s:s, s:s*}", "command", command, key, value);
}

/* Adds a member to the request `r`, unless `value` is NULL. Returns `r`. If `r` is NULL or `value` is not
 * valid UTF-8, releases `r` and returns NULL. */
static json_t *with(json_t *r, const char *key, const char *value)
{
        if (!value || json_object_set_new(r, key, json_string(value)) == 0)
                return r;
        json_decref(r);
        return NULL;
}

static bool is_duration(const char *text)
{
        span s;

        return span_parse(text, &s) == 0 && s.us > 0;
}

enum cli_status command_group_order(const struct command *command, const struct arguments *a)
{
        json_t *r = request(command->name, "group", a->word[0]);
        bool start = strcmp(command->name, "start") == 0;

        if (!start && strcmp(command->name, "stop") != 0)
                return order(a, r);
        return order_goal(
                command, a, r,
                &(struct goal){.kind = start ? GOAL_GROUP_STARTED : GOAL_GROUP_STOPPED, .group = a->word[0]});
}

enum cli_status command_restart_resource(const struct command *command, const struct arguments *a)
{
        if (a->count < 2)
                return command_usage_error(
                        command,
                        "expected the name of a resource after the group; to restart a whole group, run 'haven stop %s', then 'haven start %s'",
                        a->word[0], a->word[0]);
        return order(a, with(request(command->name, "group", a->word[0]), "resource", a->word[1]));
}

enum cli_status command_node_order(const struct command *command, const struct arguments *a)
{
        const char *lasts = NULL;

        if (a->count > 1) {
                bool has_for = strcmp(a->word[1], "for") == 0;
                if (a->count != (has_for ? 3 : 2))
                        return command_usage_error(
                                command, "expected 'for' and a duration such as 2h after the node name");
                lasts = a->word[has_for ? 2 : 1];
                if (!is_duration(lasts))
                        return command_usage_error(command, "'%s' is not a duration such as 90s, 20m or 2h",
                                                   lasts);
        }
        struct goal goal = {.kind = strcmp(command->name, "standby") == 0 ? GOAL_NODE_STANDBY
                                                                          : GOAL_NODE_ONLINE,
                            .node = a->word[0]};
        return order_goal(command, a, with(request(command->name, "node", a->word[0]), "for", lasts), &goal);
}

/* Joins the arguments from index `from` with spaces, because users often omit the quotes around a comment.
 * Returns NULL if there are no such arguments. */
static const char *rest_of(const struct arguments *a, int from, char *text, size_t size)
{
        size_t used = 0;

        for (int i = from; i < a->count; i++)
                used += text_format(text + used, size - used, "%s%s", i > from ? " " : "", a->word[i]);
        return a->count > from ? text : NULL;
}

/* Returns the number of arguments of `haven maintenance` that come before "on" or "off", given the first
 * argument. The result is 2 for "group GROUP" and "node NODE", 3 for "resource GROUP RESOURCE", and otherwise
 * 0. */
static int object_words(const char *first)
{
        if (strcmp(first, "resource") == 0)
                return 3;
        return strcmp(first, "group") == 0 || strcmp(first, "node") == 0 ? 2 : 0;
}

enum cli_status command_maintenance(const struct command *command, const struct arguments *a)
{
        int at = object_words(a->word[0]), text = at + 1;
        bool node = strcmp(a->word[0], "node") == 0;
        char words[4096];

        if (a->count <= at)
                return command_usage_error(command, "expected '%s %s on|off'", a->word[0],
                                           at == 3 ? "GROUP RESOURCE"
                                           : node  ? "NODE"
                                                   : "GROUP");
        bool on = strcmp(a->word[at], "on") == 0;
        if (!on && strcmp(a->word[at], "off") != 0)
                return command_usage_error(command, "expected 'on' or 'off', not '%s'", a->word[at]);
        if (!on && a->count > text)
                return command_usage_error(
                        command,
                        "'off' does not accept a duration or a comment; leave out the arguments after it");
        bool timed = a->count > text && is_duration(a->word[text]);
        if (!timed && a->count > text + 1 && a->word[text][0] >= '0' && a->word[text][0] <= '9')
                return command_usage_error(command, "'%s' is not a duration such as 90s, 20m or 2h",
                                           a->word[text]);
        if (at == 0 && a->count > text + timed + 1 && object_words(a->word[text + timed]))
                fprintf(stderr,
                        "haven: this applies to the whole cluster, and the words after 'on' are a comment; to name a %s, put it before 'on'\n",
                        a->word[text + timed]);
        json_t *r = json_pack("{s:s, s:b}", "command", command->name, "on", on);
        r = with(r, node ? "node" : "group", at ? a->word[1] : NULL);
        r = with(r, "resource", at == 3 ? a->word[2] : NULL);
        r = with(r, "for", timed ? a->word[text++] : NULL);
        r = with(r, "text", rest_of(a, text, words, sizeof(words)));
        /* Send the member "who" only if havend reports its version. Releases that are too old to report it
         * would reject that member. */
        json_t *answer = ask_quietly(a->socket, "status");
        r = with(r, "who", json_object_get(answer, "version") ? cli_who() : NULL);
        json_decref(answer);
        return order(a, r);
}

enum cli_status command_reload(const struct command *command, const struct arguments *a)
{
        const char *within = a->value[OPTION_CONFIRM];

        if (within && !is_duration(within))
                return command_usage_error(command, "--confirm: '%s' is not a duration such as 60s or 5m",
                                           within);
        return order(a, request(command->name, "for", within));
}

enum cli_status command_confirm(const struct command *command, const struct arguments *a)
{
        if (apply_is_unconfirmed(a))
                return apply_confirm(a);
        return order(a, request(command->name, "for", NULL));
}

enum cli_status command_explain(const struct command *command, const struct arguments *a)
{
        return order(a, request(command->name, "group", a->word[0]));
}
