/* Resolves a deadlock of strict mode (the setting synchronous-strict; replication rule K11). Commits wait until a replica
 * is synchronous, but the clone plugin cannot finish a replica's copy while a commit is waiting.
 *
 * Only turning semi-synchronous replication off ends the wait, and that would report success to the clients. This file
 * therefore first keeps new writers out with a pending FLUSH TABLES WITH READ LOCK, and disconnects all clients. It
 * holds the lock for the rest of the copy, during which no commit could complete anyway. */
#include "database/mysql/mysqld.h"

#include "base/text.h"

#include <string.h>

#define STUCK_COMMIT_THRESHOLD_MS 1500

static struct {
        MYSQL *sql; /* The connection that waits for the lock or holds it; NULL if there is none. */
        pid_t server;
        bool clients_gone; /* All clients that might have written before the lock was requested are disconnected. */
} lockout;

static bool has_session(struct maria_engine *m, const char *condition)
{
        return maria_query_has_row(m, "select 1 from information_schema.processlist where %s limit 1",
                                   condition);
}

/* Returns true if commits cannot complete before a running copy does. */
static bool do_commits_need_copy(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        uint64_t connected = m->state.semisync_nodes | m->state.async_nodes;

        return d->desired.goal == DATA_GOAL_PRIMARY && d->observed.role == DATA_ROLE_PRIMARY &&
               d->desired.strict && (d->desired.wait & (connected | ~d->desired.may_join)) == 0 &&
               has_session(m, "user = '" MYSQLD_CLONE_USER "'");
}

static void begin_lockout(struct data_context *d)
{
        static const char lock[] = "flush tables with read lock";

        lockout =
                (typeof(lockout)){.sql = maria_open_connection(d), .server = maria_get_engine(d)->state.pid};
        if (lockout.sql != nullptr &&
            (mysql_query(lockout.sql, "set session lock_wait_timeout = 31536000") != 0 ||
             mysql_send_query(lockout.sql, lock, strlen(lock)) != 0))
                maria_close(&lockout.sql);
}

void mysqld_strict_end_lockout_if_done(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        char condition[64];

        if (lockout.sql == nullptr)
                return;
        text_format(condition, sizeof(condition), "id = %lu", mysql_thread_id(lockout.sql));
        if (lockout.server == m->state.pid && do_commits_need_copy(d) && has_session(m, condition))
                return;
        /* A session that waits for a lock does not notice that its socket is closed. */
        if (lockout.server == m->state.pid && maria_connect(d))
                maria_execute(m, "kill connection %lu", mysql_thread_id(lockout.sql));
        maria_close(&lockout.sql);
}

/* Returns true only if every client is certain to be disconnected. */
static bool disconnect_all_clients(struct maria_engine *m)
{
        auto_free_result MYSQL_RES *result = maria_query(
                m,
                "select id from information_schema.processlist where id not in (connection_id(), %lu)"
                " and user not like 'haven:%%' and command not like 'Binlog Dump%%' and command <> 'Daemon'",
                mysql_thread_id(lockout.sql));
        bool good = result != nullptr;

        for (MYSQL_ROW row; good && (row = mysql_fetch_row(result)) != nullptr;)
                good = maria_execute(m, "kill connection %s", row[0]) || m->sql_code == ER_NO_SUCH_THREAD;
        return good;
}

bool mysqld_break_strict_deadlock(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        char is_pending[96];

        if (m->state.waiting_commits == 0)
                return false;
        if (lockout.sql == nullptr && data_now_ms() >= m->last_ack_at + STUCK_COMMIT_THRESHOLD_MS &&
            do_commits_need_copy(d))
                begin_lockout(d);
        if (lockout.sql == nullptr)
                return false;
        text_format(is_pending, sizeof(is_pending), "id = %lu and state like 'Waiting for %%'",
                    mysql_thread_id(lockout.sql));
        if (!lockout.clients_gone && has_session(m, is_pending) && disconnect_all_clients(m)) {
                lockout.clients_gone = true;
                data_log_event(
                        d,
                        "disconnected all clients, because their blocked commits prevent a replica from copying the primary's data. The clients get an error, but their commits still take effect");
        }
        /* One statement, so that a crash of haven-data cannot leave the plugin off. A commit that does not wake up in
         * between keeps waiting until the next iteration. */
        if (lockout.clients_gone && has_session(m, is_pending))
                maria_execute(
                        m,
                        "set global rpl_semi_sync_source_enabled = 0, global rpl_semi_sync_source_enabled = 1");
        return true;
}
