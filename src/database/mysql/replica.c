/* The replica role of the MySQL engine: replicates from the primary, and decides when a full copy is needed. */
#include "database/mysql/mysqld.h"
#include "database/mysql_family/saved_state.h"

#include "base/text.h"
#include "database/keep_data.h"
#include "database/replace_data.h"

#include <string.h>

#define ERROR_CANNOT_SEND_BINLOG 13114
#define RECEIVER_FAILURES_MAX    3
#define RECEIVER_RETRY_MS        2000
#define TRANSIT_MAX_MS           10000

/* Returns true if the primary has transactions that are not in its binary log, and that this replica will never receive.
 * SET GTID_PURGED creates such transactions without disturbing a connected receiver. A log that has just been purged
 * can still be in transit, but not to a synchronous replica. */
static bool lacks_purged_transactions(struct data_context *d)
{
        static uint64_t last_missing, since;
        const struct mysqld_engine *y = mysqld_get_engine(d);

        /* The local set must not be older than the primary's. */
        if (!mysqld_gtids_include(&y->received, &y->primary.purged) && !mysqld_query_replication(d))
                return false;
        uint64_t missing = mysqld_gtids_count_missing(&y->received, &y->primary.purged, "");
        if (missing != last_missing)
                since = data_now_ms();
        last_missing = missing;
        return missing > 0 && (!y->base.state.slave.io_connected || d->desired.mark ||
                               data_now_ms() >= since + TRANSIT_MAX_MS);
}

/* Sets `clone_reason` if the replica cannot follow the primary. */
static void compare_with_primary(struct data_context *d)
{
        struct mysqld_engine *y = mysqld_get_engine(d);
        struct maria_engine *m = &y->base;
        const struct maria_slave_status *s = &m->state.slave;
        const char *owner = data_primary_name(d);
        char *why = m->clone_reason;

        if (mysqld_gtids_count_missing(&y->received, &y->primary.purged, MYSQLD_HISTORY_UUID_PREFIX) > 0) {
                text_format(
                        why, DATA_TEXT_SIZE,
                        "the data on %s was chosen by an operator, was used outside haven, or was written without the binary log",
                        owner);
                m->tables_differ = true;
        } else if (y->primary.diverged_pid == m->state.pid) {
                text_format(why, DATA_TEXT_SIZE,
                            "this node has transactions that %s lacks, and MySQL cannot roll them back",
                            owner);
        } else if (lacks_purged_transactions(d)) {
                text_format(why, DATA_TEXT_SIZE,
                            "the binary log of %s lacks transactions that this replica needs", owner);
        } else if (s->filter != nullptr && s->sql_running) {
                text_format(
                        why, DATA_TEXT_SIZE,
                        "the replication filter %s was set on this replica, so the replica might lack some changes",
                        s->filter);
        }
        /* A copy after a change of the primary does not show that the earlier copies were faulty. */
        if (why[0] != '\0' && !maria_replicates_from(d, d->desired.owner))
                m->recent_clones = 0;
}

/* The primary's invitation ends with haven-data's session there, so a working connection keeps its account. */
static void choose_account(struct data_context *d, char user[static MARIA_USER_SIZE])
{
        struct maria_engine *m = maria_get_engine(d);
        const struct maria_slave_status *s = &m->state.slave;

        maria_account_name(&d->settings, MARIA_SYNC_USER_PREFIX, d->settings.self, user);
        m->use_semisync =
                !data_is_asynchronous_replica(d) &&
                (m->peer[d->desired.owner].accepts_acks || (s->io_connected && strcmp(s->user, user) == 0));
        if (!m->use_semisync)
                maria_account_name(&d->settings, MARIA_ASYNC_USER_PREFIX, d->settings.self, user);
}

/* Stops and configures the receiver. The relay log is kept only if the applier is running. `more` has further options
 * for a new channel. */
