/* Runs a c-ares channel on haven-checker's event loop, by polling its sockets and running its timer. */
#pragma once

#include "base/instant.h"

#include <ares.h>
#include <uv.h>

#define DNS_LOOP_SOCKETS_MAX 8

struct dns_loop_socket;

/* Called whenever c-ares has finished processing a socket event or a timeout, which may have completed
 * queries. c-ares has already returned at that point, so the callback may close the channel. */
typedef void dns_loop_processed_fn(void *user);

struct dns_loop {
        ares_channel channel;
        uv_timer_t timer;
        struct dns_loop_socket *socket[DNS_LOOP_SOCKETS_MAX];
        dns_loop_processed_fn *on_processed;
        void *user;
        /* Optional; set after dns_loop_open(). Called before c-ares reads from a socket. */
        void (*on_readable)(void *user, ares_socket_t fd);
};

/* Opens a c-ares channel. `options` and `mask` are as for ares_init_options(3), except that this function
 * sets `sock_state_cb`. Returns 0 or a negative errno. dns_loop_close() must be called in either case. */
[[nodiscard]] int dns_loop_open(struct dns_loop *l, uv_loop_t *loop, struct ares_options *options, int mask,
                                dns_loop_processed_fn *on_turn, void *user);
/* Sets the timer for the next timeout of c-ares. Call this after starting queries, and from the
 * `on_processed` callback unless that closes the channel. */
void dns_loop_arm_timer(struct dns_loop *l);
/* Schedules a call of the `on_processed` callback from the event loop, instead of the next timeout of c-ares.
 * Use SPAN_ZERO if a query has completed immediately. */
void dns_loop_wake(struct dns_loop *l, span delay);
/* Closes the c-ares channel. The callbacks of pending queries run during this call, with ARES_EDESTRUCTION.
 * `l` may be freed in `on_closed`, which receives `owner` as the handle's data. */
void dns_loop_close(struct dns_loop *l, uv_close_cb on_closed, void *owner);

/* Converts the status of a c-ares setup function to 0 or a negative errno. */
[[nodiscard]] int dns_loop_status_to_errno(int status);
