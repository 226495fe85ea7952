/* request.h - serves the requests of `haven mirror`, and passes requests between the nodes (request_format.h).
 *
 * Each request runs in a thread of its own and may block. It must not use the tree, the manifest connection or the hash of `struct
 * mirror`, which belong to the role's thread; it can open its own. Requests between nodes use the mirror's port and key under an ID of
 * their own, so a release without requests just closes the connection. */
#pragma once

#include "mirror/mirror.h"
#include "mirror/request_format.h"

/* The state of this node when the request arrived. */
struct request_node {
        enum mirror_goal role;
        bool tree_is_open; /* the directory is the one that was mirrored (M1) */
        struct mirror_want want;
};

struct mirror_request {
        struct mirror *m;
        const struct mirror_settings *settings;
        struct request_node node;
        const json_t *arguments;
        char path[ITEM_PATH]; /* the argument "path", relative to the mirrored directory; "" is all of it */
        char error[REQUEST_ERROR];

        int fd;            /* of a local client, or -1 */
        struct wire *wire; /* of another node, or NULL */
        bool closed;
};

typedef void request_operation_fn(struct mirror_request *r);
/* request_operations.c. NULL: there is no such operation. */
request_operation_fn *request_find_operation(const char *name);

/* Accepts requests until the process ends. Both arguments must remain valid. */
void request_listen(struct mirror *m, const struct mirror_settings *settings);
void request_set_node(const struct request_node *node);
void request_get_node(struct request_node *ret_node);

/* Sends one row of the reply, and takes over its reference. False: the client has gone. */
bool request_reply(struct mirror_request *r, json_t *row);
/* Makes the operation fail when it returns. Returns false. */
bool request_fail(struct mirror_request *r, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Whether the client has gone. A long operation should check this and end. */
bool request_is_cancelled(struct mirror_request *r);
/* Opens the mirrored directory for this request; the caller closes it. False: the request has failed. */
bool request_open_tree(struct mirror_request *r, struct tree *ret_tree);

/* Sends `arguments` to the haven-mirror at `address`. End the call with wire_close(). NULL: `why` has the reason. */
struct wire *request_call_open(const struct mirror *m, const char *address, const json_t *arguments,
                               char why[static REQUEST_ERROR]);
/* The next row, which the caller must release. NULL: the reply has ended, and `why` is "" if the operation has succeeded. The wait ends
 * early if `origin`, which may be NULL, is cancelled. */
json_t *request_call_next(struct wire *call, struct mirror_request *origin, char why[static REQUEST_ERROR]);
