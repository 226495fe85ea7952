/* The parsed and validated configuration, with all defaults filled in.
 *
 * A struct config is built, compared, replaced and freed as a whole. It does not change after config_load(),
 * except through config_renumber_nodes() and config_apply_interface_names(). Nodes and groups are sorted by
 * name, so that all nodes agree on every index regardless of the order in the file. A group's nodes and
 * resources keep the user's order. Lists of strings are NULL-terminated, and an empty list may be NULL. */
#pragma once

#include "base/instant.h"
#include "base/net/ip.h"
#include "cluster/group_policy.h"
#include "config/check.h"
#include "config/maximums.h"
#include "config/resource.h"
#include "config/value/period.h"

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#define HAVEN_PORT 694 /* IANA ha-cluster/udp, also used by Heartbeat. */

#define SERIAL_BAUD 115200
/* One end of a serial line. */
struct config_serial {
        char device[128]; /* Path of the serial device; large, because names in /dev/serial/by-id are long. */
        int baud;
        char peer_name[NAME_SIZE]; /* Name of the node at the other end; empty if not specified. */
        int peer;                  /* Node at the other end, or -1; set by config_build_links(). */
};

enum node_initial_state { NODE_INITIAL_ONLINE, NODE_INITIAL_STANDBY };

struct config_node {
        /* Empty if this entry is only a placeholder for a removed node; see config_renumber_nodes(). */
        char name[NAME_SIZE];
        uint32_t id; /* text_hash(name); also set for a removed node. */
        struct config_location place;
        int capacity;      /* Maximum total `load` of the groups on this node; 0 for no limit. */
        char **attributes; /* NAME=VALUE strings. */
        enum node_initial_state initial_state;
        size_t address_count;
        struct ip address[LINKS_MAX]; /* The i-th addresses of all nodes form one link. */
        char address_text[LINKS_MAX][IP_TEXT_SIZE];
        size_t local_count; /* 0, or equal to `address_count`. */
        /* For a node behind NAT: the private address that the node binds to for each entry of `address`
         * (node_overrides.h). */
        struct ip local[LINKS_MAX];
        /* Strings such as "eth0=ens18", which map an interface name in the configuration to its name on this
         * node (node_overrides.h). */
        char **interfaces;
        /* Local addresses that select the interfaces for multicast and broadcast heartbeats. */
        size_t multicast_count;
        struct ip multicast[LINKS_MAX];
        size_t broadcast_count;
        struct ip broadcast[LINKS_MAX]; /* IPv4 only. */
        uint8_t broadcast_bits[LINKS_MAX];
        size_t serial_count;
        struct config_serial serial[LINKS_MAX];
        size_t check_count;
        /* Node health checks. While one is down, groups run on other nodes if they can. */
        struct config_check *check;
};

enum link_type { LINK_UDP, LINK_MULTICAST, LINK_BROADCAST, LINK_SERIAL, LINK_DISK, LINK_TYPE_COUNT };

/* A heartbeat link. All nodes agree on the order of the links. */
struct config_link {
        enum link_type type;
        /* For a network link, the index into each node's `address`, `multicast` or `broadcast` list. For a
         * serial link, the index among the serial lines that connect the same two nodes. */
        int number;
        /* Bit j of peers[i] is set if the link connects node i to node j. A node's own bit is never set. */
        uint32_t peers[NODES_MAX];
};

enum arbiter_type {
        ARBITER_NONE,
        ARBITER_PING,
        ARBITER_DISK,
        ARBITER_FENCE,
        ARBITER_WITNESS,
        ARBITER_ETCD,
        ARBITER_MAJORITY
};

struct config_arbiter {
        enum arbiter_type type;
        struct config_location place; /* Line 0 if the file has no arbiter section. */
        size_t target_count;
        struct ip target[TARGET_ADDRESSES_MAX]; /* ping: the hosts to ping; witness: its addresses. */
        uint16_t port;                          /* The port of the witness. */
        char device[256];                       /* For disk: a block device or file. */
        bool disk_link;       /* For disk: the arbiter disk is also used as a heartbeat link. */
        span disk_lease_time; /* For disk: lease duration, or 0; see config_disk_lease_time(). */
        char **endpoint;      /* For etcd: URLs. */
        char key_prefix[128]; /* For etcd: the prefix of haven's keys. */
        char ca[256], cert[256], cert_key[256]; /* For etcd: file names, or empty. */
};

