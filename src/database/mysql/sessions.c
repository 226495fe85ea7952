/* Ends the client sessions that delay a role change of the MySQL server. Unlike in MariaDB, a session may be killed at
 * any time: a commit then keeps waiting for its acknowledgment, and the client gets an error. */
#include "database/mysql/mysqld.h"

#include <poll.h>
#include <string.h>

#define PLUGIN_STOP_MS 10

static MYSQL_RES *find_sessions(struct maria_engine *m, const char *condition)
{
        return maria_query(m, "select id from information_schema.processlist where %s", condition);
}

/* The plugin takes up to a second to turn off while it listens to an idle replica. That replica has acknowledged
 * every commit, so it is disconnected, but only once the plugin is stopping: it would reconnect at once. */
static void stop_waiting_for_replica(struct data_context *d)
{
        static const char stop[] = "set global rpl_semi_sync_source_enabled = 0";
        struct maria_engine *m = maria_get_engine(d);
        MYSQL *sql = m->state.semisync_enabled ? maria_open_connection(d) : nullptr;

        if (sql == nullptr)
                return;
        MYSQL_RES *replicas = find_sessions(m, "user like '" MARIA_SYNC_USER_PREFIX "%'");
        bool sent = mysql_send_query(sql, stop, strlen(stop)) == 0;
        (void)poll(&(struct pollfd){.fd = (int)mysql_get_socket(sql), .events = POLLIN}, 1, PLUGIN_STOP_MS);
        maria_kill_connections(m, replicas);
        if (sent)
                (void)mysql_read_query_result(sql); /* maria_demote() repeats the statement. */
        mysql_close(sql);
}

bool mysqld_block_writes(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        if (!maria_connect(d))
                return false;
        /* super_read_only waits for the statements that are running, including their commits. */
        maria_kill_connections(
                m,
                find_sessions(
                        m,
                        "command in ('Query', 'Execute') and time > 1 and user not like 'haven:%' and user <> 'system user'"));
        if (maria_execute(m, "set global super_read_only = 1")) {
                if (maria_has_commits_awaiting_ack(m))
                        return false;
                stop_waiting_for_replica(d);
                return true;
        }
        /* A session can also hold a table lock between its statements. */
        if (maria_connect(d))
                maria_disconnect_clients(m);
        return false;
}

/* Finds FLUSH TABLES WITH READ LOCK and LOCK INSTANCE FOR BACKUP, if the performance schema is enabled. */
static bool is_instance_locked(struct maria_engine *m)
{
        return maria_query_has_row(
                m, "select 1 from performance_schema.metadata_locks"
                   " where object_type in ('GLOBAL', 'BACKUP LOCK') and lock_type = 'SHARED'");
}

/* The workers also wait for each other's row locks, so row locks count only if a client holds some. */
static bool is_applier_waiting_for_lock(struct maria_engine *m)
{
        static const char question[] =
                "select 1 from information_schema.processlist where user = 'system user' and state like 'Waiting for %lock'"
                " union all select 1 from information_schema.innodb_trx join information_schema.processlist on id = trx_mysql_thread_id"
                " where user <> 'system user' and trx_rows_locked > 0"
                " and exists (select 1 from information_schema.innodb_trx where trx_state = 'LOCK WAIT') limit 1";

        return maria_query_has_row(m, "%s", question);
}

/* Without the performance schema, MySQL does not show which session holds a lock, so all clients are disconnected. */
unsigned mysqld_kill_blocking_sessions(struct data_context *d)
{
        struct mysqld_engine *y = mysqld_get_engine(d);
        struct maria_engine *m = &y->base;
        bool backlog = d->inspection.unresponsive || d->inspection.applied < d->inspection.received;
        bool blocked = y->timed_out && d->desired.goal == DATA_GOAL_PRIMARY;

        if (!m->state.managed || (m->sql == nullptr && !maria_connect(d)))
                return 0;
        y->timed_out = false;
        return blocked || is_instance_locked(m) || (backlog && is_applier_waiting_for_lock(m))
                       ? maria_disconnect_clients(m)
                       : 0;
}

unsigned mysqld_end_client_sessions(struct data_context *d)
{
        return maria_disconnect_clients(maria_get_engine(d));
}
