/* `haven drill`: a failover test. The command runs on the active node, simulates a failure of the group
 * there, measures the outage with a test client, and moves the group back. */
#include "tools/cli/check/obstacles.h"

#include "api/view_json.h"
#include "base/cleanup.h"
#include "base/duration.h"
#include "base/instant.h"
#include "base/json.h"
#include "base/net/ip.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "cluster/reason_code.h"
#include "tools/cli/commands/wait.h"
#include "tools/cli/connection.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

/* --- The test client --- */

/* A test client that measures how long a service is unreachable, for `haven drill`. A separate thread opens a
 * TCP connection every few milliseconds, and records the gaps between the responses. */

#define CONNECT_INTERVAL_MS  10
#define PENDING_CONNECTS_MAX 100 /* maximum number of pending connections: one second's worth */
/* if the time between two responses is longer than this, the service was interrupted */
#define OUTAGE_THRESHOLD span_ms(100)
/* The port to probe if the service's port is unknown. The discard port is normally closed, so a refused
 * connection shows that some node has the virtual IP. */
#define DISCARD_PORT 9

struct drill_client {
        struct sockaddr_storage address;
        socklen_t size;
        bool accept_refusal; /* a refused connection also counts as a response */
        pthread_t thread;
        atomic_bool stop_requested;
        pthread_mutex_t lock;  /* protects all fields below */
        instant last_response; /* time of the last response; 0 if there was none */
        /* time of the first response after the latest interruption (see OUTAGE_THRESHOLD) */
        instant outage_ended_at;
        span longest_outage;
};

static void record_response(struct drill_client *c)
{
        instant now = instant_now();

        pthread_mutex_lock(&c->lock);
        span gap = c->last_response.us ? span_between(c->last_response, now) : SPAN_ZERO;
        c->longest_outage = span_max(c->longest_outage, gap);
        if (gap.us > OUTAGE_THRESHOLD.us || !c->last_response.us)
                c->outage_ended_at = now;
        c->last_response = now;
        pthread_mutex_unlock(&c->lock);
}

static void handle_connect_result(struct drill_client *c, int error)
{
        if (error == 0 || (c->accept_refusal && error == ECONNREFUSED))
                record_response(c);
}

/* Starts a connection attempt. Returns its descriptor while the attempt is pending, or -1 if it has already
 * succeeded or failed. */
static int start_connect(struct drill_client *c)
{
        auto_close int fd = socket(c->address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

        if (fd == -1)
                return -1;
        int error = connect(fd, (const struct sockaddr *)&c->address, c->size) == 0 ? 0 : errno;
        if (error == EINPROGRESS)
                return take_fd(&fd);
        /* connect() has finished at once, which means that this machine itself accepted or refused the
         * connection. */
        handle_connect_result(c, error);
        return -1;
}

static void finish_connect(struct drill_client *c, int fd)
{
        int error = 0;
        socklen_t size = sizeof(error);

        if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) == 0)
                handle_connect_result(c, error);
}

/* The main function of the client thread. Starts a connection attempt every CONNECT_INTERVAL_MS. Pending
 * attempts are kept in a ring buffer, so an attempt that gets no response is abandoned when its slot is
 * reused. */
static void *client_thread_main(void *user)
{
        struct drill_client *c = user;
        struct pollfd asked[PENDING_CONNECTS_MAX];
        int next = 0;

        for (int i = 0; i < PENDING_CONNECTS_MAX; i++)
                asked[i] = (struct pollfd){.fd = -1, .events = POLLOUT};
        while (!c->stop_requested) {
                instant due = instant_add(instant_now(), span_ms(CONNECT_INTERVAL_MS));
                cleanup_close(&asked[next].fd);
                asked[next].fd = start_connect(c);
                next = (next + 1) % PENDING_CONNECTS_MAX;
                for (instant now = instant_now(); instant_before(now, due); now = instant_now()) {
                        poll(asked, PENDING_CONNECTS_MAX, (int)span_to_ms(span_between(now, due)) + 1);
                        for (int i = 0; i < PENDING_CONNECTS_MAX; i++) {
                                if (asked[i].fd == -1 || !asked[i].revents)
                                        continue;
                                finish_connect(c, asked[i].fd);
                                cleanup_close(&asked[i].fd);
                        }
                }
        }
        for (int i = 0; i < PENDING_CONNECTS_MAX; i++)
                cleanup_close(&asked[i].fd);
        return nullptr;
}

/* Starts a client that connects to `address` and `port`. `address` must have passed
 * cli_is_local_address(). havend may run in another network namespace than the caller, in whose network the
 * virtual IP could belong to an unrelated host. Port 0 means that the port of the service is unknown. The
 * client then tests only whether some node has the address, so a refused connection also counts as a
 * response. Returns NULL if the thread cannot be created. */
