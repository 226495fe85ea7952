/* Compares the default route with those of the other nodes. Routers also compare static routes, forwarding and
 * NAT, which other machines may have or lack for reasons of their own. */
#include "monitor/inspect/inspect.h"

#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"

#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/rtnetlink.h>

/* A node with more routes than this runs a routing daemon, and reading them all would be expensive. */
#define DUMP_ROUTES_MAX 20000

struct route_table {
        bool is_router;
        size_t seen;
        json_t *described;    /* {DESTINATION: gateway} of the static routes */
        json_t *destinations; /* {DESTINATION: whether it is directly connected} of the routes in all tables */
};

static struct ip read_ip(const struct nlattr *a, sa_family_t family)
{
        struct ip ip = {.family = family};

        if (a && mnl_attr_get_payload_len(a) == ip_size(&ip))
                memcpy(ip.bytes, mnl_attr_get_payload(a), ip_size(&ip));
        return ip;
}

static int on_route(const struct nlmsghdr *m, void *user)
{
        struct route_table *t = user;
        const struct rtmsg *r = mnl_nlmsg_get_payload(m);
        char ip[IP_TEXT_SIZE], key[IP_TEXT_SIZE + 8];

        if (++t->seen > DUMP_ROUTES_MAX)
                return MNL_CB_ERROR;
        if (r->rtm_type != RTN_UNICAST || r->rtm_flags & RTM_F_CLONED ||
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
        json_object_set_new(t->destinations, key, json_boolean(!gateway));
        if (gateway && is_static && r->rtm_table == RT_TABLE_MAIN && (t->is_router || r->rtm_dst_len == 0) &&
            !json_object_get(t->described, key))
                json_object_set_new(t->described, key, json_string(ip_format(&via, ip)));
        return MNL_CB_OK;
}

/* `networks` is an object whose keys are networks. Those with the value false do not count. */
static bool is_in_any_network(const char *address, json_t *networks)
{
        const char *network;
        json_t *value;

        json_object_foreach (networks, network, value) {
                if (!json_is_false(value) && inspect_is_in_network(address, network))
                        return true;
        }
        return false;
}

/* Reports a route of another node that this node lacks. It does not apply if its gateway is on another network, or
 * is one of the nodes. Without the default route on the network of a virtual IP, routed clients get no answer. */
static void report_route(struct inspection *in, const struct route_table *t, const json_t *group,
                         const char *node, const char *to, const char *gateway)
{
        bool is_default = text_starts_with(to, "default");
        bool has_clients = is_default && is_in_any_network(gateway, json_object_get(group, "networks"));

        if (!(is_default || json_get_bool(group, "is_router")) ||
            !(has_clients || is_in_any_network(gateway, t->destinations)) ||
            inspect_is_node_address(in, gateway) ||
            inspect_list_contains(json_object_get(in->request, "virtual"), gateway))
                return;
        const struct program of_group = {.group = group};
        json_t *finding =
                inspect_report(in, "route-missing", has_clients ? &of_group : nullptr,
                               PATH_FORMAT("route %s", to), "%s has no %s%s, but %s has one via %s", in->self,
                               !is_default       ? "route to "
                               : strchr(to, '6') ? "IPv6 default route"
                                                 : "default route",
                               is_default ? "" : to, node, gateway);
        json_object_set_new(finding, "ranks_last", json_boolean(has_clients));
}

static void compare_routes(struct inspection *in, const struct route_table *t, const char *node,
                           const json_t *peer)
{
        json_t *routes = json_object_get(json_object_get(peer, "description"), "routes"), *gateway;
        const json_t *groups = json_object_get(in->request, "groups");
        const char *to;

        json_object_foreach (routes, to, gateway) {
                for (size_t i = 0; !json_object_get(t->destinations, to) && i < json_array_size(groups); i++)
                        report_route(in, t, json_array_get(groups, i), node, to, json_get_string(routes, to));
        }
}

static void inspect_routes(struct inspection *in, bool is_router)
{
        struct route_table t = {
                .is_router = is_router, .described = json_object(), .destinations = json_object()};
        const char *node;
        json_t *peer;

        if (inspect_netlink_dump(NETLINK_ROUTE, RTM_GETROUTE, &(struct rtmsg){0}, sizeof(struct rtmsg),
                                 on_route, &t)) {
                json_object_set(in->description, "routes", t.described);
                json_object_foreach (in->peers, node, peer) {
                        if (!json_get_bool(peer, "has_scripts"))
                                compare_routes(in, &t, node, peer);
                }
        } else {
                inspect_report_skipped(in, "routes", "the routes cannot be read, or there are more than %d",
                                       DUMP_ROUTES_MAX);
        }
        json_decref(t.described);
        json_decref(t.destinations);
}

/* --- Forwarding --- */

static long long read_sysctl(const char *name)
{
        return file_read_number(PATH_FORMAT("/proc/sys/net/%s", name), -1);
}

static int on_chain(const struct nlmsghdr *m, void *user)
{
        const struct nlattr *type = inspect_netlink_attribute(m, sizeof(struct nfgenmsg), NFTA_CHAIN_TYPE);
        const struct nlattr *table = inspect_netlink_attribute(m, sizeof(struct nfgenmsg), NFTA_CHAIN_TABLE);

        *(bool *)user |= type && table && strcmp(mnl_attr_get_str(type), "nat") == 0 &&
                         !text_starts_with(mnl_attr_get_str(table), "haven");
        return MNL_CB_OK;
}

static void inspect_forwarding(struct inspection *in, bool translates, const char *name, const char *path)
{
        long long value = read_sysctl(path);
        const char *node;
        json_t *peer;

        json_object_set_new(in->description, name, json_string(value == 1 ? "on" : "off"));
        json_object_foreach (in->peers, node, peer) {
                const json_t *other = json_object_get(peer, "description");
                if (value == 0 && TEXT_IS_ONE_OF(json_get_string(other, name), "on", "filtered"))
                        inspect_report(in, "forwarding-differs", nullptr, PATH_FORMAT("setting %s", name),
                                       "%s does not forward packets, because %s is 0; on %s it is 1",
                                       in->self, name, node);
                if (!translates && json_get_bool(other, "nat"))
                        inspect_report(in, "firewall-differs", nullptr, "chain nat",
                                       "%s has no NAT chain, unlike %s", in->self, node);
        }
}

static void check_ipv6(struct inspection *in, const json_t *group)
{
        const char *device = json_get_string(group, "ipv6");
        char name[64];

        if (!device[0] || !json_get_bool(group, "is_standby"))
                return;
        text_format(name, sizeof(name), "ipv6/conf/%s/disable_ipv6", device);
        if (read_sysctl(name) == 1 || read_sysctl("ipv6/conf/all/disable_ipv6") < 0)
                inspect_report(in, "ipv6-disabled", &(struct program){.group = group}, "setting disable_ipv6",
                               "the group has an IPv6 address, but IPv6 is disabled on %s", in->self);
}

void inspect_network(struct inspection *in)
{
        const json_t *groups = json_object_get(in->request, "groups");
        bool is_router = false, translates = false;

        for (size_t i = 0; i < json_array_size(groups); i++) {
                check_ipv6(in, json_array_get(groups, i));
                is_router |= json_get_bool(json_array_get(groups, i), "is_router");
        }
        inspect_routes(in, is_router);
        if (!is_router)
                return;
        (void)inspect_netlink_dump(NETLINK_NETFILTER, NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_GETCHAIN,
                                   &(struct nfgenmsg){0}, sizeof(struct nfgenmsg), on_chain, &translates);
        json_object_set_new(in->description, "nat", json_boolean(translates));
        inspect_forwarding(in, translates, "net.ipv4.ip_forward", "ipv4/ip_forward");
        inspect_forwarding(in, translates, "net.ipv6.conf.all.forwarding", "ipv6/conf/all/forwarding");
}
