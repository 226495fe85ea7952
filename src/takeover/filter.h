/* filter.h - which packets about floating addresses the kernel hands to us (classic BPF, socket(7)). */
#pragma once

#include "base/ip.h"

/* Addresses that are told apart one by one. */
#define FILTER_MOST 32

/* Addresses, by their last four bytes: what passes by mistake costs a wake-up. */
struct filter_set {
        size_t count; /* above FILTER_MOST: all from `lowest` to `highest` */
        uint32_t one[FILTER_MOST];
        uint32_t lowest, highest;
};

/* Those four bytes, as a number in the host's order. */
uint32_t filter_number(const struct ip *ip);

/* Passes what claims an address of `claimed`, and all else that is asked about one of `asking`, or said to it; `claimed` has
 * those, too. `fd` delivers ARP (AF_INET) or ICMPv6 from its first byte. Replaces the filter before. 0 or a negative errno. */
int filter_attach(int fd, sa_family_t family, const struct filter_set *claimed,
                  const struct filter_set *asking);
