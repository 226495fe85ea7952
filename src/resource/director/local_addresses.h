/* The set of this machine's IP addresses, excluding the loopback addresses that every machine has. A director
 * uses the set to recognize real servers that are the local machine. */
#pragma once

#include "base/net/ip.h"

#include <stdbool.h>
#include <stddef.h>

/* {0} is the empty set. */
struct own {
        size_t count;
        struct ip *ip; /* sorted */
};

/* Replaces the set with the kernel's current addresses. Returns 0, or a negative errno with the set
 * unchanged. */
int own_read(struct own *o);
void own_free(struct own *o);
bool own_has(const struct own *o, const struct ip *ip);
