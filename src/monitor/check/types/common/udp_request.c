/* UDP requests with retransmission, for the check types of haven-checker. */
#include "monitor/check/types/common/udp_request.h"

#include "base/cleanup.h"
#include "base/handle.h"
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
        struct loop_timer *timer;
        int fd;
        int64_t retransmit_ms;
        struct udp_request_setup setup;
        size_t n;
        uint8_t bytes[UDP_REQUEST_SIZE_MAX];
};

void udp_request_free(struct udp_request *request)
{
        loop_timer_free(request->timer);
        uv_close((uv_handle_t *)&request->poll, loop_free_handle_data);
        close(request->fd);
}

static void finish_request(struct udp_request *request, const struct probe_result *result)
{
        probe_done_fn *on_done = request->setup.on_done;
        void *user = request->setup.user;

        udp_request_free(request);
        on_done(user, result);
}

static void finish_with_errno(struct udp_request *request, int error)
{
        finish_request(request,
                       &(struct probe_result){.reason = reason_from_errno(error, false), .detail = error});
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
        struct udp_request *request = poll->data;
        uint8_t bytes[UDP_REQUEST_SIZE_MAX];
        struct probe_result e = {0};
        ssize_t n = recv(request->fd, bytes, sizeof(bytes), MSG_DONTWAIT);

        if (n == -1 && errno != EAGAIN && errno != EINTR)
                finish_with_errno(request, errno);
        else if (n >= 0 && request->setup.on_response(request->setup.user, bytes, (size_t)n, &e))
                finish_request(request, &e);
}

static void on_send_timer(void *user)
{
        struct udp_request *request = user;

        if (send(request->fd, request->bytes, request->n, MSG_DONTWAIT | MSG_NOSIGNAL) == -1 &&
            errno != EAGAIN && errno != EINTR) {
                finish_with_errno(request, errno);
                return;
        }
        loop_timer_start(request->timer, span_ms(request->retransmit_ms), SPAN_ZERO);
        request->retransmit_ms = 2 * request->retransmit_ms < RETRANSMIT_MAX_MS ? 2 * request->retransmit_ms
                                                                                : RETRANSMIT_MAX_MS;
}

void udp_request_send(struct udp_request *request, const void *bytes, size_t n)
{
        assert(n <= sizeof(request->bytes));
        memcpy(request->bytes, bytes, n);
        request->n = n;
        request->retransmit_ms = RETRANSMIT_INITIAL_MS;
        uv_poll_start(&request->poll, UV_READABLE, on_readable);
        /* Send from a timer instead of directly, so that a send error cannot call `on_done` before this
         * function has returned. */
        loop_timer_start(request->timer, SPAN_ZERO, SPAN_ZERO);
}

int udp_request_local_address(const struct udp_request *request, struct ip *ret_ip, uint16_t *ret_port)
{
        struct sockaddr_storage own = {0};
        socklen_t size = sizeof(own);

        if (getsockname(request->fd, (struct sockaddr *)&own, &size) == -1)
                return -errno;
        *ret_ip = (struct ip){0};
        *ret_port = ip_from_sockaddr((struct sockaddr *)&own, ret_ip);
        return 0;
}

static int open_connected_socket(const struct config_check *c)
{
        struct sockaddr_storage to, from;
        socklen_t size = ip_to_sockaddr(&c->ip, c->port, &to);
        auto_close int fd = socket(c->ip.family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

        if (fd == -1)
                return -errno;
        if (vrf_bind(fd, vrf_for_local_address(&c->source)) == -1 ||
            (c->source.family &&
             bind(fd, (struct sockaddr *)&from, ip_to_sockaddr(&c->source, 0, &from)) == -1) ||
            connect(fd, (struct sockaddr *)&to, size) == -1)
                return -errno;
        return take_fd(&fd);
}

int udp_request_new(uv_loop_t *loop, const struct udp_request_setup *setup, struct udp_request **ret_request)
{
        struct udp_request *request = calloc(1, sizeof(*request));
        int r;

        if (request == nullptr)
                return -ENOMEM;
        request->setup = *setup;
        request->timer = loop_timer_new(loop, on_send_timer, request);
        request->fd = request->timer == nullptr ? -ENOMEM : open_connected_socket(setup->check);
        r = request->fd < 0 ? request->fd : uv_poll_init(loop, &request->poll, request->fd);
        if (r != 0) {
                loop_timer_free(request->timer);
                cleanup_close(&request->fd);
                free(request);
                return r;
        }
        request->poll.data = request;
        *ret_request = request;
        return 0;
}
