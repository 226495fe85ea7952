/* Resolves a deadlock of strict mode (the setting synchronous-strict; replication rule K11). In strict mode,
 * commits wait until a replica is synchronous, but in MariaDB the waiting commits can themselves keep a
 * replica from becoming synchronous. This happens in two ways:
 *
 * - A waiting commit holds locks that mariadb-backup needs, so a replica cannot get a full copy of the
 *   data.
 * - A replica may have received the transaction before it was allowed to acknowledge commits. The primary
 *   does not send the transaction again, so the acknowledgment never comes.
 *
 * KILL ends the wait. However, one session waits on behalf of a whole commit group, and the other sessions of
 * the group would then report success to their clients. This file therefore first keeps new writers out with
 * a pending FLUSH TABLES WITH READ LOCK. It then disconnects the other sessions, and kills the waiting
 * session last. */
#include "database/mariadb/replication/strict_mode.h"

#include "database/mysql_family/family.h"

#include <string.h>
#include <unistd.h>

#define STUCK_COMMIT_THRESHOLD_MS 1500
#define LOCK_QUEUE_TIMEOUT_MS     300
#define WRITER_LOCKOUT_MAX_MS     30000
#define AWAITING_ACK_SQL          "ifnull(state, '') like 'Waiting for semi-sync ACK%%'"

static MYSQL *lockout_connection;
static uint64_t lockout_deadline;

/* Returns true if a replica is connected with the account that may acknowledge commits, and reports that it
 * is receiving. The connection alone proves nothing, because a hung replica can stay connected for a long
 * time. */
static bool can_replica_acknowledge(const struct maria_engine *m)
{
        return m->state.semisync_nodes != 0 && m->peer[__builtin_ctzll(m->state.semisync_nodes)].is_receiving;
}

/* Returns true if a statement of mariadb-backup is blocked. mariadb-backup connects as the server's user. */
static bool is_clone_blocked(struct data_context *d)
{
        return data_job_is_running(d) && !can_replica_acknowledge(maria_get_engine(d)) &&
               maria_query_has_row(
                       maria_get_engine(d),
                       "select 1 from information_schema.processlist where user = '%s' and command = 'Query' and time_ms > 500 limit 1",
                       d->settings.user);
}

static bool replica_received_all_without_ack(const struct maria_engine *m)
{
        if (!can_replica_acknowledge(m))
                return false;
        const struct maria_peer *p = &m->peer[__builtin_ctzll(m->state.semisync_nodes)];
        return p->started_at >= p->connected_at && gtid_set_includes(&p->received, &m->state.binlog_pos);
}

static void end_writer_lockout(struct maria_engine *m)
{
        /* Kill the session explicitly, because a session that waits for a lock does not notice that its
         * socket is closed. */
        if (m->sql != nullptr)
                maria_execute(m, "kill connection %lu", mysql_thread_id(lockout_connection));
        maria_close(&lockout_connection);
}

static bool begin_writer_lockout(struct data_context *d)
{
        static const char lock[] = "set statement lock_wait_timeout = 60 for flush tables with read lock";
        struct maria_engine *m = maria_get_engine(d);
        uint64_t until = data_now_ms() + LOCK_QUEUE_TIMEOUT_MS;

        lockout_connection = maria_open_connection(d);
        if (lockout_connection == nullptr)
                return false;
        lockout_deadline = data_now_ms() + WRITER_LOCKOUT_MAX_MS;
        for (bool sent = mysql_send_query(lockout_connection, lock, strlen(lock)) == 0;
             sent && data_now_ms() < until; usleep(2000))
                if (maria_query_has_row(
                            m,
                            "select 1 from information_schema.processlist where id = %lu and state = 'Waiting for backup lock'",
                            mysql_thread_id(lockout_connection)))
                        return true;
        end_writer_lockout(m);
        return false;
}

static void disconnect_clients(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        auto_free_result MYSQL_RES *result = maria_query(
                m,
                "select id from information_schema.processlist where (user <> '%s' or " AWAITING_ACK_SQL
                ") and"
                " user not like 'haven:%%' and command not in ('Binlog Dump', 'Daemon') order by " AWAITING_ACK_SQL,
                d->settings.user);

        for (MYSQL_ROW row; result != nullptr && (row = mysql_fetch_row(result)) != nullptr;)
                if (!maria_execute(m, "kill connection %s", row[0]) && m->sql_code != ER_NO_SUCH_THREAD)
                        break;
}

bool maria_strict_break_deadlock(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        if (lockout_connection != nullptr)
                return true;
        if (!d->desired.strict || (d->desired.wait & ~d->desired.may_join) != 0 ||
            m->state.waiting_commits == 0 || data_now_ms() < m->last_ack_at + STUCK_COMMIT_THRESHOLD_MS)
                return false;
        bool copy = is_clone_blocked(d);
        if ((!copy && !replica_received_all_without_ack(m)) || !begin_writer_lockout(d))
                return false;
        data_log_event(
                d,
                "disconnecting all clients, because their blocked commits prevent a replica from %s. The clients get an error, but their commits still take effect",
                copy ? "copying the primary's data" : "becoming synchronous");
        disconnect_clients(d);
        m->last_ack_at = data_now_ms();
        m->killed_commits = true;
        return true;
}

void maria_strict_unlock_writes_if_done(struct data_context *d)
{
        static const char question[] =
                "select count(*) from information_schema.processlist where command = 'Killed'";
        struct maria_engine *m = maria_get_engine(d);
        char killed[24];

        if (lockout_connection == nullptr) {
                m->killed_commits = false;
                return;
        }
        if (m->state.pid <= 0 || data_now_ms() > lockout_deadline ||
            (m->state.responsive && maria_query_string(m, killed, sizeof(killed), "%s", question) &&
             strcmp(killed, "0") == 0))
                end_writer_lockout(m);
}
