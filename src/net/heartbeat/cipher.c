/* Key derivation, encryption and authentication of packets with libsodium (cipher.h). */
#include "net/heartbeat/cipher.h"

#include "base/bytes.h"
#include "base/text.h"

#include <assert.h>
#include <errno.h>
#include <sodium.h>
#include <string.h>

static_assert(PACKET_TAG_SIZE == crypto_aead_xchacha20poly1305_ietf_ABYTES, "the tag is libsodium's");
static_assert(CIPHER_NONCE_SIZE == crypto_aead_xchacha20poly1305_ietf_NPUBBYTES, "the nonce is libsodium's");
static_assert(KEY_BYTES == crypto_aead_xchacha20poly1305_ietf_KEYBYTES, "the key is libsodium's");

/* Derives `n` bytes for one purpose and one cluster name, with BLAKE2b keyed by the secret. */
static void derive_key_material(const struct key *from, const char *purpose, const char *cluster, uint8_t *to,
                                size_t n)
{
        crypto_generichash_state state;

        crypto_generichash_init(&state, from->secret, sizeof(from->secret), n);
        crypto_generichash_update(&state, (const uint8_t *)purpose, strlen(purpose) + 1);
        crypto_generichash_update(&state, (const uint8_t *)cluster, strlen(cluster) + 1);
        crypto_generichash_final(&state, to, n);
        sodium_memzero(&state, sizeof(state));
}

void cipher_init(struct packet_cipher *cipher, const char *cluster, const struct keyring *keys)
{
        uint8_t id[crypto_generichash_BYTES];
        struct reader r;
        int ready = sodium_init();

        assert(ready != -1);
        assert(keys->count > 0 && keys->count <= KEYS_MAX);
        *cipher = (struct packet_cipher){.cluster = text_hash(cluster), .count = keys->count};
        for (size_t i = 0; i < keys->count; i++) {
                derive_key_material(&keys->key[i], "haven packet seal 1", cluster, cipher->key[i].key,
                                    KEY_BYTES);
                derive_key_material(&keys->key[i], "haven packet key id 1", cluster, id, sizeof(id));
                reader_init(&r, id, sizeof(id));
                cipher->key[i].id = reader_get_u32(&r);
        }
}

void cipher_init_with_second_key(struct packet_cipher *cipher, const char *cluster,
                                 const struct keyring *keys)
{
        struct keyring other = *keys;

        if (keys->count == 2) {
                other.key[0] = keys->key[1];
                other.key[1] = keys->key[0];
        }
        cipher_init(cipher, cluster, &other);
        key_wipe(&other);
}

void cipher_select_key(struct packet_cipher *cipher, uint32_t id)
{
        static_assert(KEYS_MAX == 2);
        if (cipher->count < 2 || cipher->key[1].id != id)
                return;
        typeof(cipher->key[0]) first = cipher->key[0];
        cipher->key[0] = cipher->key[1];
        cipher->key[1] = first;
        sodium_memzero(&first, sizeof(first));
}

bool cipher_equal(const struct packet_cipher *a, const struct packet_cipher *b)
{
        bool equal = a->cluster == b->cluster && a->count == b->count;

        for (size_t i = 0; equal && i < a->count; i++)
                equal = sodium_memcmp(a->key[i].key, b->key[i].key, KEY_BYTES) == 0;
        return equal;
}

void cipher_wipe(struct packet_cipher *cipher)
{
        sodium_memzero(cipher, sizeof(*cipher));
}

static void put_header(struct writer *w, uint32_t cluster, uint32_t key, const uint8_t *nonce)
{
        writer_put_u32(w, PACKET_MAGIC);
        writer_put_u8(w, PACKET_VERSION);
        writer_put_u32(w, cluster);
        writer_put_u32(w, key);
        writer_put_bytes(w, nonce, CIPHER_NONCE_SIZE);
}

