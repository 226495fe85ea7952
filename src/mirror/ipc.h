/* The messages between haven-core and haven-mirror, as structs and as JSON. Each JSON text is one message on
 * a SOCK_SEQPACKET socket, which is descriptor 3 in haven-mirror.
 *
 * haven-core sends the settings first, and then the complete desired state (struct mirror_desired_state)
 * whenever that changes. haven-mirror sends its status (struct mirror_status) on each change and at least
 * once a second. Changing the settings requires a new haven-mirror process. When the socket is closed,
 * haven-mirror removes the tree's write protection and exits. */
#pragma once

#include "base/net/ip.h"
#include "config/resource/mirror.h"

#include <stddef.h>
#include <stdint.h>

#define MIRROR_IPC_MESSAGE_MAX    32768
#define MIRROR_SETTINGS_JSON_MAX  24576 /* maximum size of the settings as JSON */
#define MIRROR_IPC_FD             3
#define MIRROR_NODES_MAX          16
#define MIRROR_RECEIVERS_MAX      16 /* maximum number of receivers, which are replicas outside the cluster */
#define MIRROR_RECEIVER_LIST_SIZE ((MIRROR_RECEIVERS_MAX) * 64)
#define MIRROR_NODE_LIST_SIZE     ((MIRROR_NODES_MAX) * 64)
#define MIRROR_NAME_SIZE          256
#define MIRROR_LINKS_MAX          8 /* maximum number of addresses of one node */
#define MIRROR_PROBLEMS_MAX       12
#define MIRROR_CLUSTER_ADDRESSES_SIZE (MIRROR_NODES_MAX * MIRROR_LINKS_MAX * IP_TEXT_SIZE)
#define MIRROR_PROGRESS_SIZE          64 /* of a text such as "35% copied, about 2 min left" */
#define MIRROR_ANY_SUCCESSOR          "*"
/* A special version number, used when the primary has changes that it could not offer to the replicas. No
 * replica ever reaches this version, so none counts as up to date. */
#define MIRROR_VERSION_UNPUBLISHED INT64_MAX

/* The settings of config/resource/mirror.h in a form without pointers, as haven-mirror receives them. They do
 * not change while the process runs: a reload that changes one restarts haven-mirror. A zeroed struct turns
 * every feature off. */
struct mirror_options {
        /* patterns of paths that are not replicated, each followed by a newline */
        char exclude[MIRROR_EXCLUDE_BYTES_MAX];
        int64_t scrub_ms;   /* interval between background verifications of all file contents; 0 means off */
        int64_t scrub_rate; /* bytes per second; 0 means no limit */
        int64_t keep_deleted_ms; /* how long deleted files stay in the trash; 0 means off */
        int64_t keep_deleted_size;
        /* absolute program path and arguments, each followed by a newline; "" for none */
        char on_change[MIRROR_COMMAND_BYTES_MAX];
        int64_t on_change_delay_ms;
        enum mirror_owner_mapping owners;
        enum mirror_security security_attributes;
        char check_from[MIRROR_CHECK_FROM_MAX * (IP_TEXT_SIZE + 4) +
                        1]; /* networks, each followed by a newline */
};

void mirror_options_from_config(const struct config_mirror *config, struct mirror_options *ret);

struct mirror_settings {
        char cluster[64], node[64]; /* the names of the cluster and of this node */
        char path[256];             /* the mirrored directory */
        /* the mirror's unique name, "CLUSTER GROUP PATH" (mirror_format_name()) */
        char name[MIRROR_NAME_SIZE];
        /* path of the manifest (the database that indexes the files), which is outside the mirrored
         * directory */
        char manifest[512];
        char run_dir[512];          /* directory for the socket of `haven mirror`; "" for no socket */
        char address[IP_TEXT_SIZE]; /* the address to listen on; "" to accept no connections */
        /* the addresses of the other heartbeat links, to listen on too, each followed by a space */
        char more_addresses[MIRROR_LINKS_MAX * IP_TEXT_SIZE];
        uint16_t port;
        char secret[65]; /* the key for replication connections in hexadecimal; the same on all nodes */
        /* names of the receivers (replicas outside the cluster, see net/keys.h) that may connect, each
         * followed by a space */
        char receivers[MIRROR_RECEIVER_LIST_SIZE];
        /* On a receiver (a replica outside the cluster), the addresses of the cluster nodes, each followed by
         * a space. One of them is the primary. On a cluster node, "". */
        char owners[MIRROR_NODES_MAX * IP_TEXT_SIZE];
        /* The directories in the mirrored one that a database resource replicates or a resource mounts. Each is
         * relative to `path`, and is followed by a newline. */
        char managed[1024];
        struct mirror_options options;
};

