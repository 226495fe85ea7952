/* config.h - the native configuration: what a person wrote, checked, with every default filled in.
 *
 * A configuration is one generation: built whole, compared, swapped, freed whole. Nothing in it changes after
 * config_load(). Nodes and groups are sorted by name, so that all nodes agree on every index whatever the
 * order in the file; the order of preference inside a group and of resources is the user's. */
#pragma once

#include "base/instant.h"
#include "base/ip.h"
#include "base/route.h"
#include "config/check.h"
#include "config/director.h"
#include "config/mirror.h"
#include "config/period.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#define NODES_MAX        16
#define LINKS_MAX        8 /* in all */
#define GROUPS_MAX       64
#define TARGETS_MAX      8
#define ROUTES_MAX       16
#define RESOURCES_MAX    32   /* in one group */
#define FLOATING_MAX     1024 /* floating addresses that one node may come to hold: the ledger's room */
#define CHECKS_MAX       8    /* in one group */
#define CONFIG_FILES_MAX 64   /* one file and what it includes */
#define WATCHES_MAX      64
#define HOSTS_MAX        256  /* of one watch */
#define SERVICES_MAX     16   /* of one watch */
#define WATCHED_MAX      4096 /* a service of a host is one; in all */
#define ALERTS_MAX       16
#define HAVEN_PORT       694 /* IANA ha-cluster/udp, heartbeat's own */

/* One end of a serial line. */
#define SERIAL_BAUD 115200
struct config_serial {
        char device[128]; /* names in /dev/serial/by-id are long */
        int baud;
        char peer_name[NAME_SIZE]; /* empty: not said */
        int peer;                  /* the node at the other end, or -1; by config_links_make() */
};

enum node_initial_state { NODE_INITIAL_ONLINE, NODE_INITIAL_STANDBY };

struct config_node {
        char name[NAME_SIZE]; /* "": not in the file any more; keeps its number by config_arrange() */
        uint32_t id;          /* text_id(name), also of who is gone */
        struct config_place place;
        int capacity;      /* of load; 0: without limit */
        char **attributes; /* NAME=VALUE, NULL-terminated; NULL: none */
        enum node_initial_state initial_state;
        size_t address_count;
        struct ip address[LINKS_MAX]; /* the i-th addresses of all nodes together are a link */
        char address_text[LINKS_MAX][IP_TEXT];
        /* Own addresses too: each is an interface that sends to everybody in its network at once. */
        size_t multicast_count;
        struct ip multicast[LINKS_MAX];
        size_t broadcast_count;
        struct ip broadcast[LINKS_MAX]; /* IPv4 */
        uint8_t broadcast_bits[LINKS_MAX];
        size_t serial_count;
        struct config_serial serial[LINKS_MAX];
        size_t check_count;
        struct config_check *check; /* of its own health: while one is down, nothing is placed here that can
                                       be elsewhere */
};

enum link_kind { LINK_UDP, LINK_MULTICAST, LINK_BROADCAST, LINK_SERIAL, LINK_DISK, LINK_KINDS };

/* What two nodes hear each other by. All nodes agree on the order. */
struct config_link {
        enum link_kind kind;
        int number; /* among those of its kind: the index into each node's list; of serial lines, among the
                       pair's */
        uint32_t peers[NODES_MAX]; /* bit j of peers[i]: nodes i and j share it; never bit i */
};

enum arbiter_kind {
        ARBITER_NONE,
        ARBITER_PING,
        ARBITER_DISK,
        ARBITER_FENCE,
        ARBITER_WITNESS,
        ARBITER_ETCD,
        ARBITER_MAJORITY
};

struct config_arbiter {
        enum arbiter_kind kind;
        struct config_place place; /* line 0: not in the file, the default */
        size_t target_count;
        struct ip target[TARGETS_MAX]; /* ping: who has to answer; witness: several ways to the same one */
        uint16_t port;                 /* witness */
        char device[256];              /* disk: block device or file */
        bool disk_link;                /* disk: carries heartbeats too */
        span disk_dead;                /* disk: D of its own; 0: by default. See config_disk_dead() */
        char **endpoint;               /* etcd: URLs, NULL-terminated */
        char key_prefix[128];          /* etcd */
        char ca[256], cert[256], cert_key[256]; /* etcd: files; empty: none */
};

