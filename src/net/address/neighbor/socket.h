/* A socket that receives the ARP or neighbor discovery packets of one interface, and the decoded form of
 * those packets. */
#pragma once

#include "base/net/ip.h"
#include "net/address/neighbor/arp.h"
#include "net/address/neighbor/ndp.h"

struct neighbor_packet {
        /* `subject` is the address that the packet claims or is about: the ARP sender or the IPv6 target.
         * `to` is the ARP target or the IPv6 destination. */
        struct ip subject, to;
        /* For IPv4 only. */
        struct arp_packet arp;
        bool to_us; /* The frame was sent to this node's MAC address, not broadcast. */
        /* For IPv6 only. */
        struct ndp_message ndp;
        struct ip source;
};

/* Returns a non-blocking socket for the interface's ARP or NDP packets, or a negative errno. The socket
 * receives nothing until the caller replaces its initial drop-all filter. */
[[nodiscard]] int neighbor_socket_open(sa_family_t family, unsigned ifindex);
/* Receives one packet. Returns 1 if it was stored in `*ret_packet`, 0 if it is invalid or irrelevant, or a
 * negative errno. -EAGAIN means that no packet is waiting. */
[[nodiscard]] int neighbor_socket_receive(int fd, sa_family_t family, struct neighbor_packet *ret_packet);

/* Socket filters (classic BPF, see socket(7)) that let only the ARP and neighbor discovery packets about
 * virtual IPs reach haven-core. */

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
[[nodiscard]] int socket_filter_attach(int fd, sa_family_t family, const struct filter_address_set *claimed,
                                       const struct filter_address_set *asking);
