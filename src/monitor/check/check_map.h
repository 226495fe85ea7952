/* A map from 32-bit IDs to objects, for tens of thousands of entries. It has one sorted array ("shelf") for
 * each value of the ID's high bits, so that an insertion moves few entries. It is efficient both for hashes
 * and for IDs that count up from 0.
 *
 * The table does not own the objects. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define TABLE_MAX     65536
#define TABLE_SHELVES 512

struct table_shelf;

struct table {
        struct table_shelf *shelf; /* TABLE_SHELVES arrays, or NULL before the first insertion. */
        size_t count;
};

/* Returns the object with this ID, or NULL. */
void *table_find(const struct table *t, uint32_t id);
/* Returns the object with the lowest ID that is not below `*id`, and stores that ID in `*id`. Returns NULL at
 * the end. The table may be modified between calls. IDs are below UINT32_MAX, so this loop terminates:
 *
 *     for (id = 0; (x = table_next(t, &id)) != NULL; id++) */
void *table_next(const struct table *t, uint32_t *id);
/* Adds an object under an unused ID. Returns 0, -ENOMEM, or -ENOSPC if the table has TABLE_MAX entries. */
int table_put(struct table *t, uint32_t id, void *object);
/* Removes the object with this ID and returns it, or returns NULL. */
void *table_take(struct table *t, uint32_t id);
void table_done(struct table *t);
