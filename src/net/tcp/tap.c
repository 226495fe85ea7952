/* A packet socket with a ring buffer and a classic BPF filter. See tap.h and packet(7). */
#include "net/tcp/tap.h"

#include "base/bytes.h"
#include "base/text.h"

#include <assert.h>
#include <errno.h>
#include <linux/filter.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <net/if_arp.h>
#include <netinet/tcp.h>
#include <sys/mman.h>

#define HEADERS_SIZE     80 /* The longest IPv4 header, and the fixed part of the TCP header. */
#define FRAME_SIZE       (80 + HEADERS_SIZE) /* The kernel's own header comes first. */
#define BLOCK_SIZE       65536               /* A multiple of every page size. */
#define FRAMES_PER_BLOCK (BLOCK_SIZE / FRAME_SIZE)
#define BLOCKS           (TAP_FRAMES / FRAMES_PER_BLOCK)
/* With more addresses than this, or with an alias, the filter passes the segments of all addresses. */
#define FILTERED_ADDRESSES_MAX 200

static_assert(TAP_FRAMES % FRAMES_PER_BLOCK == 0, "the ring consists of whole blocks");

int tap_open(struct tap *t, const struct tcp_setup *setup)
{
        const int version = TPACKET_V2;
        const struct tpacket_req ring = {.tp_block_size = BLOCK_SIZE,
                                         .tp_block_nr = BLOCKS,
                                         .tp_frame_size = FRAME_SIZE,
                                         .tp_frame_nr = TAP_FRAMES};

        *t = (struct tap){.setup = setup, .fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC, 0)};
        if (t->fd == -1 || setsockopt(t->fd, SOL_PACKET, PACKET_VERSION, &version, sizeof(version)) == -1 ||
            setsockopt(t->fd, SOL_PACKET, PACKET_RX_RING, &ring, sizeof(ring)) == -1)
                return -errno;
        t->ring = mmap(nullptr, (size_t)BLOCKS * BLOCK_SIZE, PROT_READ | PROT_WRITE, MAP_SHARED, t->fd, 0);
        return t->ring == MAP_FAILED ? -errno : 0;
}

/* Returns the flags that make an incoming segment pass the filter. */
static uint32_t incoming_flags(const struct tcp_setup *setup, bool with_answers)
{
        uint32_t flags = with_answers ? TH_RST | TH_ACK : TH_RST;

        for (size_t i = 0; i < setup->address_count; i++)
                if (setup->address[i].is_balanced)
                        flags |= TH_SYN | TH_FIN;
        return flags;
}

/* The filter keeps the TCP flags in M[0] and the source in M[1]. It compares only the last four bytes of an
 * address. */
static int attach_filter(const struct tap *t, bool with_answers)
{
        const struct sock_filter head[] = {
                BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (uint32_t)SKF_AD_OFF + SKF_AD_PROTOCOL),
                BPF_JUMP(BPF_JMP | BPF_JEQ, ETH_P_IP, 0, 11),
                /* 2: IPv4, without later fragments. */
                BPF_STMT(BPF_LD | BPF_B | BPF_ABS, 9),
                BPF_JUMP(BPF_JMP | BPF_JEQ, IPPROTO_TCP, 0, 25),
                BPF_STMT(BPF_LD | BPF_H | BPF_ABS, 6),
                BPF_JUMP(BPF_JMP | BPF_JSET, 0x1fff, 23, 0),
                BPF_STMT(BPF_LDX | BPF_B | BPF_MSH, 0),
                BPF_STMT(BPF_LD | BPF_B | BPF_IND, 13),
                BPF_STMT(BPF_ST, 0),
                BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 12),
                BPF_STMT(BPF_ST, 1),
                BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 16),
                BPF_STMT(BPF_JMP | BPF_JA, 8),
                /* 13: IPv6, without extension headers. */
                BPF_JUMP(BPF_JMP | BPF_JEQ, ETH_P_IPV6, 0, 15),
                BPF_STMT(BPF_LD | BPF_B | BPF_ABS, 6),
                BPF_JUMP(BPF_JMP | BPF_JEQ, IPPROTO_TCP, 0, 13),
                BPF_STMT(BPF_LD | BPF_B | BPF_ABS, 40 + 13),
                BPF_STMT(BPF_ST, 0),
                BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 8 + 12),
                BPF_STMT(BPF_ST, 1),
                BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 24 + 12),
                /* 21: Put the local address into X, and test the flags. */
                BPF_STMT(BPF_MISC | BPF_TAX, 0),
                BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (uint32_t)SKF_AD_OFF + SKF_AD_PKTTYPE),
                BPF_JUMP(BPF_JMP | BPF_JEQ, PACKET_OUTGOING, 0, 3),
                BPF_STMT(BPF_LDX | BPF_MEM, 1),
                BPF_STMT(BPF_LD | BPF_MEM, 0),
                BPF_JUMP(BPF_JMP | BPF_JSET, TH_SYN | TH_FIN | TH_RST, 3, 2),
                BPF_STMT(BPF_LD | BPF_MEM, 0),
                BPF_JUMP(BPF_JMP | BPF_JSET, incoming_flags(t->setup, with_answers), 1, 0),
                /* 29: Drop. */
                BPF_STMT(BPF_RET, 0),
                /* 30: Local health checks must not wake the process. */
                BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (uint32_t)SKF_AD_OFF + SKF_AD_HATYPE),
                BPF_JUMP(BPF_JMP | BPF_JEQ, ARPHRD_LOOPBACK, with_answers, 1),
                BPF_STMT(BPF_RET, 0),
                BPF_STMT(BPF_MISC | BPF_TXA, 0),
        };
        struct sock_filter code[ARRAY_SIZE(head) + FILTERED_ADDRESSES_MAX + 2], *at = code + ARRAY_SIZE(head);
        size_t count = t->setup->address_count <= FILTERED_ADDRESSES_MAX ? t->setup->address_count : 0;

        for (size_t i = 0; i < count; i++)
                if (t->setup->address[i].is_translated)
                        count = 0;
        memcpy(code, head, sizeof(head));
        for (size_t i = 0; i < count; i++) {
                const struct ip *ip = &t->setup->address[i].ip;
                uint32_t end;
                memcpy(&end, ip->bytes + ip_size(ip) - sizeof(end), sizeof(end));
                *at++ = (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ, ntohl(end), (uint8_t)(count - i), 0);
        }
        *at++ = (struct sock_filter)BPF_STMT(BPF_RET, count ? 0 : HEADERS_SIZE);
        *at++ = (struct sock_filter)BPF_STMT(BPF_RET, HEADERS_SIZE);
        const struct sock_fprog program = {(uint16_t)(at - code), code};
        return setsockopt(t->fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program)) == -1 ? -errno : 0;
}

