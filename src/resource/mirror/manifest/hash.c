/* Implements the content hash with XXH3, and caches intermediate states for files that grow. */
#include "resource/mirror/manifest/hash.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

/* maximum number of intermediate hash states cached for growing files; each takes 576 bytes */
#define SAVED_STATES_MAX 2048

/* On x86, libxxhash may provide this variant of XXH3_128bits_update(), which uses the widest vector
 * instructions of the processor. */
extern XXH_errorcode XXH3_128bits_update_dispatch(XXH3_state_t *state, const void *bytes, size_t n)
        __attribute__((weak));

struct saved_hash_state {
        uint8_t hash[MIRROR_HASH_SIZE];
        /* value of the counter `hasher.clock` when the state was stored; the lowest is evicted first */
        uint64_t last_used;
        XXH3_state_t *state;
};

struct hasher {
        XXH3_state_t *state;
        struct saved_hash_state *saved; /* array of SAVED_STATES_MAX states, or NULL */
        size_t saved_count;
        uint64_t clock;
        uint8_t secret[192]; /* `state` points to this secret */
};

_Static_assert(sizeof(XXH128_canonical_t) == MIRROR_HASH_SIZE, "128 bits");
_Static_assert(HASH_SEED_SIZE == randombytes_SEEDBYTES, "libsodium stretches it");

struct hasher *hash_new(const uint8_t seed[static HASH_SEED_SIZE])
{
        struct hasher *h = calloc(1, sizeof(*h));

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

void hash_free(struct hasher *h)
{
        if (!h)
                return;
        XXH3_freeState(h->state);
        for (size_t i = 0; i < h->saved_count; i++)
                XXH3_freeState(h->saved[i].state);
        free(h->saved);
        sodium_memzero(h->secret, sizeof(h->secret));
        free(h);
}

void hash_begin(struct hasher *h)
{
        XXH3_128bits_reset_withSecret(h->state, h->secret, sizeof(h->secret));
}

void hash_add(struct hasher *h, const void *bytes, size_t n)
{
        if (XXH3_128bits_update_dispatch)
                XXH3_128bits_update_dispatch(h->state, bytes, n);
        else
                XXH3_128bits_update(h->state, bytes, n);
}

void hash_add_zeros(struct hasher *h, uint64_t n)
{
        static const uint8_t zeros[1 << 16];

        for (size_t more; n > 0; n -= more) {
                more = n < sizeof(zeros) ? (size_t)n : sizeof(zeros);
                hash_add(h, zeros, more);
        }
}

void hash_end(struct hasher *h, uint8_t ret_hash[static MIRROR_HASH_SIZE])
{
        XXH128_canonicalFromHash((XXH128_canonical_t *)ret_hash, XXH3_128bits_digest(h->state));
}

static struct saved_hash_state *find_saved_state(const struct hasher *h, const uint8_t *hash)
{
        for (size_t i = 0; hash && i < h->saved_count; i++)
                if (memcmp(h->saved[i].hash, hash, MIRROR_HASH_SIZE) == 0)
                        return &h->saved[i];
        return NULL;
}

/* Returns an unused cache slot, or else the oldest one. Returns NULL if out of memory. */
static struct saved_hash_state *get_hash_state_cache_slot(struct hasher *h)
{
        if (!h->saved)
                h->saved = calloc(SAVED_STATES_MAX, sizeof(*h->saved));
        if (!h->saved)
                return NULL;
        if (h->saved_count < SAVED_STATES_MAX) {
                h->saved[h->saved_count].state = XXH3_createState();
                return h->saved[h->saved_count].state ? &h->saved[h->saved_count++] : NULL;
        }
        struct saved_hash_state *oldest = h->saved;
        for (size_t i = 1; i < SAVED_STATES_MAX; i++)
                if (h->saved[i].last_used < oldest->last_used)
                        oldest = &h->saved[i];
        return oldest;
}

void hash_save_state(struct hasher *h, const uint8_t *former)
{
        uint8_t hash[MIRROR_HASH_SIZE];

        hash_end(h, hash);
        struct saved_hash_state *k = find_saved_state(h, hash);
        k = k ? k : find_saved_state(h, former);
        k = k ? k : get_hash_state_cache_slot(h);
        if (!k)
                return;
        memcpy(k->hash, hash, MIRROR_HASH_SIZE);
        k->last_used = ++h->clock;
        XXH3_copyState(k->state, h->state);
}

bool hash_restore_state(struct hasher *h, const uint8_t hash[static MIRROR_HASH_SIZE])
{
        const struct saved_hash_state *k = find_saved_state(h, hash);

        if (k)
                XXH3_copyState(h->state, k->state);
        return k != NULL;
}

/* The null byte is included, so that a path's hash is unlikely to equal that of a file's content. */
void hash_path(struct hasher *h, const char *path, uint8_t ret_hash[static MIRROR_HASH_SIZE])
{
        hash_begin(h);
        hash_add(h, path, strlen(path) + 1);
        hash_end(h, ret_hash);
}
