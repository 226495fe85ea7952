/* netlink.h - requests to rtnetlink, each answered before the call returns.
 *
 * Nothing here remembers or decides. Errors are the kernel's, as negative errno. */
#pragma once

#include "base/ip.h"
#include "base/route.h"

#include <libmnl/libmnl.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct netlink {
        struct mnl_socket *socket; /* NULL when closed */
        unsigned port;
        uint32_t sequence;
};

#define NETLINK_FOREVER UINT32_MAX /* as a lifetime: until it is removed (INFINITY_LIFE_TIME) */

struct netlink_address {
        struct ip ip;
        uint8_t prefix;
        unsigned ifindex;
        uint32_t valid_s; /* the kernel removes the address after that many seconds, at most 0.25 s later */
        /* Leave the network's route alone, where another address has brought it. IPv6: Linux'
         * modify_prefix_route() may otherwise put this address's lifetime on the route that both share; 6.18
         * does not. IPv4: only as it is added, not when it has a new lifetime. */
        bool no_route;
        bool passive;        /* used as a source by those only who name it */
        const char *label;   /* IPv4; NULL: the interface's name */
        struct ip broadcast; /* IPv4; no family: derived from the prefix */
};

int netlink_open(struct netlink *n);
void netlink_close(struct netlink *n);

/* For those who know a kind of request of their own: begins one in `buffer` of NETLINK_REQUEST_SIZE bytes;
 * sends it, and reads until the kernel's acknowledgement (NLM_F_ACK) or the end of its dump. -EINTR: all was
 * read, but it changed meanwhile, and some of it may be missing. */
#define NETLINK_REQUEST_SIZE 512
struct nlmsghdr *netlink_begin(struct netlink *n, void *buffer, uint16_t type, uint16_t flags);
int netlink_run(struct netlink *n, const struct nlmsghdr *request, mnl_cb_t on_message, void *user);

/* Adds it, or gives the one that is there a new lifetime. IPv6: usable at once (IFA_F_NODAD). */
int netlink_address_set(struct netlink *n, const struct netlink_address *a);
/* -EADDRNOTAVAIL when it is not there. */
int netlink_address_remove(struct netlink *n, const struct ip *ip, uint8_t prefix, unsigned ifindex);

struct netlink_route {
        struct route way;
        struct ip source; /* an address of this machine */
        unsigned ifindex;
        uint32_t table;   /* 0: the main one */
        uint32_t valid_s; /* IPv6: the kernel removes it then; IPv4 routes have no lifetime */
};

/* Beside whatever leads there already, and before it where the metric is the same. -EEXIST: it is there;
 * IPv6: with the new lifetime. */
int netlink_route_add(struct netlink *n, const struct netlink_route *r);
/* -ESRCH when it is not there. */
int netlink_route_remove(struct netlink *n, const struct netlink_route *r);
/* What comes from `ip` is looked up in `table` first. -EEXIST: so it is already. */
int netlink_rule_add(struct netlink *n, const struct ip *ip, uint32_t table);
/* -ENOENT when there is no such rule. */
int netlink_rule_remove(struct netlink *n, const struct ip *ip, uint32_t table);

/* The whole table of RTM_GETLINK or RTM_GETADDR, message by message; `on_message` as in mnl_cb_run(3).
 * -EAGAIN: it did not stand still for one reading; `on_message` then had all that came in several: some may
 * be gone since, and one that came late may be missing. With every other error it is not called, or has
 * itself failed. */
int netlink_dump(struct netlink *n, uint16_t type, mnl_cb_t on_message, void *user);

/* The gateway through which this interface reaches the world. -ENOENT without one. */
int netlink_gateway(struct netlink *n, sa_family_t family, unsigned ifindex, struct ip *ret_gateway);
/* Stations which the kernel knows on this interface, those that answered lately first. Their number. */
size_t netlink_neighbours(struct netlink *n, sa_family_t family, unsigned ifindex, struct ip *ret_list,
                          size_t max);
