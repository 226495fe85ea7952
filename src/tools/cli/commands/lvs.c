/* `haven lvs`, which shows the tables of the directors (load balancers), and the commands that drain real
 * servers. */
#include "base/json.h"
#include "tools/cli/connection.h"
#include "tools/cli/lvs_format.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

/* If a response has data older than OLD_MS, the request is repeated, up to ASK_MOST times at intervals of
 * ASK_AGAIN_MS. */
#define OLD_MS       2000
#define ASK_AGAIN_MS 100
#define ASK_MOST     10

/* Returns true if the table of an active director in the response is stale. havend reads large tables from
 * the kernel in the background, so it responds with a cached copy and reports the age of that copy. */
static bool is_old(const json_t *lvs)
{
        const json_t *director;
        size_t i;

        json_array_foreach(json_object_get(lvs, "directors"), i, director)
        {
                if (strcmp(json_get_string(director, "state"), "active") == 0 &&
                    json_get_integer(director, "read_ms_ago") > OLD_MS)
                        return true;
        }
        return false;
}

static enum cli_status ask_for_news(const char *socket, const char *command, json_t **ret_answer)
{
        const struct timespec pause = {.tv_nsec = ASK_AGAIN_MS * 1000000L};

        for (int i = 0;; i++) {
                enum cli_status status =
                        ask(socket, json_pack("{s:s}", "command", command), PATIENCE_LOOK_S, ret_answer);
                if (status != CLI_DONE || i == ASK_MOST || !is_old(json_object_get(*ret_answer, "lvs")))
                        return status;
                json_decref(*ret_answer);
                nanosleep(&pause, NULL);
        }
}

enum cli_status command_lvs(const struct command *command, const struct arguments *a)
{
        const json_t *lvs;
        json_t *answer;

        enum cli_status status = ask_for_news(a->socket, command->name, &answer);
        if (status != CLI_DONE)
                return status;
        lvs = json_object_get(answer, "lvs");
        if (a->given[OPTION_JSON]) {
                json_dumpf(lvs, stdout, JSON_INDENT(2) | JSON_ENCODE_ANY);
                putchar('\n');
        } else {
                lvs_print(lvs, stdout);
                if (!lvs_has_directors(lvs))
                        puts("the configuration has no director (IPVS load balancer) section");
        }
        json_decref(answer);
        return CLI_DONE;
}

enum cli_status command_drain(const struct command *command, const struct arguments *a)
{
        json_t *answer;
        enum cli_status status =
                ask(a->socket, json_pack("{s:s, s:s}", "command", command->name, "server", a->word[0]),
                    PATIENCE_LOOK_S, &answer);

        if (status != CLI_DONE)
                return status;
        puts(json_get_string(answer, "text"));
        json_decref(answer);
        return CLI_DONE;
}
