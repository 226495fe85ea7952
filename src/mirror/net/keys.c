/* Derives the mirror keys of nodes and receivers with keyed BLAKE2b. */
#include "mirror/net/keys.h"

#include <sodium.h>
#include <string.h>

void mirror_derive_node_key(const char *data, uint8_t ret_secret[static MIRROR_KEY_SIZE])
{
        static const char about[] = "haven: mirrors among each other";

        crypto_generichash(ret_secret, MIRROR_KEY_SIZE, (const uint8_t *)about, sizeof(about),
                           (const uint8_t *)data, strlen(data));
}

void mirror_derive_receiver_key(const uint8_t of[static MIRROR_KEY_SIZE], const char *mirror,
                                const char *receiver, uint8_t ret_secret[static MIRROR_KEY_SIZE])
{
        static const char about[] = "haven: a receiver that is no node";
        const char *const parts[] = {about, mirror, receiver};
        crypto_generichash_state state;

        crypto_generichash_init(&state, of, MIRROR_KEY_SIZE, MIRROR_KEY_SIZE);
        /* Hash each string with its null byte, so that "ab", "c" and "a", "bc" yield different keys. */
        for (int i = 0; i < 3; i++)
                crypto_generichash_update(&state, (const uint8_t *)parts[i], strlen(parts[i]) + 1);
        crypto_generichash_final(&state, ret_secret, MIRROR_KEY_SIZE);
        sodium_memzero(&state, sizeof(state));
}
