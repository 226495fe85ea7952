/* `haven status`: prints the status of the cluster, or that of the witness (quorum tiebreaker server) if this
 * machine is one. */
#include "tools/cli/connection.h"

#include "api/view_json.h"
#include "api/view_text.h"
#include "base/duration.h"
#include "base/json.h"

#include <assert.h>
#include <stdlib.h>

typedef void print_fn(const struct view *v, bool colour, FILE *to);

static enum cli_status decode_and_print_status(const json_t *json, print_fn *print)
{
        struct view *v = calloc(1, sizeof(*v));

        assert(v);
        int error = view_from_json(json, v);
        if (!error)
                print(v, cli_use_color(), stdout);
        free(v);
        return error ? cli_fail(
                               "the response from havend contains no status; run 'haven version' to check whether "
                               "haven and havend are of different versions")
                     : CLI_OK;
}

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
        printf(", port %d\n", (int)json_integer_value(json_object_get(witness, "port")));
        json_array_foreach(clusters, i, c)
        {
                json_int_t silent = json_integer_value(json_object_get(c, "silent_us"));
                print_field(c, "name", "  ");
                print_field(c, "state", ": ");
                printf(", term %d", (int)json_integer_value(json_object_get(c, "term")));
                print_field(c, "document", ", cluster state version ");
                if (silent < 0)
                        printf(", no requests yet");
                else
                        printf(", %lld requests, last %s ago",
                               (long long)json_integer_value(json_object_get(c, "asked")),
                               duration_format(span_us(silent), age));
                print_field(c, "text", "\n      ");
                putchar('\n');
        }
        refused = json_object_get(witness, "refused");
        json_array_foreach(refused, i, c)
        {
                print_field(c, "reason", "  rejected: ");
                printf(", %lld packets", (long long)json_integer_value(json_object_get(c, "count")));
                print_field(c, "last_from", ", last from ");
                putchar('\n');
        }
}

static enum cli_status fetch_and_print_status(const struct arguments *a, print_fn *print)
{
        json_t *answer;
        enum cli_status status =
                cli_request(a->socket, json_pack("{s:s}", "command", "status"), CLI_QUERY_TIMEOUT_S, &answer);

        if (status != CLI_OK)
                return status;
        const json_t *view = json_object_get(answer, "view");
        const json_t *witness = json_object_get(answer, "witness");
        if (witness && !a->given[OPTION_JSON]) {
                print_witness_status(witness);
                json_decref(answer);
                return CLI_OK;
        }
        view = witness ? witness : view;
        if (a->given[OPTION_JSON]) {
                json_dumpf(view, stdout, JSON_INDENT(2) | JSON_ENCODE_ANY);
                putchar('\n');
        } else {
                char release[VERSION_MESSAGE_SIZE];
                status = decode_and_print_status(view, print);
                if (status == CLI_OK && cli_daemon_version_differs(answer, release))
                        printf("\n%s\n", release);
        }
        json_decref(answer);
        return status;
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
