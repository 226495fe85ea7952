/* Encodes and decodes the header, records and messages of the arbiter disk, for haven-core, the disk helpers
 * and `haven disk`. */
#include "quorum/disk/format.h"

#include "base/bytes.h"
#include "base/text.h"
#include "cluster/version.h"

#include <assert.h>
#include <sodium.h>
#include <string.h>

#define RECORD_MAGIC  0x48564452U /* "HVDR" */
#define MESSAGE_MAGIC 0x4856444dU /* "HVDM" */
#define CHECKSUM_SIZE 16          /* Size of the BLAKE2b-128 checksum, which covers all other bytes. */
#define AUTH_TAG_SIZE 32

static_assert(DISK_RECORD_SIZE - DISK_RECORD_HEADER_SIZE >= DOCUMENT_BYTES_MAX, "the longest document fits");

/* Offsets of the checksum and the authentication tag. Neither field is part of its own digest. */
#define RECORD_CHECKSUM_OFFSET  (DISK_RECORD_HEADER_SIZE - CHECKSUM_SIZE)
#define RECORD_TAG_OFFSET       (RECORD_CHECKSUM_OFFSET - AUTH_TAG_SIZE)
#define MESSAGE_CHECKSUM_OFFSET (DISK_MESSAGE_HEADER_SIZE - CHECKSUM_SIZE)
#define HEADER_CHECKSUM_OFFSET  (DISK_BLOCK_SIZE - CHECKSUM_SIZE)

static const struct {
        const char *name, *text;
} result_descriptions[] = {
        [DISK_OK] = {"good", "valid"},
        [DISK_BLANK] = {"never written", "never written"},
        [DISK_FOREIGN_DATA] = {"something else stands there", "unrecognized data"},
        [DISK_NEWER_FORMAT] = {"written by a later release of haven", "written by a newer release of haven"},
        [DISK_TORN_WRITE] = {"its checksum is wrong", "checksum mismatch"},
        [DISK_AUTH_FAILED] = {"not made with this cluster's key", "written with a different cluster key"},
        [DISK_BAD_VALUE] = {"holds values that cannot be", "contains invalid values"},
};

const char *disk_decode_result_name(enum disk_decode_result refusal)
{
        return result_descriptions[refusal].name;
}

const char *disk_decode_result_text(enum disk_decode_result refusal)
{
        return result_descriptions[refusal].text;
}

void disk_key_derive(const uint8_t secret[static DISK_KEY_SIZE], const char *cluster,
                     uint8_t ret_key[static DISK_KEY_SIZE])
{
        static const char purpose[] = "haven disk ";
        crypto_generichash_state s;

        crypto_generichash_init(&s, secret, DISK_KEY_SIZE, DISK_KEY_SIZE);
        crypto_generichash_update(&s, (const uint8_t *)purpose, sizeof(purpose) - 1);
        crypto_generichash_update(&s, (const uint8_t *)cluster, strlen(cluster));
        crypto_generichash_final(&s, ret_key, DISK_KEY_SIZE);
}

uint64_t disk_record_offset(uint8_t node, unsigned which)
{
        return (uint64_t)DISK_NODE_AREAS_OFFSET + (uint64_t)node * DISK_NODE_AREA_SIZE +
               (uint64_t)which * DISK_RECORD_SIZE;
}

uint64_t disk_message_offset(uint8_t from, uint8_t to)
{
        return disk_record_offset(from, 2) + (uint64_t)to * DISK_MESSAGE_SIZE;
}

static size_t round_up_to_blocks(size_t n)
{
        return (n + DISK_BLOCK_SIZE - 1) / DISK_BLOCK_SIZE * DISK_BLOCK_SIZE;
}

/* Each disk heartbeat reads all unused slots. They hold no secret, and sodium_is_zero() is far slower. */
static bool is_zero(const uint8_t *bytes, size_t n)
{
        return n == 0 || (bytes[0] == 0 && memcmp(bytes, bytes + 1, n - 1) == 0);
}

/* Computes a BLAKE2b digest of `bytes`, skipping the `size` bytes at offset `at` where the digest is stored.
 * `key` may be NULL. */
