/* Internal declarations of the PostgreSQL engine of haven-data. engine.h describes the interface that an
 * engine implements, and config/settings.h the configuration files. In identifiers, "owner" means the primary
 * that this node replicates from.
 *
 * The server always starts as a standby: standby.signal is created before each start, and again as soon as a
 * promotion has removed it. As a result, neither a reboot, nor PostgreSQL's systemd unit, nor PostgreSQL's
 * own restart after a process crash brings up a server that accepts writes. The only exception is in
 * config/limits.c. */
#pragma once

#include "base/path.h"
#include "database/postgresql/config/parser.h"
#include "database/role.h"

#include <libpq-fe.h>
#include <string.h>

#define PG_ROLE_DIGEST_SIZE       16
#define PG_VERSION_MIN            13
#define PG_VERSION_FAILOVER_SLOTS 17 /* The first version that synchronizes logical slots. */
#define PG_REPLICATION_USER       "haven_replica"
/* Followed by the node name, this is a replica's application_name. */
#define PG_STANDBY_PREFIX        "haven-"
#define PG_SLOT_PREFIX           "haven_"
#define PG_HBA_FILE              "haven_hba.conf"
#define PG_UNMANAGED_MARKER_FILE "haven.foreign"
/* A synchronous_standby_names that no replica matches, so that no commit is acknowledged. */
#define PG_SYNC_NAMES_BLOCK_ALL "FIRST 1 (\"-\")"
#define PG_PATH_SIZE            (DATA_PATH_SIZE + 512)
#define PG_WAL_NAME_SIZE        64
#define PG_WARNING_SIZE         300
/* Flag file in a database's directory. It shows that the GiST indexes of the UNLOGGED tables must be rebuilt
 * (storage/unlogged_tables.c). */
#define PG_REINDEX_FILE "pgsql_tmp.haven-reindex"

/* Values of PostgreSQL's "Database cluster state" in global/pg_control. */
#define PG_STATE_SHUT_DOWN     1 /* Shut down cleanly as a primary. */
#define PG_STATE_IN_PRODUCTION 6

/* The locations of the server's programs and files. */
struct pg_installation {
        int version; /* Major version, such as 15; 0 if there are neither data nor programs. */
        char bin_dir[DATA_PATH_SIZE];     /* Directory of the executables; "" if none was found. */
        char config[DATA_PATH_SIZE + 32]; /* The user's postgresql.conf. */
        char log[DATA_PATH_SIZE + 64];
        char passfile[DATA_PATH_SIZE + 32];
};

/* The output of pg_controldata. */
struct pg_control_data {
        bool valid;
        uint64_t system_id; /* Database system identifier. */
        uint32_t next_oid;
        uint64_t checkpoint;
        uint32_t timeline; /* Timeline of `checkpoint`. */
        /* Minimum recovery point; 0 if the data is consistent or needs only its own WAL. */
        uint64_t min_recovery_lsn;
        uint32_t min_recovery_timeline;
        bool in_production; /* The server has not been shut down cleanly. */
        uint32_t max_connections, max_workers, max_wal_senders, max_prepared_xacts, max_locks;
        bool wal_minimal;
};

/* The running server, according to postmaster.pid. */
struct pg_postmaster {
        bool starting;           /* The server has not finished its start. A shutdown does not change this. */
        pid_t pid;               /* 0 if no server is running on this directory. */
        bool has_orphans;        /* The postmaster has exited, but some of its children have not. */
        uint64_t orphaned_at;    /* When that was first seen; 0 while a single-user server has the data. */
        uint64_t stopping_since; /* When the PID file was first seen to report a shutdown, or 0. */
        uint16_t port;
        char socket_dir[DATA_PATH_SIZE]; /* Directory of the Unix socket. */
};

/* The state of the local server, as returned by the last status query (query_server_state()). */
struct pg_server_state {
        bool responsive;      /* The server responded. */
        bool in_recovery;     /* The server is a standby, with or without a primary. */
        bool managed;         /* The server runs with haven's settings. */
        bool waiting_for_wal; /* The server has replayed all WAL that it has, and is waiting for more. */
        bool streaming;
        bool paused;                  /* Replay is paused. */
        bool delaying;                /* Replay is waiting for recovery_min_apply_delay. */
        uint32_t delay;               /* recovery_min_apply_delay in seconds. */
        char sender_host[64];         /* Address of the server from which WAL is streamed. */
        uint64_t last_message_age_ms; /* Time since the last message from `sender_host`. */
        uint64_t position, replayed;
        bool at_record_boundary; /* No WAL record is partly flushed. */
        char sync_names[4096], conninfo[2048], start_time[40];
        char reload_time[40]; /* When the server last read its configuration. */
};

