/* A hash table of the machine's addresses, keyed by IP address. There can be thousands of entries. */
#pragma once

#include "base/net/ip.h"

#include <stddef.h>

struct local_address {
        unsigned ifindex;
        struct ip ip;
        uint8_t prefix;
        bool no_route;     /* The address adds no route to its network (IFA_F_NOPREFIXROUTE). */
        bool is_vip;       /* The address is known to be a virtual IP. */
        uint32_t valid_s;  /* The remaining lifetime in the kernel's last report, or 0 if unknown. */
        uint64_t sequence; /* A sequence number in insertion order, set by address_table_add(). */
        uint32_t next;     /* The next entry in the bucket as index + 1; private to address_table.c. */
};

struct address_table {
        struct local_address *list; /* The entries, in no particular order. */
        size_t count, capacity;
        /* For each of the `capacity` hash buckets, the index + 1 of its first entry, or 0. */
        uint32_t *bucket;
        uint64_t insertions; /* The number of insertions so far. */
};

void address_table_free(struct address_table *table);
/* Returns the next entry for `ip` after `after`, or the first one if `after` is NULL. Returns NULL if there
 * is none. All pointers to entries are valid only until an entry is added or removed. */
struct local_address *address_table_find(const struct address_table *table, const struct ip *ip,
                                         const struct local_address *after);
/* Adds a copy of `a`. Returns 0 or -ENOMEM. */
int address_table_add(struct address_table *table, const struct local_address *a);
/* Removes an entry. The last entry of `list` moves into its place. */
void address_table_remove(struct address_table *table, struct local_address *a);
