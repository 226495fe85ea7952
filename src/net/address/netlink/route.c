/* Adds and removes routes and policy rules through rtnetlink. All of them are tagged with haven's protocol
 * numbers. */

#include "net/address/netlink/netlink.h"

#include <errno.h>
#include <linux/fib_rules.h>
#include <linux/rtnetlink.h>

/* The metric for an IPv6 route that specifies none. IPv6 merges routes with the same metric into one
 * multipath route, and no other route gets this metric by default. */
#define IPV6_DEFAULT_METRIC 1

#define LOOPBACK_INDEX 1 /* The same in every network namespace. */

static void put_ip(struct nlmsghdr *request, uint16_t attribute, const struct ip *ip)
{
        mnl_attr_put(request, attribute, ip_size(ip), ip->bytes);
}

static int change_route(struct netlink *n, const struct netlink_route *r, uint16_t type, uint16_t flags)
{
        char buffer[NETLINK_REQUEST_SIZE];
        struct nlmsghdr *request = netlink_begin_request(n, buffer, type, flags | NLM_F_ACK);
        struct rtmsg *head = mnl_nlmsg_put_extra_header(request, sizeof(*head));
        const struct route *route = &r->route;
        bool ipv6 = route->destination.family == AF_INET6;
        uint32_t metric = route->metric == 0 && ipv6 ? IPV6_DEFAULT_METRIC : route->metric;

        head->rtm_family = (uint8_t)route->destination.family;
        head->rtm_dst_len = route->prefix_length;
        head->rtm_protocol = PROTOCOL_HAVEN;
        head->rtm_scope = route->via.family || route->blackhole || ipv6 ? RT_SCOPE_UNIVERSE : RT_SCOPE_LINK;
        head->rtm_type = route->blackhole ? RTN_BLACKHOLE : RTN_UNICAST;
        head->rtm_flags = route->onlink ? RTNH_F_ONLINK : 0;
        if (route->prefix_length > 0)
                put_ip(request, RTA_DST, &route->destination);
        if (route->via.family)
                put_ip(request, RTA_GATEWAY, &route->via);
        put_ip(request, RTA_PREFSRC, &r->source);
        /* An IPv4 blackhole route has no interface, and the kernel puts an IPv6 one on the loopback interface. */
        if (!route->blackhole || ipv6)
                mnl_attr_put_u32(request, RTA_OIF, route->blackhole ? LOOPBACK_INDEX : r->ifindex);
        mnl_attr_put_u32(request, RTA_TABLE, r->table ? r->table : RT_TABLE_MAIN);
        if (metric)
                mnl_attr_put_u32(request, RTA_PRIORITY, metric);
        if (ipv6 && type == RTM_NEWROUTE && r->valid_s != NETLINK_INFINITE_LIFETIME)
                mnl_attr_put_u32(request, RTA_EXPIRES, r->valid_s);
        return netlink_transact(n, request, NULL, NULL);
}

int netlink_route_add(struct netlink *n, const struct netlink_route *r)
{
        /* Replace an IPv6 host route whose destination is also its preferred source. When that address is
         * removed, the kernel keeps the route but clears its source. Adding the route again would not restore
         * the source; only replacing it does. */
        bool replace = r->source.family == AF_INET6 && r->route.prefix_length == 128 &&
                       ip_equal(&r->route.destination, &r->source);

        return change_route(n, r, RTM_NEWROUTE, NLM_F_CREATE | (replace ? NLM_F_REPLACE : 0));
}

int netlink_route_remove(struct netlink *n, const struct netlink_route *r)
{
        return change_route(n, r, RTM_DELROUTE, 0);
}

int netlink_route_flush(struct netlink *n, const struct ip *ip)
{
        int error;

        do {
                char buffer[NETLINK_REQUEST_SIZE];
                struct nlmsghdr *request = netlink_begin_request(n, buffer, RTM_DELROUTE, NLM_F_ACK);
                struct rtmsg *head = mnl_nlmsg_put_extra_header(request, sizeof(*head));

                head->rtm_family = (uint8_t)ip->family;
                head->rtm_dst_len = (uint8_t)(8 * ip_size(ip));
                head->rtm_table = RT_TABLE_MAIN;
                head->rtm_protocol = PROTOCOL_HAVEN;
                head->rtm_scope = RT_SCOPE_NOWHERE; /* Matches any scope. */
                put_ip(request, RTA_DST, ip);
                error = netlink_transact(n, request, NULL, NULL);
        } while (error == 0);
        return error == -ESRCH ? 0 : error;
}

/* A rule that is added needs an explicit priority, because the kernel would otherwise add a duplicate each
 * time. In a request for removal, members that are zero match any rule. */
static int change_rule(struct netlink *n, sa_family_t family, const struct route_rule *rule, uint32_t table,
                       uint8_t protocol, uint16_t type)
{
        char buffer[NETLINK_REQUEST_SIZE];
        struct nlmsghdr *request = netlink_begin_request(
                n, buffer, type, type == RTM_NEWRULE ? NLM_F_CREATE | NLM_F_EXCL | NLM_F_ACK : NLM_F_ACK);
        struct fib_rule_hdr *head = mnl_nlmsg_put_extra_header(request, sizeof(*head));

        head->family = (uint8_t)family;
        head->src_len = rule->from_length;
        head->dst_len = rule->to_length;
        head->action = FR_ACT_TO_TBL;
        if (rule->from.family)
                put_ip(request, FRA_SRC, &rule->from);
        if (rule->to.family)
                put_ip(request, FRA_DST, &rule->to);
        if (rule->interface[0])
                mnl_attr_put_strz(request, FRA_IIFNAME, rule->interface);
        if (rule->mark) {
                mnl_attr_put_u32(request, FRA_FWMARK, rule->mark);
                mnl_attr_put_u32(request, FRA_FWMASK, rule->mark_mask);
        }
        if (rule->priority)
                mnl_attr_put_u32(request, FRA_PRIORITY, rule->priority);
        mnl_attr_put_u32(request, FRA_TABLE, table);
        mnl_attr_put_u8(request, FRA_PROTOCOL, protocol);
        return netlink_transact(n, request, NULL, NULL);
}

static int change_source_rule(struct netlink *n, const struct ip *ip, uint32_t table, uint16_t type)
{
        const struct route_rule rule = {
                .from = *ip, .from_length = (uint8_t)(8 * ip_size(ip)), .priority = RULE_DEFAULT_PRIORITY};

        return change_rule(n, ip->family, &rule, table, PROTOCOL_HAVEN, type);
}

int netlink_rule_add(struct netlink *n, const struct ip *ip, uint32_t table)
{
        return change_source_rule(n, ip, table, RTM_NEWRULE);
}

int netlink_rule_remove(struct netlink *n, const struct ip *ip, uint32_t table)
{
        return change_source_rule(n, ip, table, RTM_DELRULE);
}

int netlink_selector_add(struct netlink *n, sa_family_t family, const struct route_rule *rule, uint32_t table)
{
        return change_rule(n, family, rule, table, PROTOCOL_HAVEN_SELECTOR, RTM_NEWRULE);
}

int netlink_selector_flush(struct netlink *n, sa_family_t family, uint32_t table)
{
        int error;

        do
                error = change_rule(n, family, &(struct route_rule){0}, table, PROTOCOL_HAVEN_SELECTOR,
                                    RTM_DELRULE);
        while (error == 0);
        return error == -ENOENT ? 0 : error;
}