/* The watchdog device of every node, which resets a node that keeps resources after it has lost the right to
 * run them. */
struct config_watchdog {
        bool present;
        struct config_location place;
        char device[256];
        span timeout; /* Time without a keepalive before the reset (W in the safety rules). */
        span reset;   /* Maximum duration of the reset. */
};

#define FENCES_MAX (4 * NODES_MAX)

enum fence_action { FENCE_ACTION_REBOOT, FENCE_ACTION_OFF };

/* A fence device, driven by an agent that follows the fence-agents convention. */
struct config_fence {
        char name[NAME_SIZE];
        struct config_location place;
        char agent[256]; /* A name in /usr/sbin, such as "fence_ipmilan", or an absolute path. */
        size_t node_count;
        uint8_t node[NODES_MAX]; /* The nodes that the device can fence. */
        int level;               /* Devices of one level act together; on failure, the next level is tried. */
        char **option;           /* KEY=VALUE strings. */
        char **plug;             /* NODE=PLUG strings. */
        char password_file[256]; /* May be empty. */
        char user[32];           /* User that runs the agent; empty means root. */
        span timeout;            /* Timeout for one call of the fence agent. */
        /* With a weak arbiter, two nodes may fence each other at once. One of them first waits this long. */
        span delay;
        enum fence_action action;
        bool confirm;    /* A status query must confirm that the node is off. */
        bool list_nodes; /* Of the nodes in `node`, fence only those that the agent reports it can control. */
        bool unfence;    /* Each node enables its own storage access when havend starts. */
};

enum exclusive_mode { EXCLUSIVE_ADDRESS, EXCLUSIVE_DATA };

struct config_group {
        char name[NAME_SIZE];
        uint32_t id; /* text_hash(name). */
        struct config_location place;
        size_t node_count;
        uint8_t node[NODES_MAX]; /* Indices into config.node, in order of preference. */
        /* Number of scores in `preference`; if 0, only the order of `node` expresses preference. */
        size_t preference_count;
        uint16_t preference[NODES_MAX];
        struct group_policy policy;
        int restart_max; /* Number of local restarts allowed in `restart_window`. */
        span restart_window;
        uint32_t digest; /* Digest of the group's canonical text. Never 0. */
        span freeze_timeout;
        bool no_connection_resets; /* True if the file sets `reset-connections = no`. */
        enum exclusive_mode exclusive;
        /* Conditions on node attributes. The list `node` is already filtered and sorted by them. */
        char **require, **prefer;
        bool everywhere; /* Runs on all of its nodes at once. */
        /* Placement constraints, as lists of the names of other groups. */
        char **with;         /* Runs on the same node as these groups. */
        char **apart;        /* Never shares a node with these groups. */
        char **after;        /* Starts after these groups, and stops before them. */
        char **restart_with; /* Restarts when these groups restart or move; they are also in `after`. */
        char **stop_with;    /* Stays stopped while an operator has stopped one of these groups. */
        /* A database group, or "". This group runs on a node that has a readable replica of that database. */
        char reads[NAME_SIZE];
        span lag;      /* Maximum lag of the replica used for `reads`. */
        char **notify; /* Command run on a node when its role in the group changes, or NULL. */
        char **same;   /* Paths that must be equal on the group's nodes, or NULL. */
        size_t resource_count;
        struct config_resource *resource; /* In start order. */
        size_t check_count;
        struct config_check *check;
};

/* A check of a monitored service, with one instance for each host. */
struct config_watch_check {
        enum check_type type;
        char name[NAME_SIZE];
        char *text;                  /* The check's settings as configuration text, one per line. */
        struct config_check **check; /* Indexed like config_watch.host. */
};

struct config_service {
        char name[NAME_SIZE];
        struct config_location place;
        size_t check_count;
        struct config_watch_check *check;
        size_t period_count;
        struct config_period period[PERIODS_MAX]; /* Failures are reported only in these periods. */
        char **depends;   /* The services that this service depends on, as WATCH:SERVICE[@HOST] strings. */
        int flap_max;     /* State changes in `flap_window` that count as flapping. */
        span flap_window; /* 0 disables flap detection. */
};

