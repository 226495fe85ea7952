/* Implements the address table as an array with chained hash buckets. uthash does not fit, because it
 * requires unique keys, and one address can have several entries. */
#include "net/address/netlink/address_table.h"

#include <errno.h>
#include <stdlib.h>

#define INITIAL_CAPACITY 16

void address_table_free(struct address_table *table)
{
        free(table->list);
        free(table->bucket);
        *table = (struct address_table){0};
}

/* Uses FNV-1a, which works well although virtual IPs often differ only in the last byte. */
static uint32_t *hash_bucket(const struct address_table *table, const struct ip *ip)
{
        uint32_t hash = 2166136261U;

        for (size_t i = 0; i < ip_size(ip); i++)
                hash = (hash ^ ip->bytes[i]) * 16777619U;
        return &table->bucket[(hash ^ hash >> 16) % table->capacity];
}

static void link_into_bucket(struct address_table *table, size_t i)
{
        uint32_t *bucket = hash_bucket(table, &table->list[i].ip);

        table->list[i].next = *bucket;
        *bucket = (uint32_t)i + 1;
}

static void unlink_from_bucket(struct address_table *table, size_t i)
{
        uint32_t *at = hash_bucket(table, &table->list[i].ip);

        while (*at != i + 1)
                at = &table->list[*at - 1].next;
        *at = table->list[i].next;
}

static int grow_table(struct address_table *table)
{
        size_t capacity = table->capacity ? 2 * table->capacity : INITIAL_CAPACITY;
        uint32_t *bucket = calloc(capacity, sizeof(*bucket));
        struct local_address *list = bucket ? reallocarray(table->list, capacity, sizeof(*list)) : nullptr;

        if (!list) {
                free(bucket);
                return -ENOMEM;
        }
        free(table->bucket);
        table->bucket = bucket;
        table->list = list;
        table->capacity = capacity;
        for (size_t i = 0; i < table->count; i++)
                link_into_bucket(table, i);
        return 0;
}

struct local_address *address_table_find(const struct address_table *table, const struct ip *ip,
                                         const struct local_address *after)
{
        if (table->capacity == 0)
                return nullptr;
        for (uint32_t at = after ? after->next : *hash_bucket(table, ip); at; at = table->list[at - 1].next)
                if (ip_equal(&table->list[at - 1].ip, ip))
                        return &table->list[at - 1];
        return nullptr;
}

int address_table_add(struct address_table *table, const struct local_address *a)
{
        int r = table->count == table->capacity ? grow_table(table) : 0;

        if (r < 0)
                return r;
        table->list[table->count] = *a;
        table->list[table->count].sequence = ++table->insertions;
        link_into_bucket(table, table->count++);
        return 0;
}

void address_table_remove(struct address_table *table, struct local_address *a)
{
        size_t i = (size_t)(a - table->list), last = table->count - 1;

        unlink_from_bucket(table, i);
        if (i != last) {
                unlink_from_bucket(table, last);
                table->list[i] = table->list[last];
                link_into_bucket(table, i);
        }
        table->count--;
}
