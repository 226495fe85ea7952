/* Connects, sends one request and reads the response for the simple TCP check types in haven-checker. */
#include "monitor/check/types/common/tcp_request.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

int tcp_request_connect(struct tcp_request *c, const struct ip *ip, uint16_t port, const struct ip *source,
                        poller_ready_fn *on_ready)
{
        int fd = probe_connect(ip, port, source);
        int r = fd < 0 ? fd : poller_add(c->poller, &c->polled, fd, on_ready);

        if (r != 0 && fd >= 0)
                close(fd);
        return r;
}

bool tcp_request_send(struct tcp_request *c, const void *question, size_t n)
{
        if (send(c->polled.fd, question, n, MSG_NOSIGNAL | MSG_DONTWAIT) == -1) {
                tcp_request_fail(c, errno);
                return false;
        }
        c->connected = true;
        return true;
}

void tcp_request_read_response(struct tcp_request *c, tcp_response_fn *take)
{
        struct probe_result e = {0};
        char bytes[512];

        for (;;) {
                ssize_t n = recv(c->polled.fd, bytes, sizeof(bytes), MSG_DONTWAIT);

                if (n == -1 && errno == EAGAIN)
                        return;
                if (n == -1) {
                        tcp_request_fail(c, errno);
                        return;
                }
                if (take((struct probe *)c, bytes, (size_t)n, &e)) {
                        tcp_request_finish(c, &e);
                        return;
                }
        }
}

static void probe_free(struct tcp_request *c)
{
        poller_close_socket(c->poller, &c->polled);
        free(c); /* Also frees the enclosing struct probe. */
}

void tcp_request_finish(struct tcp_request *c, const struct probe_result *e)
{
        probe_done_fn *on_done = c->on_done;
        void *user = c->user;

        probe_free(c);
        on_done(user, e);
}

void tcp_request_fail(struct tcp_request *c, int error)
{
        tcp_request_finish(
                c, &(struct probe_result){.reason = reason_from_errno(error, c->connected), .detail = error});
}

void tcp_request_abort(struct probe *p, struct probe_result *ret_result)
{
        struct tcp_request *c = (struct tcp_request *)p;

        ret_result->reason = c->connected ? REASON_RESPONSE_TIMEOUT : REASON_CONNECT_TIMEOUT;
        probe_free(c);
}

bool tcp_request_is_connecting(const struct probe *p)
{
        return !((const struct tcp_request *)p)->connected;
}
