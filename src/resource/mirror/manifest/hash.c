/* Implements the content hash with XXH3, and caches intermediate states for files that grow. */
#include "resource/mirror/manifest/hash.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#define KEPT 2048 /* number of cached states, of 576 bytes each */

/* On x86, the library may have this variant, which uses the widest vector instructions of the processor. */
extern XXH_errorcode XXH3_128bits_update_dispatch(XXH3_state_t *state, const void *bytes, size_t n)
        __attribute__((weak));

struct kept_state {
        uint8_t hash[MIRROR_HASH];
        uint64_t used; /* value of `clock` when the state was stored */
        XXH3_state_t *state;
};

struct hash {
        XXH3_state_t *state;
        struct kept_state *kept; /* array of KEPT states, or NULL */
        size_t kept_count;
        uint64_t clock;
        uint8_t secret[192]; /* `state` points to this secret */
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
        for (size_t i = 0; i < h->kept_count; i++)
                XXH3_freeState(h->kept[i].state);
        free(h->kept);
        sodium_memzero(h->secret, sizeof(h->secret));
        free(h);
}

void hash_begin(struct hash *h)
{
        XXH3_128bits_reset_withSecret(h->state, h->secret, sizeof(h->secret));
}

void hash_add(struct hash *h, const void *bytes, size_t n)
{
        if (XXH3_128bits_update_dispatch)
                XXH3_128bits_update_dispatch(h->state, bytes, n);
        else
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

static struct kept_state *find_kept(const struct hash *h, const uint8_t *hash)
{
        for (size_t i = 0; hash && i < h->kept_count; i++)
                if (memcmp(h->kept[i].hash, hash, MIRROR_HASH) == 0)
                        return &h->kept[i];
        return NULL;
}

/* Returns an unused cache slot, or else the oldest one. Returns NULL if out of memory. */
static struct kept_state *free_slot(struct hash *h)
{
        if (!h->kept)
                h->kept = calloc(KEPT, sizeof(*h->kept));
        if (!h->kept)
                return NULL;
        if (h->kept_count < KEPT) {
                h->kept[h->kept_count].state = XXH3_createState();
                return h->kept[h->kept_count].state ? &h->kept[h->kept_count++] : NULL;
        }
        struct kept_state *oldest = h->kept;
        for (size_t i = 1; i < KEPT; i++)
                if (h->kept[i].used < oldest->used)
                        oldest = &h->kept[i];
        return oldest;
}

void hash_keep(struct hash *h, const uint8_t *former)
{
        uint8_t hash[MIRROR_HASH];

        hash_end(h, hash);
        struct kept_state *k = find_kept(h, hash);
        k = k ? k : find_kept(h, former);
        k = k ? k : free_slot(h);
        if (!k)
                return;
        memcpy(k->hash, hash, MIRROR_HASH);
        k->used = ++h->clock;
        XXH3_copyState(k->state, h->state);
}

bool hash_resume(struct hash *h, const uint8_t hash[static MIRROR_HASH])
{
        const struct kept_state *k = find_kept(h, hash);

        if (k)
                XXH3_copyState(h->state, k->state);
        return k != NULL;
}

/* The null byte is included, so that a path's hash is unlikely to equal that of a file's content. */
void hash_path(struct hash *h, const char *path, uint8_t ret_hash[static MIRROR_HASH])
{
        hash_begin(h);
        hash_add(h, path, strlen(path) + 1);
        hash_end(h, ret_hash);
}
