/* Classifies an ARP or neighbor discovery packet with respect to one virtual IP. These functions have no side
 * effects.
 *
 *   HEARD_CLAIM  another host says that it has the address
 *   HEARD_PROBE  another host checks whether it may take the address
 *   HEARD_PROOF  a neighbor has sent a packet for the address to this node */
#pragma once

#include "net/address/neighbor/arp.h"
#include "net/address/neighbor/ndp.h"

#include <stdbool.h>

enum heard_kind { HEARD_NOTHING, HEARD_CLAIM, HEARD_PROBE, HEARD_PROOF };

struct heard {
        enum heard_kind kind;
        bool has_mac; /* False only if an IPv6 host omits its MAC address. */
        struct mac mac;
        struct ip neighbour; /* The sender of a HEARD_PROOF. */
};

/* Classifies an ARP packet with respect to the virtual IP `ip`. `own` is this node's MAC address. `to_us`
 * means that the frame was sent to that MAC address, not broadcast. */
struct heard heard_arp(const struct arp *arp, bool to_us, const struct ip *ip, struct mac own);
/* Classifies a neighbor discovery message in the same way. `source` and `destination` are the addresses in
 * the IPv6 header. */
struct heard heard_ndp(const struct ndp *ndp, const struct ip *source, const struct ip *destination,
                       const struct ip *ip, struct mac own);
