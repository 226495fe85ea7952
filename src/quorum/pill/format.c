/* Encodes and decodes the poison pill blocks on the shared disk, for haven-pill and haven-fence-disk. */
#include "quorum/pill/format.h"

#include "base/bytes.h"
#include "base/system/boot_id.h"

#include <assert.h>
#include <errno.h>
#include <sodium.h>
#include <string.h>

#define STATUS_MAGIC    0x4856444cU /* "HVDL" */
#define PILLS_MAGIC     0x48564450U /* "HVDP" */
#define AUTH_TAG_SIZE   32
#define CHECKSUM_SIZE   16
#define CHECKSUM_OFFSET (DISK_BLOCK_SIZE - CHECKSUM_SIZE)
#define AUTH_TAG_OFFSET (CHECKSUM_OFFSET - AUTH_TAG_SIZE)

uint64_t pill_status_offset(uint8_t node)
{
        return disk_message_offset(node, node);
}

uint64_t pill_table_offset(uint8_t node)
{
        return disk_message_offset(node, node) + DISK_BLOCK_SIZE;
}

/* --- Header, tag and checksum of both blocks --- */

static void compute_auth_tag(const uint8_t *block, const uint8_t *key, uint8_t to[static AUTH_TAG_SIZE])
{
        crypto_generichash(to, AUTH_TAG_SIZE, block, AUTH_TAG_OFFSET, key, DISK_KEY_SIZE);
}

static void add_tag_and_checksum(uint8_t *block, const struct disk_keys *keys)
{
        if (keys->count)
                compute_auth_tag(block, keys->key[0], block + AUTH_TAG_OFFSET);
        crypto_generichash(block + CHECKSUM_OFFSET, CHECKSUM_SIZE, block, CHECKSUM_OFFSET, nullptr, 0);
}

static bool is_auth_tag_valid(const uint8_t *block, const struct disk_keys *keys)
{
        uint8_t tag[AUTH_TAG_SIZE];

        for (size_t i = 0; i < keys->count; i++) {
                compute_auth_tag(block, keys->key[i], tag);
                if (sodium_memcmp(tag, block + AUTH_TAG_OFFSET, AUTH_TAG_SIZE) == 0)
                        return true;
        }
        return keys->count == 0;
}

static void put_block_header(struct writer *w, uint8_t *block, uint32_t magic, uint8_t node,
                             const uint8_t *uuid)
{
        memset(block, 0, DISK_BLOCK_SIZE);
        writer_init(w, block, AUTH_TAG_OFFSET);
        writer_put_u32(w, magic);
        writer_put_u8(w, DISK_VERSION);
        writer_put_u8(w, node);
        writer_put_bytes(w, uuid, DISK_UUID_SIZE);
}

static enum disk_decode_result verify_block_header(struct reader *r, const uint8_t *block, uint32_t magic,
                                                   uint8_t node, const uint8_t *uuid,
                                                   const struct disk_keys *keys)
{
        uint8_t sum[CHECKSUM_SIZE];

        if (sodium_is_zero(block, DISK_BLOCK_SIZE))
                return DISK_BLANK;
        reader_init(r, block, AUTH_TAG_OFFSET);
        if (reader_get_u32(r) != magic)
                return DISK_FOREIGN_DATA;
        if (reader_get_u8(r) != DISK_VERSION)
                return DISK_NEWER_FORMAT;
        crypto_generichash(sum, CHECKSUM_SIZE, block, CHECKSUM_OFFSET, nullptr, 0);
        if (sodium_memcmp(sum, block + CHECKSUM_OFFSET, CHECKSUM_SIZE) != 0)
                return DISK_TORN_WRITE;
        if (reader_get_u8(r) != node ||
            memcmp(reader_get_bytes(r, DISK_UUID_SIZE), uuid, DISK_UUID_SIZE) != 0)
                return DISK_FOREIGN_DATA;
        return is_auth_tag_valid(block, keys) ? DISK_OK : DISK_AUTH_FAILED;
}

