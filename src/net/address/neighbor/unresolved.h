/* Repeats the kernel's pending ARP and neighbor discovery requests when an interface regains its carrier.
 *
 * Linux empties the neighbor cache of an interface that loses its carrier. The next heartbeat then causes a
 * request that is lost, and the kernel repeats that request only after a second. Until then, the node could
 * not reach its peers or its gateway, so a carrier loss of any length would cost the node its lease. */
#pragma once

#include "net/address/netlink/interfaces.h"
#include "net/address/netlink/netlink.h"

/* Restarts the pending neighbor lookups on each interface that has regained its carrier. Must be called after
 * each change of the interface table `all`. */
void neighbor_retry_unresolved(struct netlink *n, struct interfaces *all);