struct config_watch {
        char name[NAME_SIZE];
        struct config_location place;
        char group[NAME_SIZE]; /* The checks run on this group's owner; if "", on the leader. */
        char **host;
        size_t host_count;
        char **depends; /* Dependencies of all services of the watch. */
        size_t service_count;
        struct config_service *service;
};

enum alert_type { ALERT_EXEC, ALERT_MAIL, ALERT_WEBHOOK, ALERT_MON, ALERT_JOURNAL, ALERT_TYPE_COUNT };

/* The events that an alert can report. These are the bits of config_alert.on, in the order of
 * schema_alert_events. */
enum alert_event {
        ALERT_DOWN = 1U << 0,         /* A node, a group's service or a monitored service failed. */
        ALERT_UP = 1U << 1,           /* The failed object has recovered. */
        ALERT_MOVED = 1U << 2,        /* A group has a new owner. */
        ALERT_SPLIT_BRAIN = 1U << 3,  /* Split brain or a duplicate address was detected. */
        ALERT_BLOCKED = 1U << 4,      /* An operator must intervene. */
        ALERT_FAILING = 1U << 5,      /* Reminder that a reported failure continues. */
        ALERT_FLAPPING = 1U << 6,     /* Flapping; alerts pause until the state is stable. */
        ALERT_FENCED = 1U << 7,       /* Fencing of a node succeeded or failed. */
        ALERT_QUORUM_LOST = 1U << 8,  /* The quorum was lost. */
        ALERT_ACKNOWLEDGED = 1U << 9, /* An operator has acknowledged a failure. */
        ALERT_UNKNOWN = 1U << 10,     /* A service can no longer be checked. */
        ALERT_PROBLEM = 1U << 11,     /* A problem (docs/problems.md) was confirmed. */
        ALERT_RESOLVED = 1U << 12,    /* A problem that was reported by ALERT_PROBLEM has ended. */
};
#define ALERT_EVENT_COUNT 13
/* The events that an alert reports by default: all except ALERT_PROBLEM and ALERT_RESOLVED. An alert with
 * exactly these events also reports the problems that none of them covers. */
#define ALERT_DEFAULT_EVENTS (ALERT_PROBLEM - 1U)

enum mail_tls { MAIL_TLS_TRY, MAIL_TLS_REQUIRE, MAIL_TLS_OFF };

/* The JSON format of a webhook. */
enum webhook_style {
        WEBHOOK_HAVEN, /* haven's own format; see haven-alerts(7). */
        WEBHOOK_SLACK,
        WEBHOOK_MATTERMOST,
        WEBHOOK_TEAMS,
        WEBHOOK_DISCORD,
        WEBHOOK_GOOGLE_CHAT
};

/* Maximum value of `after_count` if `after_window` is set. The limit exists because the time of each failure
 * must then be stored. */
#define ALERT_AFTER_COUNT_MAX 16

struct config_alert {
        enum alert_type type;
        char name[NAME_SIZE]; /* Defaults to the type's name, numbered if there are several. */
        struct config_location place;
        unsigned on;
        char **subjects; /* WATCH, WATCH:SERVICE, group or node names; NULL for all. */
        size_t period_count;
        struct config_period period[PERIODS_MAX];
        int after_count;   /* Failed checks before a notification; if 0, `after` applies. */
        span after_window; /* Window in which these failures count; if 0, they must be consecutive. */
        span after;        /* Duration of a failure before a notification. */
        span every;        /* Interval between reminders; 0 for none. */
        int most;          /* Maximum number of messages in `most_window`. */
        span most_window;  /* Messages above the limit `most` are delayed and combined. */
        span gather;       /* Notifications that arise within this time are combined into one message. */
        /* Report a failure only if nobody has acknowledged it for this long; may be 0. */
        span unacknowledged;
        span timeout; /* Timeout for delivering one message. */
        char **argv;  /* The command to run, for the alert types exec and mon. */
        /* For mail. */
        char **to;
        char from[128];   /* If empty, haven@ followed by the host name. */
        char server[256]; /* An smtp:// or smtps:// URL. */
        enum mail_tls tls;
        char user[64]; /* If empty, there is no login. */
        /* For webhook. */
        char url[512];
        enum webhook_style style;
        char **header;
        char **body;     /* The lines of a template for the request, or NULL. */
        char proxy[256]; /* May be empty. */
        /* For mail and webhook. */
        char secret_file[256]; /* File with the password or bearer token; may be empty. */
        char ca[256];          /* CA file; if empty, the system's trust store. */
};

