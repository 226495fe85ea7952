/* Internal declarations of the MySQL engine of haven-data. The engine starts, stops and inspects its server, and
 * chooses the synchronous replica, with the code of the MariaDB engine (mysql_family/family.h and mysql_family/flavor.h).
 *
 * MySQL cannot roll back a transaction that is in its binary log, and replicates into diverged data without an
 * error. A replica therefore connects only to a promoted primary that has all of the replica's transactions, and
 * keeps comparing the two GTID sets. Any transaction that the primary lacks causes a full copy, unless it is a
 * maintenance statement (local_gtids.c). */
#pragma once

#include "database/mysql/gtid.h"
#include "database/mysql_family/config/command_line.h"
#include "database/mysql_family/family.h"

#define MYSQLD_CLONE_USER     "haven:clone"
#define MYSQLD_PERSISTED_FILE "mysqld-auto.cnf" /* In the data directory; has the values of SET PERSIST. */
/* In MARIA_PRIVATE_DIR; the data is a copy on which no server has finished starting. */
#define MYSQLD_NEW_COPY_MARKER "new-copy"
/* A server that is promoted with data that may differ from what its GTIDs say adds a purged GTID with a random UUID
 * that has this prefix. No replica can fetch that transaction, so each takes a full copy. */
#define MYSQLD_HISTORY_UUID_PREFIX "68617665-6e00-"

#define MYSQLD_UNLOGGED_VALUE_SIZE 48

/* The search for writes that bypass the binary log. It outlasts a restart of the server. */
struct mysqld_unlogged {
        char gtid
                [MYSQLD_UNLOGGED_VALUE_SIZE]; /* Stands for a statement that has set sql_log_bin, or is "". */
        bool has_written;
        /* The number of privileged writes that the process `baseline_pid` had run before that statement. */
        char baseline[MYSQLD_UNLOGGED_VALUE_SIZE];
        pid_t baseline_pid;
        uint64_t check_due, baseline_due;
};

struct mysqld_engine {
        /* Its positions have a single domain, whose sequence number is the number of transactions. */
        struct maria_engine base;
        bool super_read_only;
        bool timed_out; /* A statement of a role change has timed out, or has met a backup lock. */

        /* The transactions in the tables, and those together with the complete ones in the relay log. The sets keep
         * their last values while the server is down. */
        struct mysqld_gtids executed, received;
        bool executed_known;
        /* What the replica has had before, and may have acknowledged; `received` must not fall behind this. */
        struct mysqld_gtids promised;
        struct {
                struct mysqld_gtids
                        retrieved; /* What the server process `retrieved_pid` has put in its relay log. */
                pid_t retrieved_pid;
                pid_t readable_pid; /* The server process that has opened its relay log successfully. */
                uint64_t progress, progress_at; /* The size of `executed`, and when it last changed. */
        } relay;
        /* Transactions of the server process `maintenance_pid` that the primary has lacked: the maintenance
         * statements, and the rest according to the last comparison. */
        struct mysqld_gtids maintenance, unexplained;
        pid_t maintenance_pid;
        unsigned receiver_failures; /* How often in a row the primary has refused to send its binary log. */

        /* State of a primary: its transactions when it began to wait, and those of each replica. */
        struct mysqld_gtids sync_start, replica[DATA_NODES_MAX];
        struct epoch
                history_epoch; /* The epoch whose promotion has added a GTID of MYSQLD_HISTORY_UUID_PREFIX. */

        struct mysqld_unlogged unlogged;

        /* The last response of the primary; valid while mysqld_knows_primary(). */
        struct {
                uint8_t node;
                struct mysqld_gtids executed, purged;
                char charsets_sql
                        [256]; /* Sets the character sets that the clone plugin requires to be equal. */
                /* The local `executed` when the query was sent, and the server process that had it. */
                struct mysqld_gtids compared;
                pid_t compared_pid;
                pid_t diverged_pid; /* That process, if the primary lacked one of those transactions; or 0. */
        } primary;
};