enum resource_kind {
        RESOURCE_ADDRESS,
        RESOURCE_SERVICE,
        RESOURCE_PROCESS,
        RESOURCE_SCRIPT,
        RESOURCE_DIRECTOR,
        RESOURCE_REALSERVER,
        RESOURCE_POSTGRESQL, /* these two replicate, and RESOURCE_DRBD: resource_kind_is_copy() */
        RESOURCE_MARIADB,
        RESOURCE_OCF,
        RESOURCE_FILESYSTEM,
        RESOURCE_MIRROR,
        RESOURCE_NFS,
        RESOURCE_DRBD,
        RESOURCE_GLUSTER,
        RESOURCE_KINDS
};

enum script_style {
        SCRIPT_LSB,
        SCRIPT_HEARTBEAT
}; /* /etc/init.d NAME ACTION; resource.d NAME ARG... ACTION */

/* What keeps a node that is thought dead from writing a disk. */
enum disk_guard {
        DISK_GUARD_CLUSTER,     /* proof that it is off: watchdog, fence, a person */
        DISK_GUARD_RESERVATION, /* the disk, by SCSI persistent reservations */
        DISK_GUARD_LEASE,       /* as CLUSTER, and a sign of life beside the file system */
};

/* Whose files belong to nobody on an NFS server. */
enum replication_tls { REPLICATION_TLS_PREFER, REPLICATION_TLS_REQUIRE, REPLICATION_TLS_VERIFY };
enum nfs_squash { NFS_SQUASH_ROOT, NFS_SQUASH_ALL, NFS_SQUASH_NONE };

/* A node that the settings asynchronous, delay or never-promote of a database name. */
struct config_replica {
        char node[NAME_SIZE];
        bool asynchronous;
        bool never_promote;
        span delay;
};

struct config_resource {
        enum resource_kind kind;
        char name[96]; /* its title in the file: "10.0.0.111/24", "nginx", "web" */
        struct config_place place;
        span start_timeout;
        span stop_timeout;
        span status_timeout;  /* of one look at it (script, ocf, filesystem) */
        span status_interval; /* 0: never looked at (script) */
        bool warm;            /* may run on the target before the old owner stops it (planned moves) */

        /* address; realserver, with the prefix of a host */
        struct ip ip;
        uint8_t prefix;
        char device[16]; /* empty: found by the prefix */
        struct ip verify[TARGETS_MAX];
        size_t verify_count;
        bool skip_probe;        /* probe = no: do not check for a duplicate address */
        char label[16];         /* IPv4: what stands behind "eth0:"; empty: none */
        struct ip broadcast;    /* IPv4; no family: derived from the prefix */
        span announce_interval; /* 0: no periodic announcements */
        int announce_repeat;
        struct route route[ROUTES_MAX]; /* ways that go with it, and have it for their source */
        size_t route_count;
        int table; /* routing table of these, and of all that comes from the address; 0: the main one */

        /* service: the systemd unit, ".service" completed */
        char unit[128];

        /* process: argv of an absolute program, NULL-terminated; script: path and its leading arguments */
        char **argv;
        char user[32];        /* process: run as; empty: root */
        char directory[256];  /* process: working directory */
        char **environment;   /* process: NAME=VALUE..., NULL-terminated */
        span ready_after;     /* process: counts as started when it has lived so long */
        char stop_signal[12]; /* process: "TERM" */
        enum script_style style;

        struct config_director *director; /* NULL: another kind */

        /* postgresql, mariadb; they have `user`, too */
        char data[256];     /* directory */
        int port;           /* 0: what its configuration says; mirror: of its owner */
        char settings[256]; /* its configuration file; empty: found by `data` */
        char programs[256]; /* directory of the server's programs; empty: found by version */
        enum replication_tls replication_tls;
        char replication_ca[256];                 /* the certificates that REPLICATION_TLS_VERIFY trusts */
        struct config_replica replica[NODES_MAX]; /* sorted by name; see config/replicas.h */
        size_t replica_count;
        bool synchronous_strict;

