/* One connection to the control socket: input buffering, output and per-client limits. Private to src/api. */
#pragma once

#include "api/api.h"

#include <jansson.h>

enum client_follows { FOLLOWS_NOTHING, FOLLOWS_EVENTS, FOLLOWS_VIEWS };

struct client {
        struct api *api;
        struct peer peer;
        enum api_right right;
        uv_pipe_t pipe;
        char *input; /* Received bytes that have not been processed yet. */
        size_t input_used;
        size_t input_room;
        struct api_reply *reply; /* The pending reply of the command in progress, or NULL. */
        enum client_follows follows;
        /* Idle time: the time since the client last sent or read anything. Time during which the event loop
         * was not running is not counted. */
        span quiet;
        bool working; /* client_work() is running. */
        bool stopped; /* Reading is paused, because the input buffer is full of unanswered requests. */
        bool ended;   /* No more requests will arrive. Close once all responses have been sent. */
        bool closing;
};

struct api_reply {
        struct client *client; /* NULL if the client has disconnected. */
        bool unchanged;
};

/* Accepts the pending connection on `server`. Returns NULL on failure. */
struct client *client_new(struct api *api, uv_stream_t *server);
/* Closes the connection immediately and discards unsent responses. The event loop frees the client later.
 * Repeated calls are safe. */
void client_drop(struct client *c);
/* Processes the complete lines in the input buffer, and stops at a command whose reply is still pending. */
void client_work(struct client *c);
/* Sends an error response, and closes the connection once the response has been written. */
void client_refuse(struct client *c, enum api_error code, const char *why);
/* Sends `json` as one line. Takes over the reference to `json`. */
void client_send(struct client *c, json_t *json);
void client_send_bytes(struct client *c, const char *bytes, size_t n);
/* Resets the idle time, because the client has sent a request or read a response. */
void client_is_active(struct client *c);
/* Adds `passed` to the client's idle time, and disconnects the client when the idle time reaches
 * API_PATIENCE. A client is not disconnected while it waits for a response or for subscribed updates,
 * provided that it has read all output so far. `passed` is the nominal timer interval rather than the
 * measured time, so that a hang of this process does not count against the client. */
void client_check_patience(struct client *c, span passed);

/* Handles one request line. This function and the next are implemented in api.c. */
void api_answer(struct api *api, struct client *c, const char *line, size_t n);
/* Removes the client from the table of connected clients. */
void api_forget(struct api *api, struct client *c);