/* Warnings, in the order in which the status shows them. */
enum pg_warning {
        PG_WARN_CANNOT_PROMOTE,
        PG_WARN_CONFIG_INVALID,
        PG_WARN_RESTART_NEEDED, /* A setting needs a restart. Not included in the status text. */
        /* The configuration differs from the primary's. Not included in the status text. */
        PG_WARN_CONFIG_MISMATCH,
        PG_WARN_UNSAFE_COMMITS,
        PG_WARN_ARCHIVE,
        PG_WARN_ARCHIVE_GAP,
        PG_WARN_UNLOGGED,
        PG_WARN_REINDEX,
        PG_WARN_COLLATION,
        PG_WARN_OVERRIDDEN,
        PG_WARN_SLOTS_STALE,
        PG_WARN_SLOTS_MISSING,
        PG_WARN_SLOTS_BOUND,
        PG_WARN_SLOTS_LOST,
        PG_WARNING_COUNT
};

enum pg_archive_mode { PG_ARCHIVE_ON, PG_ARCHIVE_OFF, PG_ARCHIVE_ALWAYS };

struct pg_archive_state {
        /* The node from which this node last replicated, as a bit mask. After a promotion, that is the former
         * primary, which may have unarchived WAL. 0 once that node has returned. */
        uint64_t former_primary;
        uint64_t gap_warning_due;
        /* The value of archive_mode in the user's configuration files; assumed to be on until they are
         * read. */
        enum pg_archive_mode mode;
        char name[PG_WAL_NAME_SIZE]; /* The file for which archive_command ran last. */
        char error[160];             /* Error of the last run of archive_command; "" if it succeeded. */
        uint64_t started_at, due;    /* Start times of the last and the next run of archive_command. */
        /* A timeline whose number the primary uses for different WAL; 0 if there is none. */
        uint32_t conflicting_timeline;
        /* At the last check, the spool directory had WAL files that are waiting to be archived. */
        bool spooled;
        bool copying; /* More unarchived WAL files must be copied to the spool directory. */
};

struct pg_unlogged_state {
        /* Digest of the file numbers of all UNLOGGED relations at the last scan, used to detect changes. */
        uint32_t digest;
        uint64_t scan_due, names_due;
        PGconn *reindex_conn; /* Connection of the running REINDEX; NULL if there is none. */
        char reindex_file[PG_PATH_SIZE];
};

/* The user's configuration files (config/settings.c). */
struct pg_config_files {
        struct pg_conf conf;
        bool validated; /* PostgreSQL has validated the files whose digest is `digest`. */
        uint32_t digest;
        char error[DATA_TEXT_SIZE]; /* "" if the files are valid. */
        /* When to validate invalid files again even if they are unchanged. The cause of the error can lie
         * outside the files, such as a missing locale. */
        uint64_t revalidate_at;
        bool blocks_reload; /* `error` is of a kind that makes PostgreSQL reject a whole reload. */
        /* haven's configuration files have been regenerated since the user's files last changed. */
        bool generated;
        bool reload_due;
        int hba_error;            /* Result of the last pg_hba_write(); an error if negative. */
        uint32_t reported_digest; /* Digest of the list of overrides that was last logged as an event. */
};

enum pg_limits_phase {
        PG_LIMITS_IDLE,
        /* The server is being promoted, and will then be restarted to lower max_connections or a similar
         * limit. */
        PG_LIMITS_PROMOTING,
        PG_LIMITS_STOPPING,
        PG_LIMITS_LAUNCHING, /* The new postmaster has not written its PID file yet. */
        PG_LIMITS_STARTING
};

struct pg_limits_state {
        enum pg_limits_phase phase;
        struct epoch epoch; /* Epoch of the promotion. */
        /* Digest of the configuration files with which the last restart was attempted; 0 once a restart has
         * succeeded. */
        uint32_t attempted_digest;
        /* Earliest time at which a replica is restarted again because it runs with max_connections or a
         * similar limit above the configured value. */
        uint64_t restart_not_before;
};

struct pg_readiness {
        uint64_t files_due, tls_due, compare_due;
        /* pg_server_state.reload_time at the last comparison with the primary. */
        char compared_reload_time[40];
        char tls_error[DATA_TEXT_SIZE];
};

/* The private state of the PostgreSQL engine (data_context.engine_state). Times are from data_now_ms(). */
struct pg_engine {
        struct pg_config_files files;
        struct pg_limits_state limits;
        struct pg_readiness readiness;
        struct pg_installation install;
        /* Cached output of pg_controldata. Invalidated in each loop iteration while the server is running. */
        struct pg_control_data control;
        struct pg_postmaster postmaster;
        struct pg_server_state state;
        PGconn *conn;             /* Connection to the local server; NULL if there is none. */
        uint64_t conn_kept_until; /* Until then, `conn` is not replaced for being slow. */
        uint32_t conn_patience_ms;
        PGconn *checkpoint_conn; /* Second connection, for a checkpoint that runs in the background. */
        bool checkpoint_verifies_sync;

