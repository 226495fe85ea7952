/* Internal declarations of the MariaDB engine of haven-data, and of the code that the MySQL engine shares with it.
 * engine.h describes the interface that an engine implements, and flavor.h has the differences between the two.
 *
 * With semi-synchronous replication, MariaDB waits for one acknowledgment, from whichever replica responds
 * first. haven must therefore ensure that only one replica can acknowledge commits. Each node has two
 * accounts on each server, `haven:confirm:NODE` and `haven:follow:NODE`. A replica acknowledges commits only
 * when it connects with its "confirm" account, and the primary keeps all confirm accounts locked except that
 * of the synchronous replica. Each haven-data creates the accounts on its own server; they are never written
 * to a binary log.
 *
 * A server gets a new random server_id each time that it is promoted or starts to replicate from another
 * primary. As a result, no server mistakes another server's transaction for its own and skips it, and equal
 * GTIDs always denote the same transaction, even if a node has been the primary twice. */
#pragma once

#include "base/path.h"
#include "database/mysql_family/config/option_files.h"
#include "database/mysql_family/config/readiness.h"
#include "database/mysql_family/directory.h"
#include "database/mysql_family/flavor.h"
#include "database/mysql_family/replication/gtid.h"
#include "database/role.h"

#include <mysql.h>
#include <mysqld_error.h>

/* haven's subdirectory of the data directory, which the server ignores. */
#define MARIA_PRIVATE_DIR               ".haven"
#define MARIA_SYNC_USER_PREFIX          "haven:confirm:"
#define MARIA_ASYNC_USER_PREFIX         "haven:follow:"
#define MARIA_CLONE_REQUEST_LOCK_PREFIX "haven:clone:"
#define MARIA_RELAY_LOG_NAME            "haven-relay" /* Base name of the relay log. */
#define MARIA_HISTORY_FILE              "history"     /* In MARIA_PRIVATE_DIR; see replication/history.c. */
#define MARIA_LOCAL_GTIDS_FILE "local-gtids" /* In MARIA_PRIVATE_DIR; see replication/local_gtids.c. */
#define MARIA_LAST_RUN_FILE    "last-run"    /* In MARIA_PRIVATE_DIR; see outside_run.c. */
#define MARIA_STOPPED_MARKER   "stopped"     /* In MARIA_PRIVATE_DIR; see crash_detection.c. */
#define MARIA_RESTORED_MARKER  "restored"    /* Likewise. */
#define MARIA_USER_SIZE        64
#define MARIA_HOST_SIZE        256
#define MARIA_PATH_SIZE        (DATA_PATH_SIZE + 300)

/* Buffer size for a recovery ID. A server gets a new recovery ID when it is promoted with crashed or restored
 * data, and a replica with a different ID must take a new copy (crash_detection.c). The ID is "" if the data
 * has none. */
#define MARIA_RECOVERY_ID_SIZE   32
#define MARIA_RESTORED_ID_PREFIX "restored-" /* Prefix of the recovery ID of restored data. */
#define MARIA_OUTSIDE_ID_PREFIX  "outside-"  /* Likewise for data that a server outside haven has used. */
#define MARIA_RECOVERY_ID_SQL                                                                                \
        "ifnull((select table_comment from information_schema.tables"                                        \
        " where table_schema = 'mysql' and table_name = 'haven_recovery'), '')"

/* A transaction that has changed this many rows needs about a second or more to roll back. */
#define MARIA_LONG_WRITE_ROWS "100000"

/* Intervals at which a replica asks the primary for its scheduled events and its settings. */
#define MARIA_EVENTS_POLL_MS   5000
#define MARIA_SETTINGS_POLL_MS 10000

/* The state of the local server's replication threads. `configured` is false if no replication source is
 * configured. */
struct maria_slave_status {
        bool configured, io_running, io_connected, sql_running;
        bool drained; /* The SQL thread has applied the whole relay log. */
        bool uses_gtid;
        unsigned io_error, sql_error;
        char io_error_text[DATA_TEXT_SIZE], sql_error_text[DATA_TEXT_SIZE];
        char host[IP_TEXT_SIZE], user[64];
        uint16_t port;
        bool uses_tls, verifies_cert;
        char ca[DATA_PATH_SIZE];
        char relay_file[256];
        uint64_t relay_offset;
        struct gtid_set received;
        bool received_unknown; /* The received position has more GTID domains than a gtid_set can hold. */
        const char *filter;    /* Name of a replication filter that is in effect; NULL if there is none. */
        uint32_t behind_seconds;
        uint32_t delay; /* The value of MASTER_DELAY. */
};