static void compute_digest(const uint8_t *bytes, size_t n, size_t at, size_t size, const uint8_t *key,
                           uint8_t *to)
{
        crypto_generichash_state s;

        crypto_generichash_init(&s, key, key ? DISK_KEY_SIZE : 0, size);
        crypto_generichash_update(&s, bytes, at);
        crypto_generichash_update(&s, bytes + at + size, n - at - size);
        crypto_generichash_final(&s, to, size);
}

static bool is_digest_valid(const uint8_t *bytes, size_t n, size_t at, size_t size, const uint8_t *key)
{
        uint8_t is[AUTH_TAG_SIZE];

        compute_digest(bytes, n, at, size, key, is);
        return sodium_memcmp(is, bytes + at, size) == 0;
}

/* --- Header --- */

void disk_header_encode(const struct disk_header *h, uint8_t block[static DISK_BLOCK_SIZE])
{
        struct writer w;

        memset(block, 0, DISK_BLOCK_SIZE);
        writer_init(&w, block, HEADER_CHECKSUM_OFFSET);
        writer_put_bytes(&w, DISK_MAGIC, 8);
        writer_put_u16(&w, DISK_VERSION);
        writer_put_bytes(&w, h->uuid, DISK_UUID_SIZE);
        writer_put_u8(&w, h->node_count);
        writer_put_u64(&w, h->made);
        writer_put_text(&w, h->cluster);
        assert(!w.failed);
        compute_digest(block, DISK_BLOCK_SIZE, HEADER_CHECKSUM_OFFSET, CHECKSUM_SIZE, nullptr,
                       block + HEADER_CHECKSUM_OFFSET);
}

enum disk_decode_result disk_header_decode(const uint8_t block[static DISK_BLOCK_SIZE],
                                           struct disk_header *ret_header)
{
        struct disk_header h = {0};
        struct reader r;

        if (is_zero(block, DISK_BLOCK_SIZE))
                return DISK_BLANK;
        reader_init(&r, block, HEADER_CHECKSUM_OFFSET);
        if (memcmp(reader_get_bytes(&r, 8), DISK_MAGIC, 8) != 0)
                return DISK_FOREIGN_DATA;
        if (reader_get_u16(&r) != DISK_VERSION)
                return DISK_NEWER_FORMAT;
        if (!is_digest_valid(block, DISK_BLOCK_SIZE, HEADER_CHECKSUM_OFFSET, CHECKSUM_SIZE, nullptr))
                return DISK_TORN_WRITE;
        memcpy(h.uuid, reader_get_bytes(&r, DISK_UUID_SIZE), DISK_UUID_SIZE);
        h.node_count = reader_get_u8(&r);
        h.made = reader_get_u64(&r);
        reader_get_text(&r, h.cluster, sizeof(h.cluster));
        if (r.failed || !text_is_valid_name(h.cluster) || h.node_count < 1 || h.node_count > DISK_NODES_MAX)
                return DISK_BAD_VALUE;
        *ret_header = h;
        return DISK_OK;
}

/* --- Records --- */

size_t disk_record_encode(const struct disk_record *r, const uint8_t uuid[static DISK_UUID_SIZE],
                          const struct disk_keys *keys, uint8_t bytes[static DISK_RECORD_SIZE])
{
        struct writer w;
        size_t n = round_up_to_blocks(DISK_RECORD_HEADER_SIZE + r->document_n);

        assert(r->document_n <= DOCUMENT_BYTES_MAX);
        memset(bytes, 0, n);
        writer_init(&w, bytes, RECORD_TAG_OFFSET);
        writer_put_u32(&w, RECORD_MAGIC);
        writer_put_u8(&w, DISK_VERSION);
        writer_put_u16(&w, r->document_n);
        writer_put_u8(&w, r->node);
        writer_put_bytes(&w, uuid, DISK_UUID_SIZE);
        writer_put_u8(&w, (uint8_t)r->kind);
        writer_put_u64(&w, r->writer.boot);
        writer_put_u32(&w, r->writer.core);
        writer_put_u64(&w, r->seq);
        writer_put_u32(&w, r->term);
        version_put(&w, r->version);
        writer_put_u64(&w, r->written);
        writer_put_u32(&w, (uint32_t)((r->promise_duration.us + 999) / 1000));
        assert(!w.failed);
        if (r->document_n)
                memcpy(bytes + DISK_RECORD_HEADER_SIZE, r->document, r->document_n);
        if (keys->count)
                compute_digest(bytes, n, RECORD_TAG_OFFSET, AUTH_TAG_SIZE, keys->key[0],
                               bytes + RECORD_TAG_OFFSET);
        compute_digest(bytes, n, RECORD_CHECKSUM_OFFSET, CHECKSUM_SIZE, nullptr,
                       bytes + RECORD_CHECKSUM_OFFSET);
        return n;
}

