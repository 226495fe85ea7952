/* Starts, demotes and stops the local MariaDB server on behalf of haven-data. */
#include "database/mysql_family/config/command_line.h"
#include "database/mysql_family/config/compatibility.h"
#include "database/mysql_family/directory.h"
#include "database/mysql_family/family.h"

#include "base/text.h"
#include "database/error_text.h"
#include "database/mysql_family/log_names.h"
#include "database/mysql_family/saved_state.h"
#include "database/package/unit.h"

#include <errmsg.h>
#include <errno.h>
#include <signal.h>
#include <sodium.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#define START_TIMEOUT_S   300
#define STOP_TIMEOUT_S    120
#define START_RETRY_MS    5000
#define IO_THREAD_EXIT_MS 25
#define DEMOTE_TIMEOUT_MS 1500
/* How often to look for sessions to end. A busy session is committing for most of the time. */
#define LOCK_HOLDER_ATTEMPTS 20
#define UNLOCK_WAIT_MS       200
#define UNLOCK_TIMEOUT_MS    5000

uint32_t maria_random_id(void)
{
        uint32_t number = 0;

        while (number == 0)
                if (getrandom(&number, sizeof(number), 0) != sizeof(number))
                        number = (uint32_t)data_now_ms() * 2654435761U;
        return number;
}

/* Writes an init file that creates the account of the server's system user, which a database from an older
 * MariaDB release may lack. The server runs the file before it accepts connections. */
static int write_account_init_file(struct data_context *d, char path[static DATA_PATH_SIZE + 32])
{
        text_format(path, DATA_PATH_SIZE + 32, "%s/haven.account", d->settings.data);
        FILE *file = fopen(path, "we");
        if (file == nullptr)
                return -errno;
        fprintf(file,
                "set session sql_log_bin = 0, sql_log_off = 1;\n"
                "create user if not exists '%s'@'localhost' identified %s;\n"
                "grant all privileges on *.* to '%s'@'localhost' with grant option;\n",
                d->settings.user, maria_flavor.socket_authentication, d->settings.user);
        return fclose(file) == 0 ? 0 : -errno;
}

/* Prepares the option file, the log directories and the crash markers. The directories must be created
 * because a new copy of the data has no subdirectory for the binary log. */
static bool prepare_start(struct data_context *d, bool *ret_filtered)
{
        struct maria_engine *m = maria_get_engine(d);
        char directory[DATA_PATH_SIZE], why[DATA_TEXT_SIZE];

        (void)maria_detect_version(&d->settings, m->server_path, &m->config.version, why);
        int r = maria_config_write_filtered(&d->settings, &m->config, m->options_path, why);

        *ret_filtered = r == 1;
        if (r < 0)
                return data_fail(d, "cannot start the server: %s", why);
        maria_split_path(m->config.log_bin, directory, sizeof(directory));
        (void)mkdir(directory, 0700);
        maria_split_path(m->config.log_index, directory, sizeof(directory));
        (void)mkdir(directory, 0700);
        r = maria_log_names_reserve(d, false);
        if (r != 0)
                return data_fail(d,
                                 "cannot start the server: cannot create a file beside the binary log %s: %s",
                                 m->config.log_bin, data_error_text(-r));
        r = maria_record_server_start(d);
        if (r != 0)
                data_set_status(d, "cannot start the server: cannot write to %s/" MARIA_PRIVATE_DIR ": %s",
                                d->settings.data, data_error_text(-r));
        m->idempotent = m->relay_pending = m->relay_lost = false;
        return r == 0;
}

int maria_init(struct data_context *d)
{
        char why[DATA_TEXT_SIZE];

        /* Keep the client library from parsing the system's CA certificates for each connection. haven never
         * uses them. */
        setenv("SSL_CERT_FILE", "/dev/null", 1);
        if (sodium_init() < 0 || mysql_library_init(0, nullptr, nullptr) != 0) {
                data_set_status(
                        d,
                        "cannot initialize the MariaDB client library or libsodium; check the installation of these libraries");
                return -ENOTSUP;
        }
        /* Refuse an incompatible server now, before haven has taken control of it, so that it keeps running
         * undisturbed. For data that haven already manages, the faults that maria_is_compatible()
         * finds are only reported. */
        if (!maria_flavor.detect_installation(d, why) || !maria_flavor.prepare_engine(d, why) ||
            (!maria_data_belongs_to_group(&d->settings) && !maria_is_compatible(d, why))) {
                data_set_status(d, "%s", why);
                return -ENOENT;
        }
        d->server.log = maria_get_engine(d)->log_path;
        d->server.lacks_unit = maria_get_engine(d)->config.expected_socket[0] == '\0';
        int r = maria_clone_resume_install(d);
        maria_read_on_disk_state(d);
        maria_invalidate_if_crashed(d);
        return r;
}

