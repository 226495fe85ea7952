/* Classifies an ARP or neighbor discovery packet with respect to one virtual IP. These functions have no side
 * effects.
 *
 *   NEIGHBOR_EVENT_CLAIM         another host says that it has the address
 *   NEIGHBOR_EVENT_PROBE         another host checks whether it may take the address
 *   NEIGHBOR_EVENT_CONFIRMATION  a neighbor has sent a packet for the address to this node */
#pragma once

#include "net/address/neighbor/arp.h"
#include "net/address/neighbor/ndp.h"

enum neighbor_event_type {
        NEIGHBOR_EVENT_NONE,
        NEIGHBOR_EVENT_CLAIM,
        NEIGHBOR_EVENT_PROBE,
        NEIGHBOR_EVENT_CONFIRMATION
};

struct neighbor_event {
        enum neighbor_event_type type;
        bool has_mac; /* False only if an IPv6 host omits its MAC address. */
        struct mac mac;
        struct ip neighbour; /* The sender of a NEIGHBOR_EVENT_CONFIRMATION. */
};

/* Classifies an ARP packet with respect to the virtual IP `ip`. `own` is this node's MAC address. `to_us`
 * means that the frame was sent to that MAC address, not broadcast. */
struct neighbor_event neighbor_classify_arp(const struct arp_packet *arp, bool to_us, const struct ip *ip,
                                            struct mac own);
/* Classifies an IPv6 neighbor discovery message with respect to the virtual IP `ip`. `source` and
 * `destination` are the addresses in the IPv6 header. */
struct neighbor_event neighbor_classify_ndp(const struct ndp_message *ndp, const struct ip *source,
                                            const struct ip *destination, const struct ip *ip,
                                            struct mac own);
