/* Runs haven-bgp for each routing daemon, and distributes its reports (resource/types/address/bgp_daemon.h).
 *
 * haven-bgp exits as soon as the daemon's state differs from the last report. That report is therefore
 * current for as long as haven-bgp is running. */
#include "resource/types/address/bgp_daemon.h"

#include "base/text.h"
#include "resource/engine/exec/program.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

/* The delay before the next run of haven-bgp. It lets all addresses of a group start before the daemon is
 * queried. */
#define QUERY_DELAY            span_ms(10)
#define ERROR_RETRY_DELAY      span_s(1)
#define HELPER_FIXED_ARG_COUNT 5
#define ROUTE_ARG_SIZE         (IP_TEXT_SIZE + 12)

struct bgp_daemon {
        struct resource_context *context;
        struct bgp_daemon *next;
        struct config_bgp config;
        struct bgp_monitored_address *clients;
        struct loop_timer *timer;
        struct action *action;
        bool outdated;      /* The expected announcements have changed since `action` was started. */
        bool helper_failed; /* The last run of haven-bgp produced no report. */
        bool has_report;
        struct bgp_report report;
};

static void daemon_free(struct bgp_daemon *d)
{
        assert(!d->clients);
        LL_DELETE(d->context->bgp_daemons, d);
        if (d->action)
                action_kill(d->action);
        action_free(d->action);
        loop_timer_free(d->timer);
        free(d);
}

static size_t count_expected_routes(const struct bgp_daemon *d)
{
        size_t count = 0;

        for (const struct bgp_monitored_address *client = d->clients; client; client = client->next)
                count += client->med != 0;
        return count;
}

static void distribute_report_to_addresses(struct bgp_daemon *d, const struct bgp_report *report)
{
        bool changed = !d->has_report || bgp_report_hash(report) != bgp_report_hash(&d->report);
        const char *next = report->routes;

        d->report = *report;
        d->has_report = true;
        for (struct bgp_monitored_address *client = d->clients; client; client = client->next) {
                enum bgp_route_status route =
                        client->med && *next ? (enum bgp_route_status) * next++ : BGP_ROUTE_UNKNOWN;
                if (changed || route != client->route)
                        loop_timer_set_soon(client->change_timer);
                client->route = route;
        }
        loop_timer_set(d->timer, report->status == BGP_STATUS_ERROR ? ERROR_RETRY_DELAY : QUERY_DELAY);
}

/* Handles a failure of haven-bgp. The first failure only causes a retry, because reporting the BGP state as
 * unknown can make the group move. */
static void handle_helper_failure(struct bgp_daemon *d, const char *what, const char *why)
{
        struct bgp_report report;

        if (!d->helper_failed) {
                d->helper_failed = true;
                loop_timer_set(d->timer, ERROR_RETRY_DELAY);
                return;
        }
        bgp_report_fail(&report, BGP_STATUS_ERROR, "haven-bgp %s: %s", what, why);
        distribute_report_to_addresses(d, &report);
}

static void on_helper_done(void *user, const struct action_result *result)
{
        struct bgp_daemon *d = user;
        struct bgp_report report;

        d->action = nullptr;
        if (d->outdated) {
                loop_timer_set(d->timer, QUERY_DELAY);
        } else if (!action_succeeded(result)) {
                handle_helper_failure(d, "failed", result->text);
        } else if (!bgp_report_parse(result->output, &report) ||
                   (report.status == BGP_STATUS_OK && strlen(report.routes) != count_expected_routes(d))) {
                handle_helper_failure(d, "printed an invalid report",
                                      "if haven was upgraded, run 'haven restart'");
        } else {
                d->helper_failed = false;
                distribute_report_to_addresses(d, &report);
        }
}

/* Returns true if haven-bgp must report at once instead of waiting for a change. That is the case before the
 * first report, and while the export status of an address is unknown. */
static bool needs_immediate_report(const struct bgp_daemon *d)
{
        for (const struct bgp_monitored_address *client = d->clients;
             d->report.status == BGP_STATUS_OK && client; client = client->next)
                if (client->med && client->route == BGP_ROUTE_UNKNOWN)
                        return true;
        return !d->has_report;
}