/* Returns the length of a record or message, given its first block. The magic, version and length fields have
 * the same position in all format versions. */
static size_t length_from_first_block(const uint8_t *block, uint32_t magic, size_t head, size_t max_size)
{
        struct reader r;

        reader_init(&r, block, DISK_BLOCK_SIZE);
        if (reader_get_u32(&r) != magic || reader_get_u8(&r) != DISK_VERSION)
                return DISK_BLOCK_SIZE;
        size_t n = round_up_to_blocks(head + reader_get_u16(&r));
        return n > max_size ? DISK_BLOCK_SIZE : n;
}

size_t disk_record_length(const uint8_t block[static DISK_BLOCK_SIZE])
{
        return length_from_first_block(block, RECORD_MAGIC, DISK_RECORD_HEADER_SIZE, DISK_RECORD_SIZE);
}

/* Verifies the authentication tag. The checksum field was still zero when the writer computed the tag, so it
 * is zeroed in a copy of the record first. */
static bool is_auth_tag_valid(const uint8_t *bytes, size_t n, const struct disk_keys *keys)
{
        uint8_t copy[DISK_RECORD_SIZE];

        memcpy(copy, bytes, n);
        memset(copy + RECORD_CHECKSUM_OFFSET, 0, CHECKSUM_SIZE);
        for (size_t i = 0; i < keys->count; i++)
                if (is_digest_valid(copy, n, RECORD_TAG_OFFSET, AUTH_TAG_SIZE, keys->key[i]))
                        return true;
        return keys->count == 0;
}

static void decode_record_fields(struct reader *r, struct disk_record *to)
{
        to->kind = reader_get_u8(r);
        to->writer.boot = reader_get_u64(r);
        to->writer.core = reader_get_u32(r);
        to->seq = reader_get_u64(r);
        to->term = reader_get_u32(r);
        to->version = version_get(r);
        to->written = reader_get_u64(r);
        to->promise_duration = span_ms(reader_get_u32(r));
}

enum disk_decode_result disk_record_decode(const uint8_t *bytes, size_t n,
                                           const uint8_t uuid[static DISK_UUID_SIZE], uint8_t node,
                                           const struct disk_keys *keys, struct disk_record *ret_record)
{
        struct disk_record record = {0};
        struct reader r;

        assert(n >= DISK_BLOCK_SIZE && n <= DISK_RECORD_SIZE);
        if (is_zero(bytes, n))
                return DISK_BLANK;
        reader_init(&r, bytes, RECORD_TAG_OFFSET);
        if (reader_get_u32(&r) != RECORD_MAGIC)
                return DISK_FOREIGN_DATA;
        if (reader_get_u8(&r) != DISK_VERSION)
                return DISK_NEWER_FORMAT;
        record.document_n = reader_get_u16(&r);
        if (round_up_to_blocks(DISK_RECORD_HEADER_SIZE + (size_t)record.document_n) != n ||
            !is_digest_valid(bytes, n, RECORD_CHECKSUM_OFFSET, CHECKSUM_SIZE, nullptr))
                return DISK_TORN_WRITE;
        record.node = reader_get_u8(&r);
        const uint8_t *of = reader_get_bytes(&r, DISK_UUID_SIZE);
        if (record.node != node || memcmp(of, uuid, DISK_UUID_SIZE) != 0)
                return DISK_FOREIGN_DATA;
        if (!is_auth_tag_valid(bytes, n, keys))
                return DISK_AUTH_FAILED;
        decode_record_fields(&r, &record);
        if (r.failed || record.kind < DISK_BALLOT || record.kind > DISK_RENEWAL || record.seq == 0 ||
            record.document_n > DOCUMENT_BYTES_MAX)
                return DISK_BAD_VALUE;
        record.document = bytes + DISK_RECORD_HEADER_SIZE;
        *ret_record = record;
        return DISK_OK;
}