        uint8_t primary_at_start; /* The primary for which the starting server is configured. */
        /* When haven started the server; 0 if it did not, or once the server has responded. */
        uint64_t started_at;
        pid_t stopping_pid; /* The process that was told to shut down. */
        /* When the shutdown and the checkpoint before it began; 0 if not yet. */
        uint64_t stop_started_at, checkpoint_started_at;
        int starts_failed;

        /* Synchronous replication (replication/synchronous.c). */
        /* Commits are known to honor synchronous_standby_names; see the top of replication/synchronous.c. */
        bool sync_enforced;
        uint64_t requested_sync_nodes; /* The nodes of the last pg_set_sync_replicas(). */
        bool sync_requested;           /* `requested_sync_nodes` is valid. */
        uint64_t sync_nodes;           /* The nodes that commits are known to wait for. */
        uint64_t chosen_sync_nodes;    /* The replicas that pg_update_sync_set() has last put in the list. */
        uint64_t sync_slots_due; /* When synchronized_standby_slots is next checked for outside changes. */
        /* Replicas that were allowed to become synchronous (d->desired.may_join) in the previous loop
         * iteration. */
        uint64_t joining;
        /* The last value of synchronous_standby_names that every WAL sender is known to have read. */
        char verified_sync_names[4096];
        /* For each replica, the position at which commits began to wait for it. Once it has flushed that
         * position, it has every acknowledged commit. */
        uint64_t sync_start_lsn[DATA_NODES_MAX];
        uint64_t last_reply_at[DATA_NODES_MAX]; /* When each replica last sent a reply. */
        char reply_timestamp[DATA_NODES_MAX][48];

        /* A WAL position that the data is known to have reached, used to detect a restored backup. It is
         * saved in the state file, together with `replacing` and `sync_enforced_for`. */
        uint64_t position;
        bool rewound;   /* The latest resynchronization was a rewind. */
        bool replacing; /* A rewind or deletion is incomplete, so no server may be started on the data. */
        char sync_enforced_for[40];

        /* For measuring the lag: a WAL position that is not replayed yet, and the time at which it was
         * received. */
        uint64_t lag_sample_lsn, lag_sample_at;
        uint64_t position_saved_at, position_next;
        bool position_verified;
        bool post_promotion_done; /* The replication role, slots and checkpoint after a promotion are done. */
        char role_digest[PG_ROLE_DIGEST_SIZE]; /* The replication role as haven last defined it. */
        uint64_t role_check_due;
        bool needs_restart;               /* The server must be stopped and started again. */
        char query_error[DATA_TEXT_SIZE]; /* Why the server cannot be queried. */
        uint64_t housekeeping_due, divergence_check_due, durability_check_due;
        uint64_t slots_due; /* Time at which the replication slots are next compared with the primary's. */
        uint64_t housekeeping_not_before; /* Nonurgent work is deferred until this time after a promotion. */
        /* haven turns wal_init_zero off when it starts the server. This is the time at which the user's value
         * is restored; UINT64_MAX once that is done. */
        uint64_t wal_init_zero_due;
        /* When the server last ran, haven's marker file proved that the data was a valid copy
         * (DATA_REPLICA_VERIFIED). */
        bool data_verified;
        /* The data was a valid copy before pg_rewind ran, so it is marked as valid again once the server is
         * consistent. */
        bool verified_before_rewind;
        bool diverged; /* The data must be rewound before it can replicate. */
        /* The data may be deleted: the primary has all of it, except the WAL after `divergence_lsn`. */
        bool redundant;
        bool needs_clone;     /* The data can neither replicate nor be rewound, and needs a new copy. */
        bool installing_copy; /* The new copy is complete, and is being moved into place. */
        struct {
                dev_t device;
                uint64_t bytes;
        } space_shortage[32]; /* The space that was missing on each disk in the last attempt at a copy. */
        /* Number of disks that lacked space; may exceed the size of `space_shortage`. */
        size_t space_shortage_count;
        uint64_t last_position; /* Position of the server when it last ran. */
        /* Position at which the local WAL diverges from the primary's; UINT64_MAX if it does not, 0 if
         * unknown. */
        uint64_t divergence_lsn;
        /* The WAL position at which replay is stuck although more WAL has been received, and since when. */
        uint64_t stuck_lsn, stuck_since;
        /* The primary to which `divergence_lsn`, `diverged` and `redundant` refer. */
        uint8_t compared_primary;

        char warning[PG_WARNING_COUNT][PG_WARNING_SIZE]; /* "" means no warning. */
        /* config/durability.c has checked the settings since the server last read them. */
        bool durability_checked;
        struct pg_archive_state archive;
        struct pg_unlogged_state unlogged;
        char saved_dir[PG_PATH_SIZE]; /* The directory of the last pg_save_config_and_wal(). */
        bool save_incomplete;         /* The last pg_save_config_and_wal() failed. */
};