static inline struct mysqld_engine *mysqld_get_engine(const struct data_context *d)
{
        return d->engine_state;
}

/* Returns true if d->desired.owner has responded as the primary. */
static inline bool mysqld_knows_primary(const struct data_context *d)
{
        const struct mysqld_engine *y = mysqld_get_engine(d);

        return d->desired.owner != DATA_NO_NODE && y->primary.node == d->desired.owner &&
               y->base.peer[d->desired.owner].is_primary;
}

/* A function that has no comment here implements the member of struct maria_flavor, struct data_role_phases or
 * struct data_engine that its name ends with. */

/* command_line.c */
void mysqld_build_command_line(const struct data_context *d, struct maria_cmdline *o, bool keep_tail,
                               bool filtered);
char *const *mysqld_build_validation_command(const struct data_context *d);
/* Appends the program and the options for a server that works on the new data directory `directory`, and must not
 * touch the files or ports of the real server. Returns false and sets the status text on failure. */
bool mysqld_add_scratch_command(struct data_context *d, struct maria_cmdline *o, const char *directory);

/* compatibility.c */
bool mysqld_accept_installation(const struct data_settings *s, const char *server, const char *banner,
                                unsigned version, char why[static DATA_TEXT_SIZE]);
bool mysqld_accept_restored_data(struct data_context *d);
void mysqld_find_conflicts(struct data_context *d, const struct maria_file_options *file,
                           struct maria_conflicts *conflicts);
void mysqld_print_changes(struct data_context *d, const struct maria_file_options *file);

/* server.c */
bool mysqld_is_node_file(const char *name);
bool mysqld_prepare_start(struct data_context *d, char **ret_environment);
bool mysqld_start_creation(struct data_context *d, const char *directory);
enum data_step_result mysqld_start_replica_server(struct data_context *d);
enum data_step_result mysqld_prepare_server(struct data_context *d);
/* Sets the status text "cannot `action`" for the statement that has just failed. A statement that has only timed out
 * is likely to complete, so the result is then DATA_STEP_PENDING, and otherwise DATA_STEP_FAILED. */
enum data_step_result mysqld_report_failure(struct data_context *d, const char *action);

/* sessions.c */
bool mysqld_block_writes(struct data_context *d);
unsigned mysqld_kill_blocking_sessions(struct data_context *d);
unsigned mysqld_end_client_sessions(struct data_context *d);

/* inspect.c */
void mysqld_read_on_disk_state(struct data_context *d);
bool mysqld_query_variables(struct data_context *d);
bool mysqld_query_replication(struct data_context *d);
/* Returns the row of the default channel in a result of SHOW REPLICA STATUS, or NULL. */
MYSQL_ROW mysqld_find_default_channel(MYSQL_RES *result);
/* Returns the size of `s` in the form of a MariaDB position. */
struct gtid_set mysqld_position_of(const struct mysqld_gtids *s);

/* accounts.c */
/* Creates, corrects or drops one of haven's accounts. Returns DATA_STEP_DONE if all are right, and DATA_STEP_FAILED
 * with `sql_error` set on failure. */
enum data_step_result mysqld_accounts_reconcile(struct data_context *d);
/* Does that every few seconds, and lets in a node that max_connect_errors has locked out. */
void mysqld_accounts_repair(struct data_context *d);
bool mysqld_unlock_only_account(struct data_context *d, uint8_t node);

/* peer_queries.c */
void mysqld_build_peer_query(struct data_context *d, struct maria_peer *p, bool owner,
                             char question[static MARIA_PEER_QUERY_SIZE]);
void mysqld_handle_peer_result(struct data_context *d, struct maria_peer *p, MYSQL_RES *result, bool owner);

