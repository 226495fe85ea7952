/* `haven fence` and `haven confirm-off`. Both commands are irreversible, so they ask for confirmation first.
 * `haven fence` then waits for the result. */
#include "tools/cli/connection.h"

#include "api/view_json.h"
#include "tools/cli/json_result.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define LOOK_MS 200
#define BEGIN_S 5 /* seconds to wait for the status to show that fencing has begun */
/* seconds to wait for the result; long, because several fence devices may be tried in turn, each with its own
 * timeouts */
#define FENCE_S 600

static bool agreed(const char *question, const char *node)
{
        char answer[128];

        result_prompt(stdout, "%s\nType the name of the node to continue: ", question);
        if (!fgets(answer, sizeof(answer), stdin))
                return false;
        answer[strcspn(answer, "\r\n")] = '\0';
        return strcmp(answer, node) == 0;
}

static enum cli_status make_sure(const struct arguments *a, const char *question)
{
        if (a->given[OPTION_YES])
                return CLI_DONE;
        if (!isatty(STDIN_FILENO))
                return cli_fail("cannot ask for confirmation because standard input is not a terminal; "
                                "add --yes to proceed");
        return agreed(question, a->word[0]) ? CLI_DONE : cli_fail("canceled; nothing was done");
}

static enum cli_status send_order(const struct command *command, const struct arguments *a)
{
        json_t *answer;
        enum cli_status status = ask(
                a->socket,
                json_pack("{s:s, s:s, s:s}", "command", command->name, "node", a->word[0], "text", cli_who()),
                PATIENCE_ORDER_S, &answer);

        if (status == CLI_DONE)
                json_decref(answer);
        return status;
}

/* Fetches the node's fencing state from the status into `power`. Returns false if havend does not answer. */
static bool look(const struct arguments *a, char power[16], enum cli_status *ret_status)
{
        json_t *answer, *node;
        size_t i;

        *ret_status = ask(a->socket, json_pack("{s:s}", "command", "status"), PATIENCE_LOOK_S, &answer);
        if (*ret_status != CLI_DONE)
                return false;
        power[0] = '\0';
        json_array_foreach(json_object_get(json_object_get(answer, "view"), "nodes"), i, node)
        {
                const char *name = json_string_value(json_object_get(node, "name"));
                const char *value = json_string_value(json_object_get(node, "power"));
                if (name && value && strcmp(name, a->word[0]) == 0)
                        snprintf(power, 16, "%s", value);
        }
        json_decref(answer);
        return true;
}

static enum cli_status wait_for_end(const struct arguments *a)
{
        const struct timespec pause = {.tv_nsec = LOOK_MS * 1000000L};
        enum cli_status status;
        bool begun = false;
        char power[16];

        for (int waited = 0; waited < FENCE_S * 1000; waited += LOOK_MS) {
                if (!look(a, power, &status))
                        return status;
                if (strcmp(power, "off") == 0) {
                        printf("%s is fenced, as confirmed by its fence device; its groups can now start on other nodes\n",
                               a->word[0]);
                        return CLI_DONE;
                }
                if (strcmp(power, "fencing") == 0 && !begun) {
                        printf("fencing %s...\n", a->word[0]);
                        fflush(stdout);
                        begun = true;
                } else if (power[0] == '\0' && (begun || waited >= BEGIN_S * 1000)) {
                        return cli_fail(
                                "fencing of %s failed: the node might still be running; run 'haven events --all' to see the cause",
                                a->word[0]);
                }
                nanosleep(&pause, NULL);
        }
        return cli_fail("fencing of %s has not finished after %d s; see 'haven events --all'", a->word[0],
                        FENCE_S);
}

enum cli_status command_fence(const struct command *command, const struct arguments *a)
{
        char question[160];

        snprintf(question, sizeof(question),
                 "This powers off node %.32s immediately, without stopping its services.", a->word[0]);
        enum cli_status status = make_sure(a, question);
        if (status == CLI_DONE)
                status = send_order(command, a);
        return status == CLI_DONE ? wait_for_end(a) : status;
}

enum cli_status command_confirm_off(const struct command *command, const struct arguments *a)
{
        char question[256];

        snprintf(question, sizeof(question),
                 "Are you sure that node %.32s is powered off? If it is still running, starting its "
                 "groups on another node can corrupt their data.",
                 a->word[0]);
        enum cli_status status = make_sure(a, question);
        if (status == CLI_DONE)
                status = send_order(command, a);
        if (status == CLI_DONE)
                printf("%s is considered powered off until it sends a heartbeat again\n", a->word[0]);
        return status;
}
