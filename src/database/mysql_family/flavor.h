/* The differences between MariaDB and MySQL, for the code in this directory that both engines use. Each engine's
 * module defines `maria_flavor`. */
#pragma once

#include "database/engine.h"

#include <mysql.h>

#define MARIA_PEER_QUERY_SIZE 2048

struct maria_cmdline;
struct maria_conflicts;
struct maria_file_options;
struct maria_peer;
struct maria_table_counts;

struct maria_flavor {
        const char *name;

        /* Words that differ in statements and in the names of variables. */
        const char *source, *replica;
        const char *socket_authentication; /* Follows IDENTIFIED in CREATE USER. */
        size_t user_name_max;

        /* Overrides the global variables that would change the results of haven's queries. Needs no
         * privileges. */
        const char *session_sql;
        const char *local_session_sql; /* Likewise for the privileged session on the local server. */
        const char *probe_sql;         /* Reads a table, and waits at most a second for a lock. */
        const char *disk_full_sql;     /* Counts the threads that wait for disk space. */
        /* Returns rows of a kind, a user and a connection ID. The kinds are 'open' for an unlocked account that
         * may acknowledge commits, 'runs' for a replica's connection, 'source' for a thread that replicates from
         * another server, and 'write' for a write that would take long to roll back. */
        const char *replicas_sql;
        /* Returns the name of a variable that keeps clients from writing or '', whether the server offers TLS,
         * and the port. */
        const char *readiness_sql;
        /* Returns the names and values that should be equal on all nodes. The row 'plugins' has a list. */
        const char *settings_sql;
        const char *binlog_filter_sql; /* Returns the filters of the binary log; may be NULL. */

        /* Options and files. */
        /* Sets d->engine_state, finds the server program, and reads its option files. */
        bool (*detect_installation)(struct data_context *d, char why[static DATA_TEXT_SIZE]);
        /* Then sets the password and the paths. Not called for `haven check`. */
        bool (*prepare_engine)(struct data_context *d, char why[static DATA_TEXT_SIZE]);
        /* Returns false, with a message in `why`, unless the engine supports the program `server` and the data
         * directory. `banner` is the output of --version. */
        bool (*accept_installation)(const struct data_settings *s, const char *server, const char *banner,
                                    unsigned version, char why[static DATA_TEXT_SIZE]);
        char *const *option_groups; /* Four arguments for my_print_defaults; the unused ones are NULL. */
        const char *default_binlog;
        bool default_event_scheduler;
        unsigned bind_list_version; /* The first version that can listen on a list of addresses. */
        bool needs_own_tmpdir;      /* A starting server deletes the temporary files of other servers. */
        /* The files in the data directory that a running server may have locked; ends with NULL. */
        const char *const *locked_files;
        bool may_lose_locks; /* With some options, a running server holds none of those locks. */
        /* Returns true for a file in the data directory that belongs to the node and not to the data, and so
         * stays when the data is replaced. May be NULL. */
        bool (*is_node_file)(const char *name);
        /* See maria_find_nontransactional_tables(). */
        int (*find_nontransactional_tables)(const char *data, struct maria_table_counts *ret_tables,
                                            char *names, size_t size);
        /* Returns a command that fails if the server rejects its option files. */
        char *const *(*build_validation_command)(const struct data_context *d);
        /* Calls maria_add_conflict() for everything that keeps haven from taking control of the server. */
        void (*find_conflicts)(struct data_context *d, const struct maria_file_options *file,
                               struct maria_conflicts *conflicts);
        /* For `haven check`: prints what haven changes besides the options. */
        void (*print_changes)(struct data_context *d, const struct maria_file_options *file);

        /* The server. A function that returns bool sets the status text or `sql_error` on failure. */
        /* An SQL list of the states of sessions that a global lock blocks. */
        const char *global_lock_states;
        /* What a server needs besides --read-only=0 to start writable, or NULL. */
        const char *writable_option;
        bool kill_completes_commit;     /* KILL reports success for a commit that lacks its acknowledgment. */
        bool shutdown_completes_commit; /* So does SIGTERM, which is then sent only if no commit can wait. */
        void (*build_command_line)(const struct data_context *d, struct maria_cmdline *o, bool keep_tail,
                                   bool filtered);
        /* Runs before each start, and may set *ret_environment to an entry for the server. May be NULL. */
        bool (*prepare_start)(struct data_context *d, char **ret_environment);
        /* Starts the job "create", which builds an empty database in `directory`. */
        bool (*start_creation)(struct data_context *d, const char *directory);
        /* Sets `unclean_shutdown`, `on_disk_known` and `on_disk_position` from the files of the server. */
        void (*read_on_disk_state)(struct data_context *d);
        /* These fill in maria_engine.state: its variables and positions, and its member `slave`. */
        bool (*query_variables)(struct data_context *d);
        bool (*query_replication)(struct data_context *d);
        /* Ends each inspection, and returns the mask of further nodes to query. May be NULL. */
        uint64_t (*finish_inspection)(struct data_context *d);
        /* Prepares a new server process for its role, and afterwards keeps the accounts and variables right. */
        enum data_step_result (*prepare_server)(struct data_context *d);
        /* See mariadb/upgrade.h. NULL if the server upgrades its tables when it starts. */
        void (*upgrade_tables)(struct data_context *d, bool may_begin);
        /* Starts the stopped server of a replica, unless it must wait for a primary or get new data. */
        enum data_step_result (*start_replica_server)(struct data_context *d);
        /* Starts the stopped applier without its delay, until it reaches that position of the relay log. */
        bool (*apply_until)(struct data_context *d, const char *file, uint64_t offset);
        /* Blocks all writes, and returns true if no commit is waiting for an acknowledgment. */
        bool (*block_writes)(struct data_context *d);

        /* Replication. */
        /* Unlocks the account with which `node` acknowledges commits, and locks those of the other nodes. */
        bool (*unlock_only_account)(struct data_context *d, uint8_t node);
        /* Records the primary's position, which must include every commit that does not wait for a replica. */
        bool (*record_sync_start)(struct data_context *d);
        bool (*has_reached_sync_start)(const struct data_context *d, uint8_t node);
        /* Returns true while it resolves a deadlock of strict mode. May be NULL. */
        bool (*break_strict_deadlock)(struct data_context *d);
        /* The next query for another node's server, and its result. `owner` is true unless the local server is
         * the primary. */
        void (*build_peer_query)(struct data_context *d, struct maria_peer *p, bool owner,
                                 char question[static MARIA_PEER_QUERY_SIZE]);
        void (*handle_peer_result)(struct data_context *d, struct maria_peer *p, MYSQL_RES *result,
                                   bool owner);

        /* Full copies, which run as the job "clone". */
        /* Begins to copy the primary's data to MARIA_PRIVATE_DIR/new, and sets `old_data_redundant`. The local
         * server is stopped. */
        enum data_step_result (*begin_copy)(struct data_context *d);
        /* Continues a copy whose job is running or has exited, and ends with maria_install_copy(). */
        enum data_step_result (*continue_copy)(struct data_context *d);
        /* Sends copies to the replicas that request one. NULL if the server does that itself. */
        void (*serve_copies)(struct data_context *d);
        /* Keeps haven's periodic queries out of the audit log. NULL if the server has no such log. */
        void (*exclude_from_audit)(struct data_context *d);
        /* Returns false if `haven database adopt` must refuse the restored data. */
        bool (*accept_restored_data)(struct data_context *d);
};

extern const struct maria_flavor maria_flavor;
