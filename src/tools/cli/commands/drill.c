/* `haven drill`: a failover test. The command runs on the active node, simulates a failure of the group
 * there, measures the outage with a test client (drill_client.h), and moves the group back. */
#include "tools/cli/commands/drill_client.h"
#include "tools/cli/connection.h"

#include "api/view_json.h"
#include "api/view_text.h"
#include "base/duration.h"
#include "base/text.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* the service must respond within this time before the test starts */
#define FIRST_RESPONSE_TIMEOUT span_s(2)
/* the service counts as restored once it has responded without interruption for this long */
#define SERVICE_STABLE_PERIOD span_ms(500)
/* Timeout for the group to start on a node. It is shorter than the 90 s after which havend cancels a failover
 * test (`haven drill`) by itself. */
#define MOVE_TIMEOUT       span_s(80)
#define AUTO_FAILBACK_WAIT span_s(3) /* time to wait for an automatic failback before moving the group back */

struct drill_context {
        const struct arguments *args;
        const char *group;
        char from[NAME_SIZE], to[NAME_SIZE];
        struct drill_client *client;
        span outage;
};

/* Sends the request "drill" to havend, and copies the text of the response to `text`. `what` names the step:
 * "" asks for the address to test, "begin" simulates the failure, and "end" finishes the failover test. A
 * nonzero `outage` is sent as the measured result. */
static enum cli_status send_drill_request(const struct drill_context *d, const char *what, span outage,
                                          char *text, size_t size)
{
        char duration[SPAN_TEXT_SIZE];
        json_t *answer, *request = json_pack("{s:s, s:s, s:s, s:s}", "command", "drill", "group", d->group,
                                             "text", what, "who", cli_user_name());

        if (outage.us)
                json_object_set_new(request, "for", json_string(span_format(outage, duration)));
        enum cli_status status = cli_request(d->args->socket, cli_add_force(d->args, request),
                                             CLI_QUERY_TIMEOUT_S * 2, &answer);
        if (status != CLI_OK)
                return status;
        const char *message = json_string_value(json_object_get(answer, "text"));
        snprintf(text, size, "%s", message ? message : "");
        json_decref(answer);
        return CLI_OK;
}

static void sleep_ms(int ms)
{
        nanosleep(&(struct timespec){.tv_nsec = ms * 1000000L}, NULL);
}

/* Starts the test client, and waits for its first response. `target` is havend's answer in the form "ADDRESS
 * PORT". */
static enum cli_status start_test_client(struct drill_context *d, const char *target)
{
        const char *wanted = d->args->value[OPTION_PORT];
        instant until = instant_add(instant_now(), FIRST_RESPONSE_TIMEOUT);
        char address[64];
        int port = 0;

        if (sscanf(target, "%63s %d", address, &port) != 2 || strcmp(address, "none") == 0)
                return cli_fail("group %s has no virtual IP, which 'haven drill' needs to measure the outage",
                                d->group);
        if (!cli_is_local_address(address))
                return cli_fail(
                        "%s is not an address of this machine; run 'haven drill' on %s, in the network "
                        "namespace of havend",
                        address, d->from);
        if (wanted)
                port = atoi(wanted);
        d->client = drill_client_new(address, port);
        while (d->client && !drill_client_has_response(d->client) && instant_before(instant_now(), until))
                sleep_ms(20);
        if (d->client && drill_client_has_response(d->client))
                return CLI_OK;
        return cli_fail(
                "no response from %s port %d, so the failover test was not started; check that the service is "
                "running, or specify its port with --port",
                address, port);
}

/* Stores in `node` the node on which the group is started, or "" if it is not started. Sets *ret_lost if the
 * group is gone, failed or blocked, or has failed on `d->to`, the node that is to take over in this failover
 * test. */
static enum cli_status find_active_node(const struct drill_context *d, char node[NAME_SIZE], bool *ret_lost)
{
        struct view *v = calloc(1, sizeof(*v));
        json_t *answer;
        enum cli_status status = cli_request(d->args->socket, json_pack("{s:s}", "command", "status"),
                                             CLI_QUERY_TIMEOUT_S, &answer);

        assert(v);
        node[0] = '\0';
        *ret_lost = false;
        if (status == CLI_OK && view_from_json(json_object_get(answer, "view"), v) == 0) {
                const struct view_group *g = view_find_group(v, d->group);
                if (g && strcmp(g->state, "started") == 0)
                        snprintf(node, NAME_SIZE, "%s", g->node);
                *ret_lost = !g || strcmp(g->state, "failed") == 0 || strcmp(g->state, "blocked") == 0 ||
                            (d->to[0] && text_has_word(g->failed_on, d->to));
        }
        if (status == CLI_OK)
                json_decref(answer);
        free(v);
        return status;
}

/* Waits until the group is started on `node` (on any node if `node` is NULL), and the test client has
 * received responses without interruption for the time SERVICE_STABLE_PERIOD. Returns CLI_FAILED if the group
 * fails to start on `node`, or if the timeout `within` expires. */
