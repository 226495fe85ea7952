/* The report in which haven-bgp tells haven-core about the routing daemon's sessions and announcements. */
#pragma once

#include "base/instant.h"
#include "config/config.h"

#define BGP_ROUTES_MAX        (GROUPS_MAX * RESOURCES_MAX)
#define BGP_SESSION_LIST_SIZE 128
#define BGP_REPORT_SIZE       (BGP_ROUTES_MAX + 1024)

/* haven-bgp prints a report and exits after this time even if nothing has changed, so that haven-core knows
 * that the monitoring still works. */
#define BGP_REPORT_INTERVAL span_s(5)
/* The time limit for each reply of the routing daemon. */
#define BGP_REPLY_TIMEOUT span_s(5)

enum bgp_daemon_status {
        BGP_STATUS_OK = 'o',
        BGP_STATUS_DOWN = 'd',  /* The daemon is not running, so it has no sessions. */
        BGP_STATUS_ERROR = 'e', /* The daemon cannot be queried, so nothing is known. */
};

enum bgp_route_status {
        BGP_ROUTE_UNKNOWN = '?',
        BGP_ROUTE_MISSING = '-',         /* Not exported to any established session. */
        BGP_ROUTE_NO_MED = 'm',          /* Exported, but to at least one session without the expected MED. */
        BGP_ROUTE_PARTLY_EXPORTED = 'p', /* Exported to some of the established sessions. */
        BGP_ROUTE_EXPORTED = '+',
};

/* The names of the sessions of one address family, separated by commas. Long lists are truncated. */
struct bgp_session_names {
        char up[BGP_SESSION_LIST_SIZE];
        char down[BGP_SESSION_LIST_SIZE];
};

struct bgp_report {
        enum bgp_daemon_status status;
        char cause[200];                      /* The error message, if `status` is not BGP_STATUS_OK. */
        struct bgp_session_names sessions[2]; /* Indexed by bgp_family_index(). */
        char routes[BGP_ROUTES_MAX + 1]; /* One enum bgp_route_status for each address that was asked for. */
};

static inline int bgp_family_index(const struct ip *ip)
{
        return ip->family == AF_INET6;
}

/* Replaces the report with one that has no results and the given cause. Returns false. */
bool bgp_report_fail(struct bgp_report *report, enum bgp_daemon_status contact, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
const char *bgp_report_format(const struct bgp_report *report, char text[static BGP_REPORT_SIZE]);
/* Parses the output of bgp_report_format(). Returns false if it is malformed or incomplete. */
bool bgp_report_parse(const char *text, struct bgp_report *ret_report);
/* Returns a hash that changes when the report changes. */
uint32_t bgp_report_hash(const struct bgp_report *report);
