/* Controls which replica must acknowledge the commits of a primary, and reports the primary's status. */
#include "database/mysql_family/family.h"

#include "base/text.h"

#include <string.h>

#define INFINITE_TIMEOUT    "9223372036854775807"
#define SUCCESSOR_LAG_MAX_S 1

static uint64_t node_mask(uint8_t node)
{
        return UINT64_C(1) << node;
}

const char *maria_account_name(const struct data_settings *s, const char *prefix, uint8_t node,
                               char name[static MARIA_USER_SIZE])
{
        const char *full = s->node[node].name;
        size_t room = maria_flavor.user_name_max - strlen(prefix);

        if (strlen(full) <= room)
                text_format(name, MARIA_USER_SIZE, "%s%s", prefix, full);
        else
                text_format(name, MARIA_USER_SIZE, "%s%.*s~%08x", prefix, (int)(room - strlen("~12345678")),
                            full, text_hash(full));
        return name;
}

uint8_t maria_node_of_account(const struct data_settings *s, const char *user, const char *prefix)
{
        char name[MARIA_USER_SIZE];

        for (uint8_t node = 0; node < DATA_NODES_MAX; node++)
                if (s->node[node].name[0] != '\0' &&
                    strcmp(user, maria_account_name(s, prefix, node, name)) == 0)
                        return node;
        return DATA_NO_NODE;
}

bool maria_disable_semisync(struct maria_engine *m)
{
        return maria_execute(m, "set global rpl_semi_sync_%s_enabled = 0", maria_flavor.source);
}

/* Returns true if no commit may be acknowledged, because the synchronous role is changing hands (replication rule K13).
 * The server accepts the acknowledgment of any replica, so it has no other way to wait for two. The wait begins only
 * when the successor has just responded and does not lag, because it applies its relay log before it reconnects. */
static bool must_hold_commits(const struct data_context *d)
{
        const struct maria_engine *m = d->engine_state;
        uint64_t joining = d->desired.wait & d->desired.may_join;

        if (__builtin_popcountll(d->desired.wait) <= 1)
                return false;
        if (joining == 0 || m->state.unlocked_nodes == 0)
                return true;
        const struct maria_peer *successor = &m->peer[__builtin_ctzll(joining)];
        return successor->last_response > m->joining_since &&
               successor->behind_seconds <= SUCCESSOR_LAG_MAX_S;
}

/* Returns the replica that must acknowledge commits, or DATA_NO_NODE. A synchronous replica takes precedence over one
 * that is still becoming synchronous. */
static uint8_t choose_sync_replica(const struct data_context *d)
{
        uint64_t wait = d->desired.wait & ~node_mask(d->settings.self);
        uint64_t first = (wait & ~d->desired.may_join) != 0 ? wait & ~d->desired.may_join : wait;

        return first == 0 || must_hold_commits(d) ? DATA_NO_NODE : (uint8_t)__builtin_ctzll(first);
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
        char user[MARIA_USER_SIZE] = "";

        if (node != DATA_NO_NODE)
                maria_account_name(&d->settings, MARIA_SYNC_USER_PREFIX, node, user);
        if (!maria_flavor.unlock_only_account(d, node))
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
                "%%' and user <> '%s'",
                user);
        maria_kill_connections(m, result);
        return node == DATA_NO_NODE || invite_replica_to_acknowledge(m, d->settings.node[node].name);
}

bool maria_enable_semisync(struct maria_engine *m)
{
        const char *source = maria_flavor.source;

        if (!maria_execute(m, "set global rpl_semi_sync_%s_timeout = " INFINITE_TIMEOUT, source) ||
            !maria_execute(m, "set global rpl_semi_sync_%s_wait_no_%s = 1", source, maria_flavor.replica) ||
            !maria_execute(m, "set global rpl_semi_sync_%s_wait_point = 'AFTER_SYNC'", source))
                return false;
        /* If the server has fallen back to asynchronous replication, turn semi-synchronous replication off
         * and on again. This must not be done while commits are waiting, because they would complete without
         * an acknowledgment. */
        if (m->state.semisync_enabled && m->state.semisync_timed_out && !maria_disable_semisync(m))
                return false;
        return maria_execute(m, "set global rpl_semi_sync_%s_enabled = 1", source);
}

bool maria_prepare_semisync(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        uint8_t node = choose_sync_replica(d);

        if (node == DATA_NO_NODE && !d->desired.strict && !must_hold_commits(d))
                return maria_disable_semisync(m);
        return allow_acks_only_from(d, node) && maria_enable_semisync(m);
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
        return m->state.semisync_enforced || maria_enable_semisync(m);
}

/* A replica that reconnects makes the primary search the current binary log from its beginning, so that log is closed
 * while commits still complete. */
