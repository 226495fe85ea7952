/* Implements a replica's cache of inline file contents as a hash table with linear probing. */
#include "resource/mirror/replica/inline_cache.h"

#include <stdlib.h>
#include <string.h>

#define SLOTS 4096        /* must be a power of two */
#define MOST  (SLOTS / 2) /* maximum number of entries; keeps the probe sequences short */
#define BYTES (8U << 20)

struct along {
        size_t count, bytes;
        struct slot {
                uint8_t hash[MIRROR_HASH];
                size_t size;
                uint8_t *content; /* NULL if the slot is free */
        } slot[SLOTS];
};

struct along *along_new(void)
{
        return calloc(1, sizeof(struct along));
}

void along_free(struct along *a)
{
        if (a)
                along_clear(a);
        free(a);
}

/* Returns the index of the slot that holds `hash`, or of the free slot where it belongs. */
static size_t find(const struct along *a, const uint8_t hash[static MIRROR_HASH])
{
        uint32_t at;

        memcpy(&at, hash, sizeof(at));
        for (at %= SLOTS; a->slot[at].content && memcmp(a->slot[at].hash, hash, MIRROR_HASH) != 0;)
                at = (at + 1) % SLOTS;
        return at;
}

void along_put(struct along *a, const uint8_t hash[static MIRROR_HASH], const void *bytes, size_t n)
{
        struct slot *s = &a->slot[find(a, hash)];

        if (s->content || n == 0 || a->count == MOST || n > BYTES - a->bytes)
                return;
        s->content = malloc(n);
        if (!s->content)
                return;
        memcpy(s->content, bytes, n);
        memcpy(s->hash, hash, MIRROR_HASH);
        s->size = n;
        a->bytes += n;
        a->count++;
}

const void *along_get(const struct along *a, const uint8_t hash[static MIRROR_HASH], uint64_t size)
{
        const struct slot *s = &a->slot[find(a, hash)];

        return s->content && s->size == size ? s->content : NULL;
}

void along_clear(struct along *a)
{
        if (a->count == 0)
                return;
        for (size_t i = 0; i < SLOTS; i++)
                free(a->slot[i].content);
        memset(a, 0, sizeof(*a));
}