        /* drbd: its device is `data`, the disk below it `disk`; it has `port`, too */
        int link;  /* from 1: over which of the nodes' addresses it copies */
        bool keep; /* what only one node has is kept before it is overwritten */

        /* ocf: a time of 0 is what the agent recommends; `environment` holds its parameters */
        char agent[96];   /* "heartbeat:Filesystem" */
        bool promotable;  /* runs on all nodes, and leads on the group's */
        int check_level;  /* how thorough a look is: 0, 10, 20 */
        char runs_in[96]; /* an earlier resource of the group, without which it cannot run; empty: none */
        bool live_migration;
        span migration_timeout;
        struct config_place *parameter_place; /* of each; NULL in a resource's copy */

        /* filesystem: its name is where it is mounted; `argv` prints its key, if it is encrypted and `key` has none */
        char disk[256];
        char key[256];           /* file with the key of LUKS */
        char fstype[32];         /* empty: it says so itself */
        char mount_options[256]; /* "noatime,discard" */

        /* mirror: its name is the tree; it has `port`, too, and `argv` names its receivers that are no nodes */
        span loss;                   /* by how much a copy may be behind that takes over */
        int64_t rate;                /* bytes a second that go to each other server at most; 0: no limit */
        struct config_mirror mirror; /* its lists are NULL in a resource's copy */
        enum disk_guard guard;
        char lease[256]; /* the partition of DISK_GUARD_LEASE */

        /* gluster: its name is the volume, `directory` where it is mounted, `disk` the directory with this node's copy
         * (empty: found by the name); it has `mount_options`, too */
        bool names_only; /* the third copy has no contents */

        /* nfs: `argv` has the exported directories, `environment` the clients (none: all), `ip` where it listens
         * (family 0: everywhere), `data` the directory in which it remembers them */
        enum nfs_squash squash;
        bool read_only;
        bool nfsv3;
        span client_lease;
};

/* What resets a node that holds something and may not: /dev/watchdog, one on every node. */
struct config_watchdog {
        bool present;
        struct config_place place;
        char device[256];
        span timeout; /* W: unfed for so long, the device resets the machine, */
        span reset;   /* and so long that takes */
};

#define FENCES_MAX (4 * NODES_MAX)

enum fence_action { FENCE_ACTION_REBOOT, FENCE_ACTION_OFF };

/* A device that switches the power of nodes, driven by an agent of the fence-agents' convention. */
struct config_fence {
        char name[NAME_SIZE];
        struct config_place place;
        char agent[256]; /* "fence_ipmilan", found in /usr/sbin; or an absolute path */
        size_t node_count;
        uint8_t node[NODES_MAX]; /* whose power it switches */
        int level;               /* devices of a level are used together; the next one when that failed */
        char **option;           /* KEY=VALUE, NULL-terminated; NULL: none */
        char **plug;             /* NODE=PLUG, likewise */
        char password_file[256]; /* empty: none */
        char user[32];           /* the agent runs as; empty: root */
        span timeout;            /* of one call */
        span delay;              /* weak arbiter: of the second of two leaders that shoot each other */
        enum fence_action action;
        bool confirm;    /* off is believed only once a status query says so too */
        bool list_nodes; /* of the nodes in `node`, the device fences those that its agent lists */
        bool unfence;    /* each node enables its own access to the storage when havend starts */
};

enum stop_failure { STOP_FAILURE_BLOCK, STOP_FAILURE_RESET, STOP_FAILURE_FENCE };

/* Only ON_FAILURE_RESTART restarts a failed resource on its node. */
enum failure_action {
        ON_FAILURE_RESTART,
        ON_FAILURE_MOVE,
        ON_FAILURE_STOP,
        ON_FAILURE_BLOCK,
        ON_FAILURE_IGNORE,
        ON_FAILURE_FENCE,
        ON_FAILURE_STANDBY,
};

