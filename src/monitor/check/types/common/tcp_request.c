/* Connects, sends one request and reads the response for the simple TCP check types in haven-checker. */
#include "monitor/check/types/common/tcp_request.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

int connection_open(struct connection *c, const struct ip *ip, uint16_t port, const struct ip *source,
                    poller_fn *on_ready)
{
        int fd = probe_connect(ip, port, source);
        int r = fd < 0 ? fd : poller_add(c->poller, &c->polled, fd, on_ready);

        if (r != 0 && fd >= 0)
                close(fd);
        return r;
}

bool connection_ask(struct connection *c, const void *question, size_t n)
{
        if (send(c->polled.fd, question, n, MSG_NOSIGNAL | MSG_DONTWAIT) == -1) {
                connection_failed(c, errno);
                return false;
        }
        c->connected = true;
        return true;
}

void connection_hear(struct connection *c, connection_take_fn *take)
{
        struct ending e = {0};
        char bytes[512];

        for (;;) {
                ssize_t n = recv(c->polled.fd, bytes, sizeof(bytes), MSG_DONTWAIT);

                if (n == -1 && errno == EAGAIN)
                        return;
                if (n == -1) {
                        connection_failed(c, errno);
                        return;
                }
                if (take((struct probe *)c, bytes, (size_t)n, &e)) {
                        connection_over(c, &e);
                        return;
                }
        }
}

static void probe_free(struct connection *c)
{
        poller_close(c->poller, &c->polled);
        free(c); /* Also frees the enclosing struct probe. */
}

void connection_over(struct connection *c, const struct ending *e)
{
        probe_done_fn *on_done = c->on_done;
        void *user = c->user;

        probe_free(c);
        on_done(user, e);
}

void connection_failed(struct connection *c, int error)
{
        connection_over(c,
                        &(struct ending){.reason = reason_from_errno(error, c->connected), .detail = error});
}

void connection_cut(struct probe *p, struct ending *ret_ending)
{
        struct connection *c = (struct connection *)p;

        ret_ending->reason = c->connected ? REASON_NO_ANSWER : REASON_NO_CONNECTION;
        probe_free(c);
}

bool connection_connects(const struct probe *p)
{
        return !((const struct connection *)p)->connected;
}
