/* Socket filters (classic BPF, see socket(7)) that let only the ARP and neighbor discovery packets about
 * virtual IPs reach haven-core. */
#pragma once

#include "base/net/ip.h"

/* The maximum number of addresses that a filter matches individually. */
#define FILTER_ADDRESSES_MAX 32

/* A set of addresses, identified by their last four bytes. If an unrelated address matches, the only cost is
 * that haven-core wakes up unnecessarily. */
struct filter_address_set {
        size_t count; /* Above FILTER_ADDRESSES_MAX, the set is the range from `lowest` to `highest`. */
        uint32_t key[FILTER_ADDRESSES_MAX];
        uint32_t lowest, highest;
};

/* Returns the last four bytes of the address as a number in host byte order. */
uint32_t socket_filter_address_key(const struct ip *ip);

/* Replaces the filter of `fd`. The new filter passes claims to an address in `claimed`, and all packets that
 * ask for or are sent to an address in `asking`. `claimed` must include `asking`. The packets on `fd` must
 * begin with the ARP header (AF_INET) or the ICMPv6 header. Returns 0 or a negative errno. */
int socket_filter_attach(int fd, sa_family_t family, const struct filter_address_set *claimed,
                         const struct filter_address_set *asking);
