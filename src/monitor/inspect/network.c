/* Compares the interfaces, the static routes and the forwarding of packets with those of the other nodes. */
#include "monitor/inspect/inspect.h"

#include "base/path.h"
#include "base/text.h"

#include <linux/fib_rules.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <stdlib.h>

#define ROUTES_MAX   200
#define NETWORKS_MAX 1024
/* A node with more routes than this runs a routing daemon, and reading them all would be expensive. */
#define DUMP_ROUTES_MAX 20000

struct route_table {
        struct inspection *in;
        json_t *described;    /* {DESTINATION: gateway} of the static routes */
        json_t *destinations; /* {DESTINATION: true} of all routes in the main table */
        size_t seen, network_count;
        struct {
                struct ip ip;
                uint8_t bits;
        } network[NETWORKS_MAX]; /* The directly connected networks. */
};

/* Compares the settings of the network with those of the active node: the interfaces, the kernel's limits, and
 * whatever diverts packets. Interfaces can have different names on each node, so their networks identify them. */

#define ENTRIES_MAX 200
/* Many limits depend on the size of the machine, so only a much lower one is reported. */
#define LIMIT_RATIO 8

static const char *const limits[] = {"net.core.somaxconn", "net.ipv4.ip_default_ttl",
                                     "net.ipv4.ip_local_port_range", "net.ipv4.neigh.default.gc_thresh3",
                                     "net.netfilter.nf_conntrack_max"};

/* --- Interfaces --- */

static json_int_t read_interface_setting(const char *device, const char *name)
{
        return inspect_read_sysctl(PATH_FORMAT("ipv4/conf/%s/%s", device, name));
}

static int on_link(const struct nlmsghdr *m, void *user)
{
        struct inspection *in = user;
        const struct nlattr *name = inspect_netlink_attribute(m, sizeof(struct ifinfomsg), IFLA_IFNAME);
        const struct nlattr *mtu = inspect_netlink_attribute(m, sizeof(struct ifinfomsg), IFLA_MTU);
        const struct nlattr *qdisc = inspect_netlink_attribute(m, sizeof(struct ifinfomsg), IFLA_QDISC);
        const char *device = name ? mnl_attr_get_str(name) : "";
        const char *network = json_get_string(in->interfaces, device);
        json_t *links = json_object_get(in->description, "links");

        if (!network[0] || !mtu || !qdisc || json_object_get(links, network) ||
            json_object_size(links) == ENTRIES_MAX)
                return MNL_CB_OK;
        json_object_set_new(links, network,
                            json_pack("{s:s, s:I, s:b, s:b}", "name", device, "mtu",
                                      (json_int_t)mnl_attr_get_u32(mtu), "forwards",
                                      read_interface_setting(device, "forwarding") == 1, "shaped",
                                      text_has_word("netem tbf htb hfsc pfifo bfifo blackhole",
                                                    mnl_attr_get_str(qdisc))));
        return MNL_CB_OK;
}

/* Returns the other node's network that overlaps this one, or NULL. */
static const char *find_overlapping_network(json_t *links, const char *network)
{
        uint8_t bits, other_bits;
        struct ip ip, other_ip;
        const char *other;
        json_t *unused;

        json_object_foreach(links, other, unused)
        {
                if (ip_parse_prefix(network, &ip, &bits) == 0 &&
                    ip_parse_prefix(other, &other_ip, &other_bits) == 0 &&
                    ip_same_network(&ip, &other_ip, bits < other_bits ? bits : other_bits))
                        return other;
        }
        return NULL;
}

