/* Prints the nftables rules for `haven firewall`: sets of this node's and its peers' addresses, and an input
 * chain that uses them. */
#include "tools/cli/firewall_rules.h"

#include "config/node_overrides.h"

#include <string.h>

/* The nftables syntax that differs between IPv4 and IPv6. */
static const struct nft_family_syntax {
        sa_family_t family;
        const char *set_suffix; /* suffix for the names of sets */
        const char *type;       /* type of the set elements */
        const char *protocol;   /* first word of expressions such as "ip saddr" */
        const char *echo_match;
} families[] = {
        {AF_INET, "4", "ipv4_addr", "ip", "icmp type echo-request"},
        {AF_INET6, "6", "ipv6_addr", "ip6", "icmpv6 type echo-request"},
};

#define NODE_LINK_ADDRESSES_MAX (2 * LINKS_MAX)

static size_t add_unique_address(struct ip *list, size_t count, const struct ip *ip, sa_family_t family)
{
        if (ip->family != family)
                return count;
        for (size_t i = 0; i < count; i++)
                if (ip_equal(&list[i], ip))
                        /* The address is already listed, and an nftables set must not contain duplicates. */
                        return count;
        list[count] = *ip;
        return count + 1;
}

/* Stores in `list` the addresses of one family at which peers reach `node` on the heartbeat links, and
 * returns their number. If `all` is set, stores instead every destination address that the node sees in
 * incoming packets: its local addresses, and the multicast and broadcast addresses of its links. */
static size_t collect_node_addresses(const struct config *c, int node, sa_family_t family, bool all,
                                     struct ip list[static NODE_LINK_ADDRESSES_MAX])
{
        size_t count = 0;

        for (int l = 0; l < (int)c->link_count; l++) {
                const struct ip *own = all ? config_link_local_ip(c, l, node) : config_link_ip(c, l, node);
                if (own)
                        count = add_unique_address(list, count, own, family);
                struct ip destination = config_link_mcast_or_bcast_address(c, l, node);
                if (own && all && destination.family)
                        count = add_unique_address(list, count, &destination, family);
        }
        return count;
}

/* Prints a node's addresses of one family as a comma-separated list. `*separator` is printed before the first
 * address, and is then set to ", ", so that further calls continue the list. */
static void print_node_addresses(const struct config *c, int node, sa_family_t family, bool all,
                                 const char **separator, FILE *to)
{
        struct ip list[NODE_LINK_ADDRESSES_MAX];
        size_t count = collect_node_addresses(c, node, family, all, list);
        char text[IP_TEXT_SIZE];

        for (size_t i = 0; i < count; i++) {
                fprintf(to, "%s%s", *separator, ip_format(&list[i], text));
                *separator = ", ";
        }
}

static bool has_address_family(const struct config *c, int node, sa_family_t family)
{
        struct ip list[NODE_LINK_ADDRESSES_MAX];

        return collect_node_addresses(c, node, family, false, list) > 0;
}

static void print_address_sets(const struct config *c, int self, const struct nft_family_syntax *f, FILE *to)
{
        const char *separator = " ";

        fprintf(to, "        set links%s {\n                type %s\n                elements = {",
                f->set_suffix, f->type);
        print_node_addresses(c, self, f->family, true, &separator, to);
        fputs(" }\n        }\n", to);

        fprintf(to, "        set peers%s {\n                type %s\n", f->set_suffix, f->type);
        /* Print "elements = {" only together with the first address. A single-node cluster has no peers, and
         * nft rejects an empty list. */
        separator = "                elements = { ";
        for (int i = 0; i < (int)c->node_count; i++)
                if (i != self)
                        print_node_addresses(c, i, f->family, false, &separator, to);
        fputs(*separator == ',' ? " }\n        }\n" : "        }\n", to);
}

static void print_peers_only_rules(const struct nft_family_syntax *f, const char *want, FILE *to)
{
        fprintf(to, "                %s daddr @links%s %s %s saddr @peers%s accept\n", f->protocol,
                f->set_suffix, want, f->protocol, f->set_suffix);
        fprintf(to, "                %s daddr @links%s %s counter drop\n", f->protocol, f->set_suffix, want);
}

struct mirror_tcp_port {
        int number;
        /* If true, the firewall leaves the port open. Servers outside the cluster also fetch the mirrored
         * files from it, and their addresses are unknown. */
        bool unfiltered;
};

/* Collects the distinct TCP ports of this node's mirrors, and returns their number. */
static size_t collect_mirror_ports(const struct config *c, int self,
                                   struct mirror_tcp_port port[static GROUPS_MAX])
{
        size_t count = 0;

        for (size_t g = 0; g < c->group_count; g++)
                for (size_t k = 0; k < c->group[g].resource_count; k++) {
                        const struct config_resource *r = &c->group[g].resource[k];
                        size_t i = 0;
                        if (r->kind != RESOURCE_MIRROR ||
                            !memchr(c->group[g].node, self, c->group[g].node_count))
                                continue;
                        while (i < count && port[i].number != r->mirror.port)
                                i++;
                        if (i == GROUPS_MAX)
                                continue;
                        if (i == count)
                                port[count++] = (struct mirror_tcp_port){.number = r->mirror.port};
                        port[i].unfiltered |= r->mirror.receivers && r->mirror.receivers[0];
                }
        return count;
}

static void print_input_chain_rules(const struct config *c, int self, const struct nft_family_syntax *f,
                                    FILE *to)
{
        struct mirror_tcp_port port[GROUPS_MAX];
        size_t count = collect_mirror_ports(c, self, port);
        char want[48];

        snprintf(want, sizeof(want), "udp dport %u", c->port);
        print_peers_only_rules(f, want, to);
        print_peers_only_rules(f, f->echo_match, to);
        snprintf(want, sizeof(want), "tcp dport %u", config_admin_port(c));
        if (c->apply != APPLY_NO)
                print_peers_only_rules(f, want, to);
        for (size_t i = 0; i < count; i++) {
                snprintf(want, sizeof(want), "tcp dport %d", port[i].number);
                if (!port[i].unfiltered)
                        print_peers_only_rules(f, want, to);
        }
}

void firewall_print_removal(FILE *to)
{
        /* Declare the table first, so that it exists and the deletion cannot fail. */
        fputs("table inet haven\ndelete table inet haven\n", to);
}

void firewall_print_rules(const struct config *c, int self, FILE *to)
{
        fprintf(to, "# cluster %s, node %s: accept heartbeats and pings only from cluster nodes\n",
                c->cluster, c->node[self].name);
        firewall_print_removal(to);
        fputs("table inet haven {\n", to);
        for (size_t i = 0; i < 2; i++)
                if (has_address_family(c, self, families[i].family))
                        print_address_sets(c, self, &families[i], to);
        fputs("        chain input {\n"
              "                type filter hook input priority filter - 10; policy accept;\n"
              "                iif lo accept\n",
              to);
        for (size_t i = 0; i < 2; i++)
                if (has_address_family(c, self, families[i].family))
                        print_input_chain_rules(c, self, &families[i], to);
        fputs("        }\n}\n", to);
}
