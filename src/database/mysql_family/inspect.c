/* Inspects the local server in each loop iteration of haven-data: which process uses the data, its
 * role and position, and which replica acknowledges commits. */
#include "database/mysql_family/family.h"

#include "base/cleanup.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/system/proc.h"
#include "base/text.h"
#include "database/mysql_family/log_names.h"
#include "database/mysql_family/outside_run.h"
#include "database/mysql_family/saved_state.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

/* A replica that keeps a commit waiting for this long counts as unresponsive. */
#define ACK_TIMEOUT_MS              1000
#define REPLICA_RESPONSE_MAX_AGE_MS 3000
/* Time limit for a replica that is becoming synchronous to reconnect with the account that may acknowledge
 * commits (haven:confirm:NODE). */
#define SYNC_JOIN_TIMEOUT_MS 5000
/* A replica that exceeds SYNC_JOIN_TIMEOUT_MS gets no new attempt to become synchronous for this long, so
 * that another replica can try. */
#define SYNC_JOIN_BACKOFF_MS 15000

pid_t maria_find_data_lock_holder(const char *data, bool *ret_hidden)
{
        for (const char *const *file = maria_flavor.locked_files; *file != nullptr; file++) {
                struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};

                auto_close int fd = open(PATH_FORMAT("%s/%s", data, *file), O_RDWR | O_CLOEXEC);
                if (fd == -1)
                        continue;
                bool held = fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
                *ret_hidden = held && lock.l_pid <= 0;
                if (held)
                        return lock.l_pid;
        }
        return 0;
}

/* Returns the rest of the process's first argument that begins with `prefix`, in a static buffer, or NULL. */
static const char *find_process_argument(pid_t pid, const char *prefix)
{
        static char rest[PATH_MAX];
        auto_free char **arguments = proc_read_arguments(pid);

        for (char **word = arguments; word != nullptr && *word != nullptr; word++)
                if (text_starts_with(*word, prefix)) {
                        text_copy(rest, sizeof(rest), *word + strlen(prefix));
                        return rest;
                }
        return nullptr;
}

static bool process_has_argument(pid_t pid, const char *argument)
{
        const char *rest = find_process_argument(pid, argument);

        return rest != nullptr && rest[0] == '\0';
}

/* A running server keeps the socket that it was started with. */
static void locate_socket(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        const char *path = m->state.pid > 0 ? find_process_argument(m->state.pid, "--socket=") : nullptr;

        if (path != nullptr && path[0] == '/')
                text_copy(m->config.socket, sizeof(m->config.socket), path);
        else
                (void)maria_config_update_socket(&d->settings, &m->config);
}

/* Returns the server that haven has started, according to its PID file, or 0. */
static pid_t find_server_by_pid_file(const struct data_settings *s)
{
        char option[DATA_PATH_SIZE + 32], text[24] = "";

        text_format(option, sizeof(option), "--pid-file=%s/haven.pid", s->data);
        pid_t pid = file_read(strchr(option, '=') + 1, text, sizeof(text) - 1) > 0 ? atoi(text) : 0;
        return pid > 0 && process_has_argument(pid, option) ? pid : 0;
}

static bool query_semisync_status(struct maria_engine *m)
{
        struct maria_server_state *now = &m->state;
        auto_free_result MYSQL_RES *result =
                maria_query(m, "show global status like 'Rpl_semi_sync_%s_%%'", maria_flavor.source);

        for (MYSQL_ROW row; result != nullptr && (row = mysql_fetch_row(result)) != nullptr;) {
                const char *name = row[0] + strlen("Rpl_semi_sync__") + strlen(maria_flavor.source);
                uint64_t value = strtoull(row[1], nullptr, 10);

                if (strcmp(name, "status") == 0) {
                        now->semisync_timed_out = now->semisync_enabled && strcmp(row[1], "ON") != 0;
                        now->semisync_enforced =
                                now->semisync_enforced && now->semisync_enabled && !now->semisync_timed_out;
                } else if (strcmp(name, "clients") == 0)
                        now->semisync_clients = (uint32_t)value;
                else if (strcmp(name, "wait_sessions") == 0)
                        now->waiting_commits = (uint32_t)value;
                else if (strcmp(name, "yes_tx") == 0)
                        now->acked_commits = value;
                else if (strcmp(name, "no_tx") == 0)
                        now->unacked_commits = value;
        }
        return result != nullptr;
}