static inline struct pg_engine *pg_get_engine(const struct data_context *d)
{
        return d->engine_state;
}

/* A libpq connection parameter. The libpq wrappers that follow (sql.c) wait for at most `ms` milliseconds. */
struct pg_connect_option {
        const char *name, *value;
};
/* Makes pg_connect() and pg_query() fail at once instead of waiting while `fd` is readable; -1 turns this
 * off. Used for queries to other nodes, so that a slow node does not delay a message from haven-core. */
void pg_set_interrupt_fd(int fd);
/* Returns true while that descriptor is readable. A failure then says nothing about the other node. */
bool pg_is_interrupted(void);
/* Connects to a server. `options` ends with a NULL name. Returns NULL with a message in `why` on failure. */
PGconn *pg_connect(const struct pg_connect_option *options, uint32_t ms, char *why, size_t why_size);
/* The two halves of pg_connect(). pg_finish_connect() frees the connection on failure. */
PGconn *pg_begin_connect(const struct pg_connect_option *options);
PGconn *pg_finish_connect(PGconn *conn, uint32_t ms, char *why, size_t why_size);
bool pg_is_connecting(const PGconn *conn);
/* Returns false if the attempt has neither succeeded nor failed yet. For a Unix socket, the call can be repeated. */
bool pg_wait_for_connect(PGconn *conn, uint32_t ms);
/* Like pg_connect(), and copies the SQLSTATE of an error to `state`; "" if the error has none. */
PGconn *pg_connect_with_state(const struct pg_connect_option *options, uint32_t ms, char *why,
                              size_t why_size, char state[static 6]);
/* Pass as `n` to use the simple query protocol, which replication connections require. */
#define PG_SIMPLE_QUERY (-1)
/* Runs a statement with `n` parameters and returns its last result, which the caller frees with PQclear().
 * Returns NULL after a timeout or an error, or if `conn` is NULL. `state`, which may be NULL, receives the
 * SQLSTATE of an error. */
PGresult *pg_query(PGconn *conn, uint32_t ms, const char *sql, int n, const char *const *values,
                   char state[6]);
/* Returns the last result of the statement in progress, even an error, or NULL after a timeout. */
PGresult *pg_wait_for_result(PGconn *conn, uint32_t ms);
/* Like pg_select(), but returns only whether the statement has succeeded. */
bool pg_execute(PGconn *conn, const char *sql);
/* Returns "" for SQL NULL or a missing value. */
const char *pg_get_string(const PGresult *result, int row, int column);
uint64_t pg_get_number(const PGresult *result, int row, int column);

static inline bool pg_get_bool(const PGresult *result, int row, int column)
{
        return pg_get_string(result, row, column)[0] == 't';
}

/* Returns the first row whose first column is `name`, or -1. */
static inline int pg_find_row(const PGresult *result, const char *name)
{
        for (int i = 0; i < PQntuples(result); i++)
                if (strcmp(pg_get_string(result, i, 0), name) == 0)
                        return i;
        return -1;
}
/* Like pg_query(), without parameters and with the usual time limit. */
static inline PGresult *pg_select(PGconn *conn, const char *sql)
{
        return pg_query(conn, DATA_TIMEOUT_MS, sql, 0, nullptr, nullptr);
}

/* Frees a result when its variable goes out of scope, as in base/cleanup.h. */
#define auto_pqclear __attribute__((cleanup(pg_cleanup_result)))
static inline void pg_cleanup_result(PGresult **result)
{
        PQclear(*result);
}

/* Likewise for a connection. */
#define auto_pqfinish __attribute__((cleanup(pg_cleanup_connection)))
static inline void pg_cleanup_connection(PGconn **conn)
{
        PQfinish(*conn);
}
/* Copies the first line of the connection's error message, without the severity. */
void pg_copy_error_message(const PGconn *conn, char *to, size_t size);
/* Appends name='value' to a connection string, escaping backslashes and quotes. */
void pg_conninfo_add(char *to, size_t size, const char *name, const char *value);

/* Locates the server's programs, configuration and log (installation.c). */
void pg_find_installation(struct data_context *d);
/* Returns true if the programs that were found can run the local data. Otherwise sets the status text. */
bool pg_check_program_version(struct data_context *d);
void pg_control_read(struct data_context *d);
void pg_read_pid_file(struct data_context *d);
/* Kills the children that have outlived their postmaster by several seconds. A busy or hung child does not notice that
 * exit, and keeps the next server from starting. */
void pg_kill_lingering_orphans(struct data_context *d);
/* Returns the major version in PG_VERSION, or 0 if there is no data. */
int pg_data_version(const struct data_context *d);
bool pg_has_data(const struct data_context *d);
/* Returns 0 if the data directory is missing, is empty or contains a database. Otherwise returns a positive
 * errno, which is ENOTEMPTY for other contents. */
