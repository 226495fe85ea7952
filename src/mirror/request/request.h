/* Serves the requests of `haven mirror`, and passes requests between the nodes (format.h).
 *
 * Each request runs in its own thread and may block. A handler must not use the tree, the manifest connection
 * or the hash in `struct mirror`, which belong to the primary or replica thread; it can open its own.
 * Requests between nodes use the mirror's port and key with a separate mirror ID, so a release that supports
 * no requests just closes the connection. */
#pragma once

#include "mirror/mirror.h"
#include "mirror/request/format.h"

/* The state of this node when the request arrived. */
struct request_node_state {
        enum mirror_goal role;
        /* the mirrored directory is open, and its identity has been verified (mirror rule M1) */
        bool tree_is_open;
        struct mirror_desired_state desired;
};

struct mirror_request {
        struct mirror *mirror;
        const struct mirror_settings *settings;
        struct request_node_state node;
        const json_t *arguments;
        /* the argument "path", relative to the mirrored directory; "" for the whole tree */
        char path[ITEM_PATH_SIZE];
        char error[MIRROR_REQUEST_ERROR_SIZE];

        int fd;                  /* socket of a local client, or -1 */
        struct channel *channel; /* connection from another node, or NULL */
        bool closed;
};

typedef void request_operation_fn(struct mirror_request *r);
/* Returns the handler for an operation, or NULL if there is none. */
request_operation_fn *request_find_operation(const char *name);

/* Starts the threads that accept requests until the process exits. Both arguments must remain valid. */
void request_listen(struct mirror *m, const struct mirror_settings *settings);
void request_set_node_state(const struct request_node_state *node);
struct request_node_state request_get_node_state(void);

/* Sends one JSON object (a row) of the reply, and steals the reference to `row`. Returns false if the client
 * has disconnected. */
bool request_send_reply_row(struct mirror_request *r, json_t *row);
/* Sets the error that is sent when the handler returns. Always returns false. */
bool request_fail(struct mirror_request *r, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Returns true if the client has disconnected. A long operation should check this and stop. */
bool request_is_cancelled(struct mirror_request *r);
/* Opens the mirrored directory for this request; the caller must close it. Returns false after calling
 * request_fail(). */
bool request_open_tree(struct mirror_request *r, struct mirror_tree *ret_tree);

/* Sends `arguments` to the haven-mirror at `address`. The caller ends the call with channel_close(). On
 * failure, returns NULL with the reason in `why`. */
struct channel *request_send_to_node(const struct mirror *m, const char *address, const json_t *arguments,
                                     char why[static MIRROR_REQUEST_ERROR_SIZE]);
/* Returns the next JSON object (row) of another node's reply, which the caller must release. Returns NULL at
 * the end of the reply; `why` is then "" if the operation has succeeded. The wait ends early if `origin`,
 * which may be NULL, is cancelled. */
json_t *request_next_remote_row(struct channel *call, struct mirror_request *origin,
                                char why[static MIRROR_REQUEST_ERROR_SIZE]);

/* The handler of the request `list`, which reports the paths that are pending, failed or skipped
 * on this node. */
void request_handle_list(struct mirror_request *r);

/* The handler of the request `verify`. It checks this node's files below a path at full speed,
 * and repairs them if "repair" is true.
 *
 * Every row of the reply has "node" and "type". The type is "progress", "file" (one row for each mismatch) or
 * "summary" (the last row). */
void request_handle_verify(struct mirror_request *r);

/* The handler of the request `wait` on the primary. It returns when every replica has all changes
 * that were made before the request (mirror rule M31).
 *
 * The argument "timeout_ms" limits the wait. The reply has one row for each replica, with "node", "current"
 * and "text". */
void request_handle_wait(struct mirror_request *r);
/* On the primary, waits until each connected node has tried to apply the changes made so far. Sets the request's
 * error if a node takes too long. */
void request_await_attempts(struct mirror_request *r);
