/* A session holds the connections from this node's haven-admin to the online nodes of the cluster, for the
 * duration of one command. */
#pragma once

#include "tools/admin/channel.h"

struct session_node {
        const char *name;
        bool online;                  /* the node was online when the session began */
        struct channel *connection;   /* NULL: not connected, or the connection has failed */
        json_t *response;             /* the latest response; NULL if that request failed */
        char error[ADMIN_ERROR_SIZE]; /* why there is no connection or no response */
};

struct admin_session {
        const char *run_dir;
        struct config *config; /* the configuration in effect on this node */
        json_t *status;
        int self;
        int count;
        /* indexed like config->node, whose order is the same on all nodes */
        struct session_node node[NODES_MAX];
};

/* Creates a session from the status and the configuration of this node. Does not connect yet. The caller
 * frees the session with admin_session_free(). */
struct admin_session *admin_session_new(const char *run_dir, char why[static ADMIN_ERROR_SIZE]);
void admin_session_free(struct admin_session *s);
/* Connects to the online nodes, including this node only if `to_self` is set. Fails if one of them cannot be
 * reached, but keeps the other connections. */
bool admin_session_connect(struct admin_session *s, bool to_self, char why[static ADMIN_ERROR_SIZE]);

/* Sends `request` to one node, releases the caller's reference to it, and waits for the response. Returns a
 * borrowed reference, which is valid until the next request to that node. */
json_t *admin_session_request(struct admin_session *s, int node, json_t *request,
                              char why[static ADMIN_ERROR_SIZE]);
/* Like admin_session_request(), but for all connected nodes in parallel. Fails if the request fails on any
 * node; `why` then has one line for each such node. */
bool admin_session_request_all(struct admin_session *s, json_t *request, char why[static ADMIN_ERROR_SIZE]);
/* Locks the configuration of all connected nodes until the session ends. Afterwards, each node's `response`
 * describes its configuration files, its running configuration and its current version (handle_lock_request()
 * in server.c). */
bool admin_session_lock(struct admin_session *s, char why[static ADMIN_ERROR_SIZE]);