enum initial_state { INITIAL_STARTED, INITIAL_STOPPED, INITIAL_MAINTENANCE };
enum failback_kind { FAILBACK_AUTO, FAILBACK_MANUAL, FAILBACK_AFTER };
enum exclusive_kind { EXCLUSIVE_ADDRESS, EXCLUSIVE_DATA };

struct config_group {
        char name[NAME_SIZE];
        uint32_t id; /* text_id(name) */
        struct config_place place;
        size_t node_count;
        uint8_t node[NODES_MAX]; /* indices into config.node, in order of preference */
        size_t preference_count; /* 0: by that order alone */
        uint16_t preference[NODES_MAX];
        enum failback_kind failback;
        span failback_after;
        int restart_max;     /* restarts in place... */
        span restart_window; /* ...within this */
        span forgive_after;  /* 0: a node marked failed stays so until `haven clear` */
        enum exclusive_kind exclusive;
        bool accept_split;
        enum initial_state initial_state;
        enum failure_action on_failure;
        enum stop_failure on_stop_failure;
        char **require, **prefer; /* conditions on node attributes; `node` already reflects them */
        int load;                 /* what it takes of its node's capacity */
        int priority;             /* who gets room first where it is scarce */
        bool everywhere;          /* runs on all its nodes at once */
        int instances;            /* or on this many of them; 0: no limit */
        /* names of other groups, NULL-terminated; NULL: none */
        char **with;           /* on the same node as these */
        char **apart;          /* never on one node with these */
        char **after;          /* starts after these, and stops before them */
        char **restart_with;   /* restarts when these restart or move; they are also in `after` */
        char reads[NAME_SIZE]; /* the group whose database it reads; "": none */
        span lag;              /* by how much a copy may be behind for that */
        char **notify;         /* called on each node when its part in the group changes; NULL: nobody is */
        size_t resource_count;
        struct config_resource *resource; /* in order of start */
        size_t check_count;
        struct config_check *check;
};

/* A check of a service: one for each host, in their order. */
struct config_watch_check {
        enum check_kind kind;
        char name[NAME_SIZE];
        char *text;                  /* its words as they are printed, a line each */
        struct config_check **check; /* of each host */
};

struct config_service {
        char name[NAME_SIZE];
        struct config_place place;
        size_t check_count;
        struct config_watch_check *check;
        size_t period_count;
        struct config_period period[PERIODS_MAX]; /* outside of these its failures are told to nobody */
        char **depends;                           /* WATCH:SERVICE[@HOST], NULL-terminated; NULL: none */
        int flap_max;                             /* changes... */
        span flap_window;                         /* ...within this are flapping; 0: never are */
};

struct config_watch {
        char name[NAME_SIZE];
        struct config_place place;
        char group[NAME_SIZE]; /* runs where this group does; "": on the leader */
        char **host;           /* NULL-terminated */
        size_t host_count;
        char **depends; /* as of a service, for all of them */
        size_t service_count;
        struct config_service *service;
};

enum alert_kind { ALERT_EXEC, ALERT_MAIL, ALERT_WEBHOOK, ALERT_MON, ALERT_JOURNAL, ALERT_KINDS };

/* what an alert can be about; bits of config_alert.on, in the order of alert_events */
enum alert_on {
        ALERT_DOWN = 1U << 0,         /* a node, a group's service or something watched failed */
        ALERT_UP = 1U << 1,           /* it is back */
        ALERT_MOVED = 1U << 2,        /* a group has another owner */
        ALERT_SPLIT = 1U << 3,        /* a split, or a second holder of an address, was seen */
        ALERT_BLOCKED = 1U << 4,      /* something waits for a person */
        ALERT_FAILING = 1U << 5,      /* it was told to be down, and still is */
        ALERT_FLAPPING = 1U << 6,     /* it comes and goes: no more is told of it until it stays */
        ALERT_FENCED = 1U << 7,       /* a node was powered off, or could not be */
        ALERT_QUORUM = 1U << 8,       /* the quorum was lost */
        ALERT_ACKNOWLEDGED = 1U << 9, /* somebody takes care of it */
        ALERT_UNKNOWN = 1U << 10,     /* nobody can look at it any more */
        ALERT_PROBLEM = 1U << 11,     /* an entry of the list of problems was confirmed */
        ALERT_RESOLVED = 1U << 12,    /* that entry has cleared */
};
#define ALERT_EVENTS 13
/* Most problems are also reported by one of the other types, so the list is not part of the default. */
#define ALERT_DEFAULT (ALERT_PROBLEM - 1U)