static bool configure_receiver(struct data_context *d, const char *more)
{
        struct maria_engine *m = maria_get_engine(d);
        char user[MARIA_USER_SIZE], ca[2 * DATA_PATH_SIZE + 4];

        choose_account(d, user);
        maria_quote(data_trusted_ca(d), '\'', ca, sizeof(ca));
        m->change_master_at = data_now_ms();
        return (!m->state.slave.io_running || maria_stop_io_thread(m)) &&
               maria_execute(m, "set global rpl_semi_sync_replica_enabled = %d", m->use_semisync) &&
               maria_execute(
                       m,
                       "change replication source to source_user = '%s', source_password = '%s', source_bind = '%s',"
                       " source_ssl = 1, source_ssl_verify_server_cert = %d, source_ssl_ca = %s%s for channel ''",
                       user, m->password, data_node_address(&d->settings.node[d->settings.self]),
                       d->settings.tls == DATA_TLS_VERIFY, ca, more);
}

static enum data_step_result create_channel(struct data_context *d)
{
        struct mysqld_engine *y = mysqld_get_engine(d);
        char more[256];
        int r = maria_save_replica_role(d);

        if (r != 0)
                return data_fail_state_write(d, r);
        text_format(
                more, sizeof(more),
                ", source_host = '%s', source_port = %u, source_auto_position = 1, source_connect_retry = 1,"
                " source_heartbeat_period = 1, source_delay = %u",
                d->settings.node[d->desired.owner].address, maria_node_port(d, d->desired.owner),
                d->desired.delay);
        if (!configure_receiver(d, more) || !mysqld_start_applier(y) ||
            !maria_execute(&y->base, "start replica io_thread for channel ''"))
                return mysqld_report_failure(d, "start replication");
        y->receiver_failures = 0;
        y->base.divergence_saved = false;
        data_set_status(d, "starting replication from %s", data_primary_name(d));
        return DATA_STEP_PENDING;
}

/* Deletes the relay log of the previous source. What has not been applied is given up only after the new primary has
 * been promoted, because until then the log may be its only copy. A delayed replica must not apply the log early. */
static enum data_step_result leave_previous_source(struct data_context *d)
{
        struct mysqld_engine *y = mysqld_get_engine(d);
        struct maria_engine *m = &y->base;
        bool delayed = maria_is_delayed_replica(d);
        enum data_step_result step =
                delayed && !m->state.slave.io_running ? DATA_STEP_DONE : mysqld_drain_relay_log(d);

        if (step != DATA_STEP_DONE)
                return step;
        if (!delayed && !m->relay_lost)
                return mysqld_reset_replication(d, false);
        if (!mysqld_knows_primary(d))
                return maria_wait_for_promotion(d);
        if (data_must_be_kept(d) &&
            (m->relay_lost || !mysqld_gtids_include(&y->primary.executed, &y->received)))
                return data_keep_is_undecided(d) ? DATA_STEP_PENDING
                                                 : maria_clone_from_primary(d, DATA_KEEP_REASON);
        /* A replica that has just become delayed may have acknowledged what it now gives up. */
        if (!mysqld_gtids_include(&y->executed, &y->received) &&
            (d->desired.set >> d->settings.self & 1) != 0 && !data_replacement_invalidate(d))
                return DATA_STEP_FAILED;
        return mysqld_reset_replication(d, true);
}

static bool may_connect(const struct data_context *d)
{
        const struct mysqld_engine *y = mysqld_get_engine(d);

        return mysqld_knows_primary(d) && mysqld_primary_has(y, &y->executed);
}

static enum data_step_result change_source(struct data_context *d)
{
        enum data_step_result step =
                maria_get_engine(d)->state.slave.configured ? leave_previous_source(d) : DATA_STEP_DONE;

        if (step != DATA_STEP_DONE)
                return step;
        return may_connect(d) ? create_channel(d) : maria_wait_for_promotion(d);
}

