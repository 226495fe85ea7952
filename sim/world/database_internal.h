/* The state of the simulated databases, shared by the model (database.c) and its checks
 * (database_invariants.c). */
#pragma once

#include "world/database.h"
#include "world/timeline.h"

#define REPORTS_MAX           32
#define SYNC_SET_HISTORY_SIZE 16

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
        struct epoch epoch;
        uint64_t incarnation; /* `incarnation` of the core that receives the report */
};

/* The database files on a node's disk. */
struct database_files {
        bool exists;
        struct timeline_position position;
        struct data_marker marker;
};

struct sim_database {
        struct sim_database_group *all; /* all engines of the group */
        uint8_t node;
        struct database_files data, backup;
        bool has_backup;
        /* the marker that the node records separately from the data (K7) */
        struct data_marker recorded_marker;
        /* The replication position that the node has recorded. It detects a restored backup whose marker is
         * still current. */
        struct timeline_position recorded_position;
        struct version upstream_version; /* newest version by which the replica chose a primary (K8) */
        /* The state of the database process. */
        bool is_primary;
        /* `ended_epoch`: the last epoch that ended, which is never resumed (K5) */
        struct epoch epoch, ended_epoch;
        uint64_t awaited;
        uint32_t began[WORLD_NODES_MAX];
        struct timeline_position confirmed[WORLD_NODES_MAX];
        uint32_t session_of[WORLD_NODES_MAX];
        int64_t heard[WORLD_NODES_MAX];
        uint32_t acknowledged;
        uint32_t session;  /* connection counter; confirmations of earlier connections are ignored */
        int64_t probed_at; /* time at which haven-data has first inspected the data */
        uint64_t probe_incarnation;
        int64_t busy_until; /* end of the current startup or rollback */
        /* The core's instructions: as requested (`wants`), in transit (`sent`), and in effect (`applied`). */
        bool wants_primary, sent_primary, applied_primary;
        struct epoch wanted_epoch, sent_epoch, applied_epoch;
        struct replication_instructions sent, applied;
        int64_t arrives_at;
        uint64_t sent_incarnation, applied_incarnation;
        bool start_reported;
        /* Reports to the core. */
        struct database_report report[REPORTS_MAX];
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
        struct epoch newest;                 /* newest epoch in which an engine was the primary */
        bool loss_accepted;                  /* an operator has accepted a loss of writes */
        /* ring buffer of the sets in recent versions, from any node */
        struct sync_set_version set[SYNC_SET_HISTORY_SIZE];
        uint32_t set_count;
        struct sync_set_version committed_set;      /* the set in the newest committed version */
        bool cut[WORLD_NODES_MAX][WORLD_NODES_MAX]; /* replication between two nodes is cut */
};

/* database.c */
/* Returns the state of the engine's data, by comparing the data with the node's records (K7). */
enum replica_data_state sim_db_probe_data_state(const struct sim_database *e);

/* database_invariants.c */
/* Records a promotion, and checks that the new primary has all acknowledged writes, unless an operator has
 * accepted their loss. */
void sim_db_check_promotion(struct world *w, const struct sim_database *e);
/* Checks that every member of the committed synchronous set has all acknowledged writes, so that a failover
 * would be safe at any moment. Data that was restored or replaced is exempt (K7). */
void sim_db_check_sync_set(struct world *w, const struct sim_database_group *all);
/* Records that the primary has acknowledged the writes up to offset `at`, and checks I6 for them. */
void sim_db_acknowledge_write(struct world *w, struct sim_database *e, uint32_t at);
