/* Starts, demotes and stops the local MariaDB server on behalf of haven-data. */
#include "resource/database/mariadb/directory.h"
#include "resource/database/mariadb/mariadb.h"
#include "resource/database/mariadb/config/command_line.h"

#include "base/text.h"
#include "resource/database/error_text.h"

#include <errmsg.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#define START_SECONDS  300 /* Allows for crash recovery of a large database. */
#define STOP_SECONDS   120
#define START_AGAIN_MS 5000
#define DEMOTE_MS      1500
#define UNLOCK_MS      200
#define UNLOCK_MOST_MS 5000
#define LOG_MOST       (10 << 20)

/* Errors of a server that lacks haven-data's account. NO_RIGHT occurs if the server admits anonymous
 * users. */
#define DENIED                  1045
#define DENIED_WITHOUT_PASSWORD 1698
#define NO_RIGHT                1227

uint32_t maria_number(void)
{
        uint32_t number = 0;

        while (number == 0)
                if (getrandom(&number, sizeof(number), 0) != sizeof(number))
                        number = (uint32_t)data_now_ms() * 2654435761U;
        return number;
}

/* Writes an init file that creates the account of the server's system user, which a database from an older
 * MariaDB release may lack. The server runs the file before it accepts connections. */
static int write_account(struct data *d, char path[static DATA_PATH + 32])
{
        text_format(path, DATA_PATH + 32, "%s/haven.account", d->settings.data);
        FILE *file = fopen(path, "we");
        if (file == NULL)
                return -errno;
        fprintf(file,
                "set session sql_log_bin = 0;\n"
                "create user if not exists '%s'@'localhost' identified via unix_socket;\n"
                "grant all privileges on *.* to '%s'@'localhost' with grant option;\n",
                d->settings.user, d->settings.user);
        return fclose(file) == 0 ? 0 : -errno;
}

static off_t log_size(const struct maria *m)
{
        struct stat st;

        return stat(m->log, &st) == 0 ? st.st_size : 0;
}

/* Prepares the option file, the log directories and the crash markers. The directories must be created
 * because a new copy of the data has no subdirectory for the binary log. */
static bool prepare_start(struct data *d, bool *ret_filtered)
{
        struct maria *m = maria_of(d);
        char directory[DATA_PATH], why[DATA_TEXT];
        int r = maria_config_filter(&d->settings, &m->config, m->options, why);

        *ret_filtered = r == 1;
        if (r < 0) {
                data_text(d, "cannot start the server: %s", why);
                return false;
        }
        files_split(m->config.log_bin, directory, sizeof(directory));
        (void)mkdir(directory, 0700);
        files_split(m->config.log_index, directory, sizeof(directory));
        (void)mkdir(directory, 0700);
        r = maria_crash_before_start(d);
        if (r != 0)
                data_text(d, "cannot start the server: cannot write to %s/" MARIA_OWN ": %s",
                          d->settings.data, data_error_text(-r));
        m->idempotent = m->relay_pending = m->relay_lost = false;
        return r == 0;
}

bool maria_start_failed(const struct data *d)
{
        const struct maria *m = d->own;

        return d->server.ended && m->since != 0;
}

enum data_step maria_start(struct data *d, bool keep_tail)
{
        struct maria *m = maria_of(d);
        static struct maria_options o;
        char account[DATA_PATH + 32], tmpdir[MARIA_TMPDIR];
        bool filtered;

        if (maria_start_failed(d)) {
                char why[DATA_TEXT];

                m->since = 0;
                m->failed++;
                m->failed_at = data_now_ms();
                d->server.ended = false;
                maria_why_ended(d, why);
                data_text(d, "the server failed to start: %s", why);
                return DATA_FAILED;
        }
        /* Delay the next attempt, so that operators can read the error in the status. */
        if (m->failed > 1 && data_now_ms() < m->failed_at + START_AGAIN_MS)
                return DATA_FAILED;
        if (!prepare_start(d, &filtered))
                return DATA_FAILED;
        maria_options_make(d, &o, keep_tail || m->keep_tail, filtered);
        if (m->account_lacks && write_account(d, account) == 0)
                maria_options_add(&o, "--init-file=%s", account);
        if (log_size(m) > LOG_MOST)
                (void)!truncate(m->log, 0);
        m->log_from = log_size(m);
        m->account_lacks = false;
        char *environment[3] = {maria_tmpdir(&d->settings, tmpdir)};
        if (maria_address_needs_dns(&d->settings, &m->config) != NULL)
                environment[environment[0] != NULL] = MARIA_RESOLVER;
        int r = data_server_start(d, o.argv, environment, m->log);
        if (r != 0) {
                data_text(d, "cannot run %s: %s", m->server, data_error_text(-r));
                return DATA_FAILED;
        }
        m->since = data_now_ms();
        m->starts_full = false;
        data_text(d, "the server is starting");
        return DATA_AGAIN;
}