/* After an error, the receiver is configured again, because the password changes with the cluster key. */
static bool must_restart_receiver(struct data_context *d)
{
        const struct maria_engine *m = maria_get_engine(d);
        const struct maria_slave_status *s = &m->state.slave;
        char user[MARIA_USER_SIZE];

        choose_account(d, user);
        if (strcmp(s->user, user) != 0 || !s->uses_tls ||
            s->verifies_cert != (d->settings.tls == DATA_TLS_VERIFY) ||
            strcmp(s->ca, data_trusted_ca(d)) != 0)
                return true;
        if (s->io_connected)
                return false;
        return s->io_error == 0 ? !s->io_running : data_now_ms() >= m->change_master_at + RECEIVER_RETRY_MS;
}

static enum data_step_result restart_receiver(struct data_context *d)
{
        struct mysqld_engine *y = mysqld_get_engine(d);
        struct maria_engine *m = &y->base;
        char why[DATA_TEXT_SIZE];

        if (!mysqld_knows_primary(d) || (!m->state.slave.io_running && !may_connect(d)))
                return maria_wait_for_promotion(d);
        if (m->state.slave.io_error == ERROR_CANNOT_SEND_BINLOG &&
            ++y->receiver_failures > RECEIVER_FAILURES_MAX) {
                text_format(why, sizeof(why), "%s cannot send its binary log (%s)", data_primary_name(d),
                            m->state.slave.io_error_text);
                y->receiver_failures = 0;
                return maria_clone_from_primary(d, why);
        }
        return configure_receiver(d, "") && maria_execute(m, "start replica io_thread for channel ''")
                       ? DATA_STEP_PENDING
                       : mysqld_report_failure(d, "start replication");
}

/* An error that persists means that the data differs from the primary's, unless the relay log is at fault. */
static enum data_step_result restart_applier_or_copy(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        enum data_step_result step = mysqld_restart_applier(d);
        char why[DATA_TEXT_SIZE];

        if (step != DATA_STEP_DONE)
                return step;
        if (!mysqld_knows_primary(d))
                return DATA_STEP_PENDING;
        text_format(
                why, sizeof(why),
                "a transaction from %s conflicts with the data on this replica (check both nodes for writes made with sql_log_bin = 0): %s",
                data_primary_name(d), m->state.slave.sql_error_text);
        m->tables_differ = true;
        return maria_clone_from_primary(d, why);
}

static enum data_step_result report_progress(struct data_context *d)
{
        struct mysqld_engine *y = mysqld_get_engine(d);
        const struct maria_slave_status *s = &y->base.state.slave;
        const char *owner = data_primary_name(d);

        if (s->io_connected && data_now_ms() >= y->base.change_master_at + RECEIVER_RETRY_MS)
                y->receiver_failures = 0;
        if (s->io_connected && s->behind_seconds > 1)
                data_set_status(d, "replicating from %s, %u s behind", owner, s->behind_seconds);
        else if (s->io_connected)
                data_set_status(d, "replicating from %s", owner);
        else if (s->io_error != 0)
                data_set_status(d, "cannot connect to %s for replication: %s", owner, s->io_error_text);
        else
                data_set_status(d, "connecting to %s", owner);
        return !s->io_connected || maria_peer_needs_fast_poll(d, d->desired.owner) ? DATA_STEP_PENDING
                                                                                   : DATA_STEP_DONE;
}

enum data_step_result mysqld_follow(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        const struct maria_slave_status *s = &m->state.slave;

        if (!data_should_replicate_from_peer(d))
                return maria_run_without_primary(d);
        if (m->clone_reason[0] == '\0' && mysqld_knows_primary(d))
                compare_with_primary(d);
        /* Until the new primary has been promoted, this data may still be the best available. */
        if (m->clone_reason[0] != '\0')
                return mysqld_knows_primary(d) ? maria_clone_from_primary(d, m->clone_reason)
                                               : maria_wait_for_promotion(d);
        if (!maria_replicates_from(d, d->desired.owner) || !s->uses_gtid || m->relay_lost ||
            (!s->io_running && !s->sql_running))
                return change_source(d);
        if (!s->sql_running)
                return restart_applier_or_copy(d);
        if (s->delay != d->desired.delay && s->io_connected)
                return mysqld_set_delay(d, d->desired.delay);
        return must_restart_receiver(d) ? restart_receiver(d) : report_progress(d);
}
