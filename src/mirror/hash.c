#include "mirror/hash.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

struct hash {
        XXH3_state_t *state;
        uint8_t secret[192]; /* must outlive the state's use of it */
};

_Static_assert(sizeof(XXH128_canonical_t) == MIRROR_HASH, "128 bits");
_Static_assert(HASH_SEED == randombytes_SEEDBYTES, "libsodium stretches it");

struct hash *hash_new(const uint8_t seed[static HASH_SEED])
{
        struct hash *h = calloc(1, sizeof(*h));

        if (!h)
                return NULL;
        randombytes_buf_deterministic(h->secret, sizeof(h->secret), seed);
        h->state = XXH3_createState();
        if (!h->state) {
                free(h);
                return NULL;
        }
        return h;
}

void hash_free(struct hash *h)
{
        if (!h)
                return;
        XXH3_freeState(h->state);
        sodium_memzero(h->secret, sizeof(h->secret));
        free(h);
}

void hash_begin(struct hash *h)
{
        XXH3_128bits_reset_withSecret(h->state, h->secret, sizeof(h->secret));
}

void hash_add(struct hash *h, const void *bytes, size_t n)
{
        XXH3_128bits_update(h->state, bytes, n);
}

void hash_add_zeros(struct hash *h, uint64_t n)
{
        static const uint8_t zeros[1 << 16];

        for (size_t more; n > 0; n -= more) {
                more = n < sizeof(zeros) ? (size_t)n : sizeof(zeros);
                hash_add(h, zeros, more);
        }
}

void hash_end(struct hash *h, uint8_t ret_hash[static MIRROR_HASH])
{
        XXH128_canonicalFromHash((XXH128_canonical_t *)ret_hash, XXH3_128bits_digest(h->state));
}

/* With its end, which hardly any content has. */
void hash_path(struct hash *h, const char *path, uint8_t ret_hash[static MIRROR_HASH])
{
        hash_begin(h);
        hash_add(h, path, strlen(path) + 1);
        hash_end(h, ret_hash);
}
