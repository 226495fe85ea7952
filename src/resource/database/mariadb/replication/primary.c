/* The primary role of the MariaDB engine: promotes a replica, and controls which replica must acknowledge
 * commits. */
#include "resource/database/mariadb/mariadb.h"
#include "resource/database/mariadb/replication/fetch.h"
#include "resource/database/mariadb/replication/history.h"
#include "resource/database/mariadb/replication/strict_mode.h"
#include "resource/database/mariadb/saved_state.h"

#include "base/text.h"
#include "resource/database/error_text.h"

#include <errno.h>
#include <string.h>

#define INFINITE_TIMEOUT "9223372036854775807"

static uint64_t node_mask(uint8_t node)
{
        return UINT64_C(1) << node;
}

/* Returns the replica that must acknowledge commits, or DATA_NO_NODE. MariaDB can wait for only one, so a
 * synchronous replica takes precedence over one that is still becoming synchronous. */
static uint8_t choose_sync_replica(const struct data_context *d)
{
        uint64_t wait = d->desired.wait & ~node_mask(d->settings.self);
        uint64_t first = (wait & ~d->desired.may_join) != 0 ? wait & ~d->desired.may_join : wait;

        return first == 0 ? DATA_NO_NODE : (uint8_t)__builtin_ctzll(first);
}

/* Takes the user lock that invites `node` to acknowledge commits, unless this session already holds it. User
 * locks are recursive, and are lost when the connection closes. */
static bool invite_replica_to_acknowledge(struct maria_engine *m, const char *node)
{
        return maria_execute(m,
                             "select if(is_used_lock('" MARIA_SYNC_USER_PREFIX "%s') <=> connection_id(), 1,"
                             " get_lock('" MARIA_SYNC_USER_PREFIX "%s', 0))",
                             node, node);
}

/* Makes `node` the only replica that can acknowledge commits. A replica acknowledges only through its account
 * haven:confirm:NODE. The function unlocks that account for `node`, and locks and disconnects it for all
 * other nodes. It then takes a user lock, which tells `node` that it may connect with the account. With
 * DATA_NO_NODE, all of these accounts are locked. */
static bool allow_acks_only_from(struct data_context *d, uint8_t node)
{
        struct maria_engine *m = maria_get_engine(d);
        const char *name = node == DATA_NO_NODE ? "" : d->settings.node[node].name;

        if (!maria_accounts_allow_acks_only_from(d, node))
                return false;
        for (uint8_t i = 0; i < DATA_NODES_MAX; i++) {
                const char *each = d->settings.node[i].name;

                if (each[0] != '\0' &&
                    !maria_execute(m, "select release_lock('" MARIA_SYNC_USER_PREFIX "%s')", each))
                        return false;
        }
        MYSQL_RES *result = maria_query(
                m,
                "select id from information_schema.processlist where user like '" MARIA_SYNC_USER_PREFIX
                "%%' and user <> '" MARIA_SYNC_USER_PREFIX "%s'",
                name);
        for (MYSQL_ROW row; result != NULL && (row = mysql_fetch_row(result)) != NULL;)
                maria_execute(m, "kill connection %s", row[0]);
        mysql_free_result(result);
        return node == DATA_NO_NODE || invite_replica_to_acknowledge(m, name);
}

/* Enables semi-synchronous replication without a timeout. From then on, no commit completes without an
 * acknowledgment, even if no replica is connected. */
static bool enable_semisync(struct maria_engine *m)
{
        if (!maria_execute(m, "set global rpl_semi_sync_master_timeout = " INFINITE_TIMEOUT) ||
            !maria_execute(m, "set global rpl_semi_sync_master_wait_no_slave = 1") ||
            !maria_execute(m, "set global rpl_semi_sync_master_wait_point = 'AFTER_SYNC'"))
                return false;
        /* If the server has fallen back to asynchronous replication, turn semi-synchronous replication off
         * and on again. This must not be done while commits are waiting, because they would complete without
         * an acknowledgment. */
        if (m->state.semisync_enabled && m->state.semisync_timed_out &&
            !maria_execute(m, "set global rpl_semi_sync_master_enabled = 0"))
                return false;
        return maria_execute(m, "set global rpl_semi_sync_master_enabled = 1");
}

/* Sets up semi-synchronous replication before a promotion, so that even the first write waits for the
 * synchronous replica (replication rule K4). */
static bool prepare_semisync(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        uint8_t node = choose_sync_replica(d);

        if (node == DATA_NO_NODE && !d->desired.strict)
                return maria_execute(m, "set global rpl_semi_sync_master_enabled = 0");
        return allow_acks_only_from(d, node) && enable_semisync(m);
}

