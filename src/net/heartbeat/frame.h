/* Framing of packets on a serial line: it marks where each packet begins and ends, and detects line noise.
 * These functions have no side effects.
 *
 * A frame consists of a zero byte, the packet and its CRC-32 (IEEE 802.3, big-endian), and another zero byte.
 * The packet and the CRC are encoded without zeros (COBS: Cheshire and Baker, "Consistent Overhead Byte
 * Stuffing", SIGCOMM 1997). A zero is therefore always a delimiter, so a reader can start anywhere, and
 * recovers from noise at the next zero. Two consecutive delimiters are ignored. The CRC keeps noise from
 * being reported as a forged packet; errors that it misses are caught by authentication (cipher.h). */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define FRAME_CRC_SIZE 4
/* The maximum size of the frame for a packet of `n` bytes. It adds the CRC, a COBS overhead byte for every
 * 254 bytes or part thereof, and both delimiters. */
#define FRAME_SIZE(n) ((n) + FRAME_CRC_SIZE + ((n) + FRAME_CRC_SIZE) / 254 + 1 + 2)

/* Writes the frame for a packet of `n` > 0 bytes, and returns its length. `frame` must have room for
 * FRAME_SIZE(n) bytes. */
size_t frame_encode(const uint8_t *packet, size_t n, uint8_t *frame);

enum frame_result {
        FRAME_INCOMPLETE, /* no frame has ended */
        FRAME_PACKET,     /* a valid frame has ended */
        FRAME_NOISE,      /* the bytes between two delimiters are not a valid frame */
};

struct frame_reader {
        /* A delimiter has been seen. The bytes before the first one are the end of an earlier frame, and do
         * not count as noise. */
        bool synchronized;
        bool overflowed; /* the current input is longer than any valid frame */
        size_t capacity, n;
        uint8_t bytes[] __attribute__((counted_by(capacity))); /* `n` of them are used. */
};

/* The number of bytes to allocate for a reader of packets of up to `n` bytes. */
#define FRAME_READER_SIZE(n) (sizeof(struct frame_reader) + FRAME_SIZE(n))
void frame_reader_init(struct frame_reader *r, size_t packet_most);
/* Consumes one byte. After FRAME_PACKET, the packet is in r->bytes until the next call, and *ret_n is its
 * length. */
enum frame_result frame_reader_feed(struct frame_reader *r, uint8_t byte, size_t *ret_n);
