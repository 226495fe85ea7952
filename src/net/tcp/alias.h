/* Some cloud providers translate a virtual IP to the first address of the node's interface, which differs between
 * the nodes. The table and the messages have the virtual IP, and the node's packets have that alias. */
#pragma once

#include "net/tcp/table.h"

#define ALIASES_MAX 16

struct aliases {
        size_t count;
        struct {
                struct in6_addr virtual, own;
        } entry[ALIASES_MAX];
};

/* Finds the aliases of the translated virtual IPs that are on an interface now. */
void aliases_find(struct aliases *a, const struct tcp_setup *setup);
struct connection aliases_to_virtual(const struct aliases *a, struct connection id);
struct connection aliases_to_own(const struct aliases *a, struct connection id);