static void compare_link(struct inspection *in, const char *network, const json_t *own, const char *node,
                         json_t *links)
{
        const json_t *other = json_object_get(links, network);
        const char *name = json_get_string(own, "name"),
                   *overlapping = find_overlapping_network(links, network);
        json_int_t mtu = json_get_integer(own, "mtu");
        char object[64];

        text_format(object, sizeof(object), "interface %s", name);
        if (!other && overlapping)
                inspect_report(in, "network-differs", NULL, object, "the network of %s is %s, but %s on %s",
                               name, network, overlapping, node);
        if (!other)
                return;
        if (mtu != json_get_integer(other, "mtu"))
                inspect_report(in, "network-differs", NULL, object, "the MTU of %s is %lld, but %lld on %s",
                               name, (long long)mtu, (long long)json_get_integer(other, "mtu"), node);
        else if (json_get_bool(own, "shaped") && !json_get_bool(other, "shaped"))
                inspect_report(in, "network-differs", NULL, object,
                               "a queuing discipline limits the traffic of %s, unlike on %s; see 'tc qdisc'",
                               name, node);
        if (!json_get_bool(own, "forwards") && json_get_bool(other, "forwards") &&
            inspect_read_sysctl("ipv4/ip_forward") == 1)
                inspect_report(in, "forwarding-differs", NULL, object,
                               "net.ipv4.conf.%s.forwarding is 0 on %s, but 1 on %s", name, in->self, node);
}

/* --- Diversions: what sends packets elsewhere than the routes that both nodes have --- */

/* Records a route or another entry that is reported unless the active node has it too. */
static void inspect_add_diversion(struct inspection *in, const char *object, const char *text)
{
        json_t *diversions = json_object_get(in->description, "diversions");

        if (json_object_size(diversions) < ENTRIES_MAX)
                json_object_set_new(diversions, object, json_string(text));
}

/* The addresses in a rule are often the node's own, so only its table is compared. */
static int on_rule(const struct nlmsghdr *m, void *user)
{
        const struct fib_rule_hdr *rule = mnl_nlmsg_get_payload(m);
        const struct nlattr *table = inspect_netlink_attribute(m, sizeof(*rule), FRA_TABLE);
        uint32_t number = table ? mnl_attr_get_u32(table) : rule->table;
        char object[32];

        text_format(object, sizeof(object), "table %u", number);
        if (number < RT_TABLE_DEFAULT || number > RT_TABLE_LOCAL)
                inspect_add_diversion(user, object,
                                      rule->action == FR_ACT_TO_TBL
                                              ? "a rule that selects this routing table ('ip rule')"
                                              : "a routing rule that discards packets ('ip rule')");
        return MNL_CB_OK;
}

static int on_neighbor(const struct nlmsghdr *m, void *user)
{
        const struct ndmsg *n = mnl_nlmsg_get_payload(m);
        char ip[IP_TEXT_SIZE], mac[MAC_TEXT_SIZE], object[IP_TEXT_SIZE + 16], text[96];

        if (!(n->ndm_state & NUD_PERMANENT) || !inspect_read_neighbor(m, ip, mac) ||
            inspect_is_node_address(user, ip))
                return MNL_CB_OK;
        text_format(object, sizeof(object), "neighbor %s", ip);
        text_format(text, sizeof(text), "a permanent entry with the MAC address %s ('ip neighbor')", mac);
        inspect_add_diversion(user, object, text);
        return MNL_CB_OK;
}

/* --- The comparison --- */

static void describe_limits(json_t *values)
{
        char path[64];

        for (size_t i = 0; i < ARRAY_SIZE(limits); i++) {
                text_copy(path, sizeof(path), limits[i] + strlen("net."));
                for (char *dot; (dot = strchr(path, '.'));)
                        *dot = '/';
                json_int_t value = inspect_read_sysctl(path);
                if (value > 0)
                        json_object_set_new(values, limits[i], json_integer(value));
        }
}

static void compare_with_owner(struct inspection *in, const char *node, const json_t *other)
{
        json_t *links = json_object_get(other, "links"), *value;
        const char *name;
        char object[64];

        if (!links)
                return;
        json_object_foreach(json_object_get(in->description, "links"), name, value)
        {
                compare_link(in, name, value, node, links);
        }
        json_object_foreach(json_object_get(in->description, "diversions"), name, value)
        {
                if (!json_equal(value, json_object_get(json_object_get(other, "diversions"), name)))
                        inspect_report(in, "network-differs", NULL, name, "%s has %s, unlike %s", in->self,
                                       json_string_value(value), node);
        }
        json_object_foreach(json_object_get(in->description, "limits"), name, value)
        {
                json_int_t limit = json_get_integer(json_object_get(other, "limits"), name);
                text_format(object, sizeof(object), "setting %s", name);
                if (json_integer_value(value) < limit / LIMIT_RATIO)
                        inspect_report(
                                in, "network-differs", NULL, object, "%s allows %lld on %s, but %lld on %s",
                                name, (long long)json_integer_value(value), in->self, (long long)limit, node);
        }
}

