/* The settings and size limits of the cluster state machine (cluster.h), which decides which node runs each
 * group. The caller derives the settings from the configuration file. Rule numbers refer to
 * docs/internals/rules.md. */
#pragma once

#include "base/instant.h"
#include "cluster/document.h"
#include "cluster/group_policy.h"
#include "cluster/timing/timing.h"

#include <stdint.h>

#define CLUSTER_NODES_MAX  DOCUMENT_NODES_MAX
#define CLUSTER_GROUPS_MAX DOCUMENT_GROUPS_MAX
/* Maximum number of locks that exist at the same time. Locks also count toward CLUSTER_GROUPS_MAX. */
#define CLUSTER_LOCKS_MAX 32
#define CLUSTER_LINKS_MAX 8
#define CLUSTER_NAME_SIZE 32

/* The configuration of one group. */
struct cluster_group {
        char name[CLUSTER_NAME_SIZE];
        uint32_t id; /* text_hash(name) */
        uint8_t node_count;
        uint8_t node[CLUSTER_NODES_MAX]; /* node indices, in order of preference */
        /* Preference score of each entry in `node`, before the penalties of failing health checks are
         * subtracted. */
        uint16_t preference[CLUSTER_NODES_MAX];
        struct group_policy policy;
        uint32_t definition; /* digest of the group's section in the configuration; 0 if unknown */
        /* How long the group's processes may stay frozen after a loss of the lease or the network
         * (freeze/freeze.h). With 0, the group is stopped instead of frozen. */
        span freeze_timeout;
        bool mirrors; /* the group replicates directories */
        /* The group has a program without `resumable = yes`. If frozen, the group cannot resume under another
         * epoch, because the program's memory and its HAVEN_EPOCH would be outdated. */
        bool unresumable;
        /* Starting the group sends requests that cannot be canceled, such as those to a cloud provider. A
         * failback therefore waits until the start has finished. */
        bool remote_start;
        bool promotable; /* The group has a promotable OCF resource, whose replica can decline a switchover. */
        /* Only one node may use the group's data at a time. A failover therefore needs proof that the former
         * owner has stopped (rules 14 and 15). */
        bool exclusive_data;
        bool everywhere; /* runs on all of its nodes at once, without a lease (groups/everywhere.c) */
        /* This group is colocated with another group through its `with` setting, and uses that group's node
         * list and failback setting. */
        bool inherits_placement;
        /* This entry is a cluster-wide lock that a program has requested, not a configured group
         * (groups/lock.c). */
        bool lock;
        /* Each of the group's nodes has a copy of its data (replication/replication.c). Such a group cannot
         * also have `exclusive_data` or `everywhere` set. */
        bool replicated;
        /* When two copies connect, they choose the direction of the resynchronization themselves. */
        bool resyncs_on_connect;
        /* New copies start from ordinary files, on which the group can run meanwhile (replication rule K16). */
        bool adopts_files;
        uint8_t sync_replicas_max; /* maximum number of synchronous replicas; 0: no limit */
        char position_unit[16];    /* unit of replication positions, such as "bytes"; may be empty */
        /* Mask of the asynchronous replicas, for which the primary's commits never wait (replication rule
         * K9). */
        uint64_t asynchronous;
        /* Mask of the replicas that only an operator may promote (replication rule K10). Includes the
         * asynchronous replicas. */
        uint64_t never_promoted;
        /* Mask of the asynchronous replicas that `haven move` may make synchronous, and then promote. */
        uint64_t promoted_by_move;
        /* The primary acknowledges no write while it has no synchronous replica (replication rule K11). */
        bool strict;
        bool migrates; /* a switchover is a live migration, if possible (groups/migration.c) */
        /* The remaining fields are masks of group indices. `with` and `apart` are symmetric. */
        /* Groups that must run on the same node as this group. The mask may include this group, but never
         * includes a group that runs everywhere. */
        uint64_t with;
        uint64_t follows; /* the subset of `with` that this group names itself, and thus depends on */
        uint64_t apart;   /* groups that never run on the same node as this group */
        uint64_t after;   /* groups that start before this group and stop after it */
        /* The groups that run on all nodes (`everywhere`) and that this group needs on its own node. This
         * group avoids the nodes on which any of them has failed. */
        uint64_t with_everywhere;
        /* A subset of `after`. This group is restarted when one of these groups restarts or moves
         * (groups/restart_with.c). */
        uint64_t restart_with;
        uint64_t
                stop_with; /* like the groups in `after`, these stop this group when an operator stops them */
};

