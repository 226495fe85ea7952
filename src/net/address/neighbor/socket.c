/* Opens the sockets for ARP and neighbor discovery, and decodes the packets that arrive on them. */
#include "net/address/neighbor/socket.h"

#include "net/address/neighbor/socket_filter.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/if_packet.h>
#include <net/ethernet.h>
#include <netinet/icmp6.h>
#include <string.h>
#include <unistd.h>

#define ARP_BUFFER_SIZE 64
/* Larger than any supported neighbor message. Longer ones are truncated and then rejected. */
#define NDP_BUFFER_SIZE 512
/* The receive buffer size, enough for the replies for thousands of addresses. */
#define SOCKET_BUFFER_SIZE (4 << 20)

static int bind_arp(int fd, unsigned ifindex)
{
        struct sockaddr_ll here = {
                .sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_ARP), .sll_ifindex = (int)ifindex};
        const int on = 1;

        /* Do not receive the packets that this node sends. With a thousand addresses, they would fill the
         * buffer and crowd out the replies. On kernels without this option, receive_arp() skips them. */
        setsockopt(fd, SOL_PACKET, PACKET_IGNORE_OUTGOING, &on, sizeof(on));
        return bind(fd, (struct sockaddr *)&here, sizeof(here)) == -1 ? -errno : 0;
}

static int bind_ndp(int fd, unsigned ifindex)
{
        struct icmp6_filter types;
        const int on = 1;

        ICMP6_FILTER_SETBLOCKALL(&types);
        ICMP6_FILTER_SETPASS(NDP_SOLICITATION, &types);
        ICMP6_FILTER_SETPASS(NDP_ADVERTISEMENT, &types);
        if (setsockopt(fd, IPPROTO_ICMPV6, ICMP6_FILTER, &types, sizeof(types)) == -1 ||
            setsockopt(fd, IPPROTO_IPV6, IPV6_RECVPKTINFO, &on, sizeof(on)) == -1 ||
            setsockopt(fd, IPPROTO_IPV6, IPV6_RECVHOPLIMIT, &on, sizeof(on)) == -1 ||
            setsockopt(fd, SOL_SOCKET, SO_BINDTOIFINDEX, &ifindex, sizeof(ifindex)) == -1)
                return -errno;
        return 0;
}

/* IPv6 uses a raw socket, which sees only ICMPv6. A packet socket would run its filter on all IPv6 traffic of
 * the machine. */
int neighbor_socket_open(sa_family_t family, unsigned ifindex)
{
        const struct filter_address_set none = {0};
        const int buffer_size = SOCKET_BUFFER_SIZE, flags = SOCK_CLOEXEC | SOCK_NONBLOCK;
        int fd = family == AF_INET ? socket(AF_PACKET, SOCK_DGRAM | flags, 0)
                                   : socket(AF_INET6, SOCK_RAW | flags, IPPROTO_ICMPV6);

        if (fd == -1)
                return -errno;
        setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &buffer_size, sizeof(buffer_size));
        int error = socket_filter_attach(fd, family, &none, &none);
        if (error == 0)
                error = family == AF_INET ? bind_arp(fd, ifindex) : bind_ndp(fd, ifindex);
        if (error < 0) {
                close(fd);
                return error;
        }
        return fd;
}

static int receive_arp(int fd, struct neighbor_packet *ret_packet)
{
        uint8_t packet[ARP_BUFFER_SIZE];
        struct sockaddr_ll from = {0};
        socklen_t size = sizeof(from);
        ssize_t n = recvfrom(fd, packet, sizeof(packet), 0, (struct sockaddr *)&from, &size);

        if (n == -1)
                return -errno;
        if (from.sll_pkttype == PACKET_OUTGOING || arp_decode(packet, (size_t)n, &ret_packet->arp) < 0)
                return 0;
        ret_packet->subject = ret_packet->arp.sender_ip;
        ret_packet->to = ret_packet->arp.target_ip;
        ret_packet->to_us = from.sll_pkttype == PACKET_HOST;
        return 1;
}

static int receive_ndp(int fd, struct neighbor_packet *ret_packet)
{
        uint8_t packet[NDP_BUFFER_SIZE];
        _Alignas(struct cmsghdr) char
                control[CMSG_SPACE(sizeof(struct in6_pktinfo)) + CMSG_SPACE(sizeof(int))];
        struct sockaddr_in6 from = {0};
        struct iovec part = {.iov_base = packet, .iov_len = sizeof(packet)};
        struct msghdr message = {.msg_name = &from,
                                 .msg_namelen = sizeof(from),
                                 .msg_iov = &part,
                                 .msg_iovlen = 1,
                                 .msg_control = control,
                                 .msg_controllen = sizeof(control)};
        int hop_limit = -1;
        ssize_t n = recvmsg(fd, &message, 0);

        if (n == -1)
                return -errno;
        ret_packet->to.family = AF_INET6;
        for (struct cmsghdr *c = CMSG_FIRSTHDR(&message); c; c = CMSG_NXTHDR(&message, c)) {
                if (c->cmsg_level != IPPROTO_IPV6)
                        continue;
                if (c->cmsg_type == IPV6_PKTINFO)
                        memcpy(ret_packet->to.bytes, CMSG_DATA(c), sizeof(ret_packet->to.bytes));
                else if (c->cmsg_type == IPV6_HOPLIMIT)
                        memcpy(&hop_limit, CMSG_DATA(c), sizeof(hop_limit));
        }
        if (hop_limit != NDP_HOP_LIMIT || ndp_decode(packet, (size_t)n, &ret_packet->ndp) < 0)
                return 0;
        ip_from_sockaddr((struct sockaddr *)&from, &ret_packet->source);
        ret_packet->subject = ret_packet->ndp.target;
        return 1;
}

int neighbor_socket_receive(int fd, sa_family_t family, struct neighbor_packet *ret_packet)
{
        *ret_packet = (struct neighbor_packet){0};
        return family == AF_INET ? receive_arp(fd, ret_packet) : receive_ndp(fd, ret_packet);
}
