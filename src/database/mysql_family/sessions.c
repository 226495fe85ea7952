/* Probes the MariaDB server for hangs and errors, and disconnects clients that keep a replica from applying changes or
 * from being promoted. */
#include "database/mysql_family/family.h"

#include "base/text.h"

#include <errmsg.h>
#include <errno.h>
#include <string.h>

/* Returns true if the connection to the Unix socket has failed with the errno `number`. */
static bool is_socket_error(MYSQL *sql, int number)
{
        char text[16];

        text_format(text, sizeof(text), "(%d)", number);
        return mysql_errno(sql) == CR_CONNECTION_ERROR && strstr(mysql_error(sql), text) != nullptr;
}

/* Returns true if the last error of `sql` shows that the server cannot serve clients. */
static bool is_server_failure(struct data_context *d, MYSQL *sql)
{
        unsigned code = mysql_errno(sql);

        if (code == 0 || code == ER_CON_COUNT_ERROR || code == ER_TOO_MANY_USER_CONNECTIONS ||
            code == ER_USER_LIMIT_REACHED || code == ER_LOCK_WAIT_TIMEOUT || code == ER_LOCK_DEADLOCK)
                return false;
        /* Clients of the virtual IP do not need the Unix socket. */
        if (is_socket_error(sql, ENOENT) || is_socket_error(sql, EACCES))
                return false;
        bool in_transition =
                d->observed.role == DATA_ROLE_STARTING || maria_get_engine(d)->transition_start != 0;
        return !in_transition || code < CR_MIN_ERROR || code > CR_MAX_ERROR;
}

bool maria_probe_server(struct data_context *d, char error[static DATA_WARNING_SIZE])
{
        MYSQL *sql = mysql_init(nullptr);

        if (sql == nullptr)
                return true;
        if (mysql_real_connect(sql, nullptr, d->settings.user, nullptr, nullptr, 0,
                               maria_get_engine(d)->config.socket, 0) != nullptr &&
            mysql_query(sql, maria_flavor.probe_sql) == 0)
                mysql_free_result(mysql_store_result(sql));
        bool again = is_socket_error(sql, EAGAIN);
        if (!again && is_server_failure(d, sql))
                text_copy(error, DATA_WARNING_SIZE, mysql_error(sql));
        mysql_close(sql);
        return !again;
}

void maria_report_inspection(struct data_context *d)
{
        const struct maria_engine *m = maria_get_engine(d);
        const struct gtid_set *received = &m->state.slave.received, *all = &m->state.current_pos;

        d->inspection.pid = m->state.pid > 0 ? m->state.pid : 0;
        d->inspection.unresponsive = m->state.pid > 0 && !m->state.responsive;
        d->inspection.refuses = d->inspection.unresponsive && m->sql_code != 0 &&
                                (m->sql_code < CR_MIN_ERROR || m->sql_code > CR_MAX_ERROR);
        d->inspection.received = gtid_set_sequence_sum(received);
        for (uint8_t i = 0; i < received->count; i++)
                for (uint8_t k = 0; k < all->count; k++) {
                        const struct gtid *r = &received->entry[i], *a = &all->entry[k];

                        if (r->domain == a->domain)
                                d->inspection.applied +=
                                        a->sequence < r->sequence ? a->sequence : r->sequence;
                }
}

/* Returns true if a session holds FLUSH TABLES WITH READ LOCK or BACKUP STAGE. These block the promotion
 * itself, and every write after it. */
static bool are_writes_locked(struct maria_engine *m)
{
        return !maria_execute(
                       m,
                       "set statement lock_wait_timeout = 0 for select 1 from mysql.global_priv limit 0 for update") &&
               m->sql_code == ER_LOCK_WAIT_TIMEOUT;
}

/* Returns true if a replication thread is waiting for a lock. Parallel workers also wait for each other's row
 * locks, so row locks count only if a client holds them. */
static bool is_replication_waiting_for_lock(struct maria_engine *m)
{
        static const char question[] =
                "select 1 from information_schema.processlist where user = 'system user' and state like 'Waiting for %lock'"
                " union all select 1 from information_schema.innodb_lock_waits"
                " join information_schema.innodb_trx w on w.trx_id = requesting_trx_id"
                " join information_schema.innodb_trx h on h.trx_id = blocking_trx_id"
                " join information_schema.processlist wp on wp.id = w.trx_mysql_thread_id"
                " join information_schema.processlist hp on hp.id = h.trx_mysql_thread_id"
                " where wp.user = 'system user' and hp.user <> 'system user' limit 1";

        return maria_query_has_row(m, "%s", question);
}

/* Without a plugin, MariaDB does not show which session holds a metadata lock, so all clients are
 * disconnected. */
unsigned maria_kill_blocking_sessions(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        bool backlog = d->inspection.unresponsive || d->inspection.applied < d->inspection.received;

        if (!m->state.managed || m->lock_conn != nullptr || (m->sql == nullptr && !maria_connect(d)))
                return 0;
        return (backlog && is_replication_waiting_for_lock(m)) || are_writes_locked(m)
                       ? maria_disconnect_clients(m)
                       : 0;
}
