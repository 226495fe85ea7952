/* Inspects the local MariaDB server in each loop iteration of haven-data: which process uses the data, its
 * role and position, and which replica acknowledges commits. */
#include "resource/database/mariadb/mariadb.h"

#include "base/text.h"
#include "resource/database/mariadb/saved_state.h"
#include "resource/database/mariadb/sessions.h"
#include "resource/database/mariadb/replication/strict_mode.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#define NO_PATIENCE_MS 1000 /* A replica that keeps a commit waiting for this long counts as unresponsive. */
#define HEARD_MS       3000
#define INVITED_MS     5000 /* Time for a joining replica to reconnect with its confirm account. */
/* A replica that misses the time limit above is passed over for this long, so that another replica can become
 * synchronous. */
#define PASSED_OVER_MS 15000

/* Returns the process that holds the server's exclusive lock on its data files, or 0. Sets *ret_hidden if
 * that process is in another PID namespace. */
static pid_t find_holder(const char *data, bool *ret_hidden)
{
        static const char *const files[] = {"ibdata1", "aria_log_control"};
        char path[DATA_PATH + 32];

        for (size_t i = 0; i < COUNT(files); i++) {
                struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};

                text_format(path, sizeof(path), "%s/%s", data, files[i]);
                int fd = open(path, O_RDWR | O_CLOEXEC);
                if (fd == -1)
                        continue;
                bool held = fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
                close(fd);
                *ret_hidden = held && lock.l_pid <= 0;
                if (held)
                        return lock.l_pid;
        }
        return 0;
}

static bool has_argument(pid_t pid, const char *argument)
{
        char path[64], text[8192];

        text_format(path, sizeof(path), "/proc/%d/cmdline", (int)pid);
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        ssize_t n = fd == -1 ? -1 : read(fd, text, sizeof(text) - 1);
        if (fd != -1)
                close(fd);
        if (n <= 0)
                return false;
        text[n] = '\0';
        for (const char *at = text; at < text + n; at += strlen(at) + 1)
                if (strcmp(at, argument) == 0)
                        return true;
        return false;
}

static uint8_t node_of_account(const struct data_settings *s, const char *user, const char *kind)
{
        size_t n = strlen(kind);

        return strncmp(user, kind, n) == 0 ? data_node_find(s, user + n) : DATA_NOBODY;
}

static bool look_at_settings(struct maria *m)
{
        struct maria_server *now = &m->now;
        MYSQL_RES *result = maria_ask(
                m,
                "select @@global.read_only as read_only, @@global.server_id as number,"
                " @@global.gtid_binlog_pos as written, @@global.gtid_slave_pos as applied,"
                " @@global.rpl_semi_sync_master_enabled as enabled,"
                " @@global.rpl_semi_sync_master_wait_no_slave = 1 and"
                " @@global.rpl_semi_sync_master_wait_point = 'AFTER_SYNC' and"
                " @@global.rpl_semi_sync_master_timeout > 1000000000000 as endless,"
                " case when @@global.binlog_format <> 'ROW' then 'binlog_format'"
                " when @@global.sync_binlog <> 1 then 'sync_binlog'"
                " when @@global.innodb_flush_log_at_trx_commit not in (1, 3) then 'innodb_flush_log_at_trx_commit'"
                " when not @@global.gtid_strict_mode then 'gtid_strict_mode'"
                " when @@global.slave_exec_mode <> 'STRICT' and not %d then 'slave_exec_mode' end as changed",
                m->idempotent);
        MYSQL_ROW row = result == NULL ? NULL : mysql_fetch_row(result);

        if (row != NULL) {
                now->read_only = atoi(maria_column(result, row, "read_only")) != 0;
                now->number = (uint32_t)strtoul(maria_column(result, row, "number"), NULL, 10);
                text_copy(now->changed, sizeof(now->changed), maria_column(result, row, "changed"));
                now->leads = !now->read_only;
                now->enabled = atoi(maria_column(result, row, "enabled")) != 0;
                now->holds = atoi(maria_column(result, row, "endless")) != 0;
                gtid_set_read(maria_column(result, row, "written"), &now->written);
                gtid_set_read(maria_column(result, row, "applied"), &now->applied);
                now->all = now->written;
                gtid_set_join(&now->all, &now->applied);
        }
        mysql_free_result(result);
        return row != NULL;
}

