/* Interprets the reports of the routing daemon for one address (resource/types/address/bgp_announcement.h).
 *
 * A node without an established session is ineligible for the group of a virtual IP. A node whose daemon
 * cannot be queried, or has failed to export the route, is only less preferred. Its routing might work, and a
 * fault that all nodes share must not prevent a failover. An anycast address never affects eligibility,
 * because a node that does not announce the address simply gets no traffic. */
#include "resource/types/address/bgp_announcement.h"

#include "base/problem/problem.h"
#include "base/problem/types.h"
#include "base/text.h"
#include "net/address/netlink/netlink.h"
#include "resource/types/address/bgp_daemon.h"

#include <errno.h>
#include <stdlib.h>

/* How long the daemon may take to export a route to an established session. */
#define EXPORT_TIMEOUT span_s(5)

/* The number of low bits of an epoch's `n` that identify the leader that issued the epoch. The higher bits
 * count the versions of the replicated state within the term. */
#define EPOCH_LEADER_INDEX_BITS 6

struct bgp_announcement {
        struct resource *r;
        struct bgp_monitored_address client;
        /* The time since which the route has not been exported although a BGP session is established, or
         * INSTANT_NEVER. */
        instant missing_since;
        /* The routing daemon has failed to export the route. A standby node has no route to test with, so the
         * flag stays set until the route is exported or an operator requests a recheck. */
        bool export_failed;
        /* The anycast address must not be announced. The daemon is queried only to confirm that it is not. */
        bool withheld;
        bool logged; /* The current announcement has been logged. */
        uint32_t recheck;
        char text[PROBLEM_TEXT_SIZE];
};

uint32_t bgp_med_for_epoch(enum bgp_daemon_type daemon, struct engine_epoch epoch)
{
        /* Choose the ranges so that the MED fits in 31 bits for BIRD, and in 20 bits for FRR, which ignores a
         * larger address metric. */
        uint32_t terms = daemon == BGP_BIRD ? 20000 : 1000, versions = daemon == BGP_BIRD ? 100000 : 1000;

        return (terms - epoch.term % terms) * versions - (epoch.n >> EPOCH_LEADER_INDEX_BITS) % versions;
}

int bgp_remove_routes(const struct resource *r)
{
        struct netlink requests = {0};
        int error = netlink_open(&requests);

        if (!error)
                error = netlink_route_flush(&requests, config_resource_ip(&r->config));
        netlink_close(&requests);
        return error;
}

static const char *daemon_name(const struct bgp_announcement *b)
{
        return config_bgp_daemon_name(config_resource_bgp(&b->r->config)->daemon);
}

static const char *family_name(const struct bgp_announcement *b)
{
        return b->client.ip.family == AF_INET ? "IPv4" : "IPv6";
}

/* Returns the sessions for the address's family, or NULL if their state is unknown. */
static const struct bgp_session_names *get_sessions(const struct bgp_announcement *b)
{
        const struct bgp_report *report = bgp_daemon_get_report(&b->client);

        return report && report->status != BGP_STATUS_ERROR
                       ? &report->sessions[bgp_family_index(&b->client.ip)]
                       : nullptr;
}

static bool has_established_session(const struct bgp_announcement *b)
{
        return get_sessions(b) && get_sessions(b)->up[0];
}

static bool is_exported(const struct bgp_announcement *b)
{
        return b->client.route != BGP_ROUTE_UNKNOWN && b->client.route != BGP_ROUTE_MISSING;
}

static void describe_sessions(const struct bgp_announcement *b, char *text, size_t size)
{
        const struct bgp_report *report = bgp_daemon_get_report(&b->client);
        const struct bgp_session_names *s = get_sessions(b);

        if (!report)
                text_format(text, size, "%s has not been queried yet", daemon_name(b));
        else if (report->status != BGP_STATUS_OK)
                text_copy(text, size, report->cause);
        else if (s->up[0])
                text_format(text, size, "established BGP sessions: %s", s->up);
        else if (s->down[0])
                text_format(text, size, "%s has no established BGP session for %s (down: %s)", daemon_name(b),
                            family_name(b), s->down);
        else
                text_format(text, size, "%s has no BGP session for %s%s", daemon_name(b), family_name(b),
                            config_resource_bgp(&b->r->config)->sessions[0]
                                    ? " that is listed in 'bgp-sessions'"
                                    : "");
}

