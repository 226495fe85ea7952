/* COBS encoding and CRC checking of the frames on serial lines (frame.h). */
#include "net/heartbeat/frame.h"

#include <assert.h>

#define FRAME_DELIMITER 0
/* The longest run of nonzero bytes that one COBS code byte can describe. Such a run has the code 0xff, which,
 * unlike all other codes, does not imply a zero byte after the run. */
#define COBS_RUN_MAX 254

/* Adds one byte to a reflected CRC-32 (IEEE 802.3), four bits at a time. */
static uint32_t crc_add_byte(uint32_t crc, uint8_t byte)
{
        static const uint32_t half[16] = {
                0x00000000, 0x1db71064, 0x3b6e20c8, 0x26d930ac, 0x76dc4190, 0x6b6b51f4,
                0x4db26158, 0x5005713c, 0xedb88320, 0xf00f9344, 0xd6d6a3e8, 0xcb61b38c,
                0x9b64c2b0, 0x86d3d2d4, 0xa00ae278, 0xbdbdf21c,
        };

        crc ^= byte;
        crc = crc >> 4 ^ half[crc & 15];
        return crc >> 4 ^ half[crc & 15];
}

static uint32_t compute_crc(const uint8_t *bytes, size_t n)
{
        uint32_t crc = 0xffffffff;

        for (size_t i = 0; i < n; i++)
                crc = crc_add_byte(crc, bytes[i]);
        return ~crc;
}

/* The state of the COBS encoder. Each code byte is the distance to the next zero, or 0xff if COBS_RUN_MAX
 * bytes without a zero follow. */
struct cobs_encoder {
        uint8_t *frame;
        size_t n;
        size_t code; /* offset of the code byte for the current run */
};

static void cobs_encode_byte(struct cobs_encoder *encoder, uint8_t byte)
{
        if (encoder->n - encoder->code == COBS_RUN_MAX + 1) {
                encoder->frame[encoder->code] = COBS_RUN_MAX + 1;
                encoder->code = encoder->n++;
        }
        if (byte != FRAME_DELIMITER) {
                encoder->frame[encoder->n++] = byte;
                return;
        }
        encoder->frame[encoder->code] = (uint8_t)(encoder->n - encoder->code);
        encoder->code = encoder->n++;
}

size_t frame_encode(const uint8_t *packet, size_t n, uint8_t *frame)
{
        uint32_t crc = compute_crc(packet, n);

        assert(n > 0);
        frame[0] = FRAME_DELIMITER;
        struct cobs_encoder s = {.frame = frame, .code = 1, .n = 2};
        for (size_t i = 0; i < n; i++)
                cobs_encode_byte(&s, packet[i]);
        for (int shift = 24; shift >= 0; shift -= 8)
                cobs_encode_byte(&s, (uint8_t)(crc >> shift));
        s.frame[s.code] = (uint8_t)(s.n - s.code);
        s.frame[s.n++] = FRAME_DELIMITER;
        assert(s.n <= FRAME_SIZE(n));
        return s.n;
}

void frame_reader_init(struct frame_reader *r, size_t packet_most)
{
        *r = (struct frame_reader){.capacity = FRAME_SIZE(packet_most)};
}

/* Decodes COBS in place, which is safe because the output never overtakes the input. Returns false if a code
 * points beyond the end. */
static bool cobs_decode(uint8_t *bytes, size_t n, size_t *ret_n)
{
        size_t to = 0;

        for (size_t at = 0; at < n;) {
                size_t run = bytes[at++] - 1U;
                if (run > n - at)
                        return false;
                for (size_t i = 0; i < run; i++)
                        bytes[to++] = bytes[at++];
                if (run != COBS_RUN_MAX && at < n)
                        bytes[to++] = 0;
        }
        *ret_n = to;
        return true;
}

static bool has_valid_crc(const uint8_t *bytes, size_t n)
{
        uint32_t crc = 0;

        if (n <= FRAME_CRC_SIZE)
                return false;
        for (size_t i = n - FRAME_CRC_SIZE; i < n; i++)
                crc = crc << 8 | bytes[i];
        return crc == compute_crc(bytes, n - FRAME_CRC_SIZE);
}

enum frame_result frame_reader_feed(struct frame_reader *r, uint8_t byte, size_t *ret_n)
{
        size_t n;

        if (byte != FRAME_DELIMITER) {
                if (r->n == r->capacity)
                        r->overflowed = true;
                else
                        r->bytes[r->n++] = byte;
                return FRAME_INCOMPLETE;
        }
        bool counts = r->synchronized && r->n > 0;
        bool good = counts && !r->overflowed && cobs_decode(r->bytes, r->n, &n) && has_valid_crc(r->bytes, n);
        r->synchronized = true;
        r->overflowed = false;
        r->n = 0;
        if (good)
                *ret_n = n - FRAME_CRC_SIZE;
        return good ? FRAME_PACKET : counts ? FRAME_NOISE : FRAME_INCOMPLETE;
}