static struct drill_client *drill_client_new(const struct ip *address, int port)
{
        struct drill_client *c = calloc(1, sizeof(*c));

        if (!c)
                return nullptr;
        c->accept_refusal = port == 0;
        c->size = ip_to_sockaddr(address, (uint16_t)(port ? port : DISCARD_PORT), &c->address);
        pthread_mutex_init(&c->lock, nullptr);
        if (pthread_create(&c->thread, nullptr, client_thread_main, c) != 0) {
                free(c);
                return nullptr;
        }
        return c;
}

static void drill_client_free(struct drill_client *c)
{
        if (!c)
                return;
        c->stop_requested = true;
        pthread_join(c->thread, nullptr);
        pthread_mutex_destroy(&c->lock);
        free(c);
}

/* Returns true if the service under test has answered at least one connection attempt since
 * drill_client_new(). */
static bool drill_client_has_response(struct drill_client *c)
{
        pthread_mutex_lock(&c->lock);
        bool answered = c->last_response.us != 0;
        pthread_mutex_unlock(&c->lock);
        return answered;
}

/* Starts a new measurement by resetting the value that drill_client_longest_outage() returns. */
static void drill_client_reset_outage(struct drill_client *c)
{
        pthread_mutex_lock(&c->lock);
        c->longest_outage = SPAN_ZERO;
        pthread_mutex_unlock(&c->lock);
}

/* Returns true if the service has been responding steadily for at least `time`, that is, with no more than
 * 100 ms between two responses. */
static bool drill_client_service_is_stable(struct drill_client *c, span time)
{
        instant now = instant_now();

        pthread_mutex_lock(&c->lock);
        bool quiet = c->last_response.us && span_between(c->last_response, now).us <= OUTAGE_THRESHOLD.us &&
                     span_between(c->outage_ended_at, now).us >= time.us;
        pthread_mutex_unlock(&c->lock);
        return quiet;
}

/* Returns the longest time between two responses since drill_client_reset_outage(), including a gap that has
 * not ended yet. */
static span drill_client_longest_outage(struct drill_client *c)
{
        instant now = instant_now();

        pthread_mutex_lock(&c->lock);
        span longest = span_max(c->longest_outage,
                                c->last_response.us ? span_between(c->last_response, now) : SPAN_ZERO);
        pthread_mutex_unlock(&c->lock);
        return longest;
}

/* --- The command --- */

/* the service must respond within this time before the test starts */
#define FIRST_RESPONSE_TIMEOUT span_s(2)
/* the service counts as restored once it has responded without interruption for this long */
#define SERVICE_STABLE_PERIOD span_ms(500)
/* Timeout for the group to start on a node. It is shorter than the 90 s after which havend cancels a failover
 * test (`haven drill`) by itself. */
#define MOVE_TIMEOUT       span_s(80)
#define DROPPED_AFTER      span_s(5) /* without a response from DISCARD_PORT, although the group works */
#define AUTO_FAILBACK_WAIT span_s(3) /* time to wait for an automatic failback before moving the group back */

struct drill_context {
        const struct arguments *args;
        const char *group;
        const char *from;
        char to[NAME_SIZE];
        struct drill_client *client;
        uint16_t port; /* from --port, or 0 */
        span outage;
        bool is_unmeasured;  /* the other node's firewall drops the connections to DISCARD_PORT */
        instant began_at;    /* when the simulated failure began */
        instant verified_at; /* when the group first worked on the awaited node */
        char failed_stop[GOAL_TEXT_SIZE]; /* the resource that `from` could not stop, and why; or "" */
        struct goal before;               /* the group as it was before the test */
};

/* Sends the request "drill" to havend, and copies the text of the response to `text`. `what` names the step:
 * "" asks for the address to test, "begin" simulates the failure, and "end" finishes the failover test. A
 * nonzero `outage` is sent as the measured result. */
static enum cli_status send_drill_request(const struct drill_context *d, const char *what, span outage,
                                          char *text, size_t size)
{
        char duration[SPAN_TEXT_SIZE];
        json_auto_t *answer = nullptr;
        json_t *request = json_pack("{s:s, s:s, s:s, s:s}", "command", "drill", "group", d->group, "text",
                                    what, "who", cli_user_name());

        if (outage.us)
                json_object_set_new(request, "for", json_string(span_format(outage, duration)));
        enum cli_status status = cli_request(d->args->socket, cli_add_force(d->args, request),
                                             CLI_QUERY_TIMEOUT_S * 2, &answer);
        if (status == CLI_OK)
                snprintf(text, size, "%s", json_get_string(answer, "text"));
        return status;
}

