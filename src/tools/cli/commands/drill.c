/* `haven drill`: a failover test. The command runs on the active node, simulates a failure of the group
 * there, measures the outage with a test client (drill_client.h), and moves the group back. */
#include "tools/cli/commands/drill_client.h"
#include "tools/cli/connection.h"

#include "api/view_json.h"
#include "api/view_text.h"
#include "base/duration.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define ANSWERS_WITHIN span_s(2) /* the service must respond within this time before the test starts */
/* the service counts as restored once it has responded without interruption for this long */
#define QUIET span_ms(500)
/* timeout for the group to start on a node; shorter than the 90 s after which havend ends a drill by
 * itself */
#define MOVES_WITHIN  span_s(80)
#define RETURNS_ALONE span_s(3) /* time to wait for an automatic failback before moving the group back */

struct drill {
        const struct arguments *a;
        const char *group;
        char from[NAME_SIZE], to[NAME_SIZE];
        struct client *client;
        span outage;
};

/* Sends the request "drill" to havend, and copies the text of the response to `text`. `what` names the step:
 * "" asks for the address to test, "begin" simulates the failure, and "end" finishes the drill. A nonzero
 * `outage` is sent as the measured result. */
static enum cli_status step(const struct drill *d, const char *what, span outage, char *text, size_t size)
{
        char lasts[SPAN_TEXT];
        json_t *answer, *request = json_pack("{s:s, s:s, s:s, s:s}", "command", "drill", "group", d->group,
                                             "text", what, "who", cli_who());

        if (outage.us)
                json_object_set_new(request, "for", json_string(span_format(outage, lasts)));
        enum cli_status status = ask(d->a->socket, request, PATIENCE_LOOK_S * 2, &answer);
        if (status != CLI_DONE)
                return status;
        const char *said = json_string_value(json_object_get(answer, "text"));
        snprintf(text, size, "%s", said ? said : "");
        json_decref(answer);
        return CLI_DONE;
}

static void pause_ms(int ms)
{
        nanosleep(&(struct timespec){.tv_nsec = ms * 1000000L}, NULL);
}

/* Starts the test client, and waits for its first response. `target` is havend's answer in the form "ADDRESS
 * PORT". */
static enum cli_status open_client(struct drill *d, const char *target)
{
        const char *wanted = d->a->value[OPTION_PORT];
        instant until = instant_add(instant_now(), ANSWERS_WITHIN);
        char address[64];
        int port = 0;

        if (sscanf(target, "%63s %d", address, &port) != 2 || strcmp(address, "none") == 0)
                return cli_fail("group %s has no virtual IP, which 'haven drill' needs to measure the outage",
                                d->group);
        if (!client_is_own(address))
                return cli_fail(
                        "%s is not an address of this machine; run 'haven drill' on %s, in the network "
                        "namespace of havend",
                        address, d->from);
        if (wanted)
                port = atoi(wanted);
        d->client = client_new(address, port);
        while (d->client && !client_answered(d->client) && instant_before(instant_now(), until))
                pause_ms(20);
        if (d->client && client_answered(d->client))
                return CLI_DONE;
        return cli_fail(
                "no response from %s port %d, so the failover test was not started; check that the service is "
                "running, or specify its port with --port",
                address, port);
}

/* Stores in `node` the node on which the group is started, or "" if it is not started. Sets *ret_lost if the
 * group is gone, failed or blocked, or has failed on the drill's target node. */
static enum cli_status where(const struct drill *d, char node[NAME_SIZE], bool *ret_lost)
{
        struct view *v = calloc(1, sizeof(*v));
        json_t *answer;
        enum cli_status status =
                ask(d->a->socket, json_pack("{s:s}", "command", "status"), PATIENCE_LOOK_S, &answer);

        assert(v);
        node[0] = '\0';
        *ret_lost = false;
        if (status == CLI_DONE && view_from_json(json_object_get(answer, "view"), v) == 0) {
                const struct view_group *g = view_find_group(v, d->group);
                if (g && strcmp(g->state, "started") == 0)
                        snprintf(node, NAME_SIZE, "%s", g->node);
                *ret_lost = !g || strcmp(g->state, "failed") == 0 || strcmp(g->state, "blocked") == 0 ||
                            (d->to[0] && cli_has_word(g->failed_on, d->to));
        }
        if (status == CLI_DONE)
                json_decref(answer);
        free(v);
        return status;
}

/* Waits until the group is started on `node` (on any node if `node` is NULL), and the test client has
 * received responses without interruption for the time QUIET. Returns CLI_NOT_DONE if the group fails to
 * start on `node`, or if the timeout `within` expires. */
