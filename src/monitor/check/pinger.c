/* Sends the ICMP echo requests of the ping arbiter and matches the replies. Runs in haven-core's event
 * loop. */
#include "monitor/check/pinger.h"

#include "base/cleanup.h"
#include "base/handle.h"
#include "base/net/vrf.h"
#include "base/poll.h"
#include "monitor/check/icmp_socket.h"

#include <errno.h>
#include <linux/icmp.h>
#include <netinet/icmp6.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>
#include <utlist.h>

/* Number of echo requests that one query sends to each target. There are several so that one lost packet does
 * not cost the node the ping arbiter's vote. */
#define PING_ATTEMPTS 3
/* Packets read per event loop iteration. The limit protects the loop, because a raw socket receives every
 * echo reply that reaches the machine. */
#define PACKETS_PER_ITERATION 64
#define COOKIE_SIZE           16
#define PACKET_SIZE           128

/* ICMP and ICMPv6 echo have the same layout; the kernel fills in the ICMPv6 checksum. */
struct echo_message {
        uint8_t type;
        uint8_t code;
        uint16_t checksum;
        uint16_t id;
        uint16_t sequence;
        uint8_t cookie[COOKIE_SIZE];
};
static_assert(sizeof(struct echo_message) == 8 + COOKIE_SIZE, "as it is on the wire");

struct ping_query {
        struct pinger *pinger; /* NULL once the query has ended and is being closed. */
        struct ping_query *next;
        struct ip target[PING_TARGETS_MAX];
        size_t count;
        ping_result_fn *on_answer;
        void *user;
        uint16_t id;
        uint8_t cookie[COOKIE_SIZE];
        int tries;
        instant sent_at[PING_ATTEMPTS]; /* Indexed by sequence number. */
        span retry_interval;
        instant deadline;
        uv_timer_t timer;
};

/* The socket of one address family. It is open while a pending query uses that family. */
struct ping_socket {
        uv_poll_t poll;
        struct pinger *pinger;
        int fd;
        int family;
        bool raw; /* IPv4 packets arrive with their IP header. */
};

struct pinger {
        uv_loop_t *loop;
        struct ping_query *queries;
        size_t query_count;
        struct ip local_ip;
        struct ping_socket *v4, *v6; /* NULL: closed */
};

static struct ping_socket **socket_for_family(struct pinger *p, int family)
{
        return family == AF_INET6 ? &p->v6 : &p->v4;
}

static void close_socket(struct ping_socket **endpoint)
{
        if (*endpoint == nullptr)
                return;
        uv_close((uv_handle_t *)&(*endpoint)->poll, loop_free_handle_data);
        close((*endpoint)->fd);
        *endpoint = nullptr;
}

static bool is_family_in_use(const struct pinger *p, int family)
{
        for (const struct ping_query *query = p->queries; query != nullptr; query = query->next)
                for (size_t i = 0; i < query->count; i++)
                        if (query->target[i].family == family)
                                return true;
        return false;
}

static void close_idle_sockets(struct pinger *p)
{
        if (!is_family_in_use(p, AF_INET))
                close_socket(&p->v4);
        if (!is_family_in_use(p, AF_INET6))
                close_socket(&p->v6);
}

static void remove_query(struct ping_query *query)
{
        struct pinger *p = query->pinger;

        LL_DELETE(p->queries, query);
        p->query_count--;
        query->pinger = nullptr;
        uv_close((uv_handle_t *)&query->timer, loop_free_handle_data);
        close_idle_sockets(p);
}

static void complete_query(struct ping_query *query, const struct ping_result *answer)
{
        ping_result_fn *on_answer = query->on_answer;
        void *user = query->user;

        remove_query(query);
        on_answer(user, answer);
}

static void send_echo_requests(struct ping_query *query)
{
        int n = query->tries++;
        instant now = instant_now();

        query->sent_at[n] = now;
        for (size_t i = 0; i < query->count; i++) {
                const struct ip *ip = &query->target[i];
                const struct ping_socket *endpoint = *socket_for_family(query->pinger, ip->family);
                struct echo_message echo = {.type = ip->family == AF_INET6 ? ICMP6_ECHO_REQUEST : ICMP_ECHO,
                                            .id = query->id,
                                            .sequence = htons((uint16_t)n)};

                if (endpoint == nullptr)
                        continue;
                memcpy(echo.cookie, query->cookie, COOKIE_SIZE);
                if (ip->family == AF_INET)
                        echo.checksum = icmp_checksum(&echo, sizeof(echo));
                /* Ignore a send error, such as a missing route. The target then simply does not reply, and
                 * the next attempt may succeed. */
                (void)vrf_send(endpoint->fd, vrf_for_destination(ip, &query->pinger->local_ip), nullptr, ip,
                               &echo, sizeof(echo));
        }
}

static void on_query_timer(uv_timer_t *timer)
{
        struct ping_query *query = timer->data;
        struct ping_result none = {.replied = false, .target_index = -1};
        instant now = instant_now();
        span left = span_between(now, query->deadline);

        if (left.us <= 0) {
                complete_query(query, &none);
                return;
        }
        if (query->tries < PING_ATTEMPTS)
                send_echo_requests(query);
        if (query->tries < PING_ATTEMPTS)
                left = span_min(left, query->retry_interval);
        uv_timer_start(timer, on_query_timer, (uint64_t)span_to_ms(left), 0);
}

/* Returns the index of the target that sent the reply, or -1 if the reply does not belong to this query. */
static int match_reply_to_target(const struct ping_query *query, const struct echo_message *echo,
                                 const struct ip *from, bool raw)
{
        if (memcmp(echo->cookie, query->cookie, COOKIE_SIZE) != 0 || ntohs(echo->sequence) >= query->tries)
                return -1;
        /* The ID can be compared only on a raw socket. On a datagram socket, the kernel chooses it. */
        if (raw && echo->id != query->id)
                return -1;
        for (size_t i = 0; i < query->count; i++)
                if (ip_equal(&query->target[i], from))
                        return (int)i;
        return -1;
}