/* The state of the local server, as found by maria_inspect() in the current loop iteration. */
struct maria_server_state {
        pid_t pid;               /* The process that has the data open; 0 if there is none. */
        bool in_other_namespace; /* The data is in use by a process in another PID namespace. */
        bool responsive;
        bool managed; /* The server was started with haven's options. */
        /* Name of a server variable that does not have the value that haven requires; "" if there is none. */
        char changed_variable[32];
        bool read_only;
        bool is_primary; /* The server accepts writes, or its demotion is incomplete. */
        uint32_t server_id;
        /* gtid_binlog_pos, gtid_slave_pos, and the later of the two for each domain. */
        struct gtid_set binlog_pos, slave_pos, current_pos;
        /* Like `current_pos`, but never decreases, even if replication overtakes a local transaction. */
        struct gtid_set highest_pos;
        bool gtid_strict_mode;
        /* Semi-synchronous replication on the primary. */
        /* `semisync_enabled`: semi-synchronous replication is on. `semisync_enforced`: in addition, it has no
         * timeout, so a commit waits until it is acknowledged or an administrator intervenes. */
        bool semisync_enabled, semisync_enforced;
        /* Semi-synchronous replication is enabled, but the server fell back to asynchronous replication after
         * a timeout. */
        bool semisync_timed_out;
        uint32_t semisync_clients; /* Number of semi-synchronous replicas, including external ones. */
        /* A semi-synchronous replica that haven does not manage is connected: it uses none of the accounts
         * haven:confirm:NODE. */
        bool has_external_semisync;
        uint32_t waiting_commits; /* Commits that are waiting for an acknowledgment. */
        /* Commits with and without an acknowledgment since semi-synchronous replication was enabled. */
        uint64_t acked_commits, unacked_commits;
        /* Nodes that may acknowledge commits, because their account haven:confirm:NODE is unlocked. */
        uint64_t unlocked_nodes;
        /* Nodes that are connected for replication. `semisync_nodes` use the account haven:confirm:NODE and
         * acknowledge commits. `async_nodes` use haven:follow:NODE and do not. */
        uint64_t semisync_nodes, async_nodes;
        uint64_t clone_requests;    /* Nodes that request a copy of the data. */
        uint32_t disk_full_threads; /* Threads that are waiting for disk space. */
        bool stuck_after_disk_full; /* Threads are still waiting although disk space is available again. */
        struct maria_slave_status slave;
};

/* A nonblocking connection to another node's server, and the results of the queries on it. */
struct maria_peer {
        MYSQL *sql;
        int state;       /* One of the PEER_* states in replication/peer.c. */
        int wait_events; /* The MYSQL_WAIT_* events that the client library is waiting for. */
        uint64_t started_at, next_poll;
        uint64_t last_response; /* Time of the last response; 0 if there was none on this connection. */
        /* The next fields are valid if the peer is a replica. */
        struct gtid_set received;
        /* MariaDB: how far the replica has read the local binary log; "" if it replicates from another server. */
        char read_file[256];
        uint64_t read_offset;
        /* gtid_set_sequence_sum() of the local binary log when the query was sent. */
        uint64_t local_position;
        uint32_t behind_seconds;
        bool is_receiving;
        /* MariaDB: during its present attempt to become synchronous, the replica has shown the local recovery ID. */
        bool has_same_recovery_id;
        bool querying_recovery_id;
        bool querying_survivor; /* The pending query is for replication/fetch.c. */
        /* ID of the replica's replication connection to the local server, and the time at which it was first
         * seen. */
        uint64_t connection_id, connected_at;
        /* The remaining fields are valid if the peer is the primary. */
        bool is_primary, accepts_acks, querying_events, querying_clone_end, querying_settings;
        uint64_t events_next, settings_next;
};

/* Returns true if a replica had received nearly all transactions when it last responded. */
static inline bool maria_peer_is_near(const struct maria_peer *p)
{
        return p->last_response != 0 && gtid_set_sequence_sum(&p->received) + 100 >= p->local_position;
}

/* Describes why another node's server refuses connections from this node. */
struct maria_connection_refusal {
        unsigned code; /* Error code; 0 if connections are not refused. */
        uint64_t since;
        char text[DATA_TEXT_SIZE]; /* Message; "" until the refusal has lasted a few seconds. */
};

struct maria_log_position {
        char file[256]; /* Name of a binary log without its directory; "" if there is no position. */
        uint64_t offset;
};

/* The state of replication/maintenance.c. */
struct maria_log_search {
        /* The binary log has none of the wanted transactions before this position. Only a hint. */
        struct maria_log_position checkpoint;
        struct maria_log_position next; /* The next event to read; has no file unless a search is running. */
        bool in_wanted_transaction;     /* The last event began the wanted transaction `gtid`. */
        char gtid[96];
};

struct maria_accounts {
        uint64_t next_check; /* Time of the next check of the accounts, on the clock of data_now_ms(). */
        /* Earliest time for the next FLUSH HOSTS, which unblocks hosts that exceeded max_connect_errors. */
        uint64_t unblock_next;
        char aborted_connects[24]; /* Value of Aborted_connects when hosts were last unblocked. */
        unsigned error;            /* Error code of the last repair; 0 if it succeeded. */
        struct {
                /* Address or host name from which the node's replication connection comes; "" if that is the
                 * node's configured address. */
                char host[MARIA_HOST_SIZE];
                /* Time since which the node has been refused because it connects from an unexpected host; 0
                 * if it is not refused. */
                uint64_t refused_since;
        } source[DATA_NODES_MAX];
};