/* Starts the test client, and waits for its first response. `target` is havend's answer in the form "ADDRESS
 * PORT". */
static enum cli_status start_test_client(struct drill_context *d, const char *target)
{
        instant until = instant_add(instant_now(), FIRST_RESPONSE_TIMEOUT);
        char address[64];
        struct ip ip;
        int port = 0;

        if (sscanf(target, "%63s %d", address, &port) != 2 || strcmp(address, "none") == 0)
                return cli_fail("group %s has no virtual IP, which 'haven drill' needs to measure the outage",
                                d->group);
        if (ip_parse(address, &ip) != 0 || !cli_is_local_address(&ip))
                return cli_fail(
                        "%s is not an address of this machine; run 'haven drill' on %s, in the network "
                        "namespace of havend",
                        address, d->from);
        if (d->port)
                port = d->port;
        d->client = drill_client_new(&ip, port);
        while (d->client && !drill_client_has_response(d->client) && instant_before(instant_now(), until))
                usleep(20000);
        if (d->client && drill_client_has_response(d->client))
                return CLI_OK;
        return cli_fail(
                "no response from %s port %d, so the failover test was not started; check that the service is "
                "running, or specify its port with --port",
                address, port);
}

static void record_failed_stop(struct drill_context *d, const struct view_group *g)
{
        if (strcmp(g->code, reason_code_name(CODE_STOP_FAILED)) != 0 ||
            !text_has_word(g->running_on, d->from))
                return;
        text_copy(d->failed_stop, sizeof(d->failed_stop), g->text);
        for (const struct view_resource *r = g->resource; r < g->resource + g->resource_count; r++)
                if (strcmp(r->state, "failed") == 0)
                        text_format(d->failed_stop, sizeof(d->failed_stop), "%s %s: %s", r->kind, r->name,
                                    r->text);
}

static enum goal_state evaluate_drill_step(struct goal *goal, const struct view *v)
{
        struct drill_context *d = goal->user;
        const struct view_group *g = view_find_group(v, d->group);
        enum service_state service = service_watch_evaluate(&goal->watch, v, goal->text);
        bool works = strcmp(g->state, "started") == 0 && (!goal->node || strcmp(g->node, goal->node) == 0) &&
                     service == SERVICE_VERIFIED;

        if (!works || !d->verified_at.us)
                d->verified_at = works ? instant_now() : (instant){0};
        if (works && drill_client_service_is_stable(d->client, SERVICE_STABLE_PERIOD))
                return GOAL_REACHED;
        if (works && d->client->accept_refusal && goal->node == d->to &&
            instant_reached(instant_now(), instant_add(d->verified_at, DROPPED_AFTER))) {
                d->is_unmeasured = true;
                return GOAL_REACHED;
        }
        if (goal->node == d->to)
                record_failed_stop(d, g);
        bool is_lost = service == SERVICE_FAILED || TEXT_IS_ONE_OF(g->state, "failed", "blocked");
        return goal->node && is_lost ? GOAL_FAILED : GOAL_PENDING;
}

/* Waits until the group is started on `node` (on any node if `node` is NULL), and the test client has
 * received responses without interruption for the time SERVICE_STABLE_PERIOD. With `verifies`, the group's checks
 * must pass too. Returns CLI_FAILED if the group fails on the way to `node`, or if the timeout `within` expires. */
static enum cli_status wait_for_service(struct drill_context *d, const char *node, bool verifies, span within)
{
        struct goal goal = {.group = d->group,
                            .node = node,
                            .needs_daemon = true,
                            .polls = true,
                            .evaluate = evaluate_drill_step,
                            .user = d};

        if (verifies)
                goal.watch = d->before.watch;
        enum goal_state state = goal_wait(&goal, d->args->socket, within);
        if (state == GOAL_NO_RESPONSE)
                return cli_report_no_response(d->args->socket);
        return state == GOAL_REACHED ? CLI_OK : CLI_FAILED;
}

static enum cli_status clear_failures(const struct drill_context *d)
{
        return cli_command(d->args->socket, json_pack("{s:s, s:s}", "command", "clear", "group", d->group));
}

/* If the drill was forced despite a loss of data, so is the return. */
static enum cli_status move_back(const struct drill_context *d)
{
        json_auto_t *status = cli_request_quietly(d->args->socket, "status");
        json_t *request = json_pack("{s:s, s:s, s:s}", "command", "move", "group", d->group, "node", d->from);

        if (json_get_bool(view_json_find(json_object_get(status, "view"), "groups", d->group),
                          "switchover_loses"))
                cli_add_force(d->args, request);
        return cli_command(d->args->socket, request);
}