void inspect_interfaces(struct inspection *in)
{
        const char *node;
        json_t *peer;

        json_object_set_new(in->description, "links", json_object());
        json_object_set_new(in->description, "limits", json_object());
        describe_limits(json_object_get(in->description, "limits"));
        if (!inspect_netlink_dump(NETLINK_ROUTE, RTM_GETLINK, &(struct ifinfomsg){0},
                                  sizeof(struct ifinfomsg), on_link, in) ||
            !inspect_netlink_dump(NETLINK_ROUTE, RTM_GETNEIGH, &(struct ndmsg){0}, sizeof(struct ndmsg),
                                  on_neighbor, in))
                inspect_report_skipped(in, "interfaces", "the network interfaces cannot be read");
        /* This fails in a kernel without routing rules. */
        (void)inspect_netlink_dump(NETLINK_ROUTE, RTM_GETRULE, &(struct fib_rule_hdr){.family = AF_INET},
                                   sizeof(struct fib_rule_hdr), on_rule, in);
        json_object_foreach(in->peers, node, peer)
        {
                if (inspect_is_standby_of(in, node))
                        compare_with_owner(in, node, json_object_get(peer, "description"));
        }
}

static struct ip read_ip(const struct nlattr *a, sa_family_t family)
{
        struct ip ip = {.family = family};

        if (a && mnl_attr_get_payload_len(a) == ip_size(&ip))
                memcpy(ip.bytes, mnl_attr_get_payload(a), ip_size(&ip));
        return ip;
}

/* Records a directly connected network. */
static void add_network(struct route_table *t, const struct nlmsghdr *m, const struct ip *ip,
                        const char *text)
{
        const struct rtmsg *r = mnl_nlmsg_get_payload(m);
        const struct nlattr *index = inspect_netlink_attribute(m, sizeof(*r), RTA_OIF);
        const struct nlattr *source = inspect_netlink_attribute(m, sizeof(*r), RTA_PREFSRC);
        struct ip own = read_ip(source, r->rtm_family);
        char name[IF_NAMESIZE], own_text[IP_TEXT_SIZE];

        t->network[t->network_count].ip = *ip;
        t->network[t->network_count++].bits = r->rtm_dst_len;
        /* The network of a virtual IP must not change the identity of the interface. */
        if (r->rtm_family == AF_INET && r->rtm_protocol == RTPROT_KERNEL && index &&
            !inspect_list_contains(json_object_get(t->in->request, "virtual"), ip_format(&own, own_text)) &&
            if_indextoname(mnl_attr_get_u32(index), name) && !json_object_get(t->in->interfaces, name))
                json_object_set_new(t->in->interfaces, name, json_string(text));
}

static int on_route(const struct nlmsghdr *m, void *user)
{
        struct route_table *t = user;
        const struct rtmsg *r = mnl_nlmsg_get_payload(m);
        char ip[IP_TEXT_SIZE], key[IP_TEXT_SIZE + 8], object[IP_TEXT_SIZE + 16];

        if (++t->seen > DUMP_ROUTES_MAX)
                return MNL_CB_ERROR;
        if (r->rtm_table != RT_TABLE_MAIN || r->rtm_flags & RTM_F_CLONED ||
            (r->rtm_family != AF_INET && r->rtm_family != AF_INET6))
                return MNL_CB_OK;
        const struct nlattr *gateway = inspect_netlink_attribute(m, sizeof(*r), RTA_GATEWAY);
        struct ip to = read_ip(inspect_netlink_attribute(m, sizeof(*r), RTA_DST), r->rtm_family);
        struct ip via = read_ip(gateway, r->rtm_family);
        bool is_static =
                r->rtm_protocol == RTPROT_BOOT || r->rtm_protocol == RTPROT_STATIC ||
                (r->rtm_dst_len == 0 && (r->rtm_protocol == RTPROT_DHCP || r->rtm_protocol == RTPROT_RA));
        if (r->rtm_dst_len == 0)
                text_copy(key, sizeof(key), r->rtm_family == AF_INET ? "default" : "default6");
        else
                text_format(key, sizeof(key), "%s/%u", ip_format(&to, ip), r->rtm_dst_len);
        text_format(object, sizeof(object), "route %s", key);
        if (is_static && r->rtm_type != RTN_UNICAST)
                inspect_add_diversion(t->in, object,
                                      "a route that discards the packets for this destination");
        if (r->rtm_type != RTN_UNICAST)
                return MNL_CB_OK;
        json_object_set_new(t->destinations, key, json_true());
        if (gateway && is_static && json_object_size(t->described) < ROUTES_MAX &&
            !json_object_get(t->described, key))
                json_object_set_new(t->described, key, json_string(ip_format(&via, ip)));
        if (!gateway && r->rtm_dst_len > 0 && t->network_count < NETWORKS_MAX)
                add_network(t, m, &to, key);
        return MNL_CB_OK;
}