/* Records the time at which a replica's replication connection got a new ID. Status queries that were sent to
 * the replica before that time are then ignored, because the replica may have restarted since. */
static void record_connection_id(struct maria_peer *p, uint64_t id)
{
        if (p->connection_id == id)
                return;
        p->connection_id = id;
        p->connected_at = data_now_ms();
}

/* Queries the primary about its replicas: which nodes may acknowledge commits (their account
 * haven:confirm:NODE is unlocked), which are connected with which account, and which request a full copy of
 * the data. The same query finds long writes and replication from an outside source. */
static bool query_replicas(struct data_context *d, uint32_t *ret_confirm_threads)
{
        struct maria_engine *m = maria_get_engine(d);
        auto_free_result MYSQL_RES *result = maria_query(m, "%s", maria_flavor.replicas_sql);
        uint32_t dump_threads = 0;
        uint8_t node;

        *ret_confirm_threads = 0;
        for (MYSQL_ROW row; result != nullptr && (row = mysql_fetch_row(result)) != nullptr;) {
                bool runs = strcmp(row[0], "runs") == 0;

                d->observed.long_write |= strcmp(row[0], "write") == 0;
                if (strcmp(row[0], "source") == 0)
                        data_set_warning(
                                d, DATA_WARN_OUTSIDE_SOURCE,
                                "the primary replicates from a server outside the cluster, and a switchover or failover would end that replication");
                if (!runs && strcmp(row[0], "open") != 0)
                        continue;
                dump_threads += runs;
                if ((node = maria_node_of_account(&d->settings, row[1], MARIA_SYNC_USER_PREFIX)) !=
                    DATA_NO_NODE) {
                        *(runs ? &m->state.semisync_nodes : &m->state.unlocked_nodes) |= UINT64_C(1) << node;
                        *ret_confirm_threads += runs;
                        if (runs)
                                record_connection_id(&m->peer[node], strtoull(row[2], nullptr, 10));
                } else if ((node = maria_node_of_account(&d->settings, row[1], MARIA_ASYNC_USER_PREFIX)) !=
                                   DATA_NO_NODE &&
                           runs) {
                        m->state.async_nodes |= UINT64_C(1) << node;
                }
        }
        m->state.has_external_semisync =
                m->state.semisync_clients > *ret_confirm_threads && dump_threads > *ret_confirm_threads;
        for (node = 0; result != nullptr && maria_flavor.serve_copies != nullptr && node < DATA_NODES_MAX;
             node++) {
                if (d->settings.node[node].name[0] == '\0' || node == d->settings.self)
                        continue;
                if (maria_is_user_lock_held(m, MARIA_CLONE_REQUEST_LOCK_PREFIX, d->settings.node[node].name))
                        m->state.clone_requests |= UINT64_C(1) << node;
        }
        return result != nullptr;
}

static const char *find_replication_filter(MYSQL_RES *result, MYSQL_ROW row)
{
        static const char *const filters[] = {"replicate_do_db",         "replicate_ignore_db",
                                              "replicate_do_table",      "replicate_ignore_table",
                                              "replicate_wild_do_table", "replicate_wild_ignore_table",
                                              "replicate_rewrite_db",    "replicate_ignore_server_ids",
                                              "replicate_do_domain_ids", "replicate_ignore_domain_ids"};

        for (size_t i = 0; i < ARRAY_SIZE(filters); i++)
                if (maria_column_value(result, row, filters[i])[0] != '\0')
                        return filters[i];
        return nullptr;
}

/* Returns the column whose name is `word`, which depends on the flavor, followed by `rest`. */
static const char *flavored_column(MYSQL_RES *result, MYSQL_ROW row, const char *word, const char *rest)
{
        char name[64];

        text_format(name, sizeof(name), "%s_%s", word, rest);
        return maria_column_value(result, row, name);
}

