/* Creates, configures and deletes the macvlan interfaces that carry virtual MAC addresses. Most of these
 * functions wait for the kernel, so the event loop must not call them; vmac.c runs them in a thread.
 * Unless noted otherwise, a function returns 0 or a negative errno. */
#pragma once

#include "net/address/netlink/interfaces.h"
#include "net/address/netlink/netlink.h"

/* Writes the name of the macvlan interface for this MAC address on the interface `parent`. */
void vmac_link_name(uint32_t instance, unsigned parent, struct mac mac, char name[static IFNAMSIZ]);
/* Returns true if the interface is a macvlan that this havend instance has created. */
bool vmac_link_is_ours(uint32_t instance, const struct net_interface *link);
/* Returns true if the interface has any IP address. */
bool vmac_link_has_ip_address(const struct interfaces *all, const struct net_interface *link);

/* Creates the macvlan interface and leaves it down. Succeeds if the interface already exists. */
int vmac_link_create(struct netlink *n, const char *name, unsigned parent, struct mac mac);
/* Sets the sysctls that make the macvlan interface answer ARP only for its own addresses. With `ipv4`, also
 * keeps the parent interface from answering for those addresses or using them as the sender of its ARP
 * requests. */
int vmac_link_configure(const char *name, const char *parent, bool ipv4);
int vmac_link_set_admin_state(struct netlink *n, unsigned ifindex, bool up);
int vmac_link_delete(struct netlink *n, unsigned ifindex);