bool maria_has_start_failed(const struct data_context *d)
{
        const struct maria_engine *m = d->engine_state;

        return d->server.exited && m->transition_start != 0;
}

/* These options override the flavor's. The accounts still admit only the synchronous replica (replication rule K4). */
static void add_options_of_primary(struct data_context *d, struct maria_cmdline *o)
{
        maria_cmdline_add(o, "--rpl-semi-sync-%s-enabled=%d", maria_flavor.source,
                          d->desired.wait != 0 || d->desired.strict);
        maria_cmdline_add(o, "--read-only=0");
        if (maria_flavor.writable_option != nullptr)
                maria_cmdline_add(o, "%s", maria_flavor.writable_option);
        if (maria_get_engine(d)->config.event_scheduler)
                maria_cmdline_add(o, "--event-scheduler=ON");
}

enum data_step_result maria_start_server(struct data_context *d, bool keep_tail)
{
        struct maria_engine *m = maria_get_engine(d);
        static struct maria_cmdline o;
        char account[DATA_PATH_SIZE + 32], tmpdir[MARIA_TMPDIR_SIZE];
        char *extra = nullptr;
        bool filtered;

        if (maria_has_start_failed(d)) {
                char why[DATA_TEXT_SIZE];

                m->transition_start = 0;
                m->failed_starts++;
                m->failed_at = data_now_ms();
                d->server.exited = false;
                maria_explain_exit(d, why);
                return data_fail_step(d, "the server failed to start: %s", why);
        }
        /* Delay the next attempt, so that operators can read the error in the status. */
        if (m->failed_starts > 1 && data_now_ms() < m->failed_at + START_RETRY_MS &&
            d->unit_request == DATA_UNIT_IDLE)
                return DATA_STEP_FAILED;
        enum data_step_result step = data_server_await_unit(d);
        if (step != DATA_STEP_NEXT)
                return step;
        if ((maria_flavor.prepare_start != nullptr && !maria_flavor.prepare_start(d, &extra)) ||
            !prepare_start(d, &filtered))
                return DATA_STEP_FAILED;
        maria_flavor.build_command_line(d, &o, keep_tail || m->keep_unacked, filtered);
        if (d->suspension == DATA_SUSPENDED)
                add_options_of_primary(d, &o);
        if (m->account_missing && write_account_init_file(d, account) == 0)
                maria_cmdline_add(&o, "--init-file=%s", account);
        m->account_missing = false;
        char *environment[4] = {data_unit_getenv("TMPDIR") ? nullptr
                                                           : maria_create_tmpdir(&d->settings, tmpdir)};
        if (maria_find_address_needing_dns(&d->settings, &m->config) != nullptr)
                environment[environment[0] != nullptr] = MARIA_RESOLVER_ENV;
        environment[(environment[0] != nullptr) + (environment[1] != nullptr)] = extra;
        int r = data_server_start(d, o.argv, environment);
        if (r != 0)
                return data_fail_step(d, "cannot run %s: %s", m->server_path, data_error_text(-r));
        m->transition_start = data_now_ms();
        m->disk_full_at_start = false;
        data_set_status(d, "the server is starting");
        return DATA_STEP_PENDING;
}

static uint32_t seconds_or_default(uint32_t seconds, uint32_t otherwise)
{
        return seconds != 0 ? seconds : otherwise;
}

/* Returns true if the server has finished starting. Any response from the server shows this, including an
 * error. An error of the client library does not. */
static bool has_finished_starting(const struct maria_engine *m)
{
        return m->state.responsive ||
               (m->sql_code != 0 && (m->sql_code < CR_MIN_ERROR || m->sql_code > CR_MAX_ERROR));
}

/* Returns true if the server has never answered, not even an earlier haven-data process (outside_run.c). Such a server is
 * not killed: crash recovery would begin again, and an interrupted upgrade can destroy the data. */
static bool is_starting(struct data_context *d)
{
        return d->observed.role == DATA_ROLE_STARTING && !has_finished_starting(maria_get_engine(d)) &&
               access(MARIA_PRIVATE_PATH(&d->settings, MARIA_LAST_RUN_FILE), F_OK) == -1;
}

