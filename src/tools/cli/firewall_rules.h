/* Generates the nftables rules of `haven firewall`, which restrict cluster traffic to the cluster's own
 * nodes.
 *
 * The rules form one table, `inet haven`, that is replaced as a whole in one transaction, so loading the
 * rules again is safe. On this node's link addresses, the table filters only echo requests, and the ports
 * that only nodes use (config/ports.h). Neighbor discovery, path MTU messages, echo replies and all other traffic are not
 * affected.
 *
 * Each of these ports authenticates its peers in any case. The rules only prevent untrusted hosts from
 * causing load, and from discovering the nodes. */
#pragma once

#include "config/config.h"

#include <stdio.h>

/* Prints the rules for one node. `self` is an index into `c->node`. */
void firewall_print_rules(const struct config *c, int self, FILE *to);
/* Prints the commands that remove the table if it exists. */
void firewall_print_removal(FILE *to);

enum firewall_product {
        FIREWALL_NFTABLES,
        FIREWALL_UFW,
        FIREWALL_FIREWALLD,
        FIREWALL_IPTABLES,
        FIREWALL_PRODUCT_COUNT
};
extern const char *const firewall_product_names[FIREWALL_PRODUCT_COUNT];

struct firewall {
        enum firewall_product product;
        const char *chain, *comment; /* For nftables. `chain` is "FAMILY TABLE CHAIN". */
        bool closes;                 /* For the other products: print the commands that remove the rules. */
};

/* Prints what makes an existing firewall admit the traffic between the nodes: input for nft, or shell commands.
 * The text is the same for all nodes. */
void firewall_print_openings(const struct config *c, const struct firewall *f, FILE *to);
/* These two functions print such a text for other ports. */
void firewall_print_preamble(const struct firewall *f, FILE *to);
void firewall_print_opening(const struct firewall *f, const struct ip *from, const char *protocol, int first,
                            int last, FILE *to);