static bool look_at_waiting(struct maria *m)
{
        struct maria_server *now = &m->now;
        MYSQL_RES *result = maria_ask(m, "show global status like 'Rpl_semi_sync_master_%%'");

        for (MYSQL_ROW row; result != NULL && (row = mysql_fetch_row(result)) != NULL;) {
                const char *name = row[0] + strlen("Rpl_semi_sync_master_");
                uint64_t value = strtoull(row[1], NULL, 10);

                if (strcmp(name, "status") == 0) {
                        now->gave_up = now->enabled && strcmp(row[1], "ON") != 0;
                        now->holds = now->holds && now->enabled && !now->gave_up;
                } else if (strcmp(name, "clients") == 0)
                        now->confirming_clients = (uint32_t)value;
                else if (strcmp(name, "wait_sessions") == 0)
                        now->waiting = (uint32_t)value;
                else if (strcmp(name, "yes_tx") == 0)
                        now->confirmed = value;
                else if (strcmp(name, "no_tx") == 0)
                        now->alone = value;
        }
        mysql_free_result(result);
        return result != NULL;
}

/* Records the time at which a replica's replication connection got a new ID. Status queries that were sent to
 * the replica before that time are then ignored, because the replica may have restarted since. */
static void note_connection(struct maria_peer *p, uint64_t id)
{
        if (p->connection == id)
                return;
        p->connection = id;
        p->connected = data_now_ms();
}

/* Determines which confirm accounts are unlocked, which replicas are connected with which account, and which
 * nodes request a copy. */
static bool look_at_followers(struct data *d, uint32_t *ret_confirm_threads)
{
        struct maria *m = maria_of(d);
        MYSQL_RES *result =
                maria_ask(m, "select 'open', user, 0 from mysql.global_priv where user like "
                             "'" MARIA_CONFIRM
                             "%%' and coalesce(json_value(priv, '$.account_locked'), '0') in ('0', 'false')"
                             " union all select 'runs', user, id from information_schema.processlist"
                             " where command like 'Binlog Dump%%'");
        uint32_t dump_threads = 0;
        uint8_t node;

        *ret_confirm_threads = 0;
        for (MYSQL_ROW row; result != NULL && (row = mysql_fetch_row(result)) != NULL;) {
                bool runs = strcmp(row[0], "runs") == 0;

                dump_threads += runs;
                if ((node = node_of_account(&d->settings, row[1], MARIA_CONFIRM)) != DATA_NOBODY) {
                        *(runs ? &m->now.confirms : &m->now.allowed) |= UINT64_C(1) << node;
                        *ret_confirm_threads += runs;
                        if (runs)
                                note_connection(&m->peer[node], strtoull(row[2], NULL, 10));
                } else if ((node = node_of_account(&d->settings, row[1], MARIA_FOLLOW)) != DATA_NOBODY &&
                           runs) {
                        m->now.follows |= UINT64_C(1) << node;
                }
        }
        mysql_free_result(result);
        m->now.foreign_confirms =
                m->now.confirming_clients > *ret_confirm_threads && dump_threads > *ret_confirm_threads;
        for (node = 0; result != NULL && node < DATA_NODES_MAX; node++) {
                if (d->settings.node[node].name[0] == '\0' || node == d->settings.self)
                        continue;
                MYSQL_RES *asks =
                        maria_ask(m, "select is_used_lock('" MARIA_CLONE "%s')", d->settings.node[node].name);
                MYSQL_ROW row = asks == NULL ? NULL : mysql_fetch_row(asks);
                if (row != NULL && row[0] != NULL)
                        m->now.clone_wanted |= UINT64_C(1) << node;
                mysql_free_result(asks);
        }
        return result != NULL;
}

