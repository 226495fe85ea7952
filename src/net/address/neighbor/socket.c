/* Opens the sockets for ARP and neighbor discovery, and decodes the packets that arrive on them. */
#include "net/address/neighbor/socket.h"

#include "base/cleanup.h"
#include "base/text.h"
#include "net/address/neighbor/ndp.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <linux/filter.h>
#include <linux/if_packet.h>
#include <net/ethernet.h>
#include <netinet/icmp6.h>
#include <string.h>
#include <unistd.h>

/* --- Socket filters --- */

/* Generates the classic BPF programs for the sockets that receive ARP and neighbor discovery packets. */

/* The offsets of the fields in an ARP packet and in an ICMPv6 neighbor message. For addresses, the offset is
 * that of the last four bytes. */
#define ARP_SENDER_IP_OFFSET 14
#define ARP_TARGET_IP_OFFSET 24
#define NDP_TYPE_OFFSET      0
#define NDP_TARGET_OFFSET    20
/* This field is in the IPv6 header, which a raw socket does not deliver but its filter can read. */
#define IPV6_DESTINATION_OFFSET ((uint32_t)(SKF_NET_OFF + 36))

#define FILTER_ACCEPT UINT32_MAX
#define FILTER_DROP   0

struct filter_program {
        unsigned short count;
        struct sock_filter code[3 * (1 + 2 * FILTER_ADDRESSES_MAX) + 4];
};

uint32_t socket_filter_address_key(const struct ip *ip)
{
        const uint8_t *b = ip->bytes + ip_size(ip) - 4;

        return (uint32_t)b[0] << 24 | (uint32_t)b[1] << 16 | (uint32_t)b[2] << 8 | b[3];
}

/* Appends an instruction. For a jump, `yes` and `no` are the numbers of instructions to skip. */
static void emit_instruction(struct filter_program *p, uint16_t code, uint32_t k, uint8_t yes, uint8_t no)
{
        assert(p->count < ARRAY_SIZE(p->code));
        p->code[p->count++] = (struct sock_filter)BPF_JUMP(code, k, yes, no);
}

static void emit_return(struct filter_program *p, uint32_t verdict)
{
        emit_instruction(p, BPF_RET | BPF_K, verdict, 0, 0);
}

static void emit_accept_if_in_set(struct filter_program *p, uint32_t at, const struct filter_address_set *set)
{
        emit_instruction(p, BPF_LD | BPF_W | BPF_ABS, at, 0, 0);
        if (set->count > FILTER_ADDRESSES_MAX) {
                emit_instruction(p, BPF_JMP | BPF_JGE | BPF_K, set->lowest, 0, 2);
                emit_instruction(p, BPF_JMP | BPF_JGT | BPF_K, set->highest, 1, 0);
                emit_return(p, FILTER_ACCEPT);
                return;
        }
        for (size_t i = 0; i < set->count; i++) {
                emit_instruction(p, BPF_JMP | BPF_JEQ | BPF_K, set->key[i], 0, 1);
                emit_return(p, FILTER_ACCEPT);
        }
}

int socket_filter_attach(int fd, sa_family_t family, const struct filter_address_set *claimed,
                         const struct filter_address_set *asking)
{
        struct filter_program p = {0};

        if (family == AF_INET) {
                emit_accept_if_in_set(&p, ARP_SENDER_IP_OFFSET, claimed);
                emit_accept_if_in_set(&p, ARP_TARGET_IP_OFFSET, asking);
        } else {
                emit_accept_if_in_set(&p, IPV6_DESTINATION_OFFSET, asking);
                emit_accept_if_in_set(&p, NDP_TARGET_OFFSET, asking);
                emit_instruction(&p, BPF_LD | BPF_B | BPF_ABS, NDP_TYPE_OFFSET, 0, 0);
                emit_instruction(&p, BPF_JMP | BPF_JEQ | BPF_K, NDP_ADVERTISEMENT, 1, 0);
                emit_return(&p, FILTER_DROP);
                emit_accept_if_in_set(&p, NDP_TARGET_OFFSET, claimed);
        }
        emit_return(&p, FILTER_DROP);
        struct sock_fprog program = {.len = p.count, .filter = p.code};
        return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program)) == -1 ? -errno : 0;
}

/* --- Sockets --- */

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
        auto_close int fd = family == AF_INET ? socket(AF_PACKET, SOCK_DGRAM | flags, 0)
                                              : socket(AF_INET6, SOCK_RAW | flags, IPPROTO_ICMPV6);

        if (fd == -1)
                return -errno;
        setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &buffer_size, sizeof(buffer_size));
        int error = socket_filter_attach(fd, family, &none, &none);
        if (error == 0)
                error = family == AF_INET ? bind_arp(fd, ifindex) : bind_ndp(fd, ifindex);
        if (error < 0)
                return error;
        return take_fd(&fd);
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
        alignas(struct cmsghdr) char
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
