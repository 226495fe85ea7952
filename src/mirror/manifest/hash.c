/* Implements the content hash with XXH3, and caches intermediate states for files that grow. */
#include "mirror/manifest/hash.h"

#include "base/array.h"

#include <endian.h>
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
        struct saved_hash_state *saved;
        size_t saved_count, saved_capacity;
        uint64_t clock;
        uint8_t secret[192]; /* `state` points to this secret */
};

static_assert(sizeof(XXH128_canonical_t) == MIRROR_HASH_SIZE, "128 bits");
static_assert(HASH_SEED_SIZE == randombytes_SEEDBYTES, "libsodium stretches it");

struct hasher *hash_new(const uint8_t seed[static HASH_SEED_SIZE])
{
        struct hasher *h = calloc(1, sizeof(*h));

        if (!h)
                return nullptr;
        randombytes_buf_deterministic(h->secret, sizeof(h->secret), seed);
        h->state = XXH3_createState();
        if (!h->state) {
                free(h);
                return nullptr;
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
        return nullptr;
}

/* Returns an unused cache slot, or else the oldest one. Returns NULL if out of memory. */
static struct saved_hash_state *get_hash_state_cache_slot(struct hasher *h)
{
        if (h->saved_count < SAVED_STATES_MAX) {
                if (!ARRAY_RESERVE(h->saved, h->saved_capacity, h->saved_count + 1))
                        return nullptr;
                h->saved[h->saved_count].state = XXH3_createState();
                return h->saved[h->saved_count].state ? &h->saved[h->saved_count++] : nullptr;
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
        return k != nullptr;
}

/* The null byte is included, so that a path's hash is unlikely to equal that of a file's content. */
void hash_path(struct hasher *h, const char *path, uint8_t ret_hash[static MIRROR_HASH_SIZE])
{
        hash_begin(h);
        hash_add(h, path, strlen(path) + 1);
        hash_end(h, ret_hash);
}

/* --- Summaries ---
 *
 * XXH3 adds a term for each stripe of 64 bytes to eight lanes, and scrambles the lanes after each segment. The
 * terms do not depend on the lanes, so their sums can be stored. libxxhash has no interface for these steps.
 * The constants and the offsets into the secret are those of the XXH3 specification. */

#define STRIPE_SIZE  64
#define STRIPES      (HASH_SEGMENT_SIZE / STRIPE_SIZE)
#define PRIME32      0x9E3779B1U
#define PRIME64_LOW  0x9E3779B185EBCA87U
#define PRIME64_HIGH 0xC2B2AE3D27D4EB4FU

static uint64_t load_lane(const uint8_t *bytes, size_t lane)
{
        uint64_t value;

        memcpy(&value, bytes + 8 * lane, sizeof(value));
        return le64toh(value);
}

static void add_stripes(struct hash_summary *sum, const uint8_t *bytes, size_t count, const uint8_t *secret)
{
        for (size_t lane = 0; lane < 8; lane++) {
                uint64_t products = 0, values = 0;
                for (size_t i = 0; i < count; i++) {
                        uint64_t value = load_lane(bytes + i * STRIPE_SIZE, lane),
                                 keyed = value ^ load_lane(secret, lane + i);
                        products += (keyed & UINT32_MAX) * (keyed >> 32);
                        values += value;
                }
                sum->lane[lane] += products;
                sum->lane[lane ^ 1] += values;
        }
}

bool hash_summarize(const struct hasher *h, const uint8_t *bytes, size_t count, struct hash_summary *summary)
{
        bool changed = false;

        for (size_t i = 0; i < count; i++) {
                struct hash_summary sum = {0};
                add_stripes(&sum, bytes + i * HASH_SEGMENT_SIZE, STRIPES, h->secret);
                changed |= memcmp(&sum, &summary[i], sizeof(sum)) != 0;
                summary[i] = sum;
        }
        return changed;
}

/* Returns the upper half of the 128-bit product. */
static uint64_t multiply_high(uint64_t a, uint64_t b)
{
        uint64_t first = (a >> 32) * (b & UINT32_MAX) + ((a & UINT32_MAX) * (b & UINT32_MAX) >> 32);
        uint64_t second = (a & UINT32_MAX) * (b >> 32) + (first & UINT32_MAX);

        return (a >> 32) * (b >> 32) + (first >> 32) + (second >> 32);
}

static uint64_t merge_lanes(const struct hash_summary *state, const uint8_t *secret, uint64_t result)
{
        for (size_t i = 0; i < 8; i += 2) {
                uint64_t a = state->lane[i] ^ load_lane(secret, i),
                         b = state->lane[i + 1] ^ load_lane(secret, i + 1);
                result += (a * b) ^ multiply_high(a, b);
        }
        result = (result ^ result >> 37) * 0x165667919E3779F9U;
        return result ^ result >> 32;
}

void hash_from_summary(const struct hasher *h, const struct hash_summary *summary, uint64_t size,
                       const uint8_t *last, uint8_t ret_hash[static MIRROR_HASH_SIZE])
{
        struct hash_summary state = {{0xC2B2AE3DU, PRIME64_LOW, PRIME64_HIGH, 0x165667B19E3779F9U,
                                      0x85EBCA77C2B2AE63U, 0x85EBCA77U, 0x27D4EB2F165667C5U, PRIME32}};
        const uint8_t *secret_end = h->secret + sizeof(h->secret) - STRIPE_SIZE;

        for (size_t i = 0; i + 1 < size / HASH_SEGMENT_SIZE; i++)
                for (size_t lane = 0; lane < 8; lane++) {
                        uint64_t sum = state.lane[lane] + summary[i].lane[lane];
                        state.lane[lane] = (sum ^ sum >> 47 ^ load_lane(secret_end, lane)) * PRIME32;
                }
        add_stripes(&state, last, STRIPES - 1, h->secret);
        add_stripes(&state, last + HASH_SEGMENT_SIZE - STRIPE_SIZE, 1, secret_end - 7);
        XXH128_hash_t hash = {.low64 = merge_lanes(&state, h->secret + 11, size * PRIME64_LOW),
                              .high64 = merge_lanes(&state, secret_end - 11, ~(size * PRIME64_HIGH))};
        XXH128_canonicalFromHash((XXH128_canonical_t *)ret_hash, hash);
}