/* With the setting synchronous-strict, keeps commits waiting while there is no synchronous replica
 * (replication rule K11). The account of the last synchronous replica stays unlocked, so that this replica
 * can acknowledge the waiting commits when it returns. */
static bool block_commits_without_replica(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        uint64_t open = m->state.unlocked_nodes | m->state.semisync_nodes;

        if (((open & d->desired.asynchronous) != 0 || __builtin_popcountll(open) > 1) &&
            !allow_acks_only_from(d, DATA_NO_NODE))
                return false;
        return m->state.semisync_enforced || enable_semisync(m);
}

/* Makes a running primary wait for acknowledgments from the replica that the cluster names in
 * d->desired.wait. The primary always waits for a replica that is already synchronous. If the replica is
 * still becoming synchronous, the primary waits only once the replica is connected and has nearly caught up,
 * so that writes do not stall. With synchronous-strict, the primary waits at once. */
static enum data_step_result update_sync_replica(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        uint8_t node = choose_sync_replica(d);
        bool good = true;

        if (node == DATA_NO_NODE && d->desired.strict) {
                good = block_commits_without_replica(d);
        } else if (node == DATA_NO_NODE) {
                if (m->state.semisync_enabled)
                        good = maria_execute(m, "set global rpl_semi_sync_master_enabled = 0");
        } else {
                uint64_t bit = node_mask(node);
                bool joins = (d->desired.may_join & bit) != 0;
                bool near = (m->state.semisync_nodes & bit) != 0 && maria_peer_is_near(&m->peer[node]);

                /* The previous synchronous replica has been removed, and its successor is not ready yet. Turn
                 * semi-synchronous replication off, so that writes continue in the meantime. */
                if (joins && !d->desired.strict && m->state.semisync_enabled &&
                    m->state.unlocked_nodes != bit)
                        good = maria_execute(m, "set global rpl_semi_sync_master_enabled = 0");
                if (m->state.unlocked_nodes != bit || (m->state.semisync_nodes & ~bit) != 0)
                        good = good && allow_acks_only_from(d, node);
                else if ((m->state.semisync_nodes & bit) == 0)
                        good = invite_replica_to_acknowledge(m, d->settings.node[node].name);
                if (good && !m->state.semisync_enforced && (!joins || near || d->desired.strict))
                        good = enable_semisync(m);
        }
        if (good)
                return DATA_STEP_DONE;
        data_set_status(d, "cannot change the synchronous replica: %s", m->sql_error);
        return DATA_STEP_FAILED;
}

/* Pauses writes while a replica outside the cluster acknowledges commits, and returns true while they are
 * paused. MariaDB accepts the acknowledgment of any semi-synchronous replica, so the group's own replica
 * could miss an acknowledged commit. Writes resume once the cluster has recorded that the group's replica is
 * not synchronous. With the setting synchronous-strict, they resume only when the external replica is
 * gone. */
static bool pause_writes_for_external_replica(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        if (!m->state.has_external_semisync ||
            (!d->desired.strict &&
             (d->desired.wait & ~d->desired.may_join & ~node_mask(d->settings.self)) == 0)) {
                if (m->writes_paused)
                        maria_close_lock_connection(m);
                return false;
        }
        m->writes_paused = maria_lock_writes(d);
        return true;
}

static void set_primary_status(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        char filter[DATA_TEXT_SIZE] = "", tables[DATA_TEXT_SIZE] = "";
        bool is_filtered = m->readiness.filter_pid == m->state.pid && m->readiness.filter[0] != '\0';

        maria_scan_nontransactional_tables(d, false);
        if (is_filtered)
                text_format(filter, sizeof(filter),
                            "; the server was started with %s, which excludes changes from replication",
                            m->readiness.filter);
        else if (m->config.binlog_filter_option[0] != '\0')
                text_format(filter, sizeof(filter),
                            "; haven ignores %s in %s, because all changes must be replicated",
                            m->config.binlog_filter_option, m->config.file);
        if (m->table_names[0] != '\0')
                text_format(tables, sizeof(tables),
                            "; non-transactional tables can lose rows in a crash or failover: %s",
                            m->table_names);
        if (is_filtered)
                data_set_warning(d, DATA_WARN_REPLICATION_FILTER, filter + strlen("; "));
        if (tables[0] != '\0')
                data_set_warning(d, DATA_WARN_UNSAFE_TABLES, tables + strlen("; "));
        if (m->state.has_external_semisync)
                data_set_warning(
                        d, DATA_WARN_EXTERNAL_REPLICA,
                        "an external replica (outside the cluster) acknowledges commits, so no cluster node can be a synchronous replica");
        if (m->state.has_external_semisync)
                data_set_status(
                        d,
                        "primary; no synchronous replica, because an external replica (outside the cluster) acknowledges commits. On that replica, set rpl_semi_sync_slave_enabled = 0 and restart replication");
        else if (m->state.disk_full_threads > 0)
                data_set_status(d, "primary; the disk is full: writes are waiting for free space");
        else if (d->desired.strict && (d->desired.wait & ~d->desired.may_join) == 0)
                data_set_status(
                        d,
                        "primary; no synchronous replica, so commits are waiting until a replica is synchronous again (setting 'synchronous-strict')");
        else if (m->state.waiting_commits > 0 && (m->state.semisync_nodes & m->sync_nodes) == 0)
                data_set_status(d, "primary; %u commits are waiting for a replica that is not connected",
                                m->state.waiting_commits);
        else
                data_set_status(d, "primary%s%s", filter, tables);
}

