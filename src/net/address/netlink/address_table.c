/* Implements the address table as an array with chained hash buckets. */
#include "net/address/netlink/address_table.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define ROOM_FIRST 16

void locals_free(struct locals *l)
{
        free(l->list);
        free(l->bucket);
        *l = (struct locals){0};
}

/* Uses FNV-1a, which works well although virtual IPs often differ only in the last byte. */
static uint32_t *bucket_of(const struct locals *l, const struct ip *ip)
{
        uint32_t hash = 2166136261U;

        for (size_t i = 0; i < ip_size(ip); i++)
                hash = (hash ^ ip->bytes[i]) * 16777619U;
        return &l->bucket[(hash ^ hash >> 16) % l->room];
}

static void chain(struct locals *l, size_t i)
{
        uint32_t *bucket = bucket_of(l, &l->list[i].ip);

        l->list[i].next = *bucket;
        *bucket = (uint32_t)i + 1;
}

static void unchain(struct locals *l, size_t i)
{
        uint32_t *at = bucket_of(l, &l->list[i].ip);

        while (*at != i + 1)
                at = &l->list[*at - 1].next;
        *at = l->list[i].next;
}

static int grow(struct locals *l)
{
        size_t room = l->room ? 2 * l->room : ROOM_FIRST;
        uint32_t *bucket = calloc(room, sizeof(*bucket));
        struct local_address *list = bucket ? reallocarray(l->list, room, sizeof(*list)) : NULL;

        if (!list) {
                free(bucket);
                return -ENOMEM;
        }
        free(l->bucket);
        l->bucket = bucket;
        l->list = list;
        l->room = room;
        for (size_t i = 0; i < l->count; i++)
                chain(l, i);
        return 0;
}

struct local_address *locals_find(const struct locals *l, const struct ip *ip,
                                  const struct local_address *after)
{
        if (l->room == 0)
                return NULL;
        for (uint32_t at = after ? after->next : *bucket_of(l, ip); at; at = l->list[at - 1].next)
                if (ip_equal(&l->list[at - 1].ip, ip))
                        return &l->list[at - 1];
        return NULL;
}

int locals_put(struct locals *l, const struct local_address *a)
{
        int r = l->count == l->room ? grow(l) : 0;

        if (r < 0)
                return r;
        l->list[l->count] = *a;
        l->list[l->count].since = ++l->came;
        chain(l, l->count++);
        return 0;
}

void locals_remove(struct locals *l, struct local_address *a)
{
        size_t i = (size_t)(a - l->list), last = l->count - 1;

        unchain(l, i);
        if (i != last) {
                unchain(l, last);
                l->list[i] = l->list[last];
                chain(l, i);
        }
        l->count--;
}
