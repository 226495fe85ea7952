/* The protocol between haven-core and haven-data: message structures and their JSON encoding.
 *
 * haven-data manages one database server for one replicated resource (docs/internals/architecture.md).
 * haven-core starts it as root with `haven-data ENGINE`, and passes a SOCK_SEQPACKET socket as descriptor 3.
 * Each message is one JSON object of at most DATA_MESSAGE_SIZE_MAX bytes. haven-core sends the settings
 * first, and then the complete desired state ("want") whenever it changes. haven-data sends the complete
 * observed state (struct data_observed_state) whenever it changes and at least once per second. It also sends
 * one-time events for the log. A change of the settings requires a new haven-data process; the server keeps
 * running, and the new process takes it over.
 *
 *   core        {"settings": {"cluster": "shop", "group": "shop-db", "resource": "main", "self": "alpha",
 *                "data": "/var/lib/postgresql/15/main", "port": 0, "config": "", "programs": "",
 *                "user": "postgres", "memory": "/var/lib/haven/data/shop-db.main/memory",
 *                "secret": "...", "start_timeout": 300, "stop_timeout": 300, "disk": "/dev/vg0/shop",
 *                "filesystem": "ext4", "tls": "prefer"|"require"|"verify", "ca": "",
 *                "virtual_ips": ["10.0.0.100"], "sources": ["10.0.0.1"], "keep": true,
 *                "nodes": [{"name": "alpha", "address": "10.0.0.1"}, ...]}}
 *   core        {"want": "lead"|"follow"|"down", "epoch": "7.129"|null, "owner": "alpha"|null,
 *                "wait": ["beta"], "may_join": [], "set": ["alpha", "beta"], "serial": 12,
 *                "committed": true, "mark": true, "begin": "kept"|"empty"|"chosen", "alone": false,
 *                "lost": false, "order": 31, "strict": false, "asynchronous": ["gamma"], "delay": 3600,
 *                "document": "0000000100000000a5", "switchover": "7.130"|null, "hung": "7.128"|null,
 *                "choice": "5.64"|null, "stale": false, "source": ["gamma"], "evict": false,
 *                "manual_restart": false, "superseded": false, "moving": false, "lineage": 0,
 *                "unconfirmed": false}
 *   haven-data  {"role": "starting"|"follower"|"leader"|"down"|"failed", "epoch": "7.129"|null,
 *                "left": "7.128"|null, "data": "unknown"|"none"|"found"|"marked"|"stale", "full": false,
 *                "lag": 15, "position": 50331976, "text": "...", "order": 31, "waits": ["beta"],
 *                "complete": ["beta"], "answers": ["beta"], "warnings": {"archive": "..."},
 *                "answers_unknown": false, "stalled": false, "behind": false, "caught_up": "7.130"|null,
 *                "awaits_slots": false, "probe_error": "", "long_write": false, "upgrade": 0,
 *                "copies": [{"name": "beta", "state": "streaming", "behind_bytes": 0,
 *                            "behind_seconds": 0}], "left_on_request": false, "suspended": false,
 *                "out_of_service": false, "lineage": 0}
 *   haven-data  {"event": "..."}
 *
 * In this protocol, "lead" and "leader" refer to the database primary, and "follow" and "follower" to a
 * replica.
 *
 * Unknown keys are ignored. A missing key is read as 0, empty or null, unless data_message_decode() requires
 * it. In memory, a node is an index into data_settings.node, or the corresponding bit of a mask. Messages
 * contain only node names, so the two sides may number the nodes differently. Entries without a name are not
 * sent. */
#pragma once

#include "base/net/ip.h"
#include "cluster/document.h"

#include <stddef.h>
#include <stdint.h>

#define DATA_MESSAGE_SIZE_MAX      65536
#define DATA_NODES_MAX             64
#define DATA_NO_NODE               0xff
#define DATA_NAME_SIZE             32
#define DATA_PATH_SIZE             512
#define DATA_SECRET_SIZE           128
#define DATA_TEXT_SIZE             512
#define DATA_WARNING_SIZE          256
#define DATA_DOCUMENT_VERSION_SIZE 24
#define DATA_ADDRESSES_MAX         256
#define DATA_LAG_UNKNOWN           UINT32_MAX

