/* locals.h - the addresses of this machine, found by address: there may be thousands. */
#pragma once

#include "base/ip.h"

#include <stddef.h>

struct local_address {
        unsigned ifindex;
        struct ip ip;
        uint8_t prefix;
        bool no_route;    /* its network's route is another address's business */
        bool floats;      /* known to be no address of the machine's own */
        uint32_t valid_s; /* what was left of its lifetime when the kernel last told; 0: it has not */
        uint64_t since;   /* the smaller one came before; set by locals_put() */
        uint32_t next;    /* in the same bucket, counted from 1; for locals.c */
};

struct locals {
        struct local_address *list; /* in no order */
        size_t count, room;
        uint32_t *bucket; /* as many as there is room */
        uint64_t came;    /* so far */
};

void locals_free(struct locals *l);
/* The first one of this address, from `after` on (NULL: from the beginning); NULL when there is no other.
 * Good until something is put or removed, as all pointers here. */
struct local_address *locals_find(const struct locals *l, const struct ip *ip,
                                  const struct local_address *after);
/* A new one. 0, or -ENOMEM. */
int locals_put(struct locals *l, const struct local_address *a);
/* The last of the list takes its place. */
void locals_remove(struct locals *l, struct local_address *a);
