/* The ordered map in which haven-core and haven-checker keep their checks by ID. */
#include "monitor/check/check_map.h"

#include "base/array.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define BUCKET_SHIFT 23 /* The top 9 bits of an ID select one of the CHECK_MAP_BUCKETS buckets. */
static_assert((UINT32_MAX >> BUCKET_SHIFT) + 1 == CHECK_MAP_BUCKETS, "every number has a shelf");

struct check_map_entry {
        uint32_t id;
        void *object;
};

struct check_map_bucket {
        struct check_map_entry *entry; /* Sorted by ID. */
        size_t count;
        size_t capacity;
};

/* Returns the index of the first entry whose ID is not below `id`. */
static size_t bucket_lower_bound(const struct check_map_bucket *bucket, uint32_t id)
{
        size_t low = 0, high = bucket->count;

        while (low < high) {
                size_t middle = low + (high - low) / 2;

                if (bucket->entry[middle].id < id)
                        low = middle + 1;
                else
                        high = middle;
        }
        return low;
}

void *check_map_find(const struct check_map *map, uint32_t id)
{
        const struct check_map_bucket *bucket;
        size_t i;

        if (map->bucket == nullptr)
                return nullptr;
        bucket = &map->bucket[id >> BUCKET_SHIFT];
        i = bucket_lower_bound(bucket, id);
        return i < bucket->count && bucket->entry[i].id == id ? bucket->entry[i].object : nullptr;
}

void *check_map_next(const struct check_map *map, uint32_t *id)
{
        if (map->bucket == nullptr)
                return nullptr;
        for (size_t n = *id >> BUCKET_SHIFT; n < CHECK_MAP_BUCKETS; n++) {
                const struct check_map_bucket *bucket = &map->bucket[n];
                size_t i = bucket_lower_bound(bucket, *id);

                if (i == bucket->count)
                        continue;
                *id = bucket->entry[i].id;
                return bucket->entry[i].object;
        }
        return nullptr;
}

int check_map_put(struct check_map *map, uint32_t id, void *object)
{
        struct check_map_bucket *bucket;
        size_t i;

        assert(id != UINT32_MAX);
        if (map->count == CHECK_MAP_ENTRIES_MAX)
                return -ENOSPC;
        if (map->bucket == nullptr)
                map->bucket = calloc(CHECK_MAP_BUCKETS, sizeof(*map->bucket));
        if (map->bucket == nullptr)
                return -ENOMEM;
        bucket = &map->bucket[id >> BUCKET_SHIFT];
        if (!ARRAY_RESERVE(bucket->entry, bucket->capacity, bucket->count + 1))
                return -ENOMEM;
        i = bucket_lower_bound(bucket, id);
        assert(i == bucket->count || bucket->entry[i].id != id);
        memmove(bucket->entry + i + 1, bucket->entry + i, (bucket->count - i) * sizeof(*bucket->entry));
        bucket->entry[i] = (struct check_map_entry){.id = id, .object = object};
        bucket->count++;
        map->count++;
        return 0;
}

void *check_map_remove(struct check_map *map, uint32_t id)
{
        struct check_map_bucket *bucket;
        void *object;
        size_t i;

        if (map->bucket == nullptr)
                return nullptr;
        bucket = &map->bucket[id >> BUCKET_SHIFT];
        i = bucket_lower_bound(bucket, id);
        if (i == bucket->count || bucket->entry[i].id != id)
                return nullptr;
        object = bucket->entry[i].object;
        bucket->count--;
        map->count--;
        memmove(bucket->entry + i, bucket->entry + i + 1, (bucket->count - i) * sizeof(*bucket->entry));
        return object;
}

void check_map_free(struct check_map *map)
{
        for (size_t n = 0; map->bucket != nullptr && n < CHECK_MAP_BUCKETS; n++)
                free(map->bucket[n].entry);
        free(map->bucket);
        *map = (struct check_map){0};
}
