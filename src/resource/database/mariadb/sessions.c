/* Probes the MariaDB server for hangs, and disconnects clients that keep a replica from applying changes or
 * from being promoted. */
#include "resource/database/mariadb/sessions.h"

#include "base/text.h"
#include "resource/database/mariadb/mariadb.h"

#include <errmsg.h>
#include <errno.h>
#include <string.h>

#define LOCK_WAIT_TIMEOUT 1205

bool maria_probe(struct data *d)
{
        static const char question[] =
                "set statement lock_wait_timeout = 1 for select 1 from mysql.gtid_slave_pos limit 1";
        MYSQL *sql = mysql_init(NULL);
        char queue_is_full[16];

        if (sql == NULL)
                return true;
        if (mysql_real_connect(sql, NULL, d->settings.user, NULL, NULL, 0, maria_of(d)->config.socket, 0) !=
                    NULL &&
            mysql_query(sql, question) == 0)
                mysql_free_result(mysql_store_result(sql));
        text_format(queue_is_full, sizeof(queue_is_full), "(%d)", EAGAIN);
        bool again =
                mysql_errno(sql) == CR_CONNECTION_ERROR && strstr(mysql_error(sql), queue_is_full) != NULL;
        mysql_close(sql);
        return !again;
}

void maria_report_seen(struct data *d)
{
        const struct maria *m = maria_of(d);
        const struct gtid_set *received = &m->now.slave.received, *all = &m->now.all;

        d->seen.pid = m->now.pid > 0 ? m->now.pid : 0;
        d->seen.silent = m->now.pid > 0 && !m->now.answers;
        d->seen.received = gtid_set_sum(received);
        for (uint8_t i = 0; i < received->n; i++)
                for (uint8_t k = 0; k < all->n; k++) {
                        const struct gtid *r = &received->at[i], *a = &all->at[k];

                        if (r->domain == a->domain)
                                d->seen.applied += a->sequence < r->sequence ? a->sequence : r->sequence;
                }
}

/* Returns true if a session holds FLUSH TABLES WITH READ LOCK or BACKUP STAGE. These block the promotion
 * itself, and every write after it. */
static bool are_writes_locked(struct maria *m)
{
        return !maria_do(
                       m,
                       "set statement lock_wait_timeout = 0 for select 1 from mysql.global_priv limit 0 for update") &&
               m->sql_code == LOCK_WAIT_TIMEOUT;
}

/* Returns true if a replication thread is waiting for a lock. Parallel workers also wait for each other's row
 * locks, so row locks count only if a client holds them. */
static bool is_apply_blocked(struct maria *m)
{
        static const char question[] =
                "select 1 from information_schema.processlist where user = 'system user' and state like 'Waiting for %lock'"
                " union all select 1 from information_schema.innodb_lock_waits"
                " join information_schema.innodb_trx w on w.trx_id = requesting_trx_id"
                " join information_schema.innodb_trx h on h.trx_id = blocking_trx_id"
                " join information_schema.processlist wp on wp.id = w.trx_mysql_thread_id"
                " join information_schema.processlist hp on hp.id = h.trx_mysql_thread_id"
                " where wp.user = 'system user' and hp.user <> 'system user' limit 1";
        char row[8];

        return maria_ask_text(m, question, row, sizeof(row));
}

/* Without a plugin, MariaDB does not show which session holds a metadata lock, so all clients are
 * disconnected. */
unsigned maria_unblock(struct data *d)
{
        struct maria *m = maria_of(d);
        bool backlog = d->seen.silent || d->seen.applied < d->seen.received;

        if (!m->now.ours || m->lock != NULL || (m->sql == NULL && !maria_connect(d)))
                return 0;
        return (backlog && is_apply_blocked(m)) || are_writes_locked(m) ? maria_end_clients(m) : 0;
}
