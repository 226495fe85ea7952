/* The replica role of the MariaDB engine: replicates from the primary, or stays read-only while there is
 * none. */
#include "database/mariadb/replication/history.h"
#include "database/mysql_family/family.h"
#include "database/mysql_family/saved_state.h"

#include "base/parse.h"
#include "base/text.h"
#include "database/replace_data.h"

#include <string.h>

#define ERROR_TLS_CONNECTION 2026 /* The primary has no certificate, or an untrusted one. */
/* The primary has locked the account with which this node acknowledges commits. */
#define ERROR_ACCOUNT_LOCKED         4151
#define ERROR_GTID_NOT_IN_BINLOG     1236 /* The primary never had the requested GTID, or has purged it. */
#define ERROR_SAME_SERVER_ID         1593
#define SQL_THREAD_RESTARTS_MAX      3
#define FAILED_STARTS_BEFORE_CLONE   2 /* Failed starts after which corrupt data is replaced. */
#define RETRY_DELAY_MS               2000
#define SQL_THREAD_RESTART_WINDOW_MS (10 * 60 * 1000)

/* Certificate verification is set explicitly: from 11.4 on, a replica verifies by default, but during a
 * rolling upgrade an older primary may have no certificate. */
bool maria_change_source(struct data_context *d, uint8_t node, const char *user, uint32_t delay)
{
        struct maria_engine *m = maria_get_engine(d);
        char ca[2 * DATA_PATH_SIZE + 4];

        maria_quote(data_trusted_ca(d), '\'', ca, sizeof(ca));
        return maria_execute(
                       m,
                       "change master to master_host = '%s', master_port = %u, master_user = '%s',"
                       " master_password = '%s', master_use_gtid = slave_pos, master_connect_retry = 1,"
                       " master_heartbeat_period = 1, master_ssl = 1, master_ssl_verify_server_cert = %d,"
                       " master_ssl_ca = %s, master_delay = %u",
                       d->settings.node[node].address, maria_node_port(d, node), user, m->password,
                       d->settings.tls == DATA_TLS_VERIFY, ca, delay) &&
               maria_execute(m, "start slave");
}

/* In strict mode, a local FLUSH would stop replication (local_gtids.h). Restarting it after the error is not safe,
 * because the error can come after a statement has changed a table that cannot be rolled back. */
static bool allow_overtaking(struct maria_engine *m)
{
        return maria_execute(m, "set global gtid_strict_mode = 0");
}

/* Configures and starts replication from the primary. Parallel replication is enabled, because a single
 * thread waits for the disk after each transaction and falls behind concurrent clients. */
static enum data_step_result start_replication(struct data_context *d, const char *user)
{
        struct maria_engine *m = maria_get_engine(d);
        const struct data_node *owner = &d->settings.node[d->desired.owner];

        /* Reconfiguring replication deletes the relay log. If that log may have unapplied transactions, wait
         * until the new primary has been promoted, because until then the log may be their only copy. */
        if ((m->relay_lost || m->relay_pending || data_is_asynchronous_replica(d) ||
             maria_is_delayed_replica(d)) &&
            !m->peer[d->desired.owner].is_primary)
                return maria_wait_for_promotion(d);
        enum data_step_result step = maria_relay_keep_if_unique(d);
        if (step != DATA_STEP_DONE)
                return step;
        if (!maria_relay_prepare_discard(d))
                return DATA_STEP_FAILED;
        int r = maria_save_replica_role(d);
        if (r != 0)
                return data_fail_state_write(d, r);
        bool stopped = (!m->state.slave.io_running || maria_stop_io_thread(m)) &&
                       maria_execute(m, "stop slave") && allow_overtaking(m);
        step = stopped ? maria_history_advance_slave_position(d) : DATA_STEP_FAILED;
        if (step == DATA_STEP_PENDING)
                return maria_wait_for_promotion(d);
        if (step == DATA_STEP_DONE && (!m->relay_lost || maria_execute(m, "reset slave all")) &&
            maria_clear_replication_filters(m) &&
            maria_execute(m, "set global rpl_semi_sync_slave_enabled = %d", m->use_semisync) &&
            maria_execute(m, "set global server_id = %u", maria_random_id()) &&
            maria_execute(m, "set global slave_parallel_threads = %u", m->config.parallel_threads) &&
            maria_change_source(d, d->desired.owner, user, d->desired.delay)) {
                m->sql_restarts = 0;
                m->relay_lost = m->relay_pending = m->divergence_saved = false;
                m->change_master_at = data_now_ms();
                m->primary_was_promoted = false;
                data_set_status(d, "starting replication from %s", owner->name);
                return DATA_STEP_PENDING;
        }
        if (m->sql_code == ER_MASTER_INFO || m->sql_code == ER_RELAY_LOG_INIT)
                m->relay_lost = true;
        return data_fail_step(d, "cannot replicate from %s: %s", owner->name, m->sql_error);
}

