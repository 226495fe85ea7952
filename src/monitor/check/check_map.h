/* A map from 32-bit IDs to objects, for tens of thousands of entries. It has one sorted array (bucket) for
 * each value of the ID's high bits, so that an insertion moves few entries. It is efficient both for hashes
 * and for IDs that count up from 0.
 *
 * The map does not own the objects. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define CHECK_MAP_ENTRIES_MAX 65536
#define CHECK_MAP_BUCKETS     512

struct check_map_bucket;

struct check_map {
        struct check_map_bucket *bucket; /* CHECK_MAP_BUCKETS arrays, or NULL before the first insertion. */
        size_t count;
};

/* Returns the object with this ID, or NULL. */
void *check_map_find(const struct check_map *map, uint32_t id);
/* Returns the object with the lowest ID that is not below `*id`, and stores that ID in `*id`. Returns NULL at
 * the end. The map may be modified between calls. IDs are below UINT32_MAX, so this loop terminates:
 *
 *     for (id = 0; (x = check_map_next(t, &id)) != NULL; id++) */
void *check_map_next(const struct check_map *map, uint32_t *id);
/* Adds an object under an unused ID. Returns 0, -ENOMEM, or -ENOSPC if the map has CHECK_MAP_ENTRIES_MAX
 * entries. */
int check_map_put(struct check_map *map, uint32_t id, void *object);
/* Removes the object with this ID and returns it, or returns NULL. */
void *check_map_remove(struct check_map *map, uint32_t id);
void check_map_free(struct check_map *map);
