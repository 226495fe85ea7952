/* The settings structs of the resource types, which are the members of the union in struct config_resource.
 *
 * These structs are here because validation, the core and the tools read them too. A type whose settings no
 * other code reads keeps its struct in its own directory; see RESOURCE_PRIVATE() in resource_type.h. */
#pragma once

#include "base/instant.h"
#include "base/net/ip.h"
#include "base/net/route.h"
#include "config/check.h"
#include "config/maximums.h"
#include "config/resource/bgp.h"
#include "config/resource/cloud_provider.h"
#include "config/resource/director.h"
#include "config/resource/mirror.h"

/* SCRIPT_LSB calls /etc/init.d/NAME ACTION. SCRIPT_HEARTBEAT calls resource.d/NAME ARG... ACTION. */
enum script_style { SCRIPT_LSB, SCRIPT_HEARTBEAT };

/* The mechanism that keeps a presumably failed node from writing to a shared disk. */
enum disk_guard {
        /* A failover waits for proof, from the watchdog, fencing or an operator, that the node is off. */
        DISK_GUARD_CLUSTER,
        DISK_GUARD_RESERVATION, /* SCSI persistent reservations. */
        DISK_GUARD_LEASE,       /* Like DISK_GUARD_CLUSTER, plus a disk heartbeat on another partition. */
};

enum replication_tls { REPLICATION_TLS_PREFER, REPLICATION_TLS_REQUIRE, REPLICATION_TLS_VERIFY };
/* The client users that an NFS server maps to the user nobody. */
enum nfs_squash { NFS_SQUASH_ROOT, NFS_SQUASH_ALL, NFS_SQUASH_NONE };

/* A node that is named in a database's `asynchronous`, `delay` or `never-promote` setting. */
struct config_replica {
        char node[NAME_SIZE];
        bool asynchronous;
        bool never_promote;
        bool promoted_by_move; /* Implied if only `asynchronous` names the node. */
        span delay;
};

/* A virtual IP. */
struct config_address_resource {
        struct ip ip;
        uint8_t prefix;
        char device[16]; /* Network interface; if empty, the interface in the address's subnet is used. */
        struct ip verify[TARGET_ADDRESSES_MAX];
        size_t verify_count;
        bool skip_probe;     /* probe = no: skip duplicate address detection. */
        bool is_source;      /* Outgoing connections use the address. */
        char label[16];      /* IPv4 label after "eth0:", or empty. */
        struct ip broadcast; /* IPv4; family 0 derives it from the prefix. */
        /* Interval for announcing the address to other hosts again; 0 disables this. */
        span announce_interval;
        int announce_repeat;
        uint8_t mac[6];                 /* The virtual MAC address; all zeros for none. */
        struct route route[ROUTES_MAX]; /* Routes that move with the address and use it as source. */
        size_t route_count;
        int table; /* Routing table for these routes and for traffic from the address; 0 is the main table. */
        struct route_rule rule[RULES_MAX]; /* Further traffic that uses `table`. */
        size_t rule_count;
        /* The cloud provider. In the resource driver's copy of this struct, only `type` is set. */
        struct config_provider provider;
        struct config_bgp bgp;
};

/* An address that several nodes announce by BGP at once. */
struct config_anycast_resource {
        struct ip ip;
        uint8_t prefix; /* Always 32 or 128. */
        struct config_bgp bgp;
};

/* A director's virtual IP on the loopback interface of a real server. */
struct config_realserver_resource {
        struct ip ip;
        char device[16]; /* The interface on which ARP replies are suppressed; empty for all. */
};

/* A systemd unit. */
struct config_service_resource {
        char unit[128]; /* With ".service" appended if necessary. */
        char **test;    /* The command that tests the configuration, or NULL for the default. */
        bool resumable; /* The frozen unit may be resumed although another node has served the group. */
};

