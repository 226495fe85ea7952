/* The `redis` check type of haven-checker, without TLS. It sends PING, preceded by AUTH if a password is
 * configured (protocol RESP2). */
#include "monitor/check/types/common/tcp_request.h"
#include "monitor/check/types/redis_protocol.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>

struct probe {
        struct connection connection;
        const struct check_login *login;
        struct redis_answer answer;
};

static bool take(struct probe *p, const char *bytes, size_t n, struct ending *e)
{
        if (n == 0)
                e->reason = REASON_CLOSED;
        return n == 0 || redis_answer_read(&p->answer, bytes, n, e);
}

static bool ask(struct probe *p)
{
        char request[REDIS_REQUEST_MAX];

        return connection_ask(&p->connection, request, redis_request_write(p->login, request));
}

static void on_ready(struct polled *polled, uint32_t events)
{
        struct probe *p = (struct probe *)polled; /* `polled` is the first member. */

        if ((p->connection.connected || ask(p)) && (events & ~(uint32_t)EPOLLOUT) != 0)
                connection_hear(&p->connection, take);
}

static int begin(void *shared, const struct probe_house *house, const struct config_check *check,
                 probe_done_fn *on_done, void *user, struct probe **ret_probe)
{
        struct probe *p = calloc(1, sizeof(*p));
        int r;

        if (p == NULL)
                return -ENOMEM;
        p->connection = (struct connection){.poller = house->poller, .on_done = on_done, .user = user};
        p->login = &check->login;
        p->answer.login = check->login.password != NULL;
        r = connection_open(&p->connection, &check->ip, check->port, &check->source, on_ready);
        if (r != 0) {
                free(p);
                return r;
        }
        *ret_probe = p;
        return 0;
}

/* Returns true if this implementation can run the check, which requires that the check does not use TLS.
 * redis_tls.c runs the checks with TLS. */
static bool suits(const struct config_check *check)
{
        return check->login.tls == LOGIN_TLS_NONE;
}

const struct probe_kind probe_redis = {
        .suits = suits, .begin = begin, .cut = connection_cut, .connects = connection_connects};
