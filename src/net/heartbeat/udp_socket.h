/* Creates the sockets of unicast, multicast and broadcast links for udp.c. See ip(7), ipv6(7) and udp(7).
 *
 * Every packet is sent from this node's own address on the link, by which the other nodes identify the
 * sender. */
#pragma once

#include "base/net/ip.h"
#include "config/config.h"

#include <stddef.h>
#include <stdint.h>

struct udp_endpoint {
        enum link_type type;
        struct ip local;
        unsigned vrf;    /* the VRF of `local` (base/net/vrf.h) */
        struct ip group; /* the multicast group or broadcast address; unused for LINK_UDP */
        uint16_t port;
        int ttl; /* TTL of multicast packets */
};

/* Opens `n` non-blocking sockets that are all bound to the same address and port. Each has its own send
 * buffer, and an incoming packet can arrive at any of them. `n` must be 1 except for LINK_UDP.
 *
 * Returns 0, or a negative errno with no socket open. -EADDRINUSE means that another program uses the address
 * and port. A unicast socket can be opened before this node has its address (IP_FREEBIND). Multicast,
 * broadcast and link-local sockets need the address to find the interface, and fail without it with
 * -EADDRNOTAVAIL or -ENODEV. */
int udp_sockets_open(const struct udp_endpoint *p, int *fds, int n);

/* Sends a packet to the multicast group or broadcast address. Returns 0, or a negative errno. */
int udp_socket_send_to_all(int fd, const struct udp_endpoint *p, const uint8_t *bytes, size_t n);

/* Returns whether the socket is bound to an interface that no longer has this node's link-local address. A
 * recreated interface is a different one, even if it has the same name. */
bool udp_socket_has_stale_interface(int fd, const struct ip *own);

/* Returns whether this machine has the address. This separate test is needed because the errors of a socket
 * with IP_FREEBIND do not show it: the kernel returns EINVAL or ENETUNREACH both for a missing source address
 * and for a missing route. */
bool udp_address_is_local(const struct ip *ip);
