/* The interface between haven-core and haven-tcp (docs/internals/connections.md).
 *
 * haven-tcp reads a struct tcp_setup from its standard input, and is replaced when that changes. On descriptor
 * 3, it receives a struct tcp_state after each change, and sends a struct tcp_report. Nodes and groups have
 * their indices in the configuration. */
#pragma once

#include "base/instant.h"
#include "base/net/ip.h"
#include "config/maximums.h"
#include "net/heartbeat/key.h"

#include <assert.h>

#define TCP_CORE_FD 3
/* A netfilter socket. haven-core requests the conntrack table on it, which needs CAP_NET_ADMIN. */
#define TCP_CONNTRACK_FD 4
/* The kernel or the privileges of havend do not allow haven-tcp to work, so a restart would not help. */
#define TCP_EXIT_UNSUPPORTED 3

/* The first bytes of a datagram of haven-tcp, "HAVC". The sockets for heartbeats discard such datagrams. */
#define TCP_DATAGRAM_MAGIC 0x48415643U

#define TCP_CONNECTIONS_MAX 262144
#define TCP_STATUS_INTERVAL span_s(10)

struct tcp_setup {
        struct keyring keys; /* Derived from the cluster keys, and of no use for heartbeats. */
        uint16_t port;
        int self;
        uint32_t node_id[NODES_MAX];
        /* The addresses on each network link. Those of this node are the ones that it binds to. */
        struct ip link_address[NODES_MAX][LINKS_MAX];
        size_t address_count;
        struct tcp_address {
                struct ip ip;
                int group;
                bool is_translated; /* See alias.h. */
                /* The group has an IPVS director, whose servers might reply without passing this node. */
                bool is_balanced;
        } address[VIRTUAL_IPS_MAX];
};

enum tcp_role {
        TCP_ROLE_STANDBY,  /* Keep what is known, and record nothing. */
        TCP_ROLE_STARTING, /* Record the connections, and reset none. */
        TCP_ROLE_STARTED,  /* Like TCP_ROLE_READY from the first connection that a service accepts. */
        TCP_ROLE_READY,    /* Also reset the connections that cannot continue. */
};

static_assert(NODES_MAX <= 16, "a set of nodes has 16 bits");

struct tcp_group {
        instant started;     /* Changes with each start or restart on this node. */
        uint16_t recipients; /* Bit i: node i gets the connections that this node knows. */
        uint16_t keepers;    /* Bit i: node i, which is neither this node nor the owner, keeps connections. */
        uint32_t removals;   /* Changes when a director of the group has removed a real server. */
        /* A node that has served the group for so long that only its own list still matters, or -1. */
        int settled_on;
        enum tcp_role role;
};

struct tcp_state {
        uint8_t links[NODES_MAX];  /* Bit i: link i to the node works, and the node runs haven-tcp. */
        unsigned scope[LINKS_MAX]; /* The interface of a link with link-local IPv6 addresses, or 0. */
        struct tcp_group group[GROUPS_MAX];
        uint64_t
                keeping; /* Bit i: this node keeps connections of group i, which has started on another node. */
};

struct tcp_report {
        enum {
                TCP_REPORT_STATUS, /* Sent after each change, and every TCP_STATUS_INTERVAL. */
                TCP_REPORT_RESETS,
                TCP_REPORT_NEEDS_CONNTRACK,
        } type;
        uint32_t silent;  /* Status. Bit i: node i does not acknowledge the changes. */
        uint32_t is_full; /* Status. There are more than TCP_CONNECTIONS_MAX connections. */
        uint32_t group, reset, unanswered;
};