void maria_parse_replica_status(MYSQL_RES *result, MYSQL_ROW row, struct maria_slave_status *s)
{
        const char *source = maria_flavor.source, *replica = maria_flavor.replica;
        const char *io = flavored_column(result, row, replica, "IO_Running");

        text_copy(s->host, sizeof(s->host), flavored_column(result, row, source, "Host"));
        text_copy(s->user, sizeof(s->user), flavored_column(result, row, source, "User"));
        text_copy(s->ca, sizeof(s->ca), flavored_column(result, row, source, "SSL_CA_File"));
        s->port = (uint16_t)atoi(flavored_column(result, row, source, "Port"));
        s->uses_tls = strcasecmp(flavored_column(result, row, source, "SSL_Allowed"), "No") != 0;
        s->verifies_cert =
                strcasecmp(flavored_column(result, row, source, "SSL_Verify_Server_Cert"), "Yes") == 0;
        s->io_running = strcasecmp(io, "No") != 0;
        s->io_connected = strcasecmp(io, "Yes") == 0;
        s->sql_running = strcasecmp(flavored_column(result, row, replica, "SQL_Running"), "Yes") == 0;
        s->drained = strstr(flavored_column(result, row, replica, "SQL_Running_State"),
                            "has read all relay log") != nullptr;
        s->io_error = (unsigned)maria_column_int(result, row, "Last_IO_Errno");
        s->sql_error = (unsigned)maria_column_int(result, row, "Last_SQL_Errno");
        text_copy(s->io_error_text, sizeof(s->io_error_text),
                  maria_column_value(result, row, "Last_IO_Error"));
        text_copy(s->sql_error_text, sizeof(s->sql_error_text),
                  maria_column_value(result, row, "Last_SQL_Error"));
        text_sanitize(s->io_error_text);
        text_sanitize(s->sql_error_text);
        text_copy(s->relay_file, sizeof(s->relay_file), maria_column_value(result, row, "Relay_Log_File"));
        s->relay_offset = strtoull(maria_column_value(result, row, "Relay_Log_Pos"), nullptr, 10);
        s->filter = find_replication_filter(result, row);
        s->behind_seconds = (uint32_t)atoi(flavored_column(result, row, "Seconds_Behind", source));
        s->delay = (uint32_t)maria_column_int(result, row, "SQL_Delay");
}

/* Returns the replicas that must have each commit, as a node mask for d->observed.waits. MariaDB accepts an
 * acknowledgment from any replica. A node therefore qualifies only if its account haven:confirm:NODE is the only
 * unlocked one, and no other connection can acknowledge commits. In a handover, all accounts are locked, and no commit
 * completes without either replica. */
static uint64_t get_sync_replica_mask(struct data_context *d, uint32_t confirm_threads)
{
        const struct maria_server_state *now = &maria_get_engine(d)->state;

        if (!now->semisync_enforced || now->semisync_clients > confirm_threads ||
            (now->semisync_nodes & ~now->unlocked_nodes) != 0)
                return 0;
        if (now->unlocked_nodes == 0 && __builtin_popcountll(d->desired.wait) > 1)
                return d->desired.wait;
        return __builtin_popcountll(now->unlocked_nodes) == 1 ? now->unlocked_nodes : 0;
}

/* Records the primary's position at the time it began to wait for the replica in `waits`. A replica that has
 * received everything up to that position has every acknowledged commit. The position is read here, after the
 * wait was seen to be in effect, so that every later commit is certain to wait for the replica. */
static void record_sync_start_position(struct data_context *d, uint64_t waits)
{
        struct maria_engine *m = maria_get_engine(d);

        if (waits == 0 || maria_flavor.record_sync_start(d))
                m->sync_nodes = waits;
}

/* Returns true if a replica was invited to acknowledge commits but has not done so in time. Only one replica
 * can be invited at a time. A replica that is paused, or asynchronous according to its own configuration
 * file, keeps replicating without acknowledging, and would keep all others from becoming synchronous. */
static bool has_sync_join_timed_out(struct data_context *d, uint8_t node)
{
        struct maria_engine *m = maria_get_engine(d);
        uint64_t bit = UINT64_C(1) << node, now = data_now_ms(), *since = &m->invited_at[node];
        bool invited = (d->desired.may_join & m->state.unlocked_nodes & m->state.async_nodes & bit) != 0;

        if ((m->state.semisync_nodes & bit) != 0 ||
            now >= *since + SYNC_JOIN_TIMEOUT_MS + SYNC_JOIN_BACKOFF_MS ||
            (!invited && now < *since + SYNC_JOIN_TIMEOUT_MS))
                *since = 0;
        if (invited && *since == 0 && (m->state.semisync_nodes & bit) == 0)
                *since = now;
        return *since != 0 && now >= *since + SYNC_JOIN_TIMEOUT_MS;
}