static enum cli_status wait_served(const struct drill *d, const char *node, span within)
{
        instant until = instant_add(instant_now(), within);
        char now[NAME_SIZE];
        bool lost;

        while (instant_before(instant_now(), until)) {
                enum cli_status status = where(d, now, &lost);
                if (status != CLI_DONE)
                        return status;
                if (now[0] && (!node || strcmp(now, node) == 0) && client_quiet(d->client, QUIET))
                        return CLI_DONE;
                if (node && lost)
                        return CLI_NOT_DONE;
                pause_ms(50);
        }
        return CLI_NOT_DONE;
}

/* Restores the service after the target node failed to run the group. Ends the drill, which makes this node
 * eligible again, and clears the group's recorded failures. */
static enum cli_status recover(struct drill *d)
{
        char text[200], outage[DURATION_TEXT];
        json_t *answer;

        enum cli_status status = step(d, "end", SPAN_ZERO, text, sizeof(text));
        if (status == CLI_DONE)
                status = ask(d->a->socket, json_pack("{s:s, s:s}", "command", "clear", "group", d->group),
                             PATIENCE_ORDER_S, &answer);
        if (status != CLI_DONE)
                return status;
        json_decref(answer);
        if (wait_served(d, NULL, MOVES_WITHIN) != CLI_DONE)
                return cli_fail(
                        "failover test failed: %s could not take over %s, and the group is not running; see "
                        "'haven explain %s'",
                        d->to, d->group, d->group);
        return cli_fail(
                "failover test failed: %s could not take over %s (see 'haven events' on that node); the group "
                "is running again after an outage of %s",
                d->to, d->group, duration_readable(client_longest(d->client), outage));
}

/* Simulates the failure, waits until another node serves the group, and reports the outage to havend. */
static enum cli_status fail_over(struct drill *d)
{
        char text[200];
        enum cli_status status;

        client_begin(d->client);
        status = step(d, "begin", SPAN_ZERO, d->to, sizeof(d->to));
        if (status != CLI_DONE)
                return status;
        printf("simulating a failure of %s on %s; failing over to %s\n", d->group, d->from, d->to);
        fflush(stdout);
        status = wait_served(d, d->to, MOVES_WITHIN);
        if (status != CLI_DONE)
                return status == CLI_NOT_DONE ? recover(d) : status;
        d->outage = client_longest(d->client);
        return step(d, "end", d->outage, text, sizeof(text));
}

static enum cli_status go_back(struct drill *d)
{
        enum cli_status status;
        json_t *answer;

        client_begin(d->client);
        status = wait_served(d, d->from, RETURNS_ALONE);
        if (status != CLI_NOT_DONE)
                return status;
        status = ask(d->a->socket,
                     json_pack("{s:s, s:s, s:s}", "command", "move", "group", d->group, "node", d->from),
                     PATIENCE_ORDER_S, &answer);
        if (status != CLI_DONE)
                return status;
        json_decref(answer);
        status = wait_served(d, d->from, MOVES_WITHIN);
        return status == CLI_NOT_DONE ? cli_fail("%s did not move back to %s; see 'haven explain %s'",
                                                 d->group, d->from, d->group)
                                      : status;
}

enum cli_status command_drill(const struct command *command, const struct arguments *a)
{
        struct drill d = {.a = a, .group = a->word[0]};
        char text[200], outage[DURATION_TEXT];
        const char *port = a->value[OPTION_PORT];
        bool lost;

        if (port && (strspn(port, "0123456789") != strlen(port) || atoi(port) < 1 || atoi(port) > 65535))
                return command_usage_error(command, "--port: '%s' is not a port from 1 to 65535", port);
        enum cli_status status = step(&d, "", SPAN_ZERO, text, sizeof(text));
        if (status == CLI_DONE)
                status = where(&d, d.from, &lost);
        if (status == CLI_DONE)
                status = open_client(&d, text);
        if (status == CLI_DONE)
                status = fail_over(&d);
        if (status == CLI_DONE) {
                printf("failover complete: the outage lasted %s; a real node failure would add the time needed to detect the failure (the failure timeout, setting 'dead')\n",
                       duration_readable(d.outage, outage));
                fflush(stdout);
                status = go_back(&d);
        }
        if (status == CLI_DONE)
                printf("%s is back on %s after an outage of %s\n", d.group, d.from,
                       duration_readable(client_longest(d.client), outage));
        client_free(d.client);
        return status;
}
