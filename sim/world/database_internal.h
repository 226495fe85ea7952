/* The state of the simulated databases, shared by the model (database.c) and its checks
 * (database_invariants.c). */
#pragma once

#include "world/database.h"
#include "world/timeline.h"
#include "world/world_internal.h"

#define DATABASE_REPORT_RING_SIZE 32
#define SYNC_SET_HISTORY_SIZE     16

struct data_marker {
        bool exists;
        struct epoch epoch;
        uint32_t serial;
};

struct database_report {
        struct primary_report replicas;
        enum replica_data_state state;
        struct timeline_position position;
        bool is_primary;
        uint32_t lineage;
        uint32_t settled_revision; /* see struct cluster_event */
        struct epoch epoch;
        uint64_t incarnation; /* identifies the haven-core process that is to receive the report */
};

/* The database files on a node's disk. */
struct database_files {
        bool exists;
        struct timeline_position position;
        struct data_marker marker;
};

struct sim_database {
        struct sim_database_group *all; /* the group's databases on all nodes */
        uint8_t node;
        struct database_files data, backup;
        bool has_backup;
        /* A copy of data.marker that the node stores outside the database files. A mismatch shows that the
         * data was replaced (replication rule K7). */
        struct data_marker recorded_marker;
        /* The replication position that the node has recorded outside the database files. Data that is behind
         * this position was restored from a backup, even if its marker still matches. */
        struct timeline_position recorded_position;
        uint32_t recorded_lineage;
        bool is_unproven; /* the lineage has changed since the marker was recorded (rule 55) */
        bool is_reverted; /* the files and the records are those of a snapshot, and the node does not know it yet */
        /* Version of the replicated state that named this replica's primary. Older versions are ignored
         * (replication rule K8). */
        struct version upstream_version;
        /* The state of the database process. */
        bool is_primary;
        /* `epoch` is the epoch of the last promotion. `ended_epoch` is the last epoch in which this database
         * stopped being the primary. It is never promoted in that epoch again (replication rule K5). */
        struct epoch epoch, ended_epoch;
        uint64_t awaited;
        uint32_t catch_up_offset[WORLD_NODES_MAX];
        struct timeline_position confirmed[WORLD_NODES_MAX];
        uint32_t session_of[WORLD_NODES_MAX];
        int64_t last_confirmed_at[WORLD_NODES_MAX];
        uint32_t acknowledged;
        uint32_t session;  /* connection counter; confirmations of earlier connections are ignored */
        int64_t probed_at; /* time at which haven-data has first inspected the data */
        uint64_t probe_incarnation;
        int64_t busy_until; /* end of the current startup or rollback */
        /* haven-core's instructions to the database, in three stages: requested (wants_, wanted_), in transit
         * (sent_), and in effect (applied_). */
        bool wants_primary, sent_primary, applied_primary;
        struct epoch wanted_epoch, sent_epoch, applied_epoch;
        struct replication_instructions sent, applied;
        int64_t arrives_at;
        uint64_t sent_incarnation, applied_incarnation;
        bool start_reported;
        /* A ring buffer of the status reports that are in transit to haven-core. */
        struct database_report report[DATABASE_REPORT_RING_SIZE];
        uint32_t report_next;
        int64_t report_at, report_arrives;
};

/* The synchronous set in one version of the replicated state. */
struct sync_set_version {
        struct version version;
        uint64_t nodes;
};

struct sim_database_group {
        uint8_t group;
        struct sim_database database[WORLD_NODES_MAX];
        struct timeline_tree history;
        bool any_acked;                      /* some write has been acknowledged */
        struct timeline_position last_acked; /* the last acknowledged write */
        struct epoch newest;                 /* newest epoch in which any node's database was promoted */
        bool loss_accepted;                  /* an operator has accepted a loss of writes */
        /* A ring buffer of the synchronous sets in recent versions of the replicated state, as seen on any
         * node. */
        struct sync_set_version set[SYNC_SET_HISTORY_SIZE];
        uint32_t set_count;
        /* The synchronous set in the newest committed version of the replicated state. */
        struct sync_set_version committed_set;
        bool cut[WORLD_NODES_MAX][WORLD_NODES_MAX]; /* replication between two nodes is cut */
};

/* Defined in database.c. */
/* Returns whether the database files are missing, unmarked, valid or stale. Compares their marker and
 * position with those that the node has recorded separately (replication rule K7). */
enum replica_data_state sim_db_probe_data_state(const struct sim_database *db);

/* Defined in database_invariants.c. */
/* Records a promotion, and checks that the new primary has all acknowledged writes, unless an operator has
 * accepted their loss. */
void sim_db_check_promotion(struct world *w, const struct sim_database *db);
/* Checks that every member of the committed synchronous set has all acknowledged writes, so that a failover
 * would be safe at any moment. Data that was restored or replaced is exempt (replication rule K7). */
void sim_db_check_sync_set(struct world *w, const struct sim_database_group *all);
/* Records that the primary has acknowledged the writes up to offset `at`, and checks that no failover can
 * lose them (invariant I6). */
void sim_db_acknowledge_write(struct world *w, struct sim_database *db, uint32_t at);
/* Checks that commits do not wait for an asynchronous replica (replication rule K9). `waits` is the mask of
 * the replicas for which the primary on `node` waits. */
void world_check_awaited_replicas(struct world *w, uint8_t node, uint64_t waits);
