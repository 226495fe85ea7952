/* session.h - the connections from this node to the online nodes of the cluster, for one command. */
#pragma once

#include "admin/channel.h"

struct session_node {
        const char *name;
        bool online;        /* according to the status when the session began */
        struct wire *wire;  /* NULL: not connected, or the connection has failed */
        json_t *response;   /* the latest; NULL if that request failed */
        char why[WHY_SIZE]; /* why there is no connection or no response */
};

struct session {
        const char *run_dir;
        struct config *config; /* in effect on this node */
        json_t *status;
        int self;
        int count;
        struct session_node
                node[NODES_MAX]; /* numbered as in `config`, which is the same order on all nodes */
};

/* Reads the status and the configuration of this node, and does not connect yet. */
struct session *session_new(const char *run_dir, char why[static WHY_SIZE]);
void session_free(struct session *s);
/* Connects to the online nodes; to this node only if `to_self`. Fails if one of them cannot be reached, but keeps the other
 * connections. */
bool session_connect(struct session *s, bool to_self, char why[static WHY_SIZE]);

/* Sends a request to one node, consumes it, and waits for the response. Returns the borrowed response. */
json_t *session_ask(struct session *s, int node, json_t *request, char why[static WHY_SIZE]);
/* The same for all connected nodes in parallel. Fails if the request fails on any of them; `why` has a line for each. */
bool session_ask_all(struct session *s, json_t *request, char why[static WHY_SIZE]);
/* Locks the configuration of all connected nodes until the session ends. Each response is then the node's state (serve.c). */
bool session_lock(struct session *s, char why[static WHY_SIZE]);