/* Starts haven-bgp. `argv` and `routes` have space for all expected announcements. */
static int start_helper(struct bgp_daemon *d, char **argv, char (*routes)[ROUTE_ARG_SIZE])
{
        char path[PROGRAM_PATH_SIZE], hash[12], ip[IP_TEXT_SIZE];
        /* The timeout allows for the worst case, in which haven-bgp begins its last query only after a full
         * BGP_REPORT_INTERVAL and then waits BGP_REPLY_TIMEOUT for the daemon. */
        const struct action_request want = {
                .argv = argv,
                .env = (char *[]){"LC_ALL=C", nullptr},
                .cgroup = "",
                .timeout = span_add(span_multiply(BGP_REPORT_INTERVAL, 3), BGP_REPLY_TIMEOUT)};
        size_t n = 0;

        if (!program_find_helper(&d->context->setup, "haven-bgp", path))
                return -ENOENT;
        text_format(hash, sizeof(hash), "%u", needs_immediate_report(d) ? 0 : bgp_report_hash(&d->report));
        argv[n++] = path;
        argv[n++] = d->config.daemon == BGP_BIRD ? "bird" : "frr";
        argv[n++] = (char *)config_bgp_socket(&d->config);
        argv[n++] = d->config.sessions;
        argv[n++] = hash;
        for (const struct bgp_monitored_address *client = d->clients; client; client = client->next)
                if (client->med) {
                        text_format(*routes, ROUTE_ARG_SIZE, "%s=%u", ip_format(&client->ip, ip),
                                    client->med);
                        argv[n++] = *routes++;
                }
        return action_run(d->context->setup.loop, &want, on_helper_done, d, &d->action);
}

static void on_query_timer(void *user)
{
        struct bgp_daemon *d = user;

        assert(!d->action);
        if (!d->clients) {
                daemon_free(d);
                return;
        }
        size_t count = count_expected_routes(d);
        char **argv = calloc(HELPER_FIXED_ARG_COUNT + count + 1, sizeof(*argv));
        char (*routes)[ROUTE_ARG_SIZE] = calloc(count + 1, ROUTE_ARG_SIZE);
        int error = argv && routes ? start_helper(d, argv, routes) : -ENOMEM;

        free(argv);
        free(routes);
        d->outdated = false;
        if (error)
                handle_helper_failure(d, "cannot be started", strerror(-error));
}

/* Kills a running haven-bgp, so that it is started again with the current list of addresses. If none is
 * running, the timer for the next run is already set. */
static void restart_helper(struct bgp_daemon *d)
{
        if (d->action && !d->outdated)
                action_kill(d->action);
        d->outdated = true;
}

static struct bgp_daemon *find_or_add_daemon(struct resource_context *world, const struct config_bgp *config)
{
        struct bgp_daemon *d;

        for (d = world->bgp_daemons; d; d = d->next)
                if (d->config.daemon == config->daemon && strcmp(d->config.sessions, config->sessions) == 0 &&
                    strcmp(config_bgp_socket(&d->config), config_bgp_socket(config)) == 0)
                        return d;
        d = calloc(1, sizeof(*d));
        if (d)
                d->timer = loop_timer_new(world->setup.loop, on_query_timer, d);
        if (!d || !d->timer) {
                free(d);
                return nullptr;
        }
        d->context = world;
        d->config = *config;
        d->next = world->bgp_daemons;
        world->bgp_daemons = d;
        loop_timer_set_soon(d->timer);
        return d;
}

int bgp_daemon_attach(struct resource_context *world, const struct config_bgp *config,
                      struct bgp_monitored_address *client)
{
        struct bgp_daemon *d = find_or_add_daemon(world, config);

        if (!d)
                return -ENOMEM;
        if (d == client->daemon)
                return 0;
        bgp_daemon_detach(client);
        client->daemon = d;
        client->next = d->clients;
        client->route = BGP_ROUTE_UNKNOWN;
        d->clients = client;
        if (client->med)
                restart_helper(d);
        loop_timer_set_soon(client->change_timer);
        return 0;
}

void bgp_daemon_detach(struct bgp_monitored_address *client)
{
        struct bgp_daemon *d = client->daemon;

        if (!d)
                return;
        LL_DELETE(d->clients, client);
        client->daemon = nullptr;
        if (client->med || !d->clients)
                restart_helper(d);
}

void bgp_daemon_expect_med(struct bgp_monitored_address *client, uint32_t med)
{
        if (client->med == med)
                return;
        client->med = med;
        client->route = BGP_ROUTE_UNKNOWN;
        restart_helper(client->daemon);
        loop_timer_set_soon(client->change_timer);
}

const struct bgp_report *bgp_daemon_get_report(const struct bgp_monitored_address *client)
{
        return client->daemon->has_report ? &client->daemon->report : nullptr;
}

void bgp_daemons_free(struct resource_context *world)
{
        for (struct bgp_daemon *d = world->bgp_daemons, *next; d; d = next) {
                next = d->next;
                daemon_free(d);
        }
}
