/* Generates the classic BPF programs for the sockets that receive ARP and neighbor discovery packets. */
#include "net/address/neighbor/socket_filter.h"

#include "base/text.h"
#include "net/address/neighbor/ndp.h"

#include <assert.h>
#include <errno.h>
#include <linux/filter.h>

/* The offsets of the fields in an ARP packet and in an ICMPv6 neighbor message. For addresses, the offset is
 * that of the last four bytes. */
#define ARP_SENDER_IP 14
#define ARP_TARGET_IP 24
#define NDP_TYPE      0
#define NDP_TARGET    20
/* This field is in the IPv6 header, which a raw socket does not deliver but its filter can read. */
#define IPV6_DESTINATION ((uint32_t)(SKF_NET_OFF + 36))

#define ACCEPT UINT32_MAX
#define REFUSE 0

struct program {
        unsigned short count;
        struct sock_filter code[3 * (1 + 2 * FILTER_MOST) + 4];
};

uint32_t filter_number(const struct ip *ip)
{
        const uint8_t *b = ip->bytes + ip_size(ip) - 4;

        return (uint32_t)b[0] << 24 | (uint32_t)b[1] << 16 | (uint32_t)b[2] << 8 | b[3];
}

/* Appends an instruction. For a jump, `yes` and `no` are the numbers of instructions to skip. */
static void put(struct program *p, uint16_t code, uint32_t k, uint8_t yes, uint8_t no)
{
        assert(p->count < COUNT(p->code));
        p->code[p->count++] = (struct sock_filter)BPF_JUMP(code, k, yes, no);
}

static void end_with(struct program *p, uint32_t verdict)
{
        put(p, BPF_RET | BPF_K, verdict, 0, 0);
}

static void accept_if_in(struct program *p, uint32_t at, const struct filter_set *set)
{
        put(p, BPF_LD | BPF_W | BPF_ABS, at, 0, 0);
        if (set->count > FILTER_MOST) {
                put(p, BPF_JMP | BPF_JGE | BPF_K, set->lowest, 0, 2);
                put(p, BPF_JMP | BPF_JGT | BPF_K, set->highest, 1, 0);
                end_with(p, ACCEPT);
                return;
        }
        for (size_t i = 0; i < set->count; i++) {
                put(p, BPF_JMP | BPF_JEQ | BPF_K, set->one[i], 0, 1);
                end_with(p, ACCEPT);
        }
}

int filter_attach(int fd, sa_family_t family, const struct filter_set *claimed,
                  const struct filter_set *asking)
{
        struct program p = {0};

        if (family == AF_INET) {
                accept_if_in(&p, ARP_SENDER_IP, claimed);
                accept_if_in(&p, ARP_TARGET_IP, asking);
        } else {
                accept_if_in(&p, IPV6_DESTINATION, asking);
                accept_if_in(&p, NDP_TARGET, asking);
                put(&p, BPF_LD | BPF_B | BPF_ABS, NDP_TYPE, 0, 0);
                put(&p, BPF_JMP | BPF_JEQ | BPF_K, NDP_ADVERTISEMENT, 1, 0);
                end_with(&p, REFUSE);
                accept_if_in(&p, NDP_TARGET, claimed);
        }
        end_with(&p, REFUSE);
        struct sock_fprog program = {.len = p.count, .filter = p.code};
        return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program)) == -1 ? -errno : 0;
}
