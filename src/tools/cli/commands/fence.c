/* `haven fence` and `haven confirm-off`. Both commands are irreversible, so they ask for confirmation first.
 * `haven fence` then waits for the result. */
#include "tools/cli/connection.h"

#include "api/view_json.h"
#include "base/json.h"
#include "tools/cli/json_result.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define POLL_INTERVAL_MS      200
#define FENCE_START_TIMEOUT_S 5 /* seconds to wait for the status to show that fencing has begun */
/* seconds to wait for the result; long, because several fence devices may be tried in turn, each with its own
 * timeouts */
#define FENCE_TIMEOUT_S 600

static bool confirm_by_node_name(const char *question, const char *node)
{
        char answer[128];

        cli_print_prompt(stdout, "%s\nType the name of the node to continue: ", question);
        if (!fgets(answer, sizeof(answer), stdin))
                return false;
        answer[strcspn(answer, "\r\n")] = '\0';
        return strcmp(answer, node) == 0;
}

static enum cli_status require_confirmation(const struct arguments *a, const char *question)
{
        if (a->given[OPTION_YES])
                return CLI_OK;
        if (!isatty(STDIN_FILENO))
                return cli_fail("cannot ask for confirmation because standard input is not a terminal; "
                                "add --yes to proceed");
        return confirm_by_node_name(question, a->positional[0]) ? CLI_OK
                                                                : cli_fail("canceled; nothing was done");
}

/* Asks `question`, then sends the command, and copies havend's response to `text`. */
static enum cli_status confirm_and_send(const struct command *command, const struct arguments *a,
                                        const char *question, char *text, size_t size)
{
        json_auto_t *answer = nullptr;
        enum cli_status status = require_confirmation(a, question);

        if (status == CLI_OK)
                status = cli_request(a->socket,
                                     json_pack("{s:s, s:s, s:s}", "command", command->name, "node",
                                               a->positional[0], "text", cli_user_name()),
                                     CLI_COMMAND_TIMEOUT_S, &answer);
        if (status != CLI_OK)
                return status;
        const char *response = json_string_value(json_object_get(answer, "text"));
        snprintf(text, size, "%s", response ? response : "done");
        return CLI_OK;
}

static enum cli_status wait_for_fence_result(const struct arguments *a)
{
        bool begun = false;

        for (int waited = 0; waited < FENCE_TIMEOUT_S * 1000; waited += POLL_INTERVAL_MS) {
                json_auto_t *answer = nullptr;
                enum cli_status status = cli_query(a->socket, "status", &answer);
                if (status != CLI_OK)
                        return status;
                const json_t *node =
                        view_json_find(json_object_get(answer, "view"), "nodes", a->positional[0]);
                const char *power = json_get_string(node, "power");
                if (strcmp(power, "off") == 0) {
                        printf("%s is fenced, as confirmed by its fence device; its groups can now start on other nodes\n",
                               a->positional[0]);
                        return CLI_OK;
                }
                if (strcmp(power, "fencing") == 0 && !begun) {
                        printf("fencing %s...\n", a->positional[0]);
                        fflush(stdout);
                        begun = true;
                } else if (power[0] == '\0' && (begun || waited >= FENCE_START_TIMEOUT_S * 1000)) {
                        return cli_fail(
                                "fencing of %s failed: the node might still be running; run 'haven events --all' to see the cause",
                                a->positional[0]);
                }
                usleep(POLL_INTERVAL_MS * 1000);
        }
        return cli_fail("fencing of %s has not finished after %d s; see 'haven events --all'",
                        a->positional[0], FENCE_TIMEOUT_S);
}

enum cli_status command_fence(const struct command *command, const struct arguments *a)
{
        char question[160], text[160];

        snprintf(question, sizeof(question),
                 "This powers off node %.32s immediately, without stopping its services.", a->positional[0]);
        enum cli_status status = confirm_and_send(command, a, question, text, sizeof(text));
        return status == CLI_OK ? wait_for_fence_result(a) : status;
}

static bool lacks_quorum(const struct arguments *a)
{
        json_auto_t *answer = cli_request_quietly(a->socket, "status");

        return json_is_false(
                json_object_get(json_object_get(json_object_get(answer, "view"), "quorum"), "held"));
}

enum cli_status command_confirm_off(const struct command *command, const struct arguments *a)
{
        char question[512], text[512];

        snprintf(question, sizeof(question),
                 "Are you sure that node %.32s is powered off? If it is still running, starting its "
                 "groups on another node can corrupt their data.%s",
                 a->positional[0],
                 !a->given[OPTION_YES] && lacks_quorum(a)
                         ? "\nThis node has no quorum. Once all missing nodes are confirmed to be off, it "
                           "continues without them. Do not start them again until they can reach this node."
                         : "");
        enum cli_status status = confirm_and_send(command, a, question, text, sizeof(text));
        if (status != CLI_OK)
                return status;
        printf("%s\n", text);
        return CLI_OK;
}