int cipher_encrypt_with_nonce(const struct packet_cipher *cipher,
                              const uint8_t nonce[static CIPHER_NONCE_SIZE], const uint8_t *body, size_t n,
                              uint8_t *packet, size_t size)
{
        struct writer w;
        unsigned long long sealed;

        if (n > PACKET_BODY_MAX || size < PACKET_HEADER_SIZE + n + PACKET_TAG_SIZE)
                return -EMSGSIZE;
        writer_init(&w, packet, PACKET_HEADER_SIZE);
        put_header(&w, cipher->cluster, cipher->key[0].id, nonce);
        assert(!w.failed && w.at == packet + PACKET_HEADER_SIZE);
        crypto_aead_xchacha20poly1305_ietf_encrypt(packet + PACKET_HEADER_SIZE, &sealed, body, n, packet,
                                                   PACKET_HEADER_SIZE, nullptr, nonce, cipher->key[0].key);
        return (int)(PACKET_HEADER_SIZE + sealed);
}

int cipher_encrypt(const struct packet_cipher *cipher, const uint8_t *body, size_t n, uint8_t *packet,
                   size_t size)
{
        uint8_t nonce[CIPHER_NONCE_SIZE];

        /* The nonce is random, not a counter. All nodes use the same key, and a nonce that is used twice
         * would break the encryption and the authentication. A counter of (node, boot, core, seq) repeats if
         * a state file is restored from a backup, a machine is cloned, or two nodes get the same name, and
         * all of these happen. 192 random bits from the kernel do not repeat, and need no state that survives
         * a restart. */
        randombytes_buf(nonce, sizeof(nonce));
        return cipher_encrypt_with_nonce(cipher, nonce, body, n, packet, size);
}

enum packet_result cipher_decrypt(const struct packet_cipher *cipher, const uint8_t *packet, size_t n,
                                  uint8_t *body, size_t *ret_n)
{
        struct reader r;
        unsigned long long opened;
        bool known = false;

        reader_init(&r, packet, n);
        if (reader_get_u32(&r) != PACKET_MAGIC)
                return r.failed ? PACKET_TOO_SHORT : PACKET_BAD_MAGIC;
        uint8_t version = reader_get_u8(&r);
        if (!r.failed && version > PACKET_VERSION)
                /* The version is checked before the size, because a later version may have other size
                 * limits. */
                return PACKET_FUTURE_VERSION;
        if (n < PACKET_HEADER_SIZE + PACKET_TAG_SIZE)
                return PACKET_TOO_SHORT;
        if (n > PACKET_MAX)
                return PACKET_TOO_LONG;
        if (version != PACKET_VERSION)
                return PACKET_BAD_MAGIC;
        if (reader_get_u32(&r) != cipher->cluster)
                return PACKET_OTHER_CLUSTER;
        uint32_t id = reader_get_u32(&r);
        const uint8_t *nonce = reader_get_bytes(&r, CIPHER_NONCE_SIZE);
        for (size_t i = 0; i < cipher->count; i++) {
                if (cipher->key[i].id != id)
                        continue;
                known = true;
                if (crypto_aead_xchacha20poly1305_ietf_decrypt(
                            body, &opened, nullptr, packet + PACKET_HEADER_SIZE, n - PACKET_HEADER_SIZE,
                            packet, PACKET_HEADER_SIZE, nonce, cipher->key[i].key) != 0)
                        continue;
                *ret_n = (size_t)opened;
                return PACKET_ACCEPTED;
        }
        return known ? PACKET_AUTH_FAILED : PACKET_UNKNOWN_KEY;
}

uint32_t cipher_packet_key_id(const uint8_t *packet)
{
        struct reader r;

        reader_init(&r, packet, PACKET_HEADER_SIZE);
        reader_get_bytes(&r, 4 + 1 + 4); /* magic, version, cluster */
        return reader_get_u32(&r);
}

bool cipher_has_key(const struct packet_cipher *cipher, uint32_t id)
{
        for (size_t i = 0; i < cipher->count; i++)
                if (cipher->key[i].id == id)
                        return true;
        return false;
}