struct data_node {
        char name[DATA_NAME_SIZE]; /* "" if the entry is unused or the node is not in the group. */
        char address[IP_TEXT_SIZE];
        /* If this entry is the local node and the node is behind NAT, the address that its interface really
         * has. Otherwise "". */
        char local[IP_TEXT_SIZE];
        uint16_t port; /* Port of the node's server; 0 means the same as the local port. */
};

/* Returns the address that sockets on this machine use for the node, both to listen and to connect. */
static inline const char *data_node_address(const struct data_node *n)
{
        return n->local[0] ? n->local : n->address;
}

struct data_addresses {
        size_t count;
        struct ip ip[DATA_ADDRESSES_MAX];
};

/* Encryption of replication connections. */
enum data_tls_mode {
        DATA_TLS_PREFER,  /* Encrypt if the primary supports it. */
        DATA_TLS_REQUIRE, /* Always encrypt. */
        /* Always encrypt, and require a certificate that `ca` issued for the primary's address. */
        DATA_TLS_VERIFY,
        DATA_TLS_MODE_COUNT
};

struct data_settings {
        char cluster[DATA_NAME_SIZE], group[DATA_NAME_SIZE], resource[DATA_NAME_SIZE];
        uint8_t self; /* Index of this node in `node`. */
        char data[DATA_PATH_SIZE];
        char config[DATA_PATH_SIZE];   /* The server's configuration; "" lets the engine find it. */
        char programs[DATA_PATH_SIZE]; /* Directory of the server's programs; "" lets the engine find it. */
        char user[DATA_NAME_SIZE];
        /* The path of haven-data's state file, outside the data directory. Only `user` can access its
         * directory. */
        char memory[DATA_PATH_SIZE];
        /* Password of the replication user; printable, and the same on all nodes. */
        char secret[DATA_SECRET_SIZE];
        /* Backing disk, for an engine that replicates a whole disk; otherwise "". */
        char disk[DATA_PATH_SIZE];
        /* File system to create on a blank disk, such as "xfs"; "" for none. */
        char filesystem[DATA_NAME_SIZE];
        /* Before a resynchronization overwrites the disk, take a snapshot of any data that exists only on
         * this node. */
        bool keep;
        uint16_t port;                        /* 0 means the port in the server's configuration. */
        uint32_t start_timeout, stop_timeout; /* In seconds; 0 selects the engine's default. */
        struct data_node node[DATA_NODES_MAX];
        enum data_tls_mode tls;
        bool needs_tls; /* IPsec is impossible, so a server without a certificate gets one (tls/certificate.h). */
        char ca[DATA_PATH_SIZE];
        /* Virtual IPs of the group and of the groups that read from this database. */
        struct data_addresses virtual_ips;
        /* Addresses from which the nodes can connect to the database server, in addition to those in
         * `node`. */
        struct data_addresses sources;
};

/* The data with which a new primary starts. Corresponds to enum initial_data of the cluster state machine. */
enum data_start_mode {
        /* Only data whose marker file shows that it is up to date (persistent_state.h). */
        DATA_START_VERIFIED,
        DATA_START_EMPTY,  /* A new, empty database, because no node has data. */
        DATA_START_FORCED, /* Whatever data this node has. */
        DATA_START_MODE_COUNT
};

enum data_goal { DATA_GOAL_DOWN, DATA_GOAL_REPLICA, DATA_GOAL_PRIMARY, DATA_GOAL_COUNT };