enum data_step_result maria_wait_for_server(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        /* Choose which duration is compared with the timeout. If the server is unreachable or has not answered this
 * process, use the time for which haven's queries have failed. Otherwise use the time for which the hang
 * probe (hang_detection.h) has been blocked, so that a server that is merely slow is not killed. */
        bool unreachable = m->sql_code == CR_CONNECTION_ERROR ||
                           (d->observed.role == DATA_ROLE_STARTING && !has_finished_starting(m));
        uint64_t waited = unreachable ? d->unresponsive_ms : d->stalled_ms;

        /* The server lacks haven-data's account. The last of these errors occurs if it admits anonymous users. */
        if (m->sql_code == ER_ACCESS_DENIED_ERROR || m->sql_code == ER_ACCESS_DENIED_NO_PASSWORD_ERROR ||
            m->sql_code == ER_SPECIFIC_ACCESS_DENIED_ERROR) {
                m->account_missing = true;
                data_set_status(
                        d,
                        "the server denies access to user %s; restarting the server to create or repair that account",
                        d->settings.user);
                return maria_stop_server(d);
        }
        if (maria_handle_disk_full_at_start(d))
                return DATA_STEP_PENDING;
        if (is_starting(d)) {
                if (d->unresponsive_ms > 3000)
                        data_set_status(
                                d, "the server has been starting for %llu s; see its log for the progress",
                                (unsigned long long)d->unresponsive_ms / 1000);
                return DATA_STEP_PENDING;
        }
        /* Never kill a primary here. haven-core decides about a hung primary, because it knows whether a
         * replica can take over. */
        if (d->observed.role == DATA_ROLE_PRIMARY ||
            waited < seconds_or_default(d->settings.start_timeout, START_TIMEOUT_S) * UINT64_C(1000)) {
                if (d->unresponsive_ms > 3000)
                        data_set_status(
                                d, "haven has been unable to query the server (process %d) for %llu s: %s",
                                (int)m->state.pid, (unsigned long long)d->unresponsive_ms / 1000,
                                m->sql_error);
                return DATA_STEP_PENDING;
        }
        data_set_status(
                d,
                "killed the server (process %d), because it did not respond within start-timeout; last error: %s",
                (int)m->state.pid, m->sql_error);
        maria_kill_server(d);
        return DATA_STEP_FAILED;
}

void maria_kill_server(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        maria_close(&m->sql);
        m->transition_start = 0;
        if (m->state.pid > 0)
                kill(m->state.pid, SIGKILL);
        maria_close_lock_connection(m);
}

bool maria_is_suspension_guarded(struct data_context *d)
{
        const struct maria_engine *m = maria_get_engine(d);

        return d->suspension == DATA_SUSPENDING && m->guarded_pid == m->state.pid;
}

/* SIGTERM is sent only after the server has finished starting. A server that gets the signal during startup
 * can hang forever, waiting for a thread that has already exited. */
enum data_step_result maria_stop_server(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        uint64_t now = data_now_ms();

        if (m->state.pid <= 0)
                return DATA_STEP_DONE;
        if (m->signaled_pid != m->state.pid && !has_finished_starting(m)) {
                m->transition_start = m->transition_start == 0 || is_starting(d) ? now : m->transition_start;
                data_set_status(d, "waiting for the server to finish starting before shutting it down");
        } else if (m->signaled_pid != m->state.pid && maria_flavor.shutdown_completes_commit &&
                   !maria_is_suspension_guarded(d) && m->state.managed &&
                   (!m->state.responsive || m->state.semisync_enabled)) {
                maria_kill_server(d);
                return DATA_STEP_PENDING;
        } else if (m->signaled_pid != m->state.pid) {
                maria_close(&m->sql);
                if (kill(m->state.pid, SIGTERM) == -1)
                        return data_fail_step(d, "cannot stop the server (process %d): %s", (int)m->state.pid,
                                              strerror(errno));
                m->signaled_pid = m->state.pid;
                m->transition_start = now;
        }
        if (now > m->transition_start +
                          seconds_or_default(d->settings.stop_timeout, STOP_TIMEOUT_S) * UINT64_C(1000))
                maria_kill_server(d);
        return DATA_STEP_PENDING;
}

static void wait_briefly_for_thread_exit(struct maria_engine *m, const char *id)
{
        uint64_t until = data_now_ms() + IO_THREAD_EXIT_MS;

        while (data_now_ms() < until &&
               maria_query_has_row(m, "select 1 from information_schema.processlist where id = %s", id))
                usleep(2000);
}