/* local_gtids.c */
/* Returns true if the primary has every transaction of `local` that is not known as a maintenance statement. */
bool mysqld_primary_has(const struct mysqld_engine *y, const struct mysqld_gtids *local);
/* Takes one step toward comparing `primary.compared` with `primary.executed`. Returns true if the primary lacks a
 * transaction that may have changed data. */
bool mysqld_has_diverged(struct data_context *d);
/* Continues that examination. Returns DATA_STEP_DONE if `unexplained` had only maintenance statements. */
enum data_step_result mysqld_examine_unexplained(struct data_context *d);
/* Returns the column with which a replica's query asks the primary to adopt the GTID of a maintenance statement. */
const char *mysqld_build_adoption_request(const struct mysqld_engine *y, char text[static 160]);
/* The primary's side: adopts at most one such GTID. */
void mysqld_adopt_gtid(struct data_context *d);
/* The commit waits for the synchronous replica like any other, so haven-data does not wait for its result. */
void mysqld_commit_empty_transaction(struct data_context *d, const char *gtid);

/* unlogged_writes.c */
void mysqld_detect_unlogged_writes(struct data_context *d);

/* primary.c */
enum data_step_result mysqld_promote(struct data_context *d);
enum data_step_result mysqld_serve(struct data_context *d);
bool mysqld_record_sync_start(struct data_context *d);
bool mysqld_has_reached_sync_start(const struct data_context *d, uint8_t node);

/* strict_mode.c */
bool mysqld_break_strict_deadlock(struct data_context *d);
/* Releases the lock that this has taken. Called in each loop iteration, in either role. */
void mysqld_strict_end_lockout_if_done(struct data_context *d);

/* replica.c */
enum data_step_result mysqld_follow(struct data_context *d);

/* relay_log.c */
/* Clears the replication filters, which the option files may have set, and starts the applier. */
bool mysqld_start_applier(struct mysqld_engine *y);
/* Takes one step toward starting the stopped applier. Returns DATA_STEP_DONE if the applier keeps failing. */
enum data_step_result mysqld_restart_applier(struct data_context *d);
/* Changes the replication delay without deleting the relay log. */
enum data_step_result mysqld_set_delay(struct data_context *d, uint32_t delay);
bool mysqld_apply_until(struct data_context *d, const char *file, uint64_t offset); /* See flavor.h. */
/* Stops the receiver, and applies the relay log. Returns DATA_STEP_DONE when nothing is left, or when the rest
 * cannot be applied. In that case it has set `relay_lost`, and has invalidated the data. */
enum data_step_result mysqld_drain_relay_log(struct data_context *d);
/* Ends replication, and deletes the relay log. Unless `force` is set, returns DATA_STEP_PENDING instead if a
 * transaction turns out to be unapplied. */
enum data_step_result mysqld_reset_replication(struct data_context *d, bool force);

/* scheduled_events.c */
/* Returns one list of the events that are not enabled, such as "73686F70.6E696768746C79". */
#define MYSQLD_DISABLED_EVENTS_SQL                                                                           \
        "select /*+ set_var(group_concat_max_len = 16777216) */ ifnull(group_concat(hex(event_schema), '.'," \
        " hex(event_name) order by event_schema, event_name), '') from information_schema.events where status <> 'ENABLED'"
/* Saves the primary's result of that query. */
void mysqld_events_save_disabled(struct data_context *d, const char *list);
/* Enables the events that were enabled on the former primary, and starts the event scheduler. */
void mysqld_events_enable(struct data_context *d, const char *disabled);
/* Returns the saved list of disabled events, which the caller must free, or NULL. */
char *mysqld_events_read_disabled(const struct data_settings *s);

/* clone.c */
enum data_step_result mysqld_begin_copy(struct data_context *d);
enum data_step_result mysqld_continue_copy(struct data_context *d);

/* preserve_data.c */
/* Saves the transactions that the primary lacks, and returns true if the local data could then be deleted without
 * loss. The server must be stopped. */
bool mysqld_preserve_diverged_transactions(struct data_context *d);
