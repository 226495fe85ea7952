/* One connection to the control socket: input buffering, output and per-client limits. Private to src/api. */
#pragma once

#include "api/api.h"

#include <jansson.h>

enum api_subscription { SUBSCRIPTION_NONE, SUBSCRIPTION_EVENTS, SUBSCRIPTION_STATUS };

struct api_client {
        struct api *api;
        struct peer_credentials peer;
        enum api_access access;
        uv_pipe_t pipe;
        char *input; /* Received bytes that have not been processed yet. */
        size_t input_used;
        size_t input_capacity;
        struct api_reply *reply; /* The pending reply of the command in progress, or NULL. */
        enum api_subscription subscription;
        /* Idle time: the time since the client last sent or read anything. Time during which the event loop
         * was not running is not counted. */
        span idle_time;
        bool processing_input; /* api_client_process_input() is running. Used to detect a recursive call. */
        bool read_paused; /* Reading is paused, because the input buffer is full of unanswered requests. */
        bool input_ended; /* No more requests will arrive. Close once all responses have been sent. */
        bool closing;
};

struct api_reply {
        struct api_client *client; /* NULL if the client has disconnected. */
        bool unchanged;
        struct api *api; /* set only for a command, which is then in `command` */
        struct request command;
};

/* Accepts the pending connection on `server`. Returns NULL on failure. */
struct api_client *api_client_accept(struct api *api, uv_stream_t *server);
/* Closes the connection immediately and discards unsent responses. The event loop frees the client later.
 * Repeated calls are safe. */
void api_client_close(struct api_client *c);
/* Processes the complete lines in the input buffer, and stops at a command whose reply is still pending. */
void api_client_process_input(struct api_client *c);
/* Sends an error response, and closes the connection once the response has been written. */
void api_client_reject(struct api_client *c, enum api_error code, const char *why);
/* Sends `json` as one line. Takes over the reference to `json`. */
void api_client_send(struct api_client *c, json_t *json);
void api_client_send_bytes(struct api_client *c, const char *bytes, size_t n);
/* Resets the idle time, because the client has sent a request or read a response. */
void api_client_reset_idle_time(struct api_client *c);
/* Adds `passed` to the client's idle time, and disconnects the client when the idle time reaches
 * API_IDLE_TIMEOUT. A client is not disconnected while it waits for a response or for subscribed updates,
 * provided that it has read all output so far. `passed` is the nominal timer interval rather than the
 * measured time, so that a hang of this process does not count against the client. */
void api_client_check_idle_timeout(struct api_client *c, span passed);

/* Handles one request line. This function and the next are implemented in api.c. */
void api_handle_request(struct api *api, struct api_client *c, const char *line, size_t n);
/* Removes the client from the table of connected clients. */
void api_remove_client(struct api *api, struct api_client *c);