/* A route does not apply to this node if its gateway is on another network, or is reached only through a
 * virtual IP or a tunnel of the active node. */
static bool can_reach_gateway(const struct route_table *t, const json_t *gateway)
{
        struct ip ip;

        if (!json_is_string(gateway) || ip_parse(json_string_value(gateway), &ip) < 0)
                return false;
        for (size_t i = 0; i < t->network_count; i++)
                if (ip_same_network(&ip, &t->network[i].ip, t->network[i].bits))
                        return true;
        return false;
}

static void compare_routes(struct inspection *in, const struct route_table *t, const char *node,
                           const json_t *peer)
{
        json_t *routes = json_object_get(json_object_get(peer, "description"), "routes"), *gateway;
        char object[96];
        const char *to;

        json_object_foreach(routes, to, gateway)
        {
                if (json_object_get(t->destinations, to) || !can_reach_gateway(t, gateway))
                        continue;
                text_format(object, sizeof(object), "route %s", to);
                inspect_report(in, "route-missing", NULL, object, "%s has no %s%s, but %s has one via %s",
                               in->self,
                               to[0] != 'd' || strchr(to, '/') ? "route to "
                               : strchr(to, '6')               ? "IPv6 default route"
                                                               : "default route",
                               strchr(to, '/') ? to : "", node, json_string_value(gateway));
        }
}

/* Returns whether the other node has an interface in the network of the gateway. */
static bool shares_gateway(const json_t *description, const char *gateway)
{
        json_t *links = json_object_get(description, "links"), *unused;
        struct ip ip, network;
        const char *text;
        uint8_t bits;

        json_object_foreach(links, text, unused)
        {
                if (ip_parse(gateway, &ip) == 0 && ip_parse_prefix(text, &network, &bits) == 0 &&
                    ip_same_network(&ip, &network, bits))
                        return true;
        }
        return false;
}

/* A standby often reaches a network through the active node, so such a gateway is not a difference. */
static void compare_gateways(struct inspection *in, const struct route_table *t, const char *node,
                             const json_t *description)
{
        const json_t *routes = json_object_get(description, "routes");
        char object[96];
        const char *to;
        json_t *gateway;

        json_object_foreach(t->described, to, gateway)
        {
                const char *own = json_string_value(gateway), *other = json_get_string(routes, to);
                if (!routes || strcmp(own, other) == 0 || !shares_gateway(description, own) ||
                    (other[0] ? !can_reach_gateway(t, json_object_get(routes, to)) : !strchr(to, '/')) ||
                    inspect_is_node_address(in, own) ||
                    inspect_list_contains(json_object_get(in->request, "virtual"), own))
                        continue;
                text_format(object, sizeof(object), "route %s", to);
                inspect_report(in, "network-differs", NULL, object, "%s has this route via %s, but %s %s%s",
                               in->self, own, node, other[0] ? "via " : "has none", other);
        }
}

