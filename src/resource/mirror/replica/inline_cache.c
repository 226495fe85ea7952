/* Implements a replica's cache of inline file contents as a hash table with linear probing. */
#include "resource/mirror/replica/inline_cache.h"

#include <stdlib.h>
#include <string.h>

#define SLOT_COUNT      4096             /* must be a power of two */
#define ENTRIES_MAX     (SLOT_COUNT / 2) /* maximum number of entries; keeps the probe sequences short */
#define CACHE_BYTES_MAX (8U << 20)

struct inline_cache {
        size_t count, bytes;
        struct slot {
                uint8_t hash[MIRROR_HASH_SIZE];
                size_t size;
                uint8_t *content; /* NULL if the slot is free */
        } slot[SLOT_COUNT];
};

struct inline_cache *inline_cache_new(void)
{
        return calloc(1, sizeof(struct inline_cache));
}

void inline_cache_free(struct inline_cache *a)
{
        if (a)
                inline_cache_clear(a);
        free(a);
}

/* Returns the index of the slot that holds `hash`, or of the free slot where it belongs. */
static size_t find_slot(const struct inline_cache *a, const uint8_t hash[static MIRROR_HASH_SIZE])
{
        uint32_t at;

        memcpy(&at, hash, sizeof(at));
        for (at %= SLOT_COUNT; a->slot[at].content && memcmp(a->slot[at].hash, hash, MIRROR_HASH_SIZE) != 0;)
                at = (at + 1) % SLOT_COUNT;
        return at;
}

void inline_cache_put(struct inline_cache *a, const uint8_t hash[static MIRROR_HASH_SIZE], const void *bytes,
                      size_t n)
{
        struct slot *s = &a->slot[find_slot(a, hash)];

        if (s->content || n == 0 || a->count == ENTRIES_MAX || n > CACHE_BYTES_MAX - a->bytes)
                return;
        s->content = malloc(n);
        if (!s->content)
                return;
        memcpy(s->content, bytes, n);
        memcpy(s->hash, hash, MIRROR_HASH_SIZE);
        s->size = n;
        a->bytes += n;
        a->count++;
}

const void *inline_cache_get(const struct inline_cache *a, const uint8_t hash[static MIRROR_HASH_SIZE],
                             uint64_t size)
{
        const struct slot *s = &a->slot[find_slot(a, hash)];

        return s->content && s->size == size ? s->content : NULL;
}

void inline_cache_clear(struct inline_cache *a)
{
        if (a->count == 0)
                return;
        for (size_t i = 0; i < SLOT_COUNT; i++)
                free(a->slot[i].content);
        memset(a, 0, sizeof(*a));
}
