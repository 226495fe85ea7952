/* Shared code for the check types that send one request over TCP, using haven-checker's poller. A struct
 * tcp_request must be the first member of the check type's struct probe, because this code frees the probe
 * through that member. */
#pragma once

#include "monitor/check/probe.h"

struct tcp_request {
        struct polled_socket polled;
        struct poller *poller;
        bool connected; /* Connected, and the request has been sent. */
        probe_done_fn *on_done;
        void *user;
};

/* Polls `fd`, a connecting socket or a negative errno, and takes ownership of it. The caller has set
 * `poller`, `on_done` and `user`. Returns 0, or frees the enclosing probe and returns a negative errno. */
[[nodiscard]] int tcp_request_start(struct tcp_request *request, int fd, poller_ready_fn *on_ready,
                                    struct probe **ret_probe);
/* Sends the request. Call this from the first call of `on_ready`. The request must be small enough to fit
 * into the buffer of a new socket. Returns false if the connection has failed; the probe has then been ended
 * and freed. */
bool tcp_request_send(struct tcp_request *request, const void *question, size_t n);

/* Processes the next part of a short response. `n` is 0 if the server has closed the connection. Returns true
 * if the probe is complete, with the result in `result`. */
typedef bool tcp_response_fn(struct probe *p, const char *bytes, size_t n, struct probe_result *result);
/* Reads until the socket would block or the probe has ended. */
void tcp_request_read_response(struct tcp_request *request, tcp_response_fn *take);

/* tcp_request_finish() ends the probe with the result `result`, and tcp_request_fail() ends it with a socket
 * error. Both functions free the probe and then call `on_done`. */
void tcp_request_finish(struct tcp_request *request, const struct probe_result *result);
void tcp_request_fail(struct tcp_request *request, int error); /* `error` is a positive errno. */

/* Implementations of `abort` and `is_connecting` for struct probe_ops. */
void tcp_request_abort(struct probe *p, struct probe_result *ret_result);
bool tcp_request_is_connecting(const struct probe *p);
