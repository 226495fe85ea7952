/* Sends rtnetlink requests with libmnl: changes of addresses, routes and rules, table dumps, and gateway
 * and neighbor lookups. Both haven-core and the supervisor use this file. */
#include "net/address/netlink/netlink.h"

#include "base/array.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <linux/fib_rules.h>
#include <linux/if_addr.h>
#include <linux/neighbour.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

/* According to libmnl, each part of a dump fits in 8 KiB or one page, whichever is smaller. A larger buffer
 * saves system calls. */
#define REPLY_SIZE 32768
/* The number of attempts to dump a table that changes while it is read. */
#define DUMP_TRIES 5

int netlink_open(struct netlink *n)
{
        return netlink_open_protocol(n, NETLINK_ROUTE);
}

int netlink_open_protocol(struct netlink *n, int protocol)
{
        int on = 1;

        *n = (struct netlink){.socket = mnl_socket_open2(protocol, SOCK_CLOEXEC)};
        if (!n->socket)
                return -errno;
        if (mnl_socket_bind(n->socket, 0, MNL_SOCKET_AUTOPID) == -1) {
                int error = -errno;
                netlink_close(n);
                return error;
        }
        /* Both options are only optimizations, so errors on old kernels are ignored. The first keeps the
         * request from being echoed in acknowledgments. The second makes the kernel apply the filters in dump
         * requests. */
        mnl_socket_setsockopt(n->socket, NETLINK_CAP_ACK, &on, sizeof(on));
        mnl_socket_setsockopt(n->socket, NETLINK_GET_STRICT_CHK, &on, sizeof(on));
        return 0;
}

void netlink_close(struct netlink *n)
{
        if (n->socket)
                mnl_socket_close(n->socket);
        n->socket = nullptr;
}

struct nlmsghdr *netlink_begin_request(struct netlink *n, void *buffer, uint16_t type, uint16_t flags)
{
        struct nlmsghdr *request = mnl_nlmsg_put_header(buffer);

        request->nlmsg_type = type;
        request->nlmsg_flags = (uint16_t)(NLM_F_REQUEST | flags);
        request->nlmsg_seq = ++n->sequence;
        return request;
}

struct reply_state {
        mnl_cb_t on_message;
        void *user;
        bool done;
        bool changed; /* The table changed during the dump, so entries might be missing. */
        int error;    /* The first error from the kernel or from `on_message`. */
};

/* Returns the error code in an NLMSG_ERROR or NLMSG_DONE message. The latter carries any error that occurred
 * during the dump. */
static int get_message_error(const struct nlmsghdr *message)
{
        int error;

        if (mnl_nlmsg_get_payload_len(message) < sizeof(error))
                return 0;
        memcpy(&error, mnl_nlmsg_get_payload(message), sizeof(error));
        return error;
}

static void handle_reply_message(struct reply_state *answer, const struct nlmsghdr *message)
{
        answer->changed = answer->changed || message->nlmsg_flags & NLM_F_DUMP_INTR;
        switch (message->nlmsg_type) {
        case NLMSG_ERROR:
        case NLMSG_DONE:
                answer->done = true;
                if (answer->error == 0)
                        answer->error = get_message_error(message);
                break;
        case NLMSG_NOOP:
        case NLMSG_OVERRUN: break;
        default:
                if (answer->error == 0 && answer->on_message &&
                    answer->on_message(message, answer->user) == MNL_CB_ERROR)
                        answer->error = -errno;
        }
}

/* The reply is read to its end even after `on_message` has failed, because the kernel refuses a new dump
 * while one is in progress. */
int netlink_transact(struct netlink *n, const struct nlmsghdr *request, mnl_cb_t on_message, void *user)
{
        struct reply_state answer = {.on_message = on_message, .user = user};
        alignas(struct nlmsghdr) char reply[REPLY_SIZE];

        if (mnl_socket_sendto(n->socket, request, request->nlmsg_len) == -1)
                return -errno;
        while (!answer.done) {
                ssize_t size = mnl_socket_recvfrom(n->socket, reply, sizeof(reply));
                if (size == -1 && errno == EINTR)
                        continue;
                if (size == -1)
                        return -errno;
                const struct nlmsghdr *message = (struct nlmsghdr *)reply;
                for (int left = (int)size; mnl_nlmsg_ok(message, left);
                     message = mnl_nlmsg_next(message, &left))
                        /* Skip replies to abandoned requests. */
                        if (message->nlmsg_seq == request->nlmsg_seq)
                                handle_reply_message(&answer, message);
        }
        return answer.error == 0 && answer.changed ? -EINTR : answer.error;
}