/* The desired state, which haven-core sends to haven-data. Sets of nodes are bit masks. */
struct data_desired_state {
        enum data_goal goal;
        struct epoch epoch;
        uint8_t owner; /* The node to replicate from; DATA_NO_NODE for none. */
        uint64_t wait; /* The exact set of replicas that must confirm each write of the primary. */
        /* Members of `wait` that are still joining the synchronous set. The primary begins to wait for such a
         * replica only once the replica has nearly caught up. */
        uint64_t may_join;
        bool strict;           /* The primary acknowledges no writes while it has no synchronous replica. */
        uint64_t asynchronous; /* Nodes that must never acknowledge a commit. */
        uint32_t delay;        /* Replication delay of the replica on this node, in seconds. */
        /* The synchronous set: the primary and the replicas that have every acknowledged write. `epoch` and
         * `serial` identify this version of the set. `committed` is false until the cluster has recorded a
         * set. */
        uint64_t set;
        uint32_t serial;
        bool committed;
        bool superseded; /* For DRBD: `owner` has completed its promotion, and this node is not in `set`. */
        /* This node is in the synchronous set `set`, so haven-data may mark the local data as up to date in
         * the marker file (persistent_state.h). haven-data must still check that the data has not been
         * restored or replaced (replication rule K7). */
        bool mark;
        enum data_start_mode begin;
        bool alone; /* Maintenance mode: a stopped server stays stopped, and no data is replaced. */
        /* The group's services on this node are being stopped, and this node can no longer have a replica
         * removed from the synchronous set. A write that waits for an unresponsive replica could then block
         * forever, so haven-data may make it fail. */
        bool lost;
        /* The group's services have been stopping for some time. They may be waiting for database sessions whose
         * clients must reconnect anyway, as a connection pooler does, so haven-data ends the sessions once. */
        bool evict;
        bool moving;         /* The cluster is taking the group away from this primary. */
        bool stays;          /* A switchover would lose data, so the primary stops and restarts in place. */
        bool manual_restart; /* A server whose program was replaced keeps running (upgrade.h). */
        uint64_t order;      /* Sequence number of this message; always increases. */
        /* Version of the replicated state from which this message derives. Later versions compare greater
         * with strcmp(3). */
        char document[DATA_DOCUMENT_VERSION_SIZE];
        struct epoch switchover; /* Epoch in which this replica is about to be promoted, if any. */
        /* haven-core has declared the primary of this epoch hung. Kill the server if it is still the primary
         * in that epoch. */
        struct epoch hung;
        /* Identifies the operator's last choice of the group's data, if any. With `stale`, this node has no
         * current cluster state, so there may be a later choice (keep_data.h). */
        struct epoch choice;
        bool stale;
        /* While there is no primary, the replica from which to fetch missing writes (replication rule K14). Has
         * at most one node. If the engine can do that, haven-data also sets `owner` to that node. */
        uint64_t source;
        /* For DRBD: the replicas whose disks are too slow to be connected, and whether the peer runs a release that does
         * not compare the copies. */
        uint64_t slow;
        bool has_older_peer;
        /* Changes whenever this node has lost its state or has gone back in time (rule 55). */
        uint32_t lineage;
        /* No other online node of the group has confirmed yet that this node has not gone back in time. */
        bool unconfirmed;
};

enum data_role {
        DATA_ROLE_STARTING,
        DATA_ROLE_REPLICA,
        DATA_ROLE_PRIMARY,
        DATA_ROLE_DOWN,
        DATA_ROLE_FAILED,
        DATA_ROLE_COUNT
};

/* The state of the local data. Corresponds to enum replica_data_state of the cluster state machine. */
enum data_replica_state {
        DATA_REPLICA_UNKNOWN,    /* Not determined yet. */
        DATA_REPLICA_EMPTY,      /* No data, or a new database that contains no user data. */
        DATA_REPLICA_UNVERIFIED, /* Data that the state file has no record of; see data_marker_validate(). */
        /* The data's marker file agrees with the state file, so the data has not been restored or replaced
         * since this node was last synchronous. */
        DATA_REPLICA_VERIFIED,
        /* Data that cannot be trusted to be up to date. It is older than this node's state file expects,
         * belongs to another group or node, or has not been in a synchronous set since it was created. */
        DATA_REPLICA_STALE,
        DATA_REPLICA_STATE_COUNT
};

enum data_stream_state {
        DATA_STREAM_DISCONNECTED,
        DATA_STREAM_CATCHING_UP,
        DATA_STREAM_STREAMING,
        DATA_STREAM_STATE_COUNT
};

struct data_replica_progress {
        enum data_stream_state stream;
        uint64_t behind_bytes;
        uint32_t behind_seconds;
};

