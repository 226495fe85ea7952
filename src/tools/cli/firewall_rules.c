/* Prints the nftables rules for `haven firewall`: sets of this node's and its peers' addresses, and an input
 * chain that uses them. Also prints the rules that open haven's ports in another firewall. */
#include "tools/cli/firewall_rules.h"

#include "base/parse.h"
#include "base/text.h"
#include "config/node_overrides.h"
#include "config/resource_type.h"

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

/* --- Opening the ports in an existing firewall --- */

#define DIRECTOR_SYNC_GROUP "224.0.0.81"
#define DIRECTOR_SYNC_PORT  8848

const char *const firewall_product_names[FIREWALL_PRODUCT_COUNT] = {"nftables", "ufw", "firewalld",
                                                                    "iptables"};

struct opening {
        const struct config *config;
        const struct firewall *firewall;
        FILE *to;
        uint8_t is_open[(UINT16_MAX + 1) / 8]; /* a bit for each TCP port that the nodes can reach already */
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

void firewall_print_opening(const struct firewall *f, const struct ip *from, const char *protocol, int first,
                            int last, FILE *to)
{
        bool is_ipv4 = from->family == AF_INET;
        char address[IP_TEXT_SIZE], ports[16];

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

static void open_for_nodes(struct opening *o, const char *purpose, const char *protocol, int first, int last)
{
        struct ip list[NODE_LINK_ADDRESSES_MAX];

        if (strcmp(protocol, "tcp") == 0 && first == last) {
                if (o->is_open[first / 8] & 1 << first % 8)
                        return;
                o->is_open[first / 8] |= (uint8_t)(1 << first % 8);
        }
        fprintf(o->to, "# %s\n", purpose);
        for (int node = 0; node < (int)o->config->node_count; node++)
                for (size_t f = 0; f < ARRAY_SIZE(families); f++)
                        for (size_t i = 0, n = collect_node_addresses(o->config, node, families[f].family,
                                                                      false, list);
                             i < n; i++)
                                firewall_print_opening(o->firewall, &list[i], protocol, first, last, o->to);
}

/* The senders' addresses on that interface are unknown, but no router forwards the multicast group. */
static void open_for_director_sync(const struct opening *o, const char *interface)
{
        const struct firewall *f = o->firewall;

        fputs("# connection synchronization of directors\n", o->to);
        if (!text_is_valid_name(interface))
                fprintf(o->to, "# Also open UDP port %d on that interface.\n", DIRECTOR_SYNC_PORT);
        else if (f->product == FIREWALL_NFTABLES && chain_has_family(f->chain, AF_INET))
                fprintf(o->to,
                        "insert rule %s iifname \"%s\" ip daddr %s udp dport %d accept comment \"%s\"\n",
                        f->chain, interface, DIRECTOR_SYNC_GROUP, DIRECTOR_SYNC_PORT, f->comment);
        else if (f->product == FIREWALL_UFW)
                fprintf(o->to, "ufw %sallow in on %s proto udp to %s port %d comment haven\n",
                        f->closes ? "delete " : "", interface, DIRECTOR_SYNC_GROUP, DIRECTOR_SYNC_PORT);
        else if (f->product == FIREWALL_FIREWALLD)
                fprintf(o->to,
                        "(zones=$(firewall-cmd --get-zone-of-interface=%s 2>/dev/null || firewall-cmd --get-default-zone)\n"
                        "rule 'rule family=ipv4 destination address=%s port port=%d protocol=udp accept')\n",
                        interface, DIRECTOR_SYNC_GROUP, DIRECTOR_SYNC_PORT);
        else if (f->product == FIREWALL_IPTABLES)
                fprintf(o->to, "rule iptables -i %s -d %s -p udp --dport %d\n", interface,
                        DIRECTOR_SYNC_GROUP, DIRECTOR_SYNC_PORT);
}

static void open_for_resource(struct opening *o, const struct config_resource *r)
{
        const char *type = config_resource_type_name(r->kind);
        int port = r->kind == RESOURCE_MIRROR ? r->mirror.port : config_replication_port(r);

        if (resource_kind_is_database(r->kind)) {
                port = r->database.port ? r->database.port : r->kind == RESOURCE_POSTGRESQL ? 5432 : 3306;
                if (!r->database.port)
                        fprintf(o->to,
                                "# If the server of %s %s does not use port %d, set 'port' in that section.\n",
                                type, r->name, port);
        }
        if (port)
                open_for_nodes(o, type, "tcp", port, port);
        if (r->kind == RESOURCE_MIRROR && r->mirror.receivers && r->mirror.receivers[0])
                fprintf(o->to, "# Also open TCP port %d for the receivers of the mirror.\n", port);
        if (r->kind == RESOURCE_GLUSTER) {
                open_for_nodes(o, type, "tcp", 24007, 24007);
                open_for_nodes(o, "gluster bricks", "tcp", 49152, 60999);
        }
        if (config_director_of(r) && config_director_of(r)->sync_interface[0])
                open_for_director_sync(o, config_director_of(r)->sync_interface);
}

void firewall_print_openings(const struct config *c, const struct firewall *f, FILE *to)
{
        struct opening o = {.config = c, .firewall = f, .to = to};

        fprintf(to,
                "# cluster %s: admit the nodes to haven's ports; the ports for clients are not included\n",
                c->cluster);
        firewall_print_preamble(f, to);
        open_for_nodes(&o, "heartbeats", "udp", c->port, c->port);
        open_for_nodes(&o, "haven invite", "tcp", c->port, c->port);
        for (size_t i = 0; c->arbiter.type == ARBITER_WITNESS && i < c->arbiter.target_count; i++)
                firewall_print_opening(f, &c->arbiter.target[i], "tcp", c->port, c->port, to);
        if (c->apply != APPLY_NO)
                open_for_nodes(&o, "haven apply and haven copy", "tcp", config_admin_port(c),
                               config_admin_port(c));
        for (const struct config_group *g = c->group; g < c->group + c->group_count; g++)
                for (size_t i = 0; i < g->resource_count; i++)
                        open_for_resource(&o, &g->resource[i]);
        if (c->arbiter.type == ARBITER_WITNESS)
                fprintf(to, "# On the witness, open UDP port %u for the nodes.\n", c->arbiter.port);
}