static uint32_t seconds_or(uint32_t seconds, uint32_t otherwise)
{
        return seconds != 0 ? seconds : otherwise;
}

/* Returns true if the server has finished starting. Any response from the server shows this, including an
 * error. An error of the client library does not. */
static bool is_ready(const struct maria *m)
{
        return m->now.answers ||
               (m->sql_code != 0 && (m->sql_code < CR_MIN_ERROR || m->sql_code > CR_MAX_ERROR));
}

enum data_step maria_await(struct data *d)
{
        struct maria *m = maria_of(d);
        /* Choose the clock for the timeout. For a server that has never accepted connections or is
         * unreachable, count the time in which the look got no response. Otherwise count the time for which
         * the hang probe (hang_detection.h) has been blocked, so that a server that is merely slow is not killed. */
        bool unreachable =
                m->sql_code == CR_CONNECTION_ERROR || (d->is.role == DATA_ROLE_STARTING && !is_ready(m));
        uint64_t waited = unreachable ? d->silent_ms : d->stalled_ms;

        if (m->sql_code == DENIED || m->sql_code == DENIED_WITHOUT_PASSWORD || m->sql_code == NO_RIGHT) {
                m->account_lacks = true;
                data_text(
                        d,
                        "the server denies access to user %s; restarting the server to create or repair that account",
                        d->settings.user);
                return maria_end(d);
        }
        if (maria_starts_asleep(d))
                return DATA_AGAIN;
        /* Never kill a primary here. haven-core decides about a hung primary, because it knows whether a
         * replica can take over. */
        if (d->is.role == DATA_ROLE_LEADER ||
            waited < seconds_or(d->settings.start_timeout, START_SECONDS) * UINT64_C(1000)) {
                if (d->silent_ms > 3000)
                        data_text(d, "haven has been unable to query the server (process %d) for %llu s: %s",
                                  (int)m->now.pid, (unsigned long long)d->silent_ms / 1000, m->sql_error);
                return DATA_AGAIN;
        }
        data_text(
                d,
                "killed the server (process %d), because it did not respond within start-timeout; last error: %s",
                (int)m->now.pid, m->sql_error);
        maria_kill(d);
        return DATA_FAILED;
}

void maria_kill(struct data *d)
{
        struct maria *m = maria_of(d);

        maria_disconnect(m);
        m->since = 0;
        if (m->now.pid > 0)
                kill(m->now.pid, SIGKILL);
        maria_lock_end(m);
}

/* SIGTERM is sent only after the server has finished starting. A server that gets the signal during startup
 * can hang forever, waiting for a thread that has already exited. */
enum data_step maria_end(struct data *d)
{
        static pid_t told;
        struct maria *m = maria_of(d);
        uint64_t now = data_now_ms();

        if (m->now.pid <= 0)
                return DATA_DONE;
        if (told != m->now.pid && !is_ready(m)) {
                m->since = m->since == 0 ? now : m->since;
                data_text(d, "waiting for the server to finish starting before shutting it down");
        } else if (told != m->now.pid) {
                maria_disconnect(m);
                if (kill(m->now.pid, SIGTERM) == -1) {
                        data_text(d, "cannot stop the server (process %d): %s", (int)m->now.pid,
                                  strerror(errno));
                        return DATA_FAILED;
                }
                told = m->now.pid;
                m->since = now;
        }
        if (now > m->since + seconds_or(d->settings.stop_timeout, STOP_SECONDS) * UINT64_C(1000))
                maria_kill(d);
        return DATA_AGAIN;
}

bool maria_stop_receiving(struct maria *m)
{
        MYSQL_RES *result =
                maria_ask(m, "select id from information_schema.processlist where command = 'Slave_IO'");

        /* Kill the I/O thread first. On STOP SLAVE, the thread would contact the primary, which may be
         * unreachable. */
        for (MYSQL_ROW row; result != NULL && (row = mysql_fetch_row(result)) != NULL;)
                maria_do(m, "kill connection %s", row[0]);
        mysql_free_result(result);
        return maria_do(m, "stop slave io_thread");
}

/* Demotion: making the server read-only. */

/* Kills each listed connection, frees the list, and returns the number of connections. */
static unsigned end_each(struct maria *m, MYSQL_RES *connections)
{
        unsigned n = 0;

        for (MYSQL_ROW row; connections != NULL && (row = mysql_fetch_row(connections)) != NULL; n++)
                maria_do(m, "kill connection %s", row[0]);
        mysql_free_result(connections);
        return n;
}

/* Selects the client sessions. These include scheduled events (scheduled_events.c), whose threads have the user
 * event_scheduler until they begin to execute. */