const char *bgp_announcement_status_text(struct bgp_announcement *b)
{
        const struct bgp_monitored_address *client = &b->client;
        char sessions[PROBLEM_TEXT_SIZE], state[96];

        describe_sessions(b, sessions, sizeof(sessions));
        if (b->withheld)
                text_format(state, sizeof(state), "%s the health checks of the group pass",
                            is_exported(b) ? "announced, although that must wait until"
                                           : "not announced until");
        else if (client->route == BGP_ROUTE_NO_MED)
                text_format(state, sizeof(state), "announced by %s without the MED %u", daemon_name(b),
                            client->med);
        else if (is_exported(b))
                text_format(state, sizeof(state), "announced by %s with MED %u%s", daemon_name(b),
                            client->med,
                            client->route == BGP_ROUTE_PARTLY_EXPORTED ? ", but not in all sessions" : "");
        else if (client->med &&
                 (!get_sessions(b) || (has_established_session(b) && client->route == BGP_ROUTE_UNKNOWN)))
                text_copy(state, sizeof(state), "announcement not confirmed");
        else if (client->med && has_established_session(b))
                text_format(state, sizeof(state), "not announced: %s does not export the route",
                            daemon_name(b));
        else
                text_copy(state, sizeof(state), "not announced");
        text_format(b->text, sizeof(b->text), "%s; %s", state, sessions);
        return b->text;
}

static void track_route_export(struct bgp_announcement *b, instant now)
{
        bool missing = b->client.route == BGP_ROUTE_MISSING && has_established_session(b) && !b->withheld;

        b->missing_since = missing ? instant_min(b->missing_since, now) : INSTANT_NEVER;
        if (is_exported(b))
                b->export_failed = false;
        else
                b->logged = false;
        if (!missing)
                return;
        instant due = instant_add(b->missing_since, EXPORT_TIMEOUT);
        if (instant_reached(now, due))
                b->export_failed = true;
        else
                loop_timer_set(b->client.change_timer, span_between(now, due));
}

/* Finds the next event to report to the group. Returns false if there is none. */
static bool find_pending_event(struct bgp_announcement *b, enum resource_event *ret_event)
{
        const struct resource *r = b->r;
        bool counts = r->config.kind == RESOURCE_ADDRESS;
        bool lesser = counts && (!get_sessions(b) || b->export_failed);
        bool degraded = counts && get_sessions(b) && !has_established_session(b);

        /* Report ineligibility first and eligibility last, so that between two events the node never appears
         * more suitable for the group than it is. */
        if (degraded && !r->ineligible)
                *ret_event = RESOURCE_EV_INELIGIBLE;
        else if (lesser != r->less_preferred)
                *ret_event = lesser ? RESOURCE_EV_PREFERENCE_LOWERED : RESOURCE_EV_PREFERENCE_RESTORED;
        else if (degraded != r->ineligible)
                *ret_event = RESOURCE_EV_ELIGIBLE;
        else if (is_exported(b) && !b->withheld && !b->logged)
                *ret_event = RESOURCE_EV_INFO;
        else
                return false;
        return true;
}

/* Called when the routing daemon's state has changed. Reports at most one event per call, because the group
 * might react by freeing the resource. */
static void on_daemon_report(void *user)
{
        struct bgp_announcement *b = user;
        enum resource_event event;
        char text[PROBLEM_TEXT_SIZE];

        track_route_export(b, instant_now());
        b->r->cut_off = b->export_failed;
        if (!bgp_daemon_get_report(&b->client) || !find_pending_event(b, &event))
                return;
        b->logged |= event == RESOURCE_EV_INFO;
        if (event == RESOURCE_EV_INFO)
                text_format(text, sizeof(text), "is %s", bgp_announcement_status_text(b));
        else if (event == RESOURCE_EV_PREFERENCE_LOWERED && get_sessions(b))
                text_format(text, sizeof(text), "%s does not export the route", daemon_name(b));
        else
                describe_sessions(b, text, sizeof(text));
        loop_timer_set_soon(b->client.change_timer);
        if (event == RESOURCE_EV_INFO)
                resource_report_phrase(b->r, event, "%s", text);
        else
                resource_report(b->r, event, "%s", text);
}

