/* `haven events`: prints the event log of this node or of all nodes, and optionally follows new events. */
#include "tools/cli/connection.h"

#include "api/request.h"
#include "api/view_json.h"
#include "api/view_text.h"
#include "base/json.h"

#include <stdlib.h>
#include <string.h>

/* Timeout in seconds for --all. It is long because the other nodes send their events slowly, in the unused
 * space of their heartbeat packets. */
#define ALL_NODES_TIMEOUT_S       60
#define EVENT_COUNT_MAX           1000
#define ALL_NODES_EVENT_COUNT_MAX 200

static void print_event(const struct arguments *a, const json_t *json)
{
        struct view_event e;

        if (a->given[OPTION_JSON]) {
                cli_print_json(json, JSON_COMPACT);
        } else if (view_event_from_json(json, &e) == 0) {
                view_event_print(&e, cli_use_color(), stdout);
        }
}

/* The state of one `haven events` command. */
struct event_reader {
        const struct arguments *args;
        struct control_connection connection;
        const char *subject_filter; /* group or node name to filter by; NULL for all events */
        /* events collected for printing after the last one has arrived; NULL if each event is printed at
         * once */
        json_t *collected;
        size_t max_collected;   /* maximum number of events to keep in `collected` */
        json_int_t last_number; /* sequence number of the newest event received */
        int requested_count;
        bool has_repeated;
};

/* Prints the collected events, with a column for the node that recorded each. `silent` is an array of the
 * nodes that did not answer; a warning for each of them is printed on stderr. */
static void print_collected_events(const struct event_reader *r, const json_t *silent)
{
        struct view_event e;
        const json_t *one;
        int width = 0;
        size_t i;

        json_array_foreach (r->collected, i, one) {
                int n = (int)json_string_length(json_object_get(one, "node"));
                width = n > width ? n : width;
        }
        json_array_foreach (r->collected, i, one) {
                if (r->args->given[OPTION_JSON])
                        print_event(r->args, one);
                else if (view_event_from_json(one, &e) == 0)
                        view_event_print_with_node(&e, json_string_value(json_object_get(one, "node")), width,
                                                   cli_use_color(), stdout);
        }
        fflush(stdout);
        json_array_foreach (silent, i, one) {
                fprintf(stderr,
                        "haven: no events received from %s, which is unreachable; run 'haven events' on that node\n",
                        json_string_value(one));
        }
        if (r->subject_filter && r->max_collected > 0 && json_array_size(r->collected) == 0)
                fprintf(stderr,
                        "haven: no recorded event concerns '%s'; 'haven status' lists the groups and nodes\n",
                        r->subject_filter);
}

/* Requests the last `count` events and, with `follow`, all future events. */
static void send_events_request(struct event_reader *r, bool follow, int count)
{
        json_t *request = json_pack("{s:s, s:b, s:i}", "command", "events", "follow", follow, "count", count);

        if (r->args->given[OPTION_ALL])
                json_object_set_new(request, "all", json_true());
        else if (r->last_number)
                json_object_set_new(request, "after", json_integer(r->last_number));
        r->requested_count = count;
        /* Errors are ignored here, because the next read from the connection reports them. */
        connection_send(&r->connection, request);
}

static int timeout_s(const struct event_reader *r)
{
        return r->args->given[OPTION_ALL] ? ALL_NODES_TIMEOUT_S : CLI_QUERY_TIMEOUT_S;
}

static void limit_wait(struct event_reader *r)
{
        if (!r->args->given[OPTION_FOLLOW])
                connection_set_timeout(&r->connection, timeout_s(r));
}

/* Waits for the next line from havend, and returns it as a new reference. On failure, prints the reason, sets
 * *ret_status and returns NULL. */
