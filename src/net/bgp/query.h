/* The interface between the main loop of haven-bgp and the code for each routing daemon.
 *
 * A function that returns false has described the failure in `report`. */
#pragma once

#include "net/bgp/report.h"

#include <stdio.h>

#define QUERY_SESSIONS_MAX    64
#define BGP_SESSION_NAME_SIZE 65

/* One BGP session for one address family. A session that carries both IPv4 and IPv6 has two entries. */
struct bgp_session {
        char name[BGP_SESSION_NAME_SIZE];
        int family; /* 0 for IPv4 and 1 for IPv6, as from bgp_family_index(). */
        bool established;
};

struct bgp_query {
        const char *daemon; /* The daemon's name, for messages. */
        /* The names of the sessions to monitor (`bgp-sessions`), separated by commas; "" for all. */
        const char *selected;
        FILE *stream; /* The control socket. */
        struct bgp_report report;
        bool refused; /* The daemon has refused a command, and the connection is still usable. */
        size_t session_count;
        struct bgp_session session[2 * QUERY_SESSIONS_MAX];
};

/* The number of established BGP sessions to which the daemon exports a route, and whether any of them gets a
 * wrong MED. */
struct bgp_route_export {
        size_t sessions;
        bool wrong_med;
};

struct bgp_daemon_ops {
        /* Prepares a new connection. May be NULL. */
        bool (*init)(struct bgp_query *q);
        /* Calls bgp_query_add_session() for each BGP session. */
        bool (*sessions)(struct bgp_query *q);
        /* Counts the sessions in `q` to which this node's own route to `ip` is exported. The caller must zero
         * `ret_export` first. */
        bool (*route)(struct bgp_query *q, const struct ip *ip, uint32_t med,
                      struct bgp_route_export *ret_export);
};

extern const struct bgp_daemon_ops bgp_bird_ops, bgp_frr_ops;

/* Sends a command, followed by the byte `end`. */
bool bgp_query_send(struct bgp_query *q, const char *command, char end);
/* Describes the failure of a read or write on the socket, given its errno, or 0 for end of file. Returns
 * false. */
bool bgp_query_fail_io(struct bgp_query *q, int error);
/* Adds a BGP session to `q`. If `q->selected` names specific sessions, all others are skipped. Returns false
 * on error. */
bool bgp_query_add_session(struct bgp_query *q, const char *name, int family, bool established);
/* Fills `q->report` with the state of the sessions, and of the routes to `count` addresses. */
bool bgp_query_run(struct bgp_query *q, const struct bgp_daemon_ops *daemon, const struct ip *ip,
                   const uint32_t *med, size_t count);