#define OF_CLIENTS                                                                                           \
        " from information_schema.processlist where id not in (connection_id(), %lu) and"                    \
        " user not like 'haven:%%' and user <> 'system user' and"                                            \
        " command not in ('Binlog Dump', 'Daemon', 'Slave_IO', 'Slave_SQL', 'Slave_worker')"

static unsigned long locker(const struct maria *m)
{
        return m->lock == NULL ? 0 : mysql_thread_id(m->lock);
}

unsigned maria_end_clients(struct maria *m)
{
        return end_each(m, maria_ask(m, "select id" OF_CLIENTS " and command <> 'Killed'", locker(m)));
}

/* Kills long-running statements, which would block the global read lock. A statement that is committing is
 * spared, because killing it would complete the commit without an acknowledgment. */
static void end_long_statements(struct maria *m)
{
        end_each(m,
                 maria_ask(m,
                           "select id" OF_CLIENTS
                           " and command = 'Query' and time_ms > 200 and state not like 'Waiting for %%' and"
                           " state not like '%%binlog%%' and state not like '%%ommit%%' and"
                           " lower(state) not in ('', 'closing tables', 'query end', 'freeing items',"
                           " 'end of update loop', 'unlocking tables', 'reset for next command')",
                           locker(m)));
}

static bool somebody_waits(struct maria *m)
{
        MYSQL_RES *result = maria_ask(m, "show global status like 'Rpl_semi_sync_master_wait_sessions'");
        MYSQL_ROW row = result == NULL ? NULL : mysql_fetch_row(result);
        bool waits = row == NULL || strcmp(row[1], "0") != 0;

        mysql_free_result(result);
        return waits;
}

/* Kills the client sessions that are waiting for the global read lock to be released. Returns true if there
 * were none. Returns false if there were some, or if the query failed. */
static bool nobody_wants_to_write(struct maria *m)
{
        MYSQL_RES *waiting = maria_ask(
                m, "select id" OF_CLIENTS " and (state like 'Waiting for %%' or user = 'event_scheduler')",
                locker(m));

        return waiting != NULL && end_each(m, waiting) == 0;
}

/* A session that is blocked by the global read lock wants to write, which must not happen on a replica, so
 * such sessions are killed. A killed session could still write if the lock were released before the session
 * notices the kill. The lock is therefore released only when all such sessions are gone. */
bool maria_unlock(struct data *d)
{
        struct maria *m = maria_of(d);
        uint64_t begin = data_now_ms();
        bool nobody;

        if (m->lock == NULL)
                return true;
        if (m->unlocking == 0)
                m->unlocking = begin;
        while (!(nobody = maria_connect(d) && nobody_wants_to_write(m)) && data_now_ms() < begin + UNLOCK_MS)
                usleep(1000);
        if (nobody) {
                mysql_query(m->lock, "unlock tables");
                maria_lock_end(m);
                return true;
        }
        data_text(d, "disconnecting clients that are waiting to write to this replica");
        if (begin > m->unlocking + UNLOCK_MOST_MS)
                maria_kill(d);
        return false;
}

/* Blocks all writes, and returns true if no commit is waiting for an acknowledgment. read_only stops ordinary
 * clients, and the global read lock also stops the many accounts that may bypass read_only. Both have to wait
 * for running statements, so long statements are killed first. */
static bool lock_out(struct data *d)
{
        struct maria *m = maria_of(d);

        if (!maria_connect(d))
                return false;
        if (m->lock == NULL || m->pauses_writes) {
                end_long_statements(m);
                if (!maria_do(m, "set global read_only = 1") || !maria_lock(d))
                        return false;
                m->pauses_writes = false;
        }
        return !somebody_waits(m);
}

/* If commits keep waiting for an acknowledgment that no replica will send, the only safe way to end them is
 * to kill the server. Crash recovery rolls them back when the server starts as a replica. The clients are
 * disconnected, and reconnect through the group's virtual IP. */
enum data_step maria_demote(struct data *d)
{
        struct maria *m = maria_of(d);

        if (!m->now.ours)
                return maria_end(d);
        if (m->since == 0)
                m->since = data_now_ms();
        if (lock_out(d)) {
                maria_do(m, "set global event_scheduler = off");
                maria_end_clients(m);
                maria_do(m, "set global rpl_semi_sync_master_enabled = 0");
                m->since = 0;
                d->is.answers = 0;
                data_text(d, "the server no longer accepts writes");
                return DATA_DONE;
        }
        if (data_now_ms() > m->since + DEMOTE_MS) {
                data_event(
                        d,
                        "killing the server, because commits that are waiting for a replica's acknowledgment prevent it from becoming read-only; the waiting clients get an error");
                maria_kill(d);
        }
        return DATA_AGAIN;
}
