/* Builds IP packets with a TCP segment that has no data. */
#pragma once

#include "base/net/ip.h"

#define TCP_PACKET_MAX 60

/* The caller sets the fields up to `acknowledgment`. */
struct tcp_packet {
        struct ip from, to;
        uint16_t from_port, to_port;
        uint8_t flags; /* TH_* in netinet/tcp.h */
        uint32_t sequence, acknowledgment;
        size_t size;
        uint8_t bytes[TCP_PACKET_MAX];
};

/* Sets `size` and `bytes`. */
void tcp_packet_build(struct tcp_packet *p);