static enum cli_status wait_for_service(const struct drill_context *d, const char *node, span within)
{
        instant until = instant_add(instant_now(), within);
        char now[NAME_SIZE];
        bool lost;

        while (instant_before(instant_now(), until)) {
                enum cli_status status = find_active_node(d, now, &lost);
                if (status != CLI_OK)
                        return status;
                if (now[0] && (!node || strcmp(now, node) == 0) &&
                    drill_client_service_is_stable(d->client, SERVICE_STABLE_PERIOD))
                        return CLI_OK;
                if (node && lost)
                        return CLI_FAILED;
                sleep_ms(50);
        }
        return CLI_FAILED;
}

/* Restores the service after a failover test in which the other node could not run the group. Ends the
 * simulated failure, so that this node may run the group again, and clears the group's recorded failures. */
static enum cli_status recover_from_failed_drill(struct drill_context *d)
{
        char text[200], outage[DURATION_TEXT_SIZE];
        json_t *answer;

        enum cli_status status = send_drill_request(d, "end", SPAN_ZERO, text, sizeof(text));
        if (status == CLI_OK)
                status = cli_request(d->args->socket,
                                     json_pack("{s:s, s:s}", "command", "clear", "group", d->group),
                                     CLI_COMMAND_TIMEOUT_S, &answer);
        if (status != CLI_OK)
                return status;
        json_decref(answer);
        if (wait_for_service(d, NULL, MOVE_TIMEOUT) != CLI_OK)
                return cli_fail(
                        "failover test failed: %s could not take over %s, and the group is not running; see "
                        "'haven explain %s'",
                        d->to, d->group, d->group);
        return cli_fail(
                "failover test failed: %s could not take over %s (see 'haven events' on that node); the group "
                "is running again after an outage of %s",
                d->to, d->group, duration_format(drill_client_longest_outage(d->client), outage));
}

/* Simulates a failure of the group on this node, waits until another node serves the group, and reports the
 * measured outage to havend. */
static enum cli_status simulate_failover(struct drill_context *d)
{
        char text[200];
        enum cli_status status;

        drill_client_reset_outage(d->client);
        status = send_drill_request(d, "begin", SPAN_ZERO, d->to, sizeof(d->to));
        if (status != CLI_OK)
                return status;
        printf("simulating a failure of %s on %s; failing over to %s\n", d->group, d->from, d->to);
        fflush(stdout);
        status = wait_for_service(d, d->to, MOVE_TIMEOUT);
        if (status != CLI_OK)
                return status == CLI_FAILED ? recover_from_failed_drill(d) : status;
        d->outage = drill_client_longest_outage(d->client);
        return send_drill_request(d, "end", d->outage, text, sizeof(text));
}

static enum cli_status fail_back(struct drill_context *d)
{
        enum cli_status status;
        json_t *answer;

        drill_client_reset_outage(d->client);
        status = wait_for_service(d, d->from, AUTO_FAILBACK_WAIT);
        if (status != CLI_FAILED)
                return status;
        status = cli_request(
                d->args->socket,
                json_pack("{s:s, s:s, s:s}", "command", "move", "group", d->group, "node", d->from),
                CLI_COMMAND_TIMEOUT_S, &answer);
        if (status != CLI_OK)
                return status;
        json_decref(answer);
        status = wait_for_service(d, d->from, MOVE_TIMEOUT);
        return status == CLI_FAILED ? cli_fail("%s did not move back to %s; see 'haven explain %s'", d->group,
                                               d->from, d->group)
                                    : status;
}

enum cli_status command_drill(const struct command *command, const struct arguments *a)
{
        struct drill_context d = {.args = a, .group = a->positional[0]};
        char text[200], outage[DURATION_TEXT_SIZE];
        const char *port = a->value[OPTION_PORT];
        bool lost;

        if (port && (strspn(port, "0123456789") != strlen(port) || atoi(port) < 1 || atoi(port) > 65535))
                return command_usage_error(command, "--port: '%s' is not a port from 1 to 65535", port);
        enum cli_status status = send_drill_request(&d, "", SPAN_ZERO, text, sizeof(text));
        if (status == CLI_OK)
                status = find_active_node(&d, d.from, &lost);
        if (status == CLI_OK)
                status = start_test_client(&d, text);
        if (status == CLI_OK)
                status = simulate_failover(&d);
        if (status == CLI_OK) {
                printf("failover complete: the outage lasted %s; a real node failure would add the failure timeout\n",
                       duration_format(d.outage, outage));
                fflush(stdout);
                status = fail_back(&d);
        }
        if (status == CLI_OK)
                printf("%s is back on %s after an outage of %s\n", d.group, d.from,
                       duration_format(drill_client_longest_outage(d.client), outage));
        drill_client_free(d.client);
        return status;
}