/* The desired role: none, replica or primary. */
enum mirror_goal { MIRROR_GOAL_IDLE, MIRROR_GOAL_REPLICA, MIRROR_GOAL_PRIMARY, MIRROR_GOAL_COUNT };

enum mirror_services {
        MIRROR_SERVICES_RUNNING,
        MIRROR_SERVICES_CHANGING,
        MIRROR_SERVICES_STOPPED,
        MIRROR_SERVICES_FAILED, /* They cannot be stopped, or have not started again. */
        MIRROR_SERVICES_COUNT
};

/* haven-core's answer to mirror_status.pause (mirror rule M46). */
struct mirror_pause_reply {
        uint64_t request;
        enum mirror_services services;
        char why[128]; /* for MIRROR_SERVICES_FAILED */
};

struct mirror_desired_state {
        enum mirror_goal goal;
        char epoch[24];           /* the primary's epoch */
        char owner[IP_TEXT_SIZE]; /* for MIRROR_GOAL_REPLICA: the primary's address */
        /* further addresses at which the primary answers, each followed by a space */
        char more_owners[MIRROR_LINKS_MAX * IP_TEXT_SIZE];
        /* for MIRROR_GOAL_REPLICA: refuse a primary that never had this node's changes (mirror rule M32) */
        bool keep_fork;
        uint64_t timeline_floor; /* for MIRROR_GOAL_PRIMARY: the new timeline must be higher than this */
        bool alone; /* for MIRROR_GOAL_PRIMARY: an offline node might have been the primary in the meantime */
        /* for MIRROR_GOAL_PRIMARY: no node has a copy yet, so the local files are the initial content */
        bool begin;
        uint32_t settle_ms; /* when leaving MIRROR_GOAL_PRIMARY: how long the replicas may take to catch up */
        /* when leaving MIRROR_GOAL_PRIMARY: the next primary or MIRROR_ANY_SUCCESSOR; "" if there is no
         * switchover */
        char successor[64];
        int64_t loss_ms; /* the setting `loss`: how far a replica may lag and still take over */
        uint64_t rate;   /* maximum bytes per second to each replica; 0 means no limit */
        /* names of the other nodes that replicate the tree, each followed by a space; "" if unknown */
        char others[MIRROR_NODE_LIST_SIZE];
        /* addresses of the nodes in `others`, each followed by a space */
        char peers[MIRROR_NODES_MAX * IP_TEXT_SIZE];
        /* the addresses of all nodes of the cluster on all links, each followed by a space */
        char cluster_addresses[MIRROR_CLUSTER_ADDRESSES_SIZE];
        struct mirror_pause_reply pause;
        uint64_t order; /* sequence number of this message; always increases */
};

enum mirror_role {
        MIRROR_ROLE_IDLE,
        MIRROR_ROLE_REPLICA,
        MIRROR_ROLE_PRIMARY,
        MIRROR_ROLE_FAILED,
        MIRROR_ROLE_COUNT
};

/* The state of the mirrored directory on this node. */
enum mirror_tree_state {
        MIRROR_TREE_UNKNOWN,           /* not examined yet, or the directory is unavailable */
        MIRROR_TREE_EMPTY,             /* never synchronized, and empty */
        MIRROR_TREE_PREEXISTING_FILES, /* never synchronized, but has files */
        /* has been synchronized, and has a valid replication position (timeline and version) */
        MIRROR_TREE_REPLICATED,
        MIRROR_TREE_DIRECTORY_REPLACED, /* a different directory has taken the place of the mirrored one (mirror rule M1) */
        MIRROR_TREE_STATE_COUNT
};

struct mirror_replica_status {
        char node[64];
        uint64_t unfinished;
        int64_t behind_ms; /* time since the replica was last up to date; -1 if it never was */
        char progress[MIRROR_PROGRESS_SIZE];
};

/* Describes how far the replicas had caught up when this node last gave up the primary role in an orderly way
 * (mirror rule M21). */
