/* The set of this machine's IP addresses, excluding the loopback addresses that every machine has. A director
 * uses the set to recognize real servers that are the local machine. */
#pragma once

#include "base/net/ip.h"

#include <stddef.h>

/* {0} is the empty set. */
struct local_addresses {
        size_t count;
        struct ip *ip; /* sorted */
};

/* Replaces the set with the kernel's current addresses. Returns 0, or a negative errno with the set
 * unchanged. */
[[nodiscard]] int local_addresses_read(struct local_addresses *set);
void local_addresses_free(struct local_addresses *set);
bool local_addresses_contain(const struct local_addresses *set, const struct ip *ip);
