/* Ends the client sessions that delay a role change of the MySQL server. Unlike in MariaDB, a session may be killed at
 * any time: a commit then keeps waiting for its acknowledgment, and the client gets an error. */
#include "resource/database/mysql/mysqld.h"

static void kill_sessions(struct maria_engine *m, const char *condition)
{
        MYSQL_RES *result =
                maria_query(m, "select id from information_schema.processlist where %s", condition);

        for (MYSQL_ROW row; result != NULL && (row = mysql_fetch_row(result)) != NULL;)
                maria_execute(m, "kill connection %s", row[0]);
        mysql_free_result(result);
}

/* The plugin takes up to a second to turn off while it listens to an idle replica. That replica has acknowledged
 * every commit, so it is disconnected first. */
static bool stop_waiting_for_replica(struct maria_engine *m)
{
        kill_sessions(m, "user like '" MARIA_SYNC_USER_PREFIX "%'");
        return maria_disable_semisync(m);
}

bool mysqld_block_writes(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        if (!maria_connect(d))
                return false;
        /* super_read_only waits for the statements that are running, including their commits. */
        kill_sessions(
                m,
                "command in ('Query', 'Execute') and time > 1 and user not like 'haven:%' and user <> 'system user'");
        if (maria_execute(m, "set global super_read_only = 1"))
                return !maria_has_commits_awaiting_ack(m) && stop_waiting_for_replica(m);
        /* A session can also hold a table lock between its statements. */
        if (maria_connect(d))
                maria_disconnect_clients(m);
        return false;
}

/* The workers also wait for each other's row locks, so row locks count only if a client holds some. */
static bool is_applier_waiting_for_lock(struct maria_engine *m)
{
        static const char question[] =
                "select 1 from information_schema.processlist where user = 'system user' and state like 'Waiting for %lock'"
                " union all select 1 from information_schema.innodb_trx join information_schema.processlist on id = trx_mysql_thread_id"
                " where user <> 'system user' and trx_rows_locked > 0"
                " and exists (select 1 from information_schema.innodb_trx where trx_state = 'LOCK WAIT') limit 1";
        char row[8];

        return maria_query_string(m, question, row, sizeof(row));
}

/* Without the performance schema, MySQL does not show which session holds a lock, so all clients are disconnected. */
unsigned mysqld_kill_blocking_sessions(struct data_context *d)
{
        struct mysqld_engine *y = mysqld_get_engine(d);
        struct maria_engine *m = &y->base;
        bool backlog = d->inspection.unresponsive || d->inspection.applied < d->inspection.received;
        bool blocked = y->timed_out && d->desired.goal == DATA_GOAL_PRIMARY;

        if (!m->state.managed || (m->sql == NULL && !maria_connect(d)))
                return 0;
        y->timed_out = false;
        return blocked || (backlog && is_applier_waiting_for_lock(m)) ? maria_disconnect_clients(m) : 0;
}

unsigned mysqld_end_client_sessions(struct data_context *d)
{
        return maria_disconnect_clients(maria_get_engine(d));
}