/* MariaDB's I/O thread contacts the primary as it ends, and waits a second for one that is unreachable. STOP SLAVE
 * interrupts that wait only if it has already begun, so the thread is killed first and given time to get there. */
bool maria_stop_io_thread(struct maria_engine *m)
{
        auto_free_result MYSQL_RES *result =
                maria_query(m, "select id from information_schema.processlist where command = 'Slave_IO'");

        for (MYSQL_ROW row; result != nullptr && (row = mysql_fetch_row(result)) != nullptr;)
                if (maria_execute(m, "kill connection %s", row[0]))
                        wait_briefly_for_thread_exit(m, row[0]);
        return maria_execute(m, "stop %s io_thread", maria_flavor.replica);
}

/* Demotion: making the server read-only. */

unsigned maria_kill_connections(struct maria_engine *m, MYSQL_RES *connections)
{
        unsigned n = 0;

        for (MYSQL_ROW row; connections != nullptr && (row = mysql_fetch_row(connections)) != nullptr; n++)
                maria_execute(m, "kill connection %s", row[0]);
        mysql_free_result(connections);
        return n;
}

/* Selects the client sessions. These include scheduled events (scheduled_events.c), whose threads have the
 * user event_scheduler until they begin to execute. */
#define FROM_CLIENT_SESSIONS_SQL                                                                             \
        " from information_schema.processlist where id not in (connection_id(), %lu) and"                    \
        " user not like 'haven:%%' and user <> 'system user' and"                                            \
        " command not in ('Binlog Dump', 'Daemon', 'Slave_IO', 'Slave_SQL', 'Slave_worker')"

static unsigned long lock_connection_id(const struct maria_engine *m)
{
        return m->lock_conn == nullptr ? 0 : mysql_thread_id(m->lock_conn);
}

unsigned maria_disconnect_clients(struct maria_engine *m)
{
        return maria_kill_connections(
                m, maria_query(m, "select id" FROM_CLIENT_SESSIONS_SQL " and command <> 'Killed'",
                               lock_connection_id(m)));
}

/* A statement that is committing is never killed, because that would complete the commit without an
 * acknowledgment. */
#define NOT_COMMITTING_SQL                                                                                    \
        " state not like 'Waiting for %%' and state not like '%%binlog%%' and state not like '%%ommit%%' and" \
        " lower(state) not in ('', 'closing tables', 'query end', 'freeing items', 'end of update loop',"     \
        " 'unlocking tables', 'reset for next command')"

/* Kills long-running statements, which would block the global read lock. */
static void kill_long_statements(struct maria_engine *m)
{
        maria_kill_connections(m,
                               maria_query(m,
                                           "select id" FROM_CLIENT_SESSIONS_SQL
                                           " and command = 'Query' and time_ms > 200 and" NOT_COMMITTING_SQL,
                                           lock_connection_id(m)));
}

unsigned maria_end_client_sessions(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        return maria_kill_connections(
                m,
                maria_query(
                        m,
                        "select id" FROM_CLIENT_SESSIONS_SQL
                        " and (command = 'Sleep' or (command in ('Query', 'Execute') and" NOT_COMMITTING_SQL
                        "))",
                        lock_connection_id(m)));
}

bool maria_has_commits_awaiting_ack(struct maria_engine *m)
{
        auto_free_result MYSQL_RES *result = maria_query(
                m, "show global status like 'Rpl_semi_sync_%s_wait_sessions'", maria_flavor.source);
        MYSQL_ROW row = result == nullptr ? nullptr : mysql_fetch_row(result);

        return row == nullptr || strcmp(row[1], "0") != 0;
}

/* Kills the client sessions that are waiting for the global read lock to be released. Returns true if there
 * were none. Returns false if there were some, or if the query failed. */
static bool drain_blocked_writers(struct maria_engine *m)
{
        MYSQL_RES *waiting = maria_query(m,
                                         "select id" FROM_CLIENT_SESSIONS_SQL
                                         " and (state like 'Waiting for %%' or user = 'event_scheduler')",
                                         lock_connection_id(m));

        return waiting != nullptr && maria_kill_connections(m, waiting) == 0;
}

/* A session that is blocked by the global read lock wants to write, which must not happen on a replica, so
 * such sessions are killed. A killed session could still write if the lock were released before the session
 * notices the kill. The lock is therefore released only when all such sessions are gone. */
