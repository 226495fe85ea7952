/* `haven health`: prints the cluster's list of problems, and reports the overall health in its exit status,
 * as a Nagios plugin does. */
#include "tools/cli/connection.h"

#include "api/view_health.h"
#include "api/view_json.h"
#include "base/text.h"
#include "config/parser/syntax_tree.h"

#include <assert.h>
#include <stdlib.h>
#include <unistd.h>

#define TIMEOUT_DEFAULT  span_s(8) /* shorter than the 10 s after which Nagios's NRPE terminates a plugin */
#define POLL_INTERVAL_US 250000

/* Reads the status from havend's response into `v`. Returns NULL on success, or the reason why the response
 * has no list of problems. */
static const char *parse_health_response(const json_t *answer, struct view *v)
{
        if (json_object_get(answer, "witness"))
                return "this havend is a witness and does not track cluster problems; run 'haven health' on a cluster node";
        if (view_from_json(json_object_get(answer, "view"), v) != 0)
                return "the response from havend contains no status";
        if (!v->health[0])
                return "the running havend is too old to list problems; run 'haven restart' to switch to the "
                       "installed version";
        return NULL;
}

/* Fetches the status from havend into `v`. While the health is unknown, because some checks have no result
 * yet, asks again for up to `timeout`. Returns NULL on success, or the reason why there is no result. */
static const char *fetch_health(const char *socket, span timeout, struct view *v)
{
        instant deadline = instant_add(instant_now(), timeout);

        for (int timeout_s = CLI_QUERY_TIMEOUT_S;;) {
                json_t *answer;
                enum cli_status status =
                        cli_request(socket, json_pack("{s:s}", "command", "status"), timeout_s, &answer);
                if (status != CLI_OK)
                        return status == CLI_NO_DAEMON ? "havend is not running on this node"
                                                       : "cannot get the status from havend";
                const char *error = parse_health_response(answer, v);
                json_decref(answer);
                span left = span_between(instant_now(), deadline);
                if (error || view_get_health(v) != HEALTH_UNKNOWN || left.us <= 0)
                        return error;
                usleep(POLL_INTERVAL_US);
                timeout_s = (int)(span_min(left, span_s(CLI_QUERY_TIMEOUT_S - 1)).us / 1000000) + 1;
        }
}

static void print_health_json(const struct view *v, const char *error)
{
        json_t *json = json_object();

        assert(json);
        view_problems_to_json(v, json);
        if (error)
                json_object_set_new(json, "error", json_string(error));
        json_dumpf(json, stdout, JSON_INDENT(2));
        putchar('\n');
        json_decref(json);
}

/* Prints the problems for a monitoring system. Nagios treats everything after a vertical bar as performance
 * data, so each bar is replaced by a broken bar. */
static void print_nagios_output(const struct view *v)
{
        char *text = NULL;
        size_t size;
        FILE *to = config_xopen_memstream(&text, &size);

        view_print_health(v, instant_wall_clock_us(), false, to);
        fclose(to);
        for (const char *c = text; *c; c++) {
                if (*c == '|')
                        fputs("\u00a6", stdout);
                else
                        putchar(*c);
        }
        free(text);
}

enum cli_status command_health(const struct command *command, const struct arguments *a)
{
        span timeout = TIMEOUT_DEFAULT;

        if (a->given[OPTION_TIMEOUT] && span_parse(a->value[OPTION_TIMEOUT], &timeout) != 0)
                return command_usage_error(command,
                                           "--timeout: '%s' is not a valid duration; write it like 30s or 2m",
                                           a->value[OPTION_TIMEOUT]);
        struct view *v = calloc(1, sizeof(*v));
        assert(v);
        const char *error = fetch_health(a->socket, timeout, v);
        if (error) {
                text_copy(v->health, sizeof(v->health), "unknown");
                v->problem_count = v->problems_omitted = 0;
        }
        if (a->given[OPTION_JSON])
                print_health_json(v, error);
        else if (error)
                printf("HAVEN UNKNOWN - %s\n", error);
        else if (isatty(STDOUT_FILENO))
                view_print_health(v, instant_wall_clock_us(), cli_use_color(), stdout);
        else
                print_nagios_output(v);
        enum view_health health = view_get_health(v);
        free(v);
        return cli_flush() == CLI_OK ? (enum cli_status)health : CLI_HEALTH_UNKNOWN;
}