/* The private state of the engine (data_context.engine_state). */
struct maria_engine {
        bool may_try; /* `haven check` found no incompatible option, so it can start a trial server. */
        struct maria_config config;
        char server_path[DATA_PATH_SIZE]; /* Path of the server executable. */
        char log_path[DATA_PATH_SIZE];    /* File that receives the output of a server that haven starts. */
        /* Path of the option file that maria_config_write_filtered() writes. */
        char options_path[DATA_PATH_SIZE];
        char account[MARIA_USER_SIZE]; /* Account used to query the servers of other nodes. */
        char password[33];             /* Password of all of haven's accounts. */
        MYSQL *sql;                    /* Connection to the local server. */
        /* Spare connection to the local primary. Replaces `sql` if the server refuses a new connection. */
        MYSQL *spare_conn;
        uint64_t next_spare_check;
        char sql_error[DATA_TEXT_SIZE]; /* Error message of the last failed statement. */
        unsigned sql_code;
        struct maria_server_state state;
        struct maria_peer peer[DATA_NODES_MAX];
        struct maria_connection_refusal refusal[DATA_NODES_MAX];
        struct maria_accounts accounts;
        struct maria_readiness readiness;

        /* State that applies to the current process of the local server. */
        /* Connection whose global read lock blocks all writers, even privileged ones; NULL if there is
         * none. */
        MYSQL *lock_conn;
        /* The primary has paused writes with the read lock of `lock_conn`, because a replica that haven does
         * not manage is acknowledging commits (`has_external_semisync`). */
        bool writes_paused;
        /* Since the last maria_inspect(), replication/strict_mode.c has killed commits that were waiting for
         * an acknowledgment. */
        bool killed_commits;
        /* Time of the first attempt to release `lock_conn`; 0 if there was none. */
        uint64_t unlock_started_at;
        pid_t watched_pid;    /* The server process whose exit wakes haven-data's main loop. */
        pid_t demoting_pid;   /* The process for which maria_demote() has begun, but not completed. */
        pid_t prepared_pid;   /* The process for which maria_prepare_server() has completed. */
        bool account_missing; /* The server denies access, so the next start creates haven-data's account. */
        /* The next start keeps unacknowledged transactions instead of rolling them back. */
        bool keep_unacked;
        bool disk_full_at_start; /* The disk has been full at some time during this start. */
        /* The server in which a thread has waited for disk space. If the thread is killed, the Aria engine, which
         * stores the accounts, refuses all writes until a restart. */
        pid_t pid_that_lacked_space;
        bool disk_was_full; /* The disk was full, and threads may still be waiting for space. */
        /* Time at which the current start, shutdown or demotion began; 0 if there is none. */
        uint64_t transition_start;
        unsigned failed_starts; /* Number of consecutive failed starts. */
        uint64_t failed_at;     /* Time of the last failed start. */
        bool damaged;           /* The server's log reports that the data is corrupt. */

        /* State of a primary. */
        /* Node mask of the replica that must acknowledge each commit, as last reported in
         * d->observed.waits. */
        uint64_t sync_nodes;
        /* Time at which each replica was asked to acknowledge commits, or 0. */
        uint64_t invited_at[DATA_NODES_MAX];
        /* The server's position when it began to wait for the replica in `sync_nodes`. */
        struct gtid_set sync_start_position;
        struct gtid_set sync_start_highest; /* The highest sequence numbers in its history at that time. */
        /* Replicas that were allowed to become synchronous (d->desired.may_join) at the last
         * maria_inspect(). */
        uint64_t joining;
        uint64_t joining_since; /* When `joining` last changed. */
        /* `acked_commits`: count of acknowledged commits at the last maria_inspect(). `last_ack_at`: the last
         * time at which that count had grown or no commit was waiting. */
        uint64_t acked_commits, last_ack_at;
        uint64_t unacked_commits;