/* Whether a node uses the eBPF lease filter (net/address/lease_gate/gate.h), which blocks its virtual IPs
 * when its lease expires. TRY uses the filter if it is available. REQUIRE lets a node hold a virtual IP only
 * with the filter. OFF never uses it. */
enum lease_gate_policy { LEASE_GATE_POLICY_TRY, LEASE_GATE_POLICY_REQUIRE, LEASE_GATE_POLICY_OFF };

/* Maximum number of entries in each of the access lists `operators`, `viewers` and `lockers`. */
#define ACCESS_LIST_MAX  16
#define ACCESS_EVERYBODY "everybody"
struct config_access_entry {
        char name[34]; /* A user name, "@GROUP" or ACCESS_EVERYBODY. */
        int64_t id;    /* Local uid or gid when the file was read; -1 if not found. */
};

#define WEB_ADDRESSES_MAX 8
#define WEB_TRUSTED_MAX   16
struct config_network {
        struct ip ip;
        uint8_t bits;
};
/* The settings of haven-web, which serves the dashboard, health endpoints and metrics. */
struct config_web {
        bool present;
        struct config_location place;
        size_t address_count;
        struct ip address[WEB_ADDRESSES_MAX]; /* Listening addresses. */
        uint16_t port;
        char **host; /* Accepted host names. */
        size_t trusted_count;
        /* Clients that may read the status without a login. */
        struct config_network trusted[WEB_TRUSTED_MAX];
        bool trust_local;
        size_t proxy_count;
        /* Reverse proxies whose X-Forwarded headers are trusted. */
        struct config_network proxy[WEB_TRUSTED_MAX];
        char certificate[256]; /* "" disables TLS. */
        char key[256];         /* "" if the key is in the certificate file. */
        uint16_t tls_port;
        char users[256]; /* File of the users who may log in and send commands, or "". */
};

enum apply_setting { APPLY_YES, APPLY_NO };
enum encryption_setting { ENCRYPTION_YES, ENCRYPTION_NO };

struct config {
        char path[256];
        char **file; /* The files that were read, indexed by config_location.file. */
        char cluster[NAME_SIZE];
        char key_path[256];
        bool auto_tuning; /* The timing is auto-tuned; `heartbeat` and `dead` are its initial values. */
        /* True if the file sets none of `profile`, `heartbeat`, `dead` and `warn`. A cluster that is created
         * from such a file tunes its timing automatically, as with `auto_tuning`. This flag does not affect
         * the configuration digest that nodes compare: the file has the same digest as one that spells out
         * the default values. */
        bool timing_unset;
        bool omits_default_timeouts; /* Only in the copy that config_reparsable_text() prints. */
        span heartbeat;
        span dead;
        /* Lowest failure timeout that auto-tuning may choose, or 0 if not configured; see
         * config_min_failure_timeout(). */
        span dead_least;
        span warn;       /* Time without heartbeats on a link before a warning. */
        span start_wait; /* With a weak arbiter, how long a starting node waits for the others. */
        uint16_t port;
        enum apply_setting apply;
        enum encryption_setting encryption;
        size_t multicast_group_count;
        struct ip multicast_group[2]; /* One for each address family in use. */
        int multicast_ttl;
        enum lease_gate_policy gate;
        char **accept;         /* The warnings that are not reported, as "CODE" or "CODE NAME". */
        char **gate_exclude;   /* Patterns for the interfaces that do not get the eBPF filter. */
        bool no_nonlocal_bind; /* True if the file sets `nonlocal-bind = no`. */
        /* Extra delay before taking over a virtual IP from an unreachable node that might lack the eBPF
         * filter, which would block the address there as soon as the lease expires. */
        span ungated_wait;
        size_t operator_count;
        struct config_access_entry operators[ACCESS_LIST_MAX];
        size_t viewer_count;
        struct config_access_entry viewers[ACCESS_LIST_MAX];
        size_t locker_count;
        struct config_access_entry lockers[ACCESS_LIST_MAX];
        struct config_web web;
        size_t node_count;
        struct config_node *node;
        size_t link_count;
        struct config_link link[LINKS_MAX]; /* Derived from the nodes by config_build_links(). */
        struct config_arbiter arbiter;
        struct config_watchdog watchdog;
        size_t fence_count;
        struct config_fence *fence; /* Sorted by name. */
        size_t group_count;
        struct config_group *group;
        size_t watch_count;
        struct config_watch *watch; /* Sorted by name. */
        size_t alert_count;
        struct config_alert *alert;
        uint32_t members_digest; /* Hash of the sorted node names and the arbiter's type and disk. */
        uint32_t arbiter_digest; /* Hash of the arbiter's type and disk. */
        uint64_t digest;         /* Hash of the whole configuration; see output/digest.h. */
        char *text;              /* The canonical text, as config_print() writes it. */
        char *warnings; /* Warnings about valid but suspicious settings, as lines FILE:LINE: TEXT; or NULL. */
};

