/* Connects, sends one request and reads the response for the simple TCP check types in haven-checker. */
#include "monitor/check/types/common/tcp_request.h"

#include "base/cleanup.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>

int tcp_request_start(struct tcp_request *request, int fd, poller_ready_fn *on_ready,
                      struct probe **ret_probe)
{
        int r = fd < 0 ? fd : poller_add(request->poller, &request->polled, fd, on_ready);

        if (r != 0) {
                cleanup_close(&fd);
                free(request);
                return r;
        }
        *ret_probe = (struct probe *)request;
        return 0;
}

bool tcp_request_send(struct tcp_request *request, const void *question, size_t n)
{
        if (send(request->polled.fd, question, n, MSG_NOSIGNAL | MSG_DONTWAIT) == -1) {
                tcp_request_fail(request, errno);
                return false;
        }
        request->connected = true;
        return true;
}

void tcp_request_read_response(struct tcp_request *request, tcp_response_fn *take)
{
        struct probe_result e = {0};
        char bytes[512];

        for (;;) {
                ssize_t n = recv(request->polled.fd, bytes, sizeof(bytes), MSG_DONTWAIT);

                if (n == -1 && errno == EAGAIN)
                        return;
                if (n == -1) {
                        tcp_request_fail(request, errno);
                        return;
                }
                if (take((struct probe *)request, bytes, (size_t)n, &e)) {
                        tcp_request_finish(request, &e);
                        return;
                }
        }
}

static void probe_free(struct tcp_request *request)
{
        poller_close_socket(request->poller, &request->polled);
        free(request); /* Also frees the enclosing struct probe. */
}

void tcp_request_finish(struct tcp_request *request, const struct probe_result *result)
{
        probe_done_fn *on_done = request->on_done;
        void *user = request->user;

        probe_free(request);
        on_done(user, result);
}

void tcp_request_fail(struct tcp_request *request, int error)
{
        tcp_request_finish(request,
                           &(struct probe_result){.reason = reason_from_errno(error, request->connected),
                                                  .detail = error});
}

void tcp_request_abort(struct probe *p, struct probe_result *ret_result)
{
        struct tcp_request *request = (struct tcp_request *)p;

        ret_result->reason = request->connected ? REASON_RESPONSE_TIMEOUT : REASON_CONNECT_TIMEOUT;
        probe_free(request);
}

bool tcp_request_is_connecting(const struct probe *p)
{
        return !((const struct tcp_request *)p)->connected;
}
