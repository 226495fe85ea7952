/* A hash table of the machine's addresses, keyed by IP address. There can be thousands of entries. */
#pragma once

#include "base/net/ip.h"

#include <stddef.h>

struct local_address {
        unsigned ifindex;
        struct ip ip;
        uint8_t prefix;
        bool no_route;    /* The address adds no route to its network (IFA_F_NOPREFIXROUTE). */
        bool floats;      /* The address is known to be a virtual IP. */
        uint32_t valid_s; /* The remaining lifetime in the kernel's last report, or 0 if unknown. */
        uint64_t since;   /* A sequence number in insertion order, set by locals_put(). */
        uint32_t next;    /* The next entry in the bucket as index + 1; private to address_table.c. */
};

struct locals {
        struct local_address *list; /* The entries, in no particular order. */
        size_t count, room;
        uint32_t *bucket; /* Has `room` elements. */
        uint64_t came;    /* The number of insertions so far. */
};

void locals_free(struct locals *l);
/* Returns the next entry for `ip` after `after`, or the first one if `after` is NULL. Returns NULL if there
 * is none. All pointers to entries are valid only until an entry is added or removed. */
struct local_address *locals_find(const struct locals *l, const struct ip *ip,
                                  const struct local_address *after);
/* Adds a copy of `a`. Returns 0 or -ENOMEM. */
int locals_put(struct locals *l, const struct local_address *a);
/* Removes an entry. The last entry of `list` moves into its place. */
void locals_remove(struct locals *l, struct local_address *a);