enum mail_tls { MAIL_TLS_TRY, MAIL_TLS_REQUIRE, MAIL_TLS_OFF };

/* What reads the JSON of a webhook. */
enum webhook_style {
        WEBHOOK_HAVEN, /* anything: haven-alerts(7), JSON */
        WEBHOOK_SLACK,
        WEBHOOK_MATTERMOST,
        WEBHOOK_TEAMS,
        WEBHOOK_DISCORD,
        WEBHOOK_GOOGLE_CHAT
};

/* Failures are remembered one by one where they count within a time. */
#define AFTER_RATE_MAX 16

struct config_alert {
        enum alert_kind kind;
        char name[NAME_SIZE]; /* default: its kind, and a number where there are several */
        struct config_place place;
        unsigned on;
        char **about; /* WATCH, WATCH:SERVICE, group or node; NULL: everything */
        size_t period_count;
        struct config_period period[PERIODS_MAX];
        int after_count;     /* failures of its checks before it is told; 0: see `after`. In a row, */
        span after_window;   /* or, if not 0, within this, whatever works between them */
        span after;          /* or how long it has failed */
        span every;          /* told again as often while it lasts; 0: once */
        int most;            /* messages... */
        span most_window;    /* ...within this; what is more waits and becomes one */
        span gather;         /* what comes within this becomes one message */
        span unacknowledged; /* told only what nobody has acknowledged for so long; 0: at once */
        span timeout;        /* of one delivery */
        char **argv;         /* exec, mon */
        /* mail */
        char **to;
        char from[128];   /* empty: haven@ and the node's host name */
        char server[256]; /* smtp:// or smtps:// */
        enum mail_tls tls;
        char user[64]; /* empty: without a login */
        /* webhook */
        char url[512];
        enum webhook_style style;
        char **header;
        char proxy[256]; /* empty: none */
        /* mail and webhook */
        char secret_file[256]; /* password of the login, or the bearer token; empty: none */
        char ca[256];          /* file with certificates; empty: the system's */
};

/* The lease gate in the kernel (takeover/gate.h): use it where it can be had; hold no address without; leave
 * it. */
enum gate_wish { GATE_WISH_TRY, GATE_WISH_REQUIRE, GATE_WISH_OFF };

/* Who may look at the cluster, or order. */
#define PEOPLE_MAX 16
#define PEOPLE_ALL "everybody"
struct config_person {
        char name[34]; /* a user; "@GROUP"; PEOPLE_ALL */
        int64_t id;    /* on this machine, when the file was read; -1: there is no such */
};

/* haven-web: health addresses and metrics. */
#define WEB_ADDRESSES_MAX 8
#define WEB_TRUSTED_MAX   16
struct config_network {
        struct ip ip;
        uint8_t bits;
};
struct config_web {
        bool present;
        struct config_place place;
        size_t address_count;
        struct ip address[WEB_ADDRESSES_MAX]; /* where it listens */
        uint16_t port;
        char **host; /* names that it may be called by */
        size_t trusted_count;
        struct config_network trusted[WEB_TRUSTED_MAX]; /* clients that may read the status without a login */
        bool trust_local;
        size_t proxy_count;
        struct config_network
                proxy[WEB_TRUSTED_MAX]; /* reverse proxies, whose X-Forwarded headers are believed */
        char certificate[256];          /* "": no TLS */
        char key[256];                  /* "": it is in the certificate's file */
        uint16_t tls_port;
        char users[256]; /* who may log in, and order; "": nobody */
};

enum apply_setting { APPLY_YES, APPLY_NO };

