/* Compares the static routes and the forwarding of packets with those of the other nodes. */
#include "monitor/inspect/inspect.h"

#include "base/text.h"

#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/rtnetlink.h>
#include <net/if.h>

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
                if (ip.family == t->network[i].ip.family &&
                    ip_same_network(&ip, &t->network[i].ip, t->network[i].bits))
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
                    ip.family == network.family && ip_same_network(&ip, &network, bits))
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