int pg_check_data_dir(const struct data_context *d);
/* Returns true and sets the status text if the server is stopped and pg_check_data_dir() reports an error.
 * The caller must then return DATA_STEP_FAILED. */
bool pg_report_unusable_data_dir(struct data_context *d);
/* Returns true if the stopped database has never been used, meaning that no object was created after
 * initdb. */
bool pg_is_unused_database(const struct data_context *d);
/* Runs a program, waits for it, and captures its standard output. Returns false if it fails or takes longer
 * than `ms`. */
bool pg_run_and_capture(char *const argv[], char *to, size_t size, uint32_t ms);

/* Parameters and configuration files (config/settings.c). */
/* Reads the value of the parameter `name` with which the server would start, by running `postgres -C`. */
bool pg_read_startup_parameter(struct data_context *d, const char *name, char *to, size_t size);
/* Returns the port of the server, even if it is not running. */
uint16_t pg_port(const struct data_context *d);
/* Changes a parameter of the running server and reloads it. A NULL `value` restores the user's value. Returns
 * false and sets the status text on failure. */
bool pg_set_parameter(struct data_context *d, const char *name, const char *value);
/* Copies a line of pg_hba.conf, making the file names that are relative to `directory` absolute. */
void pg_hba_resolve_paths(const char *line, const char *directory, char *to, size_t size);
bool pg_create_standby_signal(const struct data_context *d); /* Creates and syncs standby.signal. */
bool pg_passfile_write(struct data_context *d);

/* Starting and stopping (server.c). */
/* Starts a standby; DATA_STEP_PENDING until it responds. */
enum data_step_result pg_start_standby(struct data_context *d);
bool pg_can_resume(struct data_context *d); /* See struct data_engine. */
/* DATA_STEP_PENDING until the server has exited, then DATA_STEP_DONE. */
enum data_step_result pg_stop_server(struct data_context *d);
/* Returns true if a server that is shutting down has written its shutdown checkpoint and sent all WAL to its
 * replicas. Its process may still exist. */
bool pg_is_shutdown_complete(const struct data_context *d);

/* The restart after a promotion that applies a lowered value of max_connections or a similar limit
 * (config/limits.c). */
/* Decides whether the server is restarted after its promotion to apply a lowered limit, such as
 * max_connections. Call this immediately before the promotion. */
void pg_limits_plan_restart(struct data_context *d);
/* Returns true while the new primary is being restarted to lower max_connections or a similar limit. The
 * engine then does not query the server, and must call pg_limits_continue_restart() instead of its normal
 * step. */
bool pg_limits_is_restarting(const struct data_context *d);
void pg_limits_before_inspect(struct data_context *d);
void pg_limits_after_inspect(struct data_context *d);
enum data_step_result pg_limits_continue_restart(struct data_context *d);

/* Applies changes in the user's configuration files to the running server. With `thorough`, also warns about
 * anything that would fail at the next restart or promotion (config/readiness.c). */
void pg_readiness_check(struct data_context *d, bool thorough);
/* Returns true if the server would start with the user's current files. Otherwise stores the reason in
 * `why`. */
bool pg_config_allows_start(struct data_context *d, char why[static DATA_TEXT_SIZE]);

/* Implements data_engine.check_config() (config/check.c). */
void pg_check_config(struct data_context *d);

/* Synchronous replication (replication/synchronous.c). */
/* Builds the value of synchronous_standby_names for `nodes`. Each node gets a different position than in the
 * current list. A WAL sender reports its position as its priority, which then shows whether it has read the
 * new list. For an empty set, the value is "", or PG_SYNC_NAMES_BLOCK_ALL with the setting
 * synchronous-strict. */
void pg_sync_names_build(const struct data_context *d, uint64_t nodes, char *to, size_t size);
/* Returns the nodes that a value of synchronous_standby_names names. */
uint64_t pg_sync_names_parse(const struct data_context *d, const char *list);
/* Queries the state of the replicas, and fills in `waits`, `complete`, `answers`, `reported_replicas` and
 * `replica` of d->observed. */
void pg_inspect_replicas(struct data_context *d);
/* Ends the connections of unresponsive and asynchronous replicas. Called before a shutdown. */
void pg_disconnect_slow_replicas(struct data_context *d);
/* Starts a checkpoint in the background. Set `proves` if synchronous_standby_names has just become nonempty.
 * The completion of the checkpoint then proves that commits honor the setting (see
 * replication/synchronous.c), and sets pg->sync_enforced. */
void pg_start_checkpoint(struct data_context *d, bool proves);
/* Takes one step toward making commits and the consumers of failover slots wait for `nodes`. Returns true once that is in effect. */
bool pg_set_sync_replicas(struct data_context *d, uint64_t nodes);

/* Connect to the server of another node as the replication role (replication/divergence.c). Return NULL with
 * a message in `why` on failure. */
