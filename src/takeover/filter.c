#include "takeover/filter.h"

#include "base/text.h"
#include "takeover/ndp.h"

#include <assert.h>
#include <errno.h>
#include <linux/filter.h>
#include <string.h>

#define ACCEPT BPF_STMT(BPF_RET | BPF_K, UINT32_MAX)
#define REFUSE BPF_STMT(BPF_RET | BPF_K, 0)

/* Where things are in an ARP packet and in an ICMPv6 neighbour message. */
#define ARP_SENDER_IP 14
#define ARP_TARGET_IP 24
#define NDP_TYPE      0
#define NDP_TARGET    8
/* In the IPv6 header, which a raw socket does not deliver but its filter can see. */
#define IPV6_DESTINATION (SKF_NET_OFF + 24)

static uint32_t word(const struct ip *ip, unsigned i)
{
        const uint8_t *b = ip->bytes + 4 * i;

        return (uint32_t)b[0] << 24 | (uint32_t)b[1] << 16 | (uint32_t)b[2] << 8 | b[3];
}

static int attach(int fd, struct sock_filter *code, size_t n)
{
        struct sock_fprog program = {.len = (unsigned short)n, .filter = code};

        return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program)) == -1 ? -errno : 0;
}

static int set_deaf(int fd)
{
        struct sock_filter code[] = {REFUSE};

        return attach(fd, code, COUNT(code));
}

int filter_set_arp(int fd, const uint32_t *sender, size_t senders, const uint32_t *target, size_t targets)
{
        struct sock_filter code[2 * FILTER_ARP_MOST + 4];
        size_t n = 0, accept = senders + targets + 3;

        assert(senders <= FILTER_ARP_MOST && targets <= FILTER_ARP_MOST);
        code[n++] = (struct sock_filter)BPF_STMT(BPF_LD | BPF_W | BPF_ABS, ARP_SENDER_IP);
        for (size_t i = 0; i < senders; i++, n++)
                code[n] = (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, sender[i],
                                                       (unsigned char)(accept - n - 1), 0);
        code[n++] = (struct sock_filter)BPF_STMT(BPF_LD | BPF_W | BPF_ABS, ARP_TARGET_IP);
        for (size_t i = 0; i < targets; i++, n++)
                code[n] = (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, target[i],
                                                       (unsigned char)(accept - n - 1), 0);
        code[n++] = (struct sock_filter)REFUSE;
        code[n++] = (struct sock_filter)ACCEPT;
        return attach(fd, code, n);
}

int filter_set_arp_range(int fd, uint32_t lowest, uint32_t highest, bool senders, bool targets)
{
        struct sock_filter code[] = {
                BPF_STMT(BPF_LD | BPF_W | BPF_ABS, ARP_SENDER_IP),
                BPF_JUMP(BPF_JMP | BPF_JGE | BPF_K, lowest, 0, 1),
                BPF_JUMP(BPF_JMP | BPF_JGT | BPF_K, highest, 0, (unsigned char)(senders ? 4 : 0)),
                BPF_STMT(BPF_LD | BPF_W | BPF_ABS, ARP_TARGET_IP),
                BPF_JUMP(BPF_JMP | BPF_JGE | BPF_K, lowest, 0, 1),
                BPF_JUMP(BPF_JMP | BPF_JGT | BPF_K, highest, 0, (unsigned char)(targets ? 1 : 0)),
                REFUSE,
                ACCEPT,
        };

        return attach(fd, code, COUNT(code));
}

/* "if the sixteen bytes at `at` are not the address, go `missed` instructions further; else to the end of
 * this" */
#define MATCH(at, ip, missed)                                                                                \
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (at)),                                                            \
                BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, word((ip), 0), 0, 6 + (missed)),                         \
                BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (at) + 4),                                                \
                BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, word((ip), 1), 0, 4 + (missed)),                         \
                BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (at) + 8),                                                \
                BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, word((ip), 2), 0, 2 + (missed)),                         \
                BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (at) + 12),                                               \
                BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, word((ip), 3), 0, (missed))

static int set_claims_ipv6(int fd, const struct ip *ip)
{
        struct sock_filter code[] = {
                BPF_STMT(BPF_LD | BPF_B | BPF_ABS, NDP_TYPE),
                BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, NDP_ADVERTISEMENT, 0, 9),
                MATCH(NDP_TARGET, ip, 1),
                ACCEPT,
                REFUSE,
        };

        return attach(fd, code, COUNT(code));
}

static int set_all_ipv6(int fd, const struct ip *ip)
{
        struct sock_filter code[] = {
                BPF_STMT(BPF_LD | BPF_B | BPF_ABS, NDP_TYPE),
                BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, NDP_ADVERTISEMENT, 1, 0),
                BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, NDP_SOLICITATION, 0, 18),
                MATCH(NDP_TARGET, ip, 1),
                ACCEPT,
                MATCH((uint32_t)IPV6_DESTINATION, ip, 1),
                ACCEPT,
                REFUSE,
        };

        return attach(fd, code, COUNT(code));
}

int filter_set_ndp(int fd, const struct ip *ip, enum wire_attention attention)
{
        if (attention == WIRE_DEAF)
                return set_deaf(fd);
        return attention == WIRE_ALL ? set_all_ipv6(fd, ip) : set_claims_ipv6(fd, ip);
}