struct mirror_handover_result {
        /* the replication position (timeline and version) that includes all changes this node made as
         * primary; `line` is 0 if unknown */
        uint64_t line, version;
        /* `successor`: the next primary has reached `line` and `version`; `all`: all other nodes have */
        bool successor, all;
};

/* The result of comparing the files on disk with what this node last offered to replicas as the primary. The
 * comparison is made when the mirrored directory is opened, for example after a reboot (mirror rule M22). */
struct mirror_reboot_check {
        bool damaged; /* the disk has lost files that a replica may have */
        /* the disk has changes that were never offered to the replicas, so that no replication position
         * includes them */
        bool unpublished;
};

/* What haven-core needs in order to choose between copies whose histories have forked (mirror rule M32). */
struct mirror_fork_status {
        uint64_t timeline; /* the timeline of the primary that this node refuses to follow, or 0 */
        uint64_t base_line, base_version; /* the last position that both histories share */
        /* the newest earlier timeline in which files had changed when this node last became the primary */
        uint64_t changed_line;
};

/* The databases that the mirror skips, and that no other resource provides (mirror rule M45). */
struct mirror_database_status {
        char text[160];  /* describes one in this node's directory, or "" */
        bool is_known;   /* on the primary: an empty `text` means that there is none */
        bool on_primary; /* on a replica: the primary has reported one */
};

/* A problem for `haven health` (mirror.h). */
struct mirror_problem {
        char code[48], cause[256];
};

/* The status of haven-mirror. */
struct mirror_status {
        enum mirror_role role;
        uint64_t order; /* sequence number of the struct mirror_desired_state that is in effect */
        enum mirror_tree_state mark;
        /* the replication position: the timeline, and the version within it (mirror rule M19) */
        uint64_t line, version;
        /* the timeline that this node last began as primary; 0 if there is none, or if the node has
         * since replicated from another primary */
        uint64_t opened;
        struct mirror_reboot_check reboot;
        struct mirror_handover_result handover;
        struct mirror_fork_status fork;
        struct mirror_database_status database;
        /* Counts the beginnings and ends of pauses. While it is odd, a restore needs the services stopped. */
        uint64_t pause;
        bool connected;  /* on a replica: the primary has accepted the connection */
        int64_t sent_ms; /* when this message was sent, in CLOCK_BOOTTIME */
        int64_t idle_ms; /* on the primary: time since the scans last made progress */
        bool chosen;     /* an operator has declared this node's files authoritative */
        uint64_t unfinished;
        /* on a replica: the replication lag; -1 if not up to date since the process started */
        int64_t behind_ms;
        /* on a replica: the last time (CLOCK_BOOTTIME) at which it had all changes that the primary could
         * send, or 0 */
        int64_t received_ms;
        /* number of local files moved to quarantine, instead of being overwritten or deleted, since the
         * process started */
        uint64_t quarantined_count;
        char text[512];        /* a status message for operators */
        char lacks[512];       /* one of the files that this replica cannot get, with the reason, or "" */
        char large_files[512]; /* the paths of the large files that this replica is receiving */
        char progress[MIRROR_PROGRESS_SIZE];
        size_t replica_count;
        struct mirror_replica_status replicas[MIRROR_NODES_MAX + MIRROR_RECEIVERS_MAX];
        size_t problem_count;
        struct mirror_problem problem[MIRROR_PROBLEMS_MAX];
};

/* Builds a mirror's name, which is unique and is the same on all nodes. */
void mirror_format_name(const char *cluster, const char *group, const char *path,
                        char ret_name[static MIRROR_NAME_SIZE]);

/* Each of these functions encodes one message and returns its length, or 0 if it does not fit. */
size_t mirror_settings_encode(const struct mirror_settings *s, char *text, size_t size);
size_t mirror_desired_state_encode(const struct mirror_desired_state *w, char *text, size_t size);
size_t mirror_status_encode(const struct mirror_status *s, char *text, size_t size);
/* Each of these functions decodes one message. It returns false if the message has another type or lacks a
 * required member. */
bool mirror_settings_decode(const char *text, size_t n, struct mirror_settings *ret);
bool mirror_desired_state_decode(const char *text, size_t n, struct mirror_desired_state *ret);
bool mirror_status_decode(const char *text, size_t n, struct mirror_status *ret);