static void inspect_routes(struct inspection *in)
{
        static struct route_table t;
        const char *node;
        json_t *peer;

        json_object_set_new(in->description, "diversions", json_object());
        t.in = in;
        t.described = json_object();
        t.destinations = json_object();
        if (inspect_netlink_dump(NETLINK_ROUTE, RTM_GETROUTE, &(struct rtmsg){0}, sizeof(struct rtmsg),
                                 on_route, &t)) {
                json_object_set(in->description, "routes", t.described);
                json_object_foreach(in->peers, node, peer)
                {
                        if (json_get_bool(peer, "has_scripts"))
                                continue;
                        compare_routes(in, &t, node, peer);
                        if (inspect_is_standby_of(in, node))
                                compare_gateways(in, &t, node, json_object_get(peer, "description"));
                }
        } else {
                inspect_report_skipped(in, "routes", "the routes cannot be read, or there are more than %d",
                                       DUMP_ROUTES_MAX);
        }
        json_decref(t.described);
        json_decref(t.destinations);
}

/* --- Forwarding --- */

static int on_chain(const struct nlmsghdr *m, void *user)
{
        const struct nfgenmsg *chain = mnl_nlmsg_get_payload(m);
        const struct nlattr *hook = inspect_netlink_attribute(m, sizeof(*chain), NFTA_CHAIN_HOOK), *a;
        const struct nlattr *policy = inspect_netlink_attribute(m, sizeof(*chain), NFTA_CHAIN_POLICY);

        if (!hook || !policy || ntohl(mnl_attr_get_u32(policy)) != NF_DROP ||
            chain->nfgen_family == NFPROTO_BRIDGE)
                return MNL_CB_OK;
        mnl_attr_for_each_nested(a, hook)
        {
                if (mnl_attr_get_type(a) == NFTA_HOOK_HOOKNUM &&
                    ntohl(mnl_attr_get_u32(a)) == NF_INET_FORWARD)
                        *(bool *)user = true;
        }
        return MNL_CB_OK;
}

static bool has_dropping_forward_chain(void)
{
        bool drops = false;

        (void)inspect_netlink_dump(NETLINK_NETFILTER, NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_GETCHAIN,
                                   &(struct nfgenmsg){0}, sizeof(struct nfgenmsg), on_chain, &drops);
        return drops;
}

static void inspect_forwarding(struct inspection *in, const char *name, const char *path)
{
        json_int_t value = inspect_read_sysctl(path);
        char object[64];
        const char *state = value != 1 ? "off" : has_dropping_forward_chain() ? "filtered" : "on", *node;
        json_t *peer;

        json_object_set_new(in->description, name, json_string(state));
        text_format(object, sizeof(object), "setting %s", name);
        json_object_foreach(in->peers, node, peer)
        {
                const char *other = json_get_string(json_object_get(peer, "description"), name);
                if (value == 0 && other[0] && strcmp(other, "off") != 0)
                        inspect_report(in, "forwarding-differs", NULL, object,
                                       "%s does not forward packets, because %s is 0; on %s it is 1",
                                       in->self, name, node);
                else if (strcmp(state, "filtered") == 0 && strcmp(other, "on") == 0)
                        inspect_report(
                                in, "forwarding-differs", NULL, "chain forward",
                                "the firewall of %s drops forwarded packets by default, unlike that of %s",
                                in->self, node);
        }
}

static void check_ipv6(struct inspection *in, const json_t *group)
{
        const char *device = json_get_string(group, "ipv6");
        char name[64];

        if (!device[0] || !json_get_bool(group, "is_standby"))
                return;
        text_format(name, sizeof(name), "ipv6/conf/%s/disable_ipv6", device);
        if (inspect_read_sysctl(name) == 1 || inspect_read_sysctl("ipv6/conf/all/disable_ipv6") < 0)
                inspect_report(in, "ipv6-disabled", &(struct program){.group = group}, "setting disable_ipv6",
                               "the group has an IPv6 address, but IPv6 is disabled on %s", in->self);
}

void inspect_network(struct inspection *in)
{
        const json_t *groups = json_object_get(in->request, "groups");

        inspect_routes(in);
        inspect_forwarding(in, "net.ipv4.ip_forward", "ipv4/ip_forward");
        inspect_forwarding(in, "net.ipv6.conf.all.forwarding", "ipv6/conf/all/forwarding");
        for (size_t i = 0; i < json_array_size(groups); i++)
                check_ipv6(in, json_array_get(groups, i));
}
