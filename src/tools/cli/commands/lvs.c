/* `haven lvs`, which shows the tables of the directors (load balancers), and the commands that drain real
 * servers. */
#include "base/json.h"
#include "tools/cli/connection.h"
#include "tools/cli/lvs_format.h"

#include <unistd.h>

/* If havend returns a cached load-balancing table that is older than STALE_AFTER_MS, the request is repeated,
 * up to RETRIES_MAX times at intervals of RETRY_INTERVAL_MS. */
#define STALE_AFTER_MS    2000
#define RETRY_INTERVAL_MS 100
#define RETRIES_MAX       10

/* Returns true if the response has an IPVS table of an active director (load balancer) that is older than
 * STALE_AFTER_MS. havend reads large tables from the kernel in the background, so it responds with a cached
 * copy and reports the age of that copy. */
static bool has_stale_ipvs_table(const json_t *lvs)
{
        const json_t *director;
        size_t i;

        json_array_foreach (json_object_get(lvs, "directors"), i, director) {
                if (json_has_string(director, "state", "active") &&
                    json_get_integer(director, "read_ms_ago") > STALE_AFTER_MS)
                        return true;
        }
        return false;
}

static enum cli_status fetch_fresh_ipvs_tables(const char *socket, const char *command, json_t **ret_answer)
{
        for (int i = 0;; i++) {
                enum cli_status status = cli_query(socket, command, ret_answer);
                if (status != CLI_OK || i == RETRIES_MAX ||
                    !has_stale_ipvs_table(json_object_get(*ret_answer, "lvs")))
                        return status;
                json_decref(*ret_answer);
                usleep(RETRY_INTERVAL_MS * 1000);
        }
}

enum cli_status command_lvs(const struct command *command, const struct arguments *a)
{
        json_auto_t *answer = nullptr;

        enum cli_status status = fetch_fresh_ipvs_tables(a->socket, command->name, &answer);
        if (status != CLI_OK)
                return status;
        const json_t *lvs = json_object_get(answer, "lvs");
        if (a->given[OPTION_JSON]) {
                cli_print_json(lvs, JSON_INDENT(2) | JSON_ENCODE_ANY);
        } else {
                lvs_print(lvs, stdout);
                if (!lvs_has_directors(lvs))
                        puts("the configuration has no director section");
        }
        return CLI_OK;
}

enum cli_status command_drain(const struct command *command, const struct arguments *a)
{
        json_auto_t *answer = nullptr;
        enum cli_status status = cli_request(
                a->socket, json_pack("{s:s, s:s}", "command", command->name, "server", a->positional[0]),
                CLI_QUERY_TIMEOUT_S, &answer);

        if (status != CLI_OK)
                return status;
        puts(json_get_string(answer, "text"));
        return CLI_OK;
}