static bool hold_commits(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        if (m->state.unlocked_nodes != 0 && !maria_execute(m, "flush local binary logs"))
                return false;
        if ((m->state.unlocked_nodes | m->state.semisync_nodes) != 0 &&
            !allow_acks_only_from(d, DATA_NO_NODE))
                return false;
        return m->state.semisync_enforced || maria_enable_semisync(m);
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

        if (must_hold_commits(d)) {
                good = hold_commits(d);
        } else if (node == DATA_NO_NODE && d->desired.strict) {
                good = block_commits_without_replica(d);
        } else if (node == DATA_NO_NODE) {
                if (m->state.semisync_enabled)
                        good = maria_disable_semisync(m);
        } else {
                uint64_t bit = node_mask(node);
                bool joins = (d->desired.may_join & bit) != 0;
                bool near = (m->state.semisync_nodes & bit) != 0 && maria_peer_is_near(&m->peer[node]);

                /* The previous synchronous replica has been removed, and its successor is not ready yet. Turn
                 * semi-synchronous replication off, so that writes continue in the meantime. */
                if (joins && !d->desired.strict && m->state.semisync_enabled &&
                    m->state.unlocked_nodes != bit)
                        good = maria_disable_semisync(m);
                if (m->state.unlocked_nodes != bit || (m->state.semisync_nodes & ~bit) != 0)
                        good = good && allow_acks_only_from(d, node);
                else if ((m->state.semisync_nodes & bit) == 0)
                        good = invite_replica_to_acknowledge(m, d->settings.node[node].name);
                if (good && !m->state.semisync_enforced && (!joins || near || d->desired.strict))
                        good = maria_enable_semisync(m);
        }
        if (good)
                return DATA_STEP_NEXT;
        return data_fail_step(d, "cannot change the synchronous replica: %s", m->sql_error);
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

void maria_warn_about_losses(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        char text[DATA_WARNING_SIZE];

        maria_scan_nontransactional_tables(d, false);
        if (m->readiness.filter_pid == m->state.pid && m->readiness.filter[0] != '\0') {
                text_format(text, sizeof(text),
                            "the server was started with %s, which excludes changes from replication",
                            m->readiness.filter);
                data_set_warning(d, DATA_WARN_REPLICATION_FILTER, text);
        }
        if (m->table_names[0] != '\0') {
                text_format(text, sizeof(text),
                            "non-transactional tables can lose rows in a crash or failover%s: %s",
                            m->tables.in_memory > 0 ? ", and MEMORY tables in a switchover" : "",
                            m->table_names);
                data_set_warning(
                        d, m->tables.in_memory > 0 ? DATA_WARN_VOLATILE_TABLES : DATA_WARN_UNSAFE_TABLES,
                        text);
        }
        if (m->unlogged_session[0] != '\0') {
                text_format(
                        text, sizeof(text),
                        "session %s has set sql_log_bin = 0, so a failover or switchover loses its writes",
                        m->unlogged_session);
                data_set_warning(d, DATA_WARN_UNLOGGED_WRITES, text);
        }
        if (m->state.has_external_semisync)
                data_set_warning(
                        d, DATA_WARN_EXTERNAL_REPLICA,
                        "an external replica (outside the cluster) acknowledges commits, so a failover or switchover can lose them");
}

void maria_set_primary_status(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        const char *filtered = d->observed.warning[DATA_WARN_REPLICATION_FILTER],
                   *tables = d->observed.warning[m->tables.in_memory > 0 ? DATA_WARN_VOLATILE_TABLES
                                                                         : DATA_WARN_UNSAFE_TABLES];
        char filter[DATA_TEXT_SIZE] = "";

        if (filtered[0] != '\0')
                text_format(filter, sizeof(filter), "; %s", filtered);
        else if (m->config.binlog_filter_option[0] != '\0')
                text_format(filter, sizeof(filter),
                            "; haven ignores %s in %s, because all changes must be replicated",
                            m->config.binlog_filter_option, m->config.file);
        if (m->state.has_external_semisync)
                data_set_status(
                        d,
                        "primary; no synchronous replica, because an external replica (outside the cluster) acknowledges commits. On that replica, set rpl_semi_sync_%s_enabled = 0 and restart replication",
                        maria_flavor.replica);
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
                data_set_status(d, "primary%s%s%s", filter, tables[0] != '\0' ? "; " : "", tables);
}

enum data_step_result maria_update_sync_set(struct data_context *d)
{
        /* Skip update_sync_replica() while writers are locked out, because the global read lock would block
         * its account changes. */
        if (pause_writes_for_external_replica(d))
                return DATA_STEP_NEXT;
        if (maria_flavor.break_strict_deadlock != nullptr && maria_flavor.break_strict_deadlock(d))
                return DATA_STEP_PENDING;
        return update_sync_replica(d);
}

enum data_step_result maria_serve(struct data_context *d)
{
        if (maria_flavor.serve_copies != nullptr)
                maria_flavor.serve_copies(d);
        maria_set_primary_status(d);
        for (uint8_t node = 0; node < DATA_NODES_MAX; node++)
                if (maria_peer_needs_fast_poll(d, node))
                        return DATA_STEP_PENDING;
        return DATA_STEP_DONE;
}
