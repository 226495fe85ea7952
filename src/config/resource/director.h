/* The configuration of load balancing: pools of real servers, and the virtual services that use them. Part of
 * config.h. */
#pragma once

#include "base/instant.h"
#include "base/net/ip.h"
#include "config/check.h"

#include <stddef.h>
#include <stdint.h>

struct prebuilt_plan;

#define POOLS_MAX            1024 /* Per director. */
#define VIRTUAL_SERVICES_MAX 1024
#define POOL_SERVERS_MAX     1024  /* Per pool. */
#define REAL_SERVERS_MAX     16384 /* In all pools of a configuration. */
#define SCHEDULER_SIZE       16    /* IP_VS_SCHEDNAME_MAXLEN, including the NUL. */

/* How packets reach the real server. */
enum forward_method { FORWARD_MASQ, FORWARD_DIRECT, FORWARD_TUNNEL };
enum tunnel_type { TUNNEL_IPIP, TUNNEL_GUE, TUNNEL_GRE };
enum tunnel_checksum { TUNNEL_NO_CHECKSUM, TUNNEL_CHECKSUM, TUNNEL_REMOTE_CHECKSUM };

/* The commands that run when a real server or a virtual service changes its state. Each may be NULL. */
struct config_hooks {
        char **on_up, **on_down;
};

/* The settings of a real server. A pool uses the same struct for the defaults of its servers. */
struct config_real_server {
        char name[64]; /* Canonical form, such as "10.0.0.11:80". */
        struct config_location place;
        struct ip ip;
        uint16_t port; /* 0 uses the virtual service's port. */
        enum forward_method forward;
        enum tunnel_type tunnel;
        int tunnel_port; /* The UDP port of a GUE tunnel. */
        enum tunnel_checksum checksum;
        int weight;
        int upper_threshold, lower_threshold; /* Connection thresholds; 0 for no limit. */
        struct config_hooks hooks;            /* Not inherited from the pool. */
};

/* A check of a pool, with one instance for each real server. */
struct config_pool_check {
        struct config_location place;
        char *text;                  /* The check's settings as configuration text, one per line. */
        struct config_check **check; /* Indexed like config_pool.server. */
};

struct config_pool {
        char name[32];
        struct config_location place;
        struct config_real_server server_defaults; /* Defaults for the pool's servers. */
        size_t server_count;
        struct config_real_server *server;
        size_t check_count;
        struct config_pool_check *check;
        uint64_t digest; /* Hash of the whole pool, for fast comparison; set after validation. */
};

enum failed_server_action { FAILED_SERVER_REMOVE, FAILED_SERVER_QUIESCE };
enum virtual_protocol { TRANSPORT_TCP, TRANSPORT_UDP, TRANSPORT_SCTP };
enum ip_version { IP_VERSION_4, IP_VERSION_6 };

struct config_virtual_service {
        char name[64]; /* Canonical form, such as "10.0.0.111:80" or "mark:7". */
        struct config_location place;
        struct ip ip; /* Family 0 if the service is selected by firewall mark. */
        uint16_t port;
        uint32_t mark;
        enum ip_version version; /* The IP version, if the service is selected by firewall mark. */
        enum virtual_protocol transport;
        char scheduler[SCHEDULER_SIZE];
        unsigned flags; /* Bits in the order of schema_scheduler_flags in schema/schema.h. */
        bool one_packet;
        span persistence; /* 0 disables persistence. */
        /* Clients in one subnet of this prefix length stick to the same server; 0 treats each client
         * separately. */
        int mask_bits;
        char retriever[SCHEDULER_SIZE];
        char **pool; /* NULL-terminated list of pool names. */
        struct config_real_server fallback;
        bool has_fallback;
        enum failed_server_action failed;
        span slow_start;
        /* The number of healthy real servers that the service needs to come up (`quorum`), and to stay up
         * (`quorum_down`). `quorum_down` defaults to `quorum`. */
        int quorum, quorum_down;
        struct config_hooks hooks;
        uint64_t digest; /* Hash of the whole service, for fast comparison; set after validation. */
};

enum config_backend { BACKEND_IPVS, BACKEND_NFT, BACKEND_AUTO };

struct config_director {
        size_t node_count;
        uint32_t node_id[16];    /* The nodes of the director's group. Only these check the real servers. */
        char sync_interface[16]; /* If empty, connections are not synchronized to the standby node. */
        int sync_id;
        bool sweep;
        enum config_backend backend;
        bool masquerade;   /* Rewrite the client's address too; for the nftables backend only. */
        char **ldirectord; /* NULL-terminated list of ldirectord.cf(5) files, or NULL. */
        size_t pool_count;
        struct config_pool *pool;
        size_t virtual_count;
        struct config_virtual_service *virtual;
        /* The director's services and servers in their run-time form (director/plan.h), built in
         * advance. NULL except while a reload is being applied. */
        struct prebuilt_plan *prepared_plan;
};
