/* Compares the addresses of UDP requests and replies (replies.h). */
#include "resource/engine/hang/replies.h"

#include "base/cleanup.h"

#include <linux/filter.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <unistd.h>

enum { IPV4_HEADER_SIZE = 20, IPV6_HEADER_SIZE = 40, CAPTURE_SIZE = IPV6_HEADER_SIZE + 4 };
enum { DHCP_PORT = 67, DHCPV6_PORT = 547 }; /* Their clients accept a reply from any address. */

#define PACKETS_MAX   256 /* In one round. The kernel drops what does not fit in the socket. */
#define MEMORY_ROUNDS (3600 / SURVEY_INTERVAL_S) /* The clients might have given up, or been repaired. */

struct datagram {
        struct ip from, to;
        uint16_t from_port, to_port;
};

/* ---- The packet socket ---- */

static bool has_option(int fd, int level, int name)
{
        int on = 0;

        return getsockopt(fd, level, name, &on, &(socklen_t){sizeof(on)}) == 0 && on;
}

static bool might_reply_wrongly(const struct listening_socket *l)
{
        if (l->protocol != IPPROTO_UDP || !l->is_server || l->owner == HANG_NOBODY || l->port == DHCP_PORT ||
            l->port == DHCPV6_PORT || !ip_equal(&l->ip, &(struct ip){.family = l->ip.family}))
                return false;
        auto_close int fd = survey_borrow_socket(l);
        return fd == -1 ||
               !(has_option(fd, IPPROTO_IP, IP_PKTINFO) || has_option(fd, IPPROTO_IPV6, IPV6_RECVPKTINFO));
}

/* Admits the headers of UDP packets from or to the ports. The index register gets the size of the IP header. */
static int attach_filter(int fd, const uint16_t *port, size_t count)
{
        enum { HEAD_LENGTH = 12 };
        struct sock_filter code[HEAD_LENGTH + 2 * (1 + 2 * REPLY_PORTS_MAX) + 1] = {
                BPF_STMT(BPF_LD | BPF_H | BPF_ABS, (uint32_t)(SKF_AD_OFF + SKF_AD_PROTOCOL)),
                BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ETH_P_IP, 0, 5),
                BPF_STMT(BPF_LD | BPF_H | BPF_ABS, 6),
                BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, 0x1fff, 7, 0), /* A later fragment has no ports. */
                BPF_STMT(BPF_LDX | BPF_IMM, IPV4_HEADER_SIZE),
                BPF_STMT(BPF_LD | BPF_B | BPF_ABS, 9),
                BPF_STMT(BPF_JMP | BPF_JA, 3),
                BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ETH_P_IPV6, 0, 3),
                BPF_STMT(BPF_LDX | BPF_IMM, IPV6_HEADER_SIZE),
                BPF_STMT(BPF_LD | BPF_B | BPF_ABS, 6),
                BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, IPPROTO_UDP, 1, 0),
                BPF_STMT(BPF_RET | BPF_K, 0),
        };
        unsigned short n = HEAD_LENGTH;

        for (uint32_t offset = 0; offset <= 2; offset += 2) {
                code[n++] = (struct sock_filter)BPF_STMT(BPF_LD | BPF_H | BPF_IND, offset);
                for (size_t i = 0; i < count; i++) {
                        code[n++] = (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, port[i], 0, 1);
                        code[n++] = (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, CAPTURE_SIZE);
                }
        }
        code[n++] = (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, 0);
        return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &(struct sock_fprog){n, code},
                          sizeof(struct sock_fprog));
}

void reply_sampler_close(struct reply_sampler *r)
{
        if (r->port_count > 0)
                close(r->fd);
        r->port_count = 0;
}

static void update_ports(struct reply_sampler *r, const struct survey *s)
{
        const struct sockaddr_ll all = {.sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_ALL)};
        uint16_t port[REPLY_PORTS_MAX] = {0};
        size_t count = 0;

        for (size_t i = 0; r->virtual_ip_count > 0 && i < s->socket_count && count < REPLY_PORTS_MAX; i++)
                if ((count == 0 || port[count - 1] != s->socket[i].port) &&
                    might_reply_wrongly(&s->socket[i]))
                        port[count++] = s->socket[i].port;
        if (count == r->port_count && memcmp(port, r->port, count * sizeof(*port)) == 0)
                return;
        reply_sampler_close(r);
        auto_close int fd = count > 0 ? socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0) : -1;
        if (fd == -1 || attach_filter(fd, port, count) == -1 ||
            bind(fd, (const struct sockaddr *)&all, sizeof(all)) == -1)
                return;
        r->fd = take_fd(&fd);
        r->port_count = count;
        memcpy(r->port, port, sizeof(port));
}

