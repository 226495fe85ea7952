/* The `redis` check type of haven-checker, without TLS. It sends PING, preceded by AUTH if a password is
 * configured (protocol RESP2). */
#include "monitor/check/types/common/tcp_request.h"
#include "monitor/check/types/redis_protocol.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/epoll.h>

struct probe {
        struct tcp_request connection;
        const struct check_login *login;
        struct redis_response_parser answer;
};

static bool on_response_data(struct probe *p, const char *bytes, size_t n, struct probe_result *result)
{
        if (n == 0)
                result->reason = REASON_CLOSED;
        return n == 0 || redis_parse_response(&p->answer, bytes, n, result);
}

static bool send_ping_request(struct probe *p)
{
        char request[REDIS_REQUEST_MAX];

        return tcp_request_send(&p->connection, request, redis_encode_request(p->login, request));
}

static void on_ready(struct polled_socket *polled, uint32_t events)
{
        /* The cast is valid because `polled` is at the start of struct probe. */
        struct probe *p = (struct probe *)polled;

        if ((p->connection.connected || send_ping_request(p)) && (events & ~(uint32_t)EPOLLOUT) != 0)
                tcp_request_read_response(&p->connection, on_response_data);
}

static int start_probe(void *shared, const struct probe_context *context, const struct config_check *check,
                       probe_done_fn *on_done, void *user, struct probe **ret_probe)
{
        struct probe *p = calloc(1, sizeof(*p));

        if (p == nullptr)
                return -ENOMEM;
        p->connection = (struct tcp_request){.poller = context->poller, .on_done = on_done, .user = user};
        p->login = &check->login;
        p->answer.awaiting_auth = check->login.password != nullptr;
        int fd = probe_connect(&check->ip, check->port, &check->source);
        return tcp_request_start(&p->connection, fd, on_ready, ret_probe);
}

/* Returns true if this implementation can run the check, which requires that the check does not use TLS.
 * redis_tls.c runs the checks with TLS. */
static bool is_check_supported(const struct config_check *check)
{
        return check->login.tls == LOGIN_TLS_NONE;
}

const struct probe_ops probe_redis_plain = {.supports = is_check_supported,
                                            .start = start_probe,
                                            .abort = tcp_request_abort,
                                            .is_connecting = tcp_request_is_connecting};