/* Called for each error, with its position and a message that includes the remedy. */
typedef void config_error_fn(void *user, const char *file, int line, const char *text);

/* Reads and validates `path`. Reports all errors in file order, although a syntax error may hide later ones.
 * Returns NULL if there was any error. The caller frees the result with config_free(). */
struct config *config_load(const char *path, config_error_fn *on_error, void *user);
/* Loads the configuration when havend starts or is upgraded. This function is more tolerant than
 * config_load(): a file that an earlier release accepted is loaded with its earlier meaning, even if this
 * release finds errors in it (strict.h). Any errors are still reported, and set `*ret_good` to false. Returns
 * NULL if the file is invalid under the earlier rules too. */
struct config *config_load_lenient(const char *path, config_error_fn *on_error, void *user, bool *ret_good);
/* Like config_load(), but parses a string. `name` is the file name used in errors. */
struct config *config_parse(const char *text, const char *name, config_error_fn *on_error, void *user);
void config_free(struct config *c);
/* Frees a local variable's configuration at the end of its scope, like the attributes of base/cleanup.h. */
#define auto_config __attribute__((cleanup(config_cleanup)))
void config_cleanup(struct config **c);

/* Writes the full configuration, including defaults. config_load() reads the output back to an equal
 * configuration, except that `timing_unset` and the checks' `patient` are lost, because the times are always
 * printed. */
void config_print(const struct config *c, FILE *to);
/* Like config_print(), but prints *** for anything that may be a password. The output is for display only. */
void config_print_masked(const struct config *c, FILE *to);
/* Returns the canonical configuration text without the times whose absence has a meaning, so that parsing it
 * sets `timing_unset` and the checks' `patient` again. The caller frees the result. */
char *config_reparsable_text(const struct config *c);

/* Prints "FILE:LINE: TEXT" and a newline. Line 0 refers to the whole file and is omitted. */
void config_print_error(FILE *to, const char *file, int line, const char *text);
/* A config_error_fn that prints the error in that form on standard error. */
void config_error_to_stderr(void *user, const char *file, int line, const char *text);

/* Renumbers the nodes to match a running cluster, in which ids[i] is the text_hash() of the name of node i. A
 * node that was removed from the file keeps its index, but has no name or links. New nodes are appended.
 * Returns 0, or -E2BIG if there are too many nodes. */
int config_renumber_nodes(struct config *c, const uint32_t *ids, size_t count);
/* Returns the index of the named node, or -1. config_find_group() and config_find_watch() work alike. */
int config_find_node(const struct config *c, const char *name);
/* Returns true if the host name `host` matches the node name `name`. Case is ignored, and so is a domain that
 * only one of the two names has. */
bool config_hostname_matches(const char *name, const char *host);
/* Returns the index of the node that matches the host name, or -1 if none or several match. */
int config_find_node_by_hostname(const struct config *c, const char *host);
int config_find_group(const struct config *c, const char *name);
int config_find_watch(const struct config *c, const char *name);
/* Resolves "WATCH:SERVICE[@HOST]" to indices; `*ret_host` is -1 if no host is given. Returns 0, or -EINVAL if
 * there is no match. */
int config_find_watch_target(const struct config *c, const char *text, int *ret_watch, int *ret_service,
                             int *ret_host);
