/* Periodic checks of the networks of the virtual IPs, on active and standby nodes alike.
 *
 * Each gateway and each `verify` host is probed once per interface, however many addresses depend on it. Each
 * address is checked for replies from a host other than the active node. This module has no timer. At least
 * once a second, the caller sets the role of each address, calls reachability_collect_replies(), evaluates
 * the neighbors, and calls reachability_send_probes(). */
#pragma once

#include "net/address/mac.h"
#include "net/address/vip.h"

#define REACHABILITY_NODES_MAX 64
#define REACHABILITY_TEXT_SIZE 200

/* The reachability state of one host that is probed periodically on one interface: a gateway, or a host from
 * the `verify` setting. */
struct neighbor {
        struct neighbor *next;
        struct network_segment *segment;
        struct ip ip;
        char device[VIP_IFNAME_SIZE];
        uint64_t groups; /* A mask of the groups with an address that depends on this host. */
        bool is_gateway;
        /* The clients of the virtual IPs are considered unreachable without this host. This is true for the
         * gateway. If there is no gateway, it is true for the `verify` hosts while none of them replies. */
        bool is_essential;
        bool has_active_vip; /* This node holds an address that depends on the host. */
        /* An address that this node holds, and that depends on the host, is not verified yet. */
        bool has_unverified_vip;

        bool probe_sent;
        bool missed;              /* The latest reachability_collect_replies() has counted a missing reply. */
        unsigned misses, replies; /* The numbers of consecutive missing and received replies. */
        int error;                /* The error that kept the host from being probed, or 0. */
        instant answered;         /* When the last answered request was sent; INSTANT_LONG_AGO if never. */

        /* The caller sets the remaining fields. */
        bool urgent;   /* Probe the host every second, instead of every 10 seconds. */
        bool isolated; /* This node does not reach the host, and is taken for the cause. */
        uint8_t isolation_score[REACHABILITY_NODES_MAX];
};

/* Which host is expected to reply for an address. */
enum address_holder { HOLDER_UNKNOWN, HOLDER_NOBODY, HOLDER_SELF, HOLDER_PEER };

struct address_role {
        /* A mask with the bit of the address's group. It is 0 if the group cannot run on this node, in which
         * case the address is not checked. */
        uint64_t group;
        enum address_holder holder;
        struct ip peer;       /* For HOLDER_PEER, the active node's own address on this network. */
        char silent_node[32]; /* The offline node that is the host of address_conflicting_mac(), or "". */
};

/* The problems that the periodic checks have found for an address. Each member is a description, or "" if
 * there is no such problem. */
struct address_problems {
        char conflict[REACHABILITY_TEXT_SIZE]; /* Another host replies for the address. */
        const char *conflicting_node;          /* The name of that host if it is a node, or "". */
        /* The gateway or a `verify` host is reachable, but does not answer requests from the virtual IP. */
        char unverified[REACHABILITY_TEXT_SIZE];
        /* The address is outside all subnets of its interface, and has neither a default route of its own nor
         * a `verify` host to confirm that it is reachable. */
        char off_subnet[REACHABILITY_TEXT_SIZE];
        /* haven cannot send ARP or NDP announcements on the interface, although it has neighbors. */
        char unannounced[REACHABILITY_TEXT_SIZE];
        /* The address is not held, but this node answers ARP requests for a copy that haven does not remove. */
        char exposed_copy[REACHABILITY_TEXT_SIZE];
};

/* Called from the loop when the node has become cut off from the address's clients, or reaches them again. */
typedef void address_isolation_fn(void *user, bool cut_off, const char *text);

void address_set_isolation_callback(struct address *a, address_isolation_fn *on_cut_off);
/* Turns all duplicate address detection off or on. */
void address_set_skip_probe(struct address *a, bool skip);
void address_set_role(struct address *a, const struct address_role *role);
/* Returns the MAC address of the last other host that has replied for the address. */
struct mac address_conflicting_mac(const struct address *a);
void address_get_problems(const struct address *a, struct address_problems *ret_problems);

/* Reads the replies to the requests that reachability_send_probes() sent. Returns the list of neighbors,
 * which is valid until the next call. */
struct neighbor *reachability_collect_replies(struct vip_manager *manager, instant now);
/* Updates the state of each virtual IP from the results for its neighbors, and sends the ARP or NDP requests
 * that are due. */
void reachability_send_probes(struct vip_manager *manager, instant now);
