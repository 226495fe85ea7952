/* Tables of the machine's interfaces and addresses, built from rtnetlink messages. This module makes no
 * system calls. */
#pragma once

#include "base/net/ip.h"
#include "net/address/mac.h"
#include "net/address/netlink/address_table.h"

#include <linux/netlink.h>
#include <net/if.h>
#include <stddef.h>
#include <stdint.h>

/* The maximum number of alternative names of an interface; udev assigns at most four. Further names, and
 * names that are too long, are ignored. */
#define LINK_ALT_NAMES_MAX 8

struct net_interface {
        unsigned index;
        char name[IFNAMSIZ];
        char alt_name[LINK_ALT_NAMES_MAX][IFNAMSIZ]; /* The alternative names, up to the first empty one. */
        struct mac mac;
        bool was_down;     /* neighbor_retry_unresolved() last saw the interface without a carrier. */
        uint8_t operstate; /* The RFC 2863 operational state, in Linux's numbering. */
        bool uses_arp; /* The interface is Ethernet and uses ARP, unlike lo, a dummy interface or a tunnel. */
        bool infiniband; /* IP over InfiniBand, which has neighbors that haven cannot announce to. */
        bool macvlan;
        bool in_vrf;
        unsigned parent; /* The underlying interface of a macvlan or VLAN; otherwise 0. */
        bool up;         /* The administrative state. */
        bool carrier;    /* The interface is up and has a link. */
        /* haven has tried to attach the eBPF lease filter. Cleared to force another attempt when a tc filter
         * is removed from the interface. */
        bool hook_tried;
        int hook_error; /* The error from the last attempt to attach the eBPF lease filter, or 0. */
        /* The eBPF lease filter is not attached yet, and the thread of lease_gate/worker.h will attach it. */
        bool hook_pending;
        bool hook_known;    /* The code that attaches the eBPF lease filter has seen this interface before. */
        bool hook_excluded; /* The interface matches `gate-exclude`, so it gets no eBPF lease filter. */
        /* The lease filter that an earlier process attached through clsact stays there, in addition to the
         * one in TCX. */
        bool keeps_clsact;
};

struct interfaces {
        struct net_interface *links;
        size_t link_count, link_capacity;
        struct address_table addresses;
        uint64_t changes;     /* Counts the changes to `links` and `addresses`. */
        uint64_t own_changes; /* Counts the changes of addresses that are not known to be virtual IPs. */
};

void interfaces_free(struct interfaces *all);

/* Applies an RTM_NEWLINK, RTM_DELLINK, RTM_NEWADDR, RTM_DELADDR, RTM_DELQDISC or RTM_DELTFILTER message, and
 * ignores all others. Returns 0 or -ENOMEM. */
int interfaces_apply_message(struct interfaces *all, const struct nlmsghdr *message);
/* Calls interfaces_apply_message() as a libmnl callback; `all` is a struct interfaces. Returns MNL_CB_OK, or
 * MNL_CB_ERROR with errno set. */
int interfaces_on_message(const struct nlmsghdr *message, void *all);

/* Records an address that haven itself has added (`there` is true) or removed (`there` is false), before the
 * kernel's notification arrives. Returns 0 or -ENOMEM. */
int interfaces_record_address(struct interfaces *all, const struct local_address *a, bool there);

/* The following lookups return NULL if there is no match. The pointers are valid until the next
 * interfaces_apply_message(). */
struct net_interface *interfaces_by_index(const struct interfaces *all, unsigned index);
/* The prefix length must match, because another program can have added the address with another one. */
struct local_address *interfaces_find_address(const struct interfaces *all, unsigned ifindex,
                                              const struct ip *ip, uint8_t prefix);
/* Finds an interface by its name or an alternative name. */
const struct net_interface *interfaces_by_name(const struct interfaces *all, const char *name);
const struct net_interface *interfaces_by_address(const struct interfaces *all, const struct ip *ip);
/* Returns true if the address is on an interface that does not use ARP, such as lo. A real server behind a
 * load balancer has the virtual IP on such an interface. */
bool interfaces_has_noarp_address(const struct interfaces *all, const struct ip *ip);
bool interfaces_has_address(const struct interfaces *all, unsigned ifindex, const struct ip *ip);
/* Returns true if any interface of this machine has this MAC address. */
bool interfaces_has_mac(const struct interfaces *all, struct mac mac);
/* Returns true if another address of the interface is in the same network, with the same prefix length. */
bool interfaces_has_other_ip_in_subnet(const struct interfaces *all, unsigned ifindex, const struct ip *ip,
                                       uint8_t prefix);

/* interfaces_by_subnet() returns the interface that has an address whose network contains `ip`. It prefers
 * the longest prefix, then an interface with a carrier, and then the lowest index. Addresses for which
 * `ignore` returns true do not count, because a virtual IP does not prove that the interface is connected to
 * its network. */
typedef bool interfaces_ignore_fn(void *user, const struct ip *ip);
const struct net_interface *interfaces_by_subnet(const struct interfaces *all, const struct ip *ip,
                                                 interfaces_ignore_fn *ignore, void *user);
