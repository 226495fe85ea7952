/* Sends one UDP request to one server, and retransmits it until a usable response arrives. The `radius` and
 * `sip` check types use this.
 *
 * The retransmission intervals are 500 ms, 1 s, 2 s and then 4 s (RFC 3261 17.1.2.2; RFC 2865 2.5 leaves them
 * to the client). The socket is connected, so it receives only from that server and reports an error if the
 * port is closed. */
#pragma once

#include "monitor/check/probe.h"

#define UDP_REQUEST_SIZE_MAX 4096 /* Maximum size of a request or a response, in bytes. */

struct udp_request;

/* Processes a received datagram. Returns true with the result in `ret_result`, or false to ignore the
 * datagram and keep waiting. */
typedef bool udp_response_fn(void *user, const uint8_t *bytes, size_t n, struct probe_result *ret_result);

struct udp_request_setup {
        const struct config_check *check; /* Supplies the destination and the source address. */
        udp_response_fn *on_response;
        probe_done_fn *on_done; /* Called once, after the request has been freed. */
        void *user;             /* Passed to `on_response` and `on_done`. */
};

/* Creates the socket without sending anything. Returns 0 or a negative errno. */
[[nodiscard]] int udp_request_new(uv_loop_t *loop, const struct udp_request_setup *setup,
                                  struct udp_request **ret_request);
/* Gets the local address and port of the socket. Returns 0 or a negative errno. */
[[nodiscard]] int udp_request_local_address(const struct udp_request *request, struct ip *ret_ip,
                                            uint16_t *ret_port);
/* Copies the request and starts sending it. */
void udp_request_send(struct udp_request *request, const void *bytes, size_t n);
/* Cancels the request without calling `on_done`. */
void udp_request_free(struct udp_request *request);
