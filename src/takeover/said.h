/* said.h - a socket that hears ARP or neighbour discovery on one interface, and what it delivers. */
#pragma once

#include "takeover/arp.h"
#include "takeover/ndp.h"

struct said {
        /* The addresses of which it may say something: whose it claims to be, or whom it is about; and to whom it goes. */
        struct ip of, to;
        /* IPv4 */
        struct arp arp;
        bool to_us; /* the frame was addressed to our MAC, not broadcast */
        /* IPv6 */
        struct ndp ndp;
        struct ip source;
};

/* Deaf until it gets another filter (filter.h). A descriptor that does not block, or a negative errno. */
int said_open(sa_family_t family, unsigned ifindex);
/* One packet. 1: it is in *ret_said; 0: it means nothing; a negative errno, -EAGAIN when none is there. */
int said_receive(int fd, sa_family_t family, struct said *ret_said);