/* Conditions of a running server that endanger data. haven-core raises a problem for each. */
enum data_warning {
        DATA_WARN_UNSAFE_COMMITS,     /* Some commits are acknowledged before they are replicated. */
        DATA_WARN_LOG_NOT_ARCHIVED,   /* The transaction log is not being archived. */
        DATA_WARN_UNSAFE_TABLES,      /* Some tables lose rows in a failover. */
        DATA_WARN_REPLICATION_FILTER, /* An option excludes changes from replication. */
        DATA_WARN_INDEXES,            /* Indexes may return wrong results. */
        DATA_WARN_EXTERNAL_REPLICA,   /* A replica outside the cluster acknowledges commits. */
        DATA_WARN_CONFIG,             /* A configuration file does not load. */
        DATA_WARN_CANNOT_BE_PRIMARY,  /* The server's settings keep it from working as the primary. */
        DATA_WARN_CONFIG_MISMATCH,    /* Settings, access rules or extensions differ from the primary's. */
        DATA_WARN_RESTART_NEEDED,     /* Changed settings take effect only after a restart. */
        DATA_WARN_PAUSED,             /* The replica does not apply the changes that it receives. */
        /* A replication slot is invalid, or is unused and keeps old WAL from being removed. */
        DATA_WARN_SLOTS_STALE,
        DATA_WARN_SLOTS_MISSING, /* A replica lacks a slot, or the primary has one that no replica can have. */
        DATA_WARN_REPLICATION_REFUSED, /* The replication connection is refused for a permanent reason. */
        DATA_WARN_SLOTS_LOST,          /* The primary lacks a logical slot that a former primary had. */
        DATA_WARN_OUTSIDE_SOURCE,      /* The primary replicates from a server outside the cluster. */
        DATA_WARN_UPGRADE_FAILED,      /* The system tables could not be upgraded to the server's release. */
        DATA_WARN_UNSAFE_SHUTDOWN,     /* A shutdown of the server would acknowledge waiting commits. */
        DATA_WARN_REFUSES_WRITES,      /* A server variable keeps clients from writing to a primary. */
        DATA_WARN_COPIES_KEPT,         /* Replaced data directories occupy disk space. */
        DATA_WARN_COMMITS_LOCKED,      /* A client's global lock keeps all commits of the primary waiting. */
        DATA_WARN_VOLATILE_TABLES,     /* Some tables lose their rows even in a switchover. */
        DATA_WARN_UNLOGGED_WRITES,     /* A session's writes bypass the binary log. */
        DATA_WARN_COPIES_DIFFER,       /* A comparison has found blocks that differ from the primary's. */
        DATA_WARNING_COUNT
};

/* Whether the server is to be restarted because its program was replaced (upgrade.h). */
enum data_upgrade {
        DATA_UPGRADE_NONE,
        DATA_UPGRADE_COMING, /* The package manager may still be at work. */
        DATA_UPGRADE_DUE,
};