static void put_ip(struct nlmsghdr *request, uint16_t attribute, const struct ip *ip)
{
        mnl_attr_put(request, attribute, ip_size(ip), ip->bytes);
}

static void put_broadcast(struct nlmsghdr *request, const struct ip *ip, uint8_t prefix)
{
        uint32_t address;

        if (ip->family != AF_INET || prefix == 0 || prefix > 30)
                return; /* A /31 or /32 network has no broadcast address (RFC 3021). */
        memcpy(&address, ip->bytes, sizeof(address));
        mnl_attr_put_u32(request, IFA_BROADCAST, address | htonl(UINT32_MAX >> prefix));
}

static uint8_t get_address_scope(const struct ip *ip)
{
        if (ip->family == AF_INET && ip->bytes[0] == 127)
                return RT_SCOPE_HOST;
        return ip_is_link_local(ip) ? RT_SCOPE_LINK : RT_SCOPE_UNIVERSE;
}

int netlink_address_set(struct netlink *n, const struct netlink_address *a)
{
        char buffer[NETLINK_REQUEST_SIZE];
        struct nlmsghdr *request =
                netlink_begin_request(n, buffer, RTM_NEWADDR, NLM_F_CREATE | NLM_F_REPLACE | NLM_F_ACK);
        struct ifaddrmsg *head = mnl_nlmsg_put_extra_header(request, sizeof(*head));
        struct ifa_cacheinfo lifetime = {.ifa_prefered = a->valid_s, .ifa_valid = a->valid_s};

        /* Mark an IPv6 address as deprecated (RFC 4862 5.5.4), so that the kernel does not choose it as the
         * source of outgoing connections. IPv4 prefers the oldest address instead (source_address.c). */
        if (a->ip.family == AF_INET6)
                lifetime.ifa_prefered = 0;
        head->ifa_family = (uint8_t)a->ip.family;
        head->ifa_prefixlen = a->prefix;
        head->ifa_scope = a->passive && a->ip.family == AF_INET ? RT_SCOPE_HOST : get_address_scope(&a->ip);
        head->ifa_index = a->ifindex;
        put_ip(request, IFA_LOCAL, &a->ip);
        put_ip(request, IFA_ADDRESS, &a->ip);
        if (a->broadcast.family == AF_INET)
                put_ip(request, IFA_BROADCAST, &a->broadcast);
        else
                put_broadcast(request, &a->ip, a->prefix);
        if (a->metric)
                mnl_attr_put_u32(request, IFA_RT_PRIORITY, a->metric);
        if (a->label)
                mnl_attr_put_strz(request, IFA_LABEL, a->label);
        mnl_attr_put_u32(request, IFA_FLAGS,
                         (a->ip.family == AF_INET6 ? IFA_F_NODAD : 0u) |
                                 (a->no_route ? IFA_F_NOPREFIXROUTE : 0u));
        mnl_attr_put(request, IFA_CACHEINFO, sizeof(lifetime), &lifetime);
        return netlink_transact(n, request, nullptr, nullptr);
}

int netlink_address_remove(struct netlink *n, const struct ip *ip, uint8_t prefix, unsigned ifindex)
{
        char buffer[NETLINK_REQUEST_SIZE];
        struct nlmsghdr *request = netlink_begin_request(n, buffer, RTM_DELADDR, NLM_F_ACK);
        struct ifaddrmsg *head = mnl_nlmsg_put_extra_header(request, sizeof(*head));

        head->ifa_family = (uint8_t)ip->family;
        head->ifa_prefixlen = prefix;
        head->ifa_index = ifindex;
        put_ip(request, IFA_LOCAL, ip);
        put_ip(request, IFA_ADDRESS, ip);
        return netlink_transact(n, request, nullptr, nullptr);
}

struct message_buffer {
        char *bytes;
        size_t size, capacity;
};

static int append_message_to_buffer(const struct nlmsghdr *message, void *user)
{
        struct message_buffer *replies = user;
        size_t size = NLMSG_ALIGN(message->nlmsg_len);

        if (!ARRAY_RESERVE(replies->bytes, replies->capacity, replies->size + size))
                return MNL_CB_ERROR;
        memcpy(replies->bytes + replies->size, message, message->nlmsg_len);
        replies->size += size;
        return MNL_CB_OK;
}

