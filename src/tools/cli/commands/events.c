/* `haven events`: prints the event log of this node or of all nodes, and optionally follows new events. */
#include "tools/cli/connection.h"

#include "api/request.h"
#include "api/view_json.h"
#include "api/view_text.h"
#include "base/json.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* Timeout in seconds for --all. It is long because the other nodes send their events slowly, in the unused
 * space of their heartbeat packets. */
#define PATIENCE_ALL_S 60
#define COUNT_MOST     1000
#define COUNT_ALL_MOST 200

static void print_event(const struct arguments *a, const json_t *json)
{
        struct view_event e;

        if (a->given[OPTION_JSON]) {
                json_dumpf(json, stdout, JSON_COMPACT);
                putchar('\n');
        } else if (view_event_from_json(json, &e) == 0) {
                view_event_print(&e, cli_colour(), stdout);
        }
}

/* The state of one `haven events` command. */
struct reading {
        const struct arguments *a;
        struct connection connection;
        const char *about; /* group or node name to filter by; NULL for all events */
        /* events collected for printing after the last one has arrived; NULL if each event is printed at
         * once */
        json_t *past;
        size_t most;     /* maximum number of events to keep in `past` */
        json_int_t last; /* number of the newest event received */
};

/* Prints the collected events, with a column for the node that recorded each. `silent` is an array of the
 * nodes that did not answer; a warning for each of them is printed on stderr. */
static void print_past(const struct reading *r, const json_t *silent)
{
        struct view_event e;
        const json_t *one;
        int width = 0;
        size_t i;

        json_array_foreach(r->past, i, one)
        {
                int n = (int)json_string_length(json_object_get(one, "node"));
                width = n > width ? n : width;
        }
        json_array_foreach(r->past, i, one)
        {
                if (r->a->given[OPTION_JSON])
                        print_event(r->a, one);
                else if (view_event_from_json(one, &e) == 0)
                        view_event_print_of(&e, json_string_value(json_object_get(one, "node")), width,
                                            cli_colour(), stdout);
        }
        fflush(stdout);
        json_array_foreach(silent, i, one)
        {
                fprintf(stderr,
                        "haven: no events received from %s: the node is unreachable or runs an older haven "
                        "release that cannot send events; run 'haven events' on that node\n",
                        json_string_value(one));
        }
        if (r->about && r->most > 0 && json_array_size(r->past) == 0)
                fprintf(stderr,
                        "haven: no recorded event concerns '%s'; 'haven status' lists the groups and nodes\n",
                        r->about);
}

/* Requests the last `count` events and, with `follow`, all future events. */
static void send_request(struct reading *r, bool follow, int count)
{
        json_t *request = json_pack("{s:s, s:b, s:i}", "command", "events", "follow", follow, "count", count);

        if (r->a->given[OPTION_ALL])
                json_object_set_new(request, "all", json_true());
        else if (r->last)
                json_object_set_new(request, "after", json_integer(r->last));
        connection_send(&r->connection, request); /* If sending fails, the next read reports the error. */
}

/* Waits for the next line from havend, and returns it as a new reference. On failure, prints the reason, sets
 * *ret_status and returns NULL. */
static json_t *next_line(struct reading *r, enum cli_status *ret_status)
{
        json_t *line;
        bool bad;

        *ret_status = CLI_DONE;
        while (!(line = connection_next(&r->connection, &bad)) && !bad && *ret_status == CLI_DONE) {
                /* Flush before blocking, because a reader on a pipe is waiting for the events so far. */
                *ret_status = cli_flush();
                int error = *ret_status == CLI_DONE ? connection_fill(&r->connection) : 0;
                if (error && r->a->given[OPTION_FOLLOW] && !r->past) {
                        /* haven-core may have been restarted, for example by an upgrade. Reconnect, and
                         * request the missed events first. */
                        *ret_status = connection_again(&r->connection, r->a->socket);
                        if (*ret_status == CLI_DONE)
                                send_request(r, true, r->last ? COUNT_MOST : 0);
                } else if (error) {
                        *ret_status =
                                say_lost(error, r->a->given[OPTION_ALL] ? PATIENCE_ALL_S : PATIENCE_LOOK_S);
                }
        }
        if (bad)
                *ret_status = cli_fail(
                        "invalid response on %s; check that this path is the control socket of havend",
                        r->a->socket);
        return line;
}

static void take_event(struct reading *r, json_t *event)
{
        r->last = json_integer_value(json_object_get(event, "number"));
        if (r->about && strcmp(json_get_string(event, "subject"), r->about) != 0)
                return;
        if (!r->past) {
                print_event(r->a, event);
                return;
        }
        json_array_append(r->past, event);
        if (json_array_size(r->past) > r->most)
                json_array_remove(r->past, 0);
}

/* Processes events until havend sends the line that ends the list. */
static enum cli_status take_events(struct reading *r)
{
        enum cli_status status;
        json_t *line;

        while ((line = next_line(r, &status))) {
                json_t *event = json_object_get(line, "event");
                if (event)
                        take_event(r, event);
                else if (json_object_get(line, "error"))
                        status = say_refused(line);
                else if (r->past)
                        print_past(r, json_object_get(line, "silent"));
                json_decref(line);
                if (!event)
                        break;
        }
        return status;
}

enum cli_status command_events(const struct command *command, const struct arguments *a)
{
        bool all = a->given[OPTION_ALL], follow = a->given[OPTION_FOLLOW];
        struct reading r = {.a = a, .about = a->count ? a->word[0] : NULL};
        const char *count = a->value[OPTION_COUNT];
        int most = all ? COUNT_ALL_MOST : COUNT_MOST;
        long n = REQUEST_EVENTS_DEFAULT;
        char *end;

        if (all && follow)
                return command_usage_error(command, "--follow cannot be combined with --all");
        if (count) {
                n = strtol(count, &end, 10);
                if (*end || end == count || n < 0 || n > most)
                        return command_usage_error(command, "--count: '%s' is not a number from 0 to %d",
                                                   count, most);
        }
        enum cli_status status = connection_open(&r.connection, a->socket, false);
        if (status != CLI_DONE)
                return status;
        if (!follow)
                connection_set_patience(&r.connection, all ? PATIENCE_ALL_S : PATIENCE_LOOK_S);
        r.most = (size_t)n;
        r.past = all || r.about ? json_array() : NULL;
        /* To filter by group or node, request as many events as possible and filter them in this process.
         * Filtering is not left to havend, so that it also works with a havend of an earlier release. */
        send_request(&r, follow && !r.past, r.about ? most : (int)n);
        status = take_events(&r);
        if (status == CLI_DONE && follow && r.past) {
                json_decref(r.past);
                r.past = NULL;
                send_request(&r, true, COUNT_MOST);
                status = take_events(&r);
        }
        json_decref(r.past);
        connection_close(&r.connection);
        return status;
}
