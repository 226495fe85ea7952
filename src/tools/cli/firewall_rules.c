/* Prints the nftables rules for `haven firewall`: sets of this node's and its peers' addresses, and an input
 * chain that uses them. Also prints the rules that open haven's ports in another firewall. */
#include "tools/cli/firewall_rules.h"

#include "base/parse.h"
#include "base/text.h"
#include "config/node_overrides.h"
#include "config/ports.h"
#include "config/resource_type.h"

#include <assert.h>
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

/* A set of TCP and UDP ports. */
struct port_set {
        uint8_t bits[2][(UINT16_MAX + 1) / 8];
};

/* Adds the first port of the range. Returns false if the set had it already. */
static bool port_set_add(struct port_set *set, const struct config_port *port)
{
        uint8_t *byte = &set->bits[strcmp(port->protocol, "tcp") == 0][port->first / 8], before = *byte;

        *byte |= (uint8_t)(1 << port->first % 8);
        return *byte != before;
}

struct restriction {
        int self;
        const struct nft_family_syntax *family;
        FILE *to;
        struct port_set is_settled;
};

static bool is_port_of_node(const struct config_port *port, int node)
{
        return port->clients != PORT_CLIENTS_ELSEWHERE &&
               (!port->group || memchr(port->group->node, node, port->group->node_count));
}

/* Mirrors share a port, which must stay open if one of them has other clients. */
static void exempt_public_port(const struct config_port *port, void *user)
{
        struct restriction *r = user;

        if (is_port_of_node(port, r->self) && port->clients != PORT_CLIENTS_NODES_ONLY)
                port_set_add(&r->is_settled, port);
}

static void restrict_port(const struct config_port *port, void *user)
{
        struct restriction *r = user;
        char want[48];

        if (!is_port_of_node(port, r->self) || !port_set_add(&r->is_settled, port))
                return;
        assert(port->first == port->last);
        text_format(want, sizeof(want), "%s dport %d", port->protocol, port->first);
        print_peers_only_rules(r->family, want, r->to);
        if (port->kind == PORT_OF_HEARTBEAT)
                print_peers_only_rules(r->family, r->family->echo_match, r->to);
}