/* Returns true if the server's replication settings (account, TLS and delay) are the desired ones, and false
 * if replication must be configured again.
 *
 * Also returns false if there is an authentication or certificate error and replication was configured at
 * least RETRY_DELAY_MS ago, because the server would keep retrying with the old password. The password
 * changes with the cluster key, and the primary may get the new key a moment later than this node. */
static bool is_replication_config_current(const struct data_context *d, const char *user)
{
        const struct maria_engine *m = d->engine_state;
        const struct maria_slave_status *s = &m->state.slave;

        if (!s->uses_tls || s->verifies_cert != (d->settings.tls == DATA_TLS_VERIFY) ||
            strcmp(s->ca, data_trusted_ca(d)) != 0 || s->delay != d->desired.delay)
                return false;
        return strcmp(s->user, user) == 0 &&
               ((s->io_error != ER_ACCESS_DENIED_ERROR && s->io_error != ERROR_TLS_CONNECTION) ||
                data_now_ms() < m->change_master_at + RETRY_DELAY_MS);
}

/* Restarts the SQL thread, which may have stopped because of an error. Some errors are temporary, such as a
 * lack of memory. An error that persists means that the data differs from the primary's, so a full copy is
 * taken. A full disk or table never causes a copy. */
static enum data_step_result restart_sql_thread(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        const struct maria_slave_status *s = &m->state.slave;
        char why[DATA_TEXT_SIZE];

        if (s->sql_error == 0 || maria_try_idempotent_mode(d)) {
                if (maria_execute(m, "start slave sql_thread"))
                        return DATA_STEP_PENDING;
                return data_fail_step(d, "cannot start the replication SQL thread: %s", m->sql_error);
        }
        if (data_now_ms() > m->sql_restarted_at + SQL_THREAD_RESTART_WINDOW_MS)
                m->sql_restarts = 0;
        if (m->sql_restarts >= SQL_THREAD_RESTARTS_MAX && s->sql_error != ER_DISK_FULL &&
            s->sql_error != ER_RECORD_FILE_FULL) {
                text_format(
                        why, sizeof(why),
                        "a transaction from %s conflicts with the data on this replica (check both nodes for writes made with sql_log_bin = 0): %s",
                        data_primary_name(d), s->sql_error_text);
                m->tables_differ = true;
                return maria_clone_from_primary(d, why);
        }
        if (data_now_ms() >= m->sql_restarted_at + RETRY_DELAY_MS) {
                m->sql_restarted_at = data_now_ms();
                m->sql_restarts++;
                maria_execute(m, "start slave sql_thread");
        }
        data_set_status(d, "cannot apply a transaction from %s: %s", data_primary_name(d), s->sql_error_text);
        return DATA_STEP_PENDING;
}

/* Describes the case that the primary's binary log does not contain this node's position. */
static void describe_divergence(const struct data_context *d, char why[static DATA_TEXT_SIZE])
{
        const struct maria_engine *m = d->engine_state;
        char here[GTID_TEXT_SIZE];

        text_format(why, DATA_TEXT_SIZE,
                    "replication cannot continue from GTID %s, which is not in the binary log of %s (%s)",
                    gtid_set_format(&m->state.current_pos, here, 200), data_primary_name(d),
                    m->state.slave.io_error_text);
}

static enum data_step_result report_replicating(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        const char *owner = data_primary_name(d);
        const struct maria_slave_status *s = &m->state.slave;

        m->primary_was_promoted = m->awaits_primary = false;
        if (s->behind_seconds > 1)
                data_set_status(d, "replicating from %s, %u s behind", owner, s->behind_seconds);
        else
                data_set_status(d, "replicating from %s", owner);
        return maria_peer_needs_fast_poll(d, d->desired.owner) ? DATA_STEP_PENDING : DATA_STEP_DONE;
}

/* Handles the error that the primary does not have this replica's last transaction. If the primary had
 * already been promoted when the error occurred, the data has diverged and a full copy is taken. Otherwise
 * the replica tries again, because the future primary may have received the transaction from this node
 * without having applied it yet. */