static void report_replica_state(struct data_context *d, uint8_t node)
{
        const struct maria_engine *m = maria_get_engine(d);
        const struct maria_peer *p = &m->peer[node];
        uint64_t bit = UINT64_C(1) << node;
        bool connected = ((m->state.semisync_nodes | m->state.async_nodes) & bit) != 0;
        bool heard = p->last_response != 0 && p->started_at >= p->connected_at &&
                     data_now_ms() < p->last_response + REPLICA_RESPONSE_MAX_AGE_MS;
        bool stuck = (m->sync_nodes & bit) != 0 && m->state.waiting_commits > 0 &&
                     data_now_ms() >= m->last_ack_at + ACK_TIMEOUT_MS;
        bool declines = has_sync_join_timed_out(d, node);

        d->observed.reported_replicas |= bit;
        if (!connected)
                return;
        d->observed.replica[node].stream = heard && maria_flavor.has_reached_sync_start(d, node)
                                                   ? DATA_STREAM_STREAMING
                                                   : DATA_STREAM_CATCHING_UP;
        d->observed.replica[node].behind_seconds = p->behind_seconds;
        bool acknowledges =
                (m->state.semisync_nodes & bit) != 0 && !maria_commits_predate_connection(m, node);
        bool is_handover = __builtin_popcountll(m->sync_nodes) > 1;
        if ((m->sync_nodes & bit) != 0 && (acknowledges || is_handover) && heard && p->is_receiving &&
            maria_flavor.has_reached_sync_start(d, node))
                d->observed.complete |= bit;
        /* A synchronous replica that may lack an acknowledged transaction is reported as unresponsive. The
         * cluster then removes it from the synchronous set, unless it catches up in time. */
        bool synchronous = (d->desired.wait & ~d->desired.may_join & bit) != 0;
        /* A replica that lags must not replace the synchronous replica (replication rule K13). */
        bool lags = (d->desired.wait & bit) == 0 && (d->desired.wait & ~d->desired.may_join) != 0 &&
                    !maria_peer_is_near(p);
        if (heard && p->is_receiving && !stuck && !declines && !lags &&
            (!synchronous || (d->observed.complete & bit) != 0))
                d->observed.answers |= bit;
}

/* A backup's lock can hold up some statements while others commit. */
static void warn_if_commits_are_locked(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        if (m->lock_conn == nullptr && d->previous.role == DATA_ROLE_PRIMARY &&
            gtid_set_sequence_sum(&m->state.current_pos) == d->previous.position &&
            maria_query_has_row(m, "select 1 from information_schema.processlist where state in (%s) limit 1",
                                maria_flavor.global_lock_states))
                data_set_warning(
                        d, DATA_WARN_COMMITS_LOCKED,
                        "all commits are waiting for a global lock, such as that of FLUSH TABLES WITH READ LOCK");
}

static void report_primary_state(struct data_context *d, uint32_t confirm_threads)
{
        struct maria_engine *m = maria_get_engine(d);
        uint64_t waits = get_sync_replica_mask(d, confirm_threads);
        bool bypassed = m->state.unacked_commits > m->unacked_commits && waits != 0 && waits == m->sync_nodes;

        if (bypassed && maria_flavor.kill_completes_commit && !m->killed_commits)
                data_log_event(
                        d,
                        "a KILL statement caused %llu commits to complete without the replica's acknowledgment; a failover could lose these commits until the replica has received them",
                        (unsigned long long)(m->state.unacked_commits - m->unacked_commits));
        /* A replica that starts a new attempt to become synchronous may have lost its data. Forget its
         * earlier progress, so that it must reach the primary's present position (replication rule K1). */
        m->sync_nodes &= ~(d->desired.may_join & ~m->joining);
        if (m->joining != d->desired.may_join)
                m->joining_since = data_now_ms();
        m->joining = d->desired.may_join;
        if (waits != m->sync_nodes || waits == 0 || bypassed)
                record_sync_start_position(d, waits);
        m->unacked_commits = m->state.unacked_commits;
        if (m->state.waiting_commits == 0 || m->state.acked_commits != m->acked_commits)
                m->last_ack_at = data_now_ms();
        m->acked_commits = m->state.acked_commits;
        d->observed.waits = m->sync_nodes;
        warn_if_commits_are_locked(d);
        for (uint8_t node = 0; node < DATA_NODES_MAX; node++)
                if (d->settings.node[node].name[0] != '\0' && node != d->settings.self)
                        report_replica_state(d, node);
}

