/* Remembers the entries that a replica has received recently. A deletion that matches one of these entries is
 * the second half of a rename (M30). */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct arrival {
        uint64_t key; /* 0 if the slot is free */
        /* how often the key was added; the caller decrements this for each deletion that it recognizes as a
         * rename */
        uint32_t count;
        char *path; /* path of the latest arrival; may be NULL */
};

/* A zeroed struct is empty. */
struct arrivals {
        struct arrival_set {
                struct arrival *slot;
                size_t used, size;
        } set[2]; /* the newer set, then the older set */
};

/* Records an arrival. `path` may be NULL. The arrival is ignored if the table is full or memory is
 * exhausted. */
void arrivals_add(struct arrivals *a, uint64_t key, const char *path);
/* Returns the record for `key`, or NULL if the key is unknown or its `count` has dropped to 0. */
struct arrival *arrivals_find(struct arrivals *a, uint64_t key);
/* Forgets the keys that were added before the previous call of this function. A key thus survives exactly one
 * call. */
void arrivals_expire(struct arrivals *a);
