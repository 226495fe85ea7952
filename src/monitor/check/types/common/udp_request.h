/* Sends one UDP request to one server, and retransmits it until a usable response arrives. The `radius` and
 * `sip` check types use this.
 *
 * The retransmission intervals are 500 ms, 1 s, 2 s and then 4 s (RFC 3261 17.1.2.2; RFC 2865 2.5 leaves them
 * to the client). The socket is connected, so it receives only from that server and reports an error if the
 * port is closed. */
#pragma once

#include "monitor/check/probe.h"

#define QUESTION_MAX 4096 /* Maximum size of a request or a response, in bytes. */

struct question;

/* Processes a received datagram. Returns true with the result in `ret_ending`, or false to ignore the
 * datagram and keep waiting. */
typedef bool question_heard_fn(void *user, const uint8_t *bytes, size_t n, struct ending *ret_ending);

struct question_setup {
        const struct config_check *check; /* Supplies the destination and the source address. */
        question_heard_fn *on_heard;
        probe_done_fn *on_done; /* Called once, after the request has been freed. */
        void *user;             /* Passed to both callbacks. */
};

/* Creates the socket without sending anything. Returns 0 or a negative errno. */
int question_new(uv_loop_t *loop, const struct question_setup *setup, struct question **ret_question);
/* Gets the local address and port of the socket. Returns 0 or a negative errno. */
int question_source(const struct question *q, struct ip *ret_ip, uint16_t *ret_port);
/* Copies the request and starts sending it. */
void question_ask(struct question *q, const void *bytes, size_t n);
/* Cancels the request without calling `on_done`. */
void question_free(struct question *q);
