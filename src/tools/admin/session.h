/* A session holds the connections from this node's haven-admin to the online nodes of the cluster, for the
 * duration of one command. */
#pragma once

#include "tools/admin/channel.h"

struct session_node {
        const char *name;
        bool online;        /* according to the status when the session began */
        struct wire *wire;  /* NULL: not connected, or the connection has failed */
        json_t *response;   /* the latest response; NULL if that request failed */
        char why[WHY_SIZE]; /* why there is no connection or no response */
};

struct session {
        const char *run_dir;
        struct config *config; /* the configuration in effect on this node */
        json_t *status;
        int self;
        int count;
        struct session_node
                node[NODES_MAX]; /* numbered as in `config`, which is the same order on all nodes */
};

/* Creates a session from the status and the configuration of this node. Does not connect yet. The caller
 * frees the session with session_free(). */
struct session *session_new(const char *run_dir, char why[static WHY_SIZE]);
void session_free(struct session *s);
/* Connects to the online nodes, including this node only if `to_self` is set. Fails if one of them cannot be
 * reached, but keeps the other connections. */
bool session_connect(struct session *s, bool to_self, char why[static WHY_SIZE]);

/* Sends `request` to one node, consumes the reference, and waits for the response. Returns a borrowed
 * reference, which is valid until the next request to that node. */
json_t *session_ask(struct session *s, int node, json_t *request, char why[static WHY_SIZE]);
/* Like session_ask(), but for all connected nodes in parallel. Fails if the request fails on any node; `why`
 * then has one line for each such node. */
bool session_ask_all(struct session *s, json_t *request, char why[static WHY_SIZE]);
/* Locks the configuration of all connected nodes until the session ends. Afterwards, each node's `response`
 * describes its configuration files, its running configuration and its current version (op_lock() in
 * server.c). */
bool session_lock(struct session *s, char why[static WHY_SIZE]);