/* The observed state, which haven-data reports to haven-core. Sets of nodes are bit masks. */
struct data_observed_state {
        enum data_role role;
        /* Epoch in which the server is the primary, if any. The DRBD engine already reports the epoch while
         * it waits to be promoted. */
        struct epoch epoch;
        /* Latest epoch in which the server stopped being the primary, or failed to become it. The server is
         * never promoted in that epoch again. */
        struct epoch left;
        bool left_on_request; /* That epoch ended because systemd was asked to stop or restart the server. */
        bool suspended; /* The primary of `epoch` is stopping, stopped or starting (package/suspension.h). */
        bool out_of_service; /* The server's unit was stopped, or a suspended primary has not returned. */
        enum data_replica_state data;
        uint32_t lineage;  /* The lineage (desired.lineage) for which `data` is valid. */
        bool full;         /* The disk is nearly full, so another node should be preferred. */
        uint32_t lag;      /* Maximum staleness of reads on a replica in ms, or DATA_LAG_UNKNOWN. */
        uint32_t write_ms; /* The usual duration of a durable write (disk_speed.h), or 0 if unknown. */
        uint16_t port;     /* The database server's TCP port, or 0 if unknown. */
        bool lacks_tls;    /* The running database server offers no TLS. */
        /* The replication position, or 0 if unknown. Positions can be compared only between servers whose
         * data has not diverged. */
        uint64_t position;
        char text[DATA_TEXT_SIZE];
        /* Sequence number (desired.order) of the last desired state that haven-data had acted on before it
         * observed this state; 0 if there was none. */
        uint64_t order;
        uint64_t waits; /* Replicas that must currently confirm each write. */
        /* The replicas in `waits` that also have all older writes, that is, those made before the primary
         * began to wait for their confirmation. */
        uint64_t complete;
        uint64_t answers;           /* Replicas that are replicating and have responded recently. */
        uint64_t reported_replicas; /* Nodes whose entry in `replica` is valid. */
        /* The server cannot be queried, so `answers` is no evidence that a replica has failed. */
        bool answers_unknown;
        /* A probe of the server and its disks has been running for at least a second, so the server may be
         * hung (hang_detection.h). */
        bool stalled;
        char probe_error[DATA_WARNING_SIZE]; /* Why the last probe failed; "" if it did not. */
        bool behind; /* The replica needs a significant time to apply what it has received (catch_up.h). */
        /* The replica's copies of the primary's failover slots are not ready for a switchover. */
        bool awaits_slots;
        enum data_upgrade upgrade;
        bool long_write; /* A switchover would have to wait for a long rollback on this primary. */
        /* The epoch of the announced switchover (desired.switchover), once this replica has caught up and is
         * ready for it. */
        struct epoch caught_up;
        /* There is no primary, and `position` can be compared with that of another settled replica. The server
         * either replicates from desired.source, or receives nothing and has applied all that it has. */
        bool settled;
        struct data_replica_progress replica[DATA_NODES_MAX];
        /* Message for each warning; "" if it does not apply. */
        char warning[DATA_WARNING_COUNT][DATA_WARNING_SIZE];
};

/* Encode a message as JSON. Each function returns the number of bytes written to `text`, which is not
 * NUL-terminated, or 0 if the message does not fit. Node names are taken from `s`. Strings must be valid
 * UTF-8, so the caller must sanitize them first (base/text.h). */
size_t data_settings_encode(const struct data_settings *s, char *text, size_t size);
size_t data_desired_state_encode(const struct data_settings *s, const struct data_desired_state *want,
                                 char *text, size_t size);
size_t data_observed_state_encode(const struct data_settings *s, const struct data_observed_state *is,
                                  char *text, size_t size);
size_t data_event_encode(const char *event, char *text, size_t size);

enum data_message_type {
        DATA_MESSAGE_INVALID,
        DATA_MESSAGE_SETTINGS,
        DATA_MESSAGE_DESIRED_STATE,
        DATA_MESSAGE_OBSERVED_STATE,
        DATA_MESSAGE_EVENT,
        DATA_MESSAGE_REQUEST /* A request of `haven database` (operation_protocol.h); never returned by data_message_decode(). */
};

struct data_decoded_message {
        struct data_settings settings;
        struct data_desired_state desired;
        struct data_observed_state observed;
        char event[DATA_TEXT_SIZE]; /* The text of a DATA_MESSAGE_EVENT, sanitized for printing. */
        char error[128];            /* Error message for DATA_MESSAGE_INVALID. */
};

/* Decodes one message from either side into the member of `ret_read` that corresponds to the returned type.
 * The other members are not changed. Node names are looked up in `s`, which may be NULL when reading the
 * settings. An unknown node name makes a desired state invalid, because haven-data must know every replica
 * that it has to wait for. Unknown names in the list "asynchronous" and in a report from haven-data are
 * ignored. */
enum data_message_type data_message_decode(const struct data_settings *s, const char *text, size_t n,
                                           struct data_decoded_message *ret_read);

/* Convert an epoch to and from text such as "7.129". data_epoch_parse() returns 0 or -EINVAL. */
#define DATA_EPOCH_TEXT_SIZE 24
const char *data_epoch_format(struct epoch e, char text[static DATA_EPOCH_TEXT_SIZE]);
int data_epoch_parse(const char *text, struct epoch *ret_epoch);

/* Returns the index of the node called `name` in s->node, or DATA_NO_NODE if there is no such node. */
uint8_t data_node_find(const struct data_settings *s, const char *name);
