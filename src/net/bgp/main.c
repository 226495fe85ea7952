/* haven-bgp: watches a routing daemon for haven-core. It never configures the daemon, which learns from the
 * kernel which addresses to announce.
 *
 *         haven-bgp bird|frr SOCKET SESSIONS HASH [ADDRESS=MED]...
 *
 * The program queries the daemon repeatedly. It prints a report (report.h) and exits when the report's hash
 * differs from HASH, and at the latest after BGP_REPORT_INTERVAL. It gives up its privileges as soon as it
 * has connected to the socket. */
#include "net/bgp/query.h"

#include "base/child/sandbox.h"
#include "base/net/socket.h"
#include "base/system/privilege.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The first pause between two queries of the routing daemon. It is short, so that the announcement of a newly
 * added route is noticed quickly. */
#define POLL_INTERVAL_INITIAL span_ms(20)
#define POLL_INTERVAL_NORMAL  span_ms(250)
/* The pause between queries lasts at least this many times as long as the last query took, which limits the
 * load on the daemon. */
#define PAUSE_TO_QUERY_TIME_RATIO 20

enum { ARG_DAEMON = 1, ARG_SOCKET, ARG_SESSIONS, ARG_HASH, ARG_ROUTES };

struct monitor_request {
        const struct bgp_daemon_ops *daemon;
        const char *socket;
        uint32_t hash;
        instant until;
        size_t count;
        struct ip ip[BGP_ROUTES_MAX];
        uint32_t med[BGP_ROUTES_MAX];
};

static bool parse_arguments(int argc, char **argv, struct monitor_request *r)
{
        if (argc < ARG_ROUTES || argc - ARG_ROUTES > BGP_ROUTES_MAX)
                return false;
        r->daemon = strcmp(argv[ARG_DAEMON], "bird") == 0  ? &bgp_bird_ops
                    : strcmp(argv[ARG_DAEMON], "frr") == 0 ? &bgp_frr_ops
                                                           : nullptr;
        r->socket = argv[ARG_SOCKET];
        r->hash = (uint32_t)strtoul(argv[ARG_HASH], nullptr, 10);
        for (int i = ARG_ROUTES; i < argc; i++, r->count++) {
                char *med = argv[i];
                if (ip_parse(strsep(&med, "="), &r->ip[r->count]) < 0 || !med)
                        return false;
                r->med[r->count] = (uint32_t)strtoul(med, nullptr, 10);
        }
        return r->daemon != nullptr;
}

static bool is_report_changed_or_due(const struct bgp_query *q, const struct monitor_request *r)
{
        return bgp_report_hash(&q->report) != r->hash || instant_reached(instant_now(), r->until);
}

/* Tries repeatedly to connect to the routing daemon, and returns the socket. Returns -1 if haven-core does
 * not know of this failure yet, or if the next periodic report is due. */
static int connect_to_daemon_with_retry(struct bgp_query *q, const struct monitor_request *r)
{
        int fd;

        while ((fd = socket_connect_unix(r->socket, SOCK_STREAM, BGP_REPLY_TIMEOUT)) < 0) {
                if (fd == -ENOENT || fd == -ECONNREFUSED)
                        bgp_report_fail(&q->report, BGP_STATUS_DOWN, "%s is not running (%s: %s)", q->daemon,
                                        r->socket, strerror(-fd));
                else if (fd == -EAGAIN)
                        bgp_query_fail_io(q, EAGAIN);
                else
                        bgp_report_fail(&q->report, BGP_STATUS_ERROR, "cannot connect to %s at %s: %s",
                                        q->daemon, r->socket, strerror(-fd));
                if (is_report_changed_or_due(q, r))
                        return -1;
                poll(nullptr, 0, (int)span_to_ms(POLL_INTERVAL_NORMAL));
        }
        return fd;
}

static void poll_until_change(struct bgp_query *q, const struct monitor_request *r)
{
        /* The daemon sends nothing by itself, so the socket becomes readable only when the daemon exits. */
        struct pollfd closed = {.fd = fileno(q->stream), .events = POLLIN};

        if (r->daemon->init && !r->daemon->init(q))
                return;
        for (span pause = POLL_INTERVAL_INITIAL;;
             pause = span_min(span_multiply(pause, 2), POLL_INTERVAL_NORMAL)) {
                instant began = instant_now();
                if (!bgp_query_run(q, r->daemon, r->ip, r->med, r->count) || is_report_changed_or_due(q, r))
                        return;
                span rest = span_max(
                        pause, span_multiply(span_between(began, instant_now()), PAUSE_TO_QUERY_TIME_RATIO));
                bool waits = strchr(q->report.routes, BGP_ROUTE_MISSING) != nullptr;
                rest = span_min(waits ? rest : span_max(rest, POLL_INTERVAL_NORMAL), BGP_REPORT_INTERVAL);
                poll(&closed, 1, (int)span_to_ms(rest));
        }
}

static void connect_and_monitor(struct bgp_query *q, const struct monitor_request *r)
{
        char cause[PRIVILEGE_TEXT_SIZE];
        int fd = connect_to_daemon_with_retry(q, r);

        if (fd < 0)
                return;
        q->stream = fdopen(fd, "r");
        if (!q->stream) {
                bgp_query_fail_io(q, errno);
                close(fd);
                return;
        }
        int error = sandbox_enter();
        if (error)
                bgp_report_fail(&q->report, BGP_STATUS_ERROR, "haven-bgp cannot drop privileges: %s",
                                privilege_explain_user_switch(error, cause));
        else
                poll_until_change(q, r);
        fclose(q->stream);
}

int main(int argc, char **argv)
{
        static struct monitor_request request;
        static struct bgp_query query;
        char text[BGP_REPORT_SIZE];

        if (!parse_arguments(argc, argv, &request)) {
                fputs("haven-bgp is started by havend, and is not meant to be run by hand\n", stderr);
                return 2;
        }
        request.until = instant_add(instant_now(), BGP_REPORT_INTERVAL);
        query.daemon = config_bgp_daemon_name(request.daemon == &bgp_bird_ops ? BGP_BIRD : BGP_FRR);
        query.selected = argv[ARG_SESSIONS];
        connect_and_monitor(&query, &request);
        fputs(bgp_report_format(&query.report, text), stdout);
        return fflush(stdout) == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