static void inspect_stopped_server(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        if (m->on_disk_read)
                return;
        maria_read_on_disk_state(d);
        m->on_disk_read = data_file_error() == nullptr;
        if (m->on_disk_read)
                maria_record_clean_stop(d);
}

/* Returns the role to report for a running server that cannot be queried. This is normally the previous role.
 * If the role is not known yet and the server was already running when haven-data started, the server may be
 * accepting writes, so it can count as a primary. */
static enum data_role infer_role_of_unresponsive_server(struct data_context *d)
{
        const struct maria_engine *m = maria_get_engine(d);

        if (d->previous.role == DATA_ROLE_PRIMARY || d->previous.role == DATA_ROLE_REPLICA)
                return d->previous.role;
        if (m->state.managed || d->server.pid != 0)
                return epoch_is_none(d->persistent.led) || d->persistent.left || m->transition_start != 0
                               ? DATA_ROLE_STARTING
                               : DATA_ROLE_PRIMARY;
        return DATA_ROLE_PRIMARY;
}

static bool query_server_state(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        uint32_t confirm_threads = 0;

        if (!maria_connect(d) || !maria_flavor.query_variables(d) || !query_semisync_status(m))
                return false;
        if (!m->state.managed)
                return true;
        /* If the server is read-only but still waits for acknowledgments, it was made read-only manually or
         * its demotion is incomplete. Report it as a primary, so that the demotion is completed. As a
         * replica, it would wait for an acknowledgment of every transaction that it applies.
         *
         * This does not apply to a server that is being promoted, because a promotion enables waiting before
         * it allows writes. */
        if (d->desired.goal == DATA_GOAL_PRIMARY)
                m->demoting_pid = 0;
        else if (d->has_desired && (m->state.semisync_enabled || m->demoting_pid == m->state.pid))
                m->state.is_primary = true;
        maria_count_disk_full_threads(d);
        if (m->state.is_primary ? !query_replicas(d, &confirm_threads) : !maria_flavor.query_replication(d))
                return false;
        if (m->state.is_primary)
                report_primary_state(d, confirm_threads);
        return true;
}

static void inspect_running_server(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        m->on_disk_read = false;
        m->state.managed = m->state.pid == d->server.pid || m->state.pid == m->last_run.pid ||
                           process_has_argument(m->state.pid, "--relay-log=" MARIA_RELAY_LOG_NAME);
        if (m->prepared_pid != m->state.pid)
                m->prepared_pid = 0;
        m->state.responsive = query_server_state(d);
        m->disk_full_at_start = m->disk_full_at_start && !m->state.responsive;
        if (!m->state.responsive)
                d->observed.role = infer_role_of_unresponsive_server(d);
        else
                d->observed.role = m->state.is_primary ? DATA_ROLE_PRIMARY : DATA_ROLE_REPLICA;
        if (d->observed.role != DATA_ROLE_PRIMARY)
                m->sync_nodes = 0;
        if (m->state.slave.io_connected && m->state.slave.sql_running)
                d->observed.lag = m->state.slave.behind_seconds * 1000;
        d->observed.position = gtid_set_sequence_sum(&m->state.current_pos);
}

