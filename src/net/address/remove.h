/* Removes addresses from the kernel without an event loop, for the supervisor and for the cleanup at
 * startup.
 *
 * One `struct vip_remover` serves a whole batch of addresses. If possible, remove the addresses in reverse
 * order of their addition. When the first IPv4 address of a network is removed, the kernel has to set up all
 * the others again, which is slow. */
#pragma once

#include "net/address/netlink/interfaces.h"
#include "net/address/netlink/netlink.h"

/* The state that a batch of address removals shares. Initialize it with zeros. */
struct vip_remover {
        struct netlink requests;
        /* All addresses of the host. They are read only once, the first time that an address is not on the
         * expected interface. */
        struct interfaces all;
        bool addresses_loaded;
        int read_error;
};

/* Removes the address from the interface. If `ifindex` is 0 or that interface does not have the address,
 * removes it from every interface that has it. Returns 0, even if the address did not exist, or a negative
 * errno. */
int vip_remover_remove(struct vip_remover *r, const struct ip *ip, uint8_t prefix, unsigned ifindex);
void vip_remover_close(struct vip_remover *r);
