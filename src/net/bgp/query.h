/* The interface between the main loop of haven-bgp and the code for each routing daemon.
 *
 * A function that returns false has described the failure in `report`. */
#pragma once

#include "net/bgp/report.h"

#include <stdio.h>

#define QUERY_SESSIONS_MAX 64
#define QUERY_NAME_SIZE    65

/* A session that carries both address families has two entries. */
struct bgp_session {
        char name[QUERY_NAME_SIZE];
        int family; /* See bgp_family_index(). */
        bool established;
};

struct bgp_query {
        const char *daemon;   /* The daemon's name, for messages. */
        const char *selected; /* The names of the sessions that count, separated by commas; "" for all. */
        FILE *stream;         /* The control socket. */
        struct bgp_report report;
        bool refused; /* The daemon has refused a command, and the connection is still usable. */
        size_t session_count;
        struct bgp_session session[2 * QUERY_SESSIONS_MAX];
};

/* The established sessions to which the daemon exports one route. */
struct bgp_route_export {
        size_t sessions;
        bool wrong_med;
};

struct bgp_daemon_ops {
        /* Prepares a new connection. May be NULL. */
        bool (*init)(struct bgp_query *q);
        /* Calls bgp_query_add_session() for each BGP session. */
        bool (*sessions)(struct bgp_query *q);
        /* Finds the sessions in `q` that get this node's own route to `ip`. `ret_export` is zeroed. */
        bool (*route)(struct bgp_query *q, const struct ip *ip, uint32_t med,
                      struct bgp_route_export *ret_export);
};

extern const struct bgp_daemon_ops bgp_bird_ops, bgp_frr_ops;

/* Sends a command, followed by the byte `end`. */
bool bgp_query_send(struct bgp_query *q, const char *command, char end);
/* Describes the failure of a read or write on the socket, given its errno, or 0 for end of file. Returns
 * false. */
bool bgp_query_fail_io(struct bgp_query *q, int error);
/* Records a session, unless it is not selected. */
bool bgp_query_add_session(struct bgp_query *q, const char *name, int family, bool established);
/* Fills `q->report` with the state of the sessions, and of the routes to `count` addresses. */
bool bgp_query_run(struct bgp_query *q, const struct bgp_daemon_ops *daemon, const struct ip *ip,
                   const uint32_t *med, size_t count);