/* ---- Packets ---- */

/* Returns false for an IPv4 packet with options. */
static bool parse_headers(const uint8_t bytes[static CAPTURE_SIZE], struct datagram *ret_datagram)
{
        bool is_ipv6 = bytes[0] >> 4 == 6;
        const uint8_t *udp = bytes + (is_ipv6 ? IPV6_HEADER_SIZE : IPV4_HEADER_SIZE);
        const struct ip none = {.family = is_ipv6 ? AF_INET6 : AF_INET};
        size_t size = ip_size(&none);

        *ret_datagram = (struct datagram){none, none, (uint16_t)(udp[0] << 8 | udp[1]),
                                          (uint16_t)(udp[2] << 8 | udp[3])};
        memcpy(ret_datagram->from.bytes, udp - 2 * size, size);
        memcpy(ret_datagram->to.bytes, udp - size, size);
        return is_ipv6 || bytes[0] == 0x45;
}

static bool is_virtual_ip(const struct reply_sampler *r, const struct ip *ip)
{
        for (size_t i = 0; i < r->virtual_ip_count; i++)
                if (ip_equal(&r->virtual_ip[i], ip))
                        return true;
        return false;
}

/* A client might ask several addresses from one port, so a request to the reply's source is preferred. */
static const struct datagram *find_request(const struct datagram *requests, size_t count,
                                           const struct datagram *reply)
{
        const struct datagram *found = NULL;

        for (const struct datagram *q = requests; q < requests + count; q++)
                if (q->from_port == reply->to_port && q->to_port == reply->from_port &&
                    ip_equal(&q->from, &reply->to) && (!found || ip_equal(&q->to, &reply->from)))
                        found = q;
        return found;
}

/* The source depends on the route, so only a correct reply to the same client shows a repair. */
static void record_reply(struct survey *s, const struct datagram *request, const struct datagram *reply)
{
        for (size_t i = 0; i < s->socket_count; i++) {
                struct wrong_reply *w = &s->socket[i].wrong_reply;
                if (s->socket[i].protocol != IPPROTO_UDP || s->socket[i].port != request->to_port)
                        continue;
                if (!ip_equal(&request->to, &reply->from))
                        *w = (struct wrong_reply){.client = request->from,
                                                  .asked = request->to,
                                                  .source = reply->from,
                                                  .rounds_left = MEMORY_ROUNDS};
                else if (ip_equal(&request->to, &w->asked) && ip_equal(&request->from, &w->client))
                        w->rounds_left = 0;
        }
}

void reply_sampler_run(struct reply_sampler *r, struct survey *s)
{
        struct datagram requests[PACKETS_MAX], d;
        size_t count = 0;

        for (size_t i = 0; i < s->socket_count; i++) {
                struct wrong_reply *w = &s->socket[i].wrong_reply;
                w->rounds_left = w->rounds_left > 0 && is_virtual_ip(r, &w->asked) ? w->rounds_left - 1 : 0;
        }
        for (int n = 0; r->port_count > 0 && n < PACKETS_MAX; n++) {
                uint8_t bytes[CAPTURE_SIZE] = {0};
                struct sockaddr_ll link = {0};
                if (recvfrom(r->fd, bytes, sizeof(bytes), 0, (struct sockaddr *)&link,
                             &(socklen_t){sizeof(link)}) == -1)
                        break;
                if (!parse_headers(bytes, &d))
                        continue;
                const struct datagram *request =
                        link.sll_pkttype == PACKET_OUTGOING ? find_request(requests, count, &d) : NULL;
                if (request && is_virtual_ip(r, &request->to))
                        record_reply(s, request, &d);
                else if (link.sll_pkttype == PACKET_HOST)
                        requests[count++] = d;
        }
        update_ports(r, s);
}
