/* A client's connection to havend's control socket: a blocking socket that carries JSON lines in both
 * directions. `haven`, haven-admin and haven-ldirectord use it. */
#pragma once

#include "base/instant.h"

#include <jansson.h>

/* Time allowed for a new haven-core to start listening after a restart or upgrade. */
#define CORE_RESTART_TIMEOUT span_s(2)

struct control_connection {
        int fd; /* -1 if not connected */
        char *input;
        size_t used;
        size_t capacity;
};

/* Connects to havend as havend_connect() does (daemon_status.h). A user who may not use the control socket gets
 * the read-only socket, on which havend answers queries and refuses commands. Returns 0 or a positive errno. */
int connection_open(struct control_connection *ret_connection, const char *path, span timeout);
/* Closes the socket, if there is one, and frees the input buffer. */
void connection_close(struct control_connection *c);

/* Sends a JSON request to havend, and releases the caller's reference to `request`. Returns 0 or a negative
 * errno. */
int connection_send(struct control_connection *c, json_t *request);

/* Waits for data, and appends it to the input buffer. Returns 0, -ENODATA if havend has closed the
 * connection, -EAGAIN if the timeout from connection_set_timeout() has expired, or another negative
 * errno. */
[[nodiscard]] int connection_read_into_buffer(struct control_connection *c);
/* Parses the next complete line of the input buffer, and returns it as a new JSON reference. Returns NULL if
 * no line is complete yet. If the line is not valid JSON, returns NULL and sets *ret_bad. */
json_t *connection_next_line(struct control_connection *c, bool *ret_bad);
/* Sets the timeout of connection_read_into_buffer(). 0 means no timeout. */
void connection_set_timeout(struct control_connection *c, int seconds);

/* Waits for the next line, and stores it in *ret_line as a new reference, or NULL on failure. Returns 0,
 * -EBADMSG if the line is not valid JSON, or an error of connection_read_into_buffer(). */
int connection_receive(struct control_connection *c, json_t **ret_line);
/* Sends `request`, releases the caller's reference to it, and returns the response as a new reference.
 * Returns NULL after any error, or if havend sends nothing for `timeout_s` seconds. */
json_t *connection_request(struct control_connection *c, json_t *request, int timeout_s);
