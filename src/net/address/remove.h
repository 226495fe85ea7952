/* Removes addresses from the kernel without an event loop.
 *
 * The kernel can have several entries of one address, on different interfaces and with different prefix
 * lengths. The host answers for the address as long as one of them exists, whichever program has added it.
 *
 * One `struct vip_remover` serves a whole batch of addresses. If possible, remove the addresses in reverse
 * order of their addition. When the first IPv4 address of a network is removed, the kernel has to set up all
 * the others again, which is slow. */
#pragma once

#include "net/address/netlink/interfaces.h"
#include "net/address/netlink/netlink.h"

/* Returns true if `entry` counts as the virtual IP that has the same IP address, the prefix length `prefix`
 * and the interface `ifindex`, which is 0 if unknown. On other interfaces, these entries do not count: a real
 * server's copy on an interface without neighbors, such as lo; a link-local address; an address in a VRF. */
bool vip_owns_entry(const struct interfaces *all, const struct local_address *entry, uint8_t prefix,
                    unsigned ifindex);
/* Removes the entries for which vip_owns_entry() is true from the kernel and from `all`. Other addresses of
 * their networks stay. Returns 0 if all are gone, or a negative errno. */
[[nodiscard]] int vip_remove_entries(struct netlink *n, struct interfaces *all, const struct ip *ip,
                                     uint8_t prefix, unsigned ifindex);
/* Enables the sysctl promote_secondaries, without which Linux removes all IPv4 addresses of a network together
 * with the first one. Returns 0 or a negative errno. */
[[nodiscard]] int vip_enable_promote_secondaries(struct netlink *n, const struct net_interface *link);

/* The state that a batch of address removals shares. Initialize it with zeros. */
struct vip_remover {
        struct netlink requests;
        struct interfaces all; /* The host's interfaces and addresses, as of the first removal. */
        bool addresses_loaded;
        int read_error;
};

/* Works like vip_remove_entries(), for a caller that has no tables. */
int vip_remover_remove(struct vip_remover *r, const struct ip *ip, uint8_t prefix, unsigned ifindex);
void vip_remover_close(struct vip_remover *r);
