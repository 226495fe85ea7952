/* `haven status`, `haven health` and `haven version`: print the status that havend or a witness reports. */
#include "tools/cli/connection.h"

#include "api/view_json.h"
#include "api/view_text.h"
#include "base/cleanup.h"
#include "base/duration.h"
#include "base/json.h"
#include "base/revision.h"
#include "base/system/memory_file.h"
#include "base/text.h"
#include "config/parser/syntax_tree.h"
#include "tools/cli/json_result.h"

#include <assert.h>
#include <unistd.h>

/* --- haven status --- */

typedef void print_fn(const struct view *v, bool colour, FILE *to);

/* Prints the prefix `before` and the value of the JSON member `name`. Prints nothing if the member is empty
 * or missing. */
static void print_field(const json_t *object, const char *name, const char *before)
{
        const char *text = json_get_string(object, name);

        if (text[0])
                printf("%s%s", before, text);
}

/* Prints the status of a witness, a server outside the cluster that acts as the quorum tiebreaker. The output
 * lists the clusters that it serves, and the packets that it has rejected. */
static void print_witness_status(const json_t *witness)
{
        const json_t *clusters = json_object_get(witness, "clusters"), *refused;
        char age[DURATION_TEXT_SIZE];
        size_t i;
        const json_t *c;

        print_field(witness, "self", "witness on ");
        printf(", port %d\n", (int)json_get_integer(witness, "port"));
        json_array_foreach (clusters, i, c) {
                json_int_t silent = json_get_integer(c, "silent_us");
                print_field(c, "name", "  ");
                print_field(c, "state", ": ");
                printf(", term %d", (int)json_get_integer(c, "term"));
                print_field(c, "document", ", cluster state version ");
                if (silent < 0)
                        printf(", no requests yet");
                else
                        printf(", %lld requests, last %s ago", (long long)json_get_integer(c, "asked"),
                               duration_format(span_us(silent), age));
                print_field(c, "text", "\n      ");
                putchar('\n');
        }
        refused = json_object_get(witness, "refused");
        json_array_foreach (refused, i, c) {
                print_field(c, "reason", "  rejected: ");
                printf(", %lld packets", (long long)json_get_integer(c, "count"));
                print_field(c, "last_from", ", last from ");
                putchar('\n');
        }
}

static enum cli_status fetch_and_print_status(const struct arguments *a, print_fn *print)
{
        json_auto_t *answer = nullptr;
        char release[VERSION_MESSAGE_SIZE];
        enum cli_status status = cli_query(a->socket, "status", &answer);

        if (status != CLI_OK)
                return status;
        const json_t *witness = json_object_get(answer, "witness");
        if (a->given[OPTION_JSON]) {
                cli_print_json(witness ? witness : json_object_get(answer, "view"),
                               JSON_INDENT(2) | JSON_ENCODE_ANY);
        } else if (witness) {
                print_witness_status(witness);
        } else {
                auto_free struct view *v = cli_decode_status(answer);
                if (!v)
                        return CLI_FAILED;
                print(v, cli_use_color(), stdout);
                if (cli_daemon_version_differs(answer, release))
                        printf("\n%s\n", release);
        }
        return CLI_OK;
}

enum cli_status command_status(const struct command *command, const struct arguments *a)
{
        if (a->given[OPTION_JSON] && a->given[OPTION_LINKS])
                return command_usage_error(
                        command, "--links cannot be combined with --json, which already includes the links");
        return fetch_and_print_status(a, a->given[OPTION_LINKS]     ? view_print_links
                                         : a->given[OPTION_VERBOSE] ? view_print_verbose_status
                                                                    : view_print_status);
}

/* --- haven health --- */

/* `haven health`: prints the cluster's list of problems, and reports the overall health in its exit status,
 * as a Nagios plugin does. */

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
        return nullptr;
}

/* Fetches the status from havend into `v`. While the health is unknown, because some checks have no result
 * yet, asks again for up to `timeout`. Returns NULL on success, or the reason why there is no result. */
static const char *fetch_health(const char *socket, span timeout, struct view *v)
{
        instant deadline = instant_add(instant_now(), timeout);

        for (int timeout_s = CLI_QUERY_TIMEOUT_S;;) {
                json_auto_t *answer = nullptr;
                enum cli_status status =
                        cli_request(socket, json_pack("{s:s}", "command", "status"), timeout_s, &answer);
                if (status != CLI_OK)
                        return status == CLI_NO_DAEMON ? "havend is not running on this node"
                                                       : "cannot get the status from havend";
                const char *error = parse_health_response(answer, v);
                span left = span_between(instant_now(), deadline);
                if (error || view_get_health(v) != HEALTH_UNKNOWN || left.us <= 0)
                        return error;
                usleep(POLL_INTERVAL_US);
                timeout_s = (int)(span_min(left, span_s(CLI_QUERY_TIMEOUT_S - 1)).us / 1000000) + 1;
        }
}

static void print_health_json(const struct view *v, const char *error)
{
        json_auto_t *json = json_object();

        assert(json);
        view_problems_to_json(v, json);
        if (error)
                json_object_set_new(json, "error", json_string(error));
        cli_print_json(json, JSON_INDENT(2));
}

/* Prints the problems for a monitoring system. Nagios treats everything after a vertical bar as performance
 * data, so each bar is replaced by a broken bar. */
static void print_nagios_output(const struct view *v)
{
        auto_free char *text = nullptr;
        size_t size;
        FILE *to = memory_stream_open(&text, &size);

        view_print_health(v, instant_wall_clock_us(), false, to);
        fclose(to);
        for (const char *c = text; *c; c++) {
                if (*c == '|')
                        fputs("\u00a6", stdout);
                else
                        putchar(*c);
        }
}

enum cli_status command_health(const struct command *command, const struct arguments *a)
{
        span timeout = TIMEOUT_DEFAULT;

        if (a->given[OPTION_TIMEOUT] && span_parse(a->value[OPTION_TIMEOUT], &timeout) != 0)
                return command_usage_error(command,
                                           "--timeout: '%s' is not a valid duration; write it like 30s or 2m",
                                           a->value[OPTION_TIMEOUT]);
        auto_free struct view *v = config_xcalloc(1, sizeof(*v));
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
        return cli_flush() == CLI_OK ? (enum cli_status)health : CLI_HEALTH_UNKNOWN;
}

/* --- haven version --- */

static void print_version(const char *program, const char *version, const char *revision)
{
        cli_result_set(program,
                       json_pack("{s:s, s:s}", "version", version, "revision", revision ? revision : ""));
        if (revision && *revision)
                printf("%s %s (revision %s)\n", program, version, revision);
        else
                printf("%s %s\n", program, version);
}

enum cli_status command_version(const struct command *command, const struct arguments *a)
{
        json_auto_t *answer = cli_request_quietly(a->socket, "status");
        const char *runs = json_string_value(json_object_get(answer, "version"));
        char release[VERSION_MESSAGE_SIZE];

        print_version("haven", HAVEN_VERSION, HAVEN_REVISION);
        if (runs)
                print_version(
                        "havend", runs,
                        json_string_value(json_object_get(json_object_get(answer, "view"), "revision")));
        if (answer && cli_daemon_version_differs(answer, release))
                printf("%s\n", release);
        return CLI_OK;
}
