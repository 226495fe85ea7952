/* Builds TCP segments without data. See RFC 9293 3.1. */
#include "base/net/tcp_packet.h"

#include "base/bytes.h"

#include <netinet/in.h>
#include <netinet/tcp.h>

#define TCP_HEADER_SIZE 20
#define HOP_LIMIT       64

/* Stores the Internet checksum (RFC 1071) of `sum` and the bytes from `at` to `end` in `field`. */
static void store_checksum(uint8_t *field, uint32_t sum, const uint8_t *at, const uint8_t *end)
{
        for (; at < end; at += 2)
                sum += (uint32_t)(at[0] << 8 | at[1]);
        while (sum >> 16)
                sum = (sum & 0xffff) + (sum >> 16);
        field[0] = (uint8_t)(~sum >> 8);
        field[1] = (uint8_t)~sum;
}

void tcp_packet_build(struct tcp_packet *p)
{
        static const uint8_t ipv4[] = {0x45, 0, 0,         20 + TCP_HEADER_SIZE, 0, 0,
                                       0x40, 0, HOP_LIMIT, IPPROTO_TCP,          0, 0};
        static const uint8_t ipv6[] = {0x60, 0, 0, 0, 0, TCP_HEADER_SIZE, IPPROTO_TCP, HOP_LIMIT};
        struct writer w;

        bool is_ipv4 = p->from.family == AF_INET;
        writer_init(&w, p->bytes, sizeof(p->bytes));
        writer_put_bytes(&w, is_ipv4 ? ipv4 : ipv6, is_ipv4 ? sizeof(ipv4) : sizeof(ipv6));
        const uint8_t *addresses = w.at;
        writer_put_bytes(&w, p->from.bytes, ip_size(&p->from));
        writer_put_bytes(&w, p->to.bytes, ip_size(&p->from));
        if (is_ipv4)
                store_checksum(p->bytes + 10, 0, p->bytes, w.at);
        writer_put_u16(&w, p->from_port);
        writer_put_u16(&w, p->to_port);
        writer_put_u32(&w, p->sequence);
        writer_put_u32(&w, p->acknowledgment);
        writer_put_u8(&w, TCP_HEADER_SIZE / 4 << 4);
        writer_put_u8(&w, p->flags);
        writer_put_u16(&w, p->flags & TH_RST ? 0 : 1024); /* The window. */
        writer_put_u32(&w, 0);                            /* The checksum and the urgent pointer. */
        store_checksum(w.at - 4, IPPROTO_TCP + TCP_HEADER_SIZE, addresses, w.at);
        p->size = (size_t)(w.at - p->bytes);
}