static void print_input_chain_rules(const struct config *c, int self, const struct nft_family_syntax *f,
                                    FILE *to)
{
        struct restriction r = {.self = self, .family = f, .to = to};

        config_for_each_port(c, exempt_public_port, &r);
        config_for_each_port(c, restrict_port, &r);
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

/* --- Opening the ports in an existing firewall --- */

#define DIRECTOR_SYNC_GROUP "224.0.0.81"

const char *const firewall_product_names[FIREWALL_PRODUCT_COUNT] = {"nftables", "ufw", "firewalld",
                                                                    "iptables"};

struct opening {
        const struct config *config;
        const struct firewall *firewall;
        FILE *to;
        struct port_set is_open;
};

/* The commands can be repeated. A running firewalld is changed without a reload, which would drop temporary rules. */
void firewall_print_preamble(const struct firewall *f, FILE *to)
{
        if (f->product == FIREWALL_FIREWALLD)
                fprintf(to,
                        "zones=$({ firewall-cmd --get-default-zone; firewall-cmd --get-active-zones; } | grep -o '^[^ ]*' | sort -u)\n"
                        "rule() { for zone in $zones; do for scope in --permanent ''; do\n"
                        "    firewall-cmd --quiet $scope --zone=\"$zone\" --%s-rich-rule=\"$1\"\n"
                        "done; done; }\n",
                        f->closes ? "remove" : "add");
        else if (f->product == FIREWALL_IPTABLES)
                fprintf(to,
                        "rule() { tool=$1; shift; set -- INPUT \"$@\" -m comment --comment haven -j ACCEPT\n"
                        "    %s\n}\n",
                        f->closes ? "! $tool -C \"$@\" 2>/dev/null || $tool -D \"$@\""
                                  : "$tool -C \"$@\" 2>/dev/null || $tool -I \"$@\"");
}

/* A chain of the family ip or ip6 accepts no rule for the other one. */
static bool chain_has_family(const char *chain, sa_family_t family)
{
        return !text_starts_with(chain, family == AF_INET ? "ip6 " : "ip ");
}

static void print_protocol_opening(const struct firewall *f, const struct ip *from, const char *protocol,
                                   FILE *to)
{
        bool is_ipv4 = from->family == AF_INET;
        char address[IP_TEXT_SIZE];

        ip_format(from, address);
        if (f->product == FIREWALL_NFTABLES && chain_has_family(f->chain, from->family))
                fprintf(to, "insert rule %s %s saddr %s meta l4proto %s accept comment \"%s\"\n", f->chain,
                        is_ipv4 ? "ip" : "ip6", address, protocol, f->comment);
        else if (f->product == FIREWALL_UFW)
                fprintf(to, "ufw %sallow proto %s from %s to any comment haven\n", f->closes ? "delete " : "",
                        protocol, address);
        else if (f->product == FIREWALL_FIREWALLD)
                fprintf(to, "rule 'rule family=ipv%d source address=%s protocol value=%s accept'\n",
                        is_ipv4 ? 4 : 6, address, protocol);
        else if (f->product == FIREWALL_IPTABLES)
                fprintf(to, "rule %s -s %s -p %s\n", is_ipv4 ? "iptables" : "ip6tables", address, protocol);
}

void firewall_print_opening(const struct firewall *f, const struct ip *from, const char *protocol, int first,
                            int last, FILE *to)
{
        bool is_ipv4 = from->family == AF_INET;
        char address[IP_TEXT_SIZE], ports[16];

        if (first == 0) {
                print_protocol_opening(f, from, protocol, to);
                return;
        }
        ip_format(from, address);
        text_format(ports, sizeof(ports), "%d", first);
        if (last != first)
                text_format(ports, sizeof(ports), "%d%c%d", first,
                            f->product == FIREWALL_UFW || f->product == FIREWALL_IPTABLES ? ':' : '-', last);
        if (f->product == FIREWALL_NFTABLES && chain_has_family(f->chain, from->family))
                fprintf(to, "insert rule %s %s saddr %s %s dport %s accept comment \"%s\"\n", f->chain,
                        is_ipv4 ? "ip" : "ip6", address, protocol, ports, f->comment);
        else if (f->product == FIREWALL_UFW)
                fprintf(to, "ufw %sallow proto %s from %s to any port %s comment haven\n",
                        f->closes ? "delete " : "", protocol, address, ports);
        else if (f->product == FIREWALL_FIREWALLD)
                fprintf(to, "rule 'rule family=ipv%d source address=%s port port=%s protocol=%s accept'\n",
                        is_ipv4 ? 4 : 6, address, ports, protocol);
        else if (f->product == FIREWALL_IPTABLES)
                fprintf(to, "rule %s -s %s -p %s --dport %s\n", is_ipv4 ? "iptables" : "ip6tables", address,
                        protocol, ports);
}

static void open_for_nodes(struct opening *o, const struct config_port *port)
{
        struct ip list[NODE_LINK_ADDRESSES_MAX];

        if (port->first == port->last && !port_set_add(&o->is_open, port))
                return;
        fprintf(o->to, "# %s\n", port->purpose);
        for (int node = 0; node < (int)o->config->node_count; node++)
                for (size_t f = 0; f < ARRAY_SIZE(families); f++)
                        for (size_t i = 0, n = collect_node_addresses(o->config, node, families[f].family,
                                                                      false, list);
                             i < n; i++)
                                firewall_print_opening(o->firewall, &list[i], port->protocol, port->first,
                                                       port->last, o->to);
}

/* The senders' addresses on that interface are unknown, but no router forwards the multicast group. */
static void open_for_director_sync(const struct opening *o, const struct config_port *port)
{
        const struct firewall *f = o->firewall;
        const char *interface = config_director_of(port->resource)->sync_interface;

        fprintf(o->to, "# %s\n", port->purpose);
        if (!text_is_valid_name(interface))
                fprintf(o->to, "# Also open UDP port %d on that interface.\n", port->first);
        else if (f->product == FIREWALL_NFTABLES && chain_has_family(f->chain, AF_INET))
                fprintf(o->to,
                        "insert rule %s iifname \"%s\" ip daddr %s udp dport %d accept comment \"%s\"\n",
                        f->chain, interface, DIRECTOR_SYNC_GROUP, port->first, f->comment);
        else if (f->product == FIREWALL_UFW)
                fprintf(o->to, "ufw %sallow in on %s proto udp to %s port %d comment haven\n",
                        f->closes ? "delete " : "", interface, DIRECTOR_SYNC_GROUP, port->first);
        else if (f->product == FIREWALL_FIREWALLD)
                fprintf(o->to,
                        "(zones=$(firewall-cmd --get-zone-of-interface=%s 2>/dev/null || firewall-cmd --get-default-zone)\n"
                        "rule 'rule family=ipv4 destination address=%s port port=%d protocol=udp accept')\n",
                        interface, DIRECTOR_SYNC_GROUP, port->first);
        else if (f->product == FIREWALL_IPTABLES)
                fprintf(o->to, "rule iptables -i %s -d %s -p udp --dport %d\n", interface,
                        DIRECTOR_SYNC_GROUP, port->first);
}

static void open_port(const struct config_port *port, void *user)
{
        struct opening *o = user;
        const struct config_arbiter *arbiter = &o->config->arbiter;

        if (port->is_assumed)
                fprintf(o->to, "# If the server of %s %s does not use port %d, set 'port' in that section.\n",
                        port->purpose, port->resource->name, port->first);
        if (port->clients == PORT_CLIENTS_MULTICAST)
                open_for_director_sync(o, port);
        else if (port->clients == PORT_CLIENTS_ELSEWHERE)
                fprintf(o->to, "# On the %s, open UDP port %d for the nodes.\n", port->purpose, port->first);
        else
                open_for_nodes(o, port);
        if (port->kind == PORT_OF_MIRROR && port->clients == PORT_CLIENTS_NODES_AND_OTHERS)
                fprintf(o->to, "# Also open TCP port %d for the mirror's receivers and check-from.\n",
                        port->first);
        if (port->kind == PORT_OF_INVITE && arbiter->type == ARBITER_WITNESS)
                for (size_t i = 0; i < arbiter->target_count; i++)
                        firewall_print_opening(o->firewall, &arbiter->target[i], port->protocol, port->first,
                                               port->last, o->to);
}

void firewall_print_openings(const struct config *c, const struct firewall *f, FILE *to)
{
        struct opening o = {.config = c, .firewall = f, .to = to};

        fprintf(to,
                "# cluster %s: admit the nodes to haven's ports; the ports for clients are not included\n",
                c->cluster);
        firewall_print_preamble(f, to);
        config_for_each_port(c, open_port, &o);
}
