/* arrivals.h - the entries that a replica has received recently. A deletion that matches one of them is the second half of a rename. */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct arrival {
        uint64_t key;   /* 0: the slot is free */
        uint32_t count; /* the caller subtracts the arrivals that it has matched */
        char *path;     /* of the latest one; may be NULL */
};

/* A zeroed struct is empty. */
struct arrivals {
        struct arrival_set {
                struct arrival *slot;
                size_t used, size;
        } set[2]; /* the newer one first */
};

/* `path` may be NULL. If there are too many keys or no memory, the key is not remembered. */
void arrivals_add(struct arrivals *a, uint64_t key, const char *path);
/* NULL: the key has no arrival left. */
struct arrival *arrivals_find(struct arrivals *a, uint64_t key);
/* Forgets the keys that were added before the previous call. */
void arrivals_age(struct arrivals *a);
