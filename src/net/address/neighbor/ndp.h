/* Encodes and decodes IPv6 neighbor solicitations and advertisements (RFC 4861 4.3, 4.4). These functions
 * have no side effects.
 *
 * Outgoing packets include the IPv6 header, because they are sent on a packet socket. Incoming messages begin
 * at the ICMPv6 header, because they come from a raw socket. The kernel has already verified their checksum
 * (RFC 3542 3.1). */
#pragma once

#include "base/net/ip.h"
#include "net/address/mac.h"

#include <stddef.h>
#include <stdint.h>

#define NDP_PACKET_SIZE 72 /* The IPv6 header (40), the message (24) and one option (8). */
/* The hop limit of every valid neighbor discovery packet. A lower value means that the packet was routed, and
 * it must be ignored (RFC 4861 7.1). */
#define NDP_HOP_LIMIT 255

enum ndp_type { NDP_SOLICITATION = 135, NDP_ADVERTISEMENT = 136 };

enum ndp_flag { NDP_ROUTER = 0x80, NDP_SOLICITED = 0x40, NDP_OVERRIDE = 0x20 };

struct ndp_message {
        enum ndp_type type;
        uint8_t flags; /* For an advertisement, a mask of enum ndp_flag. */
        struct ip target;
        /* The message has a link-layer address option: the source's in a solicitation, or the target's in an
         * advertisement. */
        bool has_mac;
        struct mac mac;
        bool has_nonce; /* The nonce identifies a host's own probe if it is looped back (RFC 7527). */
        uint8_t nonce[6];
};

/* Decodes a message. Returns 0, or -EBADMSG if it is too short, or has another type or code, an invalid
 * option, or a multicast target. */
int ndp_decode(const void *message, size_t size, struct ndp_message *ret_ndp);

/* Returns the solicited-node group ff02::1:ffXX:XXXX, on which the owner of `ip` listens. */
struct ip ndp_solicited_node(const struct ip *ip);
/* Returns the Ethernet address of an IPv6 multicast group. */
struct mac ndp_multicast_mac(const struct ip *group);

/* Builds an unsolicited, overriding advertisement to all nodes (RFC 4861 7.2.6). Set `router` if this host
 * forwards packets on the interface; otherwise neighbors would remove it from their router lists (7.2.5).
 * Like the two functions below, it returns the destination address. */
struct ip ndp_build_announcement(const struct ip *ip, struct mac own, bool router,
                                 uint8_t packet[static NDP_PACKET_SIZE]);
/* Builds a duplicate address probe (RFC 4862 5.4.2). It is sent from the unspecified address, so it changes
 * no neighbor cache. The nonce is the MAC address `own`. */
struct ip ndp_build_probe(const struct ip *ip, struct mac own, uint8_t packet[static NDP_PACKET_SIZE]);
/* Builds a solicitation for `neighbour` with `ip` as the source. The neighbor must record `own` as the MAC
 * address of `ip` before it replies (RFC 4861 7.2.3). */
struct ip ndp_build_solicitation(const struct ip *neighbour, const struct ip *ip, struct mac own,
                                 uint8_t packet[static NDP_PACKET_SIZE]);
