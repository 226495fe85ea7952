/* Encodes and decodes ARP packets for IPv4 over Ethernet (RFC 826), without the Ethernet header. These
 * functions have no side effects. */
#pragma once

#include "base/net/ip.h"
#include "net/address/mac.h"

#include <stddef.h>
#include <stdint.h>

#define ARP_PACKET_SIZE 28

enum arp_operation { ARP_REQUEST = 1, ARP_REPLY = 2 };

struct arp_packet {
        enum arp_operation operation;
        struct mac sender_mac;
        struct ip sender_ip;
        struct mac target_mac;
        struct ip target_ip;
};

void arp_encode(const struct arp_packet *arp, uint8_t packet[static ARP_PACKET_SIZE]);
/* Decodes a packet, ignoring any padding after it. Returns 0, or -EBADMSG if the packet is too short, is not
 * for IPv4 over Ethernet, or is neither a request nor a reply. */
int arp_decode(const void *packet, size_t size, struct arp_packet *ret_arp);

/* Builds a gratuitous ARP request or reply (RFC 5227 3). haven sends both forms, because some hosts update
 * their cache from only one of them. The request has no target MAC address, and the reply uses `own`. */
struct arp_packet arp_build_announcement(enum arp_operation form, const struct ip *ip, struct mac own);
/* Builds a probe for `ip` (RFC 5227 2.1.1). It has no sender IP address, so it changes no ARP cache. */
struct arp_packet arp_build_probe(const struct ip *ip, struct mac own);
/* Builds a request for `neighbour` with `ip` as the sender. RFC 826 requires the neighbor to record `own` as
 * the MAC address of `ip` before it replies. */
struct arp_packet arp_build_request(const struct ip *neighbour, const struct ip *ip, struct mac own);