PGconn *pg_connect_to_node(struct data_context *d, uint8_t node, bool replication, char *why,
                           size_t why_size);
PGconn *pg_connect_to_primary(struct data_context *d, bool replication, char *why, size_t why_size);
void pg_build_primary_conninfo(const struct data_context *d, char *to, size_t size);
/* The result of comparing this replica with the primary. */
enum pg_compare_result {
        PG_COMPARE_UNAVAILABLE, /* The comparison is not possible now; the status text has the reason. */
        PG_COMPARE_NOT_READY,   /* The primary's promotion or the replay of the local WAL is not complete. */
        PG_COMPARE_CAN_STREAM,  /* The primary can send the WAL that the replica needs. */
        PG_COMPARE_DIVERGED,    /* The replica has WAL that the primary does not have. */
        /* The primary uses the replica's timeline number for different WAL, which pg_rewind cannot detect. */
        PG_COMPARE_TIMELINE_CONFLICT,
        PG_COMPARE_WAL_REMOVED,       /* The primary no longer has the WAL that the replica needs. */
        PG_COMPARE_SYSTEM_ID_DIFFERS, /* The primary has a different system identifier. */
};
enum pg_compare_result pg_check_divergence(struct data_context *d);
/* Repairs a replica that cannot start because of timeline history files that it has received from the
 * primary. PostgreSQL refuses to start if the newest history branched off before the replica's last
 * checkpoint. The function deletes those files, so that the server can start and then be rewound. If the data
 * may exist on no other node, it requests a new copy instead. Returns true if it did either. */
bool pg_repair_timeline_history(struct data_context *d);

/* Resynchronization (replication/resync.c). */
/* Takes one step toward replacing the data with a full copy of the primary's, which is made next to the old
 * data. The server is stopped only to move the copy into place. Returns DATA_STEP_DONE when that is done. */
enum data_step_result pg_clone_from_primary(struct data_context *d);
/* Takes one step toward rewinding the data to where the histories diverge. Returns DATA_STEP_DONE when the
 * server can replicate. If the rewind fails, requests a new copy. */
enum data_step_result pg_run_rewind(struct data_context *d);
/* Cancels a running pg_basebackup whose copy is no longer needed. Returns false while the caller must wait
 * for a job to exit. */
bool pg_clone_cancel(struct data_context *d);
/* Deletes the files left by an abandoned pg_basebackup or by replaced data. Called periodically while the
 * server runs. */
void pg_clone_cleanup(struct data_context *d);

/* Replication slots for the other nodes (replication/slots.c). A replica has these slots too, so that they
 * already exist when it is promoted; until then, they retain no WAL. */
void pg_slot_name(const struct data_context *d, uint8_t node, char *to, size_t size);
void pg_slots_maintain(struct data_context *d);
bool pg_slot_create(PGconn *conn, const char *name, bool reserve_wal);
void pg_slot_drop(PGconn *conn, const char *name);

/* Copies the user's physical replication slots from the primary to a replica, and reports stale and missing
 * slots (replication/user_slots.c). */
void pg_user_slots_maintain(struct data_context *d);

/* The phases of the primary role (replication/primary.c). */
enum data_step_result pg_prepare_primary(struct data_context *d);
enum data_step_result pg_promote(struct data_context *d);
enum data_step_result pg_update_sync_set(struct data_context *d);
enum data_step_result pg_serve(struct data_context *d);

/* Checks the settings that affect the durability of commits (config/durability.c). Without `thorough`, runs
 * only the urgent checks. */
void pg_check_durability(struct data_context *d, bool thorough);