/* Restores the service after a failover test in which the group did not move or did not work. Ends the
 * simulated failure, and moves the group back, because the other node keeps a group whose checks have failed
 * while no better node was eligible. That node can record a failure until it has stopped the group. */
static enum cli_status recover_from_failed_drill(struct drill_context *d)
{
        char text[200], outage[DURATION_TEXT_SIZE];
        const char *failure =
                d->failed_stop[0]
                        ? PATH_FORMAT("%s could not stop %s (%s)", d->from, d->group, d->failed_stop)
                        : PATH_FORMAT("%s could not take over %s (see 'haven events' on that node)", d->to,
                                      d->group);

        enum cli_status status = send_drill_request(d, "end", SPAN_ZERO, text, sizeof(text));
        if (status == CLI_OK)
                status = clear_failures(d);
        if (status != CLI_OK)
                return status;
        (void)move_back(d); /* After a refusal, the cluster's own recovery remains. */
        d->before.watch.is_returning = true;
        if (wait_for_service(d, nullptr, true, MOVE_TIMEOUT) != CLI_OK)
                return cli_fail(
                        "failover test failed: %s, and the group is not running; see 'haven explain %s'",
                        failure, d->group);
        (void)clear_failures(d);
        /* A broken service can accept connections, so the outage lasts until the checks pass again. */
        span unserved =
                span_max(drill_client_longest_outage(d->client), span_between(d->began_at, d->verified_at));
        return cli_fail("failover test failed: %s; the group is running again after an outage of %s", failure,
                        duration_format(unserved, outage));
}

/* Simulates a failure of the group on this node, waits until another node serves the group, and reports the
 * measured outage to havend. */
static enum cli_status simulate_failover(struct drill_context *d)
{
        char text[200];
        enum cli_status status;

        drill_client_reset_outage(d->client);
        d->began_at = instant_now();
        status = send_drill_request(d, "begin", SPAN_ZERO, d->to, sizeof(d->to));
        if (status != CLI_OK)
                return status;
        printf("simulating a failure of %s on %s; failing over to %s\n", d->group, d->from, d->to);
        fflush(stdout);
        status = wait_for_service(d, d->to, true, MOVE_TIMEOUT);
        if (status != CLI_OK)
                return status == CLI_FAILED ? recover_from_failed_drill(d) : status;
        d->outage = d->is_unmeasured ? SPAN_ZERO : drill_client_longest_outage(d->client);
        return send_drill_request(d, "end", d->outage, text, sizeof(text));
}

static enum cli_status fail_back(struct drill_context *d)
{
        enum cli_status status;

        drill_client_reset_outage(d->client);
        status = wait_for_service(d, d->from, false, AUTO_FAILBACK_WAIT);
        if (status == CLI_FAILED)
                status = move_back(d);
        if (status != CLI_OK)
                return status;
        status = wait_for_service(d, d->from, true, MOVE_TIMEOUT);
        return status == CLI_FAILED ? cli_fail("%s did not move back to %s; see 'haven explain %s'", d->group,
                                               d->from, d->group)
                                    : status;
}

enum cli_status command_drill(const struct command *command, const struct arguments *a)
{
        struct drill_context d = {.args = a, .group = a->positional[0], .before.group = a->positional[0]};
        char text[200], outage[DURATION_TEXT_SIZE];
        const char *port = a->value[OPTION_PORT];

        if (port && (!number_parse_u16(port, &d.port) || d.port == 0))
                return command_usage_error(command, "--port: '%s' is not a port from 1 to 65535", port);
        d.from = d.before.former;
        enum cli_status status = send_drill_request(&d, "", SPAN_ZERO, text, sizeof(text));
        if (status == CLI_OK)
                status = cli_record_group_before_move(a->socket, &d.before);
        if (status == CLI_OK)
                status = start_test_client(&d, text);
        if (status == CLI_OK)
                status = simulate_failover(&d);
        if (status == CLI_OK) {
                if (d.is_unmeasured)
                        printf("failover complete, but %s does not answer on port %d; to measure the outage, add --port\n",
                               d.to, DISCARD_PORT);
                else
                        printf("failover complete: the outage lasted %s; a real node failure would add the failure timeout\n",
                               duration_format(d.outage, outage));
                fflush(stdout);
                status = fail_back(&d);
        }
        if (status == CLI_OK && d.is_unmeasured)
                printf("%s is back on %s\n", d.group, d.from);
        else if (status == CLI_OK)
                printf("%s is back on %s after an outage of %s\n", d.group, d.from,
                       duration_format(drill_client_longest_outage(d.client), outage));
        drill_client_free(d.client);
        return status;
}
