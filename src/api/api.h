/* The control socket, over which haven(8), scripts and the dashboard send queries and commands. The server
 * runs in the event loop of haven-core or of the witness.
 *
 * The socket is a stream socket on which each line is one JSON object. The table shows each response, and the
 * request (request.h) that it answers:
 *
 *     {"ok": true, "view": {...}}         status
 *     {"ok": true, "checks": {...}}       checks
 *     {"ok": true, "text": "..."}         explain, and every command that succeeded
 *     {"ok": false, "error": "..."}       any request that failed; also has a "code" (error.h)
 *     {"ok": true, "lvs": {...}}          lvs
 *     {"ok": true, "cases": [...]}        foresee
 *     {"ok": true, "database": {...}}     database
 *     {"event": {...}} ... {"ok": true}   events. With "follow", the stream does not end. With "all",
 *                                         each event names its "node", and the last line lists the
 *                                         nodes that did not respond as "silent".
 *     {"view": {...}} ...                 watch: immediately, after each change, and every second
 *
 * Every response that has "ok" ends with "version", the release that is running; a different release may
 * already be installed. The response to `status` also has "api", the version of this protocol
 * (haven-socket(7)).
 *
 * The requests of one client are answered in order. A client may send further requests before it has a
 * response, and blocks in send(2) once the buffers are full. A client cannot harm haven-core: the request
 * size, the number of clients and the amount of unread output are limited, and this module never blocks.
 *
 * If the hook `get_access` is not set, anyone who can open the socket (root and its group, mode 0660) may
 * send any command. */
#pragma once

#include "api/journal.h"
#include "api/peer_credentials.h"
#include "api/request.h"
#include "api/view.h"

#include <jansson.h>
#include <uv.h>

/* Incremented when a JSON member of the control socket protocol is renamed or changes its meaning. */
#define API_VERSION 1

/* Maximum length of a request line, and size of a client's input buffer. */
#define API_REQUEST_SIZE_MAX (64 * 1024)
#define API_CLIENTS_MAX      32 /* Simultaneous clients. Further clients get an error and are disconnected. */
/* Bytes of unread responses above which a client is disconnected. */
#define API_UNREAD_BYTES_MAX (4 * 1024 * 1024)
/* Timeout for a client that neither sends requests nor reads responses. */
#define API_IDLE_TIMEOUT     span_s(30)
#define API_EXPLANATION_SIZE 16384 /* Size of the buffer for the text that the hook `explain` returns. */

struct api;
struct api_reply;

/* The permission level of a client. */
enum api_access {
        API_ACCESS_NONE,
        API_ACCESS_READ,
        /* The client may send queries, and also the routine commands that request_is_routine_command()
         * accepts, even on a read-only socket. Each such command must name the user who issued it in its
         * member `who`. */
        API_ACCESS_ROUTINE,
        API_ACCESS_FULL,
};

struct api_hooks {
        /* Fills `ret_view` with a snapshot of the cluster's status. The caller has zeroed the view. */
        void (*view)(void *user, struct view *ret_view);
        /* Explains the placement of `group` in `text`. Returns 0, or a negative errno with the error message
         * in `text`. */
        int (*explain)(void *user, const char *group, char *text, size_t size);
        /* Starts to execute a command. The command is well-formed, but the names in it have not been
         * validated. The hook must respond exactly once, with api_reply_send() or one of its variants, either
         * during the call or later. */
        void (*command)(void *user, const struct request *request, struct api_reply *reply);
        /* Returns a new reference to the response to the request `checks`, which lists all health checks and
         * their results. */
        json_t *(*checks)(void *user);
        /* Returns a new reference to the load balancing tables of this node's directors (load balancers). The
         * hook is NULL if the node has no director. */
        json_t *(*lvs)(void *user);
        /* Simulates failures, and stores in `ret_cases` a new reference to an array with the outcome of each
         * simulated failure. Returns 0, or a negative errno with the error message in `text`. */
        int (*simulate)(void *user, const struct request *r, char *text, size_t size, json_t **ret_cases);
        /* Collects the last `count` events of all nodes. Responds with api_reply_events(), or with
         * api_reply_send() on error. */
        void (*gather_events)(void *user, int count, struct api_reply *reply);
        /* Set only by a daemon that is not a cluster node, such as the witness. Returns a new reference to
         * the daemon's status. The response to `status` contains this value under the key given in
         * `report_name`. Such a daemon supports no other request, and its other hooks are NULL. */
        json_t *(*report)(void *user);
        const char *report_name;
        /* Returns the permissions of a client that has connected. If the hook is NULL, every client may do
         * everything. */
        enum api_access (*get_access)(void *user, const struct peer_credentials *who);
        /* The socket is read-only: commands are refused even from clients with API_ACCESS_FULL. */
        bool read_only;
        /* Called before the hook `command` to report which client sent the command. May be NULL. */
        void (*on_command)(void *user, const struct request *request, const struct peer_credentials *by);
        /* Called when such a command is answered with an error. May be NULL. */
        void (*on_refusal)(void *user, const struct request *request, const char *why);
};

/* Listens on `path`, replacing a stale socket. `hooks` is copied. `journal` may be NULL, and must otherwise
 * outlive the api. Makes the process ignore SIGPIPE. Returns 0 or a negative errno; -EADDRINUSE means that
 * another process listens on `path`. */
[[nodiscard]] int api_new(uv_loop_t *loop, const char *path, const struct api_hooks *hooks, void *user,
                          struct journal *journal, struct api **ret_api);
/* If `all` is true, lets every user connect and leaves access control to the hook `get_access`. Otherwise
 * only root and its group can connect, which is the initial setting. */
void api_set_world_accessible(struct api *api, bool all);
/* Keeps further clients from connecting. `api` may be NULL. */
void api_remove_socket(struct api *api);
/* Closes all connections and removes the socket. The event loop must run once more to free the memory.
 * Pending replies may still be sent afterwards, and are discarded. */
void api_free(struct api *api);

/* Responds to a command and frees `reply`. `error` is 0 for success, or a negative errno with the reason and
 * the remedy in `text`. It is safe to call this function after the client has disconnected. */
void api_reply_send(struct api_reply *reply, int error, const char *text);

/* Notes that the command had nothing to change, so that a successful response gets "changed": false. Call
 * this function before api_reply_send(). */
void api_reply_mark_unchanged(struct api_reply *reply);

/* Responds to a command with an error, and frees `reply`. Unlike api_reply_send(), which derives the error
 * code from an errno, this function lets the caller choose the code. */
void api_reply_error(struct api_reply *reply, enum api_error code, const char *text);

/* Answers a command with a JSON response that contains `value` under `key`, and frees `reply`. Takes over the
 * reference to `value`. */
void api_reply_object(struct api_reply *reply, const char *key, json_t *value);

/* Responds to a request for the events of all nodes, and frees `reply`. `events` is an array of events,
 * oldest first. `silent` is an array of the names of nodes that did not respond. Takes over both
 * references. */
void api_reply_events(struct api_reply *reply, json_t *events, json_t *silent);

/* Sends an event to the clients that follow events. The event must already be in the journal. */
void api_broadcast_event(struct api *api, const struct view_event *e);

/* Returns true if any client has subscribed to status updates with the request `watch`. */
bool api_has_view_subscribers(const struct api *api);
/* Schedules sending the current cluster status to the clients that have subscribed with the request
 * `watch`. */
void api_notify_view_changed(struct api *api);
