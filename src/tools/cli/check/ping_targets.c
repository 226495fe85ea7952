/* The part of `haven check` that warns about unresponsive ping targets, the hosts that `arbiter ping` uses as
 * the quorum tiebreaker. It runs only on a cluster node. All targets are probed at once, so the command waits
 * for one round trip, or for about a second if a target does not answer. */
#include "base/net/vrf.h"
#include "tools/cli/commands/drill_client.h"
#include "tools/cli/offline.h"

#include "config/node_overrides.h"
#include "monitor/check/icmp_socket.h"

#include <linux/icmp.h>
#include <netinet/icmp6.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#define PING_ATTEMPTS 3
#define PING_TIMEOUT  span_ms(350)

/* ICMP and ICMPv6 echo messages have the same layout. */
struct echo_message {
        uint8_t type, code;
        uint16_t checksum, id, sequence;
        int64_t cookie;
};

struct ping_test {
        const struct config_arbiter *arbiter;
        const struct ip *local_ip;
        /* the ICMP sockets for IPv4 and IPv6; a descriptor is negative if this user may not send ICMP */
        struct pollfd socket[2];
        int64_t cookie;
        unsigned unanswered; /* bit i: target i has not answered */
};

/* Returns true if this machine has one of the node's heartbeat addresses. On any other machine, a test ping
 * would not show whether the cluster's nodes can reach the ping targets. */
static bool is_cluster_node(const struct config *c, int self)
{
        char text[IP_TEXT_SIZE];

        for (int l = 0; self >= 0 && l < (int)c->link_count; l++) {
                const struct ip *own = config_link_local_ip(c, l, self);
                if (own && !ip_is_loopback(own) && cli_is_local_address(ip_format(own, text)))
                        return true;
        }
        return false;
}

static void send_echo_requests(const struct ping_test *s)
{
        for (size_t i = 0; i < s->arbiter->target_count; i++) {
                bool v6 = s->arbiter->target[i].family == AF_INET6;
                struct echo_message echo = {.type = v6 ? ICMP6_ECHO_REQUEST : ICMP_ECHO, .cookie = s->cookie};
                const struct ip *to = &s->arbiter->target[i];

                echo.checksum = v6 ? 0 : icmp_checksum(&echo, sizeof(echo));
                if (s->unanswered & 1U << i)
                        (void)vrf_send(s->socket[v6].fd, vrf_for_destination(to, s->local_ip), to, &echo,
                                       sizeof(echo));
        }
}

/* Reads one reply from `fd`, and marks the target that sent it as having answered. The socket delivers only
 * echo replies. The cookie identifies replies to this process. The cookie is read from the end of the packet,
 * because the packet may or may not begin with an IP header. */
static void receive_reply(struct ping_test *s, int fd)
{
        uint8_t bytes[128];
        struct sockaddr_storage from;
        socklen_t size = sizeof(from);
        struct ip ip;
        ssize_t n = recvfrom(fd, bytes, sizeof(bytes), 0, (struct sockaddr *)&from, &size);

        if (n < (ssize_t)sizeof(struct echo_message) ||
            memcmp(bytes + n - sizeof(s->cookie), &s->cookie, sizeof(s->cookie)) != 0)
                return;
        ip_from_sockaddr((struct sockaddr *)&from, &ip);
        for (size_t i = 0; i < s->arbiter->target_count; i++)
                if (ip_equal(&s->arbiter->target[i], &ip))
                        s->unanswered &= ~(1U << i);
}

static void wait_for_replies(struct ping_test *s)
{
        instant end = instant_add(instant_now(), PING_TIMEOUT);

        for (instant now = instant_now(); s->unanswered && instant_before(now, end); now = instant_now()) {
                if (poll(s->socket, 2, (int)span_to_ms(span_between(now, end))) <= 0)
                        return;
                for (int i = 0; i < 2; i++)
                        if (s->socket[i].revents)
                                receive_reply(s, s->socket[i].fd);
        }
}

void cli_check_ping_targets(const struct config *c, int self)
{
        struct ping_test s = {.arbiter = &c->arbiter, .cookie = instant_now().us};
        char text[IP_TEXT_SIZE];

        if (c->arbiter.type != ARBITER_PING || !is_cluster_node(c, self))
                return;
        s.local_ip = config_node_local_ip(&c->node[self]);
        for (int i = 0; i < 2; i++)
                s.socket[i] =
                        (struct pollfd){.fd = icmp_socket_open(i ? AF_INET6 : AF_INET), .events = POLLIN};
        for (size_t i = 0; i < c->arbiter.target_count; i++)
                if (s.socket[c->arbiter.target[i].family == AF_INET6].fd >= 0)
                        s.unanswered |= 1U << i;
        for (int i = 0; s.unanswered && i < PING_ATTEMPTS; i++) {
                send_echo_requests(&s);
                wait_for_replies(&s);
        }
        for (size_t i = 0; i < c->arbiter.target_count; i++)
                if (s.unanswered & 1U << i)
                        fprintf(stderr,
                                "on this machine: arbiter ping: target %s does not answer; a node that reaches no target cannot "
                                "take over, so check the address, the route and the firewalls\n",
                                ip_format(&c->arbiter.target[i], text));
        for (int i = 0; i < 2; i++)
                if (s.socket[i].fd >= 0)
                        close(s.socket[i].fd);
}
