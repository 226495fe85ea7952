/* Probes the PostgreSQL server for hangs and errors, and terminates the sessions that block replay or a shutdown. */
#include "database/postgresql/postgresql_internal.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/path.h"
#include "base/system/proc.h"
#include "base/text.h"
#include "database/hang_detection.h"

#include <dirent.h>
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#define INFINITE_TIMEOUT_MS      INT32_MAX
#define FIRST_CONNECT_TIMEOUT_MS 2000 /* Timeout of the probe's first connection attempt. */
#define TABLESPACE_DEPTH         2    /* Directory levels between a tablespace and its files. */
#define PROCESS_TITLE_MAX        512

#define SQLSTATE_NO_SUCH_DATABASE   "3D000"
#define SQLSTATE_DATABASE_CLOSED    "55000"
#define SQLSTATE_CANNOT_CONNECT_NOW "57P03"

static pid_t *list_children(struct data_context *d)
{
        return proc_read_children(pg_get_engine(d)->postmaster.pid);
}

/* Returns the next child in the list and reads its process title. Returns 0 at the end of the list. */
static pid_t next_child(const pid_t **list, char title[static PROCESS_TITLE_MAX])
{
        while (*list != nullptr && **list != 0) {
                pid_t child = *(*list)++;
                auto_free char **arguments = proc_read_arguments(child);

                if (arguments != nullptr && arguments[0] != nullptr) {
                        text_copy(title, PROCESS_TITLE_MAX, arguments[0]);
                        return child;
                }
        }
        return 0;
}

bool pg_has_startup_process(struct data_context *d)
{
        auto_free pid_t *children = list_children(d);
        const pid_t *rest = children;
        char title[PROCESS_TITLE_MAX];

        /* The title of a session of the user "startup" also has the client's address: HOST(PORT) or [local]. */
        while (next_child(&rest, title) != 0)
                if (strstr(title, ": startup") != nullptr && strpbrk(title, "([") == nullptr)
                        return true;
        return false;
}

/* Returns true if a new session is waiting for a lock. A lock on a system catalog, which VACUUM FULL or
 * REINDEX takes, blocks new sessions before any timeout applies. */
static bool are_new_sessions_locked_out(struct data_context *d)
{
        auto_free pid_t *children = list_children(d);
        const pid_t *rest = children;
        char title[PROCESS_TITLE_MAX];

        while (next_child(&rest, title) != 0)
                if (strstr(title, "[local] startup waiting") != nullptr ||
                    strstr(title, "[local] authentication waiting") != nullptr)
                        return true;
        return false;
}

/* Connects to `database` as a new client would. Returns NULL with an empty `why` if a lock keeps new sessions
 * out; each further attempt would occupy a connection slot until the lock is released.
 *
 * The statement timeout turns a wait for another session's lock into an error. The search path is set
 * because the probe runs as a superuser, and the owner of the database could otherwise choose which functions
 * it calls. A standby rejects serializable transactions. */
static PGconn *connect_probe(struct data_context *d, const char *database, char why[static DATA_TEXT_SIZE],
                             char state[static 6])
{
        const struct pg_engine *pg = pg_get_engine(d);
        char port[16];
        const struct pg_connect_option options[] = {
                {"host", pg->postmaster.socket_dir},
                {"port", port},
                {"user", d->settings.user},
                {"dbname", database},
                {"application_name", "haven"},
                {"options",
                 "-c search_path=pg_catalog -c statement_timeout=1s -c default_transaction_isolation=read\\ committed"},
                {nullptr, nullptr}};
        uint64_t began = data_now_ms();

        text_format(port, sizeof(port), "%u", pg->postmaster.port);
        why[0] = state[0] = '\0';
        if (are_new_sessions_locked_out(d))
                return nullptr;
        PGconn *conn = pg_connect_with_state(options, FIRST_CONNECT_TIMEOUT_MS, why, DATA_TEXT_SIZE, state);
        if (conn != nullptr || data_now_ms() < began + FIRST_CONNECT_TIMEOUT_MS)
                return conn;
        why[0] = '\0';
        return are_new_sessions_locked_out(d)
                       ? nullptr
                       : pg_connect_with_state(options, INFINITE_TIMEOUT_MS, why, DATA_TEXT_SIZE, state);
}

/* Returns true if an error shows that the server cannot serve clients. */
static bool is_server_failure(const struct data_context *d, const char *why, const char *state)
{
        /* Too many connections, a lock, a deadlock, a conflict with replay, and the timeouts. */
        static const char busy[] = "53300,55P03,40P01,40001,57014,57P05,25P04";
        const struct pg_engine *pg = pg_get_engine(d);

        if (why[0] == '\0' || pg->stopping_pid == pg->postmaster.pid ||
            (state[0] != '\0' && text_list_contains(busy, state)))
                return false;
        /* Clients of the virtual IP do not need the Unix socket. */
        if (strcmp(why, strerror(ENOENT)) == 0 || strcmp(why, strerror(EACCES)) == 0)
                return false;
        return d->observed.role != DATA_ROLE_STARTING ||
               (state[0] != '\0' && strcmp(state, SQLSTATE_CANNOT_CONNECT_NOW) != 0);
}