static int dump_once(struct netlink *n, uint16_t type, struct message_buffer *replies)
{
        char buffer[NETLINK_REQUEST_SIZE];
        struct nlmsghdr *request = netlink_begin_request(n, buffer, type, NLM_F_DUMP);

        mnl_nlmsg_put_extra_header(request,
                                   type == RTM_GETLINK ? sizeof(struct ifinfomsg) : sizeof(struct ifaddrmsg));
        return netlink_transact(n, request, append_message_to_buffer, replies);
}

int netlink_dump(struct netlink *n, uint16_t type, mnl_cb_t on_message, void *user)
{
        struct message_buffer replies = {0};
        int error = -EINTR;
        size_t from = 0;

        for (int i = 0; i < DUMP_TRIES && error == -EINTR; i++) {
                from = replies.size;
                error = dump_once(n, type, &replies);
        }
        if (error == -EINTR) {
                error = -EAGAIN;
                /* No dump was consistent. Use the messages of all attempts, because one attempt can have an
                 * entry that another lacks. */
                from = 0;
        }
        for (size_t at = from; (error == 0 || error == -EAGAIN) && at < replies.size;) {
                const struct nlmsghdr *message = (const struct nlmsghdr *)(replies.bytes + at);
                if (on_message(message, user) == MNL_CB_ERROR)
                        error = -errno;
                at += NLMSG_ALIGN(message->nlmsg_len);
        }
        free(replies.bytes);
        return error;
}

struct next_hop {
        struct ip gateway; /* The family is 0 if the route has no gateway. */
        unsigned ifindex;
};

static int parse_route_next_hop(const struct nlmsghdr *message, void *user)
{
        struct next_hop *hop = user;
        const struct rtmsg *head = mnl_nlmsg_get_payload(message);
        const struct nlattr *attribute;

        mnl_attr_for_each (attribute, message, sizeof(*head)) {
                if (mnl_attr_get_type(attribute) == RTA_OIF && head->rtm_type == RTN_UNICAST &&
                    mnl_attr_validate(attribute, MNL_TYPE_U32) == 0)
                        hop->ifindex = mnl_attr_get_u32(attribute);
                if (mnl_attr_get_type(attribute) != RTA_GATEWAY)
                        continue;
                struct ip ip = {.family = head->rtm_family};
                if (mnl_attr_get_payload_len(attribute) != ip_size(&ip))
                        continue;
                memcpy(ip.bytes, mnl_attr_get_payload(attribute), ip_size(&ip));
                hop->gateway = ip;
        }
        return MNL_CB_OK;
}

/* Finds the default route on the interface, or on any interface if `ifindex` is 0. */
static int find_default_route(struct netlink *n, sa_family_t family, unsigned ifindex,
                              struct next_hop *ret_hop)
{
        char buffer[NETLINK_REQUEST_SIZE];
        struct nlmsghdr *request = netlink_begin_request(n, buffer, RTM_GETROUTE, NLM_F_ACK);
        struct rtmsg *head = mnl_nlmsg_put_extra_header(request, sizeof(*head));
        struct ip far;

        /* Look up the route to one remote address instead of dumping the table, which would take seconds with
         * a full Internet table. The address belongs to a root name server, but nothing is sent to it. */
        int r = ip_parse(family == AF_INET6 ? "2001:503:ba3e::2:30" : "198.41.0.4", &far);
        assert(r == 0);
        head->rtm_family = (uint8_t)family;
        head->rtm_dst_len = (uint8_t)(ip_size(&far) * 8);
        put_ip(request, RTA_DST, &far);
        mnl_attr_put_u32(request, RTA_OIF, ifindex);
        *ret_hop = (struct next_hop){0};
        return netlink_transact(n, request, parse_route_next_hop, ret_hop);
}

int netlink_get_gateway(struct netlink *n, sa_family_t family, unsigned ifindex, struct ip *ret_gateway)
{
        struct next_hop hop;
        int r = find_default_route(n, family, ifindex, &hop);

        if (r < 0)
                return r;
        if (hop.gateway.family == 0)
                return -ENOENT;
        *ret_gateway = hop.gateway;
        return 0;
}

unsigned netlink_default_interface(struct netlink *n, sa_family_t family)
{
        struct next_hop hop;

        return find_default_route(n, family, 0, &hop) < 0 ? 0 : hop.ifindex;
}

struct neighbor_list {
        unsigned ifindex;
        struct ip *list;
        size_t n, max;
        size_t fresh; /* The number of leading entries that were recently reachable. */
};

