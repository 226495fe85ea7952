/* Shared code for the check types that send one request over TCP, using haven-checker's poller. struct
 * connection must be the first member of the type's struct probe, and is freed with it. */
#pragma once

#include "monitor/check/probe.h"

struct connection {
        struct polled polled;
        struct poller *poller;
        bool connected; /* Connected, and the request has been sent. */
        probe_done_fn *on_done;
        void *user;
};

/* Starts connecting. The caller must have set `poller`, `on_done` and `user`. Returns 0 or a negative errno.
 * On error, the caller still owns the probe. */
int connection_open(struct connection *c, const struct ip *ip, uint16_t port, const struct ip *source,
                    poller_fn *on_ready);
/* Sends the request. Call this from the first call of `on_ready`. The request must be small enough to fit
 * into the buffer of a new socket. Returns false if the connection has failed; the probe has then been ended
 * and freed. */
bool connection_ask(struct connection *c, const void *question, size_t n);

/* Processes the next part of a short response. `n` is 0 if the server has closed the connection. Returns true
 * if the probe is complete, with the result in `ending`. */
typedef bool connection_take_fn(struct probe *p, const char *bytes, size_t n, struct ending *ending);
/* Reads until the socket would block or the probe has ended. */
void connection_hear(struct connection *c, connection_take_fn *take);

/* connection_over() ends the probe with the result `e`, and connection_failed() ends it with a socket error.
 * Both functions free the probe and then call `on_done`. */
void connection_over(struct connection *c, const struct ending *e);
void connection_failed(struct connection *c, int error); /* `error` is a positive errno. */

/* Implementations of `cut` and `connects` for struct probe_kind. */
void connection_cut(struct probe *p, struct ending *ret_ending);
bool connection_connects(const struct probe *p);