enum data_step_result maria_update_sync_set(struct data_context *d)
{
        /* Skip update_sync_replica() while writers are locked out, because the global read lock would block
         * its account changes. */
        enum data_step_result step = pause_writes_for_external_replica(d) ? DATA_STEP_DONE
                                     : maria_strict_break_deadlock(d)     ? DATA_STEP_PENDING
                                                                          : update_sync_replica(d);

        return step == DATA_STEP_DONE ? DATA_STEP_NEXT : step;
}

enum data_step_result maria_serve(struct data_context *d)
{
        maria_serve_clone_requests(d);
        set_primary_status(d);
        for (uint8_t node = 0; node < DATA_NODES_MAX; node++)
                if (maria_peer_needs_fast_poll(d, node))
                        return DATA_STEP_PENDING;
        return DATA_STEP_DONE;
}

/* Ends replication before a promotion. The whole relay log must be applied first, because it holds commits
 * that have been acknowledged. */
static enum data_step_result end_replication_for_promotion(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        const struct maria_slave_status *s = &m->state.slave;

        if (!s->configured && !m->relay_lost)
                return DATA_STEP_DONE;
        if (maria_fetch_is_receiving(d))
                return DATA_STEP_PENDING;
        if (s->io_running) {
                if (!maria_stop_io_thread(m)) {
                        data_set_status(d, "cannot stop replication: %s", m->sql_error);
                        return DATA_STEP_FAILED;
                }
                return DATA_STEP_PENDING;
        }
        if (!s->sql_running || !s->uses_gtid || s->delay != 0) {
                enum data_step_result step = maria_apply_relay_log(d);

                if (step != DATA_STEP_DONE)
                        return step;
        } else if (!maria_relay_is_applied(m)) {
                data_set_status(d, "applying the relay log");
                return DATA_STEP_PENDING;
        }
        if (maria_fetch_begin(d))
                return DATA_STEP_PENDING;
        if (m->relay_lost && !maria_preserve_relay_log(d))
                return DATA_STEP_FAILED;
        if (maria_execute(m, "stop slave")) {
                enum data_step_result step = maria_history_verify_for_promotion(d);

                if (step != DATA_STEP_DONE)
                        return step;
                if (maria_execute(m, "reset slave all")) {
                        m->relay_lost = m->relay_pending = false;
                        return DATA_STEP_DONE;
                }
        }
        data_set_status(d, "cannot stop replication: %s", m->sql_error);
        return DATA_STEP_FAILED;
}

enum data_step_result maria_promote(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        enum data_step_result step = end_replication_for_promotion(d);

        if (step != DATA_STEP_DONE)
                return step;
        if (!maria_update_recovery_id(d) || !maria_execute(m, "set global rpl_semi_sync_slave_enabled = 0") ||
            !maria_execute(m, "set global server_id = %u", maria_random_id()) || !prepare_semisync(d)) {
                data_set_status(d, "cannot promote the server: %s", m->sql_error);
                return DATA_STEP_FAILED;
        }
        int r = maria_write_group_marker(&d->settings);
        if (r == 0)
                r = maria_save_primary_role(d);
        if (r != 0) {
                data_set_status(
                        d,
                        "cannot promote the server, because the promotion cannot be recorded in %s or %s: %s",
                        d->settings.data, d->settings.memory, data_error_text(-r));
                return DATA_STEP_FAILED;
        }
        if (!data_role_enter_epoch(d))
                return DATA_STEP_FAILED;
        if (!maria_execute(m, "set global read_only = 0")) {
                data_end_primary_epoch(d);
                data_set_status(d, "cannot promote the server: %s", m->sql_error);
                return DATA_STEP_FAILED;
        }
        maria_events_enable(d);
        m->clone_reason[0] = '\0';
        m->recovery_id_differs = m->divergence_saved = m->tables_differ = false;
        set_primary_status(d);
        return DATA_STEP_PENDING;
}