enum cluster_arbiter_type { CLUSTER_ARBITER_ABSENT, CLUSTER_ARBITER_WEAK, CLUSTER_ARBITER_STRONG };

/* The parts of the configuration that the state machine needs. Nodes and groups are identified by their
 * indices. */
struct cluster_settings {
        uint8_t self;
        uint8_t node_count;
        char node_name[CLUSTER_NODES_MAX][CLUSTER_NAME_SIZE];
        uint32_t node_id[CLUSTER_NODES_MAX]; /* text_hash(node_name) */
        /* maximum total `load` of the groups on each node; 0: no limit */
        uint32_t capacity[CLUSTER_NODES_MAX];
        /* Mask of the nodes that begin in standby when they first join the cluster. */
        uint64_t initial_standby;
        uint8_t link_count;
        uint8_t slow_links; /* bit i: link i is a serial cable or a disk */
        struct timing timing;
        /* Length of one measurement period for the automatic tuning of the heartbeat interval and the failure
         * timeout (timing/delay_stats.h), normally TUNING_SAMPLE_INTERVAL. With tuning, `timing` holds only
         * the initial values. 0 turns the tuning off, so that `timing` applies unchanged. */
        span tuning_round;
        span tuning_min_dead; /* shortest failure timeout that automatic tuning may choose */
        /* The user has configured `tuning_min_dead`. The tuning then does not raise that minimum for groups
         * that restart slowly. */
        bool tuning_min_is_set;
        /* Set if the configuration file says nothing about the heartbeat timing. The timing is then tuned
         * automatically only under two conditions: the cluster was created with such a file, and all voters
         * run a release that supports the tuning. */
        bool tuning_by_default;
        span warn; /* a link that is silent for this long is reported as late */
        /* How long after the end of its lease a former owner might still answer for a virtual IP, if it has
         * not confirmed the stop (rule 29). 0: a failover does not wait for this. */
        span ungated_wait;
        span start_wait; /* how long a starting node waits for peers that it has never heard */
        /* Digest of the node names and the arbiter type in the configuration file. It identifies the cluster
         * if this node creates the cluster. */
        uint32_t members;
        uint64_t config;
        /* Highest feature level that this node supports; 0: the level of this release. The simulator sets it
         * to imitate other releases. */
        uint8_t feature_level;
        /* The type of the arbiter, which has a vote only while the number of voters is even. */
        enum cluster_arbiter_type arbiter;
        /* The arbiter is strong, but does not store the replicated state. This is the case for the fence
         * arbiter. */
        bool arbiter_stateless;
        uint32_t arbiter_id; /* digest that identifies the arbiter */
        /* A longer failure timeout that applies only to the arbiter, such as a slow disk; 0 if there is
         * none. */
        span arbiter_dead;
        uint64_t vacant;    /* bit i: index i belongs to no node in the configuration file */
        uint64_t fenceable; /* bit i: a fence device can power off node i */
        uint64_t unfencing; /* bit i: node i must be unfenced before it uses exclusive data */
        /* For each node, the base delay before it is fenced. With a weak arbiter, both sides of a partition
         * try to fence. They wait for different multiples of this delay, so that they do not power each other
         * off at the same time. */
        span fence_delay[CLUSTER_NODES_MAX];
        uint8_t group_count;
        struct cluster_group group[CLUSTER_GROUPS_MAX];
};
