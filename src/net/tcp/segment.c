/* Builds TCP segments, and sends them through the IP layer or directly to the next hop. See segment.h. */
#include "net/tcp/segment.h"

#include "base/net/tcp_packet.h"
#include "base/net/vrf.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <linux/rtnetlink.h>
#include <netinet/tcp.h>

#define DISCARD_PORT 9
#define HOP_LIFETIME span_ms(100)
/* Packets for a host that is off occupy the send buffer for the three seconds of neighbor resolution. */
#define SOCKET_BUFFER_SIZE (4 << 20)

int segment_open_raw_socket(int family, int protocol)
{
        const int size = SOCKET_BUFFER_SIZE;
        int fd = socket(family, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, protocol);

        if (fd == -1)
                return -errno;
        (void)setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &size, sizeof(size));
        return fd;
}

int segment_sender_open(struct segment_sender *s)
{
        *s = (struct segment_sender){.raw = {segment_open_raw_socket(AF_INET, IPPROTO_RAW),
                                             segment_open_raw_socket(AF_INET6, IPPROTO_RAW)}};
        s->packet = socket(AF_PACKET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        if (s->packet == -1)
                return -errno;
        s->routes = mnl_socket_open2(NETLINK_ROUTE, SOCK_NONBLOCK | SOCK_CLOEXEC);
        return s->routes ? 0 : -errno;
}

struct header {
        uint8_t flags;
        uint32_t sequence, acknowledgment;
};

static void build_packet(const struct connection *id, struct header h, struct tcp_packet *ret_packet)
{
        *ret_packet = (struct tcp_packet){.from = connection_unpack_address(&id->local),
                                          .to = connection_unpack_address(&id->peer),
                                          .from_port = id->local_port,
                                          .to_port = id->peer_port,
                                          .flags = h.flags,
                                          .sequence = h.sequence,
                                          .acknowledgment = h.acknowledgment};
        tcp_packet_build(ret_packet);
}

/* Sends the request in `m`, and replaces it with the answer. Returns false unless the answer has that type. */
static bool ask_kernel(struct segment_sender *s, struct nlmsghdr *m, size_t size, uint16_t type)
{
        m->nlmsg_flags = NLM_F_REQUEST;
        return mnl_socket_sendto(s->routes, m, m->nlmsg_len) != -1 &&
               mnl_socket_recvfrom(s->routes, m, size) != -1 && m->nlmsg_type == type;
}

/* Returns the interface of the packet's route, or 0. */
static int find_route(struct segment_sender *s, const struct tcp_packet *p, struct ip *ret_hop)
{
        alignas(struct nlmsghdr) char buffer[1024];
        struct nlmsghdr *m = mnl_nlmsg_put_header(buffer);
        struct rtmsg *route = mnl_nlmsg_put_extra_header(m, sizeof(*route));
        size_t size = ip_size(&p->to);
        const struct nlattr *a;
        int ifindex = 0;

        m->nlmsg_type = RTM_GETROUTE;
        route->rtm_family = (uint8_t)p->to.family;
        route->rtm_src_len = route->rtm_dst_len = (uint8_t)(8 * size);
        mnl_attr_put(m, RTA_SRC, size, p->from.bytes);
        mnl_attr_put(m, RTA_DST, size, p->to.bytes);
        mnl_attr_put_u32(m, RTA_OIF, vrf_for_local_address(&p->from));
        if (!ask_kernel(s, m, sizeof(buffer), RTM_NEWROUTE) || route->rtm_type != RTN_UNICAST)
                return 0;
        *ret_hop = p->to;
        mnl_attr_for_each (a, m, sizeof(*route)) {
                const struct rtvia *via = mnl_attr_get_payload(a);
                if (mnl_attr_get_type(a) == RTA_OIF)
                        ifindex = (int)mnl_attr_get_u32(a);
                if (mnl_attr_get_type(a) == RTA_GATEWAY)
                        memcpy(ret_hop->bytes, mnl_attr_get_payload(a), size);
                if (mnl_attr_get_type(a) == RTA_VIA) {
                        ret_hop->family = via->rtvia_family;
                        memcpy(ret_hop->bytes, via->rtvia_addr, ip_size(ret_hop));
                }
        }
        return ifindex;
}

/* Returns false if the kernel does not know the link-layer address of the packet's next hop. */
static bool find_next_hop(struct segment_sender *s, const struct tcp_packet *p, struct sockaddr_ll *ret_hop)
{
        alignas(struct nlmsghdr) char buffer[1024];
        struct nlmsghdr *m = mnl_nlmsg_put_header(buffer);
        struct ndmsg *neighbor = mnl_nlmsg_put_extra_header(m, sizeof(*neighbor));
        const struct nlattr *a;
        struct ip hop;

        neighbor->ndm_ifindex = find_route(s, p, &hop);
        if (!neighbor->ndm_ifindex)
                return false;
        m->nlmsg_type = RTM_GETNEIGH;
        neighbor->ndm_family = (uint8_t)hop.family;
        mnl_attr_put(m, NDA_DST, ip_size(&hop), hop.bytes);
        if (!ask_kernel(s, m, sizeof(buffer), RTM_NEWNEIGH))
                return false;
        mnl_attr_for_each (a, m, sizeof(*neighbor)) {
                if (mnl_attr_get_type(a) != NDA_LLADDR ||
                    mnl_attr_get_payload_len(a) > sizeof(ret_hop->sll_addr))
                        continue;
                *ret_hop = (struct sockaddr_ll){
                        .sll_family = AF_PACKET,
                        .sll_protocol = htons(p->to.family == AF_INET ? ETH_P_IP : ETH_P_IPV6),
                        .sll_ifindex = neighbor->ndm_ifindex,
                        .sll_halen = (uint8_t)mnl_attr_get_payload_len(a)};
                memcpy(ret_hop->sll_addr, mnl_attr_get_payload(a), ret_hop->sll_halen);
                return true;
        }
        return false;
}

/* Bypasses netfilter, but not the lease filter. Returns false if the next hop is unknown. */
static bool send_to_next_hop(struct segment_sender *s, const struct connection *id, struct header h)
{
        const struct connection addresses = {.local = id->local, .peer = id->peer};
        instant now = instant_now();
        struct tcp_packet p;

        build_packet(id, h, &p);
        if (instant_reached(now, s->hop_until) || memcmp(&addresses, &s->hop_of, sizeof(addresses)) != 0) {
                if (!find_next_hop(s, &p, (struct sockaddr_ll *)&s->hop))
                        return false;
                s->hop_of = addresses;
                s->hop_until = instant_add(now, HOP_LIFETIME);
        }
        return sendto(s->packet, p.bytes, p.size, 0, (struct sockaddr *)&s->hop,
                      sizeof(struct sockaddr_ll)) != -1;
}

/* Returns -EPERM if netfilter drops the segment. */
static int send_routed(struct segment_sender *s, const struct connection *id, struct header h)
{
        struct tcp_packet p;

        build_packet(id, h, &p);
        return vrf_send(s->raw[p.to.family == AF_INET6], vrf_for_local_address(&p.from), &p.from, &p.to,
                        p.bytes, p.size);
}

/* The IP layer is preferred, because it resolves neighbors and applies IPsec. */
static void send_segment(struct segment_sender *s, const struct connection *id, struct header h)
{
        struct connection discard = *id;

        if (send_routed(s, id, h) != -EPERM || send_to_next_hop(s, id, h))
                return;
        /* A firewall is more likely to pass a SYN, which makes the kernel resolve the next hop for the next
         * attempt. */
        discard.peer_port = DISCARD_PORT;
        (void)send_routed(s, &discard, (struct header){.flags = TH_SYN});
}

/* The firewall of a Linux client passes a SYN-ACK, but mostly not an ACK outside the window. On the other hand,
 * older Linux kernels answer only a thousand SYN-ACKs a second. A plain ACK must not pass this node's conntrack,
 * which would record the connection without its NAT and thus break it. */
void segment_send_probe(struct segment_sender *s, const struct connection *id, unsigned attempt)
{
        if (attempt < 2 || attempt % 2 == 1 || !send_to_next_hop(s, id, (struct header){.flags = TH_ACK}))
                send_segment(s, id, (struct header){.flags = TH_SYN | TH_ACK});
}

/* While another node keeps connections, the lease filter passes only resets with the ACK flag. */
void segment_send_reset(struct segment_sender *s, const struct connection *id, uint32_t sequence,
                        uint32_t acknowledgment)
{
        send_segment(s, id, (struct header){TH_RST | TH_ACK, sequence, acknowledgment});
}
