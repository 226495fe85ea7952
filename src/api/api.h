/* api.h - the control socket: how haven(8), scripts and the dashboard ask and order.
 *
 * A stream socket on which each line is one JSON object. A request (request.h) is answered by
 *
 *     {"ok": true, "view": {...}}             status
 *     {"ok": true, "checks": {...}}           checks
 *     {"ok": true, "text": "..."}             explain, and every order that was carried out
 *     {"ok": false, "error": "..."}           why not, and what to do; with a "code" (error.h)
 *     {"ok": true, "lvs": {...}}              lvs
 *     {"ok": true, "cases": [...]}            foresee
 *     {"ok": true, "database": {...}}         database
 *     {"event": {...}} ... {"ok": true}       events; with "follow" they go on instead of ending; with "all"
 *                                             each has the "node" that wrote it, and the end names those
 *                                             that are "silent"
 *     {"view": {...}} ...                     watch: at once, after each event and change, and every second
 *
 * What says "ok" ends with "version": the release that runs, while another may be installed already. `status`
 * also has "api": the version of this language (haven-socket(7)).
 * Requests of one client are answered in order; it may send the next before the answer, and then waits in
 * send(2) for those ahead. A client cannot harm the core: requests, clients and unread answers are bounded, and
 * nothing here waits.
 *
 * Without the hook `right`, who can open the socket (root and its group, mode 0660) may order anything. */
#pragma once

#include "api/journal.h"
#include "api/peer.h"
#include "api/request.h"
#include "api/view.h"

#include <jansson.h>
#include <uv.h>

#define API_VERSION 1 /* goes up when a member is renamed or means something else */

#define API_REQUEST_SIZE_MAX (64 * 1024)       /* one line; so much is taken in ahead of an answer */
#define API_CLIENTS_MAX      32                /* at once; more are told so and closed */
#define API_UNREAD_MAX       (4 * 1024 * 1024) /* answers a client has not fetched, when it asks for more */
#define API_PATIENCE         span_s(30) /* a client that neither asks nor fetches for so long is dropped */
#define API_TEXT_SIZE        16384      /* of an explanation */

struct api;
struct api_reply;

enum api_right {
        API_MAY_NOTHING,
        API_MAY_LOOK,
        API_MAY_MOVE, /* what request_is_daily(), naming who wants it, wherever it is connected */
        API_MAY_ORDER,
};

struct api_hooks {
        /* Fills it with the present state; it comes zeroed. */
        void (*view)(void *user, struct view *ret_view);
        /* Why the group is where it is. 0, or a negative errno: then the text says why not. */
        int (*explain)(void *user, const char *group, char *text, size_t size);
        /* An order, well-formed but not yet judged: its names may be unknown. Starts carrying it out and
         * answers with api_reply_send(), during the call or later, exactly once.
         */
        void (*command)(void *user, const struct request *c, struct api_reply *reply);
        /* All that is watched: the answer to `checks`, a new reference. */
        json_t *(*checks)(void *user);
        /* What the directors of this node have in their tables: a new reference. NULL: it has none. */
        json_t *(*lvs)(void *user);
        /* What would happen if: cases, a new reference. 0, or a negative errno: then the text says why not. */
        int (*foresee)(void *user, const struct request *r, char *text, size_t size, json_t **ret_cases);
        /* The last `count` events of all nodes: answers with api_reply_events(), or api_reply_send() why not.
         */
        void (*gather)(void *user, int count, struct api_reply *reply);
        /* Of a daemon that is no node: the answer to `status`, a new reference, under `report_name`. It
         * answers nothing else, and the other hooks are NULL. NULL: a node. */
        json_t *(*report)(void *user);
        const char *report_name;
        /* What who has connected may do. NULL: everything. */
        enum api_right (*right)(void *user, const struct peer *who);
        /* Nobody orders here, whoever it is. */
        bool looks_only;
        /* Before `command`: who gives the order. May be NULL. */
        void (*ordered)(void *user, const struct request *c, const struct peer *by);
};

/* Listens on `path`, replacing a socket on which nobody listens any more. `hooks` is copied; `journal` must
 * outlive the api and may be NULL. Makes the process ignore SIGPIPE. 0, or a negative errno (-EADDRINUSE:
 * another core listens there). */
int api_new(uv_loop_t *loop, const char *path, const struct api_hooks *hooks, void *user,
            struct journal *journal, struct api **ret_api);
/* Lets everybody connect, for the hook `right` to judge, or root and its group alone (as it is at first). */
void api_open_to_all(struct api *api, bool all);
/* Closes everything and removes the socket; the loop must turn once more. Replies still owed may be sent
 * later and lead nowhere. */
void api_free(struct api *api);

/* Answers an order and frees `reply`. `error`: 0 done, or a negative errno, with the reason and what to do in
 * `text`. The client may have gone meanwhile. */
void api_reply_send(struct api_reply *reply, int error, const char *text);

/* Before api_reply_send(): the requested state is already in effect. A successful response gets "changed": false. */
void api_reply_unchanged(struct api_reply *reply);

/* Refuses a command with a more specific code than its errno would give, and frees `reply`. */
void api_reply_refuse(struct api_reply *reply, enum api_error code, const char *text);

/* Answers a command with `value` as the member `key`, and frees `reply`. Takes over the reference. */
void api_reply_object(struct api_reply *reply, const char *key, json_t *value);

/* The same for events: lists of them, the oldest first, and of the names of nodes that have not answered.
 * Takes over both references. */
void api_reply_events(struct api_reply *reply, json_t *events, json_t *silent);

/* Passes an event, which is in the journal already, to those who follow. */
void api_event(struct api *api, const struct view_event *e);

/* Whether somebody watches the view; if so, api_changed() shows it anew, soon. */
bool api_is_watched(const struct api *api);
void api_changed(struct api *api);