static void add_neighbor(struct neighbor_list *known, const struct ip *ip, bool fresh)
{
        if (fresh && known->fresh < known->max) {
                if (known->n < known->max)
                        known->n++;
                memmove(known->list + known->fresh + 1, known->list + known->fresh,
                        (known->n - known->fresh - 1) * sizeof(*known->list));
                known->list[known->fresh++] = *ip;
        } else if (!fresh && known->n < known->max) {
                known->list[known->n++] = *ip;
        }
}

static int on_neighbor(const struct nlmsghdr *message, void *user)
{
        struct neighbor_list *known = user;
        const struct ndmsg *head = mnl_nlmsg_get_payload(message);
        const uint16_t usable = NUD_REACHABLE | NUD_STALE | NUD_DELAY | NUD_PROBE | NUD_PERMANENT;
        const struct nlattr *attribute;

        if (message->nlmsg_type != RTM_NEWNEIGH || (unsigned)head->ndm_ifindex != known->ifindex ||
            !(head->ndm_state & usable) || (head->ndm_flags & NTF_PROXY))
                return MNL_CB_OK;
        mnl_attr_for_each (attribute, message, sizeof(*head)) {
                struct ip ip = {.family = head->ndm_family};
                if (mnl_attr_get_type(attribute) != NDA_DST ||
                    mnl_attr_get_payload_len(attribute) != ip_size(&ip))
                        continue;
                memcpy(ip.bytes, mnl_attr_get_payload(attribute), ip_size(&ip));
                add_neighbor(known, &ip, head->ndm_state & NUD_REACHABLE);
        }
        return MNL_CB_OK;
}

size_t netlink_list_neighbors(struct netlink *n, sa_family_t family, unsigned ifindex, struct ip *ret_list,
                              size_t max)
{
        char buffer[NETLINK_REQUEST_SIZE];
        struct nlmsghdr *request = netlink_begin_request(n, buffer, RTM_GETNEIGH, NLM_F_DUMP);
        struct ndmsg *head = mnl_nlmsg_put_extra_header(request, sizeof(*head));
        struct neighbor_list known = {.ifindex = ifindex, .list = ret_list, .max = max};

        head->ndm_family = (uint8_t)family;
        mnl_attr_put_u32(request, NDA_IFINDEX, ifindex);
        /* Errors are ignored, because they only shorten the list. */
        netlink_transact(n, request, on_neighbor, &known);
        return known.n;
}

/* --- Routes and policy rules, which are all tagged with haven's protocol numbers --- */

/* The metric for an IPv6 route that specifies none. IPv6 merges routes with the same metric into one
 * multipath route, and no other route gets this metric by default. */
#define IPV6_DEFAULT_METRIC 1

#define LOOPBACK_INDEX 1 /* The same in every network namespace. */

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
        head->rtm_protocol = r->protocol ? r->protocol : PROTOCOL_HAVEN;
        head->rtm_scope = route->via.family || route->blackhole || ipv6 ? RT_SCOPE_UNIVERSE : RT_SCOPE_LINK;
        head->rtm_type = route->blackhole ? RTN_BLACKHOLE : RTN_UNICAST;
        head->rtm_flags = route->onlink ? RTNH_F_ONLINK : 0;
        if (route->prefix_length > 0)
                put_ip(request, RTA_DST, &route->destination);
        if (route->via.family)
                put_ip(request, RTA_GATEWAY, &route->via);
        if (r->source.family)
                put_ip(request, RTA_PREFSRC, &r->source);
        if (r->mtu) {
                struct nlattr *metrics = mnl_attr_nest_start(request, RTA_METRICS);
                mnl_attr_put_u32(request, RTAX_MTU, r->mtu);
                mnl_attr_nest_end(request, metrics);
        }
        /* An IPv4 blackhole route has no interface, and the kernel puts an IPv6 one on the loopback interface. */
        if (!route->blackhole || ipv6)
                mnl_attr_put_u32(request, RTA_OIF, route->blackhole ? LOOPBACK_INDEX : r->ifindex);
        mnl_attr_put_u32(request, RTA_TABLE, r->table ? r->table : RT_TABLE_MAIN);
        if (metric)
                mnl_attr_put_u32(request, RTA_PRIORITY, metric);
        if (ipv6 && type == RTM_NEWROUTE && r->valid_s != NETLINK_INFINITE_LIFETIME)
                mnl_attr_put_u32(request, RTA_EXPIRES, r->valid_s);
        return netlink_transact(n, request, nullptr, nullptr);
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
                error = netlink_transact(n, request, nullptr, nullptr);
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
        return netlink_transact(n, request, nullptr, nullptr);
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