static json_t *receive_line(struct event_reader *r, enum cli_status *ret_status)
{
        json_t *line;
        bool bad;

        *ret_status = CLI_OK;
        while (!(line = connection_next_line(&r->connection, &bad)) && !bad && *ret_status == CLI_OK) {
                /* Flush stdout before blocking, so that a program that reads it through a pipe gets the
                 * events printed so far. */
                *ret_status = cli_flush();
                int error = *ret_status == CLI_OK ? connection_read_into_buffer(&r->connection) : 0;
                if (error && r->args->given[OPTION_FOLLOW] && !r->collected) {
                        /* haven-core may have been restarted, for example by an upgrade. Reconnect, and
                         * request the missed events first. */
                        *ret_status = cli_connection_reconnect(&r->connection, r->args->socket);
                        if (*ret_status == CLI_OK)
                                send_events_request(r, true, r->last_number ? EVENT_COUNT_MAX : 0);
                } else if (!r->has_repeated && !r->last_number &&
                           cli_connection_reopen_if_unread(&r->connection, r->args->socket, error)) {
                        r->has_repeated = true;
                        limit_wait(r);
                        send_events_request(r, false, r->requested_count);
                } else if (error) {
                        *ret_status = cli_report_connection_error(error, timeout_s(r));
                }
        }
        if (bad)
                *ret_status = cli_fail(
                        "invalid response on %s; check that this path is the control socket of havend",
                        r->args->socket);
        return line;
}

static void handle_event(struct event_reader *r, json_t *event)
{
        r->last_number = json_get_integer(event, "number");
        if (r->subject_filter && strcmp(json_get_string(event, "subject"), r->subject_filter) != 0)
                return;
        if (!r->collected) {
                print_event(r->args, event);
                return;
        }
        json_array_append(r->collected, event);
        if (json_array_size(r->collected) > r->max_collected)
                json_array_remove(r->collected, 0);
}

/* Processes events until havend sends the line that ends the list. */
static enum cli_status receive_events(struct event_reader *r)
{
        enum cli_status status;
        json_t *line;

        while ((line = receive_line(r, &status))) {
                json_t *event = json_object_get(line, "event");
                if (event)
                        handle_event(r, event);
                else if (json_object_get(line, "error"))
                        status = cli_report_refusal(line);
                else if (r->collected)
                        print_collected_events(r, json_object_get(line, "silent"));
                json_decref(line);
                if (!event)
                        break;
        }
        return status;
}

enum cli_status command_events(const struct command *command, const struct arguments *a)
{
        bool all = a->given[OPTION_ALL], follow = a->given[OPTION_FOLLOW];
        struct event_reader r = {.args = a, .subject_filter = a->count ? a->positional[0] : nullptr};
        const char *count = a->value[OPTION_COUNT];
        int maximum = all ? ALL_NODES_EVENT_COUNT_MAX : EVENT_COUNT_MAX;
        long n = REQUEST_EVENT_COUNT_DEFAULT;
        char *end;

        if (all && follow)
                return command_usage_error(command, "--follow cannot be combined with --all");
        if (count) {
                n = strtol(count, &end, 10);
                if (*end || end == count || n < 0 || n > maximum)
                        return command_usage_error(command, "--count: '%s' is not a number from 0 to %d",
                                                   count, maximum);
        }
        enum cli_status status = cli_connection_open(&r.connection, a->socket, false);
        if (status != CLI_OK)
                return status;
        limit_wait(&r);
        r.max_collected = (size_t)n;
        r.collected = all || r.subject_filter ? json_array() : nullptr;
        /* To filter by group or node, request as many events as possible and filter them in this process. */
        send_events_request(&r, follow && !r.collected, r.subject_filter ? maximum : (int)n);
        status = receive_events(&r);
        if (status == CLI_OK && follow && r.collected) {
                json_decref(r.collected);
                r.collected = nullptr;
                send_events_request(&r, true, EVENT_COUNT_MAX);
                status = receive_events(&r);
        }
        json_decref(r.collected);
        connection_close(&r.connection);
        return status;
}