int tap_set_mode(struct tap *t, enum tap_mode mode)
{
        /* A packet socket cannot be unbound, but it costs nothing while it waits for an unused protocol. */
        const struct sockaddr_ll address = {.sll_family = AF_PACKET,
                                            .sll_protocol = htons(mode == TAP_OFF ? ETH_P_LOOP : ETH_P_ALL)};

        if (mode == t->mode)
                return 0;
        int error = attach_filter(t, mode == TAP_ANSWERS);
        if (!error && bind(t->fd, (const struct sockaddr *)&address, sizeof(address)) == -1)
                error = -errno;
        t->mode = mode;
        return error;
}

bool tap_parse_segment(const uint8_t *bytes, size_t n, bool is_outgoing, struct tap_segment *ret_segment)
{
        bool is_ipv4 = n > 0 && bytes[0] >> 4 == 4;
        size_t header = is_ipv4 ? (bytes[0] & 0xfU) * 4 : 40;
        int family = is_ipv4 ? AF_INET : AF_INET6;
        struct reader r;

        if (header < 20 || n < header || bytes[is_ipv4 ? 9 : 6] != IPPROTO_TCP)
                return false;
        struct in6_addr from = connection_pack_address(family, bytes + (is_ipv4 ? 12 : 8)),
                        to = connection_pack_address(family, bytes + (is_ipv4 ? 16 : 24));
        reader_init(&r, bytes + header, n - header);
        uint16_t from_port = reader_get_u16(&r), to_port = reader_get_u16(&r);
        ret_segment->id = is_outgoing ? (struct connection){from, to, from_port, to_port}
                                      : (struct connection){to, from, to_port, from_port};
        ret_segment->sequence = reader_get_u32(&r);
        ret_segment->acknowledgment = reader_get_u32(&r);
        ret_segment->flags = (uint8_t)reader_get_u16(&r);
        ret_segment->is_outgoing = is_outgoing;
        return !r.failed && IN6_IS_ADDR_V4MAPPED(&from) == is_ipv4 && IN6_IS_ADDR_V4MAPPED(&to) == is_ipv4;
}

unsigned tap_read(struct tap *t, void (*on_segment)(void *user, const struct tap_segment *segment),
                  void *user)
{
        struct tap_segment segment;
        struct tpacket_stats stats;
        socklen_t size = sizeof(stats);
        unsigned count = 0;

        for (; count < TAP_FRAMES; count++, t->next = (t->next + 1) % TAP_FRAMES) {
                uint8_t *frame = t->ring + (size_t)t->next / FRAMES_PER_BLOCK * BLOCK_SIZE +
                                 (size_t)t->next % FRAMES_PER_BLOCK * FRAME_SIZE;
                struct tpacket2_hdr *h = (void *)frame;
                const struct sockaddr_ll *from = (void *)(frame + TPACKET_ALIGN(sizeof(*h)));
                if (!(__atomic_load_n(&h->tp_status, __ATOMIC_ACQUIRE) & TP_STATUS_USER))
                        break;
                if (tap_parse_segment(frame + h->tp_net, h->tp_snaplen, from->sll_pkttype == PACKET_OUTGOING,
                                      &segment))
                        on_segment(user, &segment);
                __atomic_store_n(&h->tp_status, TP_STATUS_KERNEL, __ATOMIC_RELEASE);
        }
        /* Reading the counters clears them. */
        if (count > TAP_FRAMES / 2 && getsockopt(t->fd, SOL_PACKET, PACKET_STATISTICS, &stats, &size) == 0)
                t->has_lost |= stats.tp_drops > 0;
        return count;
}