static const char *find_filter(MYSQL_RES *result, MYSQL_ROW row)
{
        static const char *const filters[] = {"replicate_do_db",         "replicate_ignore_db",
                                              "replicate_do_table",      "replicate_ignore_table",
                                              "replicate_wild_do_table", "replicate_wild_ignore_table",
                                              "replicate_rewrite_db",    "replicate_ignore_server_ids",
                                              "replicate_do_domain_ids", "replicate_ignore_domain_ids"};

        for (size_t i = 0; i < COUNT(filters); i++)
                if (maria_column(result, row, filters[i])[0] != '\0')
                        return filters[i];
        return NULL;
}

static void read_slave(MYSQL_RES *result, MYSQL_ROW row, struct maria_slave *s)
{
        const char *io = maria_column(result, row, "Slave_IO_Running");
        const char *behind = maria_column(result, row, "Seconds_Behind_Master");

        s->host[0] = '\0';
        text_copy(s->host, sizeof(s->host), maria_column(result, row, "Master_Host"));
        text_copy(s->user, sizeof(s->user), maria_column(result, row, "Master_User"));
        s->port = (uint16_t)atoi(maria_column(result, row, "Master_Port"));
        s->set = s->host[0] != '\0';
        s->uses_tls = strcasecmp(maria_column(result, row, "Master_SSL_Allowed"), "No") != 0;
        s->verifies = strcasecmp(maria_column(result, row, "Master_SSL_Verify_Server_Cert"), "Yes") == 0;
        text_copy(s->ca, sizeof(s->ca), maria_column(result, row, "Master_SSL_CA_File"));
        s->io_runs = strcasecmp(io, "No") != 0;
        s->io_connected = strcasecmp(io, "Yes") == 0;
        s->sql_runs = strcasecmp(maria_column(result, row, "Slave_SQL_Running"), "Yes") == 0;
        s->by_gtid = strcasecmp(maria_column(result, row, "Using_Gtid"), "No") != 0;
        s->io_error = (unsigned)atoi(maria_column(result, row, "Last_IO_Errno"));
        s->sql_error = (unsigned)atoi(maria_column(result, row, "Last_SQL_Errno"));
        text_copy(s->io_text, sizeof(s->io_text), maria_column(result, row, "Last_IO_Error"));
        text_copy(s->sql_text, sizeof(s->sql_text), maria_column(result, row, "Last_SQL_Error"));
        text_clean(s->io_text);
        text_clean(s->sql_text);
        text_copy(s->relay_file, sizeof(s->relay_file), maria_column(result, row, "Relay_Log_File"));
        s->relay_at = strtoull(maria_column(result, row, "Relay_Log_Pos"), NULL, 10);
        s->received_unknown = !gtid_set_read(maria_column(result, row, "Gtid_IO_Pos"), &s->received);
        s->filter = find_filter(result, row);
        s->drained = strncmp(maria_column(result, row, "Slave_SQL_Running_State"),
                             "Slave has read all relay log", strlen("Slave has read all relay log")) == 0;
        s->behind_seconds = (uint32_t)atoi(behind);
        s->delay = (uint32_t)atoi(maria_column(result, row, "SQL_Delay"));
}

static bool look_at_slave(struct maria *m)
{
        MYSQL_RES *result = maria_ask(m, "show slave status");
        MYSQL_ROW row = result == NULL ? NULL : mysql_fetch_row(result);

        if (row != NULL)
                read_slave(result, row, &m->now.slave);
        mysql_free_result(result);
        return result != NULL;
}

/* Returns the replica that must acknowledge each commit, as a bit mask for is.waits, or 0 if there is none.
 * That is certain for a node only if its confirm account is the only unlocked one, and no other connection
 * can acknowledge commits. */
