/* The mysql_native_password hash, which is SHA-1 (FIPS 180-4) applied twice. SHA-1 is implemented here
 * because neither libsodium nor the client library exports it. */
#include "resource/database/mariadb/password_hash.h"

#include "base/text.h"

#include <string.h>

#define DIGEST_SIZE      20
#define SHA1_MESSAGE_MAX 55 /* The longest message that fits into one block. */

static uint32_t rotate_left(uint32_t value, unsigned bits)
{
        return value << bits | value >> (32 - bits);
}

static void sha1(const uint8_t *message, size_t n, uint8_t digest[static DIGEST_SIZE])
{
        static const uint32_t initial[5] = {0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476, 0xc3d2e1f0};
        uint32_t w[80] = {[15] = (uint32_t)n * 8}, h[5];

        for (size_t i = 0; i <= n; i++)
                w[i / 4] |= (uint32_t)(i < n ? message[i] : 0x80) << (24 - i % 4 * 8);
        for (size_t t = 16; t < ARRAY_SIZE(w); t++)
                w[t] = rotate_left(w[t - 3] ^ w[t - 8] ^ w[t - 14] ^ w[t - 16], 1);
        memcpy(h, initial, sizeof(h));
        for (size_t t = 0; t < ARRAY_SIZE(w); t++) {
                uint32_t mixed = t < 20   ? ((h[1] & h[2]) | (~h[1] & h[3])) + 0x5a827999
                                 : t < 40 ? (h[1] ^ h[2] ^ h[3]) + 0x6ed9eba1
                                 : t < 60 ? ((h[1] & h[2]) | (h[1] & h[3]) | (h[2] & h[3])) + 0x8f1bbcdc
                                          : (h[1] ^ h[2] ^ h[3]) + 0xca62c1d6;
                const uint32_t next[5] = {rotate_left(h[0], 5) + mixed + h[4] + w[t], h[0],
                                          rotate_left(h[1], 30), h[2], h[3]};

                memcpy(h, next, sizeof(h));
        }
        for (size_t i = 0; i < DIGEST_SIZE; i++)
                digest[i] = (uint8_t)((h[i / 4] + initial[i / 4]) >> (24 - i % 4 * 8));
}

const char *maria_password_hash(const char *password, char hash[static MARIA_HASH_SIZE])
{
        uint8_t once[DIGEST_SIZE], twice[DIGEST_SIZE];

        sha1((const uint8_t *)password, strnlen(password, SHA1_MESSAGE_MAX), once);
        sha1(once, sizeof(once), twice);
        hash[0] = '*';
        for (size_t i = 0; i < DIGEST_SIZE; i++)
                text_format(hash + 1 + 2 * i, 3, "%02X", twice[i]);
        return hash;
}
