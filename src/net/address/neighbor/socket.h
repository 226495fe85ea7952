/* A socket that receives the ARP or neighbor discovery packets of one interface, and the decoded form of
 * those packets. */
#pragma once

#include "net/address/neighbor/arp.h"
#include "net/address/neighbor/ndp.h"

struct said {
        /* `of` is the address that the packet claims or is about: the ARP sender or the IPv6 target. `to` is
         * the ARP target or the IPv6 destination. */
        struct ip of, to;
        /* For IPv4 only. */
        struct arp arp;
        bool to_us; /* The frame was sent to this node's MAC address, not broadcast. */
        /* For IPv6 only. */
        struct ndp ndp;
        struct ip source;
};

/* Returns a non-blocking socket, or a negative errno. The socket receives nothing until the caller attaches
 * another filter (socket_filter.h). */
int said_open(sa_family_t family, unsigned ifindex);
/* Receives one packet. Returns 1 if it was stored in `*ret_said`, 0 if it is invalid or irrelevant, or a
 * negative errno. -EAGAIN means that no packet is waiting. */
int said_receive(int fd, sa_family_t family, struct said *ret_said);
