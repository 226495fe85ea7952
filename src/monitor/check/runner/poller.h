/* Polls the short-lived sockets that most probes in haven-checker use.
 *
 * libuv takes about eight system calls to register and unregister a socket. This poller registers a socket
 * once, for both directions and edge-triggered (EPOLLET in epoll(7)), and closing the socket unregisters it.
 * libuv polls only the epoll descriptor, and ready sockets are handled in batches. */
#pragma once

#include <stdint.h>
#include <uv.h>

struct poller;
struct polled_socket;

/* Called when the socket is ready. `events` are the epoll(7) events since the last call. Polling is
 * edge-triggered, so the callback must read until no data is left. A read that does not fill the buffer shows
 * that no data is left. If `events` includes EPOLLRDHUP, EPOLLHUP or EPOLLERR, however, the callback must
 * read on until it gets the EOF or the error. */
typedef void poller_ready_fn(struct polled_socket *polled, uint32_t events);

/* A socket that is registered with the poller. The code that uses the socket embeds this struct in its
 * own. */
struct polled_socket {
        poller_ready_fn *on_ready;
        int fd;
};

/* Creates a poller on the event loop. Returns 0 or a negative errno. */
[[nodiscard]] int poller_new(uv_loop_t *loop, struct poller **ret_poller);
/* Frees the poller. All its sockets must have been closed. Afterwards the event loop must run once more, so
 * that libuv can close the handle. */
void poller_free(struct poller *p);

/* Takes ownership of `fd`, and calls `on_ready` from the event loop when it is ready. Returns 0 or a negative
 * errno. On error, the caller still owns `fd`. */
[[nodiscard]] int poller_add(struct poller *p, struct polled_socket *polled, int fd,
                             poller_ready_fn *on_ready);
/* Requests another call of `on_ready` if the socket is still ready. Polling is edge-triggered, so a callback
 * that leaves data unread must call this. */
void poller_rearm(struct poller *p, struct polled_socket *polled);
/* Closes the socket. `on_ready` is not called again. */
void poller_close_socket(struct poller *p, struct polled_socket *polled);