/* Returns the value of `name` in a list of NAME=VALUE entries, or NULL. */
const char *config_pair_value(char *const *entries, const char *name);

/* Returns true for `agent = disk`, which writes a poison pill to a shared disk. */
bool config_fence_is_poison_pill(const struct config_fence *f);
/* Returns the disk for poison pills, or NULL if no fence section uses them. */
const char *config_poison_pill_device(const struct config *c);
/* Returns true if any fence device is configured for the node with this index. */
bool config_can_fence(const struct config *c, int node);
/* Returns true if the group has nodes, and all of them can be fenced. */
bool config_can_fence_group(const struct config *c, const struct config_group *g);

/* Fills `c->link` from the nodes' settings. config_load() calls this function itself. Returns the number of
 * links that the settings define. This number may exceed LINKS_MAX, but only the first LINKS_MAX links are
 * stored. */
size_t config_build_links(struct config *c);
/* Returns true if the two distinct nodes share the link. */
bool config_link_is_shared(const struct config *c, int link, int node, int other);
/* Returns the node's address on the link; NULL for a serial line, a disk, or a node that is not on the
 * link. */
const struct ip *config_link_ip(const struct config *c, int link, int node);
/* Returns the link's multicast group or broadcast address; family 0 if it has neither. */
struct ip config_link_mcast_or_bcast_address(const struct config *c, int link, int node);
/* Returns `node`'s end of the serial line to `other`. The two nodes must share the link. */
const struct config_serial *config_link_serial(const struct config *c, int link, int node, int other);
/* Returns how long a serial line at `baud` needs to transmit one heartbeat. The estimate is for a heartbeat
 * that does not carry the cluster's replicated state. */
span config_serial_heartbeat_time(const struct config *c, int baud);
#define LINK_NAME_SIZE 48
/* Names the link from `self` to `node` as the file does, such as "10.0.0.2" or "serial ttyS0". */
const char *config_link_name(const struct config *c, int link, int self, int node,
                             char name[static LINK_NAME_SIZE]);

/* Returns the group's replicated resource, or NULL. A group has at most one. */
const struct config_resource *config_replicated_resource(const struct config_group *g);
/* Returns the group's first file system, or NULL. */
const struct config_resource *config_first_filesystem(const struct config_group *g);
/* Returns true if the group mirrors `path`, or any directory if `path` is NULL. */
bool config_has_mirror(const struct config_group *g, const char *path);
/* Returns the length of the prefix "/dev/GROUP/" or "/dev/mapper/GROUP-" if `device` is named like an LVM
 * volume, otherwise 0. */
size_t config_lvm_prefix_length(const char *device);
/* Returns true if the group may fail over without proof that its former owner is powered off. Two conditions
 * must hold. First, the group's disks must reject writes from a former owner, by SCSI reservations. Second,
 * only one side of a network partition may be able to take the group. */
bool config_disks_fence_old_owner(const struct config *c, const struct config_group *g);
/* Returns an IP address at which the other nodes reach this node, or NULL if it has none. */
const struct ip *config_node_ip(const struct config_node *n);
/* Returns true if the node has serial lines but no IP address. Returns false for a node without any link,
 * which is reported as a different error. */
bool config_node_lacks_ip(const struct config_node *n);
const char *config_alert_type_name(enum alert_type kind);
/* Returns the name of one bit of enum alert_event, such as "down". */
const char *config_alert_event_name(unsigned on);
const char *config_arbiter_type_name(enum arbiter_type kind);
/* Returns true if the arbiter is a real tie-breaking vote that prevents split brain. */
bool config_arbiter_is_strong(enum arbiter_type kind);
/* Returns true if both sides of a network partition may continue: the number of nodes is even, and the
 * arbiter is weak. */
bool config_risks_split_brain(const struct config *c);
/* Returns the TCP port for `haven apply`, which is adjacent to the heartbeat port. The TCP port with the
 * heartbeat port's own number is taken by `haven invite`. */
uint16_t config_admin_port(const struct config *c);
/* Returns the lower bound for the auto-tuned failure timeout. */
span config_min_failure_timeout(const struct config *c);
/* Returns how long a lease that the leader has renewed on the arbiter disk stays valid. If the cluster's
 * current failure timeout is longer than the result, that timeout is used instead. */
span config_disk_lease_time(const struct config *c);
