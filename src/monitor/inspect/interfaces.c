/* Compares the settings of the network with those of the active node: the interfaces, the kernel's limits, and
 * whatever diverts packets. Interfaces can have different names on each node, so their networks identify them. */
#include "monitor/inspect/inspect.h"

#include "base/text.h"

#include <linux/fib_rules.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <stdlib.h>

#define ENTRIES_MAX 200
/* Many limits depend on the size of the machine, so only a much lower one is reported. */
#define LIMIT_RATIO 8

static const char *const limits[] = {"net.core.somaxconn", "net.ipv4.ip_default_ttl",
                                     "net.ipv4.ip_local_port_range", "net.ipv4.neigh.default.gc_thresh3",
                                     "net.netfilter.nf_conntrack_max"};

/* --- Interfaces --- */

static json_int_t read_interface_setting(const char *device, const char *name)
{
        char path[96];

        text_format(path, sizeof(path), "ipv4/conf/%s/%s", device, name);
        return inspect_read_sysctl(path);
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
                    ip_parse_prefix(other, &other_ip, &other_bits) == 0 && ip.family == other_ip.family &&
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

void inspect_add_diversion(struct inspection *in, const char *object, const char *text)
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