static enum data_step_result handle_divergence(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        char why[DATA_TEXT_SIZE];

        if (m->primary_was_promoted) {
                if (maria_history_rewind_slave_position(d))
                        return DATA_STEP_PENDING;
                describe_divergence(d, why);
                return maria_clone_from_primary(d, why);
        }
        m->primary_was_promoted = m->peer[d->desired.owner].is_primary;
        maria_execute(m, "start slave io_thread");
        return maria_wait_for_promotion(d);
}

static enum data_step_result handle_io_thread_state(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        const struct maria_slave_status *s = &m->state.slave;
        const char *owner = data_primary_name(d);

        switch (s->io_error) {
        case 0: break;
        case ERROR_ACCOUNT_LOCKED:
                /* A stopped I/O thread keeps showing its last error. If the primary has unlocked the account
                 * since, just start the thread again. */
                if (!s->io_running && m->peer[d->desired.owner].accepts_acks)
                        break;
                m->use_semisync = false;
                return DATA_STEP_PENDING;
        case ERROR_GTID_NOT_IN_BINLOG:
                if (!s->io_running)
                        return handle_divergence(d);
                break; /* The I/O thread is retrying. */
        case ERROR_SAME_SERVER_ID:
                if (!maria_execute(m, "set global server_id = %u", maria_random_id()))
                        return data_fail_step(
                                d,
                                "this replica has the same server_id as %s, and haven cannot change the value: %s",
                                owner, m->sql_error);
                break;
        default:
                data_set_status(d, "cannot connect to %s for replication: %s", owner, s->io_error_text);
                break;
        }
        /* The thread would sleep for up to a second, while the commits of a restarted primary wait. */
        bool wakes = s->io_running && m->peer[d->desired.owner].is_primary && m->awaits_primary;
        m->awaits_primary = s->io_error != 0 && !m->peer[d->desired.owner].is_primary;
        if (wakes && !maria_stop_io_thread(m))
                return data_fail_step(d, "cannot stop replication: %s", m->sql_error);
        if ((!s->io_running || wakes) && !maria_execute(m, "start slave io_thread"))
                return data_fail_step(d, "cannot replicate from %s: %s", owner, m->sql_error);
        if (s->io_error == 0 && !s->io_connected)
                data_set_status(d, "connecting to %s", owner);
        return s->io_running && !wakes ? DATA_STEP_DONE : DATA_STEP_PENDING;
}

/* Sets m->clone_reason if the tables may differ from the primary's even though the GTID positions are
 * equal. */
static void detect_table_differences(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        const struct maria_slave_status *s = &m->state.slave;

        m->recovery_id_differs =
                m->peer[d->desired.owner].is_primary && strcmp(m->primary.recovery_id, m->recovery_id) != 0;
        if (m->recovery_id_differs && strcmp(m->primary.recovery_id, m->cloned_recovery_id) != 0) {
                text_copy(m->cloned_recovery_id, sizeof(m->cloned_recovery_id), m->primary.recovery_id);
                /* Reset the count that limits repeated full copies. The next copy is needed because the
                 * primary has crashed or was restored, not because the earlier copies were faulty. */
                m->recent_clones = 0;
        }
        if (m->recovery_id_differs && text_starts_with(m->primary.recovery_id, MARIA_RESTORED_ID_PREFIX))
                text_format(m->clone_reason, sizeof(m->clone_reason),
                            "the data on %s was restored from a backup", data_primary_name(d));
        else if (m->recovery_id_differs && text_starts_with(m->primary.recovery_id, MARIA_OUTSIDE_ID_PREFIX))
                text_format(m->clone_reason, sizeof(m->clone_reason),
                            "the server on %s has run outside haven", data_primary_name(d));
        else if (m->recovery_id_differs)
                text_format(
                        m->clone_reason, sizeof(m->clone_reason),
                        "non-transactional tables might differ from those on %s after a crash of the primary",
                        data_primary_name(d));
        else if (maria_has_crashed_tables(&d->settings) && data_file_error() == nullptr)
                text_copy(
                        m->clone_reason, sizeof(m->clone_reason),
                        "the server crashed, so its non-transactional tables might differ from the primary's");
        else if (maria_clone_may_have_duplicates(&d->settings))
                text_copy(
                        m->clone_reason, sizeof(m->clone_reason),
                        "the data of this replica was copied by an earlier haven release, and might contain duplicate rows");
        else if (s->filter != nullptr && s->sql_running)
                text_format(
                        m->clone_reason, sizeof(m->clone_reason),
                        "the replication filter %s was set on this replica, so the replica might lack some changes",
                        s->filter);
}

