/* Remembers the files that a replica has received recently, in order to recognize renames. There are two hash
 * tables, so that old entries can be expired by discarding the older table. */
#include "resource/mirror/trash/arrivals.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#define SLOTS_MAX (1U << 22)
#define USED_BIT  (1ULL << 63)

static struct arrival *find_slot(const struct arrival_set *s, uint64_t key)
{
        size_t i = (size_t)key & (s->size - 1);

        while (s->slot[i].key && s->slot[i].key != (key | USED_BIT))
                i = (i + 1) & (s->size - 1);
        return &s->slot[i];
}

static bool grow_table(struct arrival_set *s)
{
        struct arrival_set larger = {.used = s->used, .size = s->size ? 2 * s->size : 256};

        larger.slot = larger.size <= SLOTS_MAX ? calloc(larger.size, sizeof(*larger.slot)) : NULL;
        if (!larger.slot)
                return false;
        for (size_t i = 0; i < s->size; i++)
                if (s->slot[i].key)
                        *find_slot(&larger, s->slot[i].key) = s->slot[i];
        free(s->slot);
        *s = larger;
        return true;
}

void arrivals_add(struct arrivals *a, uint64_t key, const char *path)
{
        struct arrival_set *s = &a->set[0];

        if (4 * s->used >= 3 * s->size && !grow_table(s))
                return;
        struct arrival *slot = find_slot(s, key);
        s->used += slot->key == 0;
        free(slot->path);
        *slot = (struct arrival){
                .key = key | USED_BIT, .count = slot->count + 1, .path = path ? strdup(path) : NULL};
}

struct arrival *arrivals_find(struct arrivals *a, uint64_t key)
{
        for (int i = 0; i < 2; i++) {
                struct arrival *slot = a->set[i].size ? find_slot(&a->set[i], key) : NULL;

                if (slot && slot->count > 0)
                        return slot;
        }
        return NULL;
}

void arrivals_expire(struct arrivals *a)
{
        for (size_t i = 0; i < a->set[1].size; i++)
                free(a->set[1].slot[i].path);
        free(a->set[1].slot);
        a->set[1] = a->set[0];
        a->set[0] = (struct arrival_set){0};
}