static uint64_t who_is_waited_for(const struct maria_server *now, uint32_t confirm_threads)
{
        bool one = now->allowed != 0 && (now->allowed & (now->allowed - 1)) == 0;

        return now->holds && one && now->confirming_clients <= confirm_threads &&
                               (now->confirms & ~now->allowed) == 0
                       ? now->allowed
                       : 0;
}

/* Records the primary's position at the time it began to wait for the replica in `waits`. A replica that has
 * received everything up to that position has every acknowledged commit. The position is read here, after the
 * wait was seen to be in effect, so that every later commit is certain to wait for the replica. */
static void note_begin_of_waiting(struct maria *m, uint64_t waits)
{
        MYSQL_RES *result = waits == 0 ? NULL : maria_ask(m, "select @@global.gtid_binlog_pos");
        MYSQL_ROW row = result == NULL ? NULL : mysql_fetch_row(result);

        if (waits == 0 || (row != NULL && row[0] != NULL && gtid_set_read(row[0], &m->waits_from)))
                m->waits = waits;
        mysql_free_result(result);
        m->alone = m->now.alone;
}

/* Returns true if a replica was invited to acknowledge commits but has not done so in time. Only one replica
 * can join at a time. A replica that is paused, or asynchronous according to its own configuration file,
 * keeps replicating without acknowledging, and would keep all others from becoming synchronous. */
static bool declines_to_join(struct data *d, uint8_t node)
{
        struct maria *m = maria_of(d);
        uint64_t bit = UINT64_C(1) << node, now = data_now_ms(), *since = &m->invited[node];
        bool invited = (d->want.may_join & m->now.allowed & m->now.follows & bit) != 0;

        if ((m->now.confirms & bit) != 0 || now >= *since + INVITED_MS + PASSED_OVER_MS ||
            (!invited && now < *since + INVITED_MS))
                *since = 0;
        if (invited && *since == 0 && (m->now.confirms & bit) == 0)
                *since = now;
        return *since != 0 && now >= *since + INVITED_MS;
}

static void tell_follower(struct data *d, uint8_t node)
{
        const struct maria *m = maria_of(d);
        const struct maria_peer *p = &m->peer[node];
        uint64_t bit = UINT64_C(1) << node;
        bool connected = ((m->now.confirms | m->now.follows) & bit) != 0;
        bool heard = p->heard != 0 && p->began >= p->connected && data_now_ms() < p->heard + HEARD_MS;
        bool stuck = (m->waits & bit) != 0 && m->now.waiting > 0 &&
                     data_now_ms() >= m->confirmed_at + NO_PATIENCE_MS;
        bool declines = declines_to_join(d, node);

        d->is.told |= bit;
        if (!connected)
                return;
        d->is.follower[node].stream =
                heard && gtid_set_reaches(&p->received, &m->waits_from) ? DATA_STREAMING : DATA_CATCHING_UP;
        d->is.follower[node].behind_seconds = p->behind_seconds;
        if ((m->waits & m->now.confirms & bit) != 0 && heard && p->receives &&
            gtid_set_reaches(&p->received, &m->waits_from))
                d->is.complete |= bit;
        /* A synchronous replica that may lack an acknowledged transaction is reported as unresponsive. The
         * cluster then removes it from the synchronous set, unless it catches up in time. */
        bool synchronous = (d->want.wait & ~d->want.may_join & bit) != 0;
        if (heard && p->receives && !stuck && !declines && (!synchronous || (d->is.complete & bit) != 0))
                d->is.answers |= bit;
}