static void probe_tablespaces(const struct data_context *d)
{
        const char *path = PG_DATA_PATH(d, "pg_tblspc");
        auto_closedir DIR *links = opendir(path);

        for (const struct dirent *e; (e = directory_next(links));)
                if (e->d_name[0] != '.')
                        data_hang_probe_disk(PATH_FORMAT("%s/%s", path, e->d_name), TABLESPACE_DEPTH);
}

bool pg_probe_server(struct data_context *d, char error[static DATA_WARNING_SIZE])
{
        static const char sql[] = "select count(*) from pg_catalog.pg_stat_activity";
        char why[DATA_TEXT_SIZE], state[6];

        if (pg_get_engine(d)->postmaster.socket_dir[0] == '\0')
                return true;
        pg_set_interrupt_fd(-1);
        PGconn *conn = connect_probe(d, "postgres", why, state);
        /* An administrator may drop or close one database. */
        if (strcmp(state, SQLSTATE_NO_SUCH_DATABASE) == 0 || strcmp(state, SQLSTATE_DATABASE_CLOSED) == 0)
                conn = connect_probe(d, "template1", why, state);
        if (strcmp(why, strerror(EAGAIN)) == 0)
                return false;
        auto_pqclear PGresult *result =
                conn == nullptr ? nullptr : pg_query(conn, INFINITE_TIMEOUT_MS, sql, 0, nullptr, state);
        if (conn != nullptr && result == nullptr)
                pg_copy_error_message(conn, why, sizeof(why));
        if (is_server_failure(d, why, state))
                text_copy(error, DATA_WARNING_SIZE, why);
        PQfinish(conn);
        probe_tablespaces(d);
        return true;
}

/* Replay waits for conflicting queries for up to max_standby_streaming_delay, even after a promotion request,
 * so their sessions are terminated. For a lock conflict, only the sessions that hold the lock are terminated.
 * For any other conflict, the server does not show the cause, so all sessions that have a snapshot are
 * terminated. */
unsigned pg_kill_blocking_sessions(struct data_context *d)
{
        static const char sql[] =
                "select pg_terminate_backend(a.pid) from pg_stat_activity a, pg_stat_activity s "
                "where s.backend_type = 'startup' and a.backend_type = 'client backend' and a.pid <> pg_backend_pid() "
                "and case when s.wait_event_type = 'Lock' then a.pid in "
                "(select h.pid from pg_locks w join pg_locks h using (locktype, database, relation) "
                "where w.pid = s.pid and not w.granted and h.granted) "
                "else (lower(s.wait_event_type) in ('bufferpin', 'buffer') or s.wait_event like 'RecoveryConflict%') "
                "and a.backend_xmin is not null end";
        const struct pg_engine *pg = pg_get_engine(d);

        if (!pg->state.responsive || d->inspection.applied >= d->inspection.received)
                return 0;
        auto_pqclear PGresult *rows = pg_select(pg->conn, sql);

        return (unsigned)PQntuples(rows);
}

/* Spares haven's own sessions, because the end of a probe would count as a failure. */
unsigned pg_end_client_sessions(struct data_context *d)
{
        static const char sql[] = "select pg_terminate_backend(pid) from pg_stat_activity "
                                  "where backend_type = 'client backend' and pid <> pg_backend_pid() "
                                  "and not (client_addr is null and application_name like 'haven%')";
        const struct pg_engine *pg = pg_get_engine(d);
        auto_pqclear PGresult *rows = pg->state.responsive ? pg_select(pg->conn, sql) : nullptr;

        return (unsigned)PQntuples(rows);
}

/* The server no longer accepts connections, so the senders are found by their process titles: "postgres:
 * 15/main: walsender USER DATABASE HOST(PORT) ...". */
void pg_kill_external_wal_senders(struct data_context *d)
{
        auto_free pid_t *children = list_children(d);
        const pid_t *rest = children;
        char title[PROCESS_TITLE_MAX];

        for (pid_t child; (child = next_child(&rest, title)) != 0;) {
                const char *sender = strstr(title, ": walsender ");
                if (sender == nullptr || strstr(sender, " " PG_REPLICATION_USER " ") != nullptr ||
                    kill(child, SIGTERM) == -1)
                        continue;
                data_log_event(d, "ended a replication connection that delayed the shutdown: walsender %s",
                               sender + strlen(": walsender "));
        }
}
