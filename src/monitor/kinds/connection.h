/* connection.h - what kinds have in common that put one question to a server over TCP, by a socket of the poller's. It is
 * the first member of their struct probe, and ends with it. */
#pragma once

#include "monitor/probe.h"

struct connection {
        struct polled polled;
        struct poller *poller;
        bool connected; /* and the question is on its way */
        probe_done_fn *on_done;
        void *user;
};

/* From a `c` that is filled in. 0; or a negative errno: the probe is still the caller's. */
int connection_open(struct connection *c, const struct ip *ip, uint16_t port, const struct ip *source,
                    poller_fn *on_ready);
/* For the first call of `on_ready`. So little always fits a fresh socket. False when the connection has failed, which shows
 * at its first use: that has ended the probe. */
bool connection_ask(struct connection *c, const void *question, size_t n);

/* Takes what has come, of a short answer; `n` 0: the server has closed it. True: `ending` tells how the probe ends. */
typedef bool connection_take_fn(struct probe *p, const char *bytes, size_t n, struct ending *ending);
/* Reads until there is no more for now, or it is over. */
void connection_hear(struct connection *c, connection_take_fn *take);

/* Each frees the probe. */
void connection_over(struct connection *c, const struct ending *e);
void connection_failed(struct connection *c, int error); /* an errno */

/* For struct probe_kind. */
void connection_cut(struct probe *p, struct ending *ret_ending);
bool connection_connects(const struct probe *p);