static void handle_echo_reply(struct pinger *p, const struct echo_message *echo, const struct ip *from,
                              bool raw)
{
        for (struct ping_query *query = p->queries; query != nullptr; query = query->next) {
                int which = match_reply_to_target(query, echo, from, raw);
                struct ping_result answer = {.replied = true, .target_index = which};

                if (which == -1)
                        continue;
                answer.sent_at = query->sent_at[ntohs(echo->sequence)];
                answer.rtt = span_between(answer.sent_at, instant_now());
                complete_query(query, &answer);
                return;
        }
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
        struct ping_socket *endpoint = poll->data; /* Stays valid during this call, even if it is closed. */
        struct pinger *p = endpoint->pinger;
        uint8_t bytes[PACKET_SIZE];
        struct sockaddr_storage from;
        struct echo_message echo;
        struct ip ip;

        poll_restart_after_error(poll, status, UV_READABLE, on_readable);
        for (int i = 0; i < PACKETS_PER_ITERATION && *socket_for_family(p, endpoint->family) == endpoint;
             i++) {
                socklen_t size = sizeof(from);
                ssize_t n = recvfrom(endpoint->fd, bytes, sizeof(bytes), MSG_DONTWAIT,
                                     (struct sockaddr *)&from, &size);

                if (n == -1) {
                        if (errno == EAGAIN)
                                return;
                        /* recvfrom() has reported and cleared a queued ICMP error, so keep reading. */
                        continue;
                }
                ip_from_sockaddr((struct sockaddr *)&from, &ip);
                if (icmp_parse_echo_reply(endpoint->family, endpoint->raw, bytes, (size_t)n, &echo,
                                          sizeof(echo)))
                        handle_echo_reply(p, &echo, &ip, endpoint->raw);
        }
}

static int open_socket(struct pinger *p, int family)
{
        struct ping_socket **place = socket_for_family(p, family);
        struct ping_socket *endpoint;
        int r;

        if (*place != nullptr)
                return 0;
        endpoint = calloc(1, sizeof(*endpoint));
        if (endpoint == nullptr)
                return -ENOMEM;
        endpoint->pinger = p;
        endpoint->family = family;
        endpoint->fd = icmp_socket_open(family);
        r = endpoint->fd < 0 ? endpoint->fd : uv_poll_init(p->loop, &endpoint->poll, endpoint->fd);
        if (r != 0) {
                cleanup_close(&endpoint->fd);
                free(endpoint);
                return r;
        }
        endpoint->raw = icmp_socket_is_raw(endpoint->fd);
        endpoint->poll.data = endpoint;
        uv_poll_start(&endpoint->poll, UV_READABLE, on_readable);
        *place = endpoint;
        return 0;
}

/* Opens an ICMP socket for each address family among the targets. Succeeds if at least one could be opened;
 * the targets in the other family then count as not replying. */
static int open_target_sockets(struct pinger *p, const struct ip *targets, size_t n)
{
        bool any = false;
        int r = 0;

        for (size_t i = 0; i < n; i++) {
                r = open_socket(p, targets[i].family);
                any |= r == 0;
        }
        return any ? 0 : r;
}

void pinger_set_own_address(struct pinger *p, const struct ip *own)
{
        p->local_ip = own ? *own : (struct ip){0};
}

int pinger_start_query(struct pinger *p, const struct ip *targets, size_t n, span timeout,
                       ping_result_fn *on_answer, void *user)
{
        struct ping_query *query;
        int r;

        if (n == 0 || n > PING_TARGETS_MAX)
                return -EINVAL;
        if (p->query_count == PING_QUERIES_MAX)
                return -EBUSY;
        query = calloc(1, sizeof(*query));
        if (query == nullptr)
                return -ENOMEM;
        /* getrandom() fails only early in boot, before the kernel has enough entropy. Without a random
         * cookie, a reply could be forged, so no request is sent. */
        if (getrandom(query->cookie, COOKIE_SIZE, GRND_NONBLOCK) != COOKIE_SIZE ||
            getrandom(&query->id, sizeof(query->id), GRND_NONBLOCK) != sizeof(query->id)) {
                free(query);
                return -EAGAIN;
        }
        r = open_target_sockets(p, targets, n);
        if (r != 0) {
                free(query);
                return r;
        }
        memcpy(query->target, targets, n * sizeof(*targets));
        query->count = n;
        query->pinger = p;
        query->on_answer = on_answer;
        query->user = user;
        query->deadline = instant_add(instant_now(), timeout);
        query->retry_interval = (span){timeout.us / PING_ATTEMPTS};
        uv_timer_init(p->loop, &query->timer);
        query->timer.data = query;
        LL_PREPEND(p->queries, query);
        p->query_count++;
        send_echo_requests(query);
        uv_timer_start(&query->timer, on_query_timer, (uint64_t)span_to_ms(query->retry_interval), 0);
        return 0;
}

int pinger_new(uv_loop_t *loop, struct pinger **ret_pinger)
{
        struct pinger *p = calloc(1, sizeof(*p));

        if (p == nullptr)
                return -ENOMEM;
        p->loop = loop;
        *ret_pinger = p;
        return 0;
}

void pinger_free(struct pinger *p)
{
        if (p == nullptr)
                return;
        while (p->queries != nullptr)
                remove_query(p->queries);
        close_socket(&p->v4);
        close_socket(&p->v6);
        free(p);
}
