/* Synchronous rtnetlink requests for addresses, routes and neighbors. Each call returns after the kernel has
 * replied.
 *
 * This module caches nothing and makes no decisions. Unless noted otherwise, a function returns 0 or the
 * kernel's error as a negative errno. */
#pragma once

#include "base/net/ip.h"
#include "base/net/route.h"

#include <libmnl/libmnl.h>
#include <stddef.h>
#include <stdint.h>

struct netlink {
        struct mnl_socket *socket; /* NULL when closed. */
        uint32_t sequence;
};

#define NETLINK_INFINITE_LIFETIME UINT32_MAX /* A lifetime that never expires (INFINITY_LIFE_TIME). */

struct netlink_address {
        struct ip ip;
        uint8_t prefix;
        unsigned ifindex;
        uint32_t valid_s; /* The lifetime in seconds; the kernel removes the address at most 0.25 s late. */
        /* Do not add or change the route to the network, because another address provides it. For IPv6,
         * modify_prefix_route() in some Linux versions (not 6.18) would otherwise give the shared route this
         * address's lifetime. For IPv4, the flag takes effect only when the address is added, not when its
         * lifetime is renewed. */
        bool no_route;
        bool passive;        /* The address is used as a source only by sockets that request it. */
        const char *label;   /* IPv4 only; NULL for the name of the interface. */
        struct ip broadcast; /* IPv4 only; derived from the prefix if the family is 0. */
        uint32_t metric;     /* The metric of the route to the address's network; 0 for the default. */
};

int netlink_open(struct netlink *n);
/* For another protocol than NETLINK_ROUTE, which allows only netlink_begin_request() and netlink_transact(). */
[[nodiscard]] int netlink_open_protocol(struct netlink *n, int protocol);
void netlink_close(struct netlink *n);

/* These functions send requests for which this module has no wrapper. netlink_begin_request() starts a
 * request in `buffer`, which has NETLINK_REQUEST_SIZE bytes. netlink_transact() sends it, and reads until the
 * acknowledgment (NLM_F_ACK) or the end of the dump. It returns -EINTR if the table changed during the dump,
 * so that entries might be missing. */
#define NETLINK_REQUEST_SIZE 512
struct nlmsghdr *netlink_begin_request(struct netlink *n, void *buffer, uint16_t type, uint16_t flags);
int netlink_transact(struct netlink *n, const struct nlmsghdr *request, mnl_cb_t on_message, void *user);

/* Adds the address, or renews the lifetime of an existing one. An IPv6 address is usable immediately
 * (IFA_F_NODAD). */
int netlink_address_set(struct netlink *n, const struct netlink_address *a);
/* Removes the address from the interface. Returns -EADDRNOTAVAIL if the address does not exist. */
int netlink_address_remove(struct netlink *n, const struct ip *ip, uint8_t prefix, unsigned ifindex);

/* The routing protocol numbers that mark haven's routes and rules. They are unused in Debian's
 * /etc/iproute2/rt_protos and in the kernel's own list. The rules of the `rule` setting have a number of their
 * own, so that they can be removed by their table alone. */
#define PROTOCOL_HAVEN          94
#define PROTOCOL_HAVEN_SELECTOR 95

#define PROTOCOL_HAVEN_OUTGOING 96 /* The routes of outgoing.c. */

struct netlink_route {
        uint8_t protocol; /* 0 for PROTOCOL_HAVEN. */
        uint32_t mtu;     /* 0 for that of the interface. */
        struct route route;
        struct ip source; /* The preferred source, which is an address of this machine. */
        unsigned ifindex; /* Ignored for a blackhole route. */
        uint32_t table;   /* 0 for the main table. */
        uint32_t valid_s; /* The lifetime in seconds, for IPv6 only; IPv4 routes have none. */
};

/* Adds the route in addition to any existing routes to that destination, and ahead of those with the same
 * metric. Returns -EEXIST if the route already exists; an IPv6 route still gets the new lifetime. */
int netlink_route_add(struct netlink *n, const struct netlink_route *r);
/* Removes the route. Returns -ESRCH if the route does not exist. */
int netlink_route_remove(struct netlink *n, const struct netlink_route *r);
/* Removes all of haven's routes to the host `ip` from the main table, whatever their metric. */
int netlink_route_flush(struct netlink *n, const struct ip *ip);
/* Adds a policy rule so that packets from `ip` are looked up in the routing table `table` before the main
 * table. Returns -EEXIST if the rule already exists. */
int netlink_rule_add(struct netlink *n, const struct ip *ip, uint32_t table);
/* Removes the rule. Returns -ENOENT if the rule does not exist. */
int netlink_rule_remove(struct netlink *n, const struct ip *ip, uint32_t table);
/* Adds a policy rule that selects `table` for the packets that `rule` matches. Returns -EEXIST if the rule
 * already exists. */
int netlink_selector_add(struct netlink *n, sa_family_t family, const struct route_rule *rule,
                         uint32_t table);
/* Removes all rules that netlink_selector_add() has added for the table. */
int netlink_selector_flush(struct netlink *n, sa_family_t family, uint32_t table);

/* Dumps a whole table (RTM_GETLINK or RTM_GETADDR), and calls `on_message` for each message, as mnl_cb_run(3)
 * does. Returns -EAGAIN if the table changed during every attempt. `on_message` has then received the
 * messages of all attempts, so some entries might be stale and a recent one might be missing. After any other
 * error, `on_message` has either not been called or has failed itself. */
int netlink_dump(struct netlink *n, uint16_t type, mnl_cb_t on_message, void *user);

/* Finds the default gateway on the interface. Returns -ENOENT if there is none. */
int netlink_get_gateway(struct netlink *n, sa_family_t family, unsigned ifindex, struct ip *ret_gateway);
/* Returns the index of the interface of the default route, or 0 if there is none. */
unsigned netlink_default_interface(struct netlink *n, sa_family_t family);
/* Lists up to `max` neighbors that the kernel knows on the interface, the recently reachable ones first.
 * Returns their number. */
size_t netlink_list_neighbors(struct netlink *n, sa_family_t family, unsigned ifindex, struct ip *ret_list,
                              size_t max);