static enum data_step_result replicate_from_primary(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        const struct maria_slave_status *s = &m->state.slave;
        char user[MARIA_USER_SIZE];

        /* If the primary is new or has invited this node to acknowledge commits, connect with the account
         * that may do so (haven:confirm:NODE). If that account turns out to be locked,
         * handle_io_thread_state() falls back to the asynchronous account (haven:follow:NODE). */
        if (m->owner != d->desired.owner || m->peer[d->desired.owner].accepts_acks)
                m->use_semisync = true;
        if (data_is_asynchronous_replica(d))
                m->use_semisync = false;
        m->owner = d->desired.owner;
        detect_table_differences(d);
        if (m->clone_reason[0] != '\0' && m->peer[d->desired.owner].is_primary)
                return maria_clone_from_primary(d, m->clone_reason);
        /* Until the new primary has been promoted, this data may still be the best available. */
        if (m->clone_reason[0] != '\0' && !s->io_running)
                return maria_wait_for_promotion(d);
        maria_account_name(&d->settings, m->use_semisync ? MARIA_SYNC_USER_PREFIX : MARIA_ASYNC_USER_PREFIX,
                           d->settings.self, user);
        bool same = maria_replicates_from(d, d->desired.owner);
        if (maria_is_delayed_replica(d) &&
            ((!s->io_running && !s->sql_running) || !is_replication_config_current(d, user)))
                return start_replication(d, user);
        /* Apply the relay log first, because restarting replication discards it. The primary would send the
         * transactions again. However, this replica has already acknowledged them, and until they arrived
         * again, only the primary would have them. */
        if (same && !s->io_running && (!s->sql_running || !s->uses_gtid)) {
                enum data_step_result step = maria_apply_relay_log(d);

                return step == DATA_STEP_DONE ? start_replication(d, user) : step;
        }
        if (same && s->uses_gtid && !is_replication_config_current(d, user) && s->sql_running &&
            !maria_relay_is_applied(m)) {
                if (s->io_running && !maria_stop_io_thread(m))
                        return data_fail_step(d, "cannot stop replication: %s", m->sql_error);
                data_set_status(d, "applying the relay log");
                return DATA_STEP_PENDING;
        }
        if (!same || !s->uses_gtid || !is_replication_config_current(d, user))
                return start_replication(d, user);
        if (m->state.gtid_strict_mode && !allow_overtaking(m))
                return data_fail_step(d, "cannot turn gtid_strict_mode off on this replica: %s",
                                      m->sql_error);
        if (!s->sql_running)
                return restart_sql_thread(d);
        return s->io_connected ? report_replicating(d) : handle_io_thread_state(d);
}

/* After a crash, the start is deferred until a primary is chosen, because that choice decides what happens to
 * transactions that are in the binary log but not yet committed in the tables. Crash recovery rolls them back
 * if another node is the primary, and keeps them if this node is.
 *
 * On a former primary, the rollback can include transactions that a replica had acknowledged. Such a server
 * therefore starts only after the new primary has applied them, and its data counts as invalid until it has
 * caught up. */
enum data_step_result maria_start_replica_server(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        bool has_primary = data_should_replicate_from_peer(d);
        char why[DATA_TEXT_SIZE];

        if (has_primary && m->damaged && m->failed_starts >= FAILED_STARTS_BEFORE_CLONE) {
                text_copy(why, sizeof(why), d->observed.text);
                return maria_clone_from_primary(d, why);
        }
        if (!m->unclean_shutdown)
                return maria_start_server(d, !has_primary);
        if (!has_primary) {
                data_set_status(
                        d,
                        "the server did not shut down cleanly; haven will start the server when the cluster has chosen a primary");
                return DATA_STEP_DONE;
        }
        if (maria_was_primary(d) && !maria_has_start_failed(d)) {
                if (!m->peer[d->desired.owner].is_primary)
                        return maria_wait_for_promotion(d);
                if (!maria_preserve_diverged_binlog(d) || !data_replacement_invalidate(d))
                        return DATA_STEP_FAILED;
        }
        return maria_start_server(d, false);
}

enum data_step_result maria_follow(struct data_context *d)
{
        return data_should_replicate_from_peer(d) ? replicate_from_primary(d) : maria_run_without_primary(d);
}