/* A program that haven supervises. */
struct config_process_resource {
        char **argv;          /* The program's absolute path and its arguments. */
        char **test;          /* The command that tests the configuration, or NULL for the default. */
        char user[32];        /* Empty means root. */
        char directory[256];  /* The working directory. */
        char **environment;   /* NAME=VALUE strings. */
        span ready_after;     /* How long the process must have run before it counts as started. */
        char stop_signal[12]; /* A name such as "TERM". */
        /* The frozen process may be resumed although another node has served the group. It gets no
         * HAVEN_EPOCH, because the value would then be outdated. */
        bool resumable;
};

/* An init script or a Heartbeat resource script. */
struct config_script_resource {
        char **argv; /* The path and the leading arguments. */
        enum script_style style;
};

/* A PostgreSQL, MariaDB or MySQL server. */
struct config_database_resource {
        char data[256];        /* The data directory. */
        int port;              /* The server's port; if 0, the server's own configuration decides. */
        char config_file[256]; /* The server's configuration file; if empty, derived from `data`. */
        char programs[256];    /* Directory of the server's programs; if empty, found by version. */
        enum replication_tls replication_tls;
        char replication_ca[256];                 /* Trusted certificates for REPLICATION_TLS_VERIFY. */
        struct config_replica replica[NODES_MAX]; /* Sorted by name; see resource/replicas.h. */
        size_t replica_count;
        bool synchronous_strict;
        bool manual_restart;
        bool is_local; /* The server does not listen on the group's virtual IPs. */
        char user[32]; /* The user that runs the server. */
};

/* A block device that DRBD replicates. */
struct config_drbd_resource {
        char disk[256];   /* The backing device. */
        char device[256]; /* The DRBD device. */
        int port;
        int link;  /* Which address of each node is used for replication, counting from 1. */
        bool keep; /* Take a snapshot of diverged data before overwriting it. */
};

/* An OCF resource agent. A timeout or interval of 0 selects the value that the agent recommends. */
struct config_ocf_resource {
        char agent[96];  /* For example "heartbeat:Filesystem". */
        bool promotable; /* Runs on all nodes, and is promoted on the group's owner. */
        int check_level; /* Depth of the monitor action: usually 0, 10 or 20. */
        /* Name of an earlier resource in which this one runs, so that both stop together; or empty. */
        char runs_in[96];
        bool live_migration;
        span migration_timeout;
        char **parameters; /* Sorted NAME=VALUE strings. */
        /* Position of each parameter in the file; NULL in the resource driver's copy of this struct. */
        struct config_location *parameter_place;
};

/* A file system on a shared disk. The resource's name is the mount point. */
struct config_filesystem_resource {
        char device[256];
        char **key_command;      /* Command that prints the LUKS key; used if `key` is empty. */
        char key[256];           /* LUKS key file. */
        char fstype[32];         /* If empty, detected automatically. */
        char mount_options[256]; /* For example "noatime,discard". */
        enum disk_guard guard;
        char lease[256]; /* The partition for DISK_GUARD_LEASE. */
};

/* A replicated directory. The resource's name is the directory. */
struct config_mirror_resource {
        span loss;        /* A replica that lags by more than this time may not take over. */
        span start_wait;  /* How long a former primary that boots alone waits for the other nodes. */
        int64_t rate;     /* Bytes per second to each server; 0 for no limit. */
        int port;         /* The primary's port. */
        char **receivers; /* Servers that get the files but are not nodes. */
        /* Further mirror settings; all zeros in the resource driver's copy of this struct. */
        struct config_mirror options;
};

/* A GlusterFS volume. The resource's name is the name of the volume. */
struct config_gluster_resource {
        char mount_point[256]; /* If empty, derived from the name. */
        char brick[256];       /* The directory for this node's replica; if empty, derived from the name. */
        char mount_options[256];
        bool names_only; /* The third replica stores only metadata. */
};

/* An NFS server. */
struct config_nfs_resource {
        char **exports;
        char **clients; /* An empty list allows all clients. */
        struct ip ip;   /* The listening address; family 0 for all. */
        uint16_t port;
        char state_directory[256]; /* For the client recovery state; empty for the default. */
        enum nfs_squash squash;
        bool read_only;
        bool nfsv3;
        span client_lease;
};
