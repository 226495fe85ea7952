/* Resolves a deadlock of strict mode (K11). In strict mode, commits wait until a replica is synchronous, but
 * in MariaDB the waiting commits can themselves keep a replica from becoming synchronous. This happens in two
 * ways:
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
#include "resource/database/mariadb/replication/strict_mode.h"

#include "base/text.h"
#include "resource/database/mariadb/mariadb.h"

#include <string.h>
#include <unistd.h>

#define STUCK_MS       1500
#define QUEUE_MS       300
#define LOCK_MOST_MS   30000
#define NO_SUCH_THREAD 1094
#define WAITS          "ifnull(state, '') like 'Waiting for semi-sync ACK%%'"

static MYSQL *lockout;
static uint64_t lockout_end;

static bool has_row(struct maria *m, const char *question)
{
        char row[8];

        return maria_ask_text(m, question, row, sizeof(row));
}

/* Returns true if a replica is connected with its confirm account and reports that it is receiving. The
 * connection alone proves nothing, because that of a hung replica can stay open for a long time. */
static bool may_acknowledge(const struct maria *m)
{
        return m->now.confirms != 0 && m->peer[__builtin_ctzll(m->now.confirms)].receives;
}

/* Returns true if a statement of mariadb-backup is blocked. mariadb-backup connects as the server's user. */
static bool blocks_copy(struct data *d)
{
        char question[256];

        text_format(
                question, sizeof(question),
                "select 1 from information_schema.processlist where user = '%s' and command = 'Query' and time_ms > 500 limit 1",
                d->settings.user);
        return data_job_runs(d) && !may_acknowledge(maria_of(d)) && has_row(maria_of(d), question);
}

static bool blocks_replica(const struct maria *m)
{
        if (!may_acknowledge(m))
                return false;
        const struct maria_peer *p = &m->peer[__builtin_ctzll(m->now.confirms)];
        return p->began >= p->connected && gtid_set_reaches(&p->received, &m->now.written);
}

static void end_lockout(struct maria *m)
{
        /* Kill the session explicitly, because a session that waits for a lock does not notice that its
         * socket is closed. */
        if (m->sql != NULL)
                maria_do(m, "kill connection %lu", mysql_thread_id(lockout));
        mysql_close(lockout);
        lockout = NULL;
}

static bool begin_lockout(struct data *d)
{
        static const char lock[] = "set statement lock_wait_timeout = 60 for flush tables with read lock";
        struct maria *m = maria_of(d);
        uint64_t until = data_now_ms() + QUEUE_MS;
        char question[160];

        lockout = maria_open(d);
        if (lockout == NULL)
                return false;
        lockout_end = data_now_ms() + LOCK_MOST_MS;
        text_format(
                question, sizeof(question),
                "select 1 from information_schema.processlist where id = %lu and state = 'Waiting for backup lock'",
                mysql_thread_id(lockout));
        for (bool sent = mysql_send_query(lockout, lock, strlen(lock)) == 0; sent && data_now_ms() < until;
             usleep(2000))
                if (has_row(m, question))
                        return true;
        end_lockout(m);
        return false;
}

static void disconnect_clients(struct data *d)
{
        struct maria *m = maria_of(d);
        MYSQL_RES *result = maria_ask(
                m,
                "select id from information_schema.processlist where (user <> '%s' or " WAITS ") and"
                " user not like 'haven:%%' and command not in ('Binlog Dump', 'Daemon') order by " WAITS,
                d->settings.user);

        for (MYSQL_ROW row; result != NULL && (row = mysql_fetch_row(result)) != NULL;)
                if (!maria_do(m, "kill connection %s", row[0]) && m->sql_code != NO_SUCH_THREAD)
                        break;
        mysql_free_result(result);
}

bool maria_strict_unblock(struct data *d)
{
        struct maria *m = maria_of(d);

        if (lockout != NULL)
                return true;
        if (!d->want.strict || (d->want.wait & ~d->want.may_join) != 0 || m->now.waiting == 0 ||
            data_now_ms() < m->confirmed_at + STUCK_MS)
                return false;
        bool copy = blocks_copy(d);
        if ((!copy && !blocks_replica(m)) || !begin_lockout(d))
                return false;
        data_event(
                d,
                "disconnecting all clients, because their blocked commits prevent a replica from %s. The clients get an error, but their commits still take effect",
                copy ? "copying the primary's data" : "becoming synchronous");
        disconnect_clients(d);
        m->confirmed_at = data_now_ms();
        m->killed_commits = true;
        return true;
}

void maria_strict_look(struct data *d)
{
        static const char question[] =
                "select count(*) from information_schema.processlist where command = 'Killed'";
        struct maria *m = maria_of(d);
        char killed[24];

        if (lockout == NULL) {
                m->killed_commits = false;
                return;
        }
        if (m->now.pid <= 0 || data_now_ms() > lockout_end ||
            (m->now.answers && maria_ask_text(m, question, killed, sizeof(killed)) &&
             strcmp(killed, "0") == 0))
                end_lockout(m);
}