int bgp_announcement_new(struct resource *r, struct bgp_announcement **ret_announcement)
{
        struct bgp_announcement *b = malloc(sizeof(*b));

        if (!b)
                return -ENOMEM;
        *b = (struct bgp_announcement){
                .r = r, .client.ip = *config_resource_ip(&r->config), .missing_since = INSTANT_NEVER};
        b->client.change_timer = loop_timer_new(r->context->setup.loop, on_daemon_report, b);
        int error = b->client.change_timer
                            ? bgp_daemon_attach(r->context, config_resource_bgp(&r->config), &b->client)
                            : -ENOMEM;
        if (error) {
                bgp_announcement_free(b);
                return error;
        }
        *ret_announcement = b;
        return 0;
}

void bgp_announcement_free(struct bgp_announcement *b)
{
        if (!b)
                return;
        bgp_daemon_detach(&b->client);
        loop_timer_free(b->client.change_timer);
        free(b);
}

int bgp_announcement_reconfigure(struct bgp_announcement *b, const struct config_bgp *config)
{
        struct config_resource *own = &b->r->config;
        int error = bgp_daemon_attach(b->r->context, config, &b->client);

        if (!error)
                *(own->kind == RESOURCE_ANYCAST ? &own->anycast.bgp : &own->address.bgp) = *config;
        return error;
}

void bgp_announcement_expect_med(struct bgp_announcement *b, uint32_t med)
{
        b->withheld = false;
        bgp_daemon_expect_med(&b->client, med);
}

void bgp_announcement_expect_withdrawn(struct bgp_announcement *b)
{
        b->withheld = true;
        bgp_daemon_expect_med(&b->client, BGP_METRIC_DO_NOT_ANNOUNCE);
}

/* Raises the problems of the daemon and its sessions, which all addresses of one family share. */
static void raise_session_problems(const struct bgp_announcement *b, const struct problem_sink *to)
{
        const struct bgp_session_names *s = get_sessions(b);
        char object[PROBLEM_OBJECT_SIZE], cause[PROBLEM_TEXT_SIZE];
        struct problem_sink about = *to;

        text_format(object, sizeof(object), "bgp %s", family_name(b));
        about.group = "";
        about.object = object;
        describe_sessions(b, cause, sizeof(cause));
        if (!s) {
                problem_raise(&about, &problem_bgp_status_unknown, "%s", cause);
        } else if (!s->up[0]) {
                struct problem *p = problem_raise(&about, &problem_bgp_no_session, "%s", cause);
                if (b->client.med && b->r->config.kind == RESOURCE_ADDRESS)
                        p->severity = SEVERITY_SERVICE_DOWN;
        } else if (s->down[0]) {
                problem_raise(&about, &problem_bgp_session_down, "BGP sessions of %s are down: %s",
                              daemon_name(b), s->down);
        }
}

void bgp_announcement_report_problems(struct bgp_announcement *b, const struct problem_sink *to)
{
        bool missing = b->client.route == BGP_ROUTE_MISSING && !b->withheld;

        if (b->recheck != to->recheck_generation && b->export_failed && !missing) {
                b->export_failed = false;
                loop_timer_set_soon(b->client.change_timer);
        }
        b->recheck = to->recheck_generation;
        raise_session_problems(b, to);
        if (b->export_failed) {
                struct problem *p = problem_raise(
                        to, &problem_bgp_not_exported, "%s %s the route to any established BGP session%s",
                        daemon_name(b), missing ? "does not export" : "did not export",
                        missing ? "" : " when this node last had the address");
                if (missing && b->r->config.kind == RESOURCE_ADDRESS)
                        p->severity = SEVERITY_SERVICE_DOWN;
        }
        if (b->withheld && is_exported(b))
                problem_raise(to, &problem_bgp_not_withdrawn,
                              "%s exports the route, although the group's health checks have not passed",
                              daemon_name(b));
        if (b->client.route == BGP_ROUTE_NO_MED && b->r->config.kind == RESOURCE_ADDRESS)
                problem_raise(to, &problem_bgp_med_missing, "%s exports the route without the MED %u",
                              daemon_name(b), b->client.med);
}
