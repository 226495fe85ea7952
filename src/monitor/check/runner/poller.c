/* An edge-triggered epoll instance inside haven-checker's libuv event loop. */
#include "monitor/check/runner/poller.h"

#include "base/cleanup.h"
#include "base/handle.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

#define EVENTS_PER_ITERATION 64
#define SOCKET_EVENT_MASK    (EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET)

struct poller {
        uv_poll_t poll;
        int epoll;
        /* The events from the latest epoll_wait(). `data.ptr` is NULL if the socket has since been closed. */
        struct epoll_event event[EVENTS_PER_ITERATION];
        int current, count;
};

static void on_events(uv_poll_t *poll, int status, int events)
{
        struct poller *p = poll->data;

        p->count = epoll_wait(p->epoll, p->event, EVENTS_PER_ITERATION, 0);
        for (p->current = 0; p->current < p->count; p->current++) {
                struct polled_socket *polled = p->event[p->current].data.ptr;

                if (polled != nullptr)
                        polled->on_ready(polled, p->event[p->current].events);
        }
        p->count = 0;
}

int poller_new(uv_loop_t *loop, struct poller **ret_poller)
{
        struct poller *p = calloc(1, sizeof(*p));
        int r;

        if (p == nullptr)
                return -ENOMEM;
        p->epoll = epoll_create1(EPOLL_CLOEXEC);
        r = p->epoll == -1 ? -errno : uv_poll_init(loop, &p->poll, p->epoll);
        if (r != 0) {
                cleanup_close(&p->epoll);
                free(p);
                return r;
        }
        p->poll.data = p;
        uv_poll_start(&p->poll, UV_READABLE, on_events);
        *ret_poller = p;
        return 0;
}

void poller_free(struct poller *p)
{
        if (p == nullptr)
                return;
        uv_close((uv_handle_t *)&p->poll, loop_free_handle_data);
        close(p->epoll);
}

int poller_add(struct poller *p, struct polled_socket *polled, int fd, poller_ready_fn *on_ready)
{
        struct epoll_event wanted = {.events = SOCKET_EVENT_MASK, .data.ptr = polled};

        *polled = (struct polled_socket){.on_ready = on_ready, .fd = fd};
        return epoll_ctl(p->epoll, EPOLL_CTL_ADD, fd, &wanted) == -1 ? -errno : 0;
}

void poller_rearm(struct poller *p, struct polled_socket *polled)
{
        struct epoll_event wanted = {.events = SOCKET_EVENT_MASK, .data.ptr = polled};

        /* Registering the same events again makes epoll report a socket that is still ready once more. The
         * result is ignored, because EPOLL_CTL_MOD needs no memory and cannot fail here. */
        (void)epoll_ctl(p->epoll, EPOLL_CTL_MOD, polled->fd, &wanted);
}

void poller_close_socket(struct poller *p, struct polled_socket *polled)
{
        /* No other descriptor refers to the socket, so closing it also removes it from the epoll instance. */
        close(polled->fd);
        for (int i = p->current + 1; i < p->count; i++)
                if (p->event[i].data.ptr == polled)
                        p->event[i].data.ptr = nullptr;
}