        /* State of a replica. */
        /* Node index of the primary to which `use_semisync` applies. `use_semisync` is true if this replica
         * connects to that primary with the account that acknowledges commits. */
        uint8_t owner;
        bool use_semisync;
        /* The primary had been promoted before the last attempt to replicate from it. */
        bool primary_was_promoted;
        bool awaits_primary; /* Replication has lost its connection, and the primary does not answer. */
        pid_t guarded_pid;   /* The MySQL server that is known to disconnect its clients before a shutdown. */
        pid_t signaled_pid;  /* The server that has been asked to shut down. */
        uint64_t change_master_at; /* Time of the last CHANGE MASTER. */
        struct {
                char *local;    /* gtid_binlog_state at the last maria_inspect(). */
                char *compared; /* `local` when the primary was last asked for its history, or NULL. */
                /* When `compared` was taken, and that time for the last comparison that found nothing missing. */
                uint64_t compared_at, matched_at;
                /* Transactions at the end of the binary log that were also found in the relay log. */
                struct gtid_set relayed;
                /* gtid_binlog_pos and gtid_binlog_state before this node was chosen as the primary, and the
                 * server that had them. */
                struct gtid_set as_replica;
                char *as_replica_history;
                pid_t as_replica_pid;
                /* The number of BINLOG statements that the server `counted_pid` has executed. */
                uint64_t binlog_statements;
                pid_t counted_pid;
        } history;
        /* The primary's response to the last status query; valid while its entry in `peer` has `is_primary`
         * set. */
        struct {
                char *history; /* The primary's gtid_binlog_state. */
                struct gtid_set slave_pos;
                uint32_t server_id;
                char recovery_id[MARIA_RECOVERY_ID_SIZE];
        } primary;
        /* State of replication/fetch.c during the promotion in `epoch`. */
        struct maria_fetch {
                struct epoch epoch;
                uint64_t awaited, deadline;
                uint8_t source; /* The most advanced replica, or DATA_NO_NODE. `target` is its position. */
                struct gtid_set target;
                bool begun;
        } fetch;
        char recovery_id[MARIA_RECOVERY_ID_SIZE]; /* Recovery ID of the local data. */
        /* The primary's recovery ID that last caused a full copy. */
        char cloned_recovery_id[MARIA_RECOVERY_ID_SIZE];
        bool recovery_id_differs;          /* The primary's recovery ID differs from the local one. */
        char clone_reason[DATA_TEXT_SIZE]; /* Why the data must be replaced; "" if no reason is known. */
        /* The local tables differ from the primary's in a way that the binary log does not show. */
        bool tables_differ;
        bool relay_pending;               /* The relay log has transactions that could not be applied. */
        bool relay_lost;                  /* The relay log is unusable. */
        bool idempotent;                  /* slave_exec_mode is temporarily IDEMPOTENT. */
        struct gtid_set idempotent_until; /* Position at which slave_exec_mode is reset. */
        /* Since the last crash, clone/preserve_data.c has saved the local transactions that the primary
         * lacks. */
        bool divergence_saved;
        /* The local data that a full copy is replacing also exists on the primary, so deleting it loses
         * nothing. */
        bool old_data_redundant;
        /* If the next full copy needs the disk space, an operator allows it to delete the old data, even data
         * that exists nowhere else. */
        bool may_discard_old_data;
        bool needs_clone;
        /* The binary log position at which a received copy of the data ends. clone/clone.c has the primary
         * translate it to GTIDs, and replication/peer.c stores the response. */
        struct {
                uint8_t owner;
                char file[256]; /* Binary log file of the primary; "" if not read yet. */
                uint64_t at;
                /* The GTID position that mariabackup recorded. It is later merged with the GTIDs that the
                 * primary reports for `file` and `at`. */
                struct gtid_set position;
                bool answered, known;
        } clone_end;
        /* Describes a full copy of the primary's data that the local MariaDB release is too old to read. */
        struct {
                char why[DATA_TEXT_SIZE]; /* Error message; "" if there was no such copy. */
                uint8_t owner;
                struct timespec program; /* Change time of the mariabackup executable that failed. */
        } version_mismatch;
        unsigned recent_clones; /* Number of recent full copies. */
        uint64_t cloned_at, next_clone_send;
        unsigned sql_restarts;
        uint64_t sql_restarted_at;

        /* The end of the binary log just before the last inspection queried the server, and the value that
         * belongs to the GTIDs that are being compared with the primary's. */
        struct maria_log_position log_end, compared_log_end;
        struct maria_log_search search;
        uint32_t log_number,
                saved_log_number; /* The highest number that a binary log has had (log_names.c). */

        struct gtid_set on_disk_position; /* End position of the binary log while the server is stopped. */
        bool on_disk_read, on_disk_known, unclean_shutdown;
        struct {
                pid_t pid;    /* The server that haven started, until its exit has been recorded; or 0. */
                bool saved;   /* The fingerprint of that server has been saved. */
                bool outside; /* A run outside haven was detected, and is not recorded on disk yet. */
        } last_run;
        /* The GTID position that saved_state.c writes to the state file at its next update. */
        struct gtid_set next_recorded_position;
        uint64_t recorded_at;

        struct maria_table_counts tables; /* Counts of non-transactional tables. */
        char table_names[240];
        char unlogged_session
                [24]; /* The ID of a session that writes with sql_log_bin = 0, or ""; MySQL only. */
        bool tables_unknown;
        uint64_t scan_next;
};

static inline struct maria_engine *maria_get_engine(struct data_context *d)
{
        return d->engine_state;
}

/* Returns true if commits have been waiting since before `node` connected with the account that may acknowledge them. */
static inline bool maria_commits_predate_connection(const struct maria_engine *m, uint8_t node)
{
        return m->state.waiting_commits > 0 && m->last_ack_at < m->peer[node].connected_at;
}

/* Returns true for a replica with a configured replication delay. Such a replica has acknowledged no commits,
 * so its relay log may be discarded and fetched again. Applying the log early would defeat the delay. */
static inline bool maria_is_delayed_replica(struct data_context *d)
{
        return d->desired.delay != 0 || maria_get_engine(d)->state.slave.delay != 0;
}

/* Connects to the local server if necessary (sql.c). Statements on this connection are written to neither the
 * binary log nor the general log. To prevent SQL injection, use maria_quote() for every string in a
 * statement, except those that are known to contain no quote character: names (text_is_valid_name()),
 * numbers, addresses and positions. */
bool maria_connect(struct data_context *d);
/* Opens an additional connection to the local server. Returns NULL and sets `sql_error` and `sql_code` on
 * failure. */
MYSQL *maria_open_connection(struct data_context *d);
/* Closes `*sql` unless it is NULL, and sets it to NULL. */
void maria_close(MYSQL **sql);
/* Keeps a second connection (`spare_conn`) open while the server is the primary, and closes it otherwise.
 * Called by maria_inspect(). */
