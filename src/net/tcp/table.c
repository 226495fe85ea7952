/* A hash table of TCP connections with stable slots. See table.h. */
#include "net/tcp/table.h"

#include <assert.h>
#include <stdlib.h>

static_assert(sizeof(struct connection) == 36, "a connection has no padding, so its bytes can be compared");

struct in6_addr connection_pack_address(int family, const void *bytes)
{
        struct in6_addr address = {.s6_addr = {[10] = 0xff, [11] = 0xff}};

        if (family == AF_INET)
                memcpy(address.s6_addr + 12, bytes, 4);
        else
                memcpy(address.s6_addr, bytes, 16);
        return address;
}

struct ip connection_unpack_address(const struct in6_addr *address)
{
        struct ip ip = {.family = IN6_IS_ADDR_V4MAPPED(address) ? AF_INET : AF_INET6};

        memcpy(ip.bytes, address->s6_addr + 16 - ip_size(&ip), ip_size(&ip));
        return ip;
}

struct table *table_new(void)
{
        struct table *t = calloc(1, sizeof(*t));

        if (t)
                crypto_shorthash_keygen(t->hash_key);
        return t;
}

static uint32_t *find_bucket(struct table *t, const struct connection *id)
{
        uint64_t hash;

        crypto_shorthash((uint8_t *)&hash, (const uint8_t *)id, sizeof(*id), t->hash_key);
        return &t->bucket[hash % TABLE_BUCKETS];
}

/* Returns the link that refers to the connection, or else the link that ends its bucket. */
static uint32_t *find_link(struct table *t, const struct connection *id)
{
        uint32_t *link = find_bucket(t, id);

        while (*link && memcmp(&t->entry[*link - 1].id, id, sizeof(*id)) != 0)
                link = &t->entry[*link - 1].next;
        return link;
}

struct table_entry *table_find(struct table *t, const struct connection *id)
{
        uint32_t link = *find_link(t, id);

        return link ? &t->entry[link - 1] : nullptr;
}

struct table_entry *table_add(struct table *t, const struct connection *id, int group)
{
        if (t->count == TCP_CONNECTIONS_MAX)
                return nullptr;
        /* The slot that was freed last is used first, so that short connections change few slots. */
        uint32_t slot = t->first_free ? t->first_free - 1 : t->used++, *bucket = find_bucket(t, id);
        struct table_entry *e = &t->entry[slot];

        t->first_free = e->next;
        *e = (struct table_entry){.id = *id, .next = *bucket, .state = ENTRY_OPEN, .group = (uint8_t)group};
        *bucket = slot + 1;
        t->count++;
        return e;
}

void table_remove(struct table *t, struct table_entry *e)
{
        assert(e->state != ENTRY_FREE);
        *find_link(t, &e->id) = e->next;
        *e = (struct table_entry){.next = t->first_free};
        t->first_free = (uint32_t)(e - t->entry) + 1;
        t->count--;
}