enum disk_decode_result disk_record_decode_newest(const uint8_t *const bytes[static 2],
                                                  const size_t n[static 2],
                                                  const uint8_t uuid[static DISK_UUID_SIZE], uint8_t node,
                                                  const struct disk_keys *keys,
                                                  struct disk_record *ret_record, unsigned *ret_which)
{
        struct disk_record r[2];
        enum disk_decode_result is[2];

        for (unsigned i = 0; i < 2; i++)
                is[i] = disk_record_decode(bytes[i], n[i], uuid, node, keys, &r[i]);
        if (is[0] == DISK_BLANK && is[1] == DISK_BLANK)
                return DISK_BLANK;
        for (unsigned i = 0; i < 2; i++)
                if (is[i] != DISK_OK && is[i] != DISK_BLANK && is[i] != DISK_TORN_WRITE)
                        return is[i];
        /* One torn and one blank record mean that the node's first write was interrupted. */
        if (is[0] != DISK_OK && is[1] != DISK_OK)
                return is[0] == DISK_TORN_WRITE && is[1] == DISK_TORN_WRITE ? DISK_TORN_WRITE : DISK_BLANK;
        unsigned newest = is[0] != DISK_OK || (is[1] == DISK_OK && r[1].seq > r[0].seq);
        *ret_record = r[newest];
        *ret_which = newest;
        return DISK_OK;
}

/* --- Messages --- */

size_t disk_message_encode(uint64_t number, const uint8_t uuid[static DISK_UUID_SIZE], const uint8_t *packet,
                           size_t n, uint8_t bytes[static DISK_MESSAGE_SIZE])
{
        struct writer w;
        size_t length = round_up_to_blocks(DISK_MESSAGE_HEADER_SIZE + n);

        assert(n <= DISK_MESSAGE_PAYLOAD_MAX);
        memset(bytes, 0, length);
        writer_init(&w, bytes, MESSAGE_CHECKSUM_OFFSET);
        writer_put_u32(&w, MESSAGE_MAGIC);
        writer_put_u8(&w, DISK_VERSION);
        writer_put_u16(&w, (uint16_t)n);
        writer_put_u64(&w, number);
        writer_put_bytes(&w, uuid, DISK_UUID_SIZE);
        assert(!w.failed);
        memcpy(bytes + DISK_MESSAGE_HEADER_SIZE, packet, n);
        compute_digest(bytes, length, MESSAGE_CHECKSUM_OFFSET, CHECKSUM_SIZE, nullptr,
                       bytes + MESSAGE_CHECKSUM_OFFSET);
        return length;
}

size_t disk_message_length(const uint8_t block[static DISK_BLOCK_SIZE])
{
        return length_from_first_block(block, MESSAGE_MAGIC, DISK_MESSAGE_HEADER_SIZE, DISK_MESSAGE_SIZE);
}

enum disk_decode_result disk_message_decode(const uint8_t *bytes, size_t n,
                                            const uint8_t uuid[static DISK_UUID_SIZE], uint64_t *ret_number,
                                            const uint8_t **ret_packet, size_t *ret_n)
{
        struct reader r;

        assert(n >= DISK_BLOCK_SIZE && n <= DISK_MESSAGE_SIZE);
        if (is_zero(bytes, n))
                return DISK_BLANK;
        reader_init(&r, bytes, MESSAGE_CHECKSUM_OFFSET);
        if (reader_get_u32(&r) != MESSAGE_MAGIC)
                return DISK_FOREIGN_DATA;
        if (reader_get_u8(&r) != DISK_VERSION)
                return DISK_NEWER_FORMAT;
        size_t length = reader_get_u16(&r);
        uint64_t number = reader_get_u64(&r);
        if (round_up_to_blocks(DISK_MESSAGE_HEADER_SIZE + length) != n ||
            !is_digest_valid(bytes, n, MESSAGE_CHECKSUM_OFFSET, CHECKSUM_SIZE, nullptr))
                return DISK_TORN_WRITE;
        if (memcmp(reader_get_bytes(&r, DISK_UUID_SIZE), uuid, DISK_UUID_SIZE) != 0)
                return DISK_FOREIGN_DATA;
        *ret_number = number;
        *ret_packet = bytes + DISK_MESSAGE_HEADER_SIZE;
        *ret_n = length;
        return DISK_OK;
}
