/* filter.h - which packets about a floating address the kernel hands to us (classic BPF, socket(7)). */
#pragma once

#include "base/ip.h"
#include "takeover/wire.h"

/* Addresses that are told apart one by one. */
#define FILTER_ARP_MOST 32

/* These replace the filter before, and return 0 or a negative errno. */

/* `fd` delivers ARP from its first byte: what these addresses say, and what those are asked or told. As many of each as
 * FILTER_ARP_MOST, as numbers in the host's order. */
int filter_set_arp(int fd, const uint32_t *sender, size_t senders, const uint32_t *target, size_t targets);
/* The same for all addresses from `lowest` to `highest`. */
int filter_set_arp_range(int fd, uint32_t lowest, uint32_t highest, bool senders, bool targets);
/* `fd` delivers ICMPv6 from its first byte. */
int filter_set_ndp(int fd, const struct ip *ip, enum wire_attention attention);