void maria_maintain_spare_connection(struct data_context *d);
/* Blocks all writers with a global read lock, waiting at most one second for running statements. The lock has
 * its own connection, so that closing the main connection after a timeout does not release it. */
bool maria_lock_writes(struct data_context *d);
void maria_close_lock_connection(struct maria_engine *m);
/* Runs a statement. Returns false and sets `sql_error` and `sql_code` on failure. */
bool maria_execute(struct maria_engine *m, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Runs a query and returns all rows, which the caller must free with mysql_free_result(). Returns NULL and
 * sets `sql_error` and `sql_code` on failure. */
MYSQL_RES *maria_query(struct maria_engine *m, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Like maria_query(), but fetches the rows one at a time. Use this for large results, and for results that
 * may end with an error after valid rows. No other statement may run until maria_finish_unbuffered() is
 * called. */
MYSQL_RES *maria_query_unbuffered(struct maria_engine *m, const char *format, ...)
        __attribute__((format(printf, 2, 3)));
/* Frees the result of maria_query_unbuffered(), which may be NULL. Returns false if the query failed or ended
 * with an error. */
bool maria_finish_unbuffered(struct maria_engine *m, MYSQL_RES *result);
/* Runs a query and copies the first column of the first row to `ret_text`; SQL NULL becomes "". Returns false
 * if there is no row. */
bool maria_query_string(struct maria_engine *m, char *ret_text, size_t size, const char *format, ...)
        __attribute__((format(printf, 4, 5)));
/* Returns true if the query succeeds and has a row. */
bool maria_query_has_row(struct maria_engine *m, const char *format, ...)
        __attribute__((format(printf, 2, 3)));
/* Returns true if a session holds the user lock whose name is `prefix` followed by `node`. */
bool maria_is_user_lock_held(struct maria_engine *m, const char *prefix, const char *node);
/* Quotes a string (') or an identifier (`). Returns false if the result does not fit. */
bool maria_quote(const char *name, char quote, char *to, size_t size);
/* Returns a column of the row by name, or "" if the column is NULL or does not exist. */
const char *maria_column_value(MYSQL_RES *result, MYSQL_ROW row, const char *name);
/* Likewise for a number, which is then 0. */
int maria_column_int(MYSQL_RES *result, MYSQL_ROW row, const char *name);

/* Frees the result of maria_query() when its variable goes out of scope, as in base/cleanup.h. */
#define auto_free_result __attribute__((cleanup(maria_cleanup_result)))
static inline void maria_cleanup_result(MYSQL_RES **result)
{
        mysql_free_result(*result);
}

/* Implements data_engine.inspect() (inspect.c). */
void maria_inspect(struct data_context *d);
/* Returns the process that holds a server's exclusive lock on the files in `data`, or 0. Sets *ret_hidden if
 * that process is in another PID namespace. */
pid_t maria_find_data_lock_holder(const char *data, bool *ret_hidden);
/* Fills in `s` from the columns of SHOW REPLICA STATUS that MariaDB and MySQL have in common. */
void maria_parse_replica_status(MYSQL_RES *result, MYSQL_ROW row, struct maria_slave_status *s);
/* Counts the server threads that are waiting for disk space (disk_full.c). */
void maria_count_disk_full_threads(struct data_context *d);
/* Kills the server if its threads are still sleeping because of a full disk although space is available
 * again. The next step then restarts the server. Returns true if the server was killed. */
bool maria_kill_after_disk_full(struct data_context *d);
/* Handles a full disk while the server is starting. Returns true if the disk is full, or if it was full and
 * the server has been killed so that it is restarted. */
bool maria_handle_disk_full_at_start(struct data_context *d);
/* Explains why the server that haven started has exited, using the first error in its log, and suggests a
 * fix. Also updates `damaged` and `keep_unacked` (exit_reason.c). */
void maria_explain_exit(struct data_context *d, char why[static DATA_TEXT_SIZE]);

/* Advances the nonblocking queries to the server of each node in the mask `peers`, and disconnects from the
 * other nodes (replication/peer.c). */
void maria_poll_peers(struct data_context *d, uint64_t peers);
/* Returns true if the server of `node` should be polled more often, because its next response is needed
 * urgently. The primary does so for a replica that is catching up to become synchronous. A replica does so
 * for its primary until the primary is promoted and accepts the replica's acknowledgments; an asynchronous
 * replica waits only for the promotion. */
bool maria_peer_needs_fast_poll(const struct data_context *d, uint8_t node);
/* Returns true if a node that should be polling this server has no active session. A node polls twice per
 * second. An idle session does not count, because it can be left over from before the node lost power. */
bool maria_is_any_node_not_polling(struct data_context *d);

int maria_init(struct data_context *d); /* The engine's init(). */
/* Starts the server (server.c). With `keep_tail`, crash recovery keeps unacknowledged transactions. */
enum data_step_result maria_start_server(struct data_context *d, bool keep_tail);
/* Returns true if the server has exited during its start, and this has not been reported yet. The next
 * maria_start_server() then reports the failure instead of starting the server. */
bool maria_has_start_failed(const struct data_context *d);
/* Waits for a running server that does not respond. */
enum data_step_result maria_wait_for_server(struct data_context *d);
/* Returns true if the primary is being suspended, and can shut down without a demotion. */
bool maria_is_suspension_guarded(struct data_context *d);
enum data_step_result maria_stop_server(struct data_context *d); /* Takes one step toward a clean shutdown. */
/* Kills the server with SIGKILL. Unlike a clean shutdown, this does not complete the commits that are waiting
 * for an acknowledgment; crash recovery decides later whether to keep them. */
void maria_kill_server(struct data_context *d);
bool maria_has_commits_awaiting_ack(struct maria_engine *m); /* Also returns true if that is unknown. */
/* Takes one step toward making the primary read-only. Returns DATA_STEP_DONE when it is read-only and no
 * commit is waiting. The global read lock stays in place, to block clients that can bypass read_only, until
 * maria_unlock_writes() succeeds. */
enum data_step_result maria_demote(struct data_context *d);
/* Releases the global read lock. Returns false if clients are still waiting to write; call it again later. */
bool maria_unlock_writes(struct data_context *d);
/* Disconnects all clients and returns their number. */
unsigned maria_disconnect_clients(struct maria_engine *m);
/* Kills each listed connection, frees the list, and returns the number of connections. The list may be NULL. */
unsigned maria_kill_connections(struct maria_engine *m, MYSQL_RES *connections);
/* Returns a random nonzero number, such as a new server_id. */
uint32_t maria_random_id(void);
/* Stops the replication I/O thread without waiting for the primary, which the server would otherwise try to
 * contact. */
bool maria_stop_io_thread(struct maria_engine *m);

/* Clears the replication filters, such as replicate_do_db, that the option files may have set. The SQL thread
 * must be stopped. */
bool maria_clear_replication_filters(struct maria_engine *m);

/* The relay log (replication/relay_log.c). */
/* Returns true if the replica has applied every transaction that it is known to have received. */
bool maria_relay_is_applied(const struct maria_engine *m);
/* Starts a full copy if the data must be kept (keep_data.h), and the relay log has a transaction that the
 * primary lacks. May stop replication. Returns DATA_STEP_DONE if the relay log need not be kept. */
enum data_step_result maria_relay_keep_if_unique(struct data_context *d);
/* Must be called before any statement that deletes the relay log. If that would lose acknowledged
 * transactions, marks the data as invalid, so that this replica is not promoted. Returns true if the log may
 * be deleted, or false with the status text set. */
bool maria_relay_prepare_discard(struct data_context *d);
/* Handles a missing or duplicate row in a table that is expected to differ from the primary's: a MEMORY
 * table, or a table that a crash has affected. If that is the error that stopped the SQL thread, tells the
 * server to ignore such rows and returns true. maria_end_idempotent_mode() undoes this once the replica has
 * caught up. */
bool maria_try_idempotent_mode(struct data_context *d);
void maria_end_idempotent_mode(struct maria_engine *m);
/* Applies the transactions that the replica has received and acknowledged. Returns DATA_STEP_DONE when none
 * is left. The I/O thread must be stopped. Afterwards the server still shows a replication source, but
 * replication must be configured again. */
enum data_step_result maria_apply_relay_log(struct data_context *d);
bool maria_apply_until(struct data_context *d, const char *file, uint64_t offset); /* See flavor.h. */

/* Crash detection (crash_detection.c). */
/* Reads the files and the crash markers of the stopped server. Stores its last position in
 * `on_disk_position` and `on_disk_known`, and sets `unclean_shutdown` if the server crashed. */
void maria_read_on_disk_state(struct data_context *d);
/* Scans the data directory for non-transactional tables and updates `tables`. Scans are rate-limited; the
 * limit is ignored if `now` is set. */
void maria_scan_nontransactional_tables(struct data_context *d, bool now);
/* Updates the marker files from which a crash is detected. Called before the server is started. Returns 0, or
 * a negative errno, in which case the server must not be started. */
[[nodiscard]] int maria_record_server_start(struct data_context *d);
void maria_record_clean_stop(struct data_context *d);
/* Returns true if a crash may have damaged non-transactional tables. */
bool maria_has_crashed_tables(const struct data_settings *s);
/* Removes everything that haven has recorded about data that has just been replaced. */
void maria_clear_crash_markers(const struct data_settings *s);
/* Forgets a crash, a restore and a run outside haven, once the replicas are certain to take a full copy. */
void maria_remove_recovery_markers(const struct data_settings *s);
/* Durably deletes a file in MARIA_PRIVATE_DIR, if it exists. Returns 0 or a negative errno. */
[[nodiscard]] int maria_remove_private_file(const struct data_settings *s, const char *name);
/* Records that the data was restored from a backup. Returns 0 or a negative errno. */
[[nodiscard]] int maria_mark_restored(const struct data_settings *s);
/* Records that a server outside haven has used the data (outside_run.h). Returns 0 or a negative errno. */
[[nodiscard]] int maria_mark_outside_run(const struct data_settings *s);
bool maria_has_run_outside(const struct data_settings *s);
/* Gives the data a new recovery ID after a crash that may have damaged tables, a restore or a run outside
 * haven. Each replica then sees that its own ID differs, and takes a full copy. Called before a promotion. Returns
 * false and sets `sql_error` on failure. */
bool maria_update_recovery_id(struct data_context *d);

/* Preservation of data that may exist on no other node (clone/preserve_data.c). Functions that can fail and
 * return bool set the status text on failure. */
/* Builds an unused path by appending the current time to `prefix`, and also a counter if necessary. */
const char *maria_make_unique_path(const char *prefix, char path[static MARIA_PATH_SIZE]);
/* Saves the transactions that the primary does not have. Must be called before crash recovery truncates the
 * binary log. */
bool maria_preserve_diverged_binlog(struct data_context *d);
/* Returns true if the local data could be deleted without loss, because each change in it is on the primary
 * or was saved by maria_preserve_diverged_binlog(). The server must be stopped. */
bool maria_data_is_redundant(struct data_context *d);
/* Marks the replaced data in MARIA_PRIVATE_DIR/before as containing nothing unique, which allows the next
 * full copy to delete it. */
void maria_mark_old_data_redundant(const struct data_settings *s);
/* Protects the data that an earlier full copy has moved to MARIA_PRIVATE_DIR/before, by renaming that
 * directory. A directory that is marked as redundant is left to be deleted. Called before a copy is
 * received. */
bool maria_preserve_old_data(struct data_context *d);
/* Moves binary logs that are outside the data directory out of the way, after the data has been moved to
 * `preserved`. Returns 0 or a negative errno. */
[[nodiscard]] int maria_preserve_external_logs(const struct maria_config *c, const char *preserved);
bool maria_preserve_relay_log(struct data_context *d);
bool maria_is_relay_file(const char *file);

/* The hang probe, and the client sessions that delay a promotion (sessions.c). */

/* Implement probe(), kill_blocking_sessions() and end_client_sessions() of struct data_engine. */
bool maria_probe_server(struct data_context *d, char error[static DATA_WARNING_SIZE]);
unsigned maria_kill_blocking_sessions(struct data_context *d);
unsigned maria_end_client_sessions(struct data_context *d);
/* Copies the process ID, responsiveness and replication progress that maria_inspect() has just found to
 * d->inspection. */
void maria_report_inspection(struct data_context *d);

/* The operations of `haven database` (operations.c). */
extern const struct data_operations maria_operations;

/* Scheduled events (scheduled_events.c). */
/* Copies the status (enabled or disabled) of each scheduled event from the primary. Each row of `result`
 * holds the database, name and status. */
void maria_events_copy_status(struct data_context *d, MYSQL_RES *result);
/* Enables MariaDB's scheduled events and its event scheduler after a promotion. */
void maria_events_enable(struct data_context *d);
/* The two parts of that. `event` has the database, the name and the definer. */
void maria_event_enable(struct data_context *d, MYSQL_ROW event);
void maria_events_start_scheduler(struct data_context *d);

/* The phases of the roles (role.h) that start and stop the server, and data_engine.step_to_shutdown() (roles.c). */
enum data_step_result maria_start_as_primary(struct data_context *d);
enum data_step_result maria_demote_if_primary(struct data_context *d);
enum data_step_result maria_resynchronize(struct data_context *d);
enum data_step_result maria_start_as_replica(struct data_context *d);
enum data_step_result maria_step_to_shutdown(struct data_context *d);
bool maria_can_resume(struct data_context *d);
/* Stops receiving changes, because there is no primary. */
enum data_step_result maria_run_without_primary(struct data_context *d);
/* The phases of a running primary (replication/semisync.c). */
enum data_step_result maria_update_sync_set(struct data_context *d);
enum data_step_result maria_serve(struct data_context *d);
/* Sets the primary's warnings about data that its replicas lack. Part of the inspection. */
void maria_warn_about_losses(struct data_context *d);
void maria_set_primary_status(struct data_context *d);
/* Sets up semi-synchronous replication before a promotion, so that even the first write waits for the
 * synchronous replica (replication rule K4). */
bool maria_prepare_semisync(struct data_context *d);
/* Enables semi-synchronous replication without a timeout. From then on, no commit completes without an
 * acknowledgment, even if no replica is connected. */
bool maria_enable_semisync(struct maria_engine *m);
/* Lets commits complete without an acknowledgment, including those that are waiting. */
bool maria_disable_semisync(struct maria_engine *m);
/* Returns the name of the account of `node` that begins with `prefix`. A node name that is too long for the
 * server ends in its hash. */
const char *maria_account_name(const struct data_settings *s, const char *prefix, uint8_t node,
                               char name[static MARIA_USER_SIZE]);
uint8_t maria_node_of_account(const struct data_settings *s, const char *user, const char *prefix);

uint16_t maria_node_port(const struct data_context *d, uint8_t node);
/* Returns true if `node` is the configured replication source. */
bool maria_replicates_from(const struct data_context *d, uint8_t node);
/* Starts to replicate from `node`, which deletes the relay log. Replication must be stopped. Returns false and
 * sets `sql_error` on failure. */
bool maria_change_source(struct data_context *d, uint8_t node, const char *user, uint32_t delay);
/* Sets the status text of a replica whose designated primary (d->desired.owner) is not yet known to accept
 * writes. Returns DATA_STEP_PENDING. */
enum data_step_result maria_wait_for_promotion(struct data_context *d);

/* Contents of the data directory (data_directory.c):
 *   MARIA_DATADIR_EMPTY         nothing
 *   MARIA_DATADIR_NO_USER_DATA  a database without user data
 *   MARIA_DATADIR_HAS_DATA      a database with user data
 *   MARIA_DATADIR_NOT_DATABASE  files that are not a database
 *   MARIA_DATADIR_UNREADABLE    unknown because of an error */
enum maria_datadir_state {
        MARIA_DATADIR_EMPTY,
        MARIA_DATADIR_NO_USER_DATA,
        MARIA_DATADIR_HAS_DATA,
        MARIA_DATADIR_NOT_DATABASE,
        MARIA_DATADIR_UNREADABLE
};
/* Classifies the contents of the data directory, which is created if it is missing. Sets `why` for
 * MARIA_DATADIR_NOT_DATABASE and MARIA_DATADIR_UNREADABLE. */
enum maria_datadir_state maria_classify_datadir(const struct data_settings *s,
                                                char why[static DATA_TEXT_SIZE]);
/* Returns false for the entries of the data directory that stay when the data is replaced. */
bool maria_is_database_entry(const char *name);
/* Returns true if the data was copied from this group's primary, or if a server has used it as this group's
 * primary. */
bool maria_data_belongs_to_group(const struct data_settings *s);
/* Records that the data belongs to this group. Returns 0 or a negative errno. */
[[nodiscard]] int maria_write_group_marker(const struct data_settings *s);
/* The path of `name` in MARIA_PRIVATE_DIR, which is valid until the end of the enclosing block. */
#define MARIA_PRIVATE_PATH(s, name) PATH_FORMAT("%s/" MARIA_PRIVATE_DIR "/%s", (s)->data, name)
#define MARIA_TMPDIR_SIZE           (DATA_PATH_SIZE + 48)
/* Creates a private directory for the server's temporary files, and returns "TMPDIR=..." for its environment.
 * Returns NULL if that fails; the server then uses the system's directory. The option files may specify
 * another directory. */
char *maria_create_tmpdir(const struct data_settings *s, char text[static MARIA_TMPDIR_SIZE]);
/* Takes one step toward creating a new, empty database. */
enum data_step_result maria_create_database(struct data_context *d);

/* Full copies of the primary's data (clone/replace.c and clone/clone.c). */
/* Takes one step toward replacing the data with a copy of the primary's. The previous data is kept in
 * MARIA_PRIVATE_DIR/before, or in MARIA_PRIVATE_DIR/found-TIME if it never belonged to this group. If the
 * disk cannot hold both, previous data that is `old_data_redundant` or covered by `may_discard_old_data` is
 * deleted instead. `why` is the reason to log, and may be NULL. */
enum data_step_result maria_clone_from_primary(struct data_context *d, const char *why);
/* Replaces the data with the complete copy in MARIA_PRIVATE_DIR/new, whose files must be on disk. */
enum data_step_result maria_install_copy(struct data_context *d);
/* Completes a replacement of the data that was interrupted. Called at startup. Returns 0 or a negative
 * errno. */
[[nodiscard]] int maria_clone_resume_install(struct data_context *d);
/* Moves the contents of MARIA_PRIVATE_DIR/new into the data directory, and the previous data to
 * MARIA_PRIVATE_DIR/`name`. Returns 0, or a negative errno with the status text set. */
[[nodiscard]] int maria_install_new_data(struct data_context *d, const char *name);
/* Returns true if the data is a new copy whose GTID position has not been set in the server yet. */
bool maria_clone_needs_position(const struct data_settings *s);
/* Reads the GTID position at which a newly received copy of the primary's data ends. Returns false on
 * failure. */
bool maria_clone_read_position(const struct data_settings *s, struct gtid_set *ret_position);
/* Returns 0 or a negative errno. */
[[nodiscard]] int maria_clone_remove_metadata(const struct data_settings *s);

/* Returns true if the data may contain duplicate rows, because an earlier haven release copied it with
 * MariaDB 11.1 or later. Such a release did not find the end position of the copy, so the primary's earlier
 * transactions were applied twice. */
bool maria_clone_may_have_duplicates(const struct data_settings *s);

/* MariaDB's own phases (role.h), and its functions of struct maria_flavor. */
enum data_step_result maria_promote(struct data_context *d);
enum data_step_result maria_follow(struct data_context *d);
bool maria_start_creation(struct data_context *d, const char *directory);
void maria_read_binlog_end(struct data_context *d);
bool maria_query_variables(struct data_context *d);
bool maria_query_replication(struct data_context *d);
enum data_step_result maria_prepare_server(struct data_context *d);
enum data_step_result maria_start_replica_server(struct data_context *d);
bool maria_block_writes(struct data_context *d);
bool maria_record_sync_start(struct data_context *d);
bool maria_has_reached_sync_start(const struct data_context *d, uint8_t node);
void maria_build_peer_query(struct data_context *d, struct maria_peer *p, bool owner,
                            char question[static MARIA_PEER_QUERY_SIZE]);
void maria_handle_peer_result(struct data_context *d, struct maria_peer *p, MYSQL_RES *result, bool owner);
enum data_step_result maria_begin_copy(struct data_context *d);
enum data_step_result maria_continue_copy(struct data_context *d);
void maria_serve_clone_requests(struct data_context *d);
bool maria_accept_restored_data(struct data_context *d);