/* Sets a warning, and logs an event if it is new (warnings.c). */
void pg_set_warning(struct data_context *d, enum pg_warning kind, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
void pg_clear_warning(struct data_context *d, enum pg_warning kind);
/* Passes the warnings that need an administrator's attention to haven-core. Called in every loop
 * iteration. */
void pg_warnings_report(struct data_context *d);
/* Sets the status text to `state`, followed by all warnings. */
void pg_set_status_with_warnings(struct data_context *d, const char *state);
/* A list of names for a warning, such as "a, b and 3 more". */
struct pg_name_list {
        char text[200];
        unsigned int omitted;
};
void pg_name_list_add(struct pg_name_list *names, const char *name);
const char *pg_name_list_format(const struct pg_name_list *names, char to[static PG_WARNING_SIZE]);
/* Sets the warning to "SUBJECT: NAMES", or clears it if the list is empty. */
void pg_set_list_warning(struct data_context *d, enum pg_warning kind, const char *subject,
                         const struct pg_name_list *names);

/* File helpers (storage/files.c). Those that build a path return `to`; those that return int return 0 or a
 * negative errno. */
/* Builds the path of `file` in the data directory. */
char *pg_data_path(const struct data_context *d, const char *file, char to[static PG_PATH_SIZE]);
/* Likewise, in a buffer that is valid until the end of the enclosing block. */
#define PG_DATA_PATH(d, file) pg_data_path(d, file, (char[PG_PATH_SIZE]){0})
/* Likewise for one of PostgreSQL's programs. */
#define PG_PROGRAM_PATH(d, name) ((char *)PATH_FORMAT("%s/%s", pg_get_engine(d)->install.bin_dir, name))
/* Builds the path of a sibling of the data directory, by appending "." and `suffix` to the directory's
 * path. Uses the directory of the state file if nothing can be created next to the data directory. */
char *pg_path_outside_data_dir(const struct data_context *d, const char *suffix,
                               char to[static PG_PATH_SIZE]);
/* Returns true only if the file is known not to exist. */
bool pg_is_file_absent(const char *path);
int pg_touch_file(const char *path);
int pg_make_directory(const char *path);
int pg_copy_file(const char *from, const char *to);
/* Reads the server's shutdown state (PG_STATE_*) and the position of the last checkpoint from
 * global/pg_control. */
int pg_read_cluster_state(const struct data_context *d, uint32_t *ret_state, uint64_t *ret_checkpoint);

/* A WAL segment file (storage/wal.c). */
struct pg_wal_segment {
        uint32_t timeline;
        uint64_t start, size;
};
/* Describes the segment `name`. Returns false if the file is not a WAL segment, or has not been written
 * yet. */
bool pg_wal_read_segment_info(const char *directory, const char *name, struct pg_wal_segment *ret_segment);
/* Returns true if the server has continued with the next segment of the same timeline. */
bool pg_wal_segment_is_complete(const char *directory, const char *name);
/* Copies the used pages of a segment, starting with the page that contains `from`, into a sparse file. */
int pg_wal_copy_segment_tail(const char *source, const struct pg_wal_segment *segment, uint64_t from,
                             const char *target);
/* Returns the position up to which two timelines share their WAL, given their history files; UINT64_MAX if
 * they share all of it. */
uint64_t pg_history_find_divergence(const char *ours, uint32_t our_timeline, const char *theirs,
                                    uint32_t their_timeline);

/* Flag files in the data directory that record where the data came from (storage/preserve_data.c). */
enum pg_marker {
        /* The server was a primary outside haven's control, so its history cannot be trusted. */
        PG_MARKER_RAN_UNMANAGED,
        /* The data may exist on no other node: it predates haven, was restored from a backup, or has commits
         * that no replica has confirmed. */
        PG_MARKER_UNREPLICATED_DATA,
        /* The server has been promoted, and other nodes may not know its timeline. Before it replicates
         * again, its history must be compared with the primary's. */
        PG_MARKER_PROMOTED,
        /* haven is promoting the server. A missing standby.signal therefore does not mean that the server ran
         * outside haven's control. */
        PG_MARKER_PROMOTING,
        PG_MARKER_COUNT
};
bool pg_has_marker(const struct data_context *d, enum pg_marker mark);
int pg_create_marker(const struct data_context *d, enum pg_marker mark);
void pg_remove_marker(const struct data_context *d, enum pg_marker mark);
/* Creates a marker that keeps haven from deleting the data. A failure is reported as data_file_error(). */
void pg_protect_data(const struct data_context *d, enum pg_marker mark);
bool pg_has_run_unmanaged(const struct data_context *d);
/* Returns true if the data may exist on no other node. If such data cannot replicate as it is, the whole data
 * directory is kept instead of being rewound or deleted. */
bool pg_may_have_unreplicated_data(const struct data_context *d);
/* Returns true if pg_wal still has all the WAL after `fork`, the position at which the local WAL diverges
 * from the primary's. pg_save_config_and_wal() can then save everything that only this node has. */
bool pg_can_save_diverged_wal(const struct data_context *d, uint64_t fork);
/* Saves the configuration files and the WAL after `fork` in pg->saved_dir. Returns false and sets the status
 * text on failure. */
bool pg_save_config_and_wal(struct data_context *d, uint64_t fork);

/* Preservation of UNLOGGED tables (storage/unlogged_stash.c). The functions return false and set the status
 * text on failure. */
/* Saves the files of the UNLOGGED tables, which a start as a standby would delete. Call this before a
 * start. */
bool pg_unlogged_stash(struct data_context *d, uint32_t state, uint64_t checkpoint);
/* Puts the saved files of the UNLOGGED tables back. Call this immediately before the promotion. */
bool pg_unlogged_restore(struct data_context *d);
/* Removes the saved files of the UNLOGGED tables. Call this when recovery has ended. */
bool pg_unlogged_remove_stash(struct data_context *d);
/* Discards the saved files of the UNLOGGED tables once replication has made them outdated. Call this on a
 * running standby. */
void pg_unlogged_expire_stash(struct data_context *d);
/* pg_for_each_database() calls `visit` for the directory of each database in each tablespace. It stops at the
 * first nonzero result, and returns that result. */
typedef int pg_database_visitor(const char *directory, void *user);
int pg_for_each_database(const struct data_context *d, pg_database_visitor *visit, void *user);
/* Lists the file numbers of the unlogged relations in a database directory, in sorted order. The caller frees
 * the list. Returns 0 or a negative errno. */
[[nodiscard]] int pg_unlogged_list(const char *directory, unsigned long **ret_numbers, size_t *ret_count);

/* Updates the warning that lists the UNLOGGED tables (storage/unlogged_tables.c). */
void pg_unlogged_update_warning(struct data_context *d);
/* Continues the background REINDEX of the GiST indexes of UNLOGGED tables. With `search`, also looks for a
 * database that needs such a REINDEX. */
void pg_unlogged_reindex(struct data_context *d, bool search);

/* WAL that a former primary has not archived (storage/wal_archive.c). */
/* Saves the unarchived WAL files in a spool directory before the server is started. `state` is the PG_STATE_*
 * value from global/pg_control. Sets *ret_any if the spool has files. These can be hard links to WAL
 * segments, so the server must then not recycle segments. Returns false and sets the status text on
 * failure. */
bool pg_archive_spool_unarchived_wal(struct data_context *d, uint32_t state, bool *ret_any);
/* Hands the unarchived WAL files in the spool directory back to the server's own archiver. Call this before
 * the promotion. */
void pg_archive_requeue_spooled(const struct data_context *d);
/* Takes one step toward moving the spool directory, which holds unarchived WAL files, out of the data
 * directory. Call this before pg_wal is overwritten or replaced. */
enum data_step_result pg_archive_move_spool_out_of_datadir(struct data_context *d);
/* Clears the .ready files that a rewind has copied from its source, which archives those segments itself.
 * Does nothing with archive_mode = always. */
void pg_archive_after_rewind(const struct data_context *d);
/* Returns false while archive_command is running. Terminates the command if it takes too long. */
bool pg_archive_is_idle(struct data_context *d);
void pg_archive_maintain(struct data_context *d, bool thorough);
/* Replaces %p, %f and %% in an archive_command. */
void pg_archive_expand_command(const char *command, const char *name, char *to, size_t size);

/* Saves pg->position, pg->replacing and pg->sync_enforced_for in the state file (postgresql.c). */
void pg_save_engine_state(struct data_context *d);
/* Returns true if the running server has no user objects, as after installing the package. On a standby, the
 * function also requires that no user object was ever created, as shown by the next OID of the last
 * checkpoint. */
bool pg_has_no_user_objects(struct data_context *d);

/* Sessions in the local server (connection.c). Their commits do not wait for any replica. */

/* Runs the first query of an inspection on pg->conn, which it opens if needed. Returns NULL with a message in
 * pg->query_error on failure. */
PGresult *pg_poll_server(struct data_context *d, const char *sql);
void pg_disconnect(struct data_context *d);
/* Opens a further session. Returns NULL with a message in `why` on failure. */
PGconn *pg_connect_local(const struct data_context *d, const char *database, char *why, size_t why_size);

/* The hang probe, and the sessions that delay a promotion or a shutdown (sessions.c). */

/* Implement probe(), kill_blocking_sessions() and end_client_sessions() of struct data_engine. */
bool pg_probe_server(struct data_context *d, char error[static DATA_WARNING_SIZE]);
unsigned pg_kill_blocking_sessions(struct data_context *d);
unsigned pg_end_client_sessions(struct data_context *d);
/* Returns true if the server is in recovery, even if it refuses connections. */
bool pg_has_startup_process(struct data_context *d);
/* Terminates the WAL senders of clients outside the cluster, which a shutdown would wait for. Called during a
 * shutdown. */
void pg_kill_external_wal_senders(struct data_context *d);

/* The environment of PostgreSQL and of its archive and restore commands (environment.c). */

/* Returns the variables to add to those of the unit (unit.h), or NULL. They are valid until the next call. */
char *const *pg_build_environment(const struct data_context *d, bool for_postmaster);
/* Returns true, and sets `text` to a notice, if Debian's pg_ctl.conf has options. */
bool pg_find_pg_ctl_options(const struct data_context *d, char text[static DATA_TEXT_SIZE]);
/* Creates the missing directories for sockets and statistics. The server reports those that stay missing. */
void pg_create_runtime_directories(const struct data_context *d);

/* The phases of the replica role (replication/replica.c). */
enum data_step_result pg_demote(struct data_context *d);
enum data_step_result pg_resynchronize(struct data_context *d);
enum data_step_result pg_prepare_replica(struct data_context *d);
enum data_step_result pg_follow(struct data_context *d);
/* Returns true if there is a primary and the server may connect to it. */
bool pg_may_replicate(const struct data_context *d);