static void inspect_data_directory(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        char why[DATA_TEXT_SIZE];

        /* An operator might be replacing the directory. If it were created now, cp or mv would put the backup
         * inside it. */
        if ((d->desired.goal == DATA_GOAL_DOWN || d->hold != DATA_HOLD_NONE) &&
            access(d->settings.data, F_OK) == -1 && errno == ENOENT) {
                d->observed.data = DATA_REPLICA_EMPTY;
                return;
        }
        enum maria_datadir_state is = maria_data_belongs_to_group(&d->settings)
                                              ? MARIA_DATADIR_HAS_DATA
                                              : maria_classify_datadir(&d->settings, why);

        if (is == MARIA_DATADIR_NOT_DATABASE || is == MARIA_DATADIR_UNREADABLE)
                data_set_status(d, "%s", why);
        else if (is != MARIA_DATADIR_HAS_DATA)
                d->observed.data = DATA_REPLICA_EMPTY;
        else if (m->state.pid != 0 && !m->state.responsive && d->previous.data != DATA_REPLICA_UNKNOWN)
                d->observed.data =
                        d->previous.data == DATA_REPLICA_STALE ? DATA_REPLICA_STALE : DATA_REPLICA_UNVERIFIED;
        else if (!m->state.responsive && !m->on_disk_known)
                d->observed.data = DATA_REPLICA_UNVERIFIED;
        else
                d->observed.data =
                        maria_is_behind_saved_position(d, m->state.responsive ? &m->state.highest_pos
                                                                              : &m->on_disk_position)
                                ? DATA_REPLICA_STALE
                                : DATA_REPLICA_UNVERIFIED;
}

/* Returns the previous server process if it is still running, or else 0. A server that is shutting down
 * releases its file locks before it has finished writing. */
static pid_t find_lingering_server(const struct data_context *d)
{
        const struct maria_engine *m = d->engine_state;
        struct pollfd fd = {.fd = d->wakeup_fd, .events = POLLIN};

        return m->watched_pid > 0 && d->wakeup_fd != -1 && poll(&fd, 1, 0) == 0 ? m->watched_pid : 0;
}

/* Makes the exit of the server wake haven-data's main loop, even if an earlier haven-data process started the
 * server. */
static void watch_server_exit(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        if (m->state.pid == m->watched_pid)
                return;
        maria_close_lock_connection(m);
        cleanup_close(&d->wakeup_fd);
        d->wakeup_fd = m->state.pid <= 0 ? -1 : (int)syscall(SYS_pidfd_open, m->state.pid, 0);
        m->watched_pid = m->state.pid;
}

void maria_inspect(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        uint64_t peers = 0;

        m->state = (struct maria_server_state){0};
        m->state.pid = maria_find_data_lock_holder(d->settings.data, &m->state.in_other_namespace);
        /* The server may not have taken its file locks yet, or may have released them already. */
        if (m->state.pid <= 0 && !m->state.in_other_namespace)
                m->state.pid = d->server.pid != 0 ? d->server.pid : find_lingering_server(d);
        if (m->state.pid <= 0 && !m->state.in_other_namespace && maria_flavor.may_lose_locks)
                m->state.pid = find_server_by_pid_file(&d->settings);
        if (m->state.pid <= 0 || m->sql == nullptr)
                locate_socket(d);
        watch_server_exit(d);
        maria_log_names_observe(d);
        d->observed.port = m->config.port;
        d->observed.role = DATA_ROLE_DOWN;
        if (m->state.pid > 0) {
                inspect_running_server(d);
        } else if (m->state.in_other_namespace) {
                d->observed.role = DATA_ROLE_PRIMARY;
                data_set_status(
                        d,
                        "%s is in use by a server in another PID namespace, such as a container; stop that server",
                        d->settings.data);
        } else {
                maria_close(&m->sql);
                m->prepared_pid = m->signaled_pid = m->guarded_pid = 0;
                inspect_stopped_server(d);
                d->observed.position = gtid_set_sequence_sum(&m->on_disk_position);
        }
        maria_report_inspection(d);
        maria_maintain_spare_connection(d);
        inspect_data_directory(d);
        maria_detect_outside_run(d);
        maria_update_saved_state(d);
        if (d->observed.role == DATA_ROLE_PRIMARY)
                peers = ~UINT64_C(0);
        else if (d->desired.goal == DATA_GOAL_REPLICA && d->desired.owner != DATA_NO_NODE)
                peers = UINT64_C(1) << d->desired.owner;
        if (maria_flavor.finish_inspection != nullptr)
                peers |= maria_flavor.finish_inspection(d);
        maria_poll_peers(d, peers & ~(UINT64_C(1) << d->settings.self));
        maria_readiness_check(d);
        if (d->observed.role == DATA_ROLE_PRIMARY && m->state.responsive && m->state.managed)
                maria_warn_about_losses(d);
}
