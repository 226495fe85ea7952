/* Implements the address table as an array with chained hash buckets. */
#include "net/address/netlink/address_table.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define INITIAL_CAPACITY 16

void address_table_free(struct address_table *l)
{
        free(l->list);
        free(l->bucket);
        *l = (struct address_table){0};
}

/* Uses FNV-1a, which works well although virtual IPs often differ only in the last byte. */
static uint32_t *hash_bucket(const struct address_table *l, const struct ip *ip)
{
        uint32_t hash = 2166136261U;

        for (size_t i = 0; i < ip_size(ip); i++)
                hash = (hash ^ ip->bytes[i]) * 16777619U;
        return &l->bucket[(hash ^ hash >> 16) % l->capacity];
}

static void link_into_bucket(struct address_table *l, size_t i)
{
        uint32_t *bucket = hash_bucket(l, &l->list[i].ip);

        l->list[i].next = *bucket;
        *bucket = (uint32_t)i + 1;
}

static void unlink_from_bucket(struct address_table *l, size_t i)
{
        uint32_t *at = hash_bucket(l, &l->list[i].ip);

        while (*at != i + 1)
                at = &l->list[*at - 1].next;
        *at = l->list[i].next;
}

static int grow_table(struct address_table *l)
{
        size_t capacity = l->capacity ? 2 * l->capacity : INITIAL_CAPACITY;
        uint32_t *bucket = calloc(capacity, sizeof(*bucket));
        struct local_address *list = bucket ? reallocarray(l->list, capacity, sizeof(*list)) : NULL;

        if (!list) {
                free(bucket);
                return -ENOMEM;
        }
        free(l->bucket);
        l->bucket = bucket;
        l->list = list;
        l->capacity = capacity;
        for (size_t i = 0; i < l->count; i++)
                link_into_bucket(l, i);
        return 0;
}

struct local_address *address_table_find(const struct address_table *l, const struct ip *ip,
                                         const struct local_address *after)
{
        if (l->capacity == 0)
                return NULL;
        for (uint32_t at = after ? after->next : *hash_bucket(l, ip); at; at = l->list[at - 1].next)
                if (ip_equal(&l->list[at - 1].ip, ip))
                        return &l->list[at - 1];
        return NULL;
}

int address_table_add(struct address_table *l, const struct local_address *a)
{
        int r = l->count == l->capacity ? grow_table(l) : 0;

        if (r < 0)
                return r;
        l->list[l->count] = *a;
        l->list[l->count].sequence = ++l->insertions;
        link_into_bucket(l, l->count++);
        return 0;
}

void address_table_remove(struct address_table *l, struct local_address *a)
{
        size_t i = (size_t)(a - l->list), last = l->count - 1;

        unlink_from_bucket(l, i);
        if (i != last) {
                unlink_from_bucket(l, last);
                l->list[i] = l->list[last];
                link_into_bucket(l, i);
        }
        l->count--;
}
