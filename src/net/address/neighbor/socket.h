/* A socket that receives the ARP or neighbor discovery packets of one interface, and the decoded form of
 * those packets. */
#pragma once

#include "net/address/neighbor/arp.h"
#include "net/address/neighbor/ndp.h"

struct neighbor_packet {
        /* `subject` is the address that the packet claims or is about: the ARP sender or the IPv6 target.
         * `to` is the ARP target or the IPv6 destination. */
        struct ip subject, to;
        /* For IPv4 only. */
        struct arp_packet arp;
        bool to_us; /* The frame was sent to this node's MAC address, not broadcast. */
        /* For IPv6 only. */
        struct ndp_message ndp;
        struct ip source;
};

/* Returns a non-blocking socket for the interface's ARP or NDP packets, or a negative errno. The socket
 * receives nothing until the caller replaces its initial drop-all filter (socket_filter.h). */
int neighbor_socket_open(sa_family_t family, unsigned ifindex);
/* Receives one packet. Returns 1 if it was stored in `*ret_packet`, 0 if it is invalid or irrelevant, or a
 * negative errno. -EAGAIN means that no packet is waiting. */
int neighbor_socket_receive(int fd, sa_family_t family, struct neighbor_packet *ret_packet);
