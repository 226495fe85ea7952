/* UDP requests with retransmission, for the check types of haven-checker. */
#include "monitor/check/types/common/udp_request.h"

#include "base/net/vrf.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define RETRANSMIT_INITIAL_MS 500 /* Retransmission intervals in milliseconds. */
#define RETRANSMIT_MAX_MS     4000

struct udp_request {
        uv_poll_t poll;
        uv_timer_t timer;
        int open_handle_count; /* The number of libuv handles not yet closed. The request is freed at 0. */
        int fd;
        uint64_t retransmit_ms;
        struct udp_request_setup setup;
        size_t n;
        uint8_t bytes[UDP_REQUEST_SIZE_MAX];
};

static void on_closed(uv_handle_t *handle)
{
        struct udp_request *q = handle->data;

        if (--q->open_handle_count == 0)
                free(q);
}

void udp_request_free(struct udp_request *q)
{
        uv_poll_stop(&q->poll);
        close(q->fd);
        uv_close((uv_handle_t *)&q->poll, on_closed);
        uv_close((uv_handle_t *)&q->timer, on_closed);
}

static void finish_request(struct udp_request *q, const struct probe_result *e)
{
        probe_done_fn *on_done = q->setup.on_done;
        void *user = q->setup.user;

        udp_request_free(q);
        on_done(user, e);
}

static void finish_with_errno(struct udp_request *q, int error)
{
        finish_request(q, &(struct probe_result){.reason = reason_from_errno(error, false), .detail = error});
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
        struct udp_request *q = poll->data;
        uint8_t bytes[UDP_REQUEST_SIZE_MAX];
        struct probe_result e = {0};
        ssize_t n = recv(q->fd, bytes, sizeof(bytes), MSG_DONTWAIT);

        if (n == -1 && errno != EAGAIN && errno != EINTR)
                finish_with_errno(q, errno);
        else if (n >= 0 && q->setup.on_response(q->setup.user, bytes, (size_t)n, &e))
                finish_request(q, &e);
}

static void on_send_timer(uv_timer_t *timer)
{
        struct udp_request *q = timer->data;

        if (send(q->fd, q->bytes, q->n, MSG_DONTWAIT | MSG_NOSIGNAL) == -1 && errno != EAGAIN &&
            errno != EINTR) {
                finish_with_errno(q, errno);
                return;
        }
        uv_timer_start(timer, on_send_timer, q->retransmit_ms, 0);
        q->retransmit_ms =
                2 * q->retransmit_ms < RETRANSMIT_MAX_MS ? 2 * q->retransmit_ms : RETRANSMIT_MAX_MS;
}

void udp_request_send(struct udp_request *q, const void *bytes, size_t n)
{
        assert(n <= sizeof(q->bytes));
        memcpy(q->bytes, bytes, n);
        q->n = n;
        q->retransmit_ms = RETRANSMIT_INITIAL_MS;
        uv_poll_start(&q->poll, UV_READABLE, on_readable);
        /* Send from a timer instead of directly, so that a send error cannot call `on_done` before this
         * function has returned. */
        uv_timer_start(&q->timer, on_send_timer, 0, 0);
}

int udp_request_local_address(const struct udp_request *q, struct ip *ret_ip, uint16_t *ret_port)
{
        struct sockaddr_storage own = {0};
        socklen_t size = sizeof(own);

        if (getsockname(q->fd, (struct sockaddr *)&own, &size) == -1)
                return -errno;
        *ret_ip = (struct ip){0};
        *ret_port = ip_from_sockaddr((struct sockaddr *)&own, ret_ip);
        return 0;
}

static int open_connected_socket(const struct config_check *c)
{
        struct sockaddr_storage to, from;
        socklen_t size = ip_to_sockaddr(&c->ip, c->port, &to);
        int fd = socket(c->ip.family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

        if (fd == -1)
                return -errno;
        if (vrf_bind(fd, vrf_for_local_address(&c->source)) == -1 ||
            (c->source.family &&
             bind(fd, (struct sockaddr *)&from, ip_to_sockaddr(&c->source, 0, &from)) == -1) ||
            connect(fd, (struct sockaddr *)&to, size) == -1) {
                int error = errno;
                close(fd);
                return -error;
        }
        return fd;
}

int udp_request_new(uv_loop_t *loop, const struct udp_request_setup *setup, struct udp_request **ret_question)
{
        struct udp_request *q = calloc(1, sizeof(*q));
        int r;

        if (q == NULL)
                return -ENOMEM;
        q->setup = *setup;
        q->fd = open_connected_socket(setup->check);
        r = q->fd < 0 ? q->fd : uv_poll_init(loop, &q->poll, q->fd);
        if (r != 0) {
                if (q->fd >= 0)
                        close(q->fd);
                free(q);
                return r;
        }
        uv_timer_init(loop, &q->timer);
        q->open_handle_count = 2;
        q->poll.data = q->timer.data = q;
        *ret_question = q;
        return 0;
}