/* --- The status block --- */

void pill_status_encode(const struct pill_node_status *status, const uint8_t uuid[static DISK_UUID_SIZE],
                        const struct disk_keys *keys, uint8_t block[static DISK_BLOCK_SIZE])
{
        struct writer w;

        put_block_header(&w, block, STATUS_MAGIC, status->node, uuid);
        writer_put_bytes(&w, status->boot, PILL_BOOT_ID_SIZE);
        writer_put_u64(&w, status->count);
        writer_put_u32(&w, (uint32_t)span_to_ms(status->watchdog));
        writer_put_u64(&w, status->taken);
        writer_put_u64(&w, status->written);
        assert(!w.failed);
        add_tag_and_checksum(block, keys);
}

enum disk_decode_result pill_status_decode(const uint8_t block[static DISK_BLOCK_SIZE],
                                           const uint8_t uuid[static DISK_UUID_SIZE], uint8_t node,
                                           const struct disk_keys *keys, struct pill_node_status *ret_status)
{
        struct pill_node_status l = {.node = node};
        struct reader r;
        enum disk_decode_result is = verify_block_header(&r, block, STATUS_MAGIC, node, uuid, keys);

        if (is != DISK_OK)
                return is;
        memcpy(l.boot, reader_get_bytes(&r, PILL_BOOT_ID_SIZE), PILL_BOOT_ID_SIZE);
        l.count = reader_get_u64(&r);
        l.watchdog = span_ms(reader_get_u32(&r));
        l.taken = reader_get_u64(&r);
        l.written = reader_get_u64(&r);
        /* The reader cannot run out of input, because the fields take up less than one block. */
        assert(!r.failed);
        *ret_status = l;
        return DISK_OK;
}

/* --- The pills --- */

void pill_table_encode(const struct pill_table *p, const uint8_t uuid[static DISK_UUID_SIZE],
                       const struct disk_keys *keys, uint8_t block[static DISK_BLOCK_SIZE])
{
        struct writer w;

        put_block_header(&w, block, PILLS_MAGIC, p->node, uuid);
        for (size_t i = 0; i < DISK_NODES_MAX; i++) {
                writer_put_u64(&w, p->to[i].number);
                writer_put_bytes(&w, p->to[i].boot, PILL_BOOT_ID_SIZE);
                writer_put_u64(&w, p->to[i].written);
        }
        assert(!w.failed);
        add_tag_and_checksum(block, keys);
}

enum disk_decode_result pill_table_decode(const uint8_t block[static DISK_BLOCK_SIZE],
                                          const uint8_t uuid[static DISK_UUID_SIZE], uint8_t node,
                                          const struct disk_keys *keys, struct pill_table *ret_pills)
{
        struct pill_table p = {.node = node};
        struct reader r;
        enum disk_decode_result is = verify_block_header(&r, block, PILLS_MAGIC, node, uuid, keys);

        if (is != DISK_OK)
                return is;
        for (size_t i = 0; i < DISK_NODES_MAX; i++) {
                p.to[i].number = reader_get_u64(&r);
                memcpy(p.to[i].boot, reader_get_bytes(&r, PILL_BOOT_ID_SIZE), PILL_BOOT_ID_SIZE);
                p.to[i].written = reader_get_u64(&r);
        }
        assert(!r.failed);
        *ret_pills = p;
        return DISK_OK;
}

/* --- The boot ID --- */

int pill_read_boot_id(uint8_t ret_boot[static PILL_BOOT_ID_SIZE])
{
        char text[BOOT_ID_SIZE];
        size_t n;
        ssize_t got = boot_id_read(text);

        if (got < 0)
                return (int)got;
        if (sodium_hex2bin(ret_boot, PILL_BOOT_ID_SIZE, text, (size_t)got, "-\n", &n, nullptr) != 0 ||
            n != PILL_BOOT_ID_SIZE)
                return -EBADMSG;
        return 0;
}