bool maria_unlock_writes(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        uint64_t begin = data_now_ms();
        bool drained;

        if (m->lock_conn == nullptr)
                return true;
        if (m->unlock_started_at == 0)
                m->unlock_started_at = begin;
        while (!(drained = maria_connect(d) && drain_blocked_writers(m)) &&
               data_now_ms() < begin + UNLOCK_WAIT_MS)
                usleep(1000);
        if (drained) {
                mysql_query(m->lock_conn, "unlock tables");
                maria_close_lock_connection(m);
                return true;
        }
        data_set_status(d, "disconnecting clients that are waiting to write to this replica");
        if (begin > m->unlock_started_at + UNLOCK_TIMEOUT_MS)
                maria_kill_server(d);
        return false;
}

/* read_only stops ordinary clients, and the global read lock also stops the many accounts that may bypass
 * read_only. Both have to wait for running statements, so long statements are killed first. The clients of a primary
 * that is being suspended only wait, and then lose their connections. */
bool maria_block_writes(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        if (!maria_connect(d))
                return false;
        if (m->lock_conn == nullptr || m->writes_paused) {
                kill_long_statements(m);
                if ((d->suspension != DATA_SUSPENDING && !maria_execute(m, "set global read_only = 1")) ||
                    !maria_lock_writes(d)) {
                        /* A session can hold a table lock between its statements, and MariaDB does not show which. */
                        for (int i = 0; i < LOCK_HOLDER_ATTEMPTS; i++, usleep(2000))
                                (void)maria_end_client_sessions(d);
                        return false;
                }
                m->writes_paused = false;
        }
        return !maria_has_commits_awaiting_ack(m);
}

/* Returns false if a statement has timed out. The server's own errors do not count, because it refuses to stop an event
 * scheduler that its options disable. */
static bool end_primary_duties(struct maria_engine *m)
{
        maria_execute(m, "set global event_scheduler = off");
        maria_disconnect_clients(m);
        maria_disable_semisync(m);
        return m->sql != nullptr;
}

/* If commits keep waiting for an acknowledgment that no replica will send, the only safe way to end them is
 * to kill the server. Crash recovery rolls them back when the server starts as a replica. The clients are
 * disconnected, and reconnect through the group's virtual IP. */
enum data_step_result maria_demote(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        if (!m->state.managed)
                return maria_stop_server(d);
        if (m->transition_start == 0)
                m->transition_start = data_now_ms();
        m->demoting_pid = m->state.pid;
        bool blocked = maria_flavor.block_writes(d);
        if (blocked && d->suspension == DATA_SUSPENDING && !maria_flavor.shutdown_completes_commit) {
                maria_disconnect_clients(m);
                return maria_stop_server(d);
        }
        if (blocked && end_primary_duties(m)) {
                m->demoting_pid = 0;
                m->transition_start = 0;
                d->observed.answers = 0;
                data_set_status(d, "the server no longer accepts writes");
                return DATA_STEP_DONE;
        }
        /* While no commit is stuck, the server is only rolling back, and a kill would make that take longer. */
        bool lacks_space = m->state.disk_full_threads > 0;
        uint64_t stuck_since =
                !lacks_space && m->last_ack_at > m->transition_start ? m->last_ack_at : m->transition_start;
        if (data_now_ms() <= stuck_since + DEMOTE_TIMEOUT_MS) {
                data_set_status(d, "waiting for writes to end or to be rolled back");
                return DATA_STEP_PENDING;
        }
        data_log_event(
                d, "killing the server, because %s; the waiting clients get an error",
                lacks_space ? "its writes are waiting for disk space"
                : m->state.responsive
                        ? "commits that are waiting for a replica's acknowledgment prevent it from becoming read-only"
                        : "it does not respond to the request to become read-only");
        maria_kill_server(d);
        return DATA_STEP_PENDING;
}

void maria_cmdline_begin_script(struct maria_cmdline *o, const char *name, const char *script)
{
        o->argc = o->used = 0;
        maria_cmdline_add(o, "/bin/sh");
        maria_cmdline_add(o, "-c");
        maria_cmdline_add(o, "%s", script);
        maria_cmdline_add(o, "%s", name);
}

void maria_cmdline_add(struct maria_cmdline *o, const char *format, ...)
{
        size_t capacity = sizeof(o->text) - o->used;
        va_list args;

        va_start(args, format);
        int n = vsnprintf(o->text + o->used, capacity, format, args);
        va_end(args);
        if (o->argc == MARIA_CMDLINE_ARGS_MAX || n < 0 || (size_t)n >= capacity)
                abort();
        o->argv[o->argc++] = o->text + o->used;
        o->argv[o->argc] = nullptr;
        o->used += (size_t)n + 1;
}
