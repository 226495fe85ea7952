/* remove.h - addresses out of the kernel, without a loop: for the supervisor, and for clearing up at start.
 *
 * One `struct removal` serves for all that go in one go. Who has the choice removes those first that came last: when the
 * first IPv4 address of a network goes, the kernel sets up all others of it anew. */
#pragma once

#include "takeover/interfaces.h"
#include "takeover/netlink.h"

/* All zero to begin with. */
struct removal {
        struct netlink requests;
        struct interfaces all; /* read when the first address is not where it was expected */
        bool read;
        int read_error;
};

/* Removes the address from the interface (0, or it is not there: from every interface that has it). 0 also if it was not
 * there; else the kernel's negative errno. */
int removal_do(struct removal *r, const struct ip *ip, uint8_t prefix, unsigned ifindex);
void removal_end(struct removal *r);
