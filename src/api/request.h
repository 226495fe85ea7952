/* The requests that a client can send to the control socket, each parsed from one line of JSON.
 *
 *     {"command": "move", "group": "web", "node": "beta"}
 *     {"command": "standby", "node": "beta", "for": "2h"}
 *     {"command": "events", "follow": true, "count": 20, "after": 1234}
 *
 * These functions have no side effects. A request is accepted or rejected as a whole. An unknown member is an
 * error, because ignoring it would silently do something other than what the client asked for. */
#pragma once

#include "api/error.h"
#include "base/instant.h"
#include "config/config.h"

#include <stddef.h>
#include <stdint.h>

enum request_type {
        REQUEST_STATUS,
        REQUEST_WATCH,
        REQUEST_EVENTS,
        REQUEST_EXPLAIN,
        REQUEST_LVS,
        /* Commands, which change something and are executed by haven-core. */
        REQUEST_MOVE,
        REQUEST_STOP,
        REQUEST_START,
        REQUEST_CLEAR,
        REQUEST_STANDBY,
        REQUEST_ONLINE,
        REQUEST_MAINTENANCE,
        REQUEST_RELOAD,
        REQUEST_CONFIRM,
        REQUEST_FENCE,
        REQUEST_CONFIRM_OFF,
        REQUEST_RESTART,
        REQUEST_ACK,
        REQUEST_SILENCE,
        REQUEST_DISABLE,
        REQUEST_ENABLE,
        REQUEST_CHECKS, /* A query that changes nothing, although it is listed among the commands. */
        REQUEST_DRAIN,
        REQUEST_UNDRAIN,
        REQUEST_DRILL,
        REQUEST_UNLOCK,   /* `group` holds the name of a lock. */
        REQUEST_SIMULATE, /* A query that changes nothing, although it is listed among the commands. */
        REQUEST_DATABASE, /* Read-only if `operation` is "status". */
        REQUEST_ADMIN,    /* Sent by haven-admin. */
        REQUEST_DETACH,
        REQUEST_TEST_ALERT, /* `about` holds the name of an alert. */
};

struct request {
        enum request_type type;
        /* The group that the request names, or "" if there is none. Likewise, `node` is "" if the request
         * names no node, which is allowed for move. */
        char group[NAME_SIZE];
        char node[NAME_SIZE];
        char resource[96];
        /* The JSON member "for": how long the command stays in effect; 0 means until it is undone. For
         * reload, the time within which the new configuration must be confirmed. */
        span duration;
        char text[64];
        /* The monitored object that the command applies to: "web" (a `watch` section of the configuration),
         * "web:http" (one of its services), "web:http@10.1.0.1" (that service on one host) or "@10.1.0.1" (a
         * host). */
        char about[160];
        char who[32];
        char operation[NAME_SIZE]; /* For the requests `database` and `admin`: the name of the subcommand. */
        char server[64]; /* For drain and undrain: the real server's address, with or without a port. */
        bool on;         /* For maintenance: whether to turn it on or off. */
        bool follow;     /* For events: keep sending new events. */
        bool all;        /* For events: include the events of all nodes. */
        /* For move: use the target node's copy of the data, and accept the loss of any writes that this copy
         * lacks. */
        bool accept_loss;
        bool force; /* For move, standby and drill: proceed although an outage is predicted. */
        int count;  /* For the request `events`: the maximum number of events to return. */
        /* For the request `events`: return only events whose sequence number is higher than this. */
        uint64_t after;
        uint32_t until; /* For the database operation "replay": the target, in Unix time. */
};

#define REQUEST_EVENT_COUNT_DEFAULT 20
#define REQUEST_ERROR_SIZE          352

/* Returns true if the request is a command that changes something, and false if it is a query. */
bool request_is_command(const struct request *r);
/* Returns true if the request is a routine command, such as move or standby, whose effect another command can
 * undo. The dashboard may send only these commands. */
bool request_is_routine_command(const struct request *r);
/* Buffer size for request_describe(). */
#define REQUEST_TEXT_SIZE 240
/* Formats the request as an operator would type it, for example "move web beta". */
void request_describe(const struct request *r, char *text, size_t size);

/* Parses one request line of `n` bytes. Returns API_ERROR_NONE, or an error code with the message in
 * `error`. */
enum api_error request_parse(const char *line, size_t n, struct request *ret_request,
                             char error[REQUEST_ERROR_SIZE]);
