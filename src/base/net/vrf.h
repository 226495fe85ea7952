/* Finds the VRF (virtual routing and forwarding instance) of a local address, and binds sockets to it. A
 * socket can use an address in a VRF only if the socket is bound to that VRF.
 *
 * A VRF is identified by the index of its device, and 0 stands for the default VRF. Each thread caches its
 * results for one second. */
#pragma once

#include "base/net/ip.h"

/* Returns the VRF of the interface that has the address. Returns 0 if no interface has the address, or if an
 * interface in the default VRF has it. */
unsigned vrf_for_local_address(const struct ip *own);
/* Returns the VRF for connections to the address `to`. This is the VRF of the interface whose subnet contains
 * `to`. If there is no such interface, returns the VRF of the local address `own`, which may be NULL. */
unsigned vrf_for_destination(const struct ip *to, const struct ip *own);
/* Waits until the listening socket `fd` has a connection, and returns true. Returns false instead as soon as
 * the local address `own` has moved out of the VRF `vrf`. `watch` is the result of vrf_open_link_monitor(),
 * and may be -1. */
bool vrf_wait_readable(int fd, int watch, const struct ip *own, unsigned vrf);
/* Returns a descriptor that becomes readable when an interface changes, or -1. */
int vrf_open_link_monitor(void);
/* Binds the socket to the VRF. Does nothing if `vrf` is 0. Returns 0, or -1 with errno set. */
int vrf_bind(int fd, unsigned vrf);
/* Sends one packet through the VRF or interface, unless that is 0, on a socket that is not bound to it. If `from`
 * is NULL, the kernel chooses the source address. Returns 0 or a negative errno. */
[[nodiscard]] int vrf_send(int fd, unsigned vrf, const struct ip *from, const struct ip *to,
                           const void *bytes, size_t size);
