/* Runs a c-ares channel on haven-checker's event loop, by polling its sockets and running its timer. */
#pragma once

#include <ares.h>
#include <stdbool.h>
#include <uv.h>

#define ARES_SOCKETS_MAX 8

struct ares_watched;

/* Called after each call from the event loop into c-ares, which may have run query callbacks. It is not
 * called from within c-ares, so it may close the channel. */
typedef void ares_turn_fn(void *user);

struct ares_loop {
        ares_channel channel;
        uv_timer_t timer;
        struct ares_watched *socket[ARES_SOCKETS_MAX];
        ares_turn_fn *on_turn;
        void *user;
        /* Optional; set after ares_loop_open(). Called before c-ares reads from a socket. */
        void (*on_readable)(void *user, ares_socket_t fd);
};

/* Opens the channel. `options` and `mask` are as for ares_init_options(3), except that this function sets
 * `sock_state_cb`. Returns 0 or a negative errno. ares_loop_close() must be called in either case. */
int ares_loop_open(struct ares_loop *l, uv_loop_t *loop, struct ares_options *options, int mask,
                   ares_turn_fn *on_turn, void *user);
/* Sets the timer for the next timeout of c-ares. Call this after starting queries, and in every `on_turn`
 * that does not close the channel. */
void ares_loop_wait(struct ares_loop *l);
/* Schedules a call of `on_turn` from the event loop. Use this if a query has completed immediately. */
void ares_loop_wake(struct ares_loop *l);
/* Closes the channel. The callbacks of pending queries run during this call, with ARES_EDESTRUCTION. `l` may
 * be freed in `on_closed`, which receives `owner` as the handle's data. */
void ares_loop_close(struct ares_loop *l, uv_close_cb on_closed, void *owner);

/* Converts the status of a c-ares setup function to 0 or a negative errno. */
int ares_failure(int status);