static void tell_leader(struct data *d, uint32_t confirm_threads)
{
        struct maria *m = maria_of(d);
        uint64_t waits = who_is_waited_for(&m->now, confirm_threads);
        bool bypassed = m->now.alone > m->alone && waits != 0 && waits == m->waits;

        if (bypassed && !m->killed_commits)
                data_event(
                        d,
                        "a KILL statement caused %llu commits to complete without the replica's acknowledgment; a failover could lose these commits until the replica has received them",
                        (unsigned long long)(m->now.alone - m->alone));
        /* A replica that joins again may have lost its data, so it must reach the present position (K1). */
        m->waits &= ~(d->want.may_join & ~m->joining);
        m->joining = d->want.may_join;
        if (waits != m->waits || waits == 0 || bypassed)
                note_begin_of_waiting(m, waits);
        m->alone = m->now.alone;
        if (m->now.waiting == 0 || m->now.confirmed != m->confirmed)
                m->confirmed_at = data_now_ms();
        m->confirmed = m->now.confirmed;
        d->is.waits = m->waits;
        for (uint8_t node = 0; node < DATA_NODES_MAX; node++)
                if (d->settings.node[node].name[0] != '\0' && node != d->settings.self)
                        tell_follower(d, node);
}

static void look_at_files(struct data *d)
{
        struct maria *m = maria_of(d);

        if (m->on_disk_read)
                return;
        m->on_disk_read = true;
        maria_read_files(d);
        maria_crash_after_stop(d);
}

/* Returns the role to report for a running server that cannot be queried. This is normally the previous role.
 * If the role is not known yet and the server was already running when haven-data started, the server may be
 * accepting writes, so it can count as a primary. */
static enum data_role role_unasked(struct data *d)
{
        const struct maria *m = maria_of(d);

        if (d->was.role == DATA_ROLE_LEADER || d->was.role == DATA_ROLE_FOLLOWER)
                return d->was.role;
        if (m->now.ours || d->server.pid != 0)
                return epoch_none(d->memory.led) || d->memory.left || m->since != 0 ? DATA_ROLE_STARTING
                                                                                    : DATA_ROLE_LEADER;
        return DATA_ROLE_LEADER;
}

/* Detects a direct write to a replica. A transaction with the replica's own server_id can come only from a
 * client that is privileged to bypass read_only. */
static void tell_stray_write(struct data *d)
{
        struct maria *m = maria_of(d);
        char text[64];

        for (uint8_t i = 0; i < m->now.written.n; i++) {
                const struct gtid *g = &m->now.written.at[i];

                if (g->server != m->now.number || (g->server != m->follows_as && !m->now.slave.set) ||
                    (g->server == m->stray.server && g->sequence == m->stray.sequence))
                        continue;
                m->stray = *g;
                gtid_set_write(&(struct gtid_set){.n = 1, .at = {*g}}, text, sizeof(text));
                data_event(
                        d,
                        "a client wrote directly to this replica (transaction %s), and the primary does not have that "
                        "change; send writes to the group's virtual IP",
                        text);
                text_format(
                        m->differs, sizeof(m->differs),
                        "transaction %s was written directly to this replica (clients must write only to the primary)",
                        text);
        }
}

static bool ask_server(struct data *d)
{
        struct maria *m = maria_of(d);
        uint32_t confirm_threads = 0;

        if (!maria_connect(d) || !look_at_settings(m) || !look_at_waiting(m))
                return false;
        if (!m->now.ours)
                return true;
        /* If the server is read-only but still waits for acknowledgments, it was made read-only manually or
         * its demotion is incomplete. Report it as a primary, so that the demotion is completed. As a
         * replica, it would wait for an acknowledgment of every transaction that it applies.
         *
         * This does not apply to a server that is being promoted, because a promotion enables waiting before
         * it allows writes. */
        if (m->now.enabled && d->wanted && d->want.goal != DATA_LEAD)
                m->now.leads = true;
        maria_look_at_room(d);
        if (m->now.leads ? !look_at_followers(d, &confirm_threads) : !look_at_slave(m))
                return false;
        if (!m->now.leads)
                tell_stray_write(d);
        else
                tell_leader(d, confirm_threads);
        return true;
}

