/* Connects c-ares to libuv, for host name lookups and `dns` checks in haven-checker. */
#include "monitor/check/runner/dns_loop.h"

#include "base/handle.h"

#include <errno.h>
#include <stdlib.h>

/* One socket of c-ares. It is freed one event loop iteration after it is closed. */
struct dns_loop_socket {
        uv_poll_t poll;
        struct dns_loop *loop;
        ares_socket_t fd;
};

static void on_timer(uv_timer_t *timer)
{
        struct dns_loop *l = timer->data;

        ares_process_fd(l->channel, ARES_SOCKET_BAD, ARES_SOCKET_BAD);
        l->on_processed(l->user);
}

static void on_ready(uv_poll_t *poll, int status, int events)
{
        struct dns_loop_socket *s = poll->data;
        struct dns_loop *l = s->loop;
        bool failed = status < 0;

        if (l->on_readable != nullptr && !failed && (events & UV_READABLE) != 0)
                l->on_readable(l->user, s->fd);
        ares_process_fd(l->channel, failed || (events & UV_READABLE) != 0 ? s->fd : ARES_SOCKET_BAD,
                        failed || (events & UV_WRITABLE) != 0 ? s->fd : ARES_SOCKET_BAD);
        l->on_processed(l->user);
}

static struct dns_loop_socket **find_socket_slot(struct dns_loop *l, ares_socket_t fd)
{
        struct dns_loop_socket **free_place = nullptr;

        for (size_t i = 0; i < DNS_LOOP_SOCKETS_MAX; i++) {
                if (l->socket[i] != nullptr && l->socket[i]->fd == fd)
                        return &l->socket[i];
                if (l->socket[i] == nullptr)
                        free_place = &l->socket[i];
        }
        return free_place;
}

static struct dns_loop_socket *new_polled_socket(struct dns_loop *l, ares_socket_t fd)
{
        struct dns_loop_socket *s = calloc(1, sizeof(*s));

        if (s == nullptr)
                return nullptr;
        if (uv_poll_init(l->timer.loop, &s->poll, fd) != 0) {
                free(s);
                return nullptr;
        }
        s->loop = l;
        s->fd = fd;
        s->poll.data = s;
        return s;
}

static void on_socket_state(void *user, ares_socket_t fd, int readable, int writable)
{
        struct dns_loop *l = user;
        struct dns_loop_socket **place = find_socket_slot(l, fd), *s = place == nullptr ? nullptr : *place;

        if (!readable && !writable) {
                if (s == nullptr)
                        return;
                uv_close((uv_handle_t *)&s->poll, loop_free_handle_data);
                *place = nullptr;
                return;
        }
        if (place == nullptr)
                /* All DNS_LOOP_SOCKETS_MAX slots are in use. c-ares never needs that many; if it did, the
                 * query would time out. */
                return;
        if (s == nullptr)
                s = *place = new_polled_socket(l, fd);
        if (s != nullptr)
                uv_poll_start(&s->poll, (readable ? UV_READABLE : 0) | (writable ? UV_WRITABLE : 0),
                              on_ready);
}

int dns_loop_status_to_errno(int status)
{
        return status == ARES_SUCCESS ? 0 : status == ARES_ENOMEM ? -ENOMEM : -EINVAL;
}

int dns_loop_open(struct dns_loop *l, uv_loop_t *loop, struct ares_options *options, int mask,
                  dns_loop_processed_fn *on_turn, void *user)
{
        *l = (struct dns_loop){.on_processed = on_turn, .user = user};
        uv_timer_init(loop, &l->timer);
        l->timer.data = l;
        options->sock_state_cb = on_socket_state;
        options->sock_state_cb_data = l;
        return dns_loop_status_to_errno(
                ares_init_options(&l->channel, options, mask | ARES_OPT_SOCK_STATE_CB));
}

void dns_loop_arm_timer(struct dns_loop *l)
{
        struct timeval left, *at = ares_timeout(l->channel, nullptr, &left);

        if (at != nullptr)
                uv_timer_start(&l->timer, on_timer,
                               (uint64_t)at->tv_sec * 1000 + (uint64_t)at->tv_usec / 1000 + 1, 0);
}

void dns_loop_wake(struct dns_loop *l, span delay)
{
        uv_timer_start(&l->timer, on_timer, delay.us > 0 ? (uint64_t)span_to_ms(delay) + 1 : 0, 0);
}

void dns_loop_close(struct dns_loop *l, uv_close_cb on_closed, void *owner)
{
        if (l->channel != nullptr)
                ares_destroy(l->channel); /* Closes the sockets through on_socket_state(). */
        l->timer.data = owner;
        uv_close((uv_handle_t *)&l->timer, on_closed);
}
