/* The input of haven-replies: a sequence of these records, in the order of the packets. */
#pragma once

#include <stdint.h>

enum { IPV4_HEADER_SIZE = 20, IPV6_HEADER_SIZE = 40, CAPTURE_SIZE = IPV6_HEADER_SIZE + 4 };

#define PACKET_SAMPLES_MAX 256

struct packet_sample {
        uint8_t is_outgoing;
        uint8_t bytes
                [CAPTURE_SIZE]; /* The beginning of a UDP packet from its IP header, padded with zeros. */
};
