/* The parts of a query that are the same for all routing daemons. */
#include "net/bgp/query.h"

#include "base/text.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

bool bgp_query_fail_io(struct bgp_query *q, int error)
{
        if (error == 0 || error == EPIPE || error == ECONNRESET)
                return bgp_report_fail(&q->report, BGP_STATUS_DOWN, "%s has closed its control socket",
                                       q->daemon);
        if (error == EAGAIN)
                return bgp_report_fail(&q->report, BGP_STATUS_ERROR, "%s has not replied for %lld s",
                                       q->daemon, (long long)span_to_ms(BGP_REPLY_TIMEOUT) / 1000);
        return bgp_report_fail(&q->report, BGP_STATUS_ERROR, "cannot query %s: %s", q->daemon,
                               strerror(error));
}

bool bgp_query_send(struct bgp_query *q, const char *command, char end)
{
        char line[256];
        size_t size = text_format(line, sizeof(line), "%s%c", command, end);
        ssize_t sent = send(fileno(q->stream), line, size, MSG_NOSIGNAL);

        return sent == (ssize_t)size || bgp_query_fail_io(q, sent < 0 ? errno : EAGAIN);
}

bool bgp_query_add_session(struct bgp_query *q, const char *name, int family, bool established)
{
        if (q->selected[0] && !text_list_contains(q->selected, name))
                return true;
        if (!config_bgp_is_session_name(name))
                return bgp_report_fail(&q->report, BGP_STATUS_ERROR,
                                       "%s reports a session with the unsupported name \"%.64s\"", q->daemon,
                                       name);
        if (q->session_count == ARRAY_SIZE(q->session))
                return bgp_report_fail(&q->report, BGP_STATUS_ERROR,
                                       "%s has more than %d BGP sessions; select some with 'bgp-sessions'",
                                       q->daemon, QUERY_SESSIONS_MAX);
        struct bgp_session *s = &q->session[q->session_count++];
        *s = (struct bgp_session){.family = family, .established = established};
        text_copy(s->name, sizeof(s->name), name);
        return true;
}

static void append_name(char names[static BGP_SESSION_LIST_SIZE], const char *name)
{
        size_t used = strlen(names);

        text_format(names + used, BGP_SESSION_LIST_SIZE - used, "%s%s", used ? ", " : "", name);
}

static enum bgp_route_status route_status_from_export(const struct bgp_route_export *export,
                                                      size_t established)
{
        if (export->sessions == 0)
                return BGP_ROUTE_MISSING;
        if (export->wrong_med)
                return BGP_ROUTE_NO_MED;
        return export->sessions < established ? BGP_ROUTE_PARTLY_EXPORTED : BGP_ROUTE_EXPORTED;
}

static bool query_sessions_and_routes(struct bgp_query *q, const struct bgp_daemon_ops *daemon,
                                      const struct ip *ip, const uint32_t *med, size_t count)
{
        size_t established[2] = {0};

        assert(count <= BGP_ROUTES_MAX);
        q->report = (struct bgp_report){.status = BGP_STATUS_OK};
        q->session_count = 0;
        q->refused = false;
        if (!daemon->sessions(q))
                return false;
        for (const struct bgp_session *s = q->session; s < q->session + q->session_count; s++) {
                struct bgp_session_names *names = &q->report.sessions[s->family];
                append_name(s->established ? names->up : names->down, s->name);
                established[s->family] += s->established;
        }
        for (size_t i = 0; i < count; i++) {
                struct bgp_route_export export = {0};
                if (!daemon->route(q, &ip[i], med[i], &export))
                        return false;
                q->report.routes[i] =
                        (char)route_status_from_export(&export, established[bgp_family_index(&ip[i])]);
        }
        return true;
}

/* How often a query is tried if the routing daemon refuses a command. That happens briefly when a session has
 * just gone down or the daemon is being reconfigured. */
#define QUERY_ATTEMPTS_MAX 3

bool bgp_query_run(struct bgp_query *q, const struct bgp_daemon_ops *daemon, const struct ip *ip,
                   const uint32_t *med, size_t count)
{
        for (int tries = 1; !query_sessions_and_routes(q, daemon, ip, med, count); tries++)
                if (!q->refused || tries == QUERY_ATTEMPTS_MAX)
                        return false;
        return true;
}