static void look_at_server(struct data *d)
{
        struct maria *m = maria_of(d);

        m->on_disk_read = false;
        m->now.ours = m->now.pid == d->server.pid || has_argument(m->now.pid, "--relay-log=" MARIA_RELAY);
        if (m->settled != m->now.pid)
                m->settled = 0;
        m->now.answers = ask_server(d);
        m->starts_full = m->starts_full && !m->now.answers;
        if (!m->now.answers)
                d->is.role = role_unasked(d);
        else
                d->is.role = m->now.leads ? DATA_ROLE_LEADER : DATA_ROLE_FOLLOWER;
        if (d->is.role != DATA_ROLE_LEADER)
                m->waits = 0;
        if (m->now.slave.io_connected && m->now.slave.sql_runs)
                d->is.lag = m->now.slave.behind_seconds * 1000;
        d->is.position = gtid_set_sum(&m->now.all);
}

static void look_at_data(struct data *d)
{
        struct maria *m = maria_of(d);
        char why[DATA_TEXT];
        enum maria_data is = maria_data_belongs(&d->settings) ? MARIA_DATA : maria_data_is(&d->settings, why);

        if (is == MARIA_FOREIGN || is == MARIA_UNREADABLE)
                data_text(d, "%s", why);
        else if (is != MARIA_DATA)
                d->is.data = DATA_COPY_NONE;
        else if (m->now.pid != 0 && !m->now.answers && d->was.data != DATA_COPY_UNKNOWN)
                d->is.data = d->was.data == DATA_COPY_STALE ? DATA_COPY_STALE : DATA_COPY_FOUND;
        else if (!m->now.answers && !m->on_disk_known)
                d->is.data = DATA_COPY_FOUND;
        else
                d->is.data = maria_note_is_older(d, m->now.answers ? &m->now.all : &m->on_disk)
                                     ? DATA_COPY_STALE
                                     : DATA_COPY_FOUND;
}

/* Returns the previous server process if it is still running, or else 0. A server that is shutting down
 * releases its file locks before it has finished writing. */
static pid_t still_there(const struct data *d)
{
        const struct maria *m = d->own;
        struct pollfd fd = {.fd = d->gone, .events = POLLIN};

        return m->watched > 0 && d->gone != -1 && poll(&fd, 1, 0) == 0 ? m->watched : 0;
}

/* Makes the exit of the server wake the loop, even if an earlier haven-data process started the server. */
static void watch_end(struct data *d)
{
        struct maria *m = maria_of(d);

        if (m->now.pid == m->watched)
                return;
        maria_lock_end(m);
        if (d->gone != -1)
                close(d->gone);
        d->gone = m->now.pid <= 0 ? -1 : (int)syscall(SYS_pidfd_open, m->now.pid, 0);
        m->watched = m->now.pid;
}

void maria_look(struct data *d)
{
        struct maria *m = maria_of(d);
        uint64_t peers = 0;

        m->now = (struct maria_server){0};
        m->now.pid = find_holder(d->settings.data, &m->now.hidden);
        /* The server may not have taken its file locks yet, or may have released them already. */
        if (m->now.pid <= 0 && !m->now.hidden)
                m->now.pid = d->server.pid != 0 ? d->server.pid : still_there(d);
        watch_end(d);
        d->is.role = DATA_ROLE_DOWN;
        if (m->now.pid > 0) {
                look_at_server(d);
        } else if (m->now.hidden) {
                d->is.role = DATA_ROLE_LEADER;
                data_text(
                        d,
                        "%s is in use by a server in another PID namespace, such as a container; stop that server",
                        d->settings.data);
        } else {
                maria_disconnect(m);
                m->settled = 0;
                look_at_files(d);
                d->is.position = gtid_set_sum(&m->on_disk);
        }
        maria_report_seen(d);
        maria_keep_spare(d);
        look_at_data(d);
        maria_strict_look(d);
        maria_note_keep(d);
        if (d->is.role == DATA_ROLE_LEADER)
                peers = ~UINT64_C(0);
        else if (d->want.goal == DATA_FOLLOW && d->want.owner != DATA_NOBODY)
                peers = UINT64_C(1) << d->want.owner;
        maria_peers(d, peers & ~(UINT64_C(1) << d->settings.self));
        maria_readiness_check(d);
}