struct config {
        char path[256];
        char **file; /* what was read, NULL-terminated: config_place.file is an index here */
        char cluster[NAME_SIZE];
        char key_path[256];
        bool pace; /* the cluster finds heartbeat and dead by itself; these are where it begins */
        bool no_times; /* neither a profile nor one of them is named: a cluster that was founded so finds them, too. The
                          digest does not tell it from a file that names the defaults */
        span heartbeat;
        span dead;
        span dead_least; /* with `pace`, as written: `dead` becomes no shorter; 0: config_dead_least() knows */
        span warn;       /* silence of a link that is warned of before it counts as death */
        span start_wait; /* with a weak arbiter: how long a starting node waits for the other */
        uint16_t port;
        enum apply_setting apply;
        size_t multicast_group_count;
        struct ip multicast_group[2]; /* one of each family that is wanted */
        int multicast_ttl;
        enum gate_wish gate;
        span ungated_wait; /* before an address is taken from a silent node; 0: not waited */
        size_t operator_count;
        struct config_person operators[PEOPLE_MAX];
        size_t viewer_count;
        struct config_person viewers[PEOPLE_MAX];
        size_t locker_count;
        struct config_person lockers[PEOPLE_MAX];
        struct config_web web;
        size_t node_count;
        struct config_node *node;
        size_t link_count;
        struct config_link link[LINKS_MAX]; /* derived from the nodes by config_links_make() */
        struct config_arbiter arbiter;
        struct config_watchdog watchdog;
        size_t fence_count;
        struct config_fence *fence; /* by name */
        size_t group_count;
        struct config_group *group;
        size_t watch_count;
        struct config_watch *watch; /* by name */
        size_t alert_count;
        struct config_alert *alert;
        uint32_t members_digest; /* of the sorted node names, the arbiter's kind and disk */
        uint32_t arbiter_digest; /* of the arbiter's kind and disk */
        uint64_t digest;         /* of the whole canonical text, */
        char *text;              /* which is this: as config_print() writes it */
        char *notes; /* what is right and may have been meant otherwise, lines FILE:LINE: TEXT; NULL: none */
};

/* Called for each mistake: `file` and `line` where it stands, `text` what is wrong and what would be right.
 */
typedef void config_mistake_fn(void *user, const char *file, int line, const char *text);

/* Reads and checks `path`. Every mistake is reported, in the order of the file; a syntax error may hide what
 * follows it. Returns NULL if there was any. The caller frees the result with config_free(). */
struct config *config_load(const char *path, config_mistake_fn *on_mistake, void *user);
/* As config_load(), for a havend that starts, or follows another: what an earlier release took is taken, and
 * means what it meant. The mistakes are reported all the same, and *ret_good is false then. */
struct config *config_load_at_start(const char *path, config_mistake_fn *on_mistake, void *user,
                                    bool *ret_good);
/* The same for text that is in memory already; `name` stands for the file in what is reported. */
struct config *config_parse(const char *text, const char *name, config_mistake_fn *on_mistake, void *user);
void config_free(struct config *c);

/* Writes the configuration in full, defaults included, in a form that config_load() reads back to the same;
 * but that names the times, also where `no_times` is set. */
void config_print(const struct config *c, FILE *to);
/* The same with *** for each password, and what may be one: for other people's eyes. Nothing reads that back.
 */
void config_print_for_all(const struct config *c, FILE *to);
/* `text` without the times that the file does not name: read back, it is the same in that, too. To be freed. */
char *config_text_as_meant(const struct config *c);

/* "FILE:LINE: TEXT" and a newline; line 0 is the file as a whole and left out. */
void config_print_mistake(FILE *to, const char *file, int line, const char *text);

/* Numbers the nodes as a cluster that runs does: ids[i] is text_id() of the name of node i. Who is not in the
 * file any more keeps its place, without a name or a link; who is new comes after them. -E2BIG: too many. */
int config_arrange(struct config *c, const uint32_t *ids, size_t count);
/* Index of the named node or group, or -1. */
int config_find_node(const struct config *c, const char *name);
/* Whether a machine that calls itself `host` is the node `name`: capitals mean nothing, nor does a domain
 * that only one of the two has. */
