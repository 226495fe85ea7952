/* Generates the classic BPF programs for the sockets that receive ARP and neighbor discovery packets. */
#include "net/address/neighbor/socket_filter.h"

#include "base/text.h"
#include "net/address/neighbor/ndp.h"

#include <assert.h>
#include <errno.h>
#include <linux/filter.h>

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