bool config_is_host(const char *name, const char *host);
/* Index of the node that such a machine is, or -1: none, or it might be two. */
int config_find_host(const struct config *c, const char *host);
int config_find_group(const struct config *c, const char *name);
int config_find_watch(const struct config *c, const char *name);
/* "WATCH:SERVICE", with "@HOST" if one is meant. 0, or -EINVAL: there is none; *ret_host is -1 without one.
 */
int config_find_watched(const struct config *c, const char *text, int *ret_watch, int *ret_service,
                        int *ret_host);

/* Whether a device can switch off node `node` (index). */
/* `agent = disk`: a poison pill on a shared disk. */
bool config_fence_is_pill(const struct config_fence *f);
/* The disk where this cluster's pills stand; NULL: no fence section is of that kind. */
const char *config_pill_device(const struct config *c);
bool config_can_fence(const struct config *c, int node);

/* Fills in config.link from what the nodes have; config_load() has done so. Returns how many links there
 * would be, of which no more than LINKS_MAX are filled in. */
size_t config_links_make(struct config *c);
/* Whether these two different nodes share the link. */
bool config_link_shared(const struct config *c, int link, int node, int other);
/* The node's own address there; NULL: a serial line or a disk, or the node is not on the link. */
const struct ip *config_link_ip(const struct config *c, int link, int node);
/* What all on the link listen to: the group or the broadcast address; family 0 where there is no such thing.
 */
struct ip config_link_all(const struct config *c, int link, int node);
/* The end of `node` of the line to `other`, who share it. */
const struct config_serial *config_link_serial(const struct config *c, int link, int node, int other);
/* How long a heartbeat of this cluster in quiet times occupies a serial line; a document makes it longer. */
span config_serial_time(const struct config *c, int baud);
/* "10.0.0.2", "serial ttyS0": how a person would find the way from `self` to `node` in the file. */
#define LINK_NAME 48
const char *config_link_name(const struct config *c, int link, int self, int node,
                             char name[static LINK_NAME]);

const char *resource_kind_name(enum resource_kind kind);
/* Whether every node of the group keeps a copy of its data for itself, one of which is written. */
bool resource_kind_is_copy(enum resource_kind kind);
/* The group's resource of such a kind, of which it has one at most; NULL: none. */
const struct config_resource *config_copy(const struct config_group *g);
/* The group's first file system, or NULL. */
const struct config_resource *config_filesystem(const struct config_group *g);
/* Whether it has a mirror of that directory; NULL: of any. */
bool config_has_mirror(const struct config_group *g, const char *path);
/* The length of "/dev/GROUP/" or "/dev/mapper/GROUP-" in the name of what may be a volume of LVM; 0: it is none, by its name. */
size_t config_volume_group(const char *device);
/* Whether its disks themselves shut out a node that has lost the group, and one side alone of a split can take it: it may
 * start elsewhere without proof that the node is off. */
bool config_disks_shut_out(const struct config *c, const struct config_group *g);
/* An address by which the other nodes reach this one over IP; NULL: it has serial lines only. */
const struct ip *config_node_ip(const struct config_node *n);
/* That its serial lines are all it has; one that has nothing at all is a mistake of its own. */
bool config_node_lacks_ip(const struct config_node *n);
const char *alert_kind_name(enum alert_kind kind);
/* Of one bit of enum alert_on: "down". */
const char *alert_on_name(unsigned on);
const char *arbiter_kind_name(enum arbiter_kind kind);
/* Whether it is a true third vote, so that no split runs anything twice. */
bool arbiter_kind_is_strong(enum arbiter_kind kind);
/* Whether both sides of a network split may go on: an even number of nodes without such a vote. */
bool config_may_split(const struct config *c);
/* The TCP port for `haven apply`. The heartbeat port's own number is that of `haven invite`. */
uint16_t config_admin_port(const struct config *c);
/* With `pace`: `dead` becomes no shorter than this. */
span config_dead_least(const struct config *c);
/* How long a lease that the arbiter's disk has renewed binds whoever reads it; where the cluster's `dead` in
 * force is longer, so long. */
span config_disk_dead(const struct config *c);
